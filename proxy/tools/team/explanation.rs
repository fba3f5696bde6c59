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

    // The record of a message beyond a rate has no size and no limit.
    let sizes = message.size.zip(context.limit);
    let excess = match sizes.map(|(size, limit)| (exact_size(size), exact_size(limit))) {
        Some((size, limit)) if message.size_is_lower_bound => {
            format!("The message had at least {size}, and its limit was {limit}")
        }
        Some((size, limit)) => format!("The message had {size}, and its limit was {limit}"),
        None => "The client was sending faster than its rate allows".to_owned(),
    };

    let outcome = match (has_passed, is_delivery) {
        (true, _) => "sizegate forwarded the message, because this limit was not enforced yet",
        (false, false) => "sizegate refused the message, and no receiver got it",
        (false, true) => "sizegate did not deliver the message to this client",
    };

    let advice = match sizes {
        None => "Send more slowly, or ask the operator for a higher rate.",
        Some(_) if is_delivery => {
            "Ask its sender for smaller messages, or ask for a higher receive limit."
        }
        Some(_) if has_passed => {
            "Once the limit is enforced, such a message will be refused. Make it smaller, or ask the operator for a higher limit."
        }
        Some(_) => {
            "Do not send it again unchanged. Make it smaller, for example by sending a link to its data, or ask the operator for a higher limit."
        }
    };

    let mut actions = Action::ALL.into_iter();
    let action = actions.find(|action| !has_passed && action.as_str() == context.action);
    let consequence = match action {
        Some(Action::Drop) => " The sender got no error.",
        Some(Action::Detach) => " The client's channel or link was closed too.",
        Some(Action::Close) => " The client's connection was closed too.",
        Some(Action::Reject) | None => "",
    };

    Explanation {
        has_passed,
        cause: format!("{excess}. {outcome}.{consequence}"),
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
