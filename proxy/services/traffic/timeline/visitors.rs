//! The busiest clients of the current minute among those without a row.
//!
//! A row is earned against the traffic of hours, so the busiest client of one minute may have none. Such a client
//! counts for itself, until it has twice the bytes or the messages of the lightest visitor. Then it replaces that one,
//! and adds to its counters without a lock. A fleet of equal clients therefore takes the lock only a few times a minute.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};

use super::{Displaced, Party, Ranked};
use crate::services::lock::lock;
use crate::services::traffic::figures::SharedLoads;
use crate::services::traffic::figures::history::Period;
use crate::services::traffic::{Load, Loads};

/// What the current slots know of the clients without a row.
#[derive(Debug, Default)]
pub(in crate::services::traffic) struct Visitors {
    list: Mutex<VisitorList>,
    /// What a client must exceed to become a visitor.
    needed_bytes: AtomicU64,
    needed_messages: AtomicU64,
}

#[derive(Debug, Default)]
struct VisitorList {
    /// At most [`MAX_VISITORS`].
    current: Vec<(Party, Arc<Visitor>)>,
    /// Earlier visitors, and clients that have lost their row.
    displaced: Displaced,
}

#[derive(Debug, Default)]
struct Visitor {
    loads: SharedLoads,
    has_left: AtomicBool,
}

/// The state of a connection without a row.
#[derive(Debug, Default)]
pub(in crate::services::traffic) struct Visit {
    visitor: Option<Arc<Visitor>>,
    /// Its messages in `minute` that no visitor has.
    uncounted: Loads,
    /// 0 before its first message.
    minute: u32,
}

impl Visit {
    pub(in crate::services::traffic) fn is_before(&self, minute: u32) -> bool {
        self.minute < minute
    }
}

impl Visitors {
    /// Adds the forwarded messages of one turn.
    pub(in crate::services::traffic) fn add(
        &self,
        visit: &mut Visit,
        turn: Loads,
        minute: u32,
        party: impl FnOnce() -> Party,
    ) {
        if let Some(visitor) = &visit.visitor
            && !visitor.has_left.load(Relaxed)
        {
            return visitor.loads.add(turn);
        }

        // A new connection may belong to a visitor.
        let is_new = visit.minute == 0;
        if visit.minute != minute {
            visit.minute = minute;
            visit.uncounted = Loads::default();
        }
        visit.uncounted = visit.uncounted.plus(turn);

        if is_new || self.is_enough(visit.uncounted.total()) {
            visit.visitor = self.find(party(), visit.uncounted.total());
            if let Some(visitor) = &visit.visitor {
                visitor.loads.add(std::mem::take(&mut visit.uncounted));
            }
        }
    }

    /// Keeps the traffic of a client that loses its row in the middle of a slot. It may have been the busiest client
    /// of that slot, whose traffic would otherwise be unattributed. `in_slot` reads the row's figures for a period.
    pub(in crate::services::traffic) fn add_displaced(
        &self,
        party: &Party,
        in_slot: impl Fn(Period) -> Loads,
    ) {
        lock(&self.list).displaced.add(party, in_slot);
    }

    /// The clients of the current slot: these with a row, and the known others.
    pub(in crate::services::traffic) fn in_slot(
        &self,
        period: Period,
        listed: Vec<(Party, Loads)>,
    ) -> Ranked {
        let list = lock(&self.list);
        let mut all = list.displaced.in_slot(period, listed);
        for (party, visitor) in &list.current {
            all.add(party, visitor.loads.read());
        }
        all
    }

    /// Begins the next slot, and returns the clients of the one that ends.
    pub(in crate::services::traffic) fn end_slot(
        &self,
        period: Period,
        listed: Vec<(Party, Loads)>,
    ) -> Ranked {
        let mut list = lock(&self.list);
        while !list.current.is_empty() {
            list.remove(0);
        }
        self.set_needed(Load::default());
        list.displaced.end_slot(period, listed)
    }

    fn find(&self, party: Party, load: Load) -> Option<Arc<Visitor>> {
        let mut list = lock(&self.list);
        if let Some((_, visitor)) = list.current.iter().find(|(known, _)| known.is(&party)) {
            return Some(Arc::clone(visitor));
        }

        // The visitors have grown since the last time.
        if list.current.len() >= MAX_VISITORS && self.is_enough(load) {
            let (lightest, needed) = list.lightest()?;
            self.set_needed(needed);
            if self.is_enough(load) {
                list.remove(lightest);
            }
        }
        if list.current.len() >= MAX_VISITORS {
            return None;
        }

        let visitor = Arc::default();
        list.current.push((party, Arc::clone(&visitor)));
        Some(visitor)
    }

    fn is_enough(&self, load: Load) -> bool {
        load.bytes > self.needed_bytes.load(Relaxed)
            || load.messages > self.needed_messages.load(Relaxed)
    }

    fn set_needed(&self, lightest: Load) {
        self.needed_bytes
            .store(lightest.bytes.saturating_mul(2), Relaxed);
        self.needed_messages
            .store(lightest.messages.saturating_mul(2), Relaxed);
    }
}

impl VisitorList {
    /// The index of the visitor that leaves next, and the load that competes with it. The half with the most messages stays.
    fn lightest(&self) -> Option<(usize, Load)> {
        let loads = self
            .current
            .iter()
            .map(|(_, visitor)| visitor.loads.read().total());
        let mut loads = Vec::from_iter(loads.enumerate());
        loads.sort_by_key(|(_, load)| (load.messages, load.bytes));
        loads.truncate(MAX_VISITORS / 2);

        let messages = loads.last()?.1.messages;
        let (index, load) = loads.into_iter().min_by_key(|(_, load)| load.bytes)?;
        Some((index, Load { messages, ..load }))
    }

    fn remove(&mut self, index: usize) {
        let (party, visitor) = self.current.swap_remove(index);
        visitor.has_left.store(true, Relaxed);
        let loads = visitor.loads.read();
        self.displaced.add(&party, |_| loads);
    }
}

/// More than the twenty that a ranking can name.
const MAX_VISITORS: usize = 32;
