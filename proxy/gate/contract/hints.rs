//! What the log adds to a refusal.
//!
//! A protocol fills in [`Hints`] when it reports a refusal. A new hint is a variant of [`Remedy`] or of
//! [`MissedAnswer`], with its text. The relay and the log need no change for it.

/// The hints of one refusal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Hints {
    /// Whether the message may be larger than reported, because its last frame has not arrived.
    pub is_lower_bound: bool,
    /// The cause of the refusal, where the operator can remove it.
    pub remedy: Option<Remedy>,
    /// Why the sender may not notice the refusal.
    pub missed_answer: Option<MissedAnswer>,
    /// Whether the sender's channel has an open job that it may acknowledge in spite of the refusal.
    pub is_job_at_risk: bool,
    /// Whether its channel or session is closed only by default, so that the broker keeps its job.
    pub returns_job: bool,
}

/// The cause of a refusal, where the operator can remove it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Remedy {
    /// Only the properties lift an AMQP 0-9-1 message over its limit.
    CountBody,
    /// The message is sizegate's own basic.return, which has no body. This also tells the protocol not to return it again.
    StopResending,
    /// The sender is a mirror of Artemis, and was sent `accepted`.
    ExemptMirror,
    /// A rule for the user would raise the limit, but the token in the password does not prove that user.
    ProveUser,
}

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

impl Hints {
    /// How to prevent a close that the operator has not chosen. `selector` matches the sender.
    pub fn about_close(self, selector: impl FnOnce() -> String) -> Option<String> {
        self.returns_job.then(|| {
            format!(
                "the close keeps this worker's job; if the client does not recover from it, add --on-oversize-for {}=reject, which gives up that job",
                selector()
            )
        })
    }

    /// The warning about a refusal that may go unnoticed, for the log and for `sizegate top`. `selector` matches the
    /// sender.
    pub fn warning(self, selector: impl Fn() -> String) -> Option<String> {
        let missed = self.missed_answer.map(|answer| answer.hint(&selector()));
        let job = self.is_job_at_risk.then(|| job_at_risk(&selector()));
        let parts = Vec::from_iter(missed.into_iter().chain(job));
        (!parts.is_empty()).then(|| parts.join("; "))
    }
}

impl Remedy {
    /// The advice for the log. `selector` matches the sender.
    pub fn hint(self, selector: &str) -> String {
        match self {
            Self::CountBody => "the body alone fits; --amqp-size body would forward this message".into(),
            Self::StopResending => {
                "the client has sent a returned message again, without its body; do not resend after the code 311".into()
            }
            Self::ProveUser => "the rule for this user cannot raise the limit, because the password is a token that does not \
                prove the user name; give the token a claim sub that equals the name, or write a rule for the address"
                .into(),
            Self::ExemptMirror => format!("the mirror now lacks this message; --limit {selector}=0 would exempt it"),
        }
    }
}

impl MissedAnswer {
    /// The advice for the log. `selector` matches the sender.
    pub fn hint(self, selector: &str) -> String {
        let cure = match self {
            Self::Returned => {
                "without confirms, most applications miss the returned message, so turn on confirms"
            }
            Self::Nacked => {
                "its library ignores a nack, so let it wait for confirms with a handler"
            }
            Self::Settled => "a settled message gets no outcome, so let it send unsettled",
        };
        format!(
            "{cure}; --on-oversize-for {selector}=detach gives an error too, but a sender that never reads its socket then loses all later messages"
        )
    }
}

/// A prefetch of 1 is no general cure: it does not help a worker that waits for the nack and then acknowledges its job.
fn job_at_risk(selector: &str) -> String {
    format!(
        "this channel has an open job, which can be lost if the worker acknowledges it although its result was refused; \
        let the worker reject the job after a nack, or add --on-oversize-for {selector}=detach"
    )
}
