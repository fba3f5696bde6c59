//! Reads CONNECT and CONNACK.
//!
//! With `--advertise-mqtt`, CONNACK names the limit as Maximum Packet Size, which applies to every packet. With a limit that is smaller
//! than a SUBSCRIBE, a client that respects it cannot subscribe.

use parsers::mqtt::{
    Fault as PacketFault, FixedHeader, Version, assigned_client_id, check_connect, connect,
    connect_start, has_shared_subscriptions, maximum_packet_size, packet_len, server_keep_alive,
    with_maximum_packet_size,
};
use policy::Action;

use super::client::{Client, log_in};
use super::codes::{SERVER_MOVED, USE_ANOTHER_SERVER, refusal_reason};
use super::connection::Connection;
use super::{Fault, Halt, LONGEST_PACKET, MessageSize, Stage};
use crate::contract::{BrokerLimit, Direction, Hints, LimitSign, Recorder, Side};
use crate::guard::Excess;
use crate::quirks::emqx::DeliveryRefusal;
use crate::quirks::paho_java_3::PahoJava;
use crate::walk::arrived;

impl Connection {
    /// The first packet of the client.
    pub(super) fn connect(
        &mut self,
        input: &[u8],
        recorder: &mut Recorder<'_>,
    ) -> Result<usize, Halt> {
        let start =
            arrived(connect_start(input))?.ok_or(Halt::Malformed(Fault::UnreadableConnect))?;
        let len = start.header.packet_len();
        let limit = self.guard.max_control_size();
        if let Some(version) = start.version.filter(|_| len <= limit) {
            let packet = input.get(..len).ok_or(Halt::NeedMore(len))?;
            return self.whole_connect(&start.header, version, packet, recorder);
        }

        // A CONNECT that is too long to be read, or of an unknown version, is forwarded. Further packets wait for
        // the broker's answer. The version is in the first bytes, so a refusal can have the right format.
        self.client = Some(Client::unread(start.version.unwrap_or(Version::V3)));
        self.guard.check_unreadable(Side::Client)?;
        self.guard.forward_unread_login()?;
        self.guard.control(Side::Client, len, limit, recorder)?;
        self.guard.identify();
        self.guard.admit_no_more();

        // Its topic alias settings are unknown.
        self.sides.client.has_aliases = true;
        self.sides.broker.has_aliases = true;
        self.stage = Stage::Connecting;
        Ok(len)
    }

    /// A complete CONNECT.
    fn whole_connect(
        &mut self,
        header: &FixedHeader,
        version: Version,
        packet: &[u8],
        recorder: &mut Recorder<'_>,
    ) -> Result<usize, Halt> {
        self.client = Some(Client::unread(version));
        let fields_end = match check_connect(header, version, packet) {
            Err(PacketFault::SurplusBytes { at, .. }) => at,
            checked => checked.map(|()| packet.len())?,
        };
        let connect = connect(header, version, packet.get(..fields_end).unwrap_or(packet))?;
        let client = self.client.insert(Client::new(version, &connect));
        log_in(&mut self.guard, &connect)?;
        self.guard.identify();

        if let (Some(will), Some(limits)) = (&connect.will, self.guard.limits()) {
            let topic = will.topic;
            let counts = self.guard.settings().mqtt.message_size;
            // The Will has the size of the PUBLISH that the broker makes from it.
            let len = will.remaining_length;
            let size = counts.of(packet_len(len), len, will.payload_len);

            let verdict = limits.judge(Direction::ToBroker, topic, size);
            let excess = Excess::of(verdict, size);
            if let Some(excess) = &excess {
                let refusal = excess.to_refusal(Side::Client, Action::Close, Some(topic));
                self.guard
                    .over_limit(size, refusal, Hints::default(), recorder);
            } else {
                let find = || (topic, limits.limit(Direction::ToBroker, topic));
                recorder.allowed(limits, Direction::ToBroker, size, find);
            }

            if let Some(excess) = excess.filter(Excess::is_denied) {
                return Err(self.too_large(Side::Client, excess.text()));
            }
        }

        self.stage = Stage::Connecting;
        self.answers_broker =
            self.guard.settings().may_change || client.can_lose_messages(&self.guard);
        self.sides.client.has_aliases = true;
        let may_delay =
            self.guard.settings().may_change || self.guard.settings().policy.quotas().is_some();
        if may_delay && PahoJava::has_sent(version, &connect, self.guard.sockets.has_client_paused)
        {
            self.paho_java = Some(Box::default());
        }
        self.sides.broker.has_aliases = connect.topic_alias_maximum > 0;
        self.set_keep_alive(connect.keep_alive);

        if fields_end < packet.len() {
            self.pass_fields(header, packet, fields_end, recorder)?;
        }
        self.guard.admitted(Side::Client, packet.len(), recorder);
        Ok(packet.len())
    }

    /// The broker's answer to the CONNECT: acknowledge flags, return code, and properties.
    pub(super) fn connack(
        &mut self,
        version: Version,
        header: &FixedHeader,
        packet: &[u8],
        [flags, code]: [u8; 2],
    ) -> Result<(), Halt> {
        if code != 0 {
            // A redirect has a notice of its own.
            if !matches!(code, USE_ANOTHER_SERVER | SERVER_MOVED) {
                self.guard.refused_by_broker(refusal_reason(code));
            }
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
            self.guard
                .report_limit(BrokerLimit::new(LimitSign::Advertised, own.map(u64::from)));

            let lowers = |ceiling: &u32| own.is_none_or(|own| own > *ceiling);
            let takes = |bytes: &Vec<u8>| {
                let client = self.client.as_ref();
                bytes.len() <= len || client.is_some_and(|client| client.takes(bytes.len()))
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
            if resumed {
                self.delivery_refusal.lose_track();
                self.release_early_repeats();
            }
        }
        result
    }

    /// Frees the identifiers of the repeats that were refused before the CONNACK.
    fn release_early_repeats(&mut self) {
        let Some(client) = &self.client else {
            return;
        };
        let to_broker = &mut self.sides.broker.walk.to_send;
        for id in self.answers.iter().filter_map(|it| it.fails_repeat(client)) {
            self.releases.write(id, to_broker);
        }
    }

    /// Applies the Keep Alive. A broker waits half as long again (MQTT 5.0 §3.1.2.10), so a sign of life
    /// may be late by a quarter.
    fn set_keep_alive(&mut self, seconds: u16) {
        for peer in [&mut self.sides.client, &mut self.sides.broker] {
            peer.walk
                .keep_alive
                .set_period(u32::from(seconds) * 1_000, 4);
        }
    }

    /// The Maximum Packet Size to advertise: the largest limit that applies to any message of the
    /// client. `None` if there is nothing to advertise.
    fn largest_packet(&self) -> Option<u32> {
        // A bridge skips larger messages but counts them as in flight, until it stands still.
        let is_told = self.client.as_ref().is_some_and(|it| !it.is_bridge)
            && !self.guard.options().is_mqtt_unadvertised;
        let limits = self.guard.advertised_limits().filter(|_| is_told)?;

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

/// paho takes a CONNACK with a larger Maximum Packet Size for malformed, and cannot connect. Such a limit is left out
/// and not rounded down, which would forbid packets within the limit.
const MAX_ADVERTISED: u32 = 268_435_455;
