//! The laws of a gate.
//!
//! The result does not depend on how the streams are cut. If there are no limits, valid traffic is
//! forwarded unchanged. A message reaches the broker only if it fits the limit of each of its addresses, and the rate.

use std::hash::{DefaultHasher, Hasher};
use std::sync::Arc;

use gate::{ControlExcess, Escalation, OwnChanges, ShutdownCommand};
use policy::{AddressSyntax, Identity, Policy, VerdictKind};

use super::addresses::Message;
use super::harness::{Harness, Report};
use super::scene::{Event, Scene};
use super::terms::Terms;
use super::{Depth, Ending, Meter, SIDES, Script, Side};

/// How to generate and check conversations in one protocol.
pub(super) struct Dialect {
    /// The name of the protocol in the gate's list.
    pub(super) name: &'static str,
    /// Starts a conversation with a handshake.
    pub(super) greet: fn(&mut Scene, &mut Script<'_>),
    /// Appends the frame or packet with this number.
    pub(super) word: fn(Side, u8, &mut Script<'_>, &mut Vec<u8>),
    /// Whether a peer has ended the connection. Anything sent later is ignored.
    pub(super) leaves: fn(Side, &[u8]) -> bool,
    /// The length of the frame at the front, once its header is complete.
    pub(super) frame_len: fn(Side, &[u8]) -> Option<usize>,
    /// Whether a peer reuses an identifier without waiting for the answer.
    pub(super) hurries: fn(&[Vec<u8>; 2]) -> bool,
    /// Returns the received bytes without the kinds of frame that the gate inserts. It inserts them at the next
    /// frame boundary, so their position depends on how the input was cut.
    pub(super) steady: fn(&[u8]) -> Vec<u8>,
    /// The gate's heartbeat, if cuts can decide whether it is due. A detach that is sent before the last
    /// bytes of a refused frame are dropped does not replace the heartbeat for these bytes.
    pub(super) unsteady_heartbeat: Option<&'static [u8]>,
    /// Whether part of a frame may be forwarded before the frame proves to be malformed.
    pub(super) passes_in_part: bool,
    /// Returns the complete messages in the bytes that the broker has received, given those that it has sent.
    pub(super) messages: fn(&[u8], &[u8]) -> Vec<Message>,
    pub(super) syntax: AddressSyntax,
    /// The maximum number of bytes of a message that the gate waits for. For other frames, the
    /// maximum is the limit for control frames.
    pub(super) most_awaited: usize,
}

/// Reads a configuration and a conversation from `bytes`, and checks all laws on them.
pub(super) fn hold(dialect: &Dialect, depth: Depth, octets: &[u8]) {
    let mut script = Script::new(octets);
    let terms = Terms::choose(&mut script);
    let events = Scene::play(dialect, depth, &mut script);
    let is_shown = std::env::var_os("TRANSCRIPT").is_some();
    if is_shown {
        println!("{terms:?}");
        for event in &events {
            println!("{event}");
        }
    }
    let finest = match depth {
        Depth::Quick => Cuts::scattered_by(octets),
        Depth::Thorough => Cuts::Octets,
    };
    let policy = terms.policy();
    let [whole, frames, octets] = [Cuts::AsSaid, Cuts::Frames, finest]
        .map(|cuts| Outcome::of(dialect, &terms, &policy, &events, cuts).steadied(dialect));
    if is_shown {
        for (cuts, outcome) in [
            ("at once", &whole),
            ("frames", &frames),
            ("finest", &octets),
        ] {
            let [client, broker] = outcome.heard.each_ref().map(|it| it.escape_ascii());
            println!("{cuts}: {:?}, {:?}", outcome.endings, outcome.reports);
            println!("  to the client: {client}\n  to the broker: {broker}");
        }
    }
    whole.assert_limited(dialect, &terms, &policy);
    for outcome in [&frames, &octets] {
        if outcome.heard != whole.heard {
            outcome.assert_limited(dialect, &terms, &policy);
        }
    }
    let is_silent = terms.change_nothing(dialect.name);
    if is_silent {
        whole.assert_unchanged(dialect, &events);
    }
    // A dry run reads nothing after a login that is too long to follow. So it finds a wrong end of that frame only if
    // the frame arrives in one piece.
    if dialect.passes_in_part && octets.has_passed_a_long_login() && frames.has_fault() {
        return;
    }
    let is_broken = dialect.passes_in_part && octets.is_over();
    let told = if is_broken {
        Told::OfBrokenFrame
    } else {
        Told::All
    };
    octets.assert_same(&frames, told, "frame by frame");
    if !is_broken {
        // A client gets no answer after its close. If that close has waited, a cut can let it overtake an answer.
        let sides = match octets.has_waited && (dialect.leaves)(Side::Client, &octets.said[0]) {
            true => &[Side::Broker][..],
            false => &SIDES,
        };
        octets.assert_same_octets(&frames, sides, <[u8]>::to_vec, "frame by frame");
    }
    // If a peer had to wait, the other peer's bytes may have been forwarded earlier or later, so
    // the results may differ. The same is true after a peer ends the connection or breaks the
    // protocol. And a message counts as resent only if the refusal before it has left, which needs a cut between them.
    if !octets.has_waited && !whole.has_waited && !octets.has_looped {
        octets.assert_same(&whole, told, "at once");
        let is_over = octets.is_over() || octets.has_left(dialect);
        if !is_over && !(dialect.hurries)(&octets.said) {
            let part = if is_silent {
                <[u8]>::to_vec
            } else {
                dialect.steady
            };
            octets.assert_same_octets(&whole, &SIDES, part, "at once");
        }
    }
}

/// How a stream is cut.
#[derive(Clone, Copy, Debug)]
enum Cuts {
    /// As in the conversation.
    AsSaid,
    /// As in the conversation, and after each frame.
    Frames,
    /// After each frame, and at a place in some frames that this seed chooses.
    Scattered(u64),
    /// After each byte.
    Octets,
}

impl Cuts {
    fn scattered_by(input: &[u8]) -> Self {
        let mut hasher = DefaultHasher::new();
        hasher.write(input);
        Self::Scattered(hasher.finish())
    }

    /// The most bytes of the next piece. Most cuts are in the head of a frame, where a gate has to wait for more.
    fn next_len(&mut self) -> usize {
        match self {
            Self::AsSaid | Self::Frames => usize::MAX,
            Self::Scattered(seed) => {
                *seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
                let range = [8, 32, 256, 256][(*seed >> 62) as usize];
                1 + (*seed >> 32) as usize % range
            }
            Self::Octets => 1,
        }
    }
}

/// The result of a conversation.
#[derive(Debug)]
struct Outcome {
    /// The bytes that each peer sent.
    said: [Vec<u8>; 2],
    /// The bytes that each peer received.
    heard: [Vec<u8>; 2],
    /// How the stream of each peer ended, if it did.
    endings: [Option<Ending>; 2],
    /// The gate's decision to end the connection, which may wait for a peer's answer.
    decided: Option<Ending>,
    /// The number of bytes from each peer that the gate still holds.
    undecided: [usize; 2],
    /// Whether bytes of a peer ever had to wait for the other peer.
    has_waited: bool,
    /// Whether the gate has seen how the login ended.
    has_seen_login: bool,
    /// Whether the gate has closed the connection within a frame to the broker.
    is_cut_off: bool,
    /// Whether the gate has taken the client's messages for a loop.
    has_looped: bool,
    meter: Meter,
    reports: Vec<Report>,
}

/// The reports that must be the same.
#[derive(Clone, Copy)]
enum Told {
    All,
    /// The gate may report a frame in a dry run before it proves to be malformed, so those reports are left out. So is the
    /// text of the fault, because the end of a frame with two faults is checked first only if it has arrived.
    OfBrokenFrame,
}

impl Told {
    /// The reports, and only the side of a fault whose text may differ.
    fn of(self, reports: &[Report]) -> Vec<Result<&Report, &Side>> {
        let told = reports.iter().filter_map(|report| match (self, report) {
            (Self::OfBrokenFrame, Report::ControlOversize(ControlExcess { verdict, .. }))
                if *verdict == VerdictKind::WouldDeny =>
            {
                None
            }
            (Self::OfBrokenFrame, Report::Malformed { side, .. }) => Some(Err(side)),
            _ => Some(Ok(report)),
        });
        told.collect()
    }
}

impl Outcome {
    /// Runs a conversation through a gate.
    fn of(
        dialect: &Dialect,
        terms: &Terms,
        policy: &Arc<Policy>,
        events: &[Event],
        mut cuts: Cuts,
    ) -> Self {
        let mut gate = Harness::new(terms.gate(dialect.name, policy));
        if let Some(messages) = terms.allowance {
            gate.set_rate(messages);
        }
        let most_awaited = dialect.most_awaited.max(terms.max_control_size as usize);
        let mut said = [Vec::new(), Vec::new()];
        let mut has_waited = false;
        let mut frames = [Frame::default(), Frame::default()];
        for event in events {
            match event {
                Event::Says(side, octets) => {
                    let mut rest = &octets[..];
                    while !rest.is_empty() {
                        let most = &rest[..cuts.next_len().min(rest.len())];
                        let len = match cuts {
                            Cuts::AsSaid | Cuts::Octets => most.len(),
                            Cuts::Frames | Cuts::Scattered(_) => {
                                frames[*side as usize].take(dialect, *side, most)
                            }
                        };
                        let (piece, behind) = rest.split_at(len);
                        rest = behind;
                        has_waited |= gate.undecided(side.other()) > 0;
                        gate.feed(*side, piece);
                        has_waited |= gate.waits(*side);
                        let undecided = gate.undecided(*side);
                        assert!(
                            undecided <= most_awaited || gate.waits(*side),
                            "{undecided} octets are not enough"
                        );
                    }
                    said[*side as usize].extend_from_slice(octets);
                }
                Event::Tick => {
                    gate.tick();
                }
                Event::HangUp => {
                    // A second event releases the close of a worker.
                    gate.gate.shut_down(ShutdownCommand::ReturnJobs);
                    gate.gate.shut_down(ShutdownCommand::WatchForWorkers);
                    if gate.gate.consumer_status().is_worker {
                        gate.gate.shut_down(ShutdownCommand::WithholdJobs);
                    }
                    gate.gate.shut_down(ShutdownCommand::Drain);
                    gate.run_steps();
                }
                Event::ClientLeft => {
                    gate.gate.client_left();
                    gate.run_steps();
                }
            }
        }
        let [is_cut_off, has_looped] = [Escalation::WithinLastFrame, Escalation::Loop]
            .map(|how| gate.hints().iter().any(|it| it.escalation == Some(how)));
        let outcome = Self {
            heard: SIDES.map(|side| gate.sent_to(side)),
            endings: SIDES.map(|side| gate.ending(side)),
            decided: gate.gate.ending(),
            undecided: SIDES.map(|side| gate.undecided(side)),
            has_seen_login: gate.login_outcome().is_some(),
            is_cut_off,
            has_looped,
            meter: std::mem::take(&mut gate.meter),
            reports: std::mem::take(&mut gate.log.reports),
            said,
            has_waited,
        };
        drop(gate);
        outcome
    }

    /// Removes what may depend on cuts, which needs a dropped message: heartbeats, and the part of a frame that is cut off.
    fn steadied(mut self, dialect: &Dialect) -> Self {
        let is_denial =
            |it: &Report| matches!(it, Report::Refused(it) if it.verdict == VerdictKind::Denied);
        let has_dropped =
            self.reports.iter().any(is_denial) || self.meter.own != OwnChanges::default();
        if dialect.unsteady_heartbeat.is_none() || !has_dropped {
            return self;
        }
        for side in SIDES {
            let heard = std::mem::take(&mut self.heard[side as usize]);
            let mut rest = &heard[..];
            while !rest.is_empty() {
                let (frame, behind) =
                    rest.split_at(Frame::default().take(dialect, side.other(), rest));
                let is_part = (dialect.frame_len)(side.other(), frame) != Some(frame.len());
                if Some(frame) != dialect.unsteady_heartbeat && !(is_part && self.is_cut_off) {
                    self.heard[side as usize].extend_from_slice(frame);
                }
                rest = behind;
            }
        }
        self
    }

    /// Checks that no message over the limit of one of its addresses has reached the broker, and none beyond the rate.
    fn assert_limited(&self, dialect: &Dialect, terms: &Terms, policy: &Arc<Policy>) {
        if !terms.are_enforced() {
            return;
        }
        let [heard, said] = [&self.heard, &self.said].map(|it| &it[Side::Broker as usize]);
        let limits = policy.identify(&Identity::default(), dialect.syntax);
        let mut charged = 0;
        for Message { size, addresses } in (dialect.messages)(heard, said) {
            let limit = terms.largest_message(&limits, &addresses);
            assert!(
                size <= limit,
                "the broker got a message of {size} bytes, limit {limit}: {}",
                heard.escape_ascii()
            );
            charged += u64::from(!addresses.iter().all(|it| limits.is_management(it)));
        }
        assert!(
            terms.allowance.is_none_or(|allowance| charged <= allowance),
            "the broker got {charged} messages: {}",
            heard.escape_ascii()
        );
    }

    /// Checks that each peer received what the other one sent, unless the connection ended.
    fn assert_unchanged(&self, dialect: &Dialect, events: &[Event]) {
        let is_over = self.is_over()
            || events
                .iter()
                .any(|event| matches!(event, Event::HangUp | Event::ClientLeft))
            || self.has_left(dialect);
        for side in SIDES {
            let said = &self.said[side as usize];
            let heard = &self.heard[side.other() as usize];
            let decided = said.len() - self.undecided[side as usize];
            // If the connection ended, the last bytes may not have been forwarded.
            if !is_over {
                assert!(
                    heard.starts_with(&said[..decided]),
                    "what the {side:?} said is changed: {}\nto {}",
                    said.escape_ascii(),
                    heard.escape_ascii()
                );
                assert_eq!(heard.len(), decided, "something is added");
            }
        }
    }

    /// Checks that a differently cut stream led to the same counters, reports and ending.
    fn assert_same(&self, other: &Self, told: Told, cuts: &str) {
        let Self { meter, .. } = self;
        assert_eq!(meter.messages, other.meter.messages, "counted {cuts}");
        assert_eq!(meter.sizes, other.meter.sizes, "added up {cuts}");
        let reports = [self, other].map(|outcome| told.of(&outcome.reports));
        assert_eq!(reports[0], reports[1], "reported {cuts}");
        let first = |outcome: &Self| {
            let ended = outcome.endings.into_iter().flatten().next();
            ended.or(outcome.decided)
        };
        assert_eq!(first(self), first(other), "how it ends {cuts}");
    }

    /// Checks that these peers received the same bytes. `part` selects the bytes to compare.
    fn assert_same_octets(
        &self,
        other: &Self,
        sides: &[Side],
        part: fn(&[u8]) -> Vec<u8>,
        cuts: &str,
    ) {
        for &side in sides {
            let heard = |outcome: &Self| part(&outcome.heard[side as usize]);
            let [octets, other] = [heard(self), heard(other)];
            assert!(
                octets == other,
                "the {side:?} heard {}\nand {cuts} {}",
                octets.escape_ascii(),
                other.escape_ascii()
            );
        }
    }

    /// Whether a peer has ended the connection.
    fn has_left(&self, dialect: &Dialect) -> bool {
        let mut sides = SIDES.into_iter();
        sides.any(|side| (dialect.leaves)(side, &self.said[side as usize]))
    }

    /// Whether a dry run has forwarded a frame of the login that is over the limit for control frames.
    fn has_passed_a_long_login(&self) -> bool {
        let is_long = |it: &Report| matches!(it, Report::ControlOversize(_));
        !self.has_seen_login && !self.has_fault() && self.reports.iter().any(is_long)
    }

    /// Whether the connection has ended, or is about to end because of an error.
    fn is_over(&self) -> bool {
        self.endings != [None, None] || self.has_fault()
    }

    fn has_fault(&self) -> bool {
        self.reports.iter().any(is_fault)
    }
}

/// The frame that a peer is sending.
#[derive(Debug, Default)]
struct Frame {
    /// The first bytes of the frame, until its length is known.
    head: Vec<u8>,
    /// The number of bytes still missing.
    left: usize,
}

impl Frame {
    /// Returns the number of bytes up to the next frame boundary or the end of the input.
    fn take(&mut self, dialect: &Dialect, side: Side, said: &[u8]) -> usize {
        let mut len = 0;
        while self.left == 0 && len < said.len() {
            self.head.push(said[len]);
            len += 1;
            if let Some(frame_len) = (dialect.frame_len)(side, &self.head) {
                self.left = frame_len.saturating_sub(self.head.len());
                self.head.clear();
                if self.left == 0 {
                    return len;
                }
            }
        }
        let more = self.left.min(said.len() - len);
        self.left -= more;
        len + more
    }
}

/// Whether this reports a protocol error or an oversized control frame.
fn is_fault(report: &Report) -> bool {
    match report {
        Report::Malformed { .. } => true,
        Report::ControlOversize(ControlExcess { verdict, .. }) => *verdict == VerdictKind::Denied,
        // An MQTT 5.0 client may set its own limit.
        Report::Refused(refusal) => &*refusal.rule == "the client's Maximum Packet Size",
        Report::NotAccepted(_) => false,
    }
}
