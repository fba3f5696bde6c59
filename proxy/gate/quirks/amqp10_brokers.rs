//! The AMQP 1.0 brokers that need answers of their own. `protocols/amqp10/answer.rs` chooses these answers.

use parsers::amqp10::Performative;

/// The brokers that treat `rejected` in their own way.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum BrokerKind {
    /// It has no mirrors, whatever a client calls its address. This is assumed until the broker's open.
    #[default]
    RabbitMq,
    /// By default, its queue for dead letters is its own dead-letter address, so a message rejected there returns.
    Artemis,
    /// Qpid Broker-J redelivers a rejected message at once.
    BrokerJ,
    Other,
}

impl BrokerKind {
    /// The broker that has sent this open.
    pub(crate) fn of(open: &Performative<'_>) -> Self {
        match open.product().unwrap_or_default() {
            "RabbitMQ" => Self::RabbitMq,
            product if product.ends_with("artemis") => Self::Artemis,
            "qpid" => Self::BrokerJ,
            // An embedded Broker-J calls its product `unknown`.
            _ if open.text_property("qpid.instance_name").is_some() => Self::BrokerJ,
            _ => Self::Other,
        }
    }

    /// Whether a connection.start of AMQP 0-9-1 has the table entry with RabbitMQ's product name.
    pub(crate) fn is_rabbitmq_start(frame: &[u8]) -> bool {
        let entry = b"\x07productS\0\0\0\x08RabbitMQ";
        frame.windows(entry.len()).any(|bytes| bytes == entry)
    }

    /// Whether it never answers a flow with `echo`, although AMQP 1.0 §2.7.4 recommends that.
    pub(crate) fn ignores_echo(self) -> bool {
        self == Self::Artemis
    }

    /// Whether a client that sends to this address is a mirror. The name changes only its outcome, never its limit.
    pub(crate) fn is_mirror(self, address: &str) -> bool {
        self != Self::RabbitMq && address.starts_with("$ACTIVEMQ_ARTEMIS_MIRROR")
    }
}

/// Whether the broker that has sent this open may ignore a begin while the channel's last session is still ending.
/// RabbitMQ does so from version 4 on.
pub(crate) fn may_ignore_early_begin(open: &Performative<'_>) -> bool {
    let is_version_3 = open
        .text_property("version")
        .is_some_and(|it| it.starts_with("3."));
    BrokerKind::of(open) == BrokerKind::RabbitMq && !is_version_3
}

/// The annotations in which Artemis names the address and the queue from which it has moved a message.
pub(crate) const ARTEMIS_ORIGINS: [&str; 2] = ["x-opt-ORIG-ADDRESS", "x-opt-ORIG-QUEUE"];
