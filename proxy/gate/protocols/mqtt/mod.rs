//! MQTT 3.1, 3.1.1 and 5.0.
//!
//! The topic and the length of a PUBLISH decide on it. If it is over its limit, it is dropped as it
//! arrives, and answered after its last byte. This module reads control packets and packet identifiers.
//! The receiver checks whether a packet is valid, and the policy holds the limits.

mod aliases;
mod broker_acks;
mod client;
mod connection;
mod ending;
mod fast_path;
mod from_broker;
mod from_client;
mod measure;
mod outstanding;
mod paced;
mod packet_ids;
mod packets;
mod peer;
mod pings;
mod publish;
mod refuse;
mod repair;
#[cfg(test)]
mod tests;

use parsers::Parsed;
use parsers::mqtt::connect_start;

use self::packets::Fault;
use self::refuse::Answer;
use super::{Opening, Recognition};
use crate::contract::RelayGate;
pub use crate::settings::mqtt::{MessageSize, Settings, VhostSource};
use crate::walk;

/// Whether a client's first bytes are a CONNECT. This includes a CONNECT that cannot be read, because a
/// broker may accept it and messages may follow. A TLS ClientHello (`16 03`) would be too short for a
/// CONNECT.
pub(super) fn recognise(octets: &[u8]) -> Recognition {
    match (connect_start(octets), octets) {
        (Parsed::Value(Some(_)), _) => Recognition::Ours,
        (Parsed::Value(None), [0x10..=0x1F, second, ..]) if *second != 0x03 => Recognition::Ours,
        (Parsed::Value(None), _) => Recognition::Foreign,
        (Parsed::NeedMore(_), _) => Recognition::Perhaps,
    }
}

/// Makes the gate of a connection.
pub(super) fn open(opening: &Opening<'_>) -> Box<dyn RelayGate> {
    Box::new(connection::Connection::new(opening))
}

/// Why a run of packets ends before the next one.
type Halt = walk::Halt<Box<Answer>, Fault>;

impl<T> From<parsers::mqtt::Fault> for walk::Halt<T, Fault> {
    fn from(fault: parsers::mqtt::Fault) -> Self {
        Self::Malformed(Fault::Packet(fault))
    }
}
