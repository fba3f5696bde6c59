//! What a seed chooses.

use std::time::Duration;

use gate::policy::{ByteSize, Limit, Mode, OnOversize, Policy, Quota, QuotaKind, Quotas};
use gate::protocols::Settings;

/// Everything about a connection that is fixed before it begins.
#[derive(Clone, Debug)]
pub(super) struct Scene {
    pub(super) seed: u64,
    pub(super) protocol: &'static str,
    pub(super) transport: Transport,
    /// In AMQP, any value above 0 means acknowledgements.
    pub(super) qos: u8,
    /// Zero if the peers agree on none.
    pub(super) keep_alive: Duration,
    /// The windows of the client, the relay and the broker.
    pub(super) windows: [usize; 3],
    pub(super) splicing: Splicing,
    pub(super) budget: usize,
    /// None without a memory limit.
    pub(super) shortage: Option<super::shortage::Shortage>,
    /// For both directions. Each message is at most half or at least twice as large.
    pub(super) limit: usize,
    pub(super) on_oversize: OnOversize,
    pub(super) mode: Mode,
    /// Each rule's kind and amount; a rate is for a second.
    pub(super) rules: Vec<(QuotaKind, u64)>,
    /// When the rules are switched off and on.
    pub(super) reloads: Vec<Duration>,
    /// The sizes of the messages of the client and of the broker.
    pub(super) messages: [Vec<usize>; 2],
    /// Whether most of them are sent only after the end has begun.
    pub(super) reserves: bool,
    pub(super) end: SceneEnd,
    pub(super) end_at: Duration,
    /// How long another client uses up the connection limit, or else its debt holds logins; zero without one.
    pub(super) rival: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Transport {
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

/// How the connection ends.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum SceneEnd {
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
    Shutdown,
}

impl Scene {
    pub(super) fn new(seed: u64) -> Self {
        use SceneEnd::*;
        let mut dice = Dice(seed);
        let protocol = dice.pick(&["mqtt", "mqtt", "amqp091", "amqp10"]);
        let largest = if protocol == "mqtt" { 150_000 } else { 20_000 };
        let limit = dice.pick(&[1_000, largest / 3, 3 * largest]);
        let messages = [(); 2].map(|()| {
            let count = dice.pick(&[0, 3, 12, 40]);
            let most = dice.pick(&[100, 3_000, largest.min(500_000 / count.max(1))]);
            let sizes = (0..count).map(|_| dice.pick(&[100, most, most]));
            let sizes: Vec<_> = sizes.collect();
            let size = |most| match 20 + dice.below(most) {
                size if size < limit / 2 => size,
                size => size.max(2 * limit),
            };
            sizes.into_iter().map(size).collect()
        });
        let rules = [
            (QuotaKind::Connections, 1),
            (QuotaKind::Messages, dice.pick(&[2, 10, UNREACHED])),
            (QuotaKind::Bytes, dice.pick(&[20_000, 100_000, UNREACHED])),
        ];
        let end = dice.pick(&[
            Calm,
            Calm,
            ClientCloses,
            ClientExits,
            ClientResets,
            ClientHangs,
            ClientVanishes,
            ClientTimesOut,
            Alarm,
            BrokerDrops,
            BrokerExits,
            Shutdown,
        ]);
        // Without heartbeats, a broker itself would never notice these ends.
        let needs_heartbeats = matches!(end, ClientHangs | Alarm);
        let mut scene = Self {
            seed,
            protocol,
            transport: dice.pick(&[
                Transport::Tcp,
                Transport::Tcp,
                Transport::Tls,
                Transport::WebSocket,
            ]),
            qos: dice.pick(&[0, 0, 1, 2]),
            keep_alive: Duration::from_secs(dice.pick(&[4, 4 * u64::from(needs_heartbeats)])),
            windows: [(); 3].map(|()| dice.pick(&[1_500, 8_000, 64_000])),
            splicing: dice.pick(&[
                Splicing::Works,
                Splicing::Works,
                Splicing::NoPipe,
                Splicing::Forbidden,
            ]),
            budget: dice.pick(&[0, 200_000, 24 << 20]),
            shortage: None,
            limit,
            on_oversize: dice.pick(&[OnOversize::Reject, OnOversize::Reject, OnOversize::Close]),
            mode: dice.pick(&[Mode::Enforce, Mode::Enforce, Mode::Enforce, Mode::DryRun]),
            rules: rules.into_iter().filter(|_| dice.below(5) < 2).collect(),
            reloads: (0..dice.pick(&[0, 0, 1, 2])).map(|_| dice.time()).collect(),
            messages,
            reserves: matches!(end, ClientHangs | ClientVanishes | Alarm | BrokerDrops)
                && dice.below(4) > 0,
            end,
            end_at: dice.time(),
            rival: Duration::ZERO,
        };
        // These ends need a backlog, and few random scenes have one.
        if matches!(end, ClientCloses | ClientTimesOut) && dice.below(2) == 0 {
            (scene.rules, scene.mode) = (vec![(QuotaKind::Messages, 2)], Mode::Enforce);
            (scene.messages, scene.limit) = ([vec![3_000; 40], vec![100; 3]], 60_000);
            scene.reloads.clear();
            scene.budget = if end == ClientCloses { 24 << 20 } else { 0 };
        }
        if scene.reloads.is_empty() {
            scene.rival = Duration::from_millis(dice.pick(&[0, 0, 0, 0, 200, 2_000, 9_000]));
        }
        if scene.is_turned_away() {
            scene.end_at = 2 * scene.rival;
        }
        scene
    }

    /// The settings, with or without the rules.
    pub(super) fn settings(&self, has_rules: bool) -> Settings {
        let limit = || Limit::new(ByteSize(self.limit as u64), "--max-message-size");
        let rules = self.rules.iter().filter(|_| has_rules);
        let quotas = rules.map(|&(kind, amount)| Quota {
            kind,
            selectors: Vec::new(),
            amount,
            period: Duration::from_secs(1),
            rule: kind.name().into(),
        });
        let policy = Policy::new(limit(), limit(), self.on_oversize, self.mode);
        Settings::new(policy.with_quotas(Quotas::new(quotas.collect(), &[])))
    }

    /// The silence after which the broker gives a client up. These are the longest times of RabbitMQ.
    pub(super) fn broker_patience(&self) -> Duration {
        match self.protocol {
            "mqtt" => self.keep_alive * 9 / 4,
            "amqp091" => self.keep_alive * 3,
            _ => self.keep_alive * 6,
        }
    }

    pub(super) fn is_refused(&self, size: usize) -> bool {
        size > self.limit && self.mode == Mode::Enforce
    }

    /// The numbers of the permitted messages of the client (0) or the broker (1).
    pub(super) fn permitted(&self, side: usize) -> Vec<u32> {
        let numbered = (0..).zip(&self.messages[side]);
        numbered
            .filter(|(_, size)| !self.is_refused(**size))
            .map(|(number, _)| number)
            .collect()
    }

    /// Whether sizegate closes the connection because of a message.
    pub(super) fn closes(&self) -> bool {
        let mut sizes = self.messages.iter().flatten();
        self.on_oversize == OnOversize::Close && sizes.any(|&size| self.is_refused(size))
    }

    /// How long the rules forbid the client's login.
    pub(super) fn hold(&self) -> Duration {
        self.rival * u32::from(self.mode == Mode::Enforce && !self.rules.is_empty())
    }

    pub(super) fn is_turned_away(&self) -> bool {
        self.hold() > MAX_HOLD
    }

    /// Whether a rate can delay a message.
    pub(super) fn delays(&self) -> bool {
        let mut rates = self
            .rules
            .iter()
            .filter(|(kind, _)| *kind != QuotaKind::Connections);
        self.mode == Mode::Enforce && rates.any(|(_, amount)| *amount < UNREACHED)
    }
}

/// Random numbers that depend only on their seed (SplitMix64).
pub(super) struct Dice(pub(super) u64);

impl Dice {
    pub(super) fn below(&mut self, end: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mixed = [
            (30, 0xBF58_476D_1CE4_E5B9),
            (27, 0x94D0_49BB_1331_11EB),
            (31, 1),
        ]
        .into_iter()
        .fold(self.0, |it, (shift, factor)| {
            (it ^ it >> shift).wrapping_mul(factor)
        });
        (mixed % end as u64) as usize
    }

    pub(super) fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())]
    }

    fn time(&mut self) -> Duration {
        let most = self.pick(&[40, 300, 4_000]);
        Duration::from_millis(self.below(most) as u64)
    }
}

/// `--connect-timeout`.
pub(super) const MAX_HOLD: Duration = Duration::from_secs(4);
/// A rate that no scene reaches.
const UNREACHED: u64 = 1 << 30;
