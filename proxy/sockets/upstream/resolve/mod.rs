//! The addresses of a broker's name.
//!
//! Each client needs a fresh answer, because the address of a broker in a cluster can change. A look-up blocks a
//! thread and cannot be cancelled, so the clients that wait for a name share one. Its failure must not become
//! theirs:
//!
//! | the name service | the clients |
//! | --- | --- |
//! | needs [`REPEAT_AFTER`] longer than usual | start a second look-up, because the C library repeats a lost query only after seconds |
//! | needs [`FALL_BACK_AFTER`] longer, or fails | use an answer of the last minute, until a fresh one arrives or its address refuses them |
//! | says that the name does not exist | get no address, because the old one may belong to another host by now |
//!
//! "Usual" is the duration of the quickest look-up so far. glibc reports a few failures as "no such name", such as
//! REFUSED for a name that needs a search domain.
//!
//! Checks of the port share one look-up a second, however often they are made.
//!
//! No answer is renewed in advance. That would keep it in the caches of the name service, where it hides a move.

mod system;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::pin::{Pin, pin};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::select;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};
use tracing::{info, warn};

use self::system::{LookupAnswer, LookupQuestion};
use super::ConnectError;
use super::socket::DialPurpose;
use crate::services::lock::lock;
use crate::settings::cli::Upstream;

/// The name of one broker, for all threads.
pub(super) struct BrokerName {
    /// The name and the port, for the log.
    broker: String,
    look_up: Box<dyn Fn(LookupQuestion) -> Lookup + Send + Sync>,
    state: Mutex<NameState>,
    /// The result of the newest look-up that has ended.
    answer: watch::Sender<LookupAnswer>,
}

type Lookup = Pin<Box<dyn Future<Output = LookupAnswer> + Send>>;

#[derive(Debug, Default)]
struct NameState {
    /// The look-ups that have not ended; `running <= MAX_RUNNING`.
    running: usize,
    /// The number of the newest look-up.
    started: u64,
    /// The number of the newest one that the name service has answered; `answered <= started`.
    answered: u64,
    /// The wait for the next answer, once a client has asked for one.
    wait: Option<LookupWait>,
    /// The last addresses, and when they arrived.
    last_known: Option<(Vec<SocketAddr>, Instant)>,
    /// The duration of the quickest look-up that has found addresses. An average would take an outage for usual.
    usual: Option<Duration>,
    /// When a check last started a look-up.
    checked: Option<Instant>,
    /// Whether the log says that clients use `last_known`.
    has_warned: bool,
}

#[derive(Clone, Copy, Debug)]
struct LookupWait {
    /// When clients begin to use the last known addresses.
    fallback: Instant,
    next_lookup: Instant,
}

impl BrokerName {
    /// The shared state of a broker's name.
    pub(super) fn of(upstream: &Upstream) -> Arc<Self> {
        static NAMES: Mutex<BTreeMap<String, Arc<BrokerName>>> = Mutex::new(BTreeMap::new());
        let mut names = lock(&NAMES);
        let name = names
            .entry(upstream.to_string())
            .or_insert_with_key(|broker| {
                let upstream = upstream.clone();
                Self::new(broker, move |question| {
                    Box::pin(system::ask(upstream.clone(), question))
                })
            });
        Arc::clone(name)
    }

    fn new(
        broker: &str,
        look_up: impl Fn(LookupQuestion) -> Lookup + Send + Sync + 'static,
    ) -> Arc<Self> {
        Arc::new(Self {
            broker: broker.to_owned(),
            look_up: Box::new(look_up),
            state: Mutex::default(),
            answer: watch::Sender::new(Ok(Vec::new())),
        })
    }

    /// Finds the addresses, and connects to them with `open`.
    pub(super) async fn connect<T, F: Future<Output = Result<T, ConnectError>>>(
        self: &Arc<Self>,
        purpose: DialPurpose,
        open: impl Fn(Vec<SocketAddr>) -> F,
    ) -> Result<T, ConnectError> {
        let old = select! {
            biased;
            answer = self.next_answer(purpose) => match answer {
                Ok(addresses) => return open(addresses).await,
                Err(error) => self.fall_back(&error.to_string()).ok_or_else(|| unresolved(error))?,
            },
            Some(old) = self.await_fallback() => old,
        };

        // The old address may be silent, so a fresh answer can still replace it. Even the same address is then dialled
        // anew, because the kernel repeats an unanswered SYN only after seconds.
        let mut fresh = pin!(self.await_recovery(purpose));
        let result = select! {
            biased;
            result = open(old) => result,
            addresses = &mut fresh => return open(addresses?).await,
        };

        if result.as_ref().is_err_and(|error| !error.is_local()) {
            // The broker has left, and whoever listens there next may be another one.
            lock(&self.state).last_known = None;
            // A client that gave up now would miss the answer that shows where the broker is.
            return open(fresh.await?).await;
        }
        result
    }

    /// The addresses that the latest client has got, without a look-up.
    pub(super) fn last_known(&self) -> Option<Vec<SocketAddr>> {
        let state = lock(&self.state);
        state
            .last_known
            .as_ref()
            .map(|(addresses, _)| addresses.clone())
    }

    /// Whether clients lack a fresh answer, so that their timeout says nothing about the broker.
    pub(super) fn is_unanswered(&self) -> bool {
        let state = lock(&self.state);
        state.has_warned || (state.wait.is_some() && state.recent().is_none())
    }

    /// Whether a check would get the last answer again, instead of a fresh one.
    pub(super) fn is_checked(&self) -> bool {
        let state = lock(&self.state);
        state.wait.is_none() && state.checked.is_some_and(|at| at.elapsed() < CHECK_PAUSE)
    }

    /// Whether any look-up has found an address so far.
    pub(super) fn has_resolved(&self) -> bool {
        lock(&self.state).usual.is_some()
    }

    async fn next_answer(self: &Arc<Self>, purpose: DialPurpose) -> LookupAnswer {
        let mut answers = self.answer.subscribe();
        if purpose.is_check() && self.is_checked() {
            return answers.borrow().clone();
        }
        while timeout_at(self.start_if_due(purpose), answers.changed())
            .await
            .is_err()
        {}
        answers.borrow().clone()
    }

    /// Keeps asking a failing name service, for as long as the old addresses may be used.
    async fn await_recovery(
        self: &Arc<Self>,
        purpose: DialPurpose,
    ) -> Result<Vec<SocketAddr>, ConnectError> {
        loop {
            if lock(&self.state).wait.is_none() {
                sleep(FAILURE_PAUSE).await;
            }
            let answer = self.next_answer(purpose).await;
            if answer.is_ok() || lock(&self.state).recent().is_none() {
                return answer.map_err(unresolved);
            }
        }
    }

    /// Recent addresses, once the name service has been silent for too long. Later clients wait again only for a new look-up.
    async fn await_fallback(&self) -> Option<Vec<SocketAddr>> {
        let fallback = lock(&self.state).wait?.fallback;
        sleep_until(fallback).await;
        self.fall_back("the name service does not answer")
    }

    /// Recent addresses, with one warning for each outage.
    fn fall_back(&self, error: &str) -> Option<Vec<SocketAddr>> {
        let mut state = lock(&self.state);
        let recent = state.recent()?.to_vec();
        if !std::mem::replace(&mut state.has_warned, true) {
            warn!(broker = self.broker, error, "name service failing");
        }
        Some(recent)
    }

    /// Starts a look-up, unless a young one runs. Returns when the next one is due.
    fn start_if_due(self: &Arc<Self>, purpose: DialPurpose) -> Instant {
        let now = Instant::now();
        let state = &mut *lock(&self.state);
        let expected = now + state.usual.unwrap_or_default();
        let is_repeat = state.wait.is_some();
        if is_repeat && purpose == DialPurpose::PortCheck {
            // The second look-up stays free for the first client after an outage.
            return now + REPEAT_AFTER;
        }

        let wait = state.wait.get_or_insert(LookupWait {
            fallback: expected + FALL_BACK_AFTER,
            next_lookup: now,
        });
        if wait.next_lookup > now {
            return wait.next_lookup;
        }

        wait.next_lookup = expected + REPEAT_AFTER;
        if state.running < MAX_RUNNING {
            state.running += 1;
            state.started += 1;
            if purpose.is_check() {
                state.checked = Some(now);
            }
            wait.fallback = wait.fallback.max(expected + ANSWER_WAIT);
            let name = Arc::clone(self);
            if is_repeat {
                tokio::spawn(name.repeat_if_quick(state.started, expected + ANSWER_WAIT));
            } else {
                tokio::spawn(name.run_lookup(state.started));
            }
        }
        wait.next_lookup
    }

    /// Runs a second look-up only if a single query shows that the name service is quick.
    ///
    /// At a service that answers one query at a time, two look-ups both take twice as long.
    async fn repeat_if_quick(self: Arc<Self>, number: u64, deadline: Instant) {
        _ = (self.look_up)(LookupQuestion::SingleQuery).await;
        if Instant::now() <= deadline {
            return self.run_lookup(number).await;
        }
        let mut state = lock(&self.state);
        state.running -= 1;
        if let Some(wait) = &mut state.wait {
            // Further single queries would slow the running look-up down too.
            wait.next_lookup = wait.next_lookup.max(deadline + MAX_USUAL);
        }
    }

    async fn run_lookup(self: Arc<Self>, number: u64) {
        let began = Instant::now();
        let answer = (self.look_up)(LookupQuestion::AllAddresses).await;
        let duration = began.elapsed();

        let mut state = lock(&self.state);
        state.running -= 1;
        if number < state.answered {
            // A later look-up has overtaken this one.
            return;
        }

        state.wait = None;
        match &answer {
            Ok(addresses) => {
                state.answered = number;
                state.last_known = Some((addresses.clone(), Instant::now()));
                if duration < state.usual.unwrap_or(MAX_USUAL) {
                    state.usual = Some(duration);
                }
                if std::mem::take(&mut state.has_warned) {
                    info!(broker = self.broker, "name service working");
                }
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                state.answered = number;
                state.last_known = None;
            }
            // An older look-up may still succeed.
            Err(_) => {}
        }

        self.answer.send_modify(|latest| *latest = answer);
    }
}

impl NameState {
    fn recent(&self) -> Option<&[SocketAddr]> {
        let (addresses, arrived) = self.last_known.as_ref()?;
        (arrived.elapsed() < MAX_AGE).then_some(addresses)
    }
}

fn unresolved(error: Arc<io::Error>) -> ConnectError {
    ConnectError::Resolve(io::Error::new(error.kind(), error))
}

/// Leaves time for a cache miss over a satellite link, and still makes no client a second late.
const FALL_BACK_AFTER: Duration = Duration::from_millis(750);
/// The shortest time between two look-ups for checks.
const CHECK_PAUSE: Duration = Duration::from_secs(1);
/// The time between a failed look-up and the next one for the same client.
const FAILURE_PAUSE: Duration = Duration::from_millis(200);
/// A name service in the same data centre has answered long before.
const REPEAT_AFTER: Duration = Duration::from_millis(300);
/// The time for the answer to a repeated look-up.
const ANSWER_WAIT: Duration = Duration::from_millis(200);
/// A slower name service counts as failing, because its clients would be close to the default `--connect-timeout`.
const MAX_USUAL: Duration = Duration::from_millis(3_250);
/// The longer an address is unconfirmed, the likelier another host has got it.
const MAX_AGE: Duration = Duration::from_mins(1);
/// More would fill the queue of a slow name service, until each of its answers came too late.
const MAX_RUNNING: usize = 2;
