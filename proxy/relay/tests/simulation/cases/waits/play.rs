//! Plays one case, and collects what the peers and the operator have seen.

use std::sync::atomic::Ordering::Relaxed;

use tracing::Level;

use super::dialog::Dialog;
use super::site::{OUTCOME_AT, Outcome, Site, TIMEOUT, Wait};
use super::{Case, Meanwhile, Pace};
use crate::relay::tests::harness::script::SECOND;
use crate::relay::tests::simulation::laws::figures::Figures;
use crate::relay::tests::simulation::world::line::Line;
use crate::relay::tests::*;
use crate::services::telemetry::LogFormat;
use crate::services::telemetry::tests::lines::written;

pub(super) struct Played {
    pub(super) case: Case,
    pub(super) dialog: Dialog,
    /// The number of requests that the client has sent.
    pub(super) requests: usize,
    /// All bytes of the client.
    pub(super) sent: Vec<u8>,
    /// The bytes that have reached the broker.
    pub(super) arrived: Vec<u8>,
    /// The state just before the outcome of the wait, and at the end.
    pub(super) moments: [Moment; 2],
    /// The number of the client's connection, which is the last one.
    pub(super) connection: usize,
    pub(super) figures: Figures,
    pub(super) log: Vec<serde_json::Value>,
}

#[derive(Clone, Copy)]
pub(super) struct Moment {
    /// The number of requests that the broker has answered.
    pub(super) answered: usize,
    /// Whether the client has got a message, or the permission to send one.
    pub(super) has_gift: bool,
}

struct Peers {
    line: Line,
    dialog: Dialog,
    pace: Pace,
    start: Instant,
    requests: usize,
    sent: Vec<u8>,
    has_client_left: bool,
    answered: usize,
    /// The number of requests that the broker may answer.
    answers_up_to: usize,
}

pub(super) fn play(case: Case) -> Played {
    // With only one subscriber, tracing lets the thread that first reaches a log line switch it off for all threads.
    let _second = tracing::Dispatch::new(tracing::subscriber::NoSubscriber::new());
    let mut played = None;
    let log = written(LogFormat::Json, Level::INFO, || {
        let mut builder = tokio::runtime::Builder::new_current_thread();
        let runtime = builder.enable_time().start_paused(true).build().unwrap();
        played = Some(runtime.block_on(run(case)));
    });
    let log = log.lines().map(|line| serde_json::from_str(line).unwrap());
    Played {
        log: log.collect(),
        ..played.unwrap()
    }
}

async fn run(case: Case) -> Played {
    let mut site = Site::new(case.wait, case.outcome).await;
    let mut peers = Peers::new(site.connect(case.transport, case.outcome).await, case);

    peers.run_until(SECOND / 2).await;
    if case.wait == Wait::LostPlace {
        site.lower_the_limit();
        peers.answers_up_to = usize::MAX;
    }

    peers.run_until(SECOND).await;
    match case.meanwhile {
        Meanwhile::Stays => {}
        Meanwhile::IsDenied => site.deny(),
        leaving => peers.leave(leaving).await,
    }

    peers.run_until(OUTCOME_AT - 2 * STEP).await;
    let before_outcome = peers.moment();
    match case.outcome {
        Outcome::EndsWell => {
            site.end_wait();
            peers.answers_up_to = usize::MAX;
        }
        Outcome::Expires => {}
        Outcome::BrokerLeaves => {
            peers.line.broker.socket.close();
            peers.answers_up_to = 0;
        }
        Outcome::Shutdown => site.shared.services.lifecycle.begin_drain(SECOND),
        Outcome::NoRoom => {
            // These are the client and another one.
            site.shared.memory().clients().fetch_add(2, Relaxed);
            site.end_wait();
        }
    }

    peers.run_until(OUTCOME_AT + SECOND).await;
    // A hold may begin as late as the outcome of another wait.
    sleep(TIMEOUT).await;
    peers.run_for(4 * STEP).await;
    peers.has_client_left = true;
    peers.line.client.socket.close();
    peers.run_for(2 * STEP).await;
    peers.line.broker.socket.close();
    peers.run_for(2 * STEP).await;
    site.end_wait();
    sleep(2 * SECOND).await;

    let accepted = &site.shared.services.pending_clients.accepted_total;
    Played {
        case,
        moments: [before_outcome, peers.moment()],
        dialog: peers.dialog,
        requests: peers.requests,
        sent: peers.sent,
        arrived: peers.line.broker.heard,
        connection: accepted.load(Relaxed),
        figures: Figures::of(&site.shared.services),
        log: Vec::new(),
    }
}

impl Peers {
    fn new(line: Line, case: Case) -> Self {
        let token = match case.wait {
            Wait::LargeBuffer => "t".repeat(5_000),
            _ => String::new(),
        };
        let dialog = case.protocol.dialog(&token);
        Self {
            answers_up_to: match case.wait {
                Wait::Answer | Wait::LostPlace => dialog.login,
                _ => usize::MAX,
            },
            line,
            dialog,
            pace: case.pace,
            start: Instant::now(),
            requests: 0,
            sent: Vec::new(),
            has_client_left: false,
            answered: 0,
        }
    }

    async fn run_for(&mut self, time: Duration) {
        self.run_until(self.start.elapsed() + time).await;
    }

    async fn run_until(&mut self, time: Duration) {
        while self.start.elapsed() < time {
            self.line.act();
            self.request();
            self.answer();
            self.line.act();
            sleep(STEP).await;
        }
    }

    /// Sends all requests that the client may send now, in one piece.
    fn request(&mut self) {
        let mut bytes = Vec::new();
        while let Some(next) = self.dialog.exchanges.get(self.requests) {
            let earlier = self.dialog.exchanges[..self.requests].iter();
            let mut awaited = earlier.flat_map(|exchange| &exchange.answer);
            let pipelines =
                self.pace == Pace::Pipelines && self.requests > self.dialog.pipelines_from;
            let may_send = pipelines || awaited.all(|frame| self.line.client.has_heard(frame));
            if !may_send || self.has_client_left {
                break;
            }
            bytes.extend(&next.request);
            self.requests += 1;
        }
        self.send(&bytes);
    }

    fn answer(&mut self) {
        let exchanges = self.dialog.exchanges.iter().take(self.answers_up_to);
        for next in exchanges.skip(self.answered) {
            if !self.line.broker.has_heard(&next.request) {
                return;
            }
            self.line.broker.send(&next.answer.concat());
            self.answered += 1;
        }
    }

    async fn leave(&mut self, how: Meanwhile) {
        // Before its login, a client can only close its socket.
        if self.requests > self.dialog.login {
            match how {
                Meanwhile::GivesUp => self.send(&self.dialog.ping.clone()),
                Meanwhile::SaysGoodbye => self.send(&self.dialog.goodbye.clone()),
                _ => {}
            }
        }
        self.has_client_left = true;
        self.run_for(STEP).await;

        match how {
            Meanwhile::Resets => self.line.client.reset(),
            _ => self.line.client.socket.close(),
        }
    }

    fn send(&mut self, bytes: &[u8]) {
        if !bytes.is_empty() {
            self.line.client.send(bytes);
            self.sent.extend(bytes);
        }
    }

    fn moment(&self) -> Moment {
        let mut gifts = self.dialog.gifts.iter();
        Moment {
            answered: self.answered,
            has_gift: gifts.any(|gift| self.line.client.has_heard(gift)),
        }
    }
}

/// The time in which a peer reacts.
const STEP: Duration = Duration::from_millis(50);
