//! Where a server's frames begin and end.
//!
//! The specifications let a frame end anywhere, but libraries rely on what brokers do. Paho C reads one MQTT packet
//! from each frame. Qpid JMS accepts no WebSocket frame that is longer than its largest AMQP frame, and Netty by
//! default none that is longer than 65,535 bytes. So each MQTT packet and each AMQP 1.0 frame begins a WebSocket frame.
//! Both are called packets here. Their length is in their first bytes, so their payload is still streamed.

use super::header::{BINARY, HeaderBytes};
use crate::Parsed;
use crate::mqtt::fixed_header;

/// A position in the server's stream, after the frames that have begun.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Packets {
    /// None before the first byte.
    format: Option<PacketFormat>,
    /// The bytes of the current packet that are in no frame yet.
    left: usize,
    /// The first bytes of the next packet, while they do not show its length; fewer than [`MAX_START`].
    held: HeaderBytes,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PacketFormat {
    Mqtt,
    Amqp10,
    /// Each write counts as a packet.
    Other,
}

/// The unsent part of a binary frame.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct UnsentFrame {
    /// Its header, followed by the bytes of the stream that were held.
    pub(super) start: HeaderBytes,
    /// The number of further bytes of the stream.
    pub(super) left: usize,
}

impl Packets {
    /// The frame for a stream that continues with `bytes`. `None` if these are too few to show the length of their
    /// packet: then they are held, and the stream continues after them.
    pub(super) fn next_frame(&mut self, bytes: &[u8]) -> Option<UnsentFrame> {
        if self.left == 0 {
            let Some(len) = self.packet_len(bytes) else {
                self.held.extend(bytes);
                return None;
            };
            self.left = len;
        }
        let len = self.left.min(MAX_FRAME);
        self.left -= len;
        let held = std::mem::take(&mut self.held);
        let mut start = HeaderBytes::encode(BINARY, len);
        start.extend(held.bytes());
        let left = len - held.bytes().len();
        Some(UnsentFrame { start, left })
    }

    /// The length of the packet that begins with the held bytes and continues with `bytes`.
    fn packet_len(&mut self, bytes: &[u8]) -> Option<usize> {
        let format = *self.format.get_or_insert(match bytes.first()? {
            // CONNACK and AUTH.
            0x20 | 0xF0 => PacketFormat::Mqtt,
            b'A' => PacketFormat::Amqp10,
            _ => PacketFormat::Other,
        });

        let mut start = self.held;
        start.extend(bytes.get(..MAX_START).unwrap_or(bytes));
        let len = match format {
            PacketFormat::Mqtt => match fixed_header(start.bytes()) {
                Ok(Parsed::Value(header)) => Some(header.packet_len()),
                Ok(Parsed::NeedMore(_)) => return None,
                Err(_) => None,
            },
            PacketFormat::Amqp10 => match start.bytes().first_chunk()? {
                b"AMQP" => Some(AMQP_HEADER),
                size => Some(u32::from_be_bytes(*size) as usize).filter(|&len| len >= AMQP_HEADER),
            },
            PacketFormat::Other => None,
        };

        if len.is_none() {
            self.format = Some(PacketFormat::Other);
        }
        len.or(Some(self.held.bytes().len() + bytes.len()))
    }
}

/// The longest payload of a frame that Netty accepts by default.
const MAX_FRAME: usize = 65_535;
/// The most bytes that are needed for the length of a packet: MQTT's fixed header.
const MAX_START: usize = 5;
/// The length of AMQP's protocol header, and of the header of its frames.
const AMQP_HEADER: usize = 8;
