//! Keeps a client from adding to an unfinished delivery under the guise of a new one.
//!
//! sizegate counts a delivery on its link. But a broker may find the delivery by its id, also if the frame has another
//! handle, or if the link was detached and attached again. So while the broker has an unfinished delivery, each new one
//! needs a later id, as AMQP 1.0 §2.6.12 requires anyway.
//!
//! ```text
//! handle 0, id 7, more     the broker has an unfinished delivery
//! handle 1, id 8           a new delivery
//! handle 1, id 7           malformed: it would be counted from 0, and added to the first
//! ```

/// The client's deliveries of a session whose last frame the broker has not got. All ids are the broker's.
#[derive(Debug, Default)]
pub(super) struct UnfinishedDeliveries {
    /// Their number. One that is given up keeps counting, because the broker may keep its part.
    count: u32,
    /// The id of the latest forwarded delivery.
    latest: u32,
}

/// What a broker demands of the order of delivery-ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum IdOrder {
    Ascending,
    /// It keeps deliveries apart by their handles. RabbitMQ accepts ids out of order.
    Any,
}

impl UnfinishedDeliveries {
    #[inline]
    pub(super) fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Whether the broker could take a new delivery with this id for the rest of an unfinished one.
    #[inline]
    pub(super) fn may_continue(&self, id: u32, order: IdOrder) -> bool {
        let is_earlier = id.wrapping_sub(self.latest).cast_signed() < 0;
        !self.is_empty() && (id == self.latest || is_earlier && order == IdOrder::Ascending)
    }

    /// Records the first forwarded frame of a delivery.
    #[inline]
    pub(super) fn begin(&mut self, id: u32) {
        self.latest = id;
        self.count = self.count.saturating_add(1);
    }

    /// Records its last frame.
    #[inline]
    pub(super) fn finish(&mut self) {
        self.count -= 1;
    }
}
