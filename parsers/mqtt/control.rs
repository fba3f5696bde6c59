//! Checks that the fields of a client's control packet end where its Remaining Length says.
//!
//! Some brokers read the fields, and take the next byte for the next packet. If a packet were longer or shorter than
//! its fields, they would find other packets in the stream than sizegate does. The values are not checked.
//!
//! ```text
//! PUBACK, PUBREC, PUBREL, PUBCOMP   id  [reason code  [properties]]
//! SUBSCRIBE                         id  properties  (filter, options)...
//! UNSUBSCRIBE                       id  properties  filter...
//! DISCONNECT, AUTH                      [reason code  [properties]]
//! ```
//!
//! Only MQTT 5.0 has reason codes and properties.

use super::connect::Version;
use super::fault::Fault;
use super::fixed_header::{FixedHeader, Integer, PacketType, variable_byte_integer};
use super::publish::next_properties;
use crate::Parsed;

/// The fields of a control packet, as far as they are not checked yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ControlFields {
    /// The bytes that are checked; `at <= packet_len`.
    at: usize,
    /// The offset behind the properties; `properties_end <= packet_len`.
    properties_end: usize,
    packet_len: usize,
    /// The bytes behind each topic filter; none if the packet has no filters.
    options_len: Option<usize>,
}

impl ControlFields {
    /// Checks the fields before the properties of the packet at the front of `input`, which is neither a CONNECT nor a
    /// PUBLISH. Waits for at most 12 bytes.
    #[inline]
    pub fn new(
        header: &FixedHeader,
        version: Version,
        input: &[u8],
    ) -> Result<Parsed<Self>, Fault> {
        use PacketType as P;
        let packet_len = header.packet_len();
        let (id_len, has_filters) = match header.packet_type {
            P::Puback | P::Pubrec | P::Pubrel | P::Pubcomp => (2, false),
            P::Subscribe | P::Unsubscribe => (2, true),
            P::Connack | P::Suback | P::Unsuback => return Err(Fault::PacketOfServer),
            _ => (0, false),
        };
        let is_ping = matches!(header.packet_type, P::Pingreq | P::Pingresp | P::Reserved);
        let is_extended = version == Version::V5 && !is_ping;

        let mut at = header.len + id_len;
        if at > packet_len {
            let at = header.len;
            return Err(Fault::FieldBeyondPacket { at, packet_len });
        }
        // A packet without filters may end before its reason code, or before its properties.
        if is_extended && !has_filters && at < packet_len {
            at += 1;
        }

        let mut properties_end = at;
        if is_extended && (has_filters || at < packet_len) {
            let field = input.get(at..packet_len.min(input.len()));
            match variable_byte_integer(field.unwrap_or_default()) {
                Integer::Value { value, len } if at + len + value <= packet_len => {
                    at += len;
                    properties_end = at + value;
                }
                Integer::Incomplete if input.len() < packet_len => {
                    return Ok(Parsed::NeedMore(input.len() + 1));
                }
                _ => return Err(Fault::FieldBeyondPacket { at, packet_len }),
            }
        }

        Ok(Parsed::Value(Self {
            at,
            properties_end,
            packet_len,
            options_len: has_filters.then_some(usize::from(header.packet_type == P::Subscribe)),
        }))
    }

    /// The bytes of the packet that are checked.
    #[inline]
    pub fn checked(&self) -> usize {
        self.at
    }

    /// The bytes of the packet that are not checked.
    #[inline]
    pub fn left(&self) -> usize {
        self.packet_len - self.at
    }

    /// Checks the next fields, with which `input` begins. Returns their length, which may exceed that of `input`.
    /// Waits for one property, or for the length of one filter.
    pub fn check_next(&mut self, input: &[u8]) -> Result<Parsed<usize>, Fault> {
        let Self { at, packet_len, .. } = *self;
        let len = if at < self.properties_end {
            match next_properties(input, self.properties_end - at) {
                Parsed::Value(read) if read.len > 0 => read.len,
                Parsed::Value(_) => return Err(Fault::UnreadableProperty),
                Parsed::NeedMore(bytes) => return Ok(Parsed::NeedMore(bytes)),
            }
        } else {
            // One byte cannot be a filter. Some libraries write it behind the filter of an UNSUBSCRIBE.
            let Some(options_len) = self.options_len.filter(|_| self.left() > 1) else {
                return Err(Fault::SurplusBytes { at, packet_len });
            };
            let &[high, low, ..] = input else {
                return Ok(Parsed::NeedMore(2));
            };
            2 + usize::from(u16::from_be_bytes([high, low])) + options_len
        };

        if len > self.left() {
            return Err(Fault::FieldBeyondPacket { at, packet_len });
        }
        self.at += len;
        Ok(Parsed::Value(len))
    }
}
