//! Encodes the few packets that sizegate sends itself.

use super::fixed_header::{FixedHeader, PacketType};
use super::publish::{Publish, QoS};

/// An acknowledgement of a PUBLISH or of a PUBREL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Acknowledgement<'a> {
    /// PUBACK, PUBREC or PUBCOMP.
    pub packet_type: PacketType,
    /// The packet identifier of the acknowledged packet.
    pub packet_id: u16,
    /// The reason code. 0 means success; MQTT 3.x has no other.
    pub reason_code: u8,
    /// A human-readable reason (MQTT 5.0 §3.4.2.2.2).
    pub reason_string: Option<&'a str>,
}

/// Appends a PUBACK, PUBREC or PUBCOMP (MQTT 5.0 §3.4, §3.5, §3.7).
///
/// Success without a reason string is written in the short form of two bytes, which MQTT 3.x also
/// uses.
pub fn acknowledgement(out: &mut Vec<u8>, ack: &Acknowledgement<'_>) {
    let id = ack.packet_id.to_be_bytes();
    packet(
        out,
        ack.packet_type,
        &id,
        ack.reason_code,
        ack.reason_string,
        0,
    );
}

/// Appends a CONNACK of MQTT 5.0 with Session Present 0 (§3.2).
pub fn connack(out: &mut Vec<u8>, reason_code: u8, reason_string: Option<&str>) {
    // A CONNACK has no short form: the reason code and the property length are mandatory (§3.2.2).
    packet(
        out,
        PacketType::Connack,
        &[0],
        reason_code,
        reason_string,
        2,
    );
}

/// Appends a DISCONNECT of MQTT 5.0 (§3.14).
pub fn disconnect(out: &mut Vec<u8>, reason_code: u8, reason_string: Option<&str>) {
    packet(
        out,
        PacketType::Disconnect,
        &[],
        reason_code,
        reason_string,
        0,
    );
}

/// Appends the head of an MQTT 5.0 PUBLISH (§3.3): a copy of the head of `publish` with a different
/// topic.
///
/// `properties` are the properties as received. Returns `None`, and appends nothing, if the packet
/// would exceed the maximum length of a packet.
pub fn publish_head(
    out: &mut Vec<u8>,
    header: &FixedHeader,
    publish: &Publish<'_>,
    topic: &[u8],
    properties: &[u8],
) -> Option<()> {
    let topic_len = u16::try_from(topic.len()).ok()?;
    let id = match publish.qos {
        QoS::AtMostOnce => None,
        QoS::AtLeastOnce(id) | QoS::ExactlyOnce(id) => Some(id.to_be_bytes()),
    };

    let properties_len = integer(properties.len());
    let remaining_length = 2
        + topic.len()
        + id.map_or(0, |id| id.len())
        + properties_len.len()
        + properties.len()
        + publish.payload_len;
    if remaining_length > LONGEST {
        return None;
    }

    out.push((PacketType::Publish as u8) << 4 | header.flags);
    out.extend_from_slice(&integer(remaining_length));
    out.extend_from_slice(&topic_len.to_be_bytes());
    out.extend_from_slice(topic);
    out.extend(id.into_iter().flatten());
    out.extend_from_slice(&properties_len);
    out.extend_from_slice(properties);
    Some(())
}

/// The start of a packet up to the end of its fields, with the Remaining Length of these.
pub fn without_surplus(header: &FixedHeader, start: &[u8]) -> Vec<u8> {
    let fields = start.get(header.len..).unwrap_or_default();
    let first = (header.packet_type as u8) << 4 | header.flags;
    [&[first][..], &integer(fields.len()), fields].concat()
}

/// Appends the fixed header, `head`, the reason code and the properties. Omits the reason code and
/// the property length where the specification allows it, but writes at least `least` bytes after
/// `head`.
fn packet(
    out: &mut Vec<u8>,
    packet_type: PacketType,
    head: &[u8],
    reason_code: u8,
    reason_string: Option<&str>,
    least: usize,
) {
    // The caller limits the length of the string, so this filter only protects the two-byte length
    // field.
    let reason_string = reason_string.filter(|text| text.len() <= usize::from(u16::MAX));
    let properties_len = reason_string.map_or(0, |text| 1 + 2 + text.len());
    let tail_len = if properties_len > 0 {
        1 + integer(properties_len).len() + properties_len
    } else {
        usize::from(reason_code != 0).max(least)
    };

    out.push((packet_type as u8) << 4);
    out.extend_from_slice(&integer(head.len() + tail_len));
    out.extend_from_slice(head);
    if tail_len > 0 {
        out.push(reason_code);
    }
    if tail_len > 1 {
        out.extend_from_slice(&integer(properties_len));
    }
    if let Some(text) = reason_string {
        out.push(REASON_STRING);
        out.extend_from_slice(&(text.len() as u16).to_be_bytes());
        out.extend_from_slice(text.as_bytes());
    }
}

/// Encodes a variable byte integer in its shortest form (MQTT 5.0 §1.5.5).
pub(super) fn integer(mut value: usize) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(4);
    loop {
        let low = (value & 0x7F) as u8;
        value >>= 7;
        if value == 0 {
            bytes.push(low);
            return bytes;
        }
        bytes.push(low | 0x80);
    }
}

const REASON_STRING: u8 = 0x1F;
/// The largest remaining length (MQTT 5.0 §1.5.5).
pub(super) const LONGEST: usize = 268_435_455;
