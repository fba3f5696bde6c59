//! Acknowledges PUBLISHes to the broker that were dropped on the way to the client.
//!
//! A client acknowledges PUBLISHes in the order in which it received them, separately for QoS 1 and QoS
//! 2 (MQTT 5.0 §4.6). So each of these acknowledgements waits until the client has acknowledged all
//! earlier PUBLISHes. It is sent between two packets of the client.

use std::collections::VecDeque;

use parsers::mqtt::{PacketType, QoS, acknowledgement};

use super::Stage;
use super::client::Client;
use super::codes::SUCCESS;
use super::outstanding::AcknowledgedBy::{self, Sizegate, SizegateRepeated};
use super::outstanding::Outstanding;
use super::peer::Peer;
use super::refuse::{Answer, bare_answer};

/// The broker's PUBLISHes without an acknowledgement, and the PUBRELs that sizegate has to answer.
#[derive(Debug, Default)]
pub(super) struct BrokerAcks {
    /// Waiting for PUBACK.
    pubacks: Outstanding,
    /// Waiting for PUBREC.
    pubrecs: Outstanding,
    /// Waiting for PUBCOMP from sizegate; at most one for each PUBREC sent to the broker.
    pubcomps: VecDeque<u16>,
}

impl BrokerAcks {
    /// Records a PUBLISH that is forwarded to the client.
    #[inline]
    pub(super) fn sent(&mut self, qos: QoS) {
        match qos {
            QoS::AtMostOnce => {}
            QoS::AtLeastOnce(id) => self.pubacks.push(id, AcknowledgedBy::Client),
            QoS::ExactlyOnce(id) => self.pubrecs.push(id, AcknowledgedBy::Client),
        }
    }

    /// Records the client's PUBACK or PUBREC.
    #[inline]
    pub(super) fn acknowledged(&mut self, packet_type: PacketType, id: u16) {
        match packet_type {
            PacketType::Puback => self.pubacks.acknowledged(id),
            PacketType::Pubrec => self.pubrecs.acknowledged(id),
            _ => {}
        }
    }

    /// Adds an acknowledgement that sizegate has to send to the broker.
    pub(super) fn owe(&mut self, answer: &Answer) {
        match *answer {
            Answer::Puback { id, .. } => self.pubacks.push(id, Sizegate),
            Answer::Pubrec { id, dup: true, .. } => self.pubrecs.push(id, SizegateRepeated),
            Answer::Pubrec { id, .. } => self.pubrecs.push(id, Sizegate),
            Answer::Pubcomp { id } => self.pubcomps.push_back(id),
            Answer::Close => unreachable!("the broker is sent no last packet"),
        }
    }

    /// Whether an acknowledgement can be sent now.
    #[inline]
    pub(super) fn are_due(&self) -> bool {
        self.pubacks.is_due() || self.pubrecs.is_due() || !self.pubcomps.is_empty()
    }

    /// Writes all acknowledgements that can be sent now.
    ///
    /// Every PUBREC is a success. A reason code of 0x80 or more would end the exchange (MQTT 5.0 §4.3.3)
    /// and return the broker's send quota (§4.9). But mosquitto 2.0 does not return the quota, and stops
    /// sending QoS 1 and 2 once it is used up. sizegate then answers the PUBREL.
    /// The client itself answers the PUBREL of a repeated PUBLISH in a resumed session, because it may
    /// have received the first one.
    pub(super) fn write(&mut self, client: &Client, stage: Stage, puback_code: u8, to: &mut Peer) {
        let (refused, out) = (&mut to.refused, &mut to.walk.to_send);
        let is_resumed = stage == Stage::Connected { resumed: true };
        let mut write = |kind, id, code| acknowledgement(out, &bare_answer(client, kind, id, code));
        while let Some(entry) = self.pubacks.pop_due() {
            write(PacketType::Puback, entry.id, puback_code);
        }
        while let Some(entry) = self.pubrecs.pop_due() {
            if entry.acknowledged_by == SizegateRepeated && is_resumed {
                refused.remove(entry.id);
            } else {
                refused.insert(entry.id);
            }
            write(PacketType::Pubrec, entry.id, SUCCESS);
        }
        while let Some(id) = self.pubcomps.pop_front() {
            write(PacketType::Pubcomp, id, SUCCESS);
        }
    }
}
