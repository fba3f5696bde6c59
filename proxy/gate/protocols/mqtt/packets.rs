//! Reads the next packet of a side.

use parsers::Parsed;
use parsers::mqtt::{FixedHeader, PacketType, Version, fixed_header, publish};

use super::connection::{Connection, Stage};
use super::publish::PublishHead;
use super::refuse::Answer;
use super::{Halt, withhold};
use crate::contract::{Meter, Side};

impl Connection {
    /// Reads the first packets of `input`. Returns their length if they are forwarded unchanged.
    #[inline]
    pub(super) fn next_packet(
        &mut self,
        from: Side,
        input: &[u8],
        meter: &mut Meter,
    ) -> Result<usize, Halt> {
        if self.side(from).long_properties.is_some() {
            return self.side(from).read_properties(input);
        }
        let version = match (self.stage, from, self.version()) {
            // A client may send nothing after its DISCONNECT (MQTT 5.0 §3.14.4).
            (Stage::Disconnected, Side::Client, _) => {
                return match input.len() {
                    0 => Err(Halt::NeedMore(1)),
                    len if self.guard.only_observes() && !self.is_refused() => Ok(len),
                    len => Err(Halt::drop(len)),
                };
            }
            (Stage::AwaitingConnect, Side::Client, _) => return self.connect(input, meter),
            (stage, _, Some(version)) if stage != Stage::AwaitingConnect => version,
            _ if input.is_empty() => return Err(Halt::NeedMore(1)),
            // The broker may not send anything before the CONNECT.
            _ => return Err(Halt::Wait),
        };
        if let [0x30 | 0x31, ..] = input {
            let run = self.fast_path(from, version, input, meter);
            if run > 0 {
                return Ok(run);
            }
        }
        let len = self.packet(from, version, input, meter)?;
        self.guard.admitted(from, len, meter);
        Ok(len)
    }

    /// Reads the first packet of `packet`. Returns its length if it is forwarded.
    #[inline]
    fn packet(
        &mut self,
        from: Side,
        version: Version,
        packet: &[u8],
        meter: &mut Meter,
    ) -> Result<usize, Halt> {
        let header = match fixed_header(packet)? {
            Parsed::Value(header) => header,
            Parsed::NeedMore(octets) => return Err(Halt::NeedMore(octets)),
        };
        if header.packet_type == PacketType::Publish {
            return match publish(&header, version, packet)? {
                Parsed::Value(publish) => {
                    let (header, publish) = (&header, &publish);
                    let head = PublishHead {
                        header,
                        publish,
                        packet,
                    };
                    self.publish(from, head, meter)
                }
                Parsed::NeedMore(octets) => Err(Halt::NeedMore(octets)),
            };
        }
        match from {
            Side::Client => self.client_control(&header, packet, meter),
            Side::Broker => self.broker_control(version, &header, packet, meter),
        }
    }

    /// Drops a PUBREL for a refused PUBLISH, and answers it.
    pub(super) fn pubrel(
        &mut self,
        from: Side,
        header: &FixedHeader,
        packet: &[u8],
    ) -> Result<(), Halt> {
        let id = packet_id(header, packet)?;
        let stream = self.side(from);
        let Some(id) = id.filter(|&id| stream.refused.contains(id)) else {
            return Ok(());
        };
        stream.refused.remove(id);
        let answer = Box::new(Answer::Pubcomp { id });
        Err(withhold(header.packet_len(), Some(answer)))
    }
}

/// The packet identifier after the fixed header; none if the packet is too short.
pub(super) fn packet_id(header: &FixedHeader, packet: &[u8]) -> Result<Option<u16>, Halt> {
    Ok(two_octets(header, packet)?.map(u16::from_be_bytes))
}

/// The two bytes after the fixed header; none if the packet is shorter.
pub(super) fn two_octets(header: &FixedHeader, packet: &[u8]) -> Result<Option<[u8; 2]>, Halt> {
    match packet.get(header.len..header.len + 2) {
        _ if header.remaining_length < 2 => Ok(None),
        Some(&[first, second]) => Ok(Some([first, second])),
        _ => Err(Halt::NeedMore(header.len + 2)),
    }
}

/// The reason code of a DISCONNECT; without one it is 0 (MQTT 5.0 §3.14.2.1).
pub(super) fn reason_code(header: &FixedHeader, packet: &[u8]) -> Result<u8, Halt> {
    match packet.get(header.len) {
        _ if header.remaining_length == 0 => Ok(0),
        Some(&code) => Ok(code),
        None => Err(Halt::NeedMore(header.len + 1)),
    }
}
