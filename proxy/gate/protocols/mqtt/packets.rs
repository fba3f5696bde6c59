//! Reads the next packet of a side.

use parsers::mqtt::{FixedHeader, PacketType, Version, fixed_header, publish};

use super::Halt;
use super::connection::{Connection, Stage};
use super::publish::PublishHead;
use super::refuse::Answer;
use crate::contract::{Recorder, Side};
use crate::walk::arrived;

/// Why the messages of a side can no longer be counted.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Fault {
    /// The end of a packet or the topic of a message cannot be found.
    #[error(transparent)]
    Packet(#[from] parsers::mqtt::Fault),
    /// The protocol name or its length is unknown. Some brokers may accept it all the same.
    #[error("CONNECT with an unknown protocol name or length")]
    UnreadableConnect,
    /// A second CONNECT could name another client, and its Will is another message.
    #[error("second CONNECT on one connection")]
    SecondConnect,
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
        if self.sides.of(from).long_properties.is_some() {
            return self
                .sides
                .of_mut(from)
                .read_properties(from.direction(), input, recorder);
        }
        let version = match (self.stage, from, &self.client) {
            // A client may send nothing after its DISCONNECT (MQTT 5.0 §3.14.4).
            (Stage::Disconnected, Side::Client, _) => {
                return match input.len() {
                    0 => Err(Halt::NeedMore(1)),
                    len if self.guard.only_observes() && !self.is_refused() => Ok(len),
                    len => Err(Halt::drop(len)),
                };
            }
            (Stage::AwaitingConnect, Side::Client, _) => return self.connect(input, recorder),
            (stage, _, Some(client)) if stage != Stage::AwaitingConnect => client.version,
            _ if input.is_empty() => return Err(Halt::NeedMore(1)),
            // The broker may not send anything before the CONNECT.
            _ => return Err(Halt::Wait),
        };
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
            (_, Side::Client) => self.client_control(header, packet, recorder),
            (_, Side::Broker) => self.broker_control(version, header, packet, recorder),
        }
    }

    /// Drops a PUBREL for a refused PUBLISH, and answers it.
    pub(super) fn pubrel(
        &mut self,
        from: Side,
        header: &FixedHeader,
        packet: &[u8],
    ) -> Result<(), Halt> {
        match packet_id(header, packet)? {
            Some(id) if self.sides.of_mut(from).refused.remove(id) => {
                let answer = Box::new(Answer::Pubcomp { id });
                Err(Halt::withhold(header.packet_len(), Some(answer)))
            }
            _ => Ok(()),
        }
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
