//! Detects a frozen broker: its port is open, but it answers no login.
//!
//! The evidence is that clients were connected to a broker, and that no client has got a single byte since. So a broker
//! that still serves its earlier clients goes unnoticed, and so does a frozen one beside a busy one.

use std::sync::Mutex;
use std::time::Duration;

use prometheus::IntCounter;
use tokio::time::Instant;

use crate::services::lock::lock;

#[derive(Debug)]
pub(crate) struct BrokerSilence {
    /// The bytes that all clients have got.
    delivered: IntCounter,
    unanswered: Mutex<Option<UnansweredLogins>>,
}

#[derive(Clone, Copy, Debug)]
struct UnansweredLogins {
    /// The value of the counter at each of these logins.
    delivered: u64,
    first: Instant,
    latest: Instant,
}

impl BrokerSilence {
    pub(super) fn new(delivered: IntCounter) -> Self {
        Self {
            delivered,
            unanswered: Mutex::default(),
        }
    }

    /// Records that a client has been connected to a broker.
    pub(super) fn await_answer(&self, now: Instant) {
        let delivered = self.delivered.get();
        let mut unanswered = lock(&self.unanswered);
        let earlier = unanswered.filter(|it| it.delivered == delivered);
        *unanswered = Some(UnansweredLogins {
            delivered,
            first: earlier.map_or(now, |it| it.first),
            latest: now,
        });
    }

    /// Records a close, or an answer that its client may have left too early to get.
    pub(crate) fn end(&self) {
        *lock(&self.unanswered) = None;
    }

    /// For how long logins have got no answer; none if that is still normal, or if no client tries any more.
    pub(crate) fn duration(&self, now: Instant, waiting_logins: u64) -> Option<Duration> {
        let logins = (*lock(&self.unanswered))?;
        let is_retried = logins.latest > logins.first && now < logins.latest + MAX_RETRY_PAUSE;
        let is_silent = logins.delivered == self.delivered.get();
        let duration = now.saturating_duration_since(logins.first);
        (is_silent && duration >= MIN_SILENCE && (waiting_logins > 0 || is_retried))
            .then_some(duration)
    }
}

/// With the two seconds between their reports, the views show a silence within ten.
const MIN_SILENCE: Duration = Duration::from_secs(5);
/// Devices give up and try again, so at times none of them waits.
const MAX_RETRY_PAUSE: Duration = Duration::from_secs(30);

#[cfg(test)]
#[test]
fn logins_are_unanswered_while_clients_try_and_get_no_byte() {
    let delivered = IntCounter::new("bytes", "bytes").unwrap();
    let silence = BrokerSilence::new(delivered.clone());
    let start = Instant::now();
    let at = |seconds| start + Duration::from_secs(seconds);
    let lasted = |seconds, waiting| Some(silence.duration(at(seconds), waiting)?.as_secs());
    assert_eq!(lasted(9, 1), None);

    silence.await_answer(at(0));
    assert_eq!(
        [lasted(4, 1), lasted(5, 1), lasted(5, 0)],
        [None, Some(5), None]
    );
    silence.await_answer(at(6));
    assert_eq!([lasted(35, 0), lasted(36, 0)], [Some(35), None]);

    delivered.inc();
    assert_eq!(lasted(40, 1), None);
    silence.await_answer(at(40));
    assert_eq!(lasted(47, 1), Some(7));
    silence.end();
    assert_eq!(lasted(47, 1), None);
}
