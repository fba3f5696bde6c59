//! What clients owe for the messages that have passed without their delay.
//!
//! A debt belongs to one client, so that it delays no other that shares the allowance or the IP address.
//!
//! ```text
//! With 10 messages a second:
//!     a leaves 2,000 messages behind   a owes the maximum of 120 s, and its logins are held for 60 s
//!     b leaves 300 messages behind     b owes 30 s, so it can log in, but its next messages wait
//! ```
//!
//! An MQTT client is known by its user and client id. Any other client is known by its user, vhost and connection name
//! at its IP address, so clients without such a name share a debt. A debt is forgiven if its table is full, because no
//! other client may pay it.
//!
//! A client that leaves or cancels behind each batch still gets up to one read-ahead a minute, which can be many times
//! its rate. One that changes its id gets that with each id. Only a rate that refuses bounds these.

use std::collections::HashMap;
use std::sync::Mutex;
use std::time::Duration;

use super::buckets::{Bucket, Nanos, SECOND, postponed};
use crate::services::lock::lock;

/// The debt of one client under one rule.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Debt {
    /// When it is paid; at most [`MAX_DEBT`] from now.
    paid_at: Nanos,
    /// When the allowance would be full again if it had been charged instead.
    full_at: Nanos,
    /// Until this time, the client is delayed although its rates would refuse.
    spared_until: Nanos,
}

/// The time until a debt is paid, as the log shows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct OpenDebt(pub(crate) Duration);

/// The key of a client within one allowance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Debtor(pub(crate) u64);

/// All debts that are not paid yet.
#[derive(Debug, Default)]
pub(crate) struct Debts(Mutex<DebtTable>);

#[derive(Debug, Default)]
struct DebtTable {
    /// At most [`MAX_DEBTORS`].
    clients: HashMap<Debtor, Debt>,
    next_sweep: Nanos,
    /// A debt that holds the logins of all clients.
    #[cfg(test)]
    of_all: Debt,
}

impl Debt {
    /// Adds the time of some messages, and returns how much of it is within the maximum.
    pub(crate) fn add(&mut self, time: Nanos, bucket: &Bucket, now: Nanos) -> Nanos {
        let added = self.add_without_delay(time, now);
        let before = self.full_at.max(bucket.full_at()).max(now);
        self.full_at = before.saturating_add(added);
        added
    }

    /// Adds a time that holds logins like any other, but delays no message.
    pub(crate) fn add_without_delay(&mut self, time: Nanos, now: Nanos) -> Nanos {
        let before = self.paid_at.max(now);
        self.paid_at = postponed(before, now, time, MAX_DEBT);
        self.paid_at - before
    }

    /// Lets the messages wait as if this time had been added without a delay.
    pub(crate) fn shorten_delay(&mut self, time: Nanos) {
        self.full_at = self.full_at.saturating_sub(time);
    }

    /// When the client's next message may pass.
    #[inline]
    pub(crate) fn ready_at(self, bucket: &Bucket) -> Nanos {
        if self.full_at == 0 {
            return 0;
        }

        // The debt began where the allowance stood. If another client's huge message has been waived since, that was
        // much too late.
        let latest = bucket.full_at().max(self.paid_at).saturating_add(MAX_DEBT);
        bucket.ready_if_full_at(self.full_at.min(latest))
    }

    /// Whether it holds the client's logins. Reconnecting would otherwise be a way around the rate.
    pub(crate) fn is_large(self, now: Nanos) -> bool {
        self.paid_at > now.saturating_add(LARGE_DEBT)
    }

    /// Lets the rate delay the client instead of refusing it, also after a reconnect.
    pub(crate) fn spare(&mut self, now: Nanos) {
        self.spared_until = now.saturating_add(SPARED);
    }

    pub(crate) fn is_spared(self, now: Nanos) -> bool {
        self.spared_until > now
    }

    /// None once it is paid.
    pub(crate) fn open(self, now: Nanos) -> Option<OpenDebt> {
        (self.paid_at > now).then(|| OpenDebt(Duration::from_nanos(self.paid_at - now)))
    }
}

impl Debts {
    /// The debt with which a client returns.
    pub(crate) fn of(&self, debtor: Debtor) -> Debt {
        let table = lock(&self.0);
        table.clients.get(&debtor).copied().unwrap_or_default()
    }

    /// The debt for which a login is held, if there is one.
    pub(crate) fn holding(&self, debtor: Debtor, now: Nanos) -> Option<OpenDebt> {
        let debt = self.of(debtor);
        #[cfg(test)]
        let debt = std::cmp::max_by_key(debt, lock(&self.0).of_all, |it| it.paid_at);
        debt.open(now).filter(|_| debt.is_large(now))
    }

    /// Changes the debt of a client, unless it is new and the table is full.
    pub(crate) fn change(&self, debtor: Debtor, now: Nanos, change: impl FnOnce(&mut Debt)) {
        let table = &mut *lock(&self.0);
        if now >= table.next_sweep {
            table.next_sweep = now + SECOND;
            table
                .clients
                .retain(|_, debt| debt.paid_at > now || debt.is_spared(now));
        }

        if table.clients.len() < MAX_DEBTORS || table.clients.contains_key(&debtor) {
            change(table.clients.entry(debtor).or_default());
        }
    }
}

/// One burst must not lock a client out for long.
pub(super) const MAX_DEBT: Nanos = 120 * SECOND;
/// A smaller debt only delays messages.
pub(super) const LARGE_DEBT: Nanos = 60 * SECOND;
/// Long enough for the reconnect of a worker that backs off.
const SPARED: Nanos = 120 * SECOND;
/// The full table takes about 1 MiB.
const MAX_DEBTORS: usize = 20_000;

#[cfg(test)]
impl Debts {
    /// Holds all logins until this time.
    pub(super) fn hold_until(&self, time: Nanos) {
        lock(&self.0).of_all.paid_at = time + LARGE_DEBT;
    }

    pub(super) fn full_at(&self) -> Nanos {
        let tables = lock(&self.0);
        let times = tables.clients.values().map(|debt| debt.full_at);
        times.max().unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_table_forgives_further_debts_until_earlier_ones_are_paid() {
        let debts = Debts::default();
        let owe = |number: usize, now| {
            let debtor = Debtor(number as u64);
            debts.change(debtor, now, |debt| {
                _ = debt.add_without_delay(MAX_DEBT, now)
            });
            debts.holding(debtor, now).is_some()
        };
        assert!((0..MAX_DEBTORS).all(|number| owe(number, 0)));
        assert!(!owe(MAX_DEBTORS, 0));

        assert!(owe(MAX_DEBTORS, MAX_DEBT));
        assert_eq!(lock(&debts.0).clients.len(), 1);
    }
}
