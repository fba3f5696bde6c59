//! Warnings about valid settings with effects that an operator may not expect.
//!
//! They are logged at the start and printed by `--check`. Each function finds one kind.

use std::collections::BTreeSet;
use std::fmt;

use gate::policy::{Limit, Mode, OnOversize, Rule};
use gate::protocols::amqp10::Presettled;

use super::{Config, ProtocolChoice};

/// An effect of a setting.
#[derive(Debug)]
pub(crate) struct Warning<'a> {
    /// The flag that causes it.
    pub(crate) flag: &'a str,
    /// The effect, and how to avoid it.
    pub(crate) hint: &'static str,
}

impl fmt::Display for Warning<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "warning: {}: {}", self.flag, self.hint)
    }
}

impl Config {
    /// All warnings.
    pub(crate) fn warnings(&self) -> Vec<Warning<'_>> {
        let mut warnings = Vec::from_iter(self.unmatched_topics());
        if self.limits.mode == Mode::Enforce {
            warnings.extend(self.auto_ack());
            warnings.extend(self.delivery_limit());
            warnings.extend(self.equal_limits());
            warnings.extend(self.prefetched());
        }
        warnings
    }

    fn unmatched_topics(&self) -> impl Iterator<Item = Warning<'_>> {
        let rules = self
            .limits
            .send_rules
            .iter()
            .chain(&self.limits.receive_rules);
        rules
            .filter(|rule| {
                self.allows("mqtt") && rule.address().is_some_and(|it| !it.can_match_topics())
            })
            .map(|rule| Warning {
                flag: &rule.limit().rule,
                hint: "the address matches no MQTT topic; MQTT has the wildcards + for one whole \
                       level and # for all levels at the end, such as sensors/#",
            })
    }

    fn auto_ack(&self) -> Option<Warning<'_>> {
        Some(Warning {
            flag: &self.amqp_receive_limits().next()?.rule,
            hint: "an AMQP consumer with auto-ack loses a refused delivery without \
                   dead-lettering; use manual acknowledgements",
        })
    }

    fn delivery_limit(&self) -> Option<Warning<'_>> {
        self.amqp_receive_limits().next()?;
        (self.limits.on_oversize != OnOversize::Reject).then_some(Warning {
            flag: "--on-oversize",
            hint: "with a receive limit, detach and close use up the delivery limit of a quorum \
                   queue, also for messages within the limit; use reject",
        })
    }

    fn equal_limits(&self) -> Option<Warning<'_>> {
        let send = limits(&self.limits.send, &self.limits.send_rules);
        let send: BTreeSet<u64> = send.map(|limit| limit.size.0).collect();
        let receive = self.amqp_receive_limits().find(|limit| {
            let below = send.range(..=limit.size.0).next_back();
            below.is_some_and(|send| limit.size.0 - send < ADDED_BY_RABBITMQ)
        })?;
        self.allows("amqp10").then_some(Warning {
            flag: &receive.rule,
            hint: "RabbitMQ adds about 53 bytes to an AMQP 1.0 message, so equal limits discard \
                   accepted messages; make the receive limit 1Ki larger than the send limit",
        })
    }

    fn prefetched(&self) -> Option<Warning<'_>> {
        let applies =
            self.allows("amqp10") && self.settings.amqp10.presettled == Presettled::Unsettled;
        applies.then_some(Warning {
            flag: "--presettled unsettled",
            hint: "a consumer that leaves loses the pre-settled messages that it has prefetched; \
                   use a small prefetch",
        })
    }

    /// The limits that can apply to an AMQP consumer.
    fn amqp_receive_limits(&self) -> impl Iterator<Item = &Limit> {
        limits(&self.limits.receive, &self.limits.receive_rules)
            .filter(|_| self.allows("amqp091") || self.allows("amqp10"))
    }

    fn allows(&self, protocol: &'static str) -> bool {
        [ProtocolChoice::Auto, ProtocolChoice::Only(protocol)].contains(&self.protocol)
    }
}

/// The limits of one direction, except those of 0.
fn limits<'a>(default: &'a Limit, rules: &'a [Rule]) -> impl Iterator<Item = &'a Limit> {
    let all = [default].into_iter().chain(rules.iter().map(Rule::limit));
    all.filter(|limit| limit.size.0 > 0)
}

/// The bytes that RabbitMQ adds to an AMQP 1.0 message with a short address.
const ADDED_BY_RABBITMQ: u64 = 53;
