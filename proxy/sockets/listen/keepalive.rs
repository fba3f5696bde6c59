//! TCP keepalive towards clients (`--tcp-keepalive`).
//!
//! The broker's own probes end at sizegate, so they no longer keep a connection alive in a load balancer.

use std::time::Duration;

use socket2::{SockRef, TcpKeepalive};
use tokio::net::TcpStream;

/// Probes a client whenever it has been idle for this time.
///
/// An unanswered probe is repeated after the same time. The system's 75 seconds would be too late for a load balancer
/// with a short timeout, and would give up a sleeping device sooner than a long idle time suggests.
pub(crate) fn keep_alive(client: &TcpStream, idle: Duration) {
    let probes = TcpKeepalive::new().with_time(idle).with_interval(idle);
    // An error means that the client has reset its connection, which the first read reports.
    let _ = SockRef::from(client).set_tcp_keepalive(&probes);
}
