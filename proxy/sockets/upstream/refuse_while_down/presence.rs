//! Tells a broker that is away from one that is only busy.
//!
//! One refusal proves little, because an address may stand for several brokers. Neither does a silence, because a broker
//! with a full accept queue is silent too. So further checks follow, and the broker is away only if neither they nor any
//! client get through.

use std::io::ErrorKind;
use std::time::Duration;

use tokio::select;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until, timeout};

use crate::sockets::upstream::ConnectError;

/// What it takes for a broker to count as away: either of these, without a success.
#[derive(Clone, Copy, Debug)]
pub(super) struct Doubt {
    pub(super) refusals: u32,
    pub(super) silence: Duration,
}

/// Checks a broker until it is known to be there or away.
pub(super) async fn find<F>(
    check: impl Fn() -> F,
    has_client_connected: impl Fn() -> bool,
    doubt: Doubt,
) -> Result<(), ConnectError>
where
    F: Future<Output = Result<(), ConnectError>> + Send + 'static,
{
    let mut checks = JoinSet::new();
    checks.spawn(timeout(MAX_CHECK, check()));
    let mut next_check = Instant::now() + CHECK_PAUSE;
    let mut deadline = Instant::now() + doubt.silence;
    let mut refusals = 0;
    let mut cause = ConnectError::Timeout;

    loop {
        select! {
            // A result comes first, because the deadline may have passed only while this thread was busy.
            biased;
            Some(ended) = checks.join_next() => match ended {
                Ok(Ok(Ok(()))) => return Ok(()),
                Ok(Ok(Err(error))) if shows_absence(&error) => {
                    refusals += 1;
                    if has_client_connected() {
                        return Ok(());
                    }
                    if refusals >= doubt.refusals {
                        return Err(error);
                    }
                    // Two checks follow each refusal, so that a distant broker needs only a few round trips.
                    for _ in 0..2 {
                        checks.spawn(timeout(MAX_CHECK, check()));
                    }
                }
                Ok(Ok(Err(error))) if error.is_local() => deadline = Instant::now() + doubt.silence,
                Ok(Ok(Err(error))) => cause = error,
                Ok(Err(_)) | Err(_) => {}
            },
            () = sleep_until(next_check.min(deadline)) => {
                if has_client_connected() {
                    return Ok(());
                }
                if deadline <= next_check {
                    return Err(cause);
                }

                checks.spawn(timeout(MAX_CHECK, check()));
                // After a late check, the broker still gets its time to answer.
                deadline += next_check.elapsed();
                next_check = Instant::now() + CHECK_PAUSE;
            }
        }
    }
}

/// Whether the broker's host or the name service has answered that there is no broker.
fn shows_absence(error: &ConnectError) -> bool {
    match error {
        ConnectError::Refused(_) => true,
        ConnectError::Resolve(cause) => cause.kind() == ErrorKind::NotFound,
        _ => false,
    }
}

/// The time between two checks of a broker that has not accepted the last one.
pub(super) const CHECK_PAUSE: Duration = Duration::from_millis(200);
/// The longest time for one check. It bounds the number of pending checks.
const MAX_CHECK: Duration = Duration::from_secs(4);

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::io;

    use rustix::io::Errno;
    use tokio::time::sleep;

    use super::*;

    /// The milliseconds that a check takes, and its result.
    type Reply = (u64, fn() -> Result<(), ConnectError>);

    const UP: Reply = (0, || Ok(()));
    const FAR: Reply = (700, || Ok(()));
    const SILENT: Reply = (60_000, || Ok(()));
    const REFUSED: Reply = (0, || Err(ConnectError::Refused(ErrorKind::Other.into())));
    const FAR_REFUSED: Reply = (50, REFUSED.1);
    const NO_NAME: Reply = (0, || Err(ConnectError::Resolve(ErrorKind::NotFound.into())));
    const SERVFAIL: Reply = (0, || Err(ConnectError::Resolve(ErrorKind::Other.into())));
    const NO_DESCRIPTOR: Reply = (0, || {
        Err(ConnectError::Unreachable(io::Error::from(Errno::MFILE)))
    });

    /// The reason why the broker is away, and when that is known. The last reply repeats.
    async fn play(replies: &[Reply], client_at: Duration) -> (Option<&'static str>, u128) {
        let (start, count) = (Instant::now(), Cell::new(0));
        let check = || {
            let (millis, result) = replies[count.replace(count.get() + 1).min(replies.len() - 1)];
            async move {
                sleep(Duration::from_millis(millis)).await;
                result()
            }
        };
        let doubt = Doubt {
            refusals: 7,
            silence: Duration::from_secs(1),
        };
        let found = find(check, || start.elapsed() >= client_at, doubt).await;
        (
            found.err().map(|it| it.reason()),
            start.elapsed().as_millis(),
        )
    }

    #[tokio::test(start_paused = true)]
    async fn a_broker_is_away_if_it_keeps_refusing_or_answers_nothing_in_time() {
        let short_of_descriptors = [&[NO_DESCRIPTOR; 10][..], &[UP]].concat();
        for (replies, expected) in [
            (&[UP][..], (None, 0)),
            (&[FAR], (None, 700)),
            (&[SILENT, SILENT, SILENT, SILENT, UP], (None, 800)),
            (&[SERVFAIL, UP], (None, 200)),
            (&short_of_descriptors, (None, 2_000)),
            (&[REFUSED], (Some("refused"), 0)),
            (&[FAR_REFUSED], (Some("refused"), 150)),
            (
                &[REFUSED, REFUSED, REFUSED, REFUSED, UP, REFUSED],
                (None, 0),
            ),
            (&[SILENT, REFUSED], (Some("refused"), 200)),
            (&[NO_NAME], (Some("resolve"), 0)),
            (&[SERVFAIL], (Some("resolve"), 1_000)),
            (&[SILENT], (Some("timeout"), 1_000)),
        ] {
            assert_eq!(play(replies, Duration::MAX).await, expected);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_broker_that_accepts_a_client_is_only_busy() {
        let last_moment = Duration::from_millis(990);
        assert_eq!(play(&[SILENT], last_moment).await, (None, 1_000));
        assert_eq!(play(&[REFUSED], Duration::ZERO).await, (None, 0));
    }
}
