//! The events that wait for the relay, which takes them after each turn.

use std::collections::VecDeque;

use crate::contract::GateEvent;

/// At most [`MAX_EVENTS`], the oldest first. An empty queue takes no memory.
#[derive(Debug, Default)]
pub(crate) struct EventQueue(VecDeque<GateEvent>);

impl EventQueue {
    pub(crate) fn push(&mut self, event: GateEvent) {
        let is_limit = |event: &&GateEvent| matches!(event, GateEvent::BrokerLimit(_));
        let has_enough = || self.0.iter().filter(is_limit).count() == MAX_BROKER_LIMITS;
        if is_limit(&&event) && (self.0.contains(&event) || has_enough()) {
            return;
        }
        if self.0.len() == MAX_EVENTS {
            self.0.pop_front();
        }
        self.0.push_back(event);
    }

    #[inline]
    pub(crate) fn pop(&mut self) -> Option<GateEvent> {
        let event = self.0.pop_front()?;
        if self.0.is_empty() {
            self.0 = VecDeque::new();
        }
        Some(event)
    }
}

/// Enough for the links that a client attaches at once.
const MAX_BROKER_LIMITS: usize = 16;
/// One for each channel that RabbitMQ allows a connection by default.
const MAX_EVENTS: usize = 2_048;
