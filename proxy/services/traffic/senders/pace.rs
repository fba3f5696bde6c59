//! The most messages of a client or a user in one second, which is what a rate has to allow.
//!
//! The counters are read once a second, so a message costs nothing. An average would hide the bursts that a rate delays.

use std::time::Duration;

use crate::services::traffic::Figures;
use crate::services::traffic::figures::history::{History, Period};

/// The most messages in one second.
pub(crate) type Busiest = Figures<u64>;

/// By direction. Each method gets the messages since the counters began.
#[derive(Debug, Default)]
pub(super) struct Pace([DirectionPace; 2]);

#[derive(Debug, Default)]
struct DirectionPace {
    /// The messages before the current second.
    earlier: u64,
    busiest: History<u64>,
}

impl Pace {
    /// Ends a second. On a busy machine, it has `lasted` longer.
    pub(crate) fn end_second(&mut self, messages: [u64; 2], lasted: Duration) {
        for (pace, messages) in self.0.iter_mut().zip(messages) {
            let count = messages.saturating_sub(pace.earlier) as f64;
            pace.busiest
                .raise((count / lasted.as_secs_f64().max(1.0)).ceil() as u64);
            pace.earlier = messages;
        }
    }

    /// Leaves out messages that were added to the counters now, but have passed earlier.
    pub(crate) fn skip(&mut self, messages: [u64; 2]) {
        for (pace, messages) in self.0.iter_mut().zip(messages) {
            pace.earlier = pace.earlier.saturating_add(messages);
        }
    }

    pub(crate) fn begin(&mut self, period: Period) {
        for pace in &mut self.0 {
            pace.busiest.begin(period, 0);
        }
    }

    /// The current second counts too.
    pub(crate) fn busiest(&self, [sent, received]: [u64; 2]) -> Busiest {
        let [to_broker, to_client] = &self.0;
        let most = |pace: &DirectionPace, messages: u64| {
            let current = messages.saturating_sub(pace.earlier);
            pace.busiest.highest().map(|most| most.max(current))
        };
        Busiest {
            sent: most(to_broker, sent),
            received: most(to_client, received),
        }
    }
}
