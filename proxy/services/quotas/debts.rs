//! What clients owe for the messages that have passed without their delay.
//!
//! A debt belongs to one client, so that it delays no other that shares the allowance. But a client can change its id.
//! So the debts are also added up for each IP address, whose logins are held if several ids owe much.
//!
//! ```text
//! With 10 messages a second, at one address:
//!     a leaves 2,000 messages behind   a owes the maximum of 120 s, and its logins are held for 60 s
//!     b logs in                        only one client owes much, so b is admitted
//!     b leaves 300 messages behind     b owes 30 s, and the address 150 s; all its logins are held for 90 s
//! ```
//!
//! An MQTT client is known by its user and client id. Any other client is known by its user, vhost and connection name
//! at its IP address, so clients without such a name share a debt. A debt is forgiven if its table is full, because no
//! other client may pay it.
//!
//! A client that leaves or cancels behind each batch still gets up to one read-ahead a minute, which can be many times
//! its rate. Under a shared rate, each IP address gets that on top of what the connected clients send.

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
}

/// Whose debt holds a login.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Debtor {
    Client,
    /// Several client ids at its IP address.
    Address,
}

/// A debt as the log shows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct OpenDebt {
    pub(crate) debtor: Debtor,
    /// The time until it is paid.
    pub(crate) left: Duration,
}

/// The keys of a client and of its address, within one allowance.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DebtKeys {
    pub(crate) client: u64,
    pub(crate) address: u64,
}

/// All debts that are not paid yet.
#[derive(Debug, Default)]
pub(crate) struct Debts(Mutex<DebtTables>);

/// Each table has at most [`MAX_DEBTORS`] entries. A further debt is forgiven, because no other client may pay it.
#[derive(Debug, Default)]
struct DebtTables {
    clients: HashMap<u64, Debt>,
    addresses: HashMap<u64, AddressDebt>,
    next_sweep: Nanos,
}

/// The debts that have arisen at one address since it last owed nothing.
#[derive(Clone, Copy, Debug, Default)]
struct AddressDebt {
    /// When their sum is paid.
    paid_at: Nanos,
    /// When the largest one is paid.
    largest_paid_at: Nanos,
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

    /// None once it is paid.
    pub(crate) fn open(self, now: Nanos) -> Option<OpenDebt> {
        (self.paid_at > now).then(|| OpenDebt::new(Debtor::Client, self.paid_at, now))
    }
}

impl OpenDebt {
    fn new(debtor: Debtor, paid_at: Nanos, now: Nanos) -> Self {
        let left = Duration::from_nanos(paid_at.saturating_sub(now));
        Self { debtor, left }
    }
}

impl AddressDebt {
    /// Whether the debt is more than that of one client and its delayed neighbours.
    fn is_loop(&self, now: Nanos) -> bool {
        self.paid_at > now && self.paid_at > self.largest_paid_at.saturating_add(MIN_LOOP_DEBT)
    }

    fn add(&mut self, time: Nanos, now: Nanos) {
        self.paid_at = postponed(self.paid_at, now, time, MAX_ADDRESS_DEBT);
    }
}

impl Debts {
    /// The debt with which a client returns.
    pub(crate) fn of(&self, keys: DebtKeys) -> Debt {
        let tables = lock(&self.0);
        let debt = tables.clients.get(&keys.client);
        debt.copied().unwrap_or_default()
    }

    /// The debt for which a login is held, if there is one.
    pub(crate) fn holding(&self, keys: DebtKeys, now: Nanos) -> Option<OpenDebt> {
        let own = self.of(keys);
        if own.is_large(now) {
            return own.open(now);
        }

        let address = *lock(&self.0).addresses.get(&keys.address)?;
        let holds = address.is_loop(now) && address.paid_at > now.saturating_add(LARGE_DEBT);
        holds.then(|| OpenDebt::new(Debtor::Address, address.paid_at, now))
    }

    /// Whether several client ids at the address owe much.
    pub(crate) fn is_loop(&self, keys: DebtKeys, now: Nanos) -> bool {
        let tables = lock(&self.0);
        let address = tables.addresses.get(&keys.address);
        address.is_some_and(|address| address.is_loop(now))
    }

    /// Changes the debt of a client. `change` returns the time that it has added, which the address then owes too.
    pub(crate) fn change(
        &self,
        keys: DebtKeys,
        now: Nanos,
        change: impl FnOnce(&mut Debt) -> Nanos,
    ) {
        let tables = &mut *lock(&self.0);
        tables.sweep(now);

        // Without an entry for the client, its address would take each of its debts for that of another client.
        let Some(debt) = entry(&mut tables.clients, keys.client) else {
            return;
        };
        let added = change(debt);

        if let Some(address) = entry(&mut tables.addresses, keys.address) {
            address.add(added, now);
            address.largest_paid_at = address.largest_paid_at.max(debt.paid_at);
        }
    }

    /// Adds to the debt of an address, if its loop still runs.
    pub(crate) fn add_to_loop(&self, keys: DebtKeys, time: Nanos, now: Nanos) {
        let mut tables = lock(&self.0);
        let address = tables.addresses.get_mut(&keys.address);
        if let Some(address) = address.filter(|address| address.is_loop(now)) {
            address.add(time, now);
        }
    }
}

impl DebtTables {
    fn sweep(&mut self, now: Nanos) {
        if now >= self.next_sweep {
            self.next_sweep = now + SECOND;
            self.clients.retain(|_, debt| debt.paid_at > now);
            self.addresses.retain(|_, debt| debt.paid_at > now);
        }
    }
}

/// None if the key is new and the table is full.
fn entry<T: Default>(table: &mut HashMap<u64, T>, key: u64) -> Option<&mut T> {
    let has_room = table.len() < MAX_DEBTORS || table.contains_key(&key);
    has_room.then(|| table.entry(key).or_default())
}

/// One burst must not lock a client out for long.
pub(super) const MAX_DEBT: Nanos = 120 * SECOND;
/// A smaller debt only delays messages.
pub(super) const LARGE_DEBT: Nanos = 60 * SECOND;
/// A loop shows only with its second burst. The third one is held for the time of both.
const MAX_ADDRESS_DEBT: Nanos = 2 * MAX_DEBT - LARGE_DEBT;
/// While one client uses up a shared rate, its neighbours leave a few delayed messages behind too. That is no loop.
const MIN_LOOP_DEBT: Nanos = 10 * SECOND;
/// Both full tables take about 2 MiB.
const MAX_DEBTORS: usize = 20_000;

#[cfg(test)]
impl Debts {
    /// Holds the logins of an address until this time.
    pub(super) fn hold_until(&self, keys: DebtKeys, time: Nanos) {
        let debt = AddressDebt {
            paid_at: time + LARGE_DEBT,
            largest_paid_at: 0,
        };
        lock(&self.0).addresses.insert(keys.address, debt);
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
        let keys = |number: usize| DebtKeys {
            client: number as u64,
            address: number as u64,
        };
        let owe = |number, now| {
            debts.change(keys(number), now, |debt| {
                debt.add_without_delay(MAX_DEBT, now)
            });
            debts.holding(keys(number), now).is_some()
        };
        assert!((0..MAX_DEBTORS).all(|number| owe(number, 0)));
        assert!(!owe(MAX_DEBTORS, 0));

        assert!(owe(MAX_DEBTORS, MAX_DEBT));
        let tables = lock(&debts.0);
        assert_eq!([tables.clients.len(), tables.addresses.len()], [1, 1]);
    }

    #[test]
    fn a_forgiven_debt_does_not_move_to_the_neighbours() {
        let debts = Debts::default();
        let owe = |client, address, time| {
            let keys = DebtKeys { client, address };
            debts.change(keys, 0, |debt| debt.add_without_delay(time, 0));
        };
        // Two debtors share each address, so only the table of clients is full.
        (0..MAX_DEBTORS as u64).for_each(|client| owe(client, client / 2, MAX_DEBT));

        // A backlog is charged in many parts.
        let address = u64::MAX;
        (0..200).for_each(|_| owe(u64::MAX, address, SECOND));
        for client in [u64::MAX, u64::MAX - 1] {
            assert_eq!(debts.holding(DebtKeys { client, address }, 0), None);
        }
    }
}
