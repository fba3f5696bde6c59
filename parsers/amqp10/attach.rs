//! Attach and detach: the start and the end of a link.

use super::descriptor::{Descriptor, described};
use super::error::AmqpError;
use super::fault::Malformed;
use super::fields::{Field, any, boolean, choice, mandatory, nested, optional, text, uint, ulong};
use super::frame_header::Handle;
use super::list::list;
use super::nested::has_one_end;
use super::performative::Performative;
use super::terminus::Terminus;
use crate::Parsed;

/// An attach (AMQP 1.0 §2.7.3).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Attach<'a> {
    /// The name of the link. Together with the role, it identifies a link between two containers.
    pub name: &'a str,
    /// The handle that the sender of this frame assigns to the link.
    pub handle: Handle,
    /// The role of the sender of this frame on the link.
    pub role: Role,
    /// How the link's sender settles deliveries; defaults to mixed.
    pub snd_settle_mode: SenderSettleMode,
    /// How the link's receiver settles deliveries; defaults to first.
    pub rcv_settle_mode: ReceiverSettleMode,
    /// The source of the messages.
    pub source: Terminus<'a>,
    /// The target of the messages.
    pub target: Terminus<'a>,
    /// Whether the frame has a map of unsettled deliveries, which means that the link is being
    /// resumed.
    pub unsettled: Presence,
    /// The initial delivery-count; only set by the link's sender.
    pub initial_delivery_count: Option<u32>,
    /// The largest message that the sender of this frame accepts, in bytes; 0 means no limit.
    pub max_message_size: Option<u64>,
}

/// Whether a field has a value. The value itself is not read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Presence {
    /// The field is null or omitted.
    Absent,
    /// The field has a value.
    Present,
}

/// The role of a peer on a link (AMQP 1.0 §2.8.1).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Role {
    /// The peer sends the deliveries; encoded as false.
    Sender,
    /// The peer receives the deliveries; encoded as true.
    Receiver,
}

/// How a sender settles deliveries (AMQP 1.0 §2.8.2).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names are the specification's own")]
pub enum SenderSettleMode {
    Unsettled = 0,
    Settled = 1,
    Mixed = 2,
}

/// How a receiver settles deliveries (AMQP 1.0 §2.8.3).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names are the specification's own")]
pub enum ReceiverSettleMode {
    First = 0,
    Second = 1,
}

/// A detach (AMQP 1.0 §2.7.7).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Detach<'a> {
    /// The handle that the sender of this frame uses for the link.
    pub handle: Handle,
    /// Whether the link is closed, not only detached.
    pub closed: bool,
    /// The error that caused the detach, if any.
    pub error: Option<AmqpError<'a>>,
}

/// The indices of the fields that sizegate may change.
impl Attach<'_> {
    /// snd-settle-mode.
    pub const SND_SETTLE_MODE: usize = 3;
    /// max-message-size.
    pub const MAX_MESSAGE_SIZE: usize = 10;
}

impl<'a> Performative<'a> {
    /// Reads the fields of an attach.
    pub fn attach(&self) -> Result<Attach<'a>, Malformed> {
        self.read(Descriptor::Attach, attach)
    }

    /// Whether each known broker finds the same target in this attach.
    pub fn has_one_target(&self) -> bool {
        let target = self.field(TARGET).and_then(|raw| described(raw).ok()?);
        let has_surplus =
            |(_, raw)| matches!(list(raw), Ok(Parsed::Value(it)) if it.count > TARGET_FIELDS);
        // The fields before the source have simple types. proton-j ignores all fields of a target that has too many.
        self.field(SOURCE).is_none_or(has_one_end) && !target.is_some_and(has_surplus)
    }

    /// Reads the fields of a detach.
    pub fn detach(&self) -> Result<Detach<'a>, Malformed> {
        self.read(Descriptor::Detach, detach)
    }
}

impl Role {
    pub(super) fn from_bool(receiver: bool) -> Self {
        if receiver {
            Self::Receiver
        } else {
            Self::Sender
        }
    }
}

impl SenderSettleMode {
    fn from_code(code: u8) -> Option<Self> {
        Some(match code {
            0 => Self::Unsettled,
            1 => Self::Settled,
            2 => Self::Mixed,
            _ => return None,
        })
    }
}

impl ReceiverSettleMode {
    pub(super) fn from_code(code: u8) -> Option<Self> {
        Some(match code {
            0 => Self::First,
            1 => Self::Second,
            _ => return None,
        })
    }
}

fn attach(fields: &[u8]) -> Field<'_, Attach<'_>> {
    let (rest, name) = mandatory(text)(fields)?;
    let (rest, handle) = mandatory(uint)(rest)?;
    let (rest, role) = mandatory(boolean)(rest)?;
    let (rest, snd_settle_mode) = optional(choice(SenderSettleMode::from_code))(rest)?;
    let (rest, rcv_settle_mode) = optional(choice(ReceiverSettleMode::from_code))(rest)?;
    let (rest, source) = optional(nested(Terminus::read))(rest)?;
    let (rest, target) = optional(nested(Terminus::read))(rest)?;
    let (rest, unsettled) = optional(any)(rest)?;
    let (rest, _incomplete_unsettled) = optional(any)(rest)?;
    let (rest, initial_delivery_count) = optional(uint)(rest)?;
    let (rest, max_message_size) = optional(ulong)(rest)?;

    let attach = Attach {
        name,
        handle: Handle(handle),
        role: Role::from_bool(role),
        snd_settle_mode: snd_settle_mode.unwrap_or(SenderSettleMode::Mixed),
        rcv_settle_mode: rcv_settle_mode.unwrap_or(ReceiverSettleMode::First),
        source: source.unwrap_or(Terminus::Null),
        target: target.unwrap_or(Terminus::Null),
        unsettled: unsettled.map_or(Presence::Absent, |_| Presence::Present),
        initial_delivery_count,
        max_message_size,
    };
    Ok((rest, attach))
}

fn detach(fields: &[u8]) -> Field<'_, Detach<'_>> {
    let (rest, handle) = mandatory(uint)(fields)?;
    let (rest, closed) = optional(boolean)(rest)?;
    let (rest, error) = optional(any)(rest)?;
    let detach = Detach {
        handle: Handle(handle),
        closed: closed.unwrap_or(false),
        error: error.map(AmqpError::read),
    };
    Ok((rest, detach))
}

/// The indices of two fields of an attach.
const SOURCE: usize = 5;
const TARGET: usize = 6;
/// The number of fields of a target (AMQP 1.0 §3.5.4).
const TARGET_FIELDS: u32 = 7;
