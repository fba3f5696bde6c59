//! What one connection shows about its broker: whether it speaks the protocol, whom it accepts, and its size limit.

use std::sync::Arc;

use gate::{BrokerLimit, BrokerView, Ending, LoginOutcome, LoginReport, PerSide};
use policy::Limits;
use tracing::warn;

use super::largest_sent::LargestSent;
use crate::services::Services;
use crate::services::brokers::Attendance;
use crate::services::names::ConnectionFields;
use crate::services::telemetry::Incident;
use crate::services::traffic::Note;
use crate::sockets::upstream::BrokerLeg;
use crate::transport::LoopbackEnds;

#[derive(Debug, Default)]
pub(super) struct BrokerEvidence {
    answer: BrokerAnswer,
    pub(super) largest_sent: LargestSent,
    /// Whether the client is remote, and must not get the rights of a local one.
    pub(super) is_kept_remote: bool,
    has_requested_probe: bool,
}

/// What the broker has made of the client's first bytes.
///
/// ```text
/// Unknown --the route is known--> Awaited --the broker accepts the client--> Accepted
///                                    +--the connection ends without an answer--> Missing
/// ```
#[derive(Debug, Default)]
enum BrokerAnswer {
    #[default]
    Unknown,
    Awaited(Arc<BrokerLeg>),
    /// By the broker with this address.
    Accepted(Attendance),
    Missing,
}

impl BrokerEvidence {
    pub(super) fn await_answer(&mut self, leg: Arc<BrokerLeg>) {
        self.answer = BrokerAnswer::Awaited(leg);
    }

    /// The address of the broker, once it has accepted the client.
    pub(super) fn address(&self) -> Option<&Arc<str>> {
        match &self.answer {
            BrokerAnswer::Accepted(attendance) => Some(attendance.broker()),
            _ => None,
        }
    }

    /// The address of the broker, until it has answered.
    pub(super) fn awaited(&self) -> Option<&str> {
        match &self.answer {
            BrokerAnswer::Awaited(leg) => Some(&leg.broker),
            _ => None,
        }
    }

    /// Whether the broker that has yet to answer has called itself RabbitMQ to an earlier client.
    pub(super) fn awaits_rabbitmq(&self, services: &Services) -> bool {
        self.awaited()
            .is_some_and(|broker| services.brokers.is_rabbitmq(broker))
    }

    /// Whether that broker has named another product to an earlier client of AMQP 1.0.
    pub(super) fn awaits_other_broker(&self, services: &Services) -> bool {
        let brokers = &services.brokers;
        let is_other =
            |broker| !brokers.is_rabbitmq(broker) && brokers.served(broker).contains(&"amqp10");
        self.awaited().is_some_and(is_other)
    }

    /// How the broker that has yet to answer sees a remote client.
    pub(super) fn view(&self, ends: LoopbackEnds, services: &Services) -> BrokerView {
        let admitted = |broker| services.brokers.remote_guests(broker);
        match (ends.own, ends.peer) {
            (true, _) => BrokerView::FromLoopback(self.awaited().map(admitted).unwrap_or_default()),
            (false, true) => BrokerView::OnLoopback,
            (false, false) => BrokerView::Harmless,
        }
    }

    pub(super) fn lacks_answer(&self) -> bool {
        matches!(self.answer, BrokerAnswer::Missing)
    }

    pub(super) fn record_login(
        &mut self,
        login: LoginReport,
        services: &Services,
        fields: &ConnectionFields<'_>,
    ) {
        if fields.is_accepted
            && let (BrokerAnswer::Awaited(leg), Some(protocol)) = (&self.answer, fields.protocol)
        {
            let brokers = &services.brokers;
            let attendance = brokers.accepted(&leg.broker, protocol);
            let broker = attendance.broker();
            // Each open of AMQP 1.0 names the product, which changes if the operator replaces the broker.
            if login.has_met_rabbitmq || protocol == "amqp10" {
                brokers.set_rabbitmq(broker, login.has_met_rabbitmq);
                check_trust(leg, login, services);
            }
            if let Some(login) = login.remote_guest {
                brokers.accepted_remote_guest(broker, login);
            }
            self.answer = BrokerAnswer::Accepted(attendance);
        }

        if let LoginOutcome::Refused(why) = login.outcome {
            Incident::Login(why).report(&services.metrics, &services.traffic, fields);
        }
    }

    pub(super) fn record_limit(
        &self,
        shown: &BrokerLimit,
        limits: &Limits,
        services: &Services,
        fields: &ConnectionFields<'_>,
    ) {
        if let Some(broker) = self.address()
            && let Some(limit) = self.largest_sent.attribute(shown.clone())
        {
            let known = services.brokers.limits();
            known.record(broker, &limit, fields, limits);
        }
    }

    /// Asks for a probe of the broker's port, once. A broker that aborts a message may only be restarting.
    pub(super) fn probe_after_abort(
        &mut self,
        message: &Note,
        services: &Services,
        fields: &ConnectionFields<'_>,
    ) {
        if !self.has_requested_probe
            && let Some(broker) = self.address()
        {
            let aborts = services.brokers.cuts();
            aborts.request_probe(broker, message, fields);
            self.has_requested_probe = true;
        }
    }

    /// Warns if the connection has ended without an answer of the broker in the client's protocol.
    pub(super) fn check_answer(
        &mut self,
        first: &PerSide<&[u8]>,
        ending: Ending,
        services: &Services,
        fields: &ConnectionFields<'_>,
    ) {
        let (BrokerAnswer::Awaited(leg), Some(protocol)) = (&self.answer, fields.protocol) else {
            return;
        };
        let Some(mismatch) = leg.mismatch(first, ending) else {
            return;
        };

        let served = services.brokers.served(&leg.broker);
        if let Some(mismatch) = mismatch.after_serving(&served, protocol) {
            let incident = Incident::Mismatch {
                broker: &leg.broker,
                looks_like: mismatch.looks_like(),
                error: mismatch.error(),
                hint: &leg.hint(mismatch),
            };
            incident.report(&services.metrics, &services.traffic, fields);
        }

        self.answer = BrokerAnswer::Missing;
    }
}

/// Warns once of a broker that admits remote clients as its local users. sizegate knows only that `guest` is one.
fn check_trust(leg: &BrokerLeg, login: LoginReport, services: &Services) {
    let trusts_all = login.trusts_own_address && leg.leads_remote_clients_to_loopback();
    if services.brokers.set_trusts_all(&leg.broker, trusts_all)
        && (services.settings.current().policy.options().local_users).is_empty()
    {
        let hint = "RabbitMQ before 4.2.6 takes every client of sizegate for a local one; if loopback_users has users \
                    other than guest, name each in --local-user, or upgrade RabbitMQ";
        warn!(broker = leg.broker, hint, "broker trusts remote clients");
    }
}
