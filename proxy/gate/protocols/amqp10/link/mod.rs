//! One link: its sender, its limit, and its credit.

mod addresses;
mod limit;
mod node;
mod traffic;

use std::sync::Arc;

use parsers::amqp10::{
    Attach, Detach, Flow, Handle, ReceiverSettleMode, Role, SenderSettleMode, Terminus,
};

use self::addresses::AddressSearch;
use self::limit::{LinkLimit, link_limit, named_address, named_limit};
pub(super) use self::node::Node;
use super::credit::LinkCredit;
use super::delivery::Delivery;
use super::refuse::Cause;
use super::room::LinkShare;
use super::session::Request;
use crate::contract::{BrokerLimit, LimitSign, Limits, PerSide, Side};
use crate::hash::hash_of;
use crate::text::cut;

/// A link that at least one side has attached.
#[derive(Debug)]
pub(super) struct Link {
    /// Its name. Links of a session are identified by name and sender.
    name: Box<str>,
    /// The side that sends on it.
    sender: Side,
    /// The handle of each side; none before its attach and after its detach.
    handles: PerSide<Option<Handle>>,
    /// Whether each side has ever attached it.
    attached: PerSide<bool>,
    /// The side that has attached it first.
    initiator: Side,
    /// The number of that attach among the session's unanswered ones; 0 if it is none of them.
    number: u64,
    /// The bytes of its name and its address in that attach.
    text_len: u32,
    /// Whether a side has closed it, so that it cannot be resumed.
    is_closed: bool,
    /// The address of its messages, if it is known.
    address: Option<Arc<str>>,
    /// Whether that address is the one in the broker's attach.
    is_named_by_broker: bool,
    /// Whether the broker has created its node for this connection, such as a queue for replies.
    is_dynamic: bool,
    /// Whether its latest delivery was sent settled. On a link of mixed mode, only that shows a client without jobs.
    is_latest_settled: bool,
    stop: Stop,
    /// The limit of its messages.
    limit: LinkLimit,
    /// Whether its receiver settles second (AMQP 1.0 §2.8.3).
    second: bool,
    /// The largest message that its receiver accepts.
    max_message_size: Option<u64>,
    /// The snd-settle-mode in the attach of each side.
    snd_settle_mode: PerSide<Option<SenderSettleMode>>,
    /// The credit of its sender.
    credit: LinkCredit,
    /// The delivery whose last frame has not arrived.
    current: Option<Delivery>,
    /// None until one of its messages could have had a further address with a lower limit.
    search: Option<Box<AddressSearch>>,
    /// Whether its frames are forwarded.
    state: LinkState,
}

/// Whether the frames of a link are forwarded.
#[derive(Clone, Debug, PartialEq, Eq)]
enum LinkState {
    /// They are.
    Attached,
    /// The receiver has an incomplete delivery, because it left or because the connection is about to be
    /// closed. All further frames are dropped.
    Left(Box<Cause>),
    /// sizegate has detached the link on both sides, for this reason. All further frames are dropped.
    Detached(Box<Cause>),
}

/// Whether a shutdown has taken the broker's credit back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stop {
    None,
    Requested,
    Confirmed,
}

impl Link {
    /// A link that `side` has attached.
    pub(super) fn new(side: Side, attach: &Attach<'_>) -> Self {
        let address = terminus(sender(side, attach.role), attach)
            .address()
            .unwrap_or_default();
        Self {
            name: attach.name.into(),
            sender: sender(side, attach.role),
            handles: PerSide::default(),
            attached: PerSide::default(),
            initiator: side,
            number: 0,
            text_len: u32::try_from(attach.name.len() + address.len()).unwrap_or(u32::MAX),
            is_closed: false,
            address: None,
            is_named_by_broker: false,
            is_dynamic: false,
            is_latest_settled: false,
            stop: Stop::None,
            limit: LinkLimit::Control,
            second: false,
            max_message_size: None,
            snd_settle_mode: PerSide::default(),
            credit: LinkCredit::default(),
            current: None,
            search: None,
            state: LinkState::Attached,
        }
    }

    /// A link that the client has detached before this answer of the broker.
    pub(super) fn given_up(answer: &Attach<'_>) -> Self {
        let mut link = Self::new(Side::Broker, answer);
        link.attached.client = true;
        link
    }

    /// Records the attach of a side.
    pub(super) fn attach(&mut self, side: Side, attach: &Attach<'_>, limits: Option<&Limits>) {
        if *self.attached.of(side) {
            self.forget_answer();
        }

        *self.handles.of_mut(side) = Some(attach.handle);
        *self.attached.of_mut(side) = true;
        *self.snd_settle_mode.of_mut(side) = Some(attach.snd_settle_mode);
        if side == self.sender {
            self.credit.attach(attach.initial_delivery_count);
        } else {
            self.max_message_size = attach.max_message_size.filter(|&size| size > 0);
        }
        // The receiver decides. Before its attach, the sender's value is used.
        self.second = attach.rcv_settle_mode == ReceiverSettleMode::Second;
        let terminus = terminus(self.sender, attach);
        self.is_dynamic |= matches!(terminus, Terminus::Node { dynamic: true, .. });
        // The client names the node. Only if the broker creates the node, the broker names it in its
        // answer.
        if side == Side::Client || self.address.is_none() || self.is_named_by_broker {
            self.is_named_by_broker = side == Side::Broker;
            self.address = named_address(terminus).map(Into::into);
            self.limit = link_limit(self.sender, terminus, limits);
        }
    }

    /// Records an answer that may be meant for an earlier link, so its node must not set the limit.
    pub(super) fn inherit(&mut self, answer: &Attach<'_>, limits: Option<&Limits>) {
        let own = (self.address.clone(), self.limit.clone());
        self.attach(Side::Broker, answer, limits);
        if self.sender == Side::Client {
            (self.address, self.limit) = own;
        }
    }

    /// Forgets what the broker has sent after an inherited answer, because that was meant for an earlier link.
    fn forget_answer(&mut self) {
        self.is_closed = self.closed_for().is_some();
        if self.sender == Side::Client {
            self.credit.forget_receiver();
        } else {
            self.credit.forget_sender();
            self.current = None;
        }
    }

    /// Applies new limits to its messages.
    pub(super) fn update_limit(&mut self, limits: &Limits) {
        if let LinkLimit::One(_) = self.limit {
            let address = self.address.as_deref().unwrap_or_default();
            self.limit = named_limit(self.sender, address, limits);
        }
    }

    /// Whether an attach has its name and its sender.
    pub(super) fn is_answered_by(&self, side: Side, attach: &Attach<'_>) -> bool {
        self.sender == sender(side, attach.role) && *self.name == *attach.name
    }

    /// Whether only one side has attached it.
    pub(super) fn awaits_attach(&self) -> bool {
        !(self.attached.client && self.attached.broker)
    }

    /// Whether the client has sent a message on it, although the broker may not have read its attach.
    pub(super) fn has_sent_unanswered(&self) -> bool {
        self.sender == Side::Client && self.number != 0 && self.credit.has_begun()
    }

    /// See [`name_hash`].
    pub(super) fn name_hash(&self) -> u64 {
        name_hash(self.sender, &self.name)
    }

    pub(super) fn node(&self) -> Node {
        Node::with(&self.limit, self.address.as_ref())
    }

    /// The [`attach_hash`] of the answer to its first attach.
    pub(super) fn answer_hash(&self) -> u64 {
        hash_of((self.initiator.other(), self.sender, &*self.name))
    }

    /// Its first attach.
    pub(super) fn request(&self) -> Request {
        Request {
            answer: self.answer_hash(),
            number: self.number,
        }
    }

    pub(super) fn set_number(&mut self, number: u64) {
        self.number = number;
    }

    /// See [`LinkShare::heap_len`].
    pub(super) fn heap_len(&self) -> usize {
        self.text_len as usize + usize::from(self.search.is_some()) * AddressSearch::MAX_BYTES
    }

    /// What it takes from the connection's room.
    pub(super) fn share(&self) -> LinkShare {
        LinkShare {
            has_tables: false,
            capacity: 0,
            links: 1,
            heap_len: self.heap_len(),
        }
    }

    /// The max-message-size to advertise to its sender, if that is less than the receiver's.
    pub(super) fn advertised_size(&self, limits: &Limits) -> Option<u64> {
        self.limit
            .largest(limits)
            .filter(|&ours| self.max_message_size.is_none_or(|theirs| ours < theirs))
    }

    /// The limit of its receiver, for a link to the broker.
    pub(super) fn broker_limit(&self, sign: LimitSign) -> BrokerLimit {
        let address = self.address().filter(|_| !self.limit.is_by_message());
        BrokerLimit {
            address: address.map(Into::into),
            ..BrokerLimit::new(sign, self.max_message_size)
        }
    }

    /// The snd-settle-mode to show to the other side, if it has to change because pre-settled deliveries are
    /// sent to the broker unsettled and restored for clients.
    ///
    /// A link that allows only one mode would forbid the changed deliveries (AMQP 1.0 §2.8.2). If a client
    /// asks for unsettled deliveries only, or a broker for settled ones only, the mode stays.
    pub(super) fn shown_mode(&self, from: Side, attach: &Attach<'_>) -> Option<SenderSettleMode> {
        use SenderSettleMode::{Mixed, Settled, Unsettled};
        let client = self.snd_settle_mode.client;
        let shown = match (self.sender, from, attach.snd_settle_mode) {
            (Side::Client, Side::Client, Settled) => Some(Mixed),
            (Side::Client, Side::Broker, Mixed | Unsettled) if client == Some(Settled) => {
                Some(Settled)
            }
            (Side::Broker, Side::Broker, Unsettled) if client != Some(Unsettled) => Some(Mixed),
            _ => None,
        };
        shown.filter(|_| !self.keeps_settlement())
    }

    /// Records the detach of a side. Returns the delivery that the side leaves unfinished.
    pub(super) fn detach(&mut self, side: Side, detach: &Detach<'_>) -> Option<Delivery> {
        self.is_closed |= detach.closed;
        *self.handles.of_mut(side) = None;
        self.current.take_if(|_| side == self.sender)
    }

    /// Records that sizegate closes the link on both sides.
    pub(super) fn close_for(&mut self, cause: Cause) {
        self.is_closed = true;
        self.state = LinkState::Detached(Box::new(cause));
    }

    /// Why sizegate has closed it.
    pub(super) fn closed_for(&self) -> Option<&Cause> {
        match &self.state {
            LinkState::Detached(cause) => Some(cause),
            _ => None,
        }
    }

    /// Why all its frames are dropped.
    pub(super) fn drops_for(&self) -> Option<&Cause> {
        match &self.state {
            LinkState::Left(cause) => Some(cause),
            _ => self.closed_for(),
        }
    }

    /// Whether it carries messages from this side.
    pub(super) fn carries(&self, from: Side) -> bool {
        self.sender == from && matches!(self.state, LinkState::Attached)
    }

    /// Whether the broker may wait for the client to settle its messages. After a detach, it takes them back.
    #[inline]
    pub(super) fn carries_jobs(&self) -> bool {
        self.sender == Side::Broker
            && self.snd_settle_mode.broker != Some(SenderSettleMode::Settled)
            && self.handles.client.is_some()
    }

    /// Whether the client expects jobs on it, from a node that may outlast the connection.
    pub(super) fn expects_lasting_jobs(&self) -> bool {
        self.carries_jobs()
            && self.is_subscribed()
            && self.snd_settle_mode.client != Some(SenderSettleMode::Settled)
            && !self.is_latest_settled
            && !self.is_dynamic
    }

    /// Whether its sender has begun a message that is not refused, and owes further transfers of it.
    pub(super) fn is_within_message(&self, from: Side) -> bool {
        self.carries(from) && self.current.as_ref().is_some_and(|it| !it.is_refused())
    }

    /// Whether a shutdown may have to wait on it before its next transfer, even if its session has no job.
    pub(super) fn is_active(&self) -> bool {
        self.carries_jobs() && !self.is_dynamic || self.is_control() || self.current.is_some()
    }

    /// Whether the broker may send a further message on it.
    pub(super) fn may_deliver(&self) -> bool {
        self.is_subscribed() && self.credit.is_granted() && self.stop != Stop::Confirmed
    }

    /// Whether the client receives on it, and neither side has detached it.
    fn is_subscribed(&self) -> bool {
        let has_broker_left = self.attached.broker && self.handles.broker.is_none();
        self.carries(Side::Broker) && self.handles.client.is_some() && !has_broker_left
    }

    /// The link fields of a flow that stops the broker and asks for an answer; none if no such flow is needed.
    pub(super) fn stop(&mut self) -> Option<Flow> {
        if self.is_stopped() || !self.may_deliver() {
            return None;
        }
        self.stop = Stop::Requested;
        self.credit.revoke();
        self.renew_credit()
    }

    /// Whether sizegate has taken its credit back.
    pub(super) fn is_stopped(&self) -> bool {
        self.stop != Stop::None
    }

    /// Records a flow of the broker, which may confirm the stop.
    pub(super) fn track_stop(&mut self, flow: &Flow) {
        // Deliveries that crossed the stop make the credit negative, which a broker may send as a wrapped number.
        if self.is_stopped() && flow.link_credit.is_some_and(|credit| credit as i32 <= 0) {
            self.stop = Stop::Confirmed;
        }
    }

    /// Records that another link of the connection has created its node.
    pub(super) fn set_dynamic(&mut self) {
        self.is_dynamic = true;
    }

    pub(super) fn is_dynamic(&self) -> bool {
        self.is_dynamic
    }

    /// Whether it leads to the transaction coordinator.
    pub(super) fn is_control(&self) -> bool {
        matches!(self.limit, LinkLimit::Control)
    }

    /// The address of the current message if each message has its own, cut to the length that is kept.
    pub(super) fn own_address(&self) -> Option<Arc<str>> {
        let address = self.address.as_deref();
        let address = address.filter(|_| self.limit.is_by_message())?;
        Some(cut(address, LONGEST).into())
    }

    /// The address of all its messages, cut to the length that is kept.
    pub(super) fn shared_address(&self) -> Option<Arc<str>> {
        let address = self
            .address
            .as_ref()
            .filter(|_| !self.limit.is_by_message())?;
        Some(match address.len() <= LONGEST {
            true => Arc::clone(address),
            false => cut(address, LONGEST).into(),
        })
    }

    /// Whether `--presettled unsettled` leaves it unchanged. RabbitMQ 4 refuses a management link that is
    /// not settled.
    pub(super) fn keeps_settlement(&self) -> bool {
        self.is_control() || self.address.as_deref() == Some("/management")
    }

    pub(super) fn sender(&self) -> Side {
        self.sender
    }

    pub(super) fn handle(&self, side: Side) -> Option<Handle> {
        *self.handles.of(side)
    }

    pub(super) fn address(&self) -> Option<&str> {
        self.address.as_deref()
    }

    pub(super) fn max_message_size(&self) -> Option<u64> {
        self.max_message_size
    }

    pub(super) fn snd_settle_modes(&self) -> &PerSide<Option<SenderSettleMode>> {
        &self.snd_settle_mode
    }

    pub(super) fn is_closed(&self) -> bool {
        self.is_closed
    }

    /// Whether both sides have detached it.
    pub(super) fn is_gone(&self) -> bool {
        self.handles.client.is_none() && self.handles.broker.is_none()
    }
}

/// A hash of the side, and of all that [`Link::is_answered_by`] compares.
pub(super) fn attach_hash(side: Side, attach: &Attach<'_>) -> u64 {
    hash_of((side, sender(side, attach.role), attach.name))
}

/// A hash of what identifies a link in a session.
pub(super) fn name_hash(sender: Side, name: &str) -> u64 {
    hash_of((sender, name))
}

/// The broker's end of a link with this sender.
fn terminus<'a>(sender: Side, attach: &'a Attach<'a>) -> &'a Terminus<'a> {
    match sender {
        Side::Client => &attach.target,
        Side::Broker => &attach.source,
    }
}

/// The sender of a link that `side` has attached in this role.
fn sender(side: Side, role: Role) -> Side {
    match role {
        Role::Sender => side,
        Role::Receiver => side.other(),
    }
}

/// Bytes of an address that are kept for a delivery. This is more than the log shows, so that the log
/// marks it as cut.
const LONGEST: usize = 260;
