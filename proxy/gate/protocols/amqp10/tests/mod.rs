//! Tests of the AMQP 1.0 gate: random schedules between strict peers, and single cases.

mod cases;
mod conversation;
mod schedule;
mod translate;

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use policy::{ByteSize, Limit, Mode, OnOversize, Policy, PolicySpec};

use super::connection::Connection;
use super::presettled::{DROPPED, PresettledOutcome, RESTORED, UNSETTLED};
use super::store::MAX_LINKS;
use super::{METRICS, Presettled};
use crate::contract::Side;
use crate::protocols::tests::support::Harness;
use crate::protocols::tests::support::client_rules;
use crate::protocols::{Advertise, OnUnknown, Opening, Settings};

/// Pre-settled deliveries that were sent to the broker unsettled and have no outcome.
fn unsettled_count(gate: &Harness) -> u64 {
    gate.meter.own[UNSETTLED] as u64
}

/// The outcomes of such deliveries, in the order of [`PresettledOutcome`].
fn outcomes(gate: &Harness) -> [i64; 5] {
    let first = PresettledOutcome::Accepted as usize;
    let outcomes = gate.meter.own[first..first + 5].try_into();
    outcomes.expect("5 outcomes")
}

/// Deliveries that were settled again for the client.
fn restored_count(gate: &Harness) -> u64 {
    gate.meter.own[RESTORED] as u64
}

#[test]
fn each_metric_of_pre_settled_messages_has_its_index() {
    use PresettledOutcome::{Accepted, Lost, Modified, Rejected, Released};
    for outcome in [Accepted, Rejected, Released, Modified, Lost] {
        let name = format!("sizegate_presettled_{}_total", outcome.as_str());
        assert_eq!(METRICS[outcome as usize].name, name);
    }
    assert_eq!(METRICS[UNSETTLED].name, "sizegate_presettled_unsettled");
    assert_eq!(METRICS[RESTORED].name, "sizegate_presettled_restored_total");
    assert_eq!(
        METRICS[DROPPED].name,
        "sizegate_messages_dropped_after_detach_total"
    );
}

/// The settings of a gate.
#[derive(Clone, Copy, Debug)]
struct Terms {
    limit: u64,
    receive_limit: u64,
    on_oversize: OnOversize,
    /// The values of `--on-oversize-for`.
    actions: &'static [(&'static str, OnOversize)],
    mode: Mode,
    advertise: Advertise,
    max_control_size: u64,
    presettled: Presettled,
    most_links: usize,
}

impl Terms {
    const USUAL: Self = Self {
        limit: LIMIT,
        receive_limit: LIMIT,
        on_oversize: OnOversize::Reject,
        actions: &[],
        mode: Mode::Enforce,
        advertise: Advertise::Nothing,
        max_control_size: 128 * 1024,
        presettled: Presettled::Forward,
        most_links: MAX_LINKS,
    };
    const DRY_RUN: Self = Self {
        mode: Mode::DryRun,
        ..Self::USUAL
    };

    fn with(on_oversize: OnOversize) -> Self {
        Self {
            on_oversize,
            ..Self::USUAL
        }
    }

    /// A gate without any input.
    fn open(self) -> Harness {
        let limit = |size, rule: &str| Limit::new(ByteSize(size), rule);
        let spec = PolicySpec {
            on_oversize: self.on_oversize,
            mode: self.mode,
            actions: client_rules(self.actions.iter().map(|&(it, action)| (it, action.into()))),
            ..PolicySpec::new(
                limit(self.limit, "--max-message-size"),
                limit(self.receive_limit, "--max-receive-size"),
            )
        };
        self.open_with(Policy::compile(&spec), None, None)
    }

    /// A gate with this policy, for a client with this server name and certificate subject.
    fn open_with(
        self,
        policy: Policy,
        server_name: Option<&str>,
        subject: Option<&str>,
    ) -> Harness {
        let settings = Arc::new(Settings {
            max_control_size: ByteSize(self.max_control_size),
            advertise: self.advertise,
            amqp10: super::Settings {
                on_opaque: OnUnknown::Close,
                presettled: self.presettled,
            },
            ..Settings::new(policy)
        });
        let opening = Opening {
            settings: &settings,
            peer: IpAddr::V4(Ipv4Addr::LOCALHOST),
            server_name,
            subject,
        };
        let gate = Connection::new(&opening, Default::default(), self.most_links);
        Harness::new(Box::new(gate))
    }

    /// Whether pre-settled deliveries are sent to the broker unsettled.
    fn unsettles(self) -> bool {
        self.presettled == Presettled::Unsettled && self.mode == Mode::Enforce
    }

    /// The limit for messages from a side.
    fn limit_from(self, side: Side) -> u64 {
        match side {
            Side::Client => self.limit,
            Side::Broker => self.receive_limit,
        }
    }
}

/// The usual limit of both directions.
const LIMIT: u64 = 100;

const SIDES: [Side; 2] = [Side::Client, Side::Broker];
