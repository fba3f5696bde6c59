//! The refusals that a sender is likely not to notice, so that the operator has to be told.

/// Why the sender of a refused message may believe that it has arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MissedAnswer {
    /// The answer is a basic.return, which most libraries pass only to a handler.
    Returned,
    /// The answer is a basic.nack, and the library passes that only to a handler.
    Nacked,
    /// The message was sent settled, so there is no answer.
    Settled,
}

impl MissedAnswer {
    /// The advice for the log and for `sizegate top`. `selector` matches the sender.
    pub fn hint(self, selector: &str) -> String {
        let why = match self {
            Self::Returned => "without confirms, most applications miss the returned message",
            Self::Nacked => "its library ignores a nack unless the application sets a handler",
            Self::Settled => "a settled message gets no outcome",
        };
        format!("--on-oversize-for {selector}=detach would give this sender an error; {why}")
    }
}
