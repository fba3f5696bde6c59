//! The end of a connection, and its status code (RFC 6455 §7.4).

/// The reason why no more frames are read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// A Close frame, with its status code if it has one.
    Closed(Option<u16>),
    /// A frame that is not allowed.
    Failed(Fault),
}

/// What is wrong with a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Fault {
    /// The frame breaks the grammar, or the order of fragments.
    #[error("malformed WebSocket frame")]
    Malformed,
    /// MQTT and AMQP use only binary frames.
    #[error("WebSocket text frame, expected binary frames")]
    Text,
    /// The status code may not be sent.
    #[error("invalid WebSocket close code {0}")]
    CloseCode(u16),
    /// The text after the status code is not UTF-8.
    #[error("WebSocket close reason is not UTF-8")]
    CloseReason,
}

impl End {
    /// A close without an error.
    pub const NORMAL: Self = Self::Closed(Some(1000));

    /// Reads the payload of a Close frame (RFC 6455 §5.5.1).
    pub(super) fn read(payload: &[u8]) -> Self {
        let (code, reason) = match payload {
            [] => return Self::Closed(None),
            [_] => return Self::Failed(Fault::Malformed),
            [high, low, reason @ ..] => (u16::from_be_bytes([*high, *low]), reason),
        };
        // IANA registered 1012 to 1014 after the RFC.
        if !matches!(code, 1000..=1003 | 1007..=1014 | 3000..=4999) {
            Self::Failed(Fault::CloseCode(code))
        } else if str::from_utf8(reason).is_err() {
            Self::Failed(Fault::CloseReason)
        } else {
            Self::Closed(Some(code))
        }
    }

    /// The status code of the server's Close frame.
    pub(super) fn code(self) -> Option<u16> {
        match self {
            Self::Closed(code) => code,
            Self::Failed(Fault::Malformed | Fault::CloseCode(_)) => Some(1002),
            Self::Failed(Fault::Text) => Some(1003),
            Self::Failed(Fault::CloseReason) => Some(1007),
        }
    }
}
