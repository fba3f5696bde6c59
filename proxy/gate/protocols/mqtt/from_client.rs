//! Handles packets from the client: CONNECT and all others except PUBLISH.

use parsers::mqtt::{
    FixedHeader, PacketType, Version, connect, connect_start, credentials, keep_alive, packet_len,
};

use super::Halt;
use super::client::{Client, log_in};
use super::connection::{Connection, Stage};
use super::ending::disconnect_reason;
use super::packets::{Fault, packet_id, reason_code};
use crate::contract::{Direction, Hints, Meter, Recorder, Side};
use crate::guard::Excess;
use crate::policy::Action;
use crate::quirks::paho_java_3::PahoJava;
use crate::walk::arrived;

impl Connection {
    /// A packet from the client other than PUBLISH.
    pub(super) fn client_control(
        &mut self,
        header: &FixedHeader,
        packet: &[u8],
        meter: &mut Meter,
    ) -> Result<usize, Halt> {
        use PacketType as P;
        let mut acknowledged = None;
        let mut reason = 0;
        match header.packet_type {
            P::Connect => return Err(Halt::Malformed(Fault::SecondConnect)),
            P::Pubrel => self.pubrel(Side::Client, header, packet)?,
            P::Puback | P::Pubrec if self.answers_broker || self.long_delivery.is_some() => {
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
            P::Disconnect => reason = reason_code(header, packet)?,
            _ => {}
        }
        let len = header.packet_len();
        self.guard.admit(Side::Client, len)?;
        let limit = self.guard.streamed_ceiling(len);
        self.guard.control(Side::Client, len, limit, meter)?;
        if let (Some(id), Some(broker_acks)) = (acknowledged, &mut self.broker_acks) {
            broker_acks.acknowledged(header.packet_type, id);
        }
        if let Some(delivery) = &self.long_delivery {
            let is_unharmed = header.packet_type == P::Pingreq
                || header.packet_type == P::Disconnect && reason < 0x80;
            if is_unharmed || acknowledged.is_some_and(|id| delivery.is_acknowledged_by(id)) {
                self.long_delivery = None;
            }
        }
        match header.packet_type {
            P::Pubrel => self.answers.forwarded(),
            P::Pingreq if self.paho_java.as_mut().is_some_and(|it| it.requested()) => {
                self.pings.requested_earlier()
            }
            P::Pingreq => self.pings.requested(),
            P::Disconnect => self.disconnected(Side::Client, disconnect_reason(reason)),
            _ => {}
        }
        Ok(len)
    }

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
        let connect = connect(header, version, packet)?;
        let client = self.client.insert(Client::new(version, &connect));
        let credentials = credentials(header, version, packet);
        log_in(&mut self.guard, &connect, credentials)?;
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
        if may_delay && PahoJava::has_sent(version, &connect, self.guard.has_client_paused()) {
            self.paho_java = Some(Box::default());
        }
        self.sides.broker.has_aliases = connect.topic_alias_maximum > 0;
        self.set_keep_alive(keep_alive(header, packet).unwrap_or(0));
        self.guard.admitted(Side::Client, packet.len(), recorder);
        Ok(packet.len())
    }
}
