//! What a record means, in words for the developer of the client.

use policy::{Action, AddressSyntax, Direction, VerdictKind};

use crate::services::telemetry::records::{Cause, Record};

/// What has happened to a message.
#[derive(Debug)]
pub(super) struct Explanation {
    pub(super) cause: String,
    pub(super) advice: String,
}

pub(super) fn explain(record: &Record) -> Explanation {
    let (cause, advice) = match record.event.reason {
        Cause::Size | Cause::Rate => return explain_refusal(record),
        Cause::Rollback => (
            "This was within its limits, but sizegate let the broker roll back its transaction, usually because another message of it was refused.",
            "Repeat the transaction without the refused message.",
        ),
        Cause::Detached => (
            "sizegate dropped this without a look at its size, because its channel or link had been closed, usually after the refusal of an earlier message.",
            "Let the client notice the close, open a new channel or link, and send it again if it is within your limits.",
        ),
        Cause::NotAccepted => (
            "sizegate forwarded this, but the broker did not accept it. It was sent settled, so the sender got no error.",
            "Send it unsettled, so that the client learns the broker's reason.",
        ),
        Cause::Backlog => (
            "This was waiting for the client's rate when its connection ended. No receiver got it, unless the client has sent it again.",
            "Let the client wait for its acknowledgements before it disconnects, or ask the operator for a higher rate.",
        ),
        Cause::Disconnected => (
            "sizegate dropped this without a look at its size, because the client's connection was ending. No receiver got it, unless the client has sent it again.",
            "Let the client send again what the broker has not acknowledged, if it is within your limits.",
        ),
    };
    let lost = record.message.lost_bytes.map(exact_size);
    let lost = lost.map_or_default(|size| {
        format!(" sizegate dropped {size}, and may have counted only some of their messages.")
    });
    Explanation {
        cause: format!("{cause}{lost}"),
        advice: advice.to_owned(),
    }
}

fn explain_refusal(record: &Record) -> Explanation {
    let (event, message) = (&record.event, &record.message);
    let has_passed = event.verdict == VerdictKind::WouldDeny;
    let is_delivery = event.direction == Direction::ToClient;

    // The record of a message beyond a rate has no size and no limit.
    let sizes = message.size.zip(event.limit);
    let excess = match sizes.map(|(size, limit)| (exact_size(size), exact_size(limit))) {
        Some((size, limit)) if message.size_is_lower_bound => {
            format!("The message had at least {size}, and its limit was {limit}")
        }
        Some((size, limit)) => format!("The message had {size}, and its limit was {limit}"),
        None if event.over_burst => {
            "The message alone was larger than all that its rate allows at once".to_owned()
        }
        None => "The client was sending faster than its rate allows".to_owned(),
    };

    let outcome = match (has_passed, is_delivery) {
        (true, false) => {
            "sizegate forwarded the message, because this limit was not enforced yet. The broker may still have refused it"
        }
        (true, true) => "sizegate forwarded the message, because this limit was not enforced yet",
        (false, false) => "sizegate refused the message, and no receiver got it",
        (false, true) => "sizegate did not deliver the message to this client",
    };

    let advice = match sizes {
        None if event.over_burst => {
            "It can never pass, however long you wait. Make it smaller, or ask the operator for a rate with a longer period."
        }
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

    let is_unnoticed = event.action == Action::Drop && !has_passed && !is_delivery;
    let consequence = match event.action {
        _ if has_passed => "",
        _ if event.rolls_back => {
            " Its transaction was rolled back, so the other messages of that are lost too."
        }
        Action::Drop => " The sender got no error.",
        Action::Detach => {
            " The client's channel or link was closed too, so its later messages there are lost."
        }
        Action::Close => " The client's connection was closed too.",
        Action::Reject => "",
    };
    let remedy = match record.sender.syntax() {
        _ if !is_unnoticed => "",
        AddressSyntax::Name => " To get an error, turn on publisher confirms.",
        AddressSyntax::Node => " To get an error, send messages unsettled.",
        AddressSyntax::Topic => " To get an error, use MQTT 5 with QoS 1.",
    };

    Explanation {
        cause: format!("{excess}. {outcome}.{consequence}"),
        advice: format!("{advice}{remedy}"),
    }
}

/// A size such as `1,048,576 bytes`. A rounded size could look equal to its limit.
pub(super) fn exact_size(size: u64) -> String {
    let digits = size.to_string();
    let groups = digits.as_bytes().rchunks(3).rev();
    let groups = Vec::from_iter(groups.map(String::from_utf8_lossy));
    format!("{} bytes", groups.join(","))
}
