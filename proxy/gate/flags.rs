//! The flags whose values reach gates unchanged. `cli/flags.rs` declares them.

use crate::policy::rules::subject::AmqpSize;

/// The values in force. A policy that is made without a command line has the default of each type.
#[derive(Clone, Debug, Default)]
pub struct GateFlags {
    /// The users that may only log in from a loopback address.
    pub local_user: Vec<String>,
    /// Which bytes of an AMQP 0-9-1 message count as its size.
    pub amqp_size: AmqpSize,
    /// Whether `--advertise-mqtt` is missing, so that only clients of AMQP 1.0 are told their limits.
    pub is_mqtt_unadvertised: bool,
}
