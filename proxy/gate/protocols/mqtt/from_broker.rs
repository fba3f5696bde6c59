//! Handles packets from the broker: CONNACK and all others except PUBLISH.
//!
//! CONNACK advertises the limit as Maximum Packet Size, which applies to every packet. With a limit that is smaller
//! than a SUBSCRIBE, a client that respects it cannot subscribe.

use parsers::internal::{has_shared_subscriptions, server_reference};
use parsers::mqtt::{
    FixedHeader, PacketType, Version, assigned_client_id, maximum_packet_size, packet_len,
    server_keep_alive, with_maximum_packet_size,
};

use super::connection::{Connection, Stage};
use super::ending::{disconnect_reason, refusal_reason};
use super::packets::{reason_code, two_octets};
use super::{Halt, MessageSize};
use crate::contract::notice::Notice;
use crate::contract::{Direction, Meter, Side};
use crate::quirks::emqx::DeliveryRefusal;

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
        // All fields are read before the length check reports anything.
        let (mut answer, mut reason) = (None, None);
        match header.packet_type {
            P::Connack if !matches!(self.stage, Stage::Connected { .. }) => {
                answer = two_octets(header, packet)?
            }
            P::Disconnect if version == Version::V5 => reason = Some(reason_code(header, packet)?),
            P::Pubrel => self.pubrel(Side::Broker, header, packet)?,
            _ => {}
        }
        let len = header.packet_len();
        if let Some(USE_ANOTHER_SERVER | SERVER_MOVED) = answer.map(|[_, code]| code).or(reason) {
            self.note_server_reference(header, packet)?;
        }
        let limit = self.guard.streamed_ceiling(len);
        self.guard.control(Side::Broker, len, limit, meter)?;
        match header.packet_type {
            P::Puback | P::Pubrec | P::Pubcomp => self.answers.answered(),
            P::Pingresp if !self.pings.answered() => return Err(Halt::drop(len)),
            _ => {}
        }
        if let Some(answer) = answer {
            self.connack(version, header, packet, answer)?;
        }
        if let Some(reason) = reason {
            self.disconnected(Side::Broker, disconnect_reason(reason));
        }
        Ok(len)
    }

    /// A client that follows a Server Reference may bypass sizegate.
    #[cold]
    fn note_server_reference(&mut self, header: &FixedHeader, packet: &[u8]) -> Result<(), Halt> {
        let len = header.packet_len();
        if len <= self.guard.max_control_size()
            && let Some(reference) =
                server_reference(header, packet.get(..len).ok_or(Halt::NeedMore(len))?)
        {
            let reference = String::from_utf8_lossy(reference);
            let addresses = reference.split_whitespace().map(str::to_owned);
            self.guard
                .notify(Notice::OtherAddresses(addresses.collect()));
        }
        Ok(())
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
        if is_awaited && version == Version::V5 && len <= self.guard.max_control_size() {
            let whole = packet.get(..len).ok_or(Halt::NeedMore(len))?;
            if let Some(seconds) = server_keep_alive(header, whole) {
                self.set_keep_alive(seconds);
            }
            if let Some(id) = assigned_client_id(header, whole) {
                self.guard.names_mut().assign_client(id);
            }
            if !has_shared_subscriptions(header, whole) {
                self.delivery_refusal = DeliveryRefusal::AlwaysError;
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
                (self.advertised, self.watched_from) = (Some(ceiling), ceiling);
                result = Err(Halt::replace(len, lowered, 0));
            } else {
                self.advertised = own;
            }
        }
        self.guard.accept();
        if is_awaited {
            let resumed = flags & SESSION_PRESENT != 0;
            self.stage = Stage::Connected { resumed };
            if resumed {
                self.delivery_refusal.lose_track();
            }
        }
        result
    }

    /// The Maximum Packet Size to advertise: the largest limit that applies to any message of the
    /// client. `None` if there is nothing to advertise.
    fn largest_packet(&self) -> Option<u32> {
        // A bridge skips larger messages but counts them as in flight, until it stands still.
        let is_told = self.client.as_ref().is_some_and(|it| !it.is_bridge);
        let limits = self.guard.advertised_limits().filter(|_| is_told)?;
        if self.guard.has_stopped_advertising() {
            // Paho Java, which pauses before its CONNECT, keeps the last size until a CONNACK names another.
            return self.guard.has_client_paused().then_some(MAX_ADVERTISED);
        }
        let limit = limits.largest(Direction::ToBroker).size.0;
        let limit = usize::try_from(limit).ok().filter(|&limit| limit > 0)?;
        let size = match self.guard.settings().mqtt.message_size {
            MessageSize::Packet => limit,
            // `packet_len` grows with the remaining length, so the largest message makes the largest
            // packet.
            MessageSize::RemainingLength if limit < LONGEST_PACKET => packet_len(limit),
            MessageSize::RemainingLength => limit,
            // The length of the packet around the payload is unknown.
            MessageSize::Payload => return None,
        };
        let size = u32::try_from(size).ok()?;
        (size <= MAX_ADVERTISED).then_some(size)
    }
}

const SESSION_PRESENT: u8 = 0x01;
/// The reason codes of a redirect (MQTT 5.0 §4.11).
const USE_ANOTHER_SERVER: u8 = 0x9C;
const SERVER_MOVED: u8 = 0x9D;

/// paho takes a CONNACK with a larger Maximum Packet Size for malformed, and cannot connect. Such a limit is left out
/// and not rounded down, which would forbid packets within the limit.
const MAX_ADVERTISED: u32 = 268_435_455;

/// No control packet is longer (MQTT 5.0 §1.5.5).
pub(super) const LONGEST_PACKET: usize = 268_435_460;
