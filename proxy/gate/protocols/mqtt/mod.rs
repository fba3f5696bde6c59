//! MQTT 3.1, 3.1.1 and 5.0.
//!
//! The topic and the length of a PUBLISH decide on it. If it is over its limit, it is dropped as it
//! arrives, and answered after its last byte. This module reads control packets and packet identifiers.
//! A client's fields have to end within their packet, and `surplus` drops any bytes behind them. The receiver checks their
//! values, and the policy holds the limits.
//!
//! `packets` reads each packet, and passes it to `handshake` or `publish`. `measure` finds the size and the verdict of a
//! PUBLISH that may be refused, and `refuse` queues the answer. `ending` closes the connection.

mod aliases;
mod broker_acks;
mod client;
mod codes;
mod connection;
mod ending;
mod handshake;
mod measure;
mod outstanding;
mod paced;
mod packet_ids;
mod packets;
mod peer;
mod pings;
mod publish;
mod qos_2;
mod refuse;
mod releases;
mod surplus;
#[cfg(test)]
mod tests;

use parsers::Parsed;
use parsers::mqtt::connect_start;

use self::refuse::Answer;
use super::{Opening, Recognition};
use crate::contract::SocketFacts;
pub use crate::settings::mqtt::{MessageSize, Settings};
use crate::walk;
use crate::walk::FrameHandler;

/// Whether a client's first bytes are a CONNECT. This includes a CONNECT that cannot be read, because a
/// broker may accept it and messages may follow. A TLS ClientHello (`16 03`) would be too short for a
/// CONNECT.
pub(crate) fn recognise(bytes: &[u8]) -> Recognition {
    match (connect_start(bytes), bytes) {
        (Parsed::Value(Some(_)), _) => Recognition::Ours,
        (Parsed::Value(None), [0x10..=0x1F, second, ..]) if *second != 0x03 => Recognition::Ours,
        (Parsed::Value(None), _) => Recognition::Foreign,
        (Parsed::NeedMore(_), _) => Recognition::Perhaps,
    }
}

/// Makes the gate of a connection.
pub(crate) fn open(opening: &Opening<'_>, sockets: SocketFacts) -> impl FrameHandler + use<> {
    connection::Connection::new(opening, sockets)
}

/// The state of a connection.
///
/// ```text
///                  CONNECT               CONNACK 0
/// AwaitingConnect ---------> Connecting -----------> Connected --+
///                                |                               | DISCONNECT
///                                | CONNACK other than 0          v  of either side
///                                +---------------------> Disconnected
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// The client has not sent a CONNECT.
    AwaitingConnect,
    /// The CONNECT was forwarded, and the broker has not answered.
    Connecting,
    /// The broker has accepted the client.
    Connected {
        /// CONNACK's Session Present: packet identifiers of an earlier connection may be in use.
        resumed: bool,
    },
    /// A side sent DISCONNECT, the broker refused the client, or the connection is forwarded unread.
    /// sizegate sends nothing more.
    Disconnected,
}

/// Why a run of packets ends before the next one.
type Halt = walk::Halt<Box<Answer>, Fault>;

/// Why the messages of a side can no longer be counted.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
enum Fault {
    /// The end of a packet or the topic of a message cannot be found.
    #[error(transparent)]
    Packet(#[from] parsers::mqtt::Fault),
    /// The protocol name or its length is unknown. Some brokers may accept it all the same.
    #[error("CONNECT with an unknown protocol name or length")]
    UnreadableConnect,
    /// A second CONNECT could name another client, and its Will is another message.
    #[error("second CONNECT on one connection")]
    SecondConnect,
    /// Skipping them costs time, and no library writes so many.
    #[error("more than {} zeros between two packets", surplus::MAX_ZEROS)]
    EndlessZeros,
}

impl<T> From<parsers::mqtt::Fault> for walk::Halt<T, Fault> {
    fn from(fault: parsers::mqtt::Fault) -> Self {
        Self::Malformed(Fault::Packet(fault))
    }
}

/// No control packet is longer (MQTT 5.0 §1.5.5).
const LONGEST_PACKET: usize = 268_435_460;
