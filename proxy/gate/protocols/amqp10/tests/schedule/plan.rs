//! A random schedule: the settings of the peers, their links, and their actions.
//!
//! All choices are computed from random bytes, because nested strategies would take most of the time.
//! Smaller bytes lead to simpler schedules.

use parsers::amqp10::{ReceiverSettleMode, Role, SenderSettleMode};
use proptest::collection::vec;
use proptest::prelude::*;

use super::super::SIDES;
use crate::contract::Side;
use peers::amqp10::{Content, Counts, Delivery, LinkTerms, PeerTerms};

/// A schedule.
#[derive(Clone, Debug)]
pub(super) struct Plan {
    pub(super) client: PeerTerms,
    pub(super) broker: PeerTerms,
    pub(super) sessions: usize,
    pub(super) links: Vec<LinkPlan>,
    pub(super) ops: Vec<Op>,
}

/// A link of a schedule.
#[derive(Clone, Debug)]
pub(super) struct LinkPlan {
    /// Modulo the number of sessions.
    pub(super) session: usize,
    /// Without a name.
    pub(super) terms: LinkTerms,
    /// The first credit.
    pub(super) credit: u32,
}

/// An action. Indices of links are modulo the number of links.
#[derive(Clone, Debug)]
pub(super) enum Op {
    /// The sender of a link queues a delivery.
    Queue { link: usize, delivery: Delivery },
    /// The sender sends up to this many frames.
    Push { link: usize, frames: usize },
    /// The receiver of a link grants credit.
    Credit { link: usize, credit: u32 },
    /// The receiver of a link asks for its credit back.
    Drain { link: usize },
    /// The receiver of a link leaves the sender this much credit, and asks for an answer.
    Pause { link: usize, credit: u32 },
    /// The sender of a link gives that answer.
    Answer { link: usize },
    /// The sender of a link sends a flow.
    Tell { link: usize, echo: bool },
    /// A side allows this many transfer frames in the session of a link.
    Window {
        side: Side,
        link: usize,
        frames: u32,
    },
    /// The receiver of a link sends an outcome for deliveries of its session.
    Dispose {
        link: usize,
        most: usize,
        fate: usize,
    },
    /// A side sends an empty frame.
    Beat { side: Side },
    /// The sender of a link settles the deliveries of its session that have an outcome.
    Settle { link: usize },
    /// This many bytes of a side reach the gate.
    Carry { side: Side, octets: usize },
    /// A side detaches a link.
    Detach {
        side: Side,
        link: usize,
        closed: bool,
    },
    /// The client attaches a detached link again.
    Attach { link: usize },
}

/// The range of random schedules.
#[derive(Clone, Copy, Debug)]
pub(super) struct Scope {
    /// The largest message. Most messages have a size around `limit`.
    pub(super) max_size: usize,
    pub(super) limit: usize,
    pub(super) max_pieces: usize,
    /// Whether links are detached and attached again.
    pub(super) detaches: bool,
    /// Whether deliveries are aborted.
    pub(super) aborts: bool,
    /// Whether all frames of a delivery are as large as the receiver allows.
    pub(super) fills: bool,
    /// Whether deliveries are AMQP 1.0 messages, some with the mark, on links of all modes.
    pub(super) messages: bool,
    /// Whether receivers pause and drain often, and senders answer an `echo` late.
    pub(super) pauses: bool,
}

impl Scope {
    pub(super) const USUAL: Self = Self {
        max_size: 240,
        limit: 100,
        max_pieces: 7,
        detaches: false,
        aborts: true,
        fills: false,
        messages: false,
        pauses: false,
    };
    pub(super) const PAUSES: Self = Self {
        pauses: true,
        ..Self::USUAL
    };
    pub(super) const MESSAGES_AND_PAUSES: Self = Self {
        pauses: true,
        ..Self::MESSAGES
    };
    pub(super) const WITH_DETACHES: Self = Self {
        detaches: true,
        ..Self::USUAL
    };
    pub(super) const FULL_FRAMES: Self = Self {
        max_pieces: 4,
        fills: true,
        ..Self::USUAL
    };
    pub(super) const MESSAGES: Self = Self {
        messages: true,
        ..Self::USUAL
    };
    pub(super) const MESSAGES_AND_DETACHES: Self = Self {
        detaches: true,
        ..Self::MESSAGES
    };
    /// Messages with nearly full frames.
    pub(super) const LARGE_MESSAGES: Self = Self {
        max_size: 1_400,
        limit: 450,
        max_pieces: 3,
        ..Self::MESSAGES
    };
}

impl Plan {
    pub(super) fn any(scope: Scope) -> impl Strategy<Value = Self> {
        let peers = (any::<[u8; 14]>(), any::<[u8; 14]>());
        let links = vec(any::<[u8; 7]>(), 1..=MAX_LINKS);
        let ops = vec(any::<[u8; 10]>(), 15..75);
        (peers, 0..2_usize, links, ops).prop_map(move |(peers, sessions, links, ops)| {
            let mut broker = peer(scope, Draw(&peers.1));
            if scope.fills {
                // Its ids only get shorter. If frames of both directions were cut in two, one frame might
                // exceed a window, which the peers do not allow.
                broker.delivery_id = 0;
            }
            Self {
                client: peer(scope, Draw(&peers.0)),
                broker,
                sessions: sessions + 1,
                links: links
                    .iter()
                    .map(|drawn| LinkPlan::of(scope, Draw(drawn)))
                    .collect(),
                ops: ops.iter().map(|drawn| Op::of(scope, Draw(drawn))).collect(),
            }
        })
    }
}

/// Random bytes, one for each choice.
struct Draw<'a>(&'a [u8]);

impl Draw<'_> {
    fn octet(&mut self) -> usize {
        let (first, rest) = self.0.split_first().expect("a byte for each choice");
        self.0 = rest;
        usize::from(*first)
    }

    /// A number below `end`.
    fn below(&mut self, end: usize) -> usize {
        self.octet() % end
    }

    /// A number from 1 to `last`.
    fn up_to(&mut self, last: usize) -> usize {
        1 + self.below(last)
    }

    fn side(&mut self) -> Side {
        SIDES[self.below(2)]
    }

    /// A serial number, often one before a wrap or before a longer encoding.
    fn serial(&mut self) -> u32 {
        let (kind, by) = (self.below(4), self.octet() as u32);
        match kind {
            0 => by % 3,
            1 => u32::MAX - by % 6,
            2 => 250 + by % 7,
            _ => by.wrapping_mul(0x0101_0101),
        }
    }
}

impl LinkPlan {
    fn of(scope: Scope, mut draw: Draw<'_>) -> Self {
        Self {
            session: draw.below(2),
            credit: draw.below(11) as u32,
            terms: LinkTerms {
                name: String::new(),
                role: [Role::Sender, Role::Receiver][draw.below(2)],
                handle: None,
                rcv_settle_mode: match draw.below(4) {
                    3 => ReceiverSettleMode::Second,
                    _ => ReceiverSettleMode::First,
                },
                initial_delivery_count: draw.serial(),
                snd_settle_mode: match draw.below(6) {
                    4 if scope.messages => SenderSettleMode::Settled,
                    5 if scope.messages => SenderSettleMode::Unsettled,
                    _ => SenderSettleMode::Mixed,
                },
            },
        }
    }
}

impl Op {
    fn of(scope: Scope, mut draw: Draw<'_>) -> Self {
        let kind = draw.octet();
        let link = draw.below(MAX_LINKS);
        // The frequencies are of 256.
        match kind {
            185..195 if scope.pauses => Self::Drain { link },
            246..254 if scope.pauses => Self::Pause {
                link,
                credit: [0, 0, 1, 3][draw.below(4)],
            },
            254.. if scope.pauses => Self::Answer { link },
            0..75 => Self::Carry {
                side: draw.side(),
                octets: match draw.below(3) {
                    0 => usize::MAX,
                    1 => draw.up_to(40),
                    _ => draw.up_to(256) * 2,
                },
            },
            75..135 => Self::Push {
                link,
                frames: draw.up_to(4),
            },
            135..185 => Self::Queue {
                link,
                delivery: delivery(scope, &mut draw),
            },
            185..203 => Self::Dispose {
                link,
                most: draw.up_to(4),
                fate: draw.below(5),
            },
            203..217 => Self::Window {
                side: draw.side(),
                link,
                frames: draw.up_to(20) as u32,
            },
            217..231 => Self::Credit {
                link,
                credit: draw.up_to(10) as u32,
            },
            231..238 => Self::Tell {
                link,
                echo: draw.below(2) == 1,
            },
            238..242 => Self::Settle { link },
            242..244 => Self::Drain { link },
            244..246 => Self::Beat { side: draw.side() },
            246..251 if scope.detaches => Self::Detach {
                side: draw.side(),
                link,
                closed: draw.below(2) == 1,
            },
            _ if scope.detaches => Self::Attach { link },
            _ => Self::Push { link, frames: 1 },
        }
    }
}

fn peer(scope: Scope, mut draw: Draw<'_>) -> PeerTerms {
    PeerTerms {
        next_outgoing_id: draw.serial(),
        delivery_id: draw.serial(),
        initial_delivery_count: draw.serial(),
        incoming_window: draw.up_to(20) as u32,
        channel: draw.below(3) as u16,
        handle: draw.below(3) as u32,
        reverses_ranges: draw.below(2) == 1,
        counts: [Counts::AtFirst, Counts::AtLast][draw.below(2)],
        empty_tags: draw.below(2) == 1 && scope.messages,
        insists_on_unsettled: draw.below(2) == 1 && scope.messages,
        says_unsettled: draw.below(2) == 1 && scope.messages,
        credit_may_shrink: scope.messages || scope.pauses,
        answers_late: scope.pauses,
    }
}

fn delivery(scope: Scope, draw: &mut Draw<'_>) -> Delivery {
    let size = match (draw.below(5), draw.octet()) {
        (0 | 1, by) => 1 + by * (scope.limit - 1) / 256,
        (2 | 3, by) => scope.limit - 2 + by % 5,
        (_, by) => scope.limit + 1 + by * (scope.max_size - scope.limit) / 256,
    };
    let pieces = match draw.octet() {
        even if even % 2 == 0 && !scope.fills => 1,
        odd => 1 + odd / 2 % scope.max_pieces,
    };
    let size = size.min(scope.max_size);
    let pieces = pieces.max(size.div_ceil(MOST_IN_A_FRAME));
    let settled_from = match draw.below(9) {
        6 | 7 => Some(0),
        8 => Some(2),
        _ => None,
    };
    let (last, unusual) = (draw.octet(), draw.octet());
    let content = match scope.messages {
        true => content(draw),
        false => Content::default(),
    };
    // A message over the limit announces its size in its first frame, because the window may not allow a
    // second one.
    let pieces = match cut(size, pieces)[0] < content.head_len() {
        true if size > scope.limit => size.div_ceil(MOST_IN_A_FRAME),
        _ => pieces,
    };
    Delivery {
        pieces: cut(size, pieces),
        settled_from,
        aborts: scope.aborts && last % 12 == 11,
        fills: scope.fills,
        rcv_settle_mode: (unusual % 16 == 15).then_some(ReceiverSettleMode::Second),
        txn_id: (unusual / 16 == 15).then(|| b"txn".to_vec()),
        repeats_id: last / 12 % 2 == 1,
        // Other formats announce no size.
        message_format: if pieces == 1 {
            (unusual % 16) as u32 / 14
        } else {
            0
        },
        content,
    }
}

fn content(draw: &mut Draw<'_>) -> Content {
    let drawn = draw.octet();
    let bit = |nth: usize| drawn >> nth & 1 == 1;
    Content {
        header: bit(0),
        delivery_annotations: bit(1) && bit(2),
        message_annotation: bit(3).then_some([3, 30][drawn >> 4 & 1]),
        properties: bit(2),
        marked: bit(5) && bit(6),
    }
}

/// A payload that always fits into a frame of 512 bytes.
const MOST_IN_A_FRAME: usize = 455;

/// Cuts a size into this many pieces, each of at least one byte.
fn cut(size: usize, pieces: usize) -> Vec<usize> {
    let pieces = pieces.min(size);
    (0..pieces)
        .map(|nth| size * (nth + 1) / pieces - size * nth / pieces)
        .collect()
}

/// The most links of a schedule.
const MAX_LINKS: usize = 4;
