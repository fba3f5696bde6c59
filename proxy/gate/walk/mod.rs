//! Walks over the frames of a connection, for every protocol.
//!
//! The protocol looks at one frame at a time and decides what happens to it. The walker joins unchanged
//! frames into one run, carries out the decisions on all others, and sends sizegate's own frames between
//! them.
//!
//! ```text
//! received:   | passes | passes | refused |          | passes |
//! steps:      Forward(both)       Withhold   Inject    Forward
//!                                            sizegate's answer to a frame from the other side
//! ```

mod handler;
mod leftovers;
mod protocol;
mod unfinished;
mod walker;

use std::sync::Arc;

pub(crate) use self::handler::{Decision, FrameHandler, Halt, Stream, arrived};
pub(crate) use self::leftovers::Leftover;
pub(crate) use self::protocol::{EndHandler, PacedHandler};
pub(crate) use self::unfinished::{LastFrame, Unfinished};
use crate::contract::{ControlExcess, Meter, Recorder, Side, Step, VerdictKind};
use crate::guard::Breach;
use crate::settings::Settings;

/// The next step in the stream of a side.
#[inline(never)]
fn step<P: FrameHandler>(
    protocol: &mut P,
    from: Side,
    input: &[u8],
    recorder: &mut Recorder<'_>,
    inject: &mut Vec<u8>,
) -> Step {
    // New limits have to apply to the very next message, even if the relay has not yet heard of the reload.
    if !input.is_empty() {
        refresh(protocol);
    }

    // `walk` can store a decision instead of returning a step, and the next pass carries it out. sizegate's own frames
    // never interrupt a forwarded frame, and go out before the stream ends.
    for _ in 0..MAX_DECISIONS {
        let step = carry_out(protocol, from, input, recorder, inject)
            .or_else(|| send_frames(protocol, from.other(), recorder, inject))
            .or_else(|| last_step(protocol, from, input))
            .or_else(|| walk(protocol, from, input, recorder));
        if let Some(step) = step {
            debug_assert!(!matches!(step, Step::Forward(0) | Step::Withhold(0)));
            debug_assert!(step != Step::Inject || !inject.is_empty());
            // Any byte is a sign of life, so the receiver needs no heartbeat from sizegate for a while.
            if matches!(step, Step::Forward(_) | Step::Inject) {
                protocol.stream_mut(from.other()).keep_alive.sent();
            }
            return step;
        }
    }

    panic!("the protocol made too many decisions without a step");
}

/// The next step once the connection is ending.
#[inline(always)]
fn last_step<P: FrameHandler>(protocol: &mut P, from: Side, input: &[u8]) -> Option<Step> {
    // The log has to say how many bytes of messages are lost, so the frames are still followed.
    if protocol.drops_all(from) {
        leftovers::follow(protocol, from, None);
    }
    protocol.last_step(from, input)
}

/// Applies the settings in force.
#[inline(always)]
fn refresh<P: FrameHandler>(protocol: &mut P) {
    if let Some(settings) = protocol.guard().settings().replacement() {
        replace_settings(protocol, settings);
    }
}

#[cold]
#[inline(never)]
fn replace_settings<P: FrameHandler>(protocol: &mut P, settings: Arc<Settings>) {
    match protocol.guard_mut().replace_settings(settings) {
        Ok(()) => protocol.apply_limits(),
        Err(breach) => close_for(protocol, Side::Client, breach),
    }
}

/// Records a breach and ends the connection.
#[cold]
fn close_for<P: FrameHandler>(protocol: &mut P, from: Side, breach: Breach) {
    let ending = protocol.guard_mut().record(from, breach);
    protocol.close_for(breach, ending);
}

/// Whether the stream of a side has a step that needs no new input.
#[inline]
fn is_pending<P: FrameHandler>(protocol: &P, from: Side) -> bool {
    let stream = protocol.stream(from);
    let is_decided = stream.decision.is_some() && !is_blocked(protocol, from);
    let is_ready = (is_decided || protocol.has_own_step(from)) && stream.dropping == 0;
    (is_ready || can_send(protocol, from.other())) && !stream.is_watched()
}

/// Whether sizegate has frames for a side, and may send them now.
#[inline(always)]
fn can_send<P: FrameHandler>(protocol: &P, to: Side) -> bool {
    protocol.has_frames_for(to) && protocol.may_send(to)
}

/// Whether only an action is left of the decision, and that has to wait.
fn is_blocked<P: FrameHandler>(protocol: &P, from: Side) -> bool {
    let then = protocol.stream(from).next_action();
    then.is_some_and(|then| !protocol.may_continue(from, then))
}

/// Carries out the decision on the next bytes.
fn carry_out<P: FrameHandler>(
    protocol: &mut P,
    from: Side,
    input: &[u8],
    recorder: &mut Recorder<'_>,
    inject: &mut Vec<u8>,
) -> Option<Step> {
    while let Stream {
        decision: Some(decision),
        dropping,
        ..
    } = protocol.stream_mut(from)
    {
        // The protocol replaces only bytes that it has read, so one step can drop them all.
        if decision.drop > 0 && decision.replaces() {
            return Some(Step::Withhold(std::mem::take(&mut decision.drop)));
        }

        *dropping += std::mem::take(&mut decision.drop);
        if *dropping > 0 {
            // Only the bytes that have arrived are dropped, so that the other side can be sent frames meanwhile.
            let arrived = (*dropping).min(input.len() as u64);
            if arrived < *dropping
                && let Some(step) = send_frames(protocol, from.other(), recorder, inject)
            {
                return Some(step);
            }
            count_dropped(protocol, from, arrived);
            return Some(match arrived {
                0 => Step::More(1),
                _ => Step::Withhold(arrived),
            });
        }

        if !decision.inject.is_empty() {
            std::mem::swap(inject, &mut decision.inject);
            // These bytes stand for a frame of the peer, so they count as its traffic.
            recorder.released(from.direction(), inject.len() as u64);
            return Some(Step::Inject);
        }
        if decision.forward > decision.watched {
            let forward = std::mem::replace(&mut decision.forward, decision.watched);
            return Some(Step::Forward(forward - decision.watched));
        }
        if decision.watched > 0 {
            let left = decision.watched;
            match watch(protocol, from, input, left, recorder) {
                None => continue,
                step => return step,
            }
        }

        if is_blocked(protocol, from) {
            return None;
        }

        // All bytes of the decision have moved. Only now may its action run, such as MQTT's answer to a refusal.
        let decision = protocol.stream_mut(from).decision.take();
        let then = decision.and_then(|decision| decision.then);
        let next = then.and_then(|then| protocol.proceed(from, then));
        let stream = protocol.stream_mut(from);
        match next {
            Some(next) => stream.decision = Some(Box::new(next)),
            None => stream.unfinished.decision_done(from.direction(), recorder),
        }
    }

    None
}

/// Forwards as many of the `left` watched bytes as the protocol allows. `None` if it has replaced the decision.
#[inline(never)]
fn watch<P: FrameHandler>(
    protocol: &mut P,
    from: Side,
    input: &[u8],
    left: u64,
    recorder: &mut Recorder<'_>,
) -> Option<Step> {
    if input.is_empty() {
        return Some(Step::More(1));
    }
    let arrived = input.get(..usize::try_from(left).unwrap_or(usize::MAX));
    let passing = protocol.watch(arrived.unwrap_or(input), left, recorder)?;

    let decision = protocol.stream_mut(from).decision.as_mut();
    let decision = decision.expect("the decision is open");
    decision.watched -= passing;
    decision.forward -= passing;
    Some(Step::Forward(passing))
}

/// Counts bytes of the frame that is being dropped, and returns how many are left.
fn count_dropped<P: FrameHandler>(protocol: &mut P, from: Side, bytes: u64) -> u64 {
    let stream = protocol.stream(from);
    debug_assert!(
        bytes <= stream.dropping,
        "no more than the frame is dropped"
    );
    debug_assert!(stream.dropping == 0 || stream.decision.is_some());
    if bytes > 0 {
        protocol.stream_mut(from).dropping -= bytes;
        // The receiver hears nothing during a long refusal, and must not take the sender for dead.
        protocol.stream_mut(from.other()).keep_alive.dropped();
    }
    protocol.stream(from).dropping
}

/// Sends sizegate's own frames to a side.
#[inline(always)]
fn send_frames<P: FrameHandler>(
    protocol: &mut P,
    to: Side,
    meter: &mut Meter,
    inject: &mut Vec<u8>,
) -> Option<Step> {
    if !can_send(protocol, to) {
        return None;
    }
    protocol.write_frames(to);
    let stream = protocol.stream_mut(to);
    if stream.to_send.is_empty() {
        return None;
    }
    std::mem::swap(inject, &mut stream.to_send);
    stream.is_stalled = false;
    let released = std::mem::take(&mut stream.released);
    debug_assert!(
        released <= inject.len(),
        "released bytes are among the injected ones"
    );
    meter.released(to.other().direction(), released as u64);
    Some(Step::Inject)
}

/// Reads frames of a side while they are forwarded unchanged. `None` if another step comes first.
fn walk<P: FrameHandler>(
    protocol: &mut P,
    from: Side,
    input: &[u8],
    recorder: &mut Recorder<'_>,
) -> Option<Step> {
    let stream = protocol.stream(from);
    let owed = stream.to_send.len();
    // Each further frame could add an answer, and a peer that reads none must not make them pile up.
    let owes_too_much = owed > MAX_TO_SEND && (!stream.is_stalled || owed > 2 * MAX_TO_SEND);
    if stream.decision.is_some() || owes_too_much || protocol.must_wait(from) {
        return Some(Step::Wait);
    }

    // The frame boundaries are lost. That is tolerated only while no message can be refused.
    if protocol.guard().is_unread() {
        return Some(match input.len() {
            0 => Step::More(1),
            len => Step::Forward(len as u64),
        });
    }

    // One step for many small frames costs the relay one write. So this collects either a run of forwarded frames, or
    // dropped frames with at most one other frame after them.
    let mut run = 0;
    let mut dropped = 0;
    let halt = loop {
        let rest = input.get(run + dropped..).unwrap_or_default();
        if rest.is_empty() && run + dropped > 0 {
            break Halt::NeedMore(1);
        }
        match protocol.frame(from, rest, recorder) {
            // The protocol has counted this frame and must not see it again, so it joins the decision.
            Ok(len) if dropped > 0 => break Halt::replace(0, Vec::new(), len),
            Ok(len) => run += len,
            Err(Halt::Decided(decision)) if run == 0 && decision.only_drops() => {
                dropped += usize::try_from(decision.drop).unwrap_or(usize::MAX);
            }
            Err(halt) => break halt,
        }

        // Frames that were written because of this frame are sent directly after it.
        if protocol.has_frames_for(from.other()) {
            break Halt::NeedMore(1);
        }
    };

    if dropped > 0 {
        // Any other halt can be forgotten. It recurs when the frame is read again, or the protocol has stored its effect.
        let mut next = match halt {
            Halt::Decided(next) => next,
            _ => Box::default(),
        };
        next.drop += dropped as u64;
        next.is_kept = false;
        protocol.stream_mut(from).decision = Some(next);
        return None;
    }

    let step = match halt {
        Halt::NeedMore(len) => Some(Step::More(len)),
        Halt::Wait => Some(Step::Wait),
        Halt::Decided(decision) => {
            protocol.stream_mut(from).decision = Some(decision);
            None
        }
        // The good frames in front of it are forwarded first, however the stream was cut.
        Halt::Malformed(_) | Halt::Breach(_) if run > 0 => None,
        Halt::Malformed(fault) => {
            match protocol.guard().check_unreadable(from) {
                Ok(()) => protocol.malformed(from, fault),
                Err(breach) => close_for(protocol, from, breach),
            }
            None
        }
        Halt::Breach(breach) => {
            if let Breach::ControlSize { size, limit } = breach {
                recorder.control_over_limit(ControlExcess {
                    side: from,
                    verdict: VerdictKind::Denied,
                    size,
                    limit,
                });
            }
            close_for(protocol, from, breach);
            None
        }
        Halt::Over => None,
    };

    if step.is_some() {
        protocol.has_read_all(from);
    }
    if run > 0 {
        return Some(Step::Forward(run as u64));
    }

    // If sizegate's own frames are due, return no step, so that they go out before the relay sleeps.
    step.filter(|_| !can_send(protocol, from.other()))
}

/// Bytes that may wait to be sent to a side. Above this, no more input is read from the side, so a peer
/// that never reads its answers costs no more memory. A stalled side may be owed twice as much, so that its
/// input continues if the protocol omits further answers.
pub(crate) const MAX_TO_SEND: usize = 64 * 1024;
/// The longest frame that a protocol awaits whole only to check its fields. It fits the buffer that each client has from
/// its start.
pub(crate) const MAX_AWAITED: usize = 4_096;
/// The maximum number of decisions before a step. No protocol needs nearly as many.
const MAX_DECISIONS: usize = 64;
