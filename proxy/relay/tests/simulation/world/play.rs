//! Plays a scene: the real relay and gate between two actors, on simulated sockets and simulated time.
//!
//! The laws about waking are checked here, at every step. All others are checked on the [`Played`] result.

use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::task::{Context, Wake, Waker};
use std::time::Duration;

use peers::Side::{Broker, Client};
use policy::QuotaKind;
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tokio::task::coop::unconstrained;
use tokio::time::{Instant, sleep, timeout};

use super::actor::Actor;
use super::dial::BrokerPort;
use super::dice::Dice;
use super::director::Director;
use super::network::SimSocket;
use super::scene::{MAX_HOLD, Scene};
use super::transports::streams;
use crate::relay::Relay;
use crate::relay::tests::harness::runner::relay;
use crate::relay::tests::quota::rates::tenant;
use crate::relay::tests::simulation::laws::coverage::Cases;
use crate::relay::tests::simulation::laws::figures::Figures;
use crate::relay::tests::{Setting, with_memory};
use crate::services::memory::Memory;
use crate::services::memory::tests::take_permits;

/// A scene and its results. Arrays have the client's entry first.
pub(in crate::relay::tests) struct Played<'a> {
    pub(in crate::relay::tests) scene: &'a Scene,
    pub(in crate::relay::tests) shared: Arc<Relay>,
    pub(in crate::relay::tests) actors: [Actor; 2],
    /// The relay's sockets.
    pub(in crate::relay::tests) sockets: [SimSocket; 2],
    pub(in crate::relay::tests) start: Instant,
    pub(in crate::relay::tests) director: Director<'a>,
    /// When the relay's task ended.
    pub(in crate::relay::tests) over: Option<Instant>,
    pub(in crate::relay::tests) port: Arc<BrokerPort>,
    /// The metrics at the end.
    pub(in crate::relay::tests) figures: Figures,
    /// The paths that the relay has taken, and the laws that have applied.
    pub(in crate::relay::tests) cases: Cases,
}

pub(in crate::relay::tests) async fn play(scene: &Scene) -> Played<'_> {
    let [client_window, own_window, broker_window] = scene.windows;
    let [client, near_client] = SimSocket::pair([client_window, own_window]);
    let [near_broker, broker] = SimSocket::pair([own_window, broker_window]);
    let (client_io, to_client) = streams(scene, Client, &client, &near_client).await;
    let (broker_io, to_broker) = streams(scene, Broker, &broker, &near_broker).await;
    near_client.with(|it| it.round_trip = Duration::from_millis(scene.seed % 2));
    // Without `--tcp-keepalive`, a vanished device with a Keep Alive of 0 stays, as it would at its broker.
    let is_device = scene.protocol == "mqtt" && scene.keep_alive.is_zero();
    near_client.with(|it| it.has_keepalive = is_device);
    let memory = match scene.shortage {
        Some(shortage) => shortage.memory(scene.budget),
        None => Memory::unlimited(Some(scene.budget)),
    };
    // During a shortage, a TLS client has to ask for the last permit, or to wait until the shortage is over.
    let free_permits = usize::from(!scene.seed.is_multiple_of(4));
    let _taken = scene.shortage.map(|_| take_permits(&memory, free_permits));
    let mut shared = with_memory(Setting::default().shared(), memory);
    Arc::get_mut(&mut shared).unwrap().flags.connect_timeout = MAX_HOLD;
    shared.settings().replace(scene.settings(true));
    let rival = rival(scene, &shared).await;
    let mut played = Played {
        scene,
        shared: Arc::clone(&shared),
        actors: [
            Actor::new(scene, Client, client, client_io),
            Actor::new(scene, Broker, broker, broker_io),
        ],
        sockets: [near_client, near_broker],
        start: Instant::now(),
        director: Director::new(scene),
        over: None,
        port: Arc::new(BrokerPort::new(scene.dial, to_broker)),
        figures: Figures::default(),
        cases: Cases::default(),
    };
    let port = Arc::clone(&played.port);
    let task = async move { relay(&shared, to_client, || port.connect()).await };
    played.run(pin!(unconstrained(task))).await;
    rival.await.unwrap();
    played.figures = Figures::of(&played.shared.services);
    played.port.close();
    played
}

/// Connects the scene's other client, and returns the task that ends it.
async fn rival(scene: &Scene, shared: &Arc<Relay>) -> JoinHandle<()> {
    if scene.rival.is_zero() {
        return tokio::spawn(async {});
    }
    let (bench, broker) = tenant(shared).await;
    if !matches!(scene.rules[..], [(QuotaKind::Connections, _), ..]) {
        shared.services.quotas.hold_logins(scene.rival);
    }
    let stays = sleep(scene.rival);
    tokio::spawn(async move {
        stays.await;
        drop((bench.client, broker));
        bench.relay.await.unwrap();
    })
}

impl Played<'_> {
    async fn run(&mut self, mut task: Pin<&mut impl Future<Output = ()>>) {
        let (alarm, mut dice) = (Arc::new(TaskAlarm::default()), Dice(!self.scene.seed));
        let waker = Waker::from(Arc::clone(&alarm));
        let mut poll = || {
            task.as_mut()
                .poll(&mut Context::from_waker(&waker))
                .is_ready()
        };
        let (mut reloads, mut pause) = (0, MILLISECOND);
        waker.wake_by_ref();
        while self.over.is_none_or(|over| over.elapsed() < AFTERMATH) {
            assert!(
                self.start.elapsed() < LONGEST_SCENE,
                "the connection never ends"
            );
            let due = self
                .scene
                .reloads
                .iter()
                .filter(|at| **at <= self.start.elapsed());
            if reloads < due.count() {
                reloads += 1;
                self.shared
                    .settings()
                    .replace(self.scene.settings(reloads % 2 == 0));
                self.shared
                    .services
                    .lifecycle
                    .notify_connections()
                    .wake_all();
            }
            self.director
                .direct(&mut self.actors, &self.sockets, &self.shared);
            let mut is_busy = false;
            for (actor, socket) in self.actors.iter_mut().zip(&self.sockets) {
                is_busy |= actor.act() | socket.carry(dice.pick(&[3, 900, usize::MAX, usize::MAX]));
            }
            let mut polls = 0;
            while self.over.is_none() && alarm.is_woken.swap(false, Relaxed) {
                polls += 1;
                assert!(polls < 10, "the task wakes itself without end");
                self.over = poll().then(Instant::now);
                if self.over.is_none() && self.shared.memory().emergency().is_some() {
                    // A task wakes itself until the emergency is over, and moves no byte meanwhile.
                    let carried = self.carried();
                    sleep(10 * MILLISECOND).await;
                    polls = 0;
                    if self.shared.memory().emergency().is_some() {
                        assert!(!poll() && self.carried() == carried, "work in an emergency");
                    }
                }
            }
            // A held client is not woken for its login, but asks again after 50 ms.
            let since_hold = self.start.elapsed().checked_sub(self.scene.hold());
            let may_ask = !self.scene.hold().is_zero() && since_hold.is_some_and(|it| it <= RETRY);
            // Nor does the end of a shortage wake a task: a rest ends with its timer.
            if self.over.is_none() && !may_ask && self.scene.shortage.is_none() {
                let calls = self.calls();
                assert!(!poll() && self.calls() == calls, "a wake-up was lost");
            }
            if self.over.is_none() {
                self.check_batches();
            }
            let has_unsent = self
                .sockets
                .iter()
                .any(|it| it.with(|it| !it.unsent.is_empty()));
            pause = match is_busy || polls > 0 && has_unsent {
                true => MILLISECOND,
                false => MAX_PAUSE.min(2 * pause),
            };
            if self.over.is_some() && self.actors.iter().all(|it| it.closed.is_some()) {
                return;
            }
            // Time passes only while the task sleeps, so a busy loop would not show here.
            assert!(
                !alarm.is_woken.load(Relaxed) || self.over.is_some(),
                "the task does not sleep"
            );
            let _ = timeout(pause, alarm.rung()).await;
        }
    }

    /// While bytes gather in a socket, a sender that has slowed down would not be read.
    fn check_batches(&self) {
        for socket in &self.sockets {
            let (low_mark, since) = socket.with(|it| (it.low_mark, it.last_read.max(it.batched)));
            let waited = since.filter(|_| low_mark > 1).map(|it| it.elapsed());
            assert!(
                waited.is_none_or(|it| it < MAX_BATCH_WAIT),
                "a batch is awaited for {waited:?}"
            );
        }
    }

    /// The bytes that wait in the relay's sockets.
    fn carried(&self) -> [(usize, usize); 2] {
        let sockets = self.sockets.each_ref();
        sockets.map(|it| it.with(|it| (it.unread.len(), it.unsent.len())))
    }

    fn calls(&self) -> u64 {
        self.sockets.iter().map(|it| it.with(|it| it.calls)).sum()
    }
}

/// The waker of the relay's task.
#[derive(Default)]
struct TaskAlarm {
    is_woken: AtomicBool,
    bell: Notify,
}

impl TaskAlarm {
    async fn rung(&self) {
        self.bell.notified().await;
    }
}

impl Wake for TaskAlarm {
    fn wake(self: Arc<Self>) {
        self.is_woken.store(true, Relaxed);
        self.bell.notify_waiters();
    }
}

const MILLISECOND: Duration = Duration::from_millis(1);
/// The longest time between two steps of the actors.
const MAX_PAUSE: Duration = Duration::from_millis(250);
const RETRY: Duration = Duration::from_millis(52);
/// How long the actors continue after the relay has ended.
const AFTERMATH: Duration = Duration::from_secs(5);
const LONGEST_SCENE: Duration = Duration::from_secs(200);
/// Twice the time that the relay allows itself.
const MAX_BATCH_WAIT: Duration = Duration::from_millis(40);
