//! The size of a PUBLISH, and the action if it is refused.

use parsers::mqtt::{FixedHeader, Publish, QoS};

use super::MessageSize;
use crate::policy::{Action, OnOversize};

/// The size of a PUBLISH in bytes, as configured.
#[inline]
pub(super) fn message_size(
    counts: MessageSize,
    header: &FixedHeader,
    publish: &Publish<'_>,
) -> u64 {
    counts.of(
        header.packet_len(),
        header.remaining_length,
        publish.payload_len,
    )
}

impl MessageSize {
    /// The size by this setting: the whole packet, the packet without its fixed header, or the payload.
    #[inline]
    pub(super) fn of(self, packet_len: usize, remaining_length: usize, payload_len: usize) -> u64 {
        let size = match self {
            Self::Packet => packet_len,
            Self::RemainingLength => remaining_length,
            Self::Payload => payload_len,
        };
        size as u64
    }
}

/// The action on a refused PUBLISH, as its sender sees it.
///
/// MQTT has no links or channels, so `detach` is `close`. MQTT 3.x can only acknowledge a dropped
/// message as a success, and that counts as a drop.
pub(super) fn action(on_oversize: OnOversize, qos: QoS, takes_error: bool) -> Action {
    match (on_oversize, qos) {
        (OnOversize::Detach | OnOversize::Close, _) => Action::Close,
        (OnOversize::Reject, QoS::AtLeastOnce(_) | QoS::ExactlyOnce(_)) if takes_error => {
            Action::Reject
        }
        (OnOversize::Reject, _) => Action::Drop,
    }
}
