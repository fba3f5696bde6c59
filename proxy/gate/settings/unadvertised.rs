//! Remembers the clients to which no limit is advertised any more, until sizegate restarts.
//!
//! Only a client that has chosen its own id is remembered. Any other would stand for all clients without an id.

use std::collections::VecDeque;
use std::sync::Mutex;

use super::lock;
use crate::hash::hash_of;
use crate::policy::Identity;

/// Hashes of their names, the latest at the back. At most [`MAX_CLIENTS`].
#[derive(Debug, Default)]
pub(crate) struct UnadvertisedClients(Mutex<VecDeque<u64>>);

impl UnadvertisedClients {
    /// Returns whether the client has an id, and is therefore remembered.
    pub(crate) fn add(&self, who: &Identity<'_>) -> bool {
        let Some(key) = key(who) else {
            return false;
        };
        let mut clients = lock(&self.0);
        if clients.len() == MAX_CLIENTS {
            clients.pop_front();
        }
        clients.push_back(key);
        true
    }

    pub(crate) fn contains(&self, who: &Identity<'_>) -> bool {
        let clients = lock(&self.0);
        !clients.is_empty() && key(who).is_some_and(|key| clients.contains(&key))
    }
}

/// The IP address is no part of the key, because the client may reconnect from another one.
fn key(who: &Identity<'_>) -> Option<u64> {
    Some(hash_of((who.vhost, who.user, who.client?)))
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
    assert!((0..=MAX_CLIENTS).all(|number| clients.add(&who(number))));
    assert_eq!(
        [0, 1].map(|number| clients.contains(&who(number))),
        [false, true]
    );
}
