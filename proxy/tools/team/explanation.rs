//! What a record means, in words for the developer of the client.

use policy::{Action, Direction, VerdictKind};

use crate::services::telemetry::Record;

/// What has happened to a message.
#[derive(Debug)]
pub(super) struct Explanation {
    /// Whether the message was forwarded in spite of its limit.
    pub(super) has_passed: bool,
    pub(super) cause: String,
    pub(super) advice: &'static str,
}

pub(super) fn explain(record: &Record) -> Explanation {
    let (context, message) = (&record.context, &record.message);
    let has_passed = context.verdict == VerdictKind::WouldDeny.as_str();
    let is_delivery = context.direction == Direction::ToClient.as_str();

    let (outcome, advice) = match (has_passed, is_delivery) {
        (true, _) => (
            "sizegate forwarded it, because this limit was not enforced yet",
            "Once the limit is enforced, such a message will be refused. Make it smaller, or ask the operator for a higher limit.",
        ),
        (false, false) => (
            "sizegate refused it, and no receiver got it",
            "Do not send it again unchanged. Make it smaller, for example by sending a link to its data, or ask the operator for a higher limit.",
        ),
        (false, true) => (
            "sizegate did not deliver it to this client",
            "Ask its sender for smaller messages, or ask for a higher receive limit.",
        ),
    };

    let mut actions = Action::ALL.into_iter();
    let action = actions.find(|action| !has_passed && action.as_str() == context.action);
    let consequence = match action {
        Some(Action::Drop) => " The sender got no error.",
        Some(Action::Detach) => " The client's channel or link was closed too.",
        Some(Action::Close) => " The client's connection was closed too.",
        Some(Action::Reject) | None => "",
    };

    let bound = match message.size_is_lower_bound {
        true => "at least ",
        false => "",
    };
    let (size, limit) = (exact_size(message.size), exact_size(context.limit));
    Explanation {
        has_passed,
        cause: format!(
            "The message had {bound}{size}, and its limit was {limit}. {outcome}.{consequence}"
        ),
        advice,
    }
}

/// A size such as `1,048,576 bytes`. A rounded size could look equal to its limit.
pub(super) fn exact_size(size: u64) -> String {
    let digits = size.to_string();
    let groups = digits.as_bytes().rchunks(3).rev();
    let groups = Vec::from_iter(groups.map(String::from_utf8_lossy));
    format!("{} bytes", groups.join(","))
}
