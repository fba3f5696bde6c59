//! Errors that prevent a packet from being read.

/// The reason why the end of a packet, or the head of a message, cannot be found.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Fault {
    /// Brokers disagree on where such a packet ends: mosquitto refuses the length, RabbitMQ 3 and
    /// EMQX read a longer length field.
    #[error("remaining length of more than 4 bytes")]
    OverlongLength,
    /// A field is longer than the rest of the packet.
    #[error("field at byte {at} reaches beyond its packet of {packet_len} bytes")]
    FieldBeyondPacket {
        /// The offset of the field from the first byte of the packet.
        at: usize,
        /// The length of the whole packet.
        packet_len: usize,
    },
    /// The packet is longer than its fields. Some brokers would read the surplus as another packet.
    #[error("fields end at byte {at} of a packet of {packet_len} bytes")]
    SurplusBytes {
        /// The offset of the first surplus byte.
        at: usize,
        /// The length of the whole packet.
        packet_len: usize,
    },
    /// A property is unknown, so its end cannot be found, or it ends behind the Property Length.
    #[error("property that is unknown, or longer than its Property Length")]
    UnreadableProperty,
    /// A PUBLISH has two Topic Aliases, so its topic is not certain.
    #[error("second Topic Alias")]
    SecondAlias,
    /// A client has sent a CONNACK, a SUBACK or an UNSUBACK.
    #[error("packet that only a server sends")]
    PacketOfServer,
}
