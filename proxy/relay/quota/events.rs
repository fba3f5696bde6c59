//! What its rates have done to one client, until the pump counts and logs it.
//!
//! A client over its rate may be delayed many times a second. Each delay is counted, but only one a minute is logged.
//!
//! A loss is logged as `lost=unknown` if the client may have lost more than sizegate could count, or if the broker has
//! discarded the messages after it closed the connection.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use policy::{Mode, RuleLabel};
use tokio::time::Instant;

use crate::services::quotas::OpenDebt;
use crate::services::telemetry::{QuotaEvent, Restraint};

/// The events of one client.
#[derive(Debug)]
pub(super) struct Events {
    mode: Mode,
    waiting: Vec<QuotaEvent>,
    delays: LogPause,
    overflows: LogPause,
    floods: LogPause,
    /// Whether the backlog was that of a flood at the last look.
    is_flood: bool,
    /// The bytes that wait for a rate, which `sizegate top` reads; none before the first delay.
    backlog: Option<Arc<AtomicUsize>>,
}

/// When the next event of a kind is logged; none before the first.
#[derive(Debug, Default)]
struct LogPause(Option<Instant>);

impl Events {
    pub(super) fn new(mode: Mode) -> Self {
        Self {
            mode,
            waiting: Vec::new(),
            delays: LogPause::default(),
            overflows: LogPause::default(),
            floods: LogPause::default(),
            is_flood: false,
            backlog: None,
        }
    }

    pub(super) fn set_mode(&mut self, mode: Mode) {
        self.mode = mode;
    }

    /// Reports that a message waits, and the debt if that is the cause.
    pub(super) fn report_delay(&mut self, rule: RuleLabel, debt: Option<OpenDebt>) {
        let mut event = QuotaEvent::new(Restraint::Delayed, rule, self.mode);
        event.is_logged = self.delays.restart_if_over();
        event.debt = debt;
        event.is_flood = self.is_flood;
        if self.mode == Mode::Enforce {
            event.backlog = Some(Arc::downgrade(self.backlog.get_or_insert_default()));
        }
        self.waiting.push(event);
    }

    /// Records whether the backlog is that of a flood. Its first line with that hint does not wait for the minute.
    pub(super) fn set_flood(&mut self, is_flood: bool, rule: &RuleLabel) {
        let was_flood = std::mem::replace(&mut self.is_flood, is_flood);
        if !is_flood || was_flood || !self.floods.restart_if_over() {
            return;
        }

        let is_delay = |event: &QuotaEvent| event.restraint == Restraint::Delayed;
        let mut event = self
            .waiting
            .pop_if(|it| is_delay(it))
            .unwrap_or_else(|| QuotaEvent {
                // The delay of this message has been reported in an earlier turn.
                is_counted: false,
                backlog: self.backlog.as_ref().map(Arc::downgrade),
                ..QuotaEvent::new(Restraint::Delayed, rule.clone(), self.mode)
            });
        (event.is_logged, event.is_flood) = (true, true);
        self.waiting.push(event);
    }

    /// Reports that the read-ahead is full.
    pub(super) fn report_overflow(&mut self, rule: RuleLabel) {
        let mut event = QuotaEvent::new(Restraint::Overflow(None), rule, self.mode);
        event.is_logged = self.overflows.restart_if_over();
        self.waiting.push(event);
    }

    /// Reports an event that is logged each time.
    pub(super) fn report(&mut self, restraint: Restraint, rule: RuleLabel) {
        let event = QuotaEvent::new(restraint, rule, self.mode);
        self.waiting.push(event);
    }

    #[inline]
    pub(super) fn set_backlog(&mut self, bytes: usize) {
        if let Some(backlog) = &self.backlog {
            backlog.store(bytes, Relaxed);
        }
        self.is_flood &= bytes > 0;
    }

    /// The events since the last call.
    pub(super) fn take(&mut self) -> Vec<QuotaEvent> {
        std::mem::take(&mut self.waiting)
    }
}

impl LogPause {
    /// Returns whether the pause is over. If it is, the next one begins.
    fn restart_if_over(&mut self) -> bool {
        let now = Instant::now();
        let is_over = self.0.is_none_or(|end| now >= end);
        if is_over {
            self.0 = Some(now + LOG_INTERVAL);
        }
        is_over
    }
}

/// The shortest time between two log lines about the delays of one connection.
const LOG_INTERVAL: Duration = Duration::from_mins(1);
