//! Signs of life in MQTT: PINGREQ to the broker, and an early PINGRESP to the client.
//!
//! The client gets exactly one PINGRESP for each of its own PINGREQs, and more only while a rate keeps
//! these from being read.

use crate::contract::Side;

/// The PINGREQs that the broker has not answered.
#[derive(Debug, Default)]
pub(super) struct Pings {
    /// Answers that the client waits for.
    awaited: u32,
    /// Answers that the client does not wait for.
    surplus: u32,
}

impl Pings {
    /// Records a PINGREQ of the client.
    pub(super) fn requested(&mut self) {
        self.awaited = self.awaited.saturating_add(1);
    }

    /// Records a PINGREQ of the client that sizegate has answered before it was read.
    pub(super) fn requested_earlier(&mut self) {
        self.surplus = self.surplus.saturating_add(1);
    }

    /// Records that a PINGREQ of the client may be among bytes that are not read.
    pub(super) fn may_be_unread(&mut self) {
        self.awaited = self.awaited.max(1);
    }

    /// Records a PINGRESP of the broker. Returns whether it is forwarded.
    pub(super) fn answered(&mut self) -> bool {
        if self.awaited == 0 && self.surplus > 0 {
            self.surplus -= 1;
            return false;
        }
        self.awaited = self.awaited.saturating_sub(1);
        true
    }

    /// The sign of life for a side; empty if the client waits for none.
    pub(super) fn sign_of_life(&mut self, to: Side) -> &'static [u8] {
        let packet = match to {
            Side::Broker => PINGREQ,
            Side::Client if self.awaited == 0 => return &[],
            Side::Client => {
                self.awaited -= 1;
                PINGRESP
            }
        };
        self.surplus = self.surplus.saturating_add(1);
        packet
    }
}

const PINGREQ: &[u8] = &[0xC0, 0];
pub(super) const PINGRESP: &[u8] = &[0xD0, 0];
