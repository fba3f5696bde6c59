//! Handshakes and connected clients on one thread. Their work only advances the paused clock.

use std::future::{pending, poll_fn};
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Waker};
use std::time::Duration;

use gate::{Ending, Reason};
use tokio::task::{JoinSet, yield_now};
use tokio::time::{Instant, advance, sleep};

use crate::relay::start::handshake::Handshake;
use crate::relay::start::time_share::{Ticket, TimeShare};

const SIGNATURE: Duration = Duration::from_millis(1);
const DEVICES: u32 = 1_000;
/// A tenth of the time that the last device waits.
const TIMEOUT: Duration = Duration::from_millis(100);

/// Keeps the thread busy for a time.
fn work(time: Duration) {
    _ = pin!(advance(time)).poll(&mut Context::from_waker(Waker::noop()));
}

fn time_share() -> Arc<TimeShare> {
    let share = Arc::new(TimeShare::default());
    tokio::spawn(Arc::clone(&share).run());
    share
}

async fn handshake(share: Arc<TimeShare>, steps: impl Future<Output = ()>) -> Result<(), Ending> {
    let mut handshake = Handshake::until(Instant::now() + TIMEOUT, None);
    let mut ticket = Ticket::new(share);
    let mut steps = pin!(steps);
    poll_fn(|cx| handshake.poll_within(cx, steps.as_mut(), Some(&mut ticket))).await
}

/// Plays a storm in which no device may time out. Returns its duration.
async fn storm(share: Arc<TimeShare>) -> Duration {
    let start = Instant::now();
    let device = |_| {
        handshake(Arc::clone(&share), async {
            work(SIGNATURE);
            sleep(SIGNATURE).await;
        })
    };
    let results = JoinSet::from_iter((0..DEVICES).map(device))
        .join_all()
        .await;
    assert!(results.iter().all(Result::is_ok));
    start.elapsed()
}

#[tokio::test(start_paused = true)]
async fn a_quiet_client_waits_for_one_signature_and_a_silent_device_delays_no_storm() {
    let share = time_share();
    let silent = tokio::spawn(handshake(Arc::clone(&share), pending()));
    let storm = tokio::spawn(storm(share));
    while !storm.is_finished() {
        let due = Instant::now() + 5 * SIGNATURE;
        tokio::time::sleep_until(due).await;
        assert!(due.elapsed() <= SIGNATURE, "{:?}", due.elapsed());
    }
    assert!(storm.await.unwrap() <= (DEVICES + 2) * SIGNATURE);
    assert_eq!(
        silent.await.unwrap().unwrap_err().reason,
        Reason::HandshakeTimeout
    );
}

#[tokio::test(start_paused = true)]
async fn neither_a_storm_nor_busy_clients_starve_on_a_full_thread() {
    for clients in [1, 16, 1_000] {
        let busy = |_| async move {
            loop {
                work(16 * SIGNATURE / clients);
                yield_now().await;
            }
        };
        let _busy: JoinSet<()> = (0..clients).map(busy).collect();
        let slowdown = storm(time_share())
            .await
            .div_duration_f64(DEVICES * SIGNATURE);
        assert!(
            (1.8..3.0).contains(&slowdown),
            "{slowdown} beside {clients} clients"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn an_endless_handshake_lets_newer_ones_pass() {
    let share = time_share();
    tokio::spawn(Ticket::new(Arc::clone(&share)).run(async {
        for _ in 0..10 * DEVICES {
            work(SIGNATURE);
            yield_now().await;
        }
    }));
    assert!(storm(share).await < 2 * DEVICES * SIGNATURE);
}
