//! Overlapping attempts to reach the addresses of a broker (RFC 8305 §5).
//!
//! The next attempt starts when one has failed, or after a short delay. So a silent address does not
//! use up the client's time.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::time::timeout;

use super::ConnectError;

/// The first connection that `open` makes to any address. The other attempts are cancelled.
pub(super) async fn first_connected<T, F: Future<Output = Result<T, ConnectError>>>(
    mut addresses: Vec<SocketAddr>,
    open: impl Fn(SocketAddr) -> F,
) -> Result<T, ConnectError> {
    // A whole family may be silent, so the other family gets the second attempt.
    if let Some((first, rest)) = addresses.split_first_mut()
        && let Some(other) = rest
            .iter()
            .position(|address| address.is_ipv4() != first.is_ipv4())
    {
        rest.rotate_left(other);
    }

    let mut untried = addresses.into_iter();
    let mut running = Vec::new();
    let mut failed = VecDeque::new();
    let mut cause = ConnectError::Resolve(io::ErrorKind::NotFound.into());
    let mut next = untried.next();

    loop {
        running.extend(next.map(|address| (address, Box::pin(open(address)))));
        if running.is_empty() {
            return Err(cause);
        }
        next = match timeout(DELAY, poll_fn(|cx| poll_any(&mut running, cx))).await {
            Ok((_, Ok(connected))) => return Ok(connected),
            Ok((address, Err(error))) => {
                // Ports run out, and sources are blocked, only towards an address on which the broker listens, so that error
                // is kept.
                // A refusal says more than an address without a route, such as `::1` on a host without IPv6.
                let is_refused = matches!(cause, ConnectError::Refused(_));
                if !cause.is_local() && (!is_refused || error.is_local()) {
                    cause = error;
                }
                failed.push_back(address);
                untried.next()
            }
            // While one address is silent, a restarting broker may return on another.
            Err(_) => untried.next().or_else(|| failed.pop_front()),
        };
    }
}

/// Removes an attempt that has ended, and returns its address and its result.
fn poll_any<F: Future>(
    running: &mut Vec<(SocketAddr, Pin<Box<F>>)>,
    cx: &mut Context<'_>,
) -> Poll<(SocketAddr, F::Output)> {
    for (index, (_, attempt)) in running.iter_mut().enumerate() {
        if let Poll::Ready(result) = attempt.as_mut().poll(cx) {
            return Poll::Ready((running.remove(index).0, result));
        }
    }
    Poll::Pending
}

/// The time between the starts of two attempts.
const DELAY: Duration = Duration::from_millis(250);

#[cfg(test)]
mod tests {
    use tokio::time::{Instant, sleep};

    use super::*;

    const UP: &str = "127.0.0.1:1";
    const SLOW: &str = "127.0.0.1:2";
    const DOWN: &str = "127.0.0.1:3";
    const RESTARTING: &str = "127.0.0.1:4";
    const SILENT: &str = "127.0.0.1:5";
    const NO_ROUTE: &str = "[::1]:3";
    const SILENT_V6: &str = "[::1]:5";

    #[tokio::test(start_paused = true)]
    async fn the_first_address_that_answers_is_used() {
        for (addresses, expected, delays) in [
            (&[UP, SLOW][..], Ok(UP), 0),
            (&[DOWN, UP], Ok(UP), 0),
            (&[SILENT, SILENT, UP], Ok(UP), 2),
            (&[SILENT_V6, SILENT_V6, SILENT_V6, UP], Ok(UP), 1),
            (&[SLOW, SILENT, DOWN], Ok(SLOW), 5),
            (&[SILENT, RESTARTING], Ok(RESTARTING), 3),
            (&[DOWN, DOWN], Err("refused"), 0),
            (&[DOWN, NO_ROUTE], Err("refused"), 0),
            (&[], Err("resolve"), 0),
        ] {
            let start = Instant::now();
            let open = |address: SocketAddr| async move {
                match &*address.to_string() {
                    UP => {}
                    RESTARTING if start.elapsed() >= 3 * DELAY => {}
                    SLOW => sleep(5 * DELAY).await,
                    SILENT | SILENT_V6 => sleep(100 * DELAY).await,
                    NO_ROUTE => return Err(ConnectError::Unreachable(io::ErrorKind::Other.into())),
                    _ => return Err(ConnectError::Refused(io::ErrorKind::Other.into())),
                }
                Ok(address.to_string())
            };
            let parsed = addresses.iter().map(|it| it.parse().unwrap()).collect();
            let result = first_connected(parsed, open).await;
            let result = result.as_deref().map_err(ConnectError::reason);
            assert_eq!(result, expected, "{addresses:?}");
            assert_eq!(start.elapsed(), delays * DELAY, "{addresses:?}");
        }
    }
}
