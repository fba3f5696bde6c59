//! Errors in AMQP 1.0 frames.

use std::fmt;

/// An error in an AMQP 1.0 frame, and its position.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Malformed {
    /// The offset of the malformed field from the first byte of the frame.
    pub at: usize,
    /// The error.
    pub what: Fault,
}

impl std::error::Error for Malformed {}

impl fmt::Display for Malformed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.what {
            Fault::FrameTooLong { len, agreed } => {
                write!(f, "frame of {len} bytes, {agreed} agreed")
            }
            what => write!(f, "{what} at byte {} of the frame", self.at),
        }
    }
}

/// The kinds of errors in a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// A SIZE that is smaller than a frame header (AMQP 1.0 §2.3.1).
    FrameTooSmall,
    /// A frame that exceeds the receiver's maximum frame size (AMQP 1.0 §2.7.1).
    FrameTooLong {
        /// The length of the frame in bytes.
        len: usize,
        /// The maximum frame size in bytes.
        agreed: usize,
    },
    /// A DOFF below 2, or beyond the end of the frame (AMQP 1.0 §2.3.1).
    BadDataOffset,
    /// A frame body that does not begin with a described type (AMQP 1.0 §2.3.2).
    NotDescribed,
    /// A performative that is not a list (AMQP 1.0 §1.4).
    NotAList,
    /// A performative that exceeds the caller's ceiling.
    OverCeiling,
    /// A payload behind a performative other than a transfer (AMQP 1.0 §2.3.2).
    BytesAfterPerformative,
    /// A value that extends beyond the end of its frame or list.
    ValueBeyondEnd,
    /// A list whose size and count do not match its contents (AMQP 1.0 §1.6.22).
    ListDisagrees,
    /// An invalid constructor (AMQP 1.0 §1.2).
    UnknownConstructor,
    /// A value whose end brokers find in different places, in front of the target of a link.
    AmbiguousEnd,
    /// Too many values nested in each other.
    NestedTooDeep,
    /// A field with a different type than specified.
    UnexpectedType,
    /// A mandatory field that is null or omitted.
    MandatoryMissing,
    /// A value that its restricted type does not allow.
    UnknownChoice,
    /// A string that is not UTF-8.
    NotUtf8,
    /// A different performative than expected, or one that is not allowed in this kind of frame.
    UnexpectedPerformative,
    /// A new delivery whose id does not follow that of an unfinished one (AMQP 1.0 §2.6.12).
    ReusedDeliveryId,
    /// An attach that could lead the message of another link with its name to another node (AMQP 1.0 §2.6.1).
    ReusedLinkName,
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::FrameTooSmall => "frame size smaller than a frame header",
            Self::FrameTooLong { .. } => "frame longer than agreed",
            Self::BadDataOffset => "data offset outside the frame",
            Self::NotDescribed => "frame body that is not a described type",
            Self::NotAList => "performative that is not a list",
            Self::OverCeiling => "performative longer than allowed",
            Self::BytesAfterPerformative => "bytes after the performative",
            Self::ValueBeyondEnd => "value longer than the rest of its frame or list",
            Self::ListDisagrees => "list size or count does not match its contents",
            Self::UnknownConstructor => "unknown constructor",
            Self::AmbiguousEnd => {
                "value in front of an address that brokers read in different ways"
            }
            Self::NestedTooDeep => "values nested too deeply",
            Self::UnexpectedType => "wrong field type",
            Self::MandatoryMissing => "missing mandatory field",
            Self::UnknownChoice => "value not allowed by its type",
            Self::NotUtf8 => "string that is not UTF-8",
            Self::UnexpectedPerformative => "unexpected performative",
            Self::ReusedDeliveryId => "delivery-id that does not follow an unfinished delivery's",
            Self::ReusedLinkName => "name of a link whose message is on its way to another address",
        })
    }
}
