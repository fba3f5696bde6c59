//! The settings that only AMQP 0-9-1 uses.

/// Which bytes of a message are its size (`--amqp-size`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum AmqpSize {
    /// Its body and its properties.
    #[default]
    Message,
    /// Only its body, as for RabbitMQ's own limit.
    Body,
}
