//! The refusals that a sender is likely not to notice, so that the operator has to be told.

/// Why the sender of a refused message may believe that it has arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MissedAnswer {
    /// The answer is a basic.return, which most libraries pass only to a handler.
    Returned,
    /// The answer is a basic.nack, and the library passes that only to a handler.
    Nacked,
    /// The answer is a basic.nack, and the channel has an open job that sizegate cannot keep.
    NackedBesideJob,
    /// The library ignores the basic.nack, and the channel has such a job.
    IgnoredBesideJob,
    /// The message was sent settled, so there is no answer.
    Settled,
}

impl MissedAnswer {
    /// The advice for the log and for `sizegate top`. `selector` matches the sender.
    pub fn hint(self, selector: &str) -> String {
        let why = match self {
            Self::Returned => "without confirms, most applications miss the returned message",
            Self::Nacked => "its library ignores a nack unless the application sets a handler",
            Self::NackedBesideJob => return JOB_AT_STAKE.to_owned(),
            Self::IgnoredBesideJob => {
                return format!("{}; {JOB_AT_STAKE}", Self::Nacked.hint(selector));
            }
            Self::Settled => "a settled message gets no outcome",
        };
        format!("--on-oversize-for {selector}=detach would give this sender an error; {why}")
    }
}

const JOB_AT_STAKE: &str = "this channel has an open job; a worker that does not wait for confirms loses that job, and a prefetch of 1 keeps it (with several consumers or basic.get, only the mode detach does)";
