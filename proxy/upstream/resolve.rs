//! The addresses of a broker's name.
//!
//! A look-up blocks a thread and cannot be cancelled, so all clients that wait for a name share one
//! look-up. Its result is not kept, because the address of a broker in a cluster can change.

use std::collections::BTreeMap;
use std::io;
use std::net::{SocketAddr, ToSocketAddrs};
use std::sync::{Arc, Mutex};

use tokio::sync::watch;
use tokio::task::spawn_blocking;

use crate::config::Upstream;
use crate::lock::lock;

/// Receives the result of a look-up. The channel is closed once the look-up has ended.
type Lookup = watch::Receiver<Result<Vec<SocketAddr>, Arc<io::Error>>>;

/// The addresses of a broker, in the order that the system prefers.
pub(super) async fn resolve(upstream: &Upstream) -> io::Result<Vec<SocketAddr>> {
    if let Ok(ip) = upstream.host.parse() {
        return Ok(vec![SocketAddr::new(ip, upstream.port)]);
    }
    let name = (upstream.host.to_string(), upstream.port);
    let look_up = move || name.to_socket_addrs().map(Iterator::collect);
    result_of(join_or_start(upstream.to_string(), look_up)).await
}

fn join_or_start(
    name: String,
    look_up: impl FnOnce() -> io::Result<Vec<SocketAddr>> + Send + 'static,
) -> Lookup {
    /// The latest look-up of each configured broker, for all threads.
    static LATEST: Mutex<BTreeMap<String, Lookup>> = Mutex::new(BTreeMap::new());
    let mut latest = lock(&LATEST);
    let is_running = |lookup: &&Lookup| matches!(lookup.has_changed(), Ok(false));
    if let Some(running) = latest.get(&name).filter(is_running) {
        return running.clone();
    }
    let (sender, lookup) = watch::channel(Ok(Vec::new()));
    spawn_blocking(move || sender.send(look_up().map_err(Arc::new)));
    latest.insert(name, lookup.clone());
    lookup
}

async fn result_of(mut lookup: Lookup) -> io::Result<Vec<SocketAddr>> {
    lookup.changed().await.map_err(io::Error::other)?;
    let result = lookup.borrow().clone();
    result.map_err(|error| io::Error::new(error.kind(), error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn clients_share_a_running_look_up_but_not_a_finished_one() {
        let at = |port| vec![SocketAddr::from(([127, 0, 0, 1], port))];
        let (answer, answered) = std::sync::mpsc::channel();
        let first = join_or_start("slow".into(), move || Ok(answered.recv().unwrap()));
        let second = join_or_start("slow".into(), move || Ok(at(2)));
        let other = join_or_start("other".into(), move || Ok(at(3)));
        assert_eq!(result_of(other).await.unwrap(), at(3));
        drop(first);
        answer.send(at(1)).unwrap();
        assert_eq!(result_of(second).await.unwrap(), at(1));
        let later = join_or_start("slow".into(), move || Ok(at(4)));
        assert_eq!(result_of(later).await.unwrap(), at(4));
    }
}
