//! What the log adds to a refusal.
//!
//! A protocol fills in [`Hints`] when it reports a refusal. A new hint is a variant of [`Remedy`], [`Escalation`]
//! or [`MissedAnswer`], with its text. The relay and the log need no change for it.

/// The hints of one refusal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Hints {
    /// Whether the message may be larger than reported, because its last frame has not arrived.
    pub is_lower_bound: bool,
    /// Whether it is forwarded, and may have further addresses. See [`policy::JudgedMessage::has_copies`].
    pub has_copies: bool,
    /// The cause of the refusal, where the operator can remove it.
    pub remedy: Option<Remedy>,
    /// Why the sender may not notice the refusal.
    pub missed_answer: Option<MissedAnswer>,
    /// Whether the sender's channel has an open job that it may acknowledge in spite of the refusal.
    pub is_job_at_risk: bool,
    /// Whether a rate has refused a part of a transaction or a job, which its sender is likely to repeat as a whole.
    pub is_part_of_work: bool,
    /// Why sizegate does more than refuse the message, although the mode is `reject`.
    pub escalation: Option<Escalation>,
}

/// Why a refusal needs more than the answer to its message. `guard/escalation.rs` finds the case.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Escalation {
    /// The message belongs to a transaction, which is rolled back. AMQP 0-9-1 closes the channel for that.
    RollBack,
    /// The sender holds a job. Its channel or session is closed, so that the broker keeps that job.
    ReturnJobs,
    /// The receiver has the first frames of the message, so the link is detached.
    ForwardedInPart,
    /// The receiver has the first bytes of the message's last frame, so the connection is closed.
    WithinLastFrame,
    /// The sender seems to resend refused messages, so its channel is closed.
    Loop,
    /// The sender's library would take a nack for a broken connection, so its channel is closed.
    RetriesNacks,
    /// The reject of a delivery waits for a commit. If that blocks the consumer, its channel is closed.
    BlocksConsumer,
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
    /// sizegate cannot read an address of the message, so it has applied the sender's smallest limit.
    ReadableAddress,
}

/// Why the sender of a refused message may believe that it has arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MissedAnswer {
    /// Its channel has no confirms. It gets no answer, or a basic.return, which most libraries pass only to a handler.
    Unconfirmed,
    /// The answer is a basic.nack, and the library passes that only to a handler.
    Nacked,
    /// The message was sent settled, so there is no answer.
    Settled,
}

impl Hints {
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
            Self::ReadableAddress => "sizegate cannot read the address of this message, so the sender's smallest limit applies; \
                send well-formed messages with the address in their first --max-control-size bytes, or give the link an address"
                .into(),
            Self::ExemptMirror => format!("the mirror now lacks this message; --limit {selector}=0 would exempt it"),
        }
    }
}

impl Escalation {
    /// The cause for the log, and how to prevent the measure where that is possible. `selector` matches the sender.
    pub fn hint(self, selector: &str) -> String {
        let reject = format!("--on-oversize-for {selector}=reject");
        match self {
            Self::RollBack => {
                "the message belongs to a transaction, which is rolled back because a commit would store incomplete data".into()
            }
            Self::ReturnJobs => format!(
                "the close keeps this worker's job; if the client does not recover from it, add {reject}, which gives up that job"
            ),
            Self::ForwardedInPart => {
                "the receiver already has a part of this message, and only a detach makes it discard that part".into()
            }
            Self::WithinLastFrame => {
                "the last frame seems to have a further address deep inside, and only a close makes the broker discard that frame".into()
            }
            Self::Loop => format!(
                "the channel is closed because the sender seems to resend refused messages: 10 in a row had the same size \
                and address, or 100 in a row were refused; a permitted message restarts the count, and with {reject} \
                so does a pause of 3 seconds"
            ),
            Self::RetriesNacks => format!(
                "the channel is closed because this library takes a nack for a broken connection and hides the reason; \
                {reject} would send the nack"
            ),
            Self::BlocksConsumer => format!(
                "the consumer uses a transaction, so this message stays in its prefetch until it commits; if no commit \
                follows a full prefetch, its channel is closed; raise its prefetch, or add {reject} if it commits on a timer"
            ),
        }
    }
}

impl MissedAnswer {
    /// The advice for the log. `selector` matches the sender.
    pub fn hint(self, selector: &str) -> String {
        let cure = match self {
            Self::Unconfirmed => {
                "without confirms, most applications do not learn of a refusal, so turn on confirms"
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
