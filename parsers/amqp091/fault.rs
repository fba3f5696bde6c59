//! Errors in AMQP 0-9-1 frames, and their reply codes.

/// An error in an AMQP 0-9-1 frame, and its position.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{what} at byte {at} of the frame")]
pub struct Malformed {
    /// The offset of the malformed field from the first byte of the frame.
    pub at: usize,
    /// The error.
    pub what: Fault,
}

/// The kinds of errors in a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Fault {
    /// A frame type other than method, header, body or heartbeat (AMQP 0-9-1 §4.2.3).
    #[error("unknown frame type {0}")]
    UnknownFrameType(u8),
    /// A frame that does not end with 0xCE (AMQP 0-9-1 §4.2.3).
    #[error("frame-end 0x{0:02X} instead of 0xCE")]
    BadFrameEnd(u8),
    /// A content header that is too short to contain the body size (AMQP 0-9-1 §4.2.6.1).
    #[error("content header of {0} bytes, at least 12 expected")]
    ContentHeaderTooShort(usize),
    /// Body frames with more bytes than the content header announced (AMQP 0-9-1 §4.2.6.2).
    #[error("body frame of {size} bytes, at most {left} expected")]
    BodyTooLong {
        /// The length of the body frame's payload.
        size: u32,
        /// The number of bytes missing from the body before this frame.
        left: u64,
    },
    /// A method frame that is too short to contain a class and a method (AMQP 0-9-1 §4.2.4).
    #[error("method frame without a method")]
    MethodTooShort,
    /// An argument that extends beyond the end of its frame or table.
    #[error("argument longer than the rest of the frame")]
    ArgumentBeyondEnd,
    /// Extra bytes after the last argument of a method, after the last property, or in a heartbeat.
    #[error("bytes after the last argument")]
    TrailingOctets,
    /// A method that no client sends, so the end of its arguments cannot be found.
    #[error("unknown method {0}.{1}")]
    UnknownMethod(u16, u16),
    /// A content on channel 0 (AMQP 0-9-1 §4.2.6.1).
    #[error("content on channel 0")]
    ChannelZero,
    /// A content on a channel that is not open.
    #[error("content on channel {0}, which is not open")]
    ChannelNotOpen(u16),
    /// A frame that this peer may not send, or may not send in this state.
    #[error("unexpected frame")]
    UnexpectedFrame,
}

impl Fault {
    /// The reply code for connection.close (AMQP 0-9-1 §1.2).
    pub fn reply_code(self) -> u16 {
        match self {
            Self::UnknownFrameType(_)
            | Self::BadFrameEnd(_)
            | Self::ContentHeaderTooShort(_)
            | Self::BodyTooLong { .. } => 501,
            Self::MethodTooShort | Self::ArgumentBeyondEnd | Self::TrailingOctets => 502,
            Self::ChannelZero | Self::ChannelNotOpen(_) => 504,
            Self::UnexpectedFrame => 505,
            Self::UnknownMethod(..) => 540,
        }
    }
}
