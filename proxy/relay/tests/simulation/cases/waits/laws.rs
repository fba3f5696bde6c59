//! The three laws, with their exceptions.

use super::Meanwhile::{GivesUp, IsDenied, Resets, SaysGoodbye, Stays};
use super::dialog::Protocol;
use super::play::Played;
use super::site::{Outcome, Wait};
use super::{Case, Pace};

type Law = fn(&Played) -> Result<(), String>;

pub(super) const ALL: [(&str, Law); 3] = [
    ("law 1", a_wait_only_delays),
    ("law 2", a_held_or_denied_client_gets_nothing),
    ("law 3", each_end_has_one_count_and_its_line),
];

/// If a wait ends well, the broker gets what it would have got directly, which is all that the client has sent.
fn a_wait_only_delays(played: &Played) -> Result<(), String> {
    let Played { case, dialog, .. } = played;
    if !case.ends_well() {
        return Ok(());
    }

    // The exception: a login with nothing but pings behind it, whose client has left.
    let is_bare = played.requests == dialog.login + 1 && matches!(case.meanwhile, GivesUp | Resets);
    if is_bare && keeps_login_back(*case) {
        let has_arrived = contains(&played.arrived, &dialog.exchanges[dialog.login].request);
        return require(!has_arrived, "a dead login has reached the broker");
    }

    // A reset may destroy unread bytes on one socket too, so it only has to keep their order.
    let common = played.sent.iter().zip(&played.arrived);
    let common = common.take_while(|(sent, arrived)| sent == arrived).count();
    let is_whole = common == played.sent.len() || case.meanwhile == Resets;
    require(is_whole, &format!("only {common} bytes have arrived"))?;

    // An AMQP broker is sent a close for a client that has left without one.
    let is_exact = common == played.arrived.len();
    require(
        is_exact || !case.protocol.is_mqtt() && case.meanwhile != SaysGoodbye,
        "other bytes have arrived",
    )?;
    let [_, end] = played.moments;
    let is_served = end.answered == dialog.exchanges.len() && end.has_gift;
    require(
        is_served || case.client_leaves(),
        "the client is not served",
    )
}

/// Whether sizegate still has the login at the end of a wait in which its client may have given up.
fn keeps_login_back(case: Case) -> bool {
    match case.wait {
        // An AMQP broker gets a protocol header first, which changes nothing there.
        Wait::Dial => case.protocol.is_mqtt(),
        wait => wait.is_hold() && !wait.follows_login(case.protocol),
    }
}

/// While a client is held or denied, it gets neither credit nor a message.
fn a_held_or_denied_client_gets_nothing(played: &Played) -> Result<(), String> {
    let Played { case, dialog, .. } = played;
    let [before_outcome, end] = played.moments;
    let last = match case.meanwhile {
        IsDenied => end,
        _ if !case.wait.is_hold() => return Ok(()),
        _ if case.ends_well() => before_outcome,
        _ => end,
    };

    // The first exception: the broker gets what a client has pipelined before sizegate could know that a rule matches.
    // Keeping that back would delay all clients.
    let has_passed = match case.wait {
        Wait::DenialOfVhost | Wait::PlaceInVhost => false,
        wait => wait.follows_login(case.protocol) && case.pace == Pace::Pipelines,
    };
    // The second: before its close, an AMQP 0-9-1 client gets all that came with open-ok. No library pipelines so far.
    let is_excepted = has_passed && case.protocol == Protocol::Amqp091;
    require(
        !last.has_gift || is_excepted,
        "the client has got credit or a message",
    )?;

    // A message that the broker has handed out could be lost.
    let most = match case.wait.follows_login(case.protocol) {
        true => dialog.login + 1,
        false => dialog.login,
    };
    require(
        has_passed || last.answered <= most,
        "the broker has served the client",
    )
}

/// Each end has one count with its true reason, and its line. A denied login has the line of its rule instead.
fn each_end_has_one_count_and_its_line(played: &Played) -> Result<(), String> {
    let Played { case, figures, .. } = played;
    let counted = |labels: &[&str]| figures.sum("sizegate_connections_closed_total", labels);
    require(
        counted(&[]) == played.connection,
        "an end is not counted once",
    )?;

    let lines = |message: &'static str| {
        let all = played.log.iter();
        all.filter(move |line| line["message"] == message)
    };
    let is_own = |line: &&serde_json::Value| line["connection"] == played.connection;
    let has_labels = |line: &serde_json::Value, [side, reason]: [&str; 2]| {
        line["side"] == side && line["reason"] == reason
    };
    let by_others = |labels: [&str; 2]| {
        let others = lines("connection closed").filter(|line| !is_own(line));
        others.filter(|line| has_labels(line, labels)).count()
    };

    let own = Vec::from_iter(lines("connection closed").filter(is_own));
    let mut reasons = true_reasons(*case).into_iter();
    let Some(labels) = reasons.find(|labels| counted(labels) > by_others(*labels)) else {
        return Err(format!("the reason is wrong: {own:?}"));
    };

    let is_denied = case.meanwhile == IsDenied
        || case.wait.is_denial() && !matches!(case.outcome, Outcome::EndsWell | Outcome::NoRoom);
    let has_line = match own[..] {
        [line] => has_labels(line, labels),
        [] => is_denied && lines("client denied").count() > 0,
        _ => false,
    };
    require(has_line, &format!("{labels:?} has the lines {own:?}"))?;

    let has_expired = case.wait.is_hold() && !is_denied && case.outcome == Outcome::Expires;
    let expiries = figures.throttled("closed");
    let is_true = expiries == usize::from(has_expired) || has_expired && case.client_leaves();
    require(
        is_true && lines("held client closed").count() == expiries,
        &format!("{expiries} holds count as expired"),
    )
}

/// The labels `side` and `reason` of all that has happened to the connection and ends it.
fn true_reasons(case: Case) -> Vec<[&'static str; 2]> {
    const DENIED: [&str; 2] = ["sizegate", "closed"];
    let outcome = match (case.outcome, case.wait) {
        (Outcome::EndsWell, _) if case.meanwhile == IsDenied => DENIED,
        (Outcome::EndsWell, _) => ["client", "closed"],
        (Outcome::Expires, Wait::Denial | Wait::DenialOfVhost | Wait::Debt) => DENIED,
        (Outcome::Expires, Wait::LargeBuffer) => ["client", "handshake-timeout"],
        (Outcome::Expires, Wait::Dial) => ["broker", "upstream-unreachable"],
        (Outcome::Expires | Outcome::NoRoom, _) => ["sizegate", "too-many-connections"],
        (Outcome::BrokerLeaves, _) => ["broker", "closed"],
        (Outcome::Shutdown, _) => ["sizegate", "drain"],
    };
    let earlier = match case.meanwhile {
        // RabbitMQ refuses some libraries by leaving, and a refusal waits until the denial has expired.
        Stays if case.wait.is_denial() && case.outcome == Outcome::BrokerLeaves => vec![DENIED],
        Stays => Vec::new(),
        // A closed socket answers the broker's next bytes with a reset.
        GivesUp | SaysGoodbye | Resets => vec![["client", "closed"], ["client", "reset"]],
        IsDenied => vec![DENIED],
    };
    [vec![outcome], earlier].concat()
}

fn contains(bytes: &[u8], part: &[u8]) -> bool {
    bytes.windows(part.len()).any(|window| window == part)
}

fn require(holds: bool, fault: &str) -> Result<(), String> {
    holds.then_some(()).ok_or_else(|| fault.to_owned())
}
