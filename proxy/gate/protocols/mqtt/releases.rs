//! Frees the packet identifier of a refused PUBLISH that the broker may have received before.
//!
//! In a resumed session, a client repeats each PUBLISH of QoS 2 that has had no PUBREC. If the limit was higher at its
//! first attempt, the broker holds that copy. A refusal ends the exchange only for the client, so the broker would take
//! the next message with that identifier for a duplicate. sizegate therefore ends the broker's exchange itself:
//!
//! ```text
//! client                     sizegate                   broker
//! PUBLISH 7 with DUP   --->            PUBREL 7   --->
//!                      <---  PUBREC 7 with an error
//!                                                 <---  PUBCOMP 7
//! ```

use super::packet_ids::PacketIds;

/// sizegate's own PUBRELs that the broker has not answered.
#[derive(Debug, Default)]
pub(super) struct Releases(PacketIds);

impl Releases {
    /// Writes a PUBREL for the broker, unless one with that identifier is unanswered.
    pub(super) fn write(&mut self, id: u16, out: &mut Vec<u8>) {
        if !self.0.remove(id) {
            out.extend(PUBREL.into_iter().chain(id.to_be_bytes()));
        }
        self.0.insert(id);
    }

    /// Whether a PUBCOMP may answer a PUBREL of sizegate.
    #[inline]
    pub(super) fn are_possible(&self) -> bool {
        self.0.was_used()
    }

    /// Ends the wait for a PUBCOMP. Returns whether there was one.
    pub(super) fn end(&mut self, id: u16) -> bool {
        self.0.remove(id)
    }
}

/// The fixed header of a PUBREL without a reason code (MQTT 5.0 §3.6.1).
const PUBREL: [u8; 2] = [0x62, 2];
