//! Which of a connection's deliveries the broker keeps until they are acknowledged, and which it forgets.
//!
//! Dropping a job at the end of the connection costs no message. The relay then reads on to the broker's close, behind
//! which the jobs of a worker return.

/// The kinds of deliveries on one AMQP connection.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct DeliveryKinds {
    has_jobs: bool,
    settled: u16,
}

impl DeliveryKinds {
    /// Records deliveries that await an acknowledgement.
    #[inline]
    pub(crate) fn add_jobs(&mut self) {
        self.has_jobs = true;
    }

    /// Records a delivery that the broker forgets when it sends it.
    #[inline]
    pub(crate) fn add_settled(&mut self) {
        self.settled = self.settled.wrapping_add(1);
    }

    /// Whether the client has ever got jobs, or has asked for some.
    pub(crate) fn has_jobs(self) -> bool {
        self.has_jobs
    }

    /// See [`DropFacts::settled_deliveries`](crate::contract::DropFacts::settled_deliveries).
    pub(crate) fn settled(self) -> Option<u16> {
        self.has_jobs.then_some(self.settled)
    }
}
