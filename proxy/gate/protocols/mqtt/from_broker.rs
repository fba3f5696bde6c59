//! Handles packets from the broker: CONNACK and all others except PUBLISH.

use parsers::mqtt::{
    FixedHeader, PacketType, Version, assigned_client_id, maximum_packet_size, server_keep_alive,
    with_maximum_packet_size,
};

use super::Halt;
use super::connection::{Connection, Stage};
use super::ending::{disconnect_reason, refusal_reason};
use super::packets::{reason_code, two_octets};
use crate::contract::{Meter, Side};

impl Connection {
    /// A packet from the broker other than PUBLISH.
    pub(super) fn broker_control(
        &mut self,
        version: Version,
        header: &FixedHeader,
        packet: &[u8],
        meter: &mut Meter,
    ) -> Result<usize, Halt> {
        use PacketType as P;
        let is_answer =
            header.packet_type == P::Connack && !matches!(self.stage, Stage::Connected { .. });
        let leaves = header.packet_type == P::Disconnect && version == Version::V5;
        // Read the answer completely before the length check reports anything.
        let answer = if is_answer {
            two_octets(header, packet)?
        } else {
            None
        };
        let reason = if leaves {
            reason_code(header, packet)?
        } else {
            0
        };
        if header.packet_type == P::Pubrel {
            self.pubrel(Side::Broker, header, packet)?;
        }
        let len = header.packet_len();
        self.guard.streamed_control(Side::Broker, len, meter)?;
        match header.packet_type {
            P::Puback | P::Pubrec | P::Pubcomp => self.answers.answered(),
            P::Pingresp if !self.pings.answered() => return Err(Halt::drop(len)),
            _ => {}
        }
        if let Some(answer) = answer {
            self.connack(version, header, packet, answer)?;
        }
        if leaves {
            self.disconnected(Side::Broker, disconnect_reason(reason));
        }
        Ok(len)
    }

    /// The broker's answer to the CONNECT: acknowledge flags, return code, and properties.
    fn connack(
        &mut self,
        version: Version,
        header: &FixedHeader,
        packet: &[u8],
        [flags, code]: [u8; 2],
    ) -> Result<(), Halt> {
        if code != 0 {
            // No packet of a refused client may be processed (MQTT 5.0 §3.1.4-6).
            self.disconnected(Side::Broker, Some(refusal_reason(code)));
            return Ok(());
        }
        let len = header.packet_len();
        let is_awaited = self.stage == Stage::Connecting;
        let mut result = Ok(());
        if is_awaited && version == Version::V5 && len <= self.guard.ceiling() {
            let whole = packet.get(..len).ok_or(Halt::NeedMore(len))?;
            if let Some(seconds) = server_keep_alive(header, whole) {
                self.set_keep_alive(seconds);
            }
            if let Some(id) = assigned_client_id(header, whole) {
                self.guard.names_mut().assign_client(id);
            }
            let own = maximum_packet_size(header, whole);
            let lowers = |ceiling: &u32| own.is_none_or(|own| own > *ceiling);
            let takes = |octets: &Vec<u8>| {
                let client = self.client.as_ref();
                octets.len() <= len || client.is_some_and(|client| client.takes(octets.len()))
            };
            if let Some(ceiling) = self.largest_packet().filter(lowers)
                && let Some(lowered) =
                    with_maximum_packet_size(header, whole, ceiling).filter(takes)
            {
                self.advertised = Some(ceiling);
                result = Err(Halt::replace(len, lowered, 0));
            } else {
                self.advertised = own;
            }
        }
        self.guard.accept();
        if is_awaited {
            let resumed = flags & SESSION_PRESENT != 0;
            self.stage = Stage::Connected { resumed };
        }
        result
    }
}

const SESSION_PRESENT: u8 = 0x01;
