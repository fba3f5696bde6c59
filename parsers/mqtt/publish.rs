//! The head of a PUBLISH: the fields before its payload.

use std::num::NonZeroU16;

use super::connect::Version;
use super::fault::Fault;
use super::fixed_header::{FixedHeader, Integer, variable_byte_integer};
use super::properties::{
    MESSAGE_EXPIRY_INTERVAL, Properties, SUBSCRIPTION_IDENTIFIER, TOPIC_ALIAS,
};
use crate::Parsed;

/// The head of a PUBLISH (MQTT 5.0 §3.3).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Publish<'a> {
    /// The quality of service, with the packet identifier for QoS 1 and 2.
    pub qos: QoS,
    /// Whether this may be a redelivery.
    pub dup: bool,
    /// The topic name; empty if a topic alias replaces it. Not checked for valid UTF-8.
    pub topic: &'a [u8],
    /// The length of the properties without their length field, in bytes; 0 before MQTT 5.0.
    pub properties_len: usize,
    /// The length of the payload in bytes.
    pub payload_len: usize,
}

impl<'a> Publish<'a> {
    /// The number of bytes before the payload, for a packet with this fixed header.
    pub fn head_len(&self, header: &FixedHeader) -> usize {
        header.packet_len() - self.payload_len
    }

    /// The properties without their length field; `None` until the head of the packet is complete.
    pub fn properties<'b>(&self, header: &FixedHeader, packet: &'b [u8]) -> Option<&'b [u8]> {
        let end = self.head_len(header);
        packet.get(end - self.properties_len..end)
    }

    /// The Topic Alias in the properties (MQTT 5.0 §3.3.2.3.4), or `NeedMore` until the head is
    /// complete.
    ///
    /// MQTT does not allow several aliases. Brokers that accept them use the last one, and so does
    /// this function.
    pub fn topic_alias(&self, header: &FixedHeader, packet: &[u8]) -> Parsed<Option<NonZeroU16>> {
        match self.properties(header, packet) {
            Some(properties) => Parsed::Value(publish_properties(properties).topic_alias()),
            None => Parsed::NeedMore(self.head_len(header)),
        }
    }

    /// The length of the packet without its fixed header, the length field of its properties and
    /// [`PublishProperties::brokers_len`]. A broker may add those, so they do not count for the
    /// client that published the message.
    pub fn publishers_len(&self, header: &FixedHeader, packet: &[u8]) -> usize {
        let id_len = match self.qos {
            QoS::AtMostOnce => 0,
            QoS::AtLeastOnce(_) | QoS::ExactlyOnce(_) => 2,
        };
        let properties = self.properties(header, packet).unwrap_or_default();
        let brokers_len = publish_properties(properties).brokers_len;
        2 + self.topic.len() + id_len + self.properties_len - brokers_len + self.payload_len
    }
}

/// The relevant properties of a PUBLISH.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PublishProperties {
    /// The length of all readable properties, in bytes.
    pub len: usize,
    /// The length of the properties that a broker may add, in bytes: Topic Alias, Subscription
    /// Identifier and Message Expiry Interval.
    pub brokers_len: usize,
    /// The value of the last Topic Alias, which may be 0.
    pub alias: Option<u16>,
    /// Whether there are several. That is a Protocol Error (MQTT 5.0 §3.3.2.3.4), but a broker may take either.
    pub has_second_alias: bool,
}

impl PublishProperties {
    /// The Topic Alias; `None` if it is missing or 0 (MQTT 5.0 §3.3.2.3.4).
    pub fn topic_alias(&self) -> Option<NonZeroU16> {
        self.alias.and_then(NonZeroU16::new)
    }
}

/// Reads the properties of a PUBLISH up to the first unknown or incomplete one.
pub fn publish_properties(bytes: &[u8]) -> PublishProperties {
    let mut read = PublishProperties::default();
    let mut properties = Properties { rest: bytes };
    while let Some(property) = properties.next() {
        let len = bytes.len() - properties.rest.len();
        match property.identifier {
            TOPIC_ALIAS => {
                read.has_second_alias |= read.alias.replace(property.number() as u16).is_some();
            }
            SUBSCRIPTION_IDENTIFIER | MESSAGE_EXPIRY_INTERVAL => {}
            _ => {
                read.len = len;
                continue;
            }
        }
        read.brokers_len += len - read.len;
        read.len = len;
    }
    read
}

/// Reads the properties at the front of `input`, of which `left` bytes remain in their packet. Waits for the first
/// one. The length is 0 if that one is unknown, or longer than `left`.
pub fn next_properties(input: &[u8], left: usize) -> Parsed<PublishProperties> {
    let arrived = input.get(..left).unwrap_or(input);
    let read = publish_properties(arrived);
    match read.len == 0 && arrived.len() < left.min(MAX_PROPERTY_LEN) {
        true => Parsed::NeedMore(input.len() + 1),
        false => Parsed::Value(read),
    }
}

/// A User Property of two strings behind a padded identifier.
const MAX_PROPERTY_LEN: usize = 4 + 2 * (2 + 65_535);

/// The quality of service of a PUBLISH, with the packet identifier for QoS 1 and 2.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QoS {
    /// At most once.
    AtMostOnce,
    /// At least once, acknowledged by PUBACK.
    AtLeastOnce(u16),
    /// Exactly once, acknowledged by PUBREC. The invalid QoS 3 is read the same way: brokers that
    /// accept it expect a packet identifier.
    ExactlyOnce(u16),
}

/// Reads the head of the PUBLISH at the front of `input`, whose fixed header is `header`.
///
/// ```text
/// +--------------+-----+--------------------+---------+--------------------+------------+---------+
/// | fixed header | len | topic name         | id      | property length    | properties | payload |
/// | 2 to 5       | 2   | len                | 2       | variable, 1 to 4   |            |         |
/// +--------------+-----+--------------------+---------+--------------------+------------+---------+
///                                            QoS 1, 2   MQTT 5.0 only
/// ```
///
/// Waits for at most 65,548 bytes: the fields before the properties.
#[inline]
pub fn publish<'a>(
    header: &FixedHeader,
    version: Version,
    input: &'a [u8],
) -> Result<Parsed<Publish<'a>>, Fault> {
    let packet_len = header.packet_len();
    let beyond = |at| Err(Fault::FieldBeyondPacket { at, packet_len });
    let qos = (header.flags >> 1) & 0b11;

    let topic_at = header.len + 2;
    if topic_at > packet_len {
        return beyond(header.len);
    }
    let Some(&[high, low]) = input.get(header.len..topic_at) else {
        return Ok(Parsed::NeedMore(topic_at));
    };

    let id_at = topic_at + usize::from(u16::from_be_bytes([high, low]));
    let id_len = if qos == 0 { 0 } else { 2 };
    let properties_at = id_at + id_len;
    let least = properties_at + usize::from(version == Version::V5);
    if least > packet_len {
        return beyond(header.len);
    }
    let (Some(topic), Some(id)) = (input.get(topic_at..id_at), input.get(id_at..properties_at))
    else {
        return Ok(Parsed::NeedMore(least));
    };

    let qos = match (qos, id) {
        (1, &[high, low]) => QoS::AtLeastOnce(u16::from_be_bytes([high, low])),
        (_, &[high, low]) => QoS::ExactlyOnce(u16::from_be_bytes([high, low])),
        _ => QoS::AtMostOnce,
    };

    let (properties_len, payload_at) = if version == Version::V5 {
        let field = input
            .get(properties_at..packet_len.min(input.len()))
            .unwrap_or_default();
        match variable_byte_integer(field) {
            Integer::Value { value, len } => (value, properties_at + len + value),
            Integer::Incomplete if input.len() < packet_len => {
                return Ok(Parsed::NeedMore(input.len() + 1));
            }
            Integer::Incomplete | Integer::Overlong => return beyond(properties_at),
        }
    } else {
        (0, properties_at)
    };
    let Some(payload_len) = packet_len.checked_sub(payload_at) else {
        return beyond(properties_at);
    };
    Ok(Parsed::Value(Publish {
        qos,
        dup: header.flags & 0b1000 != 0,
        topic,
        properties_len,
        payload_len,
    }))
}
