//! What is fixed before a connection begins, and what follows from it. `seeds.rs` chooses the values.

use std::time::Duration;

use gate::protocols::{Advertise, Settings};
use policy::{ByteSize, Limit, Mode, OnOversize, Policy, PolicySpec, Quota, QuotaKind};

/// Everything about a connection that is fixed before it begins.
#[derive(Clone, Debug)]
pub(in crate::relay::tests) struct Scene {
    pub(in crate::relay::tests) seed: u64,
    pub(in crate::relay::tests) protocol: &'static str,
    /// 4 for MQTT 3.1.1, or 5.
    pub(in crate::relay::tests) mqtt_level: u8,
    /// The largest AMQP frame; none for frames that are too small to be spliced.
    pub(in crate::relay::tests) frame_size: Option<usize>,
    pub(in crate::relay::tests) transport: Transport,
    pub(in crate::relay::tests) dial: Dial,
    /// In AMQP, any value above 0 means acknowledgements.
    pub(in crate::relay::tests) qos: u8,
    /// Zero if the peers agree on none.
    pub(in crate::relay::tests) keep_alive: Duration,
    /// The windows of the client, the relay and the broker.
    pub(in crate::relay::tests) windows: [usize; 3],
    pub(in crate::relay::tests) splicing: Splicing,
    pub(in crate::relay::tests) budget: usize,
    /// None without a memory limit.
    pub(in crate::relay::tests) shortage: Option<super::shortage::PlannedShortage>,
    /// For both directions; 0 is no limit. Each message is at most half or at least twice as large.
    pub(in crate::relay::tests) limit: usize,
    pub(in crate::relay::tests) on_oversize: OnOversize,
    pub(in crate::relay::tests) mode: Mode,
    /// The peers ignore an advertised limit, but a dry run must not add one.
    pub(in crate::relay::tests) advertise: Advertise,
    /// Each rule's kind and amount; a rate is for a second.
    pub(in crate::relay::tests) rules: Vec<(QuotaKind, u64)>,
    /// When the rules are switched off and on.
    pub(in crate::relay::tests) reloads: Vec<Duration>,
    /// The sizes of the messages of the client and of the broker.
    pub(in crate::relay::tests) messages: [Vec<usize>; 2],
    /// Whether most of them are sent only after the end has begun.
    pub(in crate::relay::tests) reserves: bool,
    /// The side that sends a refused message of several MiB, and pauses within it.
    pub(in crate::relay::tests) flood: Option<usize>,
    pub(in crate::relay::tests) end: SceneEnd,
    pub(in crate::relay::tests) end_at: Duration,
    /// The `--drain-timeout` of a shutdown.
    pub(in crate::relay::tests) drain_timeout: Duration,
    /// How long another client uses up the connection limit, or else its debt holds logins; zero without one.
    pub(in crate::relay::tests) rival: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(in crate::relay::tests) enum Transport {
    Tcp,
    /// Towards both peers.
    Tls,
    WebSocket,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(in crate::relay::tests) enum Splicing {
    Works,
    NoPipe,
    Forbidden,
}

/// How the broker answers sizegate's attempts to connect.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(in crate::relay::tests) enum Dial {
    /// It refuses them for this time, as in a restart.
    WorksAfter(Duration),
    Refused,
    Unanswered,
    /// With an error that no further attempt can cure.
    Hopeless,
}

/// How the connection ends.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(in crate::relay::tests) enum SceneEnd {
    /// The client closes the connection by its protocol, after all messages have arrived.
    Calm,
    /// The client does so without waiting for that.
    ClientCloses,
    /// The client closes its socket.
    ClientExits,
    ClientResets,
    /// The client neither reads nor sends, but its host answers.
    ClientHangs,
    ClientVanishes,
    /// The client's host forgets the connection, as after a time-out on a closed window, and resets it on request.
    ClientTimesOut,
    /// The broker stops reading, as in a memory alarm, and then the client exits.
    Alarm,
    /// The client stops reading, and then the broker closes or resets its socket.
    BrokerDrops,
    BrokerExits,
    BrokerVanishes,
    /// The broker's host forgets the connection, and resets it on request.
    BrokerReboots,
    Shutdown,
}

impl Scene {
    /// The settings, with or without the rules.
    pub(in crate::relay::tests) fn settings(&self, has_rules: bool) -> Settings {
        let limit = || Limit::new(ByteSize(self.limit as u64), "--max-message-size");
        let rules = self.rules.iter().filter(|_| has_rules);
        let quotas = rules.map(|&(kind, amount)| Quota {
            kind,
            amount,
            period: Duration::from_secs(1),
            rule: kind.name().into(),
        });
        let spec = PolicySpec {
            on_oversize: self.on_oversize,
            mode: self.mode,
            quotas: quotas.collect(),
            ..PolicySpec::new(limit(), limit())
        };
        let mut settings = Settings::new(Policy::compile(&spec));
        settings.advertise = self.advertise;
        settings
    }

    /// The silence after which the broker gives a client up. These are the longest times of RabbitMQ.
    pub(in crate::relay::tests) fn broker_patience(&self) -> Duration {
        match self.protocol {
            "mqtt" => self.keep_alive * 9 / 4,
            "amqp091" => self.keep_alive * 3,
            _ => self.keep_alive * 6,
        }
    }

    pub(in crate::relay::tests) fn is_refused(&self, size: usize) -> bool {
        self.is_oversized(size) && self.mode == Mode::Enforce
    }

    pub(in crate::relay::tests) fn is_oversized(&self, size: usize) -> bool {
        self.limit > 0 && size > self.limit
    }

    /// The numbers of the permitted messages of the client (0) or the broker (1).
    pub(in crate::relay::tests) fn permitted(&self, side: usize) -> Vec<u32> {
        let numbered = (0..).zip(&self.messages[side]);
        numbered
            .filter(|(_, size)| !self.is_refused(**size))
            .map(|(number, _)| number)
            .collect()
    }

    /// Whether sizegate closes the connection because of a message.
    pub(in crate::relay::tests) fn closes(&self) -> bool {
        let mut sizes = self.messages.iter().flatten();
        self.on_oversize != OnOversize::Reject
            && !self.detaches()
            && sizes.any(|&size| self.is_refused(size))
    }

    /// Whether a refusal closes the channel or link of the message. MQTT has only the connection.
    pub(in crate::relay::tests) fn detaches(&self) -> bool {
        self.on_oversize == OnOversize::Detach && self.protocol != "mqtt"
    }

    /// Whether the client closes the connection itself, after all messages have arrived.
    pub(in crate::relay::tests) fn is_calm(&self) -> bool {
        self.end == SceneEnd::Calm && !self.closes() && self.outage().is_some()
    }

    /// How long the broker cannot be reached; none if it never can.
    pub(in crate::relay::tests) fn outage(&self) -> Option<Duration> {
        match self.dial {
            Dial::WorksAfter(outage) => Some(outage),
            Dial::Refused | Dial::Unanswered | Dial::Hopeless => None,
        }
    }

    /// This scene without a limit and without rules.
    pub(in crate::relay::tests) fn without_limits(&self) -> Self {
        Self {
            limit: 0,
            rules: Vec::new(),
            mode: Mode::Enforce,
            ..self.clone()
        }
    }

    /// How long the rules forbid the client's login.
    pub(in crate::relay::tests) fn hold(&self) -> Duration {
        self.rival * u32::from(self.mode == Mode::Enforce && !self.rules.is_empty())
    }

    pub(in crate::relay::tests) fn is_rejected(&self) -> bool {
        self.hold() > MAX_HOLD
    }

    /// Whether a rate can delay a message.
    pub(in crate::relay::tests) fn delays(&self) -> bool {
        let mut rates = self
            .rules
            .iter()
            .filter(|(kind, _)| *kind != QuotaKind::Connections);
        self.mode == Mode::Enforce && rates.any(|(_, amount)| *amount < UNREACHED)
    }
}

/// `--connect-timeout`.
pub(in crate::relay::tests) const MAX_HOLD: Duration = Duration::from_secs(4);
/// A rate that no scene reaches.
pub(super) const UNREACHED: u64 = 1 << 30;
