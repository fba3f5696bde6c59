//! One channel: its contents, its closing, and everything that waits on it.

use std::ops::RangeInclusive;

use parsers::amqp091::{Ack, Method, MethodId};

use super::confirms::Confirms;
use super::consumers::{Consumers, DroppedGet};
use super::held_nack::{HeldNack, Nack};
use super::incoming::ContentMethod;
use super::prefetch::Delivered;
use super::transaction::{RefusedDelivery, Transaction};
use crate::contract::{PerSide, Side};
use crate::guard::Jobs;
use crate::timer::Timer;

/// The state of a channel.
#[derive(Debug, Default)]
pub(super) struct ChannelState {
    /// The progress of its closing.
    pub(super) close_state: CloseState,
    /// Whether its publishes are confirmed, or part of a transaction.
    pub(super) mode: ChannelMode,
    /// The content that each side is sending.
    pub(super) contents: PerSide<Content>,
    /// Frames that wait to be sent to each side.
    pub(super) parked: PerSide<Vec<u8>>,
    /// The number of answers to channel.open and confirm.select that the broker has not sent. Until
    /// they arrive, sizegate cannot send the client anything on this channel.
    pub(super) awaited: u32,
    /// The client's number of the last publish that was nacked.
    pub(super) last_nacked: u64,
    /// The nack that waits, to find out whether the client waits for it too.
    pub(super) held_nack: Option<Box<HeldNack>>,
    /// Whether the client has waited for such a nack.
    pub(super) awaits_nacks: bool,
    /// Whether sizegate's close is parked until the broker has confirmed the earlier publishes.
    pub(super) close_awaits_confirms: bool,
    /// Ends both of these waits.
    pub(super) timer: Timer,
    /// The deliveries that the client has not acknowledged, by their tags.
    pub(super) jobs: Jobs,
    /// Which deliveries are acknowledged.
    pub(super) consumers: Consumers,
    /// The last result of [`ChannelState::weight`].
    pub(super) kept: usize,
}

/// The progress of the closing of a channel.
///
/// ```text
///          close of a side                  all close-oks
/// Open ----------------------> Closing -----------------------------------> no channel
///  |                                                                            ^
///  | a message is refused with its channel: close to the broker                 |
///  v      close-ok of the broker: close to the client     close-ok of the client|
/// Refused --------------------------------> AwaitingCloseOk ------------------->+
///  |                                              ^
///  | close of the client                          | close-ok of the broker: close and close-ok to the client
///  +---------------------> Left ------------------+
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum CloseState {
    /// The channel is open, or the broker has not answered channel.open yet.
    #[default]
    Open,
    /// A side has closed the channel. The value says which sides still have to send close-ok.
    Closing(PerSide<bool>),
    /// sizegate closes the channel towards the broker, after the content that the client is sending.
    Refused(Refused),
    /// The same, and the client has closed the channel too.
    Left(Refused),
    /// The broker has sent close-ok, and sizegate has closed the channel towards the client.
    AwaitingCloseOk,
}

/// Why sizegate closes a channel.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Refused {
    /// The reason as text.
    pub(super) text: String,
    /// The class and the method that the message arrived with.
    pub(super) failed: (u16, u16),
}

/// What applies to the publishes of a channel.
#[derive(Debug, Default)]
pub(super) enum ChannelMode {
    /// Nothing.
    #[default]
    Plain,
    /// The broker confirms each.
    Confirm(Confirms),
    /// They are part of a transaction.
    Tx(Box<Transaction>),
}

/// The content that a side is sending on a channel (AMQP 0-9-1 §4.2.6).
///
/// ```text
///          method             content header           body size bytes
/// None --------------> Header ---------------> Body ---------------------> None
///  |                     ^
///  | its header does not come right behind it
///  +------> Held --------+
/// ```
#[derive(Debug, Default)]
pub(super) enum Content {
    /// There is none.
    #[default]
    None,
    /// The method has arrived, and its content header has not. There is no verdict yet.
    Held {
        /// The method frame.
        frame: Vec<u8>,
        /// Whether the method was forwarded all the same, because no message is ever refused.
        passes: bool,
    },
    /// There is a verdict, and the content header is next.
    Header(Fate),
    /// The body is next. This many bytes of it have not arrived; at least 1 between frames.
    Body(Fate, u64),
}

/// What happens to a content.
#[derive(Debug)]
pub(super) enum Fate {
    /// It is forwarded.
    Passes {
        /// The size with which it counts as allowed after its last byte; none for a return, and for an excess in a
        /// dry run.
        uncounted: Option<u64>,
    },
    /// It is dropped, and these replies follow.
    Dropped(Box<Replies>),
}

/// The replies after the last byte of a dropped content.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Replies {
    /// To the client.
    pub(super) client: Vec<u8>,
    /// To the client, on a channel with confirms.
    pub(super) nack: Option<Nack>,
    /// To the broker: settles the delivery on the client's behalf.
    pub(super) settles: Vec<u8>,
    /// The basic.get that the content answered. It is sent again.
    pub(super) dropped_get: Option<DroppedGet>,
    /// The delivery, if `settles` has to wait for a commit.
    pub(super) in_transaction: Option<RefusedDelivery>,
}

impl ChannelState {
    /// Whether nothing can be sent to a side on this channel now: a content is on its way to it, which
    /// no other frame may interrupt (AMQP 0-9-1 §4.2.6), or an answer of the broker has to come first.
    pub(super) fn must_wait(&self, to: Side) -> bool {
        let awaits_broker = match to {
            Side::Client => self.awaited > 0,
            Side::Broker => self.close_awaits_confirms,
        };
        self.contents.of(to.other()).passes() || awaits_broker
    }

    /// Whether the broker has not confirmed all forwarded publishes.
    pub(super) fn has_unconfirmed(&self) -> bool {
        matches!(&self.mode, ChannelMode::Confirm(confirms) if !confirms.are_complete())
    }

    /// Whether the frames of a side are dropped, because sizegate has closed the channel towards the
    /// other.
    pub(super) fn discards(&self, from: Side) -> bool {
        match (&self.close_state, from) {
            (CloseState::Open | CloseState::Closing(_), _) => false,
            (CloseState::Refused(_) | CloseState::Left(_), Side::Broker) => false,
            (CloseState::Refused(_), Side::Client) => !self.contents.client.passes(),
            (CloseState::Left(_) | CloseState::AwaitingCloseOk, _) => true,
        }
    }

    /// Whether the next frames of a side's content are dropped because of a refusal.
    pub(super) fn drops_content(&self, from: Side) -> bool {
        match self.contents.of(from) {
            Content::Header(Fate::Dropped(_)) | Content::Body(Fate::Dropped(_), _) => true,
            _ => self.discards(from),
        }
    }

    /// Records a message that is forwarded to the client. It is a job if the broker expects an acknowledgement.
    #[inline]
    pub(super) fn record_delivery(&mut self, method: &ContentMethod<'_>) {
        let tag = match method {
            ContentMethod::Deliver(deliver) => deliver.delivery_tag,
            ContentMethod::GetOk(get_ok) => get_ok.delivery_tag,
            ContentMethod::Publish(_) | ContentMethod::Return => return,
        };
        if self.consumers.is_answered(method) {
            self.jobs.add(tag, ());
        }
    }

    /// Records a message that is forwarded in either direction, if the channel has a transaction.
    #[inline]
    pub(super) fn record_in_transaction(&mut self, method: &ContentMethod<'_>) {
        let ChannelMode::Tx(transaction) = &mut self.mode else {
            return;
        };
        transaction.record_work(method);
        if let ContentMethod::Deliver(deliver) = method
            && self.consumers.is_answered(method)
        {
            let (consumer, number) = (deliver.consumer_tag, transaction.number());
            transaction.record_fill(self.consumers.fill(consumer, number, Delivered::Forwarded));
        }
    }

    /// Records a method of the client, which may end jobs.
    pub(super) fn finish_jobs(&mut self, method: &Method<'_>) {
        let tags = match *method {
            Method::BasicAck(ack) | Method::BasicNack(ack) => acknowledged(ack),
            Method::BasicReject(reject) => reject.delivery_tag..=reject.delivery_tag,
            Method::Other(id) if BASIC_RECOVER.contains(&id) => 0..=u64::MAX,
            _ => return,
        };
        self.jobs.finish(tags);
    }

    /// The tag of the open job, if a prefetch of 1 rules out any other.
    pub(super) fn only_job(&self) -> Option<u64> {
        self.jobs
            .only()
            .filter(|_| self.consumers.allow_only_one_job())
    }

    /// The bytes that are missing from a refused body. On a closing channel, they may never arrive.
    pub(super) fn refused_left(&self, from: Side) -> u64 {
        match self.contents.of(from) {
            Content::Body(Fate::Dropped(_), left) if self.close_state == CloseState::Open => *left,
            _ => 0,
        }
    }

    /// The memory in bytes that grows with what the peers send.
    pub(super) fn weight(&self) -> usize {
        let mode = match &self.mode {
            ChannelMode::Plain => 0,
            ChannelMode::Confirm(confirms) => confirms.weight(),
            ChannelMode::Tx(transaction) => transaction.weight(),
        };
        let contents = self.contents.client.weight() + self.contents.broker.weight();
        mode + contents
            + self.parked.client.len()
            + self.parked.broker.len()
            + self.consumers.weight()
    }
}

impl Content {
    /// Whether a part of it has been forwarded and the rest has not arrived.
    pub(super) fn passes(&self) -> bool {
        matches!(
            self,
            Self::Held { passes: true, .. }
                | Self::Header(Fate::Passes { .. })
                | Self::Body(Fate::Passes { .. }, _)
        )
    }

    fn weight(&self) -> usize {
        match self {
            Self::Held { frame, .. } => frame.len(),
            Self::Header(Fate::Dropped(replies)) | Self::Body(Fate::Dropped(replies), _) => {
                let delivery = replies.in_transaction.as_ref();
                replies.client.len()
                    + replies.nack.as_ref().map_or(0, |it| it.why.text.len())
                    + replies.settles.len()
                    + delivery.map_or(0, |it| it.consumer.len() + it.why.text.len())
            }
            _ => 0,
        }
    }
}

/// The tags of the deliveries that a client's ack or nack is for.
pub(super) fn acknowledged(ack: Ack) -> RangeInclusive<u64> {
    match (ack.multiple, ack.delivery_tag) {
        (false, tag) => tag..=tag,
        // With `multiple`, the tag 0 stands for all deliveries (AMQP 0-9-1, basic.ack).
        (true, 0) => 0..=u64::MAX,
        (true, tag) => 0..=tag,
    }
}

/// basic.recover-async and basic.recover. Both return all unacknowledged deliveries to the broker.
const BASIC_RECOVER: [MethodId; 2] = [
    MethodId {
        class: 60,
        method: 100,
    },
    MethodId {
        class: 60,
        method: 110,
    },
];
