//! basic.qos, which [`method`](super::method()) leaves unread.

use super::{FrameHeader, MethodId};

/// The class and the method of basic.qos.
pub const BASIC_QOS: MethodId = MethodId::of(60, 10);

/// What a prefetch count applies to, as RabbitMQ reads the field `global`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QosScope {
    /// Each consumer that starts later.
    Consumer,
    /// All consumers of the channel together.
    Channel,
}

/// Reads the prefetch count from a complete frame with basic.qos. None if the frame is too short, which is for the
/// broker to refuse.
///
/// ```text
/// +----------+-----------+---------------+----------------+--------+
/// | class-id | method-id | prefetch-size | prefetch-count | global |
/// | 2        | 2         | 4             | 2              | 1      |
/// +----------+-----------+---------------+----------------+--------+
/// ```
pub fn basic_qos(frame: &[u8]) -> Option<(u16, QosScope)> {
    let &[high, low, flags, _frame_end] = frame.get(FrameHeader::LEN + 8..)?.first_chunk()?;
    let scope = match flags & 1 {
        0 => QosScope::Consumer,
        _ => QosScope::Channel,
    };
    Some((u16::from_be_bytes([high, low]), scope))
}
