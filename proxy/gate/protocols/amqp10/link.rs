//! One link: its sender, its limit, and its credit.

use std::sync::Arc;

use parsers::amqp10::{
    Attach, Handle, ReceiverSettleMode, Role, SenderSettleMode, Terminus, Transfer,
};

use super::credit::LinkCredit;
use super::delivery::{Delivery, Fate};
use super::refuse::Cause;
use crate::contract::{Direction, Limits, PerSide, Side};
use crate::policy::Limit;

/// A link that at least one side has attached.
#[derive(Debug)]
pub(super) struct Link {
    /// Its name. Links of a session are identified by name and sender.
    pub(super) name: Box<str>,
    /// The side that sends on it.
    pub(super) sender: Side,
    /// The handle of each side; none before its attach and after its detach.
    pub(super) handles: PerSide<Option<Handle>>,
    /// Whether each side has ever attached it.
    pub(super) attached: PerSide<bool>,
    /// Whether a side has closed it, so that it cannot be resumed.
    pub(super) is_closed: bool,
    /// The address of its messages, if it is known.
    pub(super) address: Option<Arc<str>>,
    /// The limit of its messages.
    pub(super) limit: LinkLimit,
    /// Whether its receiver settles second (AMQP 1.0 §2.8.3).
    pub(super) second: bool,
    /// The largest message that its receiver accepts.
    pub(super) max_message_size: Option<u64>,
    /// The snd-settle-mode in the attach of each side.
    pub(super) snd_settle_mode: PerSide<Option<SenderSettleMode>>,
    /// The credit of its sender.
    pub(super) credit: LinkCredit,
    /// The delivery whose last frame has not arrived.
    pub(super) current: Option<Delivery>,
    /// Whether its frames are forwarded.
    pub(super) state: LinkState,
}

/// The limit of the messages of a link.
#[derive(Clone, Debug)]
pub(super) enum LinkLimit {
    /// `--max-control-size`: the link controls transactions.
    Control,
    /// The same for all messages.
    One(Limit),
    /// By the address in each message.
    ByMessage,
    /// By the exchange of the link and the subject of each message, which RabbitMQ uses as the routing
    /// key.
    BySubject,
}

/// Whether the frames of a link are forwarded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum LinkState {
    /// They are.
    Attached,
    /// The receiver has an incomplete delivery, because it left or because the connection is about to be
    /// closed. All further frames are dropped.
    Left(Cause),
    /// sizegate has detached the link on both sides, for this reason. All further frames are dropped.
    Detached(Cause),
}

impl Link {
    /// A link that `side` has attached.
    pub(super) fn new(side: Side, attach: &Attach<'_>) -> Self {
        Self {
            name: attach.name.into(),
            sender: sender(side, attach.role),
            handles: PerSide::default(),
            attached: PerSide::default(),
            is_closed: false,
            address: None,
            limit: LinkLimit::Control,
            second: false,
            max_message_size: None,
            snd_settle_mode: PerSide::default(),
            credit: LinkCredit::default(),
            current: None,
            state: LinkState::Attached,
        }
    }

    /// Records the attach of a side.
    pub(super) fn attach(&mut self, side: Side, attach: &Attach<'_>, limits: Option<&Limits>) {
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
        let terminus = match self.sender {
            Side::Client => &attach.target,
            Side::Broker => &attach.source,
        };
        // The client names the node. Only if the broker creates the node, the broker names it in its
        // answer.
        if side == Side::Client || self.address.is_none() {
            self.address = terminus.address().map(Into::into);
            self.limit = link_limit(self.sender, terminus, limits);
        }
    }

    /// Applies new limits to its messages.
    pub(super) fn update_limit(&mut self, limits: &Limits) {
        if let LinkLimit::One(_) = self.limit {
            let address = self.address.as_deref().unwrap_or_default();
            self.limit = named_limit(self.sender, address, limits);
        }
    }

    /// The delivery whose last frame has not arrived.
    pub(super) fn delivery(&mut self) -> &mut Delivery {
        self.current.as_mut().expect("a delivery that has begun")
    }

    /// Whether a transfer begins another delivery because the sender has aborted the current one.
    pub(super) fn is_next(&self, transfer: &Transfer<'_>) -> bool {
        self.current.as_ref().is_some_and(|delivery| {
            delivery.is_aborted && transfer.delivery_id.is_some_and(|id| id != delivery.id)
        })
    }

    /// Whether the receiver is sent nothing of the current delivery.
    pub(super) fn is_refusing(&self) -> bool {
        let current = self.current.as_ref();
        current.is_some_and(|current| current.fate == Fate::Refused)
    }

    /// The address of the current message if each message has its own, cut to the length that is kept.
    pub(super) fn own_address(&self) -> Option<Arc<str>> {
        let address = self.address.as_deref();
        let address = address.filter(|_| matches!(self.limit, LinkLimit::ByMessage))?;
        let mut end = address.len().min(LONGEST);
        while !address.is_char_boundary(end) {
            end -= 1;
        }
        address.get(..end).map(Into::into)
    }

    /// Whether `--presettled unsettled` leaves it unchanged. RabbitMQ 4 refuses a management link that is
    /// not settled.
    pub(super) fn keeps_settlement(&self) -> bool {
        matches!(self.limit, LinkLimit::Control) || self.address.as_deref() == Some("/management")
    }

    /// The direction of its messages.
    pub(super) fn direction(&self) -> Direction {
        self.sender.direction()
    }

    /// Whether both sides have detached it.
    pub(super) fn is_gone(&self) -> bool {
        self.handles.client.is_none() && self.handles.broker.is_none()
    }
}

/// The sender of a link that `side` has attached in this role.
pub(super) fn sender(side: Side, role: Role) -> Side {
    match role {
        Role::Sender => side,
        Role::Receiver => side.other(),
    }
}

fn link_limit(sender: Side, terminus: &Terminus<'_>, limits: Option<&Limits>) -> LinkLimit {
    match (terminus, limits) {
        (Terminus::Coordinator, _) | (_, None) => LinkLimit::Control,
        // The anonymous terminus (AMQP 1.0 §2.6.3, "Using the Anonymous Terminus").
        (
            Terminus::Node {
                address: None,
                dynamic: false,
            },
            Some(_),
        ) if sender == Side::Client => LinkLimit::ByMessage,
        (terminus, Some(limits)) => {
            named_limit(sender, terminus.address().unwrap_or_default(), limits)
        }
    }
}

/// The limit of a link with this address.
fn named_limit(sender: Side, address: &str, limits: &Limits) -> LinkLimit {
    let direction = sender.direction();
    let exchange = address.strip_prefix("/exchange/");
    let has_no_key = exchange.is_some_and(|exchange| !exchange.contains('/'));
    if has_no_key && sender == Side::Client && limits.heeds_addresses(direction) {
        return LinkLimit::BySubject;
    }
    LinkLimit::One(limits.limit(direction, address.as_bytes()).clone())
}

/// Bytes of an address that are kept for a delivery. This is more than the log shows, so that the log
/// marks it as cut.
const LONGEST: usize = 260;
