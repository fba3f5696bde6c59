//! Keeps connections that are still starting from exhausting the memory.
//!
//! Such a connection has no pump that could reset it, but its TLS state and its unread bytes take memory like any other.

use std::future::poll_fn;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::Poll;

use gate::{Ending, Reason};

use crate::relay::Relay;
use crate::relay::record::ConnectionRecord;
use crate::services::telemetry::Incident;

/// Runs the start of a connection, but not during an emergency. Returns `None` if it is closed for lack of memory.
///
/// It is listed as the smallest of all stalls, so it is closed when no stalled connection is left.
pub(in crate::relay) fn within_memory<T, F: Future<Output = Option<T>>>(
    shared: &Arc<Relay>,
    (connection, peer): (u64, SocketAddr),
    start: Pin<Box<F>>,
) -> impl Future<Output = Option<T>> + use<T, F> {
    let shared = Arc::clone(shared);
    let memory = shared.memory();
    let stall = memory.is_limited().then(|| memory.stall(0));
    let mut running = Some((start, stall));

    poll_fn(move |cx| {
        if let Some((_, Some(stall))) = &mut running
            && stall.poll_closed(cx).is_ready()
        {
            // This closes the sockets.
            running = None;
        }

        if shared.memory().await_emergency(cx).is_some() {
            return Poll::Pending;
        }
        if let Some((start, _)) = &mut running {
            return start.as_mut().poll(cx);
        }

        let record = ConnectionRecord::new(&shared.services, connection, peer);
        record.incident(Incident::Evicted, None);
        record.close_early(Ending::ours(Reason::TooManyConnections), None);
        Poll::Ready(None)
    })
}
