//! Reads the next packet of a side. It leaves CONNECT and CONNACK to `handshake`, and a PUBLISH to `publish`.

use parsers::mqtt::{
    ControlFields, Fault as PacketFault, FixedHeader, PacketType, Version, common_publish,
    fixed_header, publish, server_reference,
};

use super::client::Client;
use super::codes::{PACKET_TOO_LARGE, SERVER_MOVED, USE_ANOTHER_SERVER, disconnect_reason};
use super::connection::Connection;
use super::measure::PublishHead;
use super::peer::PacketRest;
use super::qos_2::BrokerQos2;
use super::{Fault, Halt, Stage};
use crate::contract::{BrokerLimit, LimitSign, Meter, Notice, Recorder, Side, VerdictKind};
use crate::walk::{FrameHandler, MAX_AWAITED, arrived};

/// How the fields of a client's control packet fit its length.
#[derive(Clone, Copy, Debug)]
enum FieldCheck {
    Exact,
    /// They end at this offset, before the packet does.
    Surplus {
        at: usize,
    },
    /// The packet is long, so these are checked as they arrive.
    Unfinished(ControlFields),
}

impl Connection {
    /// Reads the first packets of `input`. Returns their length if they are forwarded unchanged.
    #[inline]
    pub(super) fn next_packet(
        &mut self,
        from: Side,
        input: &[u8],
        recorder: &mut Recorder<'_>,
    ) -> Result<usize, Halt> {
        if self.sides.of(from).rest.is_some() {
            let peer = self.sides.of_mut(from);
            let len = peer.read_rest(from.direction(), input, recorder)?;
            self.guard.admitted(from, len, recorder);
            return Ok(len);
        }

        let version = match (self.stage, from, &self.client) {
            // A client may send nothing after its DISCONNECT (MQTT 5.0 §3.14.4).
            (Stage::Disconnected, Side::Client, _) => {
                return match input.len() {
                    0 => Err(Halt::NeedMore(1)),
                    len if !self.drops_all(from) => Ok(len),
                    // The packets before this one get a step of their own, because they are no loss.
                    _ if !self.sides.client.walk.follows_leftovers() => Err(Halt::NeedMore(1)),
                    len => Err(Halt::drop(len)),
                };
            }
            (Stage::AwaitingConnect, Side::Client, _) => return self.connect(input, recorder),
            (stage, _, Some(client)) if stage != Stage::AwaitingConnect => client.version,
            _ if input.is_empty() => return Err(Halt::NeedMore(1)),
            // The broker may not send anything before the CONNECT.
            _ => return Err(Halt::Wait),
        };

        if self.zeros > 0 && from == Side::Client && matches!(input, [1..=u8::MAX, ..]) {
            self.zeros = 0;
        }

        // These begin a PUBLISH with QoS 0, which needs no bookkeeping.
        if let [0x30 | 0x31, ..] = input {
            let run = self.fast_path(from, version, input, recorder);
            if run > 0 {
                return Ok(run);
            }
        }

        let len = self.packet(from, version, input, recorder)?;
        self.guard.admitted(from, len, recorder);
        Ok(len)
    }

    /// Counts a run of small, complete QoS 0 messages that are within every limit, and returns its length. It counts exactly
    /// as [`Connection::publish`] does, which handles everything else.
    #[inline(never)]
    fn fast_path(&self, from: Side, version: Version, input: &[u8], meter: &mut Meter) -> usize {
        let (Some(client), Some(limits), Stage::Connected { .. }) =
            (&self.client, self.guard.limits(), self.stage)
        else {
            return 0;
        };

        if self.guard.has_refusing_rate(from) {
            return 0;
        }

        let direction = from.direction();
        let counts = self.guard.settings().mqtt.message_size;
        // A larger message is judged or observed by its topic.
        let largest = limits.floor(direction).min(meter.largest_small(direction));
        if largest == 0 {
            // The observer asks for all messages, also for empty ones.
            return 0;
        }
        let longest = match from {
            Side::Client => u32::MAX,
            Side::Broker => client.maximum_packet_size,
        };

        let mut rest = input;
        while let Some(packet) = common_publish(version, rest)
            && let Some(behind) = rest.get(packet.packet_len..)
        {
            let len = packet.packet_len;
            let size = counts.of(len, len - packet.header_len, packet.payload_len);
            if len > longest as usize || size > largest {
                break;
            }
            meter.message(direction, VerdictKind::Allowed, size);
            rest = behind;
        }
        input.len() - rest.len()
    }

    /// Reads the first packet of `packet`. Returns its length if it is forwarded.
    #[inline]
    fn packet(
        &mut self,
        from: Side,
        version: Version,
        packet: &[u8],
        recorder: &mut Recorder<'_>,
    ) -> Result<usize, Halt> {
        let header = &arrived(fixed_header(packet)?)?;

        match (header.packet_type, from) {
            (PacketType::Publish, _) => {
                let publish = &arrived(publish(header, version, packet)?)?;
                self.publish(
                    &PublishHead {
                        from,
                        header,
                        publish,
                        packet,
                    },
                    recorder,
                )
            }
            (_, Side::Client) => self.client_control(version, header, packet, recorder),
            (_, Side::Broker) => self.broker_control(version, header, packet, recorder),
        }
    }

    /// A packet from the client other than PUBLISH.
    fn client_control(
        &mut self,
        version: Version,
        header: &FixedHeader,
        packet: &[u8],
        recorder: &mut Recorder<'_>,
    ) -> Result<usize, Halt> {
        use PacketType as P;
        if header.packet_type == P::Connect {
            return Err(Halt::Malformed(Fault::SecondConnect));
        }
        if let [0, ..] = packet {
            return self.stray_zeros(packet);
        }

        // All fields are read before any state changes, because an incomplete packet is read again.
        let len = header.packet_len();
        let fields = match (header.packet_type, header.remaining_length) {
            // Most control packets are an acknowledgement with nothing but its identifier.
            (P::Puback | P::Pubrec | P::Pubrel | P::Pubcomp, 2) => FieldCheck::Exact,
            _ => self.check_fields(version, header, packet)?,
        };

        let mut acknowledged = None;
        let mut reason = 0;
        match header.packet_type {
            P::Pubrel => self.read_pubrel(Side::Client, header, packet)?,
            P::Puback | P::Pubrec if self.answers_broker => {
                acknowledged = packet_id(header, packet)?;
            }
            P::Subscribe
                if self.answers_broker && self.client.as_ref().is_some_and(Client::is_v5) =>
            {
                arrived(self.delivery_refusal.subscribe(
                    header,
                    packet,
                    self.guard.max_control_size(),
                ))?;
            }
            P::Disconnect if version == Version::V5 => reason = reason_code(header, packet)?,
            _ => {}
        }

        self.guard.admit(Side::Client, len)?;
        let limit = self.guard.streamed_ceiling(len);
        self.guard.control(Side::Client, len, limit, recorder)?;

        self.has_odd_packet |= !packet.first().copied().is_some_and(begins_usual_packet);
        if let (Some(id), Some(broker_acks)) = (acknowledged, &mut self.broker_acks) {
            broker_acks.acknowledged(header.packet_type, id);
        }

        match header.packet_type {
            P::Puback | P::Pubrec => self.open_deliveries = self.open_deliveries.saturating_sub(1),
            P::Pubrel => self.answers.forwarded(),
            P::Pingreq if self.paho_java.as_mut().is_some_and(|it| it.requested()) => {
                self.pings.requested_earlier()
            }
            P::Pingreq => self.pings.requested(),
            P::Subscribe | P::Unsubscribe | P::Auth => {
                self.longest_request = self.longest_request.max(len as u32)
            }
            P::Disconnect => self.disconnected(Side::Client, disconnect_reason(reason)),
            _ => {}
        }

        match fields {
            FieldCheck::Exact => Ok(len),
            FieldCheck::Surplus { at } => self.pass_fields(header, packet, at, recorder),
            FieldCheck::Unfinished(fields) => {
                self.sides.client.rest = Some(Box::new(PacketRest::Control(fields)));
                Ok(fields.checked())
            }
        }
    }

    /// Checks that the fields of a client's control packet end where the packet does. Of a long packet, it checks only
    /// the head.
    #[inline(never)]
    fn check_fields(
        &self,
        version: Version,
        header: &FixedHeader,
        packet: &[u8],
    ) -> Result<FieldCheck, Halt> {
        let len = header.packet_len();
        let mut fields = arrived(ControlFields::new(header, version, packet)?)?;
        if fields.left() == 0 {
            return Ok(FieldCheck::Exact);
        }
        if len > MAX_AWAITED.min(self.guard.max_control_size()) {
            return Ok(FieldCheck::Unfinished(fields));
        }

        let packet = packet.get(..len).ok_or(Halt::NeedMore(len))?;
        while let Some(rest @ [_, ..]) = packet.get(fields.checked()..) {
            match fields.check_next(rest) {
                Err(PacketFault::SurplusBytes { at, .. }) => return Ok(FieldCheck::Surplus { at }),
                checked => arrived(checked?)?,
            };
        }
        Ok(FieldCheck::Exact)
    }

    /// A packet from the broker other than PUBLISH.
    fn broker_control(
        &mut self,
        version: Version,
        header: &FixedHeader,
        packet: &[u8],
        recorder: &mut Recorder<'_>,
    ) -> Result<usize, Halt> {
        use PacketType as P;
        if self.releases.are_possible() {
            self.end_release(header, packet)?;
        }

        // All fields are read before the length check reports anything.
        let mut answer = None;
        let mut reason = None;
        match header.packet_type {
            P::Connack if !matches!(self.stage, Stage::Connected { .. }) => {
                answer = two_bytes(header, packet)?
            }
            P::Disconnect if version == Version::V5 => reason = Some(reason_code(header, packet)?),
            P::Pubrel => self.read_pubrel(Side::Broker, header, packet)?,
            // mosquitto's `message_size_limit` uses this code, although MQTT 5.0 §3.4.2.1 does not list it.
            P::Puback | P::Pubrec if header.remaining_length > 2 && version == Version::V5 => {
                let code = packet
                    .get(header.len + 2)
                    .ok_or(Halt::NeedMore(header.len + 3))?;
                self.note_size_refusal(*code, 0);
                // The lower codes are successes (MQTT 5.0 §2.4).
                if *code >= 0x80 {
                    recorder.refused_by_broker(*code);
                }
            }
            _ => {}
        }

        let len = header.packet_len();
        if let Some(USE_ANOTHER_SERVER | SERVER_MOVED) = answer.map(|[_, code]| code).or(reason) {
            self.note_server_reference(header, packet)?;
        }
        let limit = self.guard.streamed_ceiling(len);
        self.guard.control(Side::Broker, len, limit, recorder)?;

        match header.packet_type {
            P::Puback => self.answers.answered(),
            P::Pubrec | P::Pubcomp => {
                self.answers.answered();
                if self.broker_qos_2 != BrokerQos2::Known {
                    self.broker_knows_qos_2();
                }
            }
            // This answers a PINGREQ that sizegate has sent, or one that it has already answered itself.
            P::Pingresp if !self.pings.answered() => return Err(Halt::drop(len)),
            _ => {}
        }
        if let Some(answer) = answer {
            self.connack(version, header, packet, answer)?;
        }
        if let Some(reason) = reason {
            self.note_size_refusal(reason, self.longest_request.into());
            self.disconnected(Side::Broker, disconnect_reason(reason));
        }

        Ok(len)
    }

    /// Drops the PUBCOMP for a PUBREL that sizegate has sent.
    #[cold]
    fn end_release(&mut self, header: &FixedHeader, packet: &[u8]) -> Result<(), Halt> {
        // After a PUBREC, the identifier is the client's again, even if the broker has left that PUBREL unanswered.
        if let PacketType::Pubcomp | PacketType::Pubrec = header.packet_type
            && let Some(id) = packet_id(header, packet)?
            && self.releases.end(id)
            && header.packet_type == PacketType::Pubcomp
        {
            return Err(Halt::drop(header.packet_len()));
        }
        Ok(())
    }

    /// Records it if a reason code of the broker refuses a packet for its size.
    fn note_size_refusal(&mut self, code: u8, longest_control: u64) {
        if code == PACKET_TOO_LARGE {
            self.guard.report_limit(BrokerLimit {
                longest_control,
                ..BrokerLimit::new(LimitSign::Refused, None)
            });
        }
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

    /// Reads a PUBREL of a side.
    fn read_pubrel(&mut self, from: Side, header: &FixedHeader, packet: &[u8]) -> Result<(), Halt> {
        match packet_id(header, packet)? {
            Some(id) => self.pubrel(from, id, header.packet_len()),
            None => Ok(()),
        }
    }
}

/// The packet identifier after the fixed header; none if the packet is too short.
fn packet_id(header: &FixedHeader, packet: &[u8]) -> Result<Option<u16>, Halt> {
    Ok(two_bytes(header, packet)?.map(u16::from_be_bytes))
}

/// The two bytes after the fixed header; none if the packet is shorter.
fn two_bytes(header: &FixedHeader, packet: &[u8]) -> Result<Option<[u8; 2]>, Halt> {
    match packet.get(header.len..header.len + 2) {
        _ if header.remaining_length < 2 => Ok(None),
        Some(&[first, second]) => Ok(Some([first, second])),
        _ => Err(Halt::NeedMore(header.len + 2)),
    }
}

/// Whether this is the first byte of an acknowledgement, a SUBSCRIBE, an UNSUBSCRIBE or a PINGREQ, with the flags that
/// MQTT 3.1.1 §2.2.2 requires.
fn begins_usual_packet(first: u8) -> bool {
    matches!(first, 0x40 | 0x50 | 0x62 | 0x70 | 0x82 | 0xA2 | 0xC0)
}

/// The reason code of a DISCONNECT; without one it is 0 (MQTT 5.0 §3.14.2.1).
fn reason_code(header: &FixedHeader, packet: &[u8]) -> Result<u8, Halt> {
    match packet.get(header.len) {
        _ if header.remaining_length == 0 => Ok(0),
        Some(&code) => Ok(code),
        None => Err(Halt::NeedMore(header.len + 1)),
    }
}
