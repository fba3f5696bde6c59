//! Plays a scene: the real relay and gate between two actors, on simulated sockets and simulated time.
//!
//! The laws about waking are checked here, at every step. All others are checked on the [`Played`] result.

use std::pin::{Pin, pin};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use gate::policy::QuotaKind;
use gate::protocols::Opening;
use peers::Side::{Broker, Client};
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tokio::task::coop::unconstrained;
use tokio::time::{Instant, sleep, timeout};
use tokio_rustls::{TlsAcceptor, TlsConnector};

use super::super::rates::tenant;
use super::super::relay::relay;
use super::super::tls::CONFIGS;
use super::super::{HANDSHAKE, Setting};
use super::actor::Actor;
use super::network::{SimSocket, TCP_TIMEOUT};
use super::scene::{Dice, MAX_HOLD, Scene, SceneEnd, Transport};
use super::stream::{Io, TestStream};
use crate::memory::Memory;
use crate::relay::handshake::Handshake;
use crate::relay::record::ConnectionRecord;
use crate::relay::{BrokerConnection, ClientCounts, RelayContext};
use crate::transport::{TlsSocket, WebSocket};

/// A scene and its results. Arrays have the client's entry first.
pub(super) struct Played<'a> {
    pub(super) scene: &'a Scene,
    pub(super) shared: Arc<RelayContext>,
    pub(super) actors: [Actor; 2],
    /// The relay's sockets.
    pub(super) sockets: [SimSocket; 2],
    pub(super) start: Instant,
    /// When the broker had the client's login.
    pub(super) admitted: Option<Instant>,
    /// When the end of the scene began.
    pub(super) end: Option<Instant>,
    /// When the relay's task ended.
    pub(super) over: Option<Instant>,
    /// The messages that the broker had when the end began.
    pub(super) received_before_end: usize,
    /// The client's bytes that had reached the relay's socket then.
    pub(super) arrived_before_end: u64,
    /// Whether a rate had delayed it by then.
    pub(super) was_behind: bool,
    pub(super) is_dialled: Arc<AtomicBool>,
    /// The metrics at the end.
    pub(super) metrics: String,
}

pub(super) async fn play(scene: &Scene) -> Played<'_> {
    let [client_window, own_window, broker_window] = scene.windows;
    let [client, near_client] = SimSocket::pair([client_window, own_window]);
    let [near_broker, broker] = SimSocket::pair([own_window, broker_window]);
    let (client_io, to_client) = streams(scene, Client, &client, &near_client).await;
    let (broker_io, to_broker) = streams(scene, Broker, &broker, &near_broker).await;
    near_client.with(|it| it.round_trip = Duration::from_millis(scene.seed % 2));
    let memory = match scene.shortage {
        Some(shortage) => shortage.memory(scene.budget),
        None => Memory::unlimited(Some(scene.budget)),
    };
    let shared = Arc::new(RelayContext {
        connect_timeout: MAX_HOLD,
        client_counts: Arc::new(ClientCounts::within(memory)),
        ..Arc::into_inner(Setting::default().shared()).unwrap()
    });
    shared.settings.replace(scene.settings(true));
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
        admitted: None,
        end: None,
        over: None,
        received_before_end: 0,
        arrived_before_end: 0,
        was_behind: false,
        is_dialled: Arc::default(),
        metrics: String::new(),
    };
    let is_dialled = Arc::clone(&played.is_dialled);
    let task = async move {
        let broker = Mutex::new(Some(to_broker));
        let dial = || {
            is_dialled.store(true, Relaxed);
            let broker = broker
                .lock()
                .unwrap()
                .take()
                .expect("one connection is needed");
            std::future::ready(Ok(BrokerConnection {
                broker,
                entry: None,
            }))
        };
        let peer = ([127, 0, 0, 1], 1).into();
        let record = ConnectionRecord::new(&shared.metrics, 2, peer);
        let settings = shared.settings();
        let opening = Opening {
            settings: &settings,
            peer: peer.ip(),
            server_name: None,
            subject: None,
        };
        let handshake = Handshake::until(Instant::now() + HANDSHAKE, None);
        relay(&shared, to_client, dial, record, &opening, handshake).await;
    };
    played.run(pin!(unconstrained(task))).await;
    rival.await.unwrap();
    played.metrics = played.shared.metrics.render();
    played
}

/// Connects the scene's other client, and returns the task that ends it.
async fn rival(scene: &Scene, shared: &Arc<RelayContext>) -> JoinHandle<()> {
    if scene.rival.is_zero() {
        return tokio::spawn(async {});
    }
    let (bench, broker) = tenant(shared).await;
    if !matches!(scene.rules[..], [(QuotaKind::Connections, _), ..]) {
        shared.client_counts.usage.hold_logins(scene.rival);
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
                    .settings
                    .replace(self.scene.settings(reloads % 2 == 0));
                self.shared.lifecycle.notify_connections();
            }
            self.direct();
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
            // The end of a shortage wakes nobody either: a rest ends with its timer.
            if self.over.is_none() && !may_ask && self.scene.shortage.is_none() {
                let calls = self.calls();
                assert!(!poll() && self.calls() == calls, "a wake-up was lost");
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

    /// The bytes that wait in the relay's sockets.
    fn carried(&self) -> [(usize, usize); 2] {
        let sockets = self.sockets.each_ref();
        sockets.map(|it| it.with(|it| (it.unread.len(), it.unsent.len())))
    }

    fn calls(&self) -> u64 {
        self.sockets.iter().map(|it| it.with(|it| it.calls)).sum()
    }

    /// Does what the scene has planned for this time, and what a broker does on its own.
    fn direct(&mut self) {
        use SceneEnd::*;
        let (scene, now) = (self.scene, Instant::now());
        let [client, broker] = &mut self.actors;
        if !broker.speaker.is_greeting() {
            self.admitted.get_or_insert(now);
        }
        let patience = scene.broker_patience();
        if !patience.is_zero() && broker.reads && now > broker.last_heard + patience {
            broker.close();
        }
        if broker.speaker.is_greeting() && broker.reads && now > self.start + HANDSHAKE {
            broker.close();
        }
        if let Some(end) = self.end {
            match scene.end {
                Alarm if now > end + TCP_TIMEOUT && !broker.reads => {
                    (broker.reads, broker.last_heard) = (true, now)
                }
                Alarm if now > end + DELAY => client.close(),
                BrokerDrops if now > end + DELAY && broker.closed.is_none() => {
                    // Without heartbeats, a FIN behind unread data is as invisible as a slow reader.
                    let resets = scene.seed.is_multiple_of(2) || scene.keep_alive.is_zero();
                    broker.socket.with(|it| it.aborts = resets);
                    broker.close();
                }
                ClientTimesOut if now > end + 2 * DELAY => {
                    let is_hidden = self.sockets[0]
                        .with(|it| !it.unread.is_empty() && it.reset.is_none() && !it.is_closed);
                    assert!(!is_hidden, "a closed window hides that the client has gone");
                }
                Calm | ClientCloses => client.speaker.close(),
                _ => {}
            }
            return;
        }
        let has_all =
            |actor: &Actor, from| actor.speaker.received().len() >= scene.permitted(from).len();
        let is_due = match scene.end {
            Calm => {
                client.has_sent_all()
                    && broker.has_sent_all()
                    && has_all(client, 1)
                    && has_all(broker, 0)
            }
            _ => true,
        };
        let is_connected = broker.last_heard > self.start && client.last_heard > self.start;
        if !is_due || !is_connected || now < self.start + scene.end_at + GREETING {
            return;
        }
        self.end = Some(now);
        (client.reserved, broker.reserved) = (0, 0);
        self.received_before_end = broker.speaker.received().len();
        self.arrived_before_end = self.sockets[0].with(|it| it.arrived);
        match scene.end {
            Calm | ClientCloses => client.speaker.close(),
            ClientExits => client.close(),
            ClientResets => {
                client.socket.with(|it| it.aborts = true);
                client.close();
            }
            ClientHangs | BrokerDrops => (client.reads, client.sends) = (false, false),
            ClientVanishes | ClientTimesOut => {
                client.socket.with(|it| {
                    (it.vanished, it.is_forgotten) = (Some(now), scene.end == ClientTimesOut)
                });
                client.closed = Some(now);
            }
            Alarm => broker.reads = false,
            BrokerExits => broker.close(),
            Shutdown => {
                self.metrics = self.shared.metrics.render();
                self.was_behind =
                    scene.delays() && self.metric("sizegate_throttled_total", &["delayed"]) > 0;
                self.shared.lifecycle.begin_drain(Duration::ZERO);
            }
        }
    }
}

/// The streams of an actor and of the relay, after the handshake of their transport.
async fn streams(
    scene: &Scene,
    side: peers::Side,
    far: &SimSocket,
    near: &SimSocket,
) -> (Box<dyn Io>, TestStream) {
    let stream = |io, splicing| TestStream::over(io, near.clone(), splicing);
    let (far_io, near_io) = (far.clone(), near.clone());
    match (scene.transport, side) {
        (Transport::Tls, _) => {
            let (client, server) = if side == Client {
                (far_io, near_io)
            } else {
                (near_io, far_io)
            };
            let mut both = pin!(async {
                let name = "localhost".try_into().unwrap();
                tokio::join!(
                    TlsConnector::from(Arc::clone(&CONFIGS.client)).connect(name, client),
                    TlsAcceptor::from(Arc::clone(&CONFIGS.server)).accept(server)
                )
            });
            let (client, server) = loop {
                far.carry(usize::MAX);
                if let Poll::Ready(both) =
                    both.as_mut().poll(&mut Context::from_waker(Waker::noop()))
                {
                    break both;
                }
            };
            let client: Box<dyn Io> = Box::new(TlsSocket::client(client.unwrap()));
            let server: Box<dyn Io> = Box::new(TlsSocket::server(server.unwrap()));
            match side {
                Client => (client, stream(server, None)),
                Broker => (server, stream(client, None)),
            }
        }
        (Transport::WebSocket, Client) => (
            Box::new(far_io),
            stream(Box::new(WebSocket::new(near_io)), None),
        ),
        _ => (
            Box::new(far_io),
            stream(Box::new(near_io), Some(scene.splicing)),
        ),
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
/// No scene ends before this, so that most have begun.
const GREETING: Duration = Duration::from_millis(10);
/// The time between the two steps of an end.
const DELAY: Duration = Duration::from_secs(1);
/// How long the actors continue after the relay has ended.
const AFTERMATH: Duration = Duration::from_secs(5);
const LONGEST_SCENE: Duration = Duration::from_secs(200);
