//! Whether the broker keeps the messages that it delivers on a connection until they are acknowledged.
//!
//! If it keeps them all, dropping them at the end of the connection costs no message. The relay then reads on to the
//! broker's close, behind which the jobs of a worker return.

/// The kinds of deliveries on one connection. MQTT records none, because each of its subscriptions can get QoS 0.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct DeliveryKinds {
    has_jobs: bool,
    has_settled: bool,
}

impl DeliveryKinds {
    /// Records deliveries that await an acknowledgement.
    #[inline]
    pub(crate) fn add_jobs(&mut self) {
        self.has_jobs = true;
    }

    /// Records deliveries that the broker forgets when it sends them.
    #[inline]
    pub(crate) fn add_settled(&mut self) {
        self.has_settled = true;
    }

    pub(crate) fn are_kept(self) -> bool {
        self.has_jobs && !self.has_settled
    }
}
