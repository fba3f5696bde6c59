//! Errors that prevent a packet from being read.

/// The reason why the end of a packet, or the head of a message, cannot be found.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Fault {
    /// Brokers disagree on where such a packet ends: mosquitto refuses the length, RabbitMQ 3 and
    /// EMQX read a longer length field.
    #[error("remaining length of more than 4 bytes")]
    OverlongLength,
    /// A field of a CONNECT, or of the head of a PUBLISH, is longer than the rest of the packet.
    #[error("field at byte {at} reaches beyond its packet of {packet_len} bytes")]
    FieldBeyondPacket {
        /// The offset of the field from the first byte of the packet.
        at: usize,
        /// The length of the whole packet.
        packet_len: usize,
    },
}
