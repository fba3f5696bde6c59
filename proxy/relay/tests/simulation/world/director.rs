//! Brings about the end that a scene has planned, and does what a broker does on its own.

use std::time::Duration;

use tokio::time::Instant;

use super::actor::{Actor, Host};
use super::network::{SimSocket, TCP_TIMEOUT};
use super::scene::Scene;
use super::scene::SceneEnd::*;
use crate::relay::Relay;
use crate::relay::tests::HANDSHAKE;
use crate::relay::tests::simulation::laws::fates::Fates;
use crate::relay::tests::simulation::laws::figures::Figures;

/// Also keeps what the laws need to know about the moment at which the end began.
pub(in crate::relay::tests) struct Director<'a> {
    scene: &'a Scene,
    start: Instant,
    /// When the broker had the client's login.
    pub(in crate::relay::tests) admitted: Option<Instant>,
    /// When the end of the scene began.
    pub(in crate::relay::tests) end: Option<Instant>,
    /// The messages that the broker had then.
    pub(in crate::relay::tests) received_before_end: usize,
    /// The client's bytes that had reached the relay's socket then.
    pub(in crate::relay::tests) arrived_before_end: u64,
    /// Whether a rate had delayed the client before a shutdown.
    pub(in crate::relay::tests) was_behind: bool,
}

impl<'a> Director<'a> {
    pub(in crate::relay::tests) fn new(scene: &'a Scene) -> Self {
        Self {
            scene,
            start: Instant::now(),
            admitted: None,
            end: None,
            received_before_end: 0,
            arrived_before_end: 0,
            was_behind: false,
        }
    }

    /// Does what is planned for this time. The sockets are the relay's.
    pub(in crate::relay::tests) fn direct(
        &mut self,
        actors: &mut [Actor; 2],
        sockets: &[SimSocket; 2],
        shared: &Relay,
    ) {
        self.keep_broker_timers(&mut actors[1]);
        match self.end {
            Some(end) => self.continue_end(end, actors, &sockets[0]),
            None if self.is_end_due(actors) => self.begin_end(actors, &sockets[0], shared),
            None => {}
        }
    }

    fn keep_broker_timers(&mut self, broker: &mut Actor) {
        let now = Instant::now();
        if !broker.speaker.is_greeting() {
            self.admitted.get_or_insert(now);
        }
        let patience = self.scene.broker_patience();
        let has_timed_out = !patience.is_zero() && now > broker.last_heard + patience
            || broker.speaker.is_greeting() && now > self.start + HANDSHAKE;
        if has_timed_out && broker.reads && broker.closed.is_none() {
            broker.close();
        }
    }

    fn is_end_due(&self, actors: &[Actor; 2]) -> bool {
        let scene = self.scene;
        if self.start.elapsed() < scene.end_at + GREETING {
            return false;
        }
        if scene.outage().is_none() {
            // A calm client waits for its broker until sizegate gives up.
            return scene.end != Calm;
        }
        // An actor has no time-out of its own for the handshake, so it would wait for ever, also without sizegate.
        if matches!(scene.end, BrokerVanishes | BrokerReboots) && actors[0].speaker.is_greeting() {
            return false;
        }
        let is_connected = actors.iter().all(|it| it.last_heard > self.start);
        is_connected && (scene.end != Calm || self.is_all_done(actors))
    }

    /// Whether all messages were sent, and have had their effect. If one never has, the scene fails as endless.
    fn is_all_done(&self, actors: &[Actor; 2]) -> bool {
        if !actors
            .iter()
            .all(|it| it.has_sent_all() && !it.speaker.awaits_answer())
        {
            return false;
        }
        let fates = [0, 1].map(|from| Fates::of(self.scene, actors, from));
        let has_arrived =
            |from: usize| actors[1 - from].speaker.received().len() >= fates[from].due.len();
        has_arrived(0)
            && has_arrived(1)
            && actors[0].speaker.detached() >= fates[0].detaches + fates[1].detaches
    }

    fn begin_end(
        &mut self,
        [client, broker]: &mut [Actor; 2],
        from_client: &SimSocket,
        shared: &Relay,
    ) {
        self.end = Some(Instant::now());
        (client.reserved, broker.reserved) = (0, 0);
        self.received_before_end = broker.speaker.received().len();
        self.arrived_before_end = from_client.with(|it| it.arrived);
        match self.scene.end {
            Calm | ClientCloses => client.speaker.close(),
            ClientExits => client.close(),
            ClientResets => {
                client.socket.with(|it| it.aborts = true);
                client.close();
            }
            ClientHangs | BrokerDrops => (client.reads, client.sends) = (false, false),
            ClientVanishes => client.vanish(Host::IsSilent),
            ClientTimesOut => client.vanish(Host::Forgets),
            Alarm => broker.reads = false,
            BrokerExits => broker.close(),
            BrokerVanishes => broker.vanish(Host::IsSilent),
            BrokerReboots => broker.vanish(Host::Forgets),
            Shutdown => {
                self.was_behind =
                    self.scene.delays() && Figures::of(&shared.services).throttled("delayed") > 0;
                shared
                    .services
                    .lifecycle
                    .begin_drain(self.scene.drain_timeout);
            }
        }
    }

    /// Takes the second step of an end that began at `end`.
    fn continue_end(
        &self,
        end: Instant,
        [client, broker]: &mut [Actor; 2],
        from_client: &SimSocket,
    ) {
        let (scene, now) = (self.scene, Instant::now());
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
                let is_hidden = from_client
                    .with(|it| !it.unread.is_empty() && it.reset.is_none() && !it.is_closed);
                assert!(!is_hidden, "a closed window hides that the client has gone");
            }
            Calm | ClientCloses => client.speaker.close(),
            _ => {}
        }
    }
}

/// No scene ends before this, so that most have begun.
const GREETING: Duration = Duration::from_millis(10);
/// The time between the two steps of an end.
const DELAY: Duration = Duration::from_secs(1);
