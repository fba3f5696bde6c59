//! The reason codes that sizegate sends or heeds, and the names of a peer's codes in the log.

use parsers::mqtt::reason_name;

pub(super) const SUCCESS: u8 = 0x00;
pub(super) const PACKET_IDENTIFIER_NOT_FOUND: u8 = 0x92;
/// "An implementation or administrative imposed limit has been exceeded": the best of the codes that are
/// allowed in PUBACK and PUBREC (MQTT 5.0 §3.4.2.1). 0x95 is not allowed there.
pub(super) const QUOTA_EXCEEDED: u8 = 0x97;
/// CONNACK "Not authorized" (MQTT 5.0 §2.4).
pub(super) const NOT_AUTHORIZED: u8 = 0x87;
/// CONNACK and DISCONNECT "Packet too large" (MQTT 5.0 §2.4).
pub(super) const PACKET_TOO_LARGE: u8 = 0x95;
/// CONNACK and DISCONNECT "Malformed Packet" (MQTT 5.0 §2.4).
pub(super) const MALFORMED_PACKET: u8 = 0x81;

/// The reason codes of a redirect (MQTT 5.0 §4.11).
pub(super) const USE_ANOTHER_SERVER: u8 = 0x9C;
pub(super) const SERVER_MOVED: u8 = 0x9D;

/// The reason of a DISCONNECT for the log; a normal one needs none.
pub(super) fn disconnect_reason(code: u8) -> Option<Box<str>> {
    let name = reason_name(code).unwrap_or_default();
    (code != 0).then(|| format!("0x{code:02X} {name}").trim_end().into())
}

/// The reason of a CONNACK that refuses a client: a return code of MQTT 3.x, or a reason code.
pub(super) fn refusal_reason(code: u8) -> Box<str> {
    match disconnect_reason(code) {
        Some(reason) if code >= 0x80 => reason,
        _ => format!("return code {code}").into(),
    }
}
