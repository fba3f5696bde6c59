//! The places under connection limits.
//!
//! A place is taken once the broker has accepted its holder. Before that it is only claimed, so that clients that
//! log in together do not exceed the limit. Each entry belongs to an open connection.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use gate::contract::Standing;

/// The places of all owners.
#[derive(Debug, Default)]
pub(super) struct Places(Mutex<HashMap<u64, OwnerPlaces>>);

/// The number of connections of each holder. A holder has several during a take-over.
#[derive(Debug, Default)]
pub(super) struct OwnerPlaces {
    taken: HashMap<u64, u32>,
    claimed: HashMap<u64, u32>,
}

/// A request for a place.
#[derive(Clone, Copy, Debug)]
pub(super) struct PlaceRequest {
    pub(super) owner: u64,
    /// The same for connections that take over from each other.
    pub(super) holder: u64,
    pub(super) standing: Standing,
    pub(super) most: u64,
    /// The worst shortage that does not stop the request.
    pub(super) overrides: Option<Shortage>,
}

/// Why no place is free.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Shortage {
    /// The broker may still refuse some of the holders.
    Claimed,
    Taken,
}

/// A place or a claim, which is given up when this is dropped.
#[derive(Debug)]
pub(super) struct Place {
    places: Arc<Places>,
    request: PlaceRequest,
}

impl Places {
    /// Returns the place, if the request gets one, and the shortage, if there is one.
    pub(super) fn request(
        self: &Arc<Self>,
        mut request: PlaceRequest,
    ) -> (Option<Place>, Option<Shortage>) {
        let mut owners = self.lock();
        let own = owners.entry(request.owner).or_default();
        let (taken, claimed) = (own.taken.len() as u64, own.claimed.len() as u64);
        let shortage = if own.taken.contains_key(&request.holder) {
            // The place must not become free between the old connection and the new one.
            request.standing = Standing::Accepted;
            None
        } else if taken >= request.most {
            Some(Shortage::Taken)
        } else {
            let is_new =
                request.standing < Standing::Accepted && !own.claimed.contains_key(&request.holder);
            (is_new && taken + claimed >= request.most).then_some(Shortage::Claimed)
        };
        let place = (shortage <= request.overrides).then(|| {
            *own.holders(request.standing)
                .entry(request.holder)
                .or_default() += 1;
            Place {
                places: Arc::clone(self),
                request,
            }
        });
        (place, shortage)
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, HashMap<u64, OwnerPlaces>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl OwnerPlaces {
    fn holders(&mut self, standing: Standing) -> &mut HashMap<u64, u32> {
        match standing {
            Standing::Accepted => &mut self.taken,
            _ => &mut self.claimed,
        }
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let (owner, holder) = (self.request.owner, self.request.holder);
        let mut owners = self.places.lock();
        let own = owners.entry(owner).or_default();
        let holders = own.holders(self.request.standing);
        if let Some(connections @ 2..) = holders.remove(&holder) {
            holders.insert(holder, connections - 1);
        }
        if own.taken.is_empty() && own.claimed.is_empty() {
            owners.remove(&owner);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_that_log_in_together_do_not_exceed_the_limit() {
        let places = Arc::new(Places::default());
        let claims = [1, 2, 3].map(|holder| {
            places.request(PlaceRequest {
                owner: 0,
                holder,
                standing: Standing::Claimed,
                most: 2,
                overrides: None,
            })
        });
        let results = claims.map(|(place, shortage)| (place.is_some(), shortage));
        assert_eq!(
            results,
            [(true, None), (true, None), (false, Some(Shortage::Claimed))]
        );
        assert!(places.lock().is_empty());
    }
}
