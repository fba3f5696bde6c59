//! connection.blocked and connection.unblocked, RabbitMQ's extensions, which [`method`](super::method()) leaves unread.

use super::{FrameHeader, MethodId};

/// The class and the method of connection.blocked.
pub const CONNECTION_BLOCKED: MethodId = MethodId::of(10, 60);
/// The class and the method of connection.unblocked.
pub const CONNECTION_UNBLOCKED: MethodId = MethodId::of(10, 61);

/// Reads the reason from a complete frame with connection.blocked. None if the frame is too short.
pub fn blocked_reason(frame: &[u8]) -> Option<&[u8]> {
    let [_, _, _, _, len, text @ .., _frame_end] = frame.get(FrameHeader::LEN..)? else {
        return None;
    };
    text.get(..usize::from(*len))
}
