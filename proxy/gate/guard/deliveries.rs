//! Which of a connection's deliveries the broker keeps until they are acknowledged, and which it forgets.
//!
//! Dropping a job at the end of the connection costs no message. The relay then reads on to the broker's close, behind
//! which the jobs of a worker return.

use crate::contract::DropFacts;

/// The kinds of deliveries on one connection.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct DeliveryKinds {
    is_acknowledging: bool,
    /// Whether `settled` counts all deliveries that a drop would lose.
    is_counting: bool,
    settled: u16,
}

impl DeliveryKinds {
    /// Records that the client acknowledges deliveries.
    #[inline]
    pub(crate) fn acknowledges(&mut self) {
        self.is_acknowledging = true;
    }

    /// From now on, only the deliveries of [`DeliveryKinds::add_settled`] can be lost.
    #[inline]
    pub(crate) fn begin_counting(&mut self) {
        self.is_counting = true;
    }

    /// Records deliveries that await an acknowledgement.
    #[inline]
    pub(crate) fn add_jobs(&mut self) {
        self.acknowledges();
        self.begin_counting();
    }

    /// Records a delivery that the broker forgets when it sends it.
    #[inline]
    pub(crate) fn add_settled(&mut self) {
        self.settled = self.settled.wrapping_add(1);
    }

    /// Their part of the facts.
    pub(crate) fn facts(self) -> DropFacts {
        DropFacts {
            is_acknowledging: self.is_acknowledging,
            settled_deliveries: self.is_counting.then_some(self.settled),
            ..DropFacts::default()
        }
    }
}
