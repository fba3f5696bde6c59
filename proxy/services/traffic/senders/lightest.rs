//! Which rows of connected clients a full table gives up next.
//!
//! A search reads all rows. In a fleet of equals, newcomers earn rows many times a second, so each search finds all
//! rows that are about as light as the lightest, and they leave in turn.

use std::cmp::Reverse;

use super::weight::{Weight, lightest};
use crate::services::names::ClientKey;

/// The rows that the last search has found.
#[derive(Debug, Default)]
pub(super) struct LightRows {
    /// The lightest last. At most [`MAX_FOUND`].
    clients: Vec<ClientKey>,
    /// A row that has since grown beyond this is no longer light.
    most: Weight,
}

impl LightRows {
    /// Finds the lightest row, and those that weigh less than the newcomer that will replace it.
    pub(super) fn search(&mut self, mut rows: Vec<(&ClientKey, Weight)>) {
        let (_, needed) = lightest(rows.clone(), MAX_CHATTY).expect("a full list");
        self.most = Weight {
            bytes: needed.bytes.max(needed.bytes.saturating_mul(2) - 1),
            ..needed
        };

        rows.retain(|(_, weight)| !weight.exceeds(self.most));
        rows.sort_unstable_by_key(|(_, weight)| Reverse(weight.bytes));
        let found = rows.iter().skip(rows.len().saturating_sub(MAX_FOUND));
        self.clients = Vec::from_iter(found.map(|(client, _)| ClientKey::clone(client)));
    }

    /// The next row that is still light, and the bytes or the messages that earn its place.
    pub(super) fn next(
        &mut self,
        weight_of: impl Fn(&ClientKey) -> Option<Weight>,
    ) -> Option<(ClientKey, Weight)> {
        loop {
            let client = self.clients.last()?;
            match weight_of(client).filter(|weight| !weight.exceeds(self.most)) {
                Some(Weight { bytes, .. }) => {
                    return Some((client.clone(), Weight { bytes, ..self.most }));
                }
                None => self.clients.pop(),
            };
        }
    }
}

/// The most rows that stay for their messages.
const MAX_CHATTY: usize = 64;
const MAX_FOUND: usize = 128;
