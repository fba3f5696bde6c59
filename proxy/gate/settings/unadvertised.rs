//! Remembers the clients to which no limit is advertised any more, until sizegate restarts.

use std::collections::VecDeque;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::policy::Identity;

/// Hashes of their names, the latest at the back. At most [`MAX_CLIENTS`].
#[derive(Debug, Default)]
pub(crate) struct UnadvertisedClients(Mutex<VecDeque<u64>>);

impl UnadvertisedClients {
    pub(crate) fn add(&self, who: &Identity<'_>) {
        let mut clients = self.lock();
        if clients.len() == MAX_CLIENTS {
            clients.pop_front();
        }
        clients.push_back(key(who));
    }

    pub(crate) fn contains(&self, who: &Identity<'_>) -> bool {
        let clients = self.lock();
        !clients.is_empty() && clients.contains(&key(who))
    }

    fn lock(&self) -> MutexGuard<'_, VecDeque<u64>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A client with an id may reconnect from another address.
fn key(who: &Identity<'_>) -> u64 {
    let peer = who.peer.filter(|_| who.client.is_none());
    let mut hasher = DefaultHasher::new();
    (peer, who.vhost, who.user, who.client).hash(&mut hasher);
    hasher.finish()
}

/// They take 128 KiB. A forgotten client is disconnected once more, and is then remembered again.
const MAX_CLIENTS: usize = 16_384;

#[cfg(test)]
#[test]
fn the_earliest_client_is_forgotten_first() {
    let clients = UnadvertisedClients::default();
    let ids = Vec::from_iter((0..=MAX_CLIENTS).map(|number| number.to_string()));
    let who = |number: usize| Identity {
        client: Some(&ids[number]),
        ..Identity::default()
    };
    (0..=MAX_CLIENTS).for_each(|number| clients.add(&who(number)));
    assert_eq!(
        [0, 1].map(|number| clients.contains(&who(number))),
        [false, true]
    );
}
