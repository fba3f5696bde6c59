//! Answers a client's PUBREL if it ends a refused message, or if the broker cannot answer it.
//!
//! [`DoubtedReleases`](crate::settings::releases::DoubtedReleases) has the rules for a PUBREL whose message was refused
//! on an earlier connection. They apply only until the broker has shown that it knows QoS 2.

use super::Halt;
use super::connection::Connection;
use super::refuse::Answer;
use crate::contract::Side;
use crate::settings::releases::Refused;

/// What the broker has shown of QoS 2 on this connection.
///
/// ```text
///           a PUBREL is forwarded
/// Unknown -------------------------> Asked
///    |                                 |
///    +------> Known <------------------+   a PUBREC or a PUBCOMP
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum BrokerQos2 {
    #[default]
    Unknown,
    Asked,
    Known,
}

/// The identifiers of the client's forwarded messages of QoS 2. They share 32 bits.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ForwardedIds(u32);

impl ForwardedIds {
    #[inline]
    pub(super) fn add(&mut self, id: u16) {
        self.0 |= 1 << (id % 32);
    }

    fn may_contain(self, id: u16) -> bool {
        self.0 & (1 << (id % 32)) != 0
    }
}

impl Connection {
    /// Drops a PUBREL of `len` bytes for a refused PUBLISH, and answers it.
    #[inline]
    pub(super) fn pubrel(&mut self, from: Side, id: u16, len: usize) -> Result<(), Halt> {
        let mut is_ours = self.sides.of_mut(from).refused.remove(id);
        if from == Side::Client && self.broker_qos_2 != BrokerQos2::Known {
            is_ours = is_ours || self.is_release_withheld(id);
            match is_ours {
                true => self.record_refused(id, Refused::Completed),
                false => self.broker_qos_2 = BrokerQos2::Asked,
            }
        }

        match is_ours {
            true => Err(Halt::withhold(len, Some(Box::new(Answer::Pubcomp { id })))),
            false => Ok(()),
        }
    }

    /// Remembers a refused message of the client for its later connections.
    #[cold]
    pub(super) fn record_refused(&self, id: u16, event: Refused) {
        // Anybody can claim the names of another client.
        if self.broker_qos_2 != BrokerQos2::Known && self.guard.is_accepted() {
            let releases = self.guard.settings().doubted_releases();
            releases.record(&self.guard.verified_identity(), id, event);
        }
    }

    /// Records the broker's first PUBREC or PUBCOMP.
    #[cold]
    pub(super) fn broker_knows_qos_2(&mut self) {
        self.broker_qos_2 = BrokerQos2::Known;
        let releases = self.guard.settings().doubted_releases();
        releases.set_capable(self.guard.sockets.broker_key);
    }

    /// At the end of the connection, records whether the broker has left a PUBREL unanswered.
    pub(super) fn record_unanswered_release(&self) {
        if self.broker_qos_2 == BrokerQos2::Asked && self.guard.is_accepted() {
            let releases = self.guard.settings().doubted_releases();
            releases.login_failed(&self.guard.verified_identity());
        }
    }

    #[cold]
    fn is_release_withheld(&self, id: u16) -> bool {
        // A client may send the PUBREL of an allowed message without waiting for the PUBREC.
        if self.forwarded_qos_2.may_contain(id) {
            return false;
        }
        let releases = self.guard.settings().doubted_releases();
        !self.guard.only_observes()
            && !releases.is_capable(self.guard.sockets.broker_key)
            && releases.is_withheld(&self.guard.verified_identity(), id)
    }
}
