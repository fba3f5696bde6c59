//! A sizegate in which the login of `meter` has to wait, and the ways in which that wait ends.

use tokio::sync::OwnedSemaphorePermit;

use super::dialog::Protocol;
use crate::relay::tests::harness::script::{SECOND, Script, reload, with_rules};
use crate::relay::tests::simulation::world::line::{BROKER_IS_UP, Line};
use crate::relay::tests::simulation::world::scene::{Dial, Transport};
use crate::relay::tests::*;

/// What the login waits for.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Wait {
    Denial,
    DenialOfVhost,
    Place,
    PlaceInVhost,
    /// The only place is claimed by a login that the broker has not answered.
    Claim,
    /// The broker has the login when a reload lowers the limit, and accepts it after that.
    LostPlace,
    Debt,
    LargeBuffer,
    /// The broker has not closed the client's earlier connection.
    Takeover,
    Dial,
    Answer,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Outcome {
    EndsWell,
    Expires,
    BrokerLeaves,
    Shutdown,
    /// The denial is lifted while `--max-connections` is reached.
    NoRoom,
}

pub(super) struct Site {
    pub(super) shared: Arc<Relay>,
    wait: Wait,
    /// The lines of the limits file.
    rules: &'static str,
    /// Whether a further line denies the client.
    denies: bool,
    /// The connection that is in the client's way.
    rival: Option<(Bench, Option<DuplexStream>)>,
    buffers: Option<OwnedSemaphorePermit>,
}

impl Wait {
    pub(super) fn applies_to(self, protocol: Protocol) -> bool {
        match self {
            Self::DenialOfVhost | Self::PlaceInVhost => !protocol.is_mqtt(),
            Self::Takeover => protocol == Protocol::Mqtt,
            Self::Denial | Self::Place | Self::Debt => true,
            // The others end with the broker's open at the latest.
            _ => protocol != Protocol::EagerRabbitMq,
        }
    }

    pub(super) fn outcomes(self, protocol: Protocol) -> Vec<Outcome> {
        let mut outcomes = vec![Outcome::EndsWell, Outcome::Shutdown];
        // The first two let the login proceed when their time is over, and the third has no time limit.
        if !matches!(self, Self::Claim | Self::Takeover | Self::Answer) {
            outcomes.push(Outcome::Expires);
        }
        let is_dialled = !protocol.is_mqtt() || self.follows_login(protocol);
        if is_dialled && self != Self::Dial {
            outcomes.push(Outcome::BrokerLeaves);
        }
        if self.is_denial() {
            outcomes.push(Outcome::NoRoom);
        }
        outcomes
    }

    pub(super) fn is_denial(self) -> bool {
        matches!(self, Self::Denial | Self::DenialOfVhost)
    }

    pub(super) fn is_hold(self) -> bool {
        !matches!(
            self,
            Self::LargeBuffer | Self::Takeover | Self::Dial | Self::Answer
        )
    }

    /// Whether the broker has the login before the wait begins.
    pub(super) fn follows_login(self, protocol: Protocol) -> bool {
        match self {
            Self::LostPlace | Self::Answer => true,
            // Only the broker's answer shows that the rule matches.
            Self::Denial => protocol == Protocol::NamelessMqtt,
            Self::DenialOfVhost | Self::PlaceInVhost => protocol == Protocol::RabbitMq,
            _ => false,
        }
    }
}

impl Site {
    pub(super) async fn new(wait: Wait, outcome: Outcome) -> Self {
        let rules = match wait {
            Wait::Denial => "--deny client:meter",
            Wait::DenialOfVhost => "--deny vhost:/",
            Wait::Place | Wait::Claim => "--connections 1",
            Wait::PlaceInVhost => "--connections vhost:/=1",
            Wait::LostPlace => "--connections 2",
            Wait::Debt => "--rate 10msg/s",
            _ => "",
        };
        let mut shared = with_rules(rules);
        let flags = &mut Arc::get_mut(&mut shared).unwrap().flags;
        flags.connect_timeout = TIMEOUT;
        flags.handshake_timeout = TIMEOUT;
        flags.linger = SECOND;
        flags.max_connections = usize::from(outcome == Outcome::NoRoom);

        if wait == Wait::Debt {
            let time = match outcome {
                Outcome::EndsWell => OUTCOME_AT,
                _ => 10 * TIMEOUT,
            };
            shared.services.quotas.hold_logins(time);
        }
        let buffers = (wait == Wait::LargeBuffer).then(|| {
            let pool = Arc::clone(&shared.services.pending_clients.large_buffers);
            let all = pool.available_permits() as u32;
            pool.try_acquire_many_owned(all).unwrap()
        });

        Self {
            rival: rival(wait, &shared).await,
            shared,
            wait,
            rules,
            denies: false,
            buffers,
        }
    }

    pub(super) async fn connect(&self, transport: Transport, outcome: Outcome) -> Line {
        let dial = match (self.wait, outcome) {
            (Wait::Dial, Outcome::EndsWell) => Dial::WorksAfter(OUTCOME_AT),
            (Wait::Dial, _) => Dial::Refused,
            _ => BROKER_IS_UP,
        };
        Line::relayed(&self.shared, transport, dial).await
    }

    pub(super) fn lower_the_limit(&mut self) {
        self.rules = "--connections 1";
        self.reload();
    }

    pub(super) fn deny(&mut self) {
        self.denies = true;
        self.reload();
    }

    /// Removes what the client waits for. A debt and an outage end by themselves.
    pub(super) fn end_wait(&mut self) {
        self.rival = None;
        self.buffers = None;
        if self.wait.is_denial() {
            self.rules = "";
            self.reload();
        }
    }

    fn reload(&self) {
        let denial = if self.denies { DENIAL } else { "" };
        reload(&self.shared, &format!("{}\n{denial}", self.rules));
    }
}

async fn rival(wait: Wait, shared: &Arc<Relay>) -> Option<(Bench, Option<DuplexStream>)> {
    let rival = match wait {
        Wait::Place | Wait::LostPlace => Script::Mqtt.log_in(shared, "rival").await,
        Wait::PlaceInVhost => Script::RabbitMq.log_in(shared, "rival").await,
        Wait::Claim => {
            let mut bench = Script::Mqtt.begin(shared, "rival").await.bench;
            let broker = bench.broker.recv().await;
            return Some((bench, broker));
        }
        Wait::Takeover => {
            let mut earlier = Script::Mqtt.log_in(shared, "meter").await;
            earlier.bench.client.shutdown().await.unwrap();
            earlier
        }
        _ => return None,
    };
    Some((rival.bench, Some(rival.broker)))
}

/// The rule of a client that is denied meanwhile. An id that the broker assigns would be known too late.
const DENIAL: &str = "--deny peer:127.0.0.1";
/// `--connect-timeout` and `--handshake-timeout`.
pub(super) const TIMEOUT: Duration = Duration::from_secs(4);
/// When the outcome happens. That is before a claim or an earlier connection is ignored.
pub(super) const OUTCOME_AT: Duration = Duration::from_millis(1_500);
