//! Finds the ids of a sum of oversized messages in the records, for the key `oversized[].ids` and for snapshots.

use std::sync::Arc;

use gate::RefusedIds;

use super::observed::Oversized;
use crate::services::names::{ClientKey, without_signatures};
use crate::services::telemetry::records::{Cause, Record};

/// A message over its limit that has ids.
#[derive(Clone, Debug)]
pub(crate) struct NamedRefusal {
    pub(crate) ids: RefusedIds,
    /// Its own size, which may be below that of its sum.
    pub(crate) size: u64,
}

impl Oversized {
    /// Adds the ids of its records, which come with the newest first. Messages with different ids are no repeats.
    pub(crate) fn with_ids(mut self, records: &[Arc<Record>]) -> Self {
        let rule = without_signatures(&self.message.rule);
        let own = records.iter().filter(|record| self.has(record, &rule));
        let (mut ids, mut messages) = (Vec::<NamedRefusal>::new(), 0);
        let mut same_size = self.message.same_size;

        for record in own {
            if messages >= self.message.messages || ids.len() == MAX_IDS {
                break;
            }
            let own = RefusedIds {
                message_id: record.message.message_id.clone(),
                correlation_id: record.message.correlation_id.clone(),
            };
            if !own.is_empty() && ids.iter().all(|it| it.ids != own) {
                if !ids.is_empty() {
                    same_size = same_size.min(messages);
                }
                let size = record.message.size.unwrap_or_default();
                ids.push(NamedRefusal { ids: own, size });
            }
            messages += record.messages;
        }

        (self.ids, self.message.same_size) = (ids, same_size);
        self
    }

    fn has(&self, record: &Record, rule: &str) -> bool {
        let (sum, sender, event) = (&self.message, &record.sender, &record.event);
        let has_sender = || {
            let names = [&sender.vhost, &sender.user, &sender.client];
            let client = ClientKey::of(
                names.map(|it| it.as_deref().map(Into::into)),
                sender.peer.ip(),
            );
            client.has_user_of(&sum.client)
        };
        (event.reason, event.direction, event.verdict) == (Cause::Size, sum.direction, self.verdict)
            && record.message.address.as_deref().unwrap_or_default() == sum.address
            && event.rule.as_deref() == Some(rule)
            && (sender.user == sum.client.user || sum.client.user.is_none())
            && has_sender()
    }
}

/// A sum has the ids of this many messages.
pub(crate) const MAX_IDS: usize = 16;
