//! The reason codes that sizegate sends or heeds, and the names of a peer's codes in the log.

use parsers::mqtt::reason_name;

pub(super) const SUCCESS: u8 = 0x00;
pub(super) const UNSPECIFIED_ERROR: u8 = 0x80;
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
    if let Some(reason) = disconnect_reason(code).filter(|_| code >= 0x80) {
        return reason;
    }
    // MQTT 3.1.1 §3.2.2.3.
    let meaning = match code {
        1 => "unacceptable protocol version",
        2 => "identifier rejected",
        3 => "server unavailable",
        4 => "bad user name or password",
        5 => "not authorized",
        _ => return format!("return code {code}").into(),
    };
    format!("return code {code} ({meaning})").into()
}
