//! Keeps an MQTT login from overtaking the last bytes of the connection that it replaces.
//!
//! A broker closes a client's old connection at its next login, and drops what it has not read from it. So before it
//! dials, a login waits while the old connection has bytes on their way, for at most [`MAX_WAIT`].
//!
//! Only bytes that sizegate can see count, and the rest of a begun message. Waiting for a silence would collect the
//! logins of several devices with one id and release them together, so that each cuts off the one before it.
//!
//! A login takes its position when its hold begins. A device that has given up with a DISCONNECT or a subscription
//! behind its login would otherwise replace its own next connection.
//!
//! A login without a client id may replace the last such connection of its user, or may be that of a neighbour. So it waits
//! only for one from its own IP address that has left, or whose bytes sizegate still has to read, and only for the messages
//! that were on their way when it came. A wait for a quiet neighbour would chain all logins of a pool.
//!
//! Anybody can send a name. So until the broker has accepted a connection, it replaces no entry of an accepted one, and
//! delays only logins with its own address and credentials. Those have to wait, because some clients publish and leave
//! without reading the CONNACK.

use std::task::Context;
use std::time::Duration;

use gate::{Gate, Side, Standing};
use tokio::time::{Instant, sleep, timeout_at};

use crate::relay::Relay;
use crate::relay::closing::StreamState;
use crate::relay::forwarder::{Awaited, Forwarder};
use crate::relay::pump::parts::ConnectionParts;
use crate::relay::pump::timers::Deadline;
use crate::relay::record::ConnectionRecord;
use crate::services::logins::{LoginKey, Registration, Release};
use crate::services::telemetry::Milestone;
use crate::transport::Socket;

/// A connection that the next login of its client will replace.
#[derive(Debug)]
pub(in crate::relay) struct Takeover {
    registration: Registration,
    /// The login with the same address and credentials that came before it, until it has waited for that one.
    earlier_login: Option<Release>,
    /// Its key once the broker has accepted it.
    client: LoginKey,
    /// When the client's bytes were last forwarded or answered; none before the first turn with a broker.
    last_forwarded: Option<Instant>,
    has_released_backlog: bool,
    /// None if the client has an id.
    backlog: Option<Backlog>,
    /// The length of its CONNECT.
    login_len: u64,
}

/// How far a connection without a client id has come with the messages for which a login waits.
#[derive(Clone, Copy, Debug)]
enum Backlog {
    Unawaited,
    /// So many of the client's bytes had arrived when the login came.
    Arrived(u64),
    /// These are read. A further message may have been in the network. It has come once the message `next` begins, and
    /// is expected only `until` then, because the rest of a slow upload had not been sent yet.
    Read {
        next: u32,
        until: Instant,
    },
    /// The client went on at this time. It may have sent these further messages long ago, and left.
    Passed(Instant),
}

impl Takeover {
    /// Registers a login behind the earlier ones of its client. None if no login can replace it.
    pub(in crate::relay) fn register(
        cx: &Context<'_>,
        shared: &Relay,
        gate: &dyn Gate,
        record: &ConnectionRecord,
        login_len: u64,
    ) -> Option<Self> {
        let credentials = gate.takeover_credentials()?;
        let registry = &shared.services.pending_clients.logins;
        let (_, peer) = record.client();
        let names = gate.identity();
        let client = registry.key((
            record.awaited_broker(),
            names.vhost,
            names.user,
            names.client.ok_or(peer.ip()),
        ));
        let claim = registry.key((client, peer.ip(), credentials));

        let (registration, earlier_login) =
            registry.register(claim, credentials, cx.waker().clone());
        Some(Self {
            registration,
            earlier_login,
            client,
            last_forwarded: None,
            has_released_backlog: false,
            backlog: names.client.is_none().then_some(Backlog::Unawaited),
            login_len,
        })
    }

    /// Waits for the earlier connections of its client.
    pub(in crate::relay) async fn wait(
        &mut self,
        shared: &Relay,
        gate: &mut dyn Gate,
        record: &mut ConnectionRecord,
    ) {
        // The turns of a hold have forwarded nothing.
        self.last_forwarded = None;

        let releases = [
            self.earlier_login.take(),
            self.registration.ask(self.client),
        ];
        if releases.iter().all(Option::is_none) {
            return;
        }

        // The wait is a part of `--connect-timeout`, and must leave time for the dial. An outage does not prolong it,
        // because a script's logins would then all reach the broker when it is back, and cut each other off.
        let deadline = Instant::now() + MAX_WAIT.min(shared.flags.connect_timeout / 2);
        for release in releases.into_iter().flatten() {
            record.reached(Milestone::AwaitingOldConnection, Some(gate));
            // Most logins do not wait, so their task reserves no space for the timers.
            let is_released = Box::pin(async {
                tokio::select! {
                    biased;
                    released = timeout_at(deadline, release) => released.is_ok(),
                    () = drain_grace(shared) => false,
                }
            });
            if !is_released.await {
                record.reached(Milestone::WaitTimedOut, Some(gate));
                shared.services.metrics.families.reconnect_timeouts.inc();
                return;
            }
        }
    }

    /// Call this at the end of each turn.
    #[inline]
    pub(in crate::relay) fn end_turn<S: Socket>(
        &mut self,
        cx: &mut Context<'_>,
        parts: &mut ConnectionParts<S>,
        now: Instant,
    ) {
        if !self.is_accepted() && parts.gate.info().standing == Standing::Accepted {
            self.registration.move_to(self.client);
            self.last_forwarded = Some(now);
        }
        if parts.directions.of(Side::Client).carried() > 0 || self.last_forwarded.is_none() {
            self.last_forwarded = Some(now);
        }
        if self.is_awaited() {
            self.answer_logins(cx, parts, now);
        }
    }

    /// Call this while the broker is dialled. Otherwise the logins of a pool would dial one after the other.
    pub(in crate::relay) fn look_while_dialling<S: Socket>(
        &mut self,
        parts: &mut ConnectionParts<S>,
    ) {
        if self.is_awaited() && self.backlog.is_some() && self.has_sent_only_its_login(parts) {
            self.give_way();
        }
    }

    /// Whether a login waits for this connection.
    #[inline]
    pub(in crate::relay) fn is_awaited(&self) -> bool {
        self.registration.is_awaited()
    }

    #[inline]
    fn is_accepted(&self) -> bool {
        self.registration.key() == self.client
    }

    /// Gives way to the waiting logins, or looks again soon.
    #[cold]
    fn answer_logins<S: Socket>(
        &mut self,
        cx: &mut Context<'_>,
        parts: &mut ConnectionParts<S>,
        now: Instant,
    ) {
        if self.is_backlog_over(parts, now) {
            return self.give_way();
        }
        // A held login keeps its position without a timer, because thousands of denied ones may wait for each other.
        if parts.directions.socket(Side::Broker).is_none() && !parts.closing.is_lingering() {
            return;
        }
        if !self.has_bytes_under_way(parts, now) {
            return self.give_way();
        }
        parts.timers.set_at_latest(Deadline::End, now + LOOK_PAUSE);
        self.registration.review_waiters();

        let awaits = parts.directions.of(Side::Client).awaits();
        if matches!(awaits, Awaited::Rate | Awaited::RateAndMemory)
            && self.registration.take_backlog_release()
            && let Some(pacer) = parts.directions.pacer()
            && pacer.release_backlog()
        {
            self.has_released_backlog = true;
            cx.waker().wake_by_ref();
        }
    }

    fn give_way(&mut self) {
        self.registration.give_way();
        self.backlog = self.backlog.and(Some(Backlog::Unawaited));
    }

    fn has_sent_only_its_login<S: Socket>(&self, parts: &mut ConnectionParts<S>) -> bool {
        let directions = &mut parts.directions;
        let client = directions.socket(Side::Client);
        client.is_some_and(|client| client.unread() == 0)
            && directions.of(Side::Client).received() == self.login_len
            && !directions.is_client_within_record()
    }

    /// Whether a client without an id has no message under way, or has gone on to later ones.
    fn is_backlog_over<S: Socket>(&mut self, parts: &mut ConnectionParts<S>, now: Instant) -> bool {
        let Some((backlog, client)) = self.backlog.zip(parts.directions.socket(Side::Client))
        else {
            return false;
        };
        let unread = client.unread();
        let patience = MIN_SILENCE + 2 * client.status().round_trip;
        let has_left =
            client.disconnect_reason().is_some() || parts.gate.info().closed_by.is_some();
        if self.has_sent_only_its_login(parts) {
            return true;
        }
        if has_left {
            return false;
        }

        let directions = &mut parts.directions;
        let sent = directions.sent_messages;
        let is_within_message = directions.is_client_within_frame();
        let from_client = directions.of(Side::Client);
        let read = from_client.received();
        let is_drained = from_client.awaits() == Awaited::Input;
        let backlog = match backlog {
            Backlog::Unawaited => Backlog::Arrived(read + unread),
            _ => backlog,
        };
        self.backlog = Some(match backlog {
            Backlog::Arrived(_) if unread == 0 && is_drained && !is_within_message => return true,
            Backlog::Arrived(end)
                if self.is_accepted() && (read > end || read == end && is_drained) =>
            {
                Backlog::Read {
                    next: sent.wrapping_add(if is_within_message { 1 } else { 2 }),
                    until: now + patience,
                }
            }
            Backlog::Read { next, until }
                if sent.wrapping_sub(next).cast_signed() >= 0 || now >= until && is_drained =>
            {
                Backlog::Passed(now)
            }
            Backlog::Passed(since) => return now >= since + READ_TIME,
            _ => backlog,
        });
        false
    }

    /// Whether a takeover could cost bytes of the client now.
    fn has_bytes_under_way<S: Socket>(&self, parts: &mut ConnectionParts<S>, now: Instant) -> bool {
        let is_within_message = parts.directions.is_client_within_frame();
        let ConnectionParts {
            closing,
            directions,
            gate,
            ..
        } = parts;
        let closed_by = gate.info().closed_by.map(|close| close.side);
        let has_broker = !closing.has_left(Side::Broker) && closed_by != Some(Side::Broker);
        let Some(client) = directions.socket(Side::Client).filter(|_| has_broker) else {
            return false;
        };

        let [from_client, from_broker] = directions.both().map(Forwarder::awaits);
        if from_client != Awaited::Input
            || client.unread() > 0
            || directions.unsent_to_broker(closing) > 0
        {
            return true;
        }

        // The client has closed, and the broker has not yet. Only the broker's close shows that it has read everything,
        // so the login waits for that. If deliveries are stalled, the close would stay unseen behind them.
        let has_closed = closed_by.is_some() || closing.stream(Side::Client) > StreamState::Open;
        if has_closed && self.is_accepted() && from_broker == Awaited::Input {
            return true;
        }

        // The rest of a message may be in the network, unless the link is dead. Some systems report only zeros.
        let status = client.status();
        let silence = MIN_SILENCE + 2 * status.round_trip;
        if is_within_message && status.received > 0 && status.since_data < silence {
            return true;
        }

        // The last bytes may be in the broker's socket. A broker reads them only after it has accepted the login.
        // A backlog has arrived there all at once, and takes longer.
        let read_time = match self.is_accepted() && !self.has_released_backlog {
            true => READ_TIME,
            false => silence,
        };
        now < self.last_forwarded.unwrap_or(now) + read_time
    }
}

/// Completes a moment after the shutdown has begun. Without its wait, a login would have reached the broker before
/// that, so it gets such a moment for the wait, and another for its dial.
pub(in crate::relay) async fn drain_grace(shared: &Relay) {
    shared.services.lifecycle.draining.cancelled().await;
    sleep(shared.flags.linger.min(MAX_WAIT) / 4).await;
}

/// The longest wait of a login. A twin with the same id may never stop sending.
const MAX_WAIT: Duration = Duration::from_secs(2);
/// After this and two round trips, the rest of a message is no longer expected. Linux resends a lost segment after about 200 ms.
const MIN_SILENCE: Duration = Duration::from_millis(250);
/// The time for the broker to read the last bytes.
const READ_TIME: Duration = Duration::from_millis(40);
/// The time between two looks at the sockets while a login waits.
const LOOK_PAUSE: Duration = Duration::from_millis(20);

#[cfg(test)]
mod tests {
    use gate::protocols::{Opening, PROTOCOLS};
    use gate::{Recorder, SocketFacts};
    use support::mqtt::{Connect, Version};

    use super::*;
    use crate::relay::tests::with_rate;

    #[test]
    fn a_login_repeats_only_the_credentials_with_its_own_certificate() {
        let kind = policy::QuotaKind::Messages;
        let shared = with_rate(kind, 1, MAX_WAIT, policy::Mode::Enforce);
        let credentials = |subject| {
            let opening = Opening {
                settings: &shared.settings(),
                peer: [127, 0, 0, 1].into(),
                server_name: None,
                subject,
            };
            let mqtt = PROTOCOLS.iter().find(|it| it.name == "mqtt").unwrap();
            let mut gate = (mqtt.open)(&opening, SocketFacts::default());
            let mut record = shared.new_record((opening.peer, 1).into());
            let meter = &mut gate::Meter::default();
            let connect = Connect::new(Version::V5, "device").encode();
            let recorder = &mut Recorder::new(meter, &mut *record);
            gate.step(Side::Client, &connect, recorder, &mut Vec::new());
            gate.takeover_credentials().unwrap()
        };

        let first = credentials(Some("CN=a"));
        let repeats = [Some("CN=a"), Some("CN=b"), None].map(|it| credentials(it).repeat(first));
        assert_eq!(repeats, [true, false, false]);
    }
}
