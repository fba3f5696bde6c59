//! Laws for whole connections: the real relay and gates between strict peers, on simulated sockets and time.
//!
//! A seed chooses the scene and replays it exactly. `SEEDS=17..18 cargo test --lib simulation` plays one, and
//! `SEEDS=0..100000` many.

mod actor;
mod network;
mod play;
mod scene;
mod shortage;
mod speakers;
mod stream;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use gate::policy::{Mode, QuotaKind};

use self::network::TCP_TIMEOUT;
use self::play::{Played, play};
use self::scene::{MAX_HOLD, Scene, SceneEnd, Transport};
use self::shortage::Shortage;
pub(super) use self::stream::{TestStream, WRITES};
use super::LINGER;

#[test]
fn every_seed_keeps_the_laws() {
    let seeds = std::env::var("SEEDS").unwrap_or_else(|_| "0..1000".into());
    let (first, end) = seeds.split_once("..").expect("SEEDS=FIRST..END");
    // In the last seed, a cut falls into an acknowledgement behind a full read-ahead, which is rare.
    let seeds = (first.parse().unwrap()..end.parse().unwrap()).chain([12_172]);
    let breaks_a_law = |scene: &Scene| catch_unwind(AssertUnwindSafe(|| check(scene))).is_err();
    let failed = seeds.map(Scene::new).filter(breaks_a_law);
    let failed: Vec<_> = failed
        .inspect(|scene| println!("{scene:?}"))
        .map(|it| it.seed)
        .take(5)
        .collect();
    assert!(failed.is_empty(), "seeds {failed:?}");
}

#[test]
fn a_shortage_of_memory_delays_or_resets_and_never_loses_in_silence() {
    let is_calm = |it: &Scene| it.end == SceneEnd::Calm && !it.closes();
    let scenes = (0..1_500).map(Scene::new).filter(is_calm);
    let mut evictions = 0;
    for scene in scenes {
        let shortage = Shortage::new(scene.seed);
        let scene = Scene {
            shortage: Some(shortage),
            rules: Vec::new(),
            rival: Duration::ZERO,
            ..scene
        };
        println!("{scene:?}");
        run(&scene, |played| {
            if played.metric("sizegate_memory_evictions_total", &[]) == 0 {
                played.only_permitted_messages_arrive_once_and_in_order();
                played.the_counts_equal_what_the_peers_saw();
            } else {
                assert!(shortage.may_evict());
                evictions += 1;
            }
            played.a_message_that_was_read_is_counted_or_reported();
            played.the_end_of_one_peer_soon_reaches_the_other();
            played.everything_is_free();
        });
    }
    assert!(evictions > 0, "no scene plays an eviction");
}

#[test]
fn a_seed_replays_exactly() {
    for scene in (0..20).map(Scene::new) {
        let [first, second] = [(); 2].map(|()| {
            run(&scene, |it| {
                (it.seen(), it.over.map(|over| over - it.start))
            })
        });
        assert_eq!(first, second, "{scene:?}");
    }
}

fn check(scene: &Scene) {
    if scene.is_turned_away() {
        return run(scene, |played| {
            played.a_client_that_is_held_too_long_is_closed();
            played.everything_is_free();
        });
    }
    let seen = run(scene, |played| {
        played.a_client_is_held_as_long_as_its_rules_demand();
        played.only_permitted_messages_arrive_once_and_in_order();
        played.no_message_is_lost_in_silence();
        played.the_counts_equal_what_the_peers_saw();
        played.a_message_that_was_read_is_counted_or_reported();
        played.a_rate_is_kept_while_its_client_stays();
        played.a_rate_charges_what_has_passed_and_warns_only_of_a_loss();
        played.the_end_of_one_peer_soon_reaches_the_other();
        played.a_silent_client_stays_until_its_broker_gives_it_up();
        played.everything_is_free();
        played.seen()
    });
    // A dry run, and a rule that is not reached, change nothing that a peer can see.
    let is_idle = !scene.rules.is_empty() && !scene.delays() && scene.hold().is_zero();
    if is_idle && scene.end == SceneEnd::Calm && !scene.closes() {
        let without_rules = Scene {
            rules: Vec::new(),
            ..scene.clone()
        };
        assert_eq!(
            seen,
            run(&without_rules, |played| played.seen()),
            "an idle rule has an effect"
        );
    }
}

fn run<T>(scene: &Scene, judge: impl FnOnce(&Played<'_>) -> T) -> T {
    let mut builder = tokio::runtime::Builder::new_current_thread();
    let runtime = builder.enable_time().start_paused(true).build().unwrap();
    judge(&runtime.block_on(play(scene)))
}

impl Played<'_> {
    /// The messages that each actor has received, and whether it closed its socket soon after the end began.
    fn seen(&self) -> [(Vec<u32>, bool); 2] {
        let is_prompt = |at| self.end.is_some_and(|end| at < end + SLACK);
        self.actors
            .each_ref()
            .map(|it| (it.speaker.received(), it.closed.is_some_and(is_prompt)))
    }

    /// The sum of all series of a metric with these labels.
    fn metric(&self, name: &str, labels: &[&str]) -> usize {
        let series = self
            .metrics
            .lines()
            .filter(|it| it.starts_with(name) && labels.iter().all(|label| it.contains(label)));
        series
            .map(|it| it.rsplit(' ').next().unwrap().parse::<usize>().unwrap())
            .sum()
    }

    fn a_client_is_held_as_long_as_its_rules_demand(&self) {
        let due = self.start + self.scene.hold();
        if self.end.is_none_or(|end| end > due + SLACK) || self.scene.end == SceneEnd::Calm {
            assert!(self.admitted.is_some_and(|it| it < due + SLACK), "late");
        }
        // A shutdown also ends the other client.
        let earliest = due.min(
            self.end
                .filter(|_| self.scene.end == SceneEnd::Shutdown)
                .unwrap_or(due),
        );
        assert!(self.admitted.is_none_or(|it| it >= earliest), "early");
    }

    /// Only AMQP 0-9-1 clients are sent a close.
    fn a_client_that_is_held_too_long_is_closed(&self) {
        let [client, _] = &self.actors;
        let held = client.closed.unwrap() - self.start;
        assert!((MAX_HOLD..MAX_HOLD + SLACK).contains(&held), "{held:?}");
        assert_eq!(client.speaker.is_closed(), self.scene.protocol == "amqp091");
        assert_eq!(self.admitted, None);
        assert_eq!(self.metric("sizegate_throttled_total", &["\"closed\""]), 1);
    }

    fn only_permitted_messages_arrive_once_and_in_order(&self) {
        for (from, receiver) in self.actors.iter().rev().enumerate() {
            let (received, permitted) = (receiver.speaker.received(), self.scene.permitted(from));
            assert!(
                permitted.starts_with(&received),
                "{received:?} of {permitted:?} from side {from}"
            );
            if self.scene.end == SceneEnd::Calm && !self.scene.closes() {
                assert_eq!(received, permitted, "from side {from}");
            }
        }
    }

    /// A peer that stays and reads gets every permitted message that has reached sizegate whole.
    fn no_message_is_lost_in_silence(&self) {
        use SceneEnd::*;
        let arrived = |from: usize| self.sockets[from].with(|it| it.arrived);
        let (from, arrived, must_arrive) = match self.scene.end {
            _ if self.scene.closes() => return self.a_close_waits_for_earlier_messages(),
            ClientCloses | ClientExits | ClientResets | ClientVanishes | ClientTimesOut
            | ClientHangs => (0, arrived(0), true),
            Shutdown => (0, self.arrived_before_end, self.was_behind),
            Alarm => (0, arrived(0), false),
            BrokerExits => (1, arrived(1), true),
            Calm | BrokerDrops => return,
        };
        let whole = self.actors[from].sent_within(arrived);
        let due = self
            .scene
            .permitted(from)
            .iter()
            .filter(|it| (**it as usize) < whole)
            .count();
        let receiver = &self.actors[1 - from];
        let received = receiver.speaker.received().len();
        assert!(
            received >= due || !must_arrive && self.has_lost(from),
            "{received} of {due} messages from side {from} have arrived"
        );
    }

    fn a_close_waits_for_earlier_messages(&self) {
        let is_permitted = |size: &&usize| !self.scene.is_refused(**size);
        let [own, deliveries] = &self.scene.messages;
        if self.scene.end == SceneEnd::Calm && deliveries.iter().all(|it| is_permitted(&it)) {
            let earlier = own.iter().take_while(is_permitted).count();
            assert!(self.actors[1].speaker.received().len() >= earlier);
        }
    }

    /// The messages of a side that were counted as forwarded, and as refused.
    fn counted(&self, from: usize) -> [usize; 2] {
        let count = |verdict| self.metric("sizegate_messages_total", &[DIRECTIONS[from], verdict]);
        [count("allowed") + count("would-deny"), count("denied")]
    }

    fn has_lost(&self, from: usize) -> bool {
        self.metric("sizegate_lost_bytes_total", &[DIRECTIONS[from]]) > 0
    }

    fn the_counts_equal_what_the_peers_saw(&self) {
        use SceneEnd::*;
        for from in [0, 1] {
            let [passed, denied] = self.counted(from);
            let received = self.actors[1 - from].speaker.received().len();
            assert!(passed >= received, "{passed} counted, {received} received");
            assert!(passed + denied <= self.scene.messages[from].len());
            match (self.scene.end, from) {
                _ if self.scene.closes() => {}
                (Calm, _) => assert_eq!(
                    [passed, passed + denied],
                    [received, self.scene.messages[from].len()]
                ),
                // The receiver leaves with unread messages.
                (Alarm | BrokerDrops | BrokerExits, 0) => {}
                // A dry run counts an excess at its head, and that message may have been cut off.
                (_, 0) | (BrokerExits, _) => assert!(
                    passed <= received + usize::from(self.scene.mode == Mode::DryRun),
                    "{passed} counted, {received} received"
                ),
                _ => {}
            }
        }
    }

    /// Whatever ends the connection. TLS and WebSocket read bytes before the relay takes them.
    fn a_message_that_was_read_is_counted_or_reported(&self) {
        let scene = self.scene;
        for from in [0, 1] {
            let read = self.sockets[from].with(|it| it.arrived - it.unread.len() as u64);
            let (whole, counted) = (self.actors[from].sent_within(read), self.counted(from));
            let is_known = whole <= counted.iter().sum() || self.has_lost(from);
            assert!(
                is_known || scene.transport != Transport::Tcp,
                "{counted:?} of {whole} messages from side {from} are counted"
            );
        }
        // The answer to sizegate's own close is no loss.
        let is_idle = scene.keep_alive.is_zero() && scene.messages.iter().all(Vec::is_empty);
        if is_idle && scene.end == SceneEnd::Shutdown && scene.end_at > scene.rival + SLACK / 10 {
            assert!(!self.has_lost(0) && !self.has_lost(1), "a false loss");
        }
    }

    fn a_rate_is_kept_while_its_client_stays(&self) {
        let scene = self.scene;
        let Some(end) = self
            .end
            .filter(|_| scene.mode == Mode::Enforce && scene.reloads.is_empty() && !scene.closes())
        else {
            return;
        };
        // A message is charged after it has passed.
        let passed = &scene.permitted(0)[..self.received_before_end.saturating_sub(1)];
        for &(kind, amount) in &scene.rules {
            let used = match kind {
                QuotaKind::Connections => 0,
                QuotaKind::Messages => passed.len(),
                QuotaKind::Bytes => passed
                    .iter()
                    .map(|it| scene.messages[0][*it as usize])
                    .sum(),
            };
            let allowed = amount as f64 * (1.0 + (end - self.start).as_secs_f64());
            assert!(used as f64 <= allowed, "{used} of {allowed} for {kind:?}");
        }
    }

    /// No scene has more than two minutes' worth, so all of a backlog becomes debt.
    fn a_rate_charges_what_has_passed_and_warns_only_of_a_loss(&self) {
        let (scene, received) = (self.scene, self.actors[1].speaker.received());
        if scene.mode == Mode::DryRun || !scene.reloads.is_empty() || scene.closes() {
            return;
        }
        let time = |messages: usize, bytes: usize| {
            let times = scene.rules.iter().map(|&(kind, amount)| match kind {
                QuotaKind::Connections => Duration::ZERO,
                QuotaKind::Messages => Duration::from_secs(messages as u64) / amount as u32,
                QuotaKind::Bytes => Duration::from_secs(bytes as u64) / amount as u32,
            });
            times.max().unwrap_or_default()
        };
        let sizes = received.iter().map(|it| scene.messages[0][*it as usize]);
        let least = self.start + time(received.len(), sizes.sum());
        let passed = self.metric("sizegate_messages_total", &["\"send\"", "allowed"]);
        let carried = self.metric("sizegate_forwarded_bytes_total", &["\"send\""]);
        let lost = self.metric("sizegate_lost_bytes_total", &["\"send\""]);
        // A last message that was cut off is charged, although it does not count as allowed.
        let begun = (passed + 1).min(scene.permitted(0).len());
        let most = self.over.unwrap() + time(begun, carried + lost);
        let full_at = self.shared.client_counts.usage.full_at();
        assert!(
            least <= full_at + SLACK / 100 && full_at <= most,
            "charged {:?}",
            full_at - self.start
        );
        if scene.end == SceneEnd::Calm
            || self.metric("sizegate_throttled_total", &["\"full\""]) + lost == 0
        {
            assert_eq!(
                self.metric("sizegate_throttled_total", &["ended-delayed"]),
                0
            );
        }
    }

    /// The times are those in the manual.
    fn the_end_of_one_peer_soon_reaches_the_other(&self) {
        let (scene, over) = (self.scene, self.over.expect("the relay has ended"));
        let [client, broker] = self
            .sockets
            .each_ref()
            .map(|it| it.with(|it| (it.fin, it.reset, it.last_read)));
        let is_alarm = scene.end == SceneEnd::Alarm;
        // A blocked broker sees no FIN, and sees the reset after it only with its next heartbeat.
        let heartbeat = scene.keep_alive * u32::from(is_alarm && client.0.is_some()) / 2;
        let signs = [
            client.0.filter(|_| !is_alarm),
            client.1.map(|it| it + heartbeat),
            broker.0,
            broker.1,
        ];
        let silence = (client.2)
            .filter(|_| !scene.keep_alive.is_zero() && !is_alarm && !scene.delays())
            .map(|it| it + scene.broker_patience() + scene.keep_alive);
        let shutdown = self.end.filter(|_| scene.end == SceneEnd::Shutdown);
        let known = signs.into_iter().chain([silence, shutdown]).flatten().min();
        if let Some(known) = known {
            assert!(
                over <= known + LINGER + 2 * SLACK,
                "the relay ends {:?} late",
                over - known
            );
        }
        // A delayed client may be silent because it waits for an answer, so it stays until its backlog has passed.
        if let (SceneEnd::ClientVanishes | SceneEnd::ClientTimesOut, Some(end), false) =
            (scene.end, self.end, scene.delays())
        {
            assert!(
                over <= end + TCP_TIMEOUT + LINGER + SLACK,
                "a vanished client stays"
            );
        }
        // A rate does not keep a client alive that has left.
        if let (Some(left), Some(closed), false) =
            (client.0.or(client.1), self.actors[1].closed, is_alarm)
        {
            assert!(
                closed <= left + 2 * SLACK,
                "the broker learns of it {:?} late",
                closed - left
            );
        }
        // Nor one that has asked to leave, if its request fits into the read-ahead.
        if let (SceneEnd::ClientCloses, Some(end), 1_000_000..) =
            (scene.end, self.end, scene.budget)
        {
            let closed = self.actors[1].closed.unwrap_or(end);
            assert!(
                closed <= end + scene.hold() + 2 * SLACK,
                "a close takes {:?}",
                closed - end
            );
        }
        let is_dialled = self.is_dialled.load(Relaxed);
        assert!(
            self.actors[1].closed.is_some() || !is_dialled,
            "the broker never learns of the end"
        );
    }

    fn a_silent_client_stays_until_its_broker_gives_it_up(&self) {
        let (scene, broker) = (self.scene, &self.actors[1]);
        if scene.end == SceneEnd::ClientHangs && !scene.closes() && !broker.speaker.is_greeting() {
            let silence = self.over.expect("the relay has ended") - self.end.expect("an end");
            // The client's last heartbeat was up to one period before it hung.
            assert!(
                silence + scene.keep_alive >= scene.broker_patience(),
                "cut after {silence:?}"
            );
        }
    }

    fn everything_is_free(&self) {
        assert_eq!(self.shared.memory().budget().used(), 0);
        assert!(self.shared.client_counts.usage.has_no_places());
        assert!(self.sockets.iter().all(|it| it.with(|it| it.is_closed)));
        assert_eq!(
            self.metric("sizegate_connections_closed_total", &["\"panic\""]),
            0
        );
        assert_eq!(self.metric("sizegate_connections_active", &[]), 0);
    }
}

const DIRECTIONS: [&str; 2] = ["\"send\"", "\"receive\""];

/// The time in which sizegate notices that a peer has hung up, and a little more for the actors.
const SLACK: Duration = Duration::from_millis(1_500);
