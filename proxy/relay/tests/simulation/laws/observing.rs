//! Laws for settings that only observe: a dry run, and a rule that is not reached.

use tokio::time::Instant;

use super::SLACK;
use crate::relay::tests::simulation::world::play::Played;
use crate::relay::tests::simulation::world::scene::SceneEnd::*;
use crate::relay::tests::simulation::world::scene::Transport;

/// What the peers have seen of a connection.
#[derive(PartialEq)]
pub(in super::super) struct Seen {
    /// All bytes that each peer was sent.
    bytes: [Vec<u8>; 2],
    /// All bytes that each peer has sent.
    said: [Vec<u8>; 2],
    /// The bytes that each peer's socket has taken. A peer that hangs has not written all that it has said.
    written: [u64; 2],
    messages: [Vec<u32>; 2],
    /// Whether each peer closed its socket soon after the end began.
    is_prompt: [bool; 2],
}

impl Seen {
    pub(in super::super) fn of(played: &Played<'_>) -> Self {
        let actors = played.actors.each_ref();
        let is_prompt = |at: Instant| played.director.end.is_some_and(|end| at < end + SLACK);
        Self {
            bytes: actors.map(|it| it.heard.clone()),
            said: actors.map(|it| it.said.clone()),
            // Only with plain TCP are these the bytes of the protocol.
            written: match played.scene.transport {
                Transport::Tcp => actors.map(|it| it.socket.with(|end| end.written)),
                _ => [0; 2],
            },
            messages: actors.map(|it| it.speaker.received()),
            is_prompt: actors.map(|it| it.closed.is_some_and(is_prompt)),
        }
    }
}

pub(in super::super) fn a_dry_run_changes_no_byte(played: &Played<'_>) {
    let scene = played.scene;
    // In AMQP, sizegate closes the connection for a client that has left, and in a shutdown.
    let adds_nothing = scene.protocol == "mqtt"
        || matches!(
            scene.end,
            Calm | BrokerExits | BrokerVanishes | BrokerReboots
        );
    for from in [0, 1] {
        let (said, heard) = (&played.actors[from].said, &played.actors[1 - from].heard);
        assert!(
            !adds_nothing || said.starts_with(heard),
            "side {from} differs at byte {}",
            first_difference(said, heard)
        );
        assert_eq!(played.figures.messages(from, "denied"), 0);
        if scene.is_calm() {
            let oversized = scene.messages[from]
                .iter()
                .filter(|size| scene.is_oversized(**size));
            assert_eq!(
                played.figures.messages(from, "would-deny"),
                oversized.count()
            );
        }
    }
}

pub(in super::super) fn a_dry_run_looks_like_no_limits(played: &Played<'_>, without_limits: &Seen) {
    let seen = Seen::of(played);
    assert_eq!(seen.is_prompt, without_limits.is_prompt);
    // The timer of a rate gives the actors a further step, after which they may order their frames differently.
    if !played.scene.rules.is_empty() && seen.said != without_limits.said {
        return;
    }
    for (to, (dry, unlimited)) in seen.bytes.iter().zip(&without_limits.bytes).enumerate() {
        // That step can also let a peer write more before it hangs. Exactly these further bytes must then arrive.
        let [written, written_unlimited] = [&seen, without_limits].map(|it| it.written[1 - to]);
        let differs_as_written = !played.scene.rules.is_empty()
            && (dry.starts_with(unlimited) || unlimited.starts_with(dry))
            && dry.len() as u64 + written_unlimited == unlimited.len() as u64 + written;
        assert!(
            dry == unlimited || differs_as_written,
            "side {to} is sent another byte {}",
            first_difference(dry, unlimited)
        );
    }
    let figures = &played.figures;
    let would_deny = figures.messages(0, "would-deny") + figures.messages(1, "would-deny") > 0;
    let would_throttle = figures.throttled("would-delay") + figures.throttled("would-hold") > 0;
    played.cases.note_if(
        would_deny,
        &format!("a dry run would refuse: {}", played.scene.protocol),
    );
    played
        .cases
        .note_if(would_throttle, "a dry run would delay or hold");
}

pub(in super::super) fn a_rule_that_is_not_reached_has_no_effect(
    played: &Played<'_>,
    without_rules: &Seen,
) {
    let seen = Seen::of(played);
    assert_eq!(
        (&seen.messages, seen.is_prompt),
        (&without_rules.messages, without_rules.is_prompt)
    );
    played.cases.note("a rule is not reached");
}

fn first_difference(first: &[u8], second: &[u8]) -> usize {
    first
        .iter()
        .zip(second)
        .take_while(|(first, second)| first == second)
        .count()
}
