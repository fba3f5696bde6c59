//! One rate of one connection. Its ordinary messages use an allowance that other clients may share. Messages that had
//! to pass too early are charged to this client alone, as its *debt*, so that the others do not wait for them.
//!
//! A connection takes its client's debt over at its login, and from then on sees only what it adds itself. So no
//! departure delays a client that is already connected.

use std::sync::Arc;

use policy::{Quota, QuotaKind, RuleLabel};

use crate::services::quotas::{Bucket, Debt, Debtor, Nanos, OpenDebt, QuotaUsage};

/// A rate that applies to a client.
#[derive(Debug)]
pub(in crate::relay) struct Rate {
    pub(super) kind: QuotaKind,
    pub(super) rule: RuleLabel,
    pub(super) bucket: Arc<Bucket>,
    usage: Arc<QuotaUsage>,
    debtor: Debtor,
    debt: Debt,
    /// What the latest message has been charged.
    last: Charge,
    /// Whether a cancel has let its waiting messages pass early. It also counts if the client was ahead of its rate at
    /// its login. A pool that connects for each job would otherwise get one such cancel for each job, and have no rate.
    has_used_free_cancel: bool,
}

/// What one message has cost.
#[derive(Clone, Copy, Debug, Default)]
struct Charge {
    /// The bytes or messages that were taken from the allowance.
    taken: u64,
    /// The time that was added to the debt.
    owed: Nanos,
}

impl Rate {
    /// A rate without a debt.
    pub(in crate::relay) fn new(
        quota: &Quota,
        bucket: Arc<Bucket>,
        debtor: Debtor,
        usage: &Arc<QuotaUsage>,
    ) -> Self {
        Self {
            kind: quota.kind,
            rule: quota.rule.clone(),
            bucket,
            usage: Arc::clone(usage),
            debtor,
            debt: Debt::default(),
            last: Charge::default(),
            has_used_free_cancel: false,
        }
    }

    /// Takes over what the client's earlier connections owe.
    pub(in crate::relay) fn log_in(&mut self) {
        self.debt = self.usage.debts.of(self.debtor);
        self.has_used_free_cancel = self.debt.open(self.usage.now()).is_some();
    }

    /// After a reload, keeps the debt if the rule is unchanged.
    pub(super) fn continue_from(&mut self, earlier: &Self) {
        if self.debtor == earlier.debtor {
            self.debt = earlier.debt;
            self.has_used_free_cancel = earlier.has_used_free_cancel;
        }
    }

    /// See [`Debt::spare`].
    pub(super) fn spare(&self) {
        let now = self.usage.now();
        self.usage
            .debts
            .change(self.debtor, now, |debt| debt.spare(now));
    }

    pub(super) fn debt(&self) -> Debt {
        self.debt
    }

    /// When the debt lets the next message pass.
    #[inline]
    pub(super) fn debt_ready_at(&self) -> Nanos {
        self.debt.ready_at(&self.bucket)
    }

    /// The bytes or messages that may pass now.
    #[inline]
    pub(super) fn credit(&self, now: Nanos) -> u64 {
        match self.debt_ready_at() > now {
            true => 0,
            false => self.bucket.credit(now),
        }
    }

    /// Records that the next message begins.
    pub(super) fn begun(&mut self) {
        self.last = Charge::default();
    }

    /// Charges the allowance.
    #[inline]
    pub(super) fn charge(&mut self, now: Nanos, amount: u64) {
        self.bucket.charge(now, amount);
        self.last.taken = self.last.taken.saturating_add(amount);
    }

    /// Charges in a dry run, which has no debts.
    pub(super) fn charge_dry(&mut self, now: Nanos, amount: u64) {
        self.bucket.charge_dry(now, amount);
    }

    /// Charges the backlog of a connection that ends, or is replaced.
    pub(super) fn charge_backlog(&mut self, now: Nanos, amount: u64) {
        self.overdraw(now, amount);
    }

    /// Records the end of the connection. Returns whether its client is one of many that leave a backlog, and never
    /// return with their debt.
    pub(super) fn leave(&self, now: Nanos) -> bool {
        let debt = self.debt.open(now).filter(|_| !self.has_used_free_cancel);
        debt.is_some_and(|OpenDebt(time)| self.bucket.add_fresh_debt(now, time.as_nanos() as Nanos))
    }

    /// Whether a cancel may release the backlog.
    ///
    /// In a pool that cancels after each job, each worker's own debt stays small, so their sum has to decide. But a
    /// worker that stops cancels only once, and should not wait because of the others.
    pub(super) fn permits_cancel(&self, now: Nanos) -> bool {
        !self.debt.is_large(now)
            && (!self.has_used_free_cancel || self.bucket.permits_cancel_debt(now))
    }

    /// Charges the backlog that a cancel has released.
    pub(super) fn charge_cancelled(&mut self, now: Nanos, amount: u64) {
        let owed = self.overdraw(now, amount);
        self.bucket.add_cancel_debt(now, owed);
        self.has_used_free_cancel = true;
    }

    /// Charges messages that have passed without their delay. What exceeds the credit is debt, whose time this returns.
    fn overdraw(&mut self, now: Nanos, amount: u64) -> Nanos {
        let taken = amount.min(self.credit(now));
        self.charge(now, taken);
        if taken == amount {
            return 0;
        }

        let time = self.bucket.time(amount - taken);
        let add = |debt: &mut Debt| debt.add(time, &self.bucket, now);
        self.last.owed += add(&mut self.debt);
        self.usage
            .debts
            .change(self.debtor, now, |debt| _ = add(debt));
        time
    }

    /// Charges the latest message so that it only counts against the client's next logins. Its other messages do not
    /// wait for it.
    pub(super) fn waive_last_message(&mut self, now: Nanos) {
        let Charge { taken, owed } = std::mem::take(&mut self.last);
        self.bucket.waive(taken);

        let time = self.bucket.time(taken);
        let waive = |debt: &mut Debt| {
            debt.shorten_delay(owed.saturating_add(time));
            debt.add_without_delay(time, now);
        };
        waive(&mut self.debt);
        self.usage.debts.change(self.debtor, now, waive);
    }
}
