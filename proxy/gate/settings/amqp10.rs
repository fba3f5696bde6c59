//! The settings that only AMQP 1.0 uses.

use super::OnUnknown;

/// The settings that only AMQP 1.0 uses.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Settings {
    /// The treatment of a client with a SASL mechanism that may encrypt all following data (AMQP 1.0
    /// §5.3).
    pub on_opaque: OnUnknown,
    /// The treatment of clients' pre-settled deliveries. A dry run does not change them.
    pub presettled: Presettled,
}

/// What is done with pre-settled deliveries of clients.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Presettled {
    /// They are forwarded settled.
    #[default]
    Forward,
    /// They are forwarded unsettled, so that clients send no faster than the broker settles.
    Unsettled,
}
