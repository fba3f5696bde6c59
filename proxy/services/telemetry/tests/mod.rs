//! Metrics and log lines for each event.

mod ceiling;
pub(crate) mod lines;
mod numbers;
mod refusals;

use std::sync::Arc;

use gate::{NotAccepted, Refusal};
use policy::Direction;
use tokio::time::Instant;

use super::RefusalLog;
use super::records::{Cause, Event, Record, RecordedMessage, Sender};
use crate::services::names::ConnectionFields;

pub(crate) fn record_of(fields: &ConnectionFields<'_>, refusal: Refusal) -> Record {
    let (event, message) = Event::of_refusal(refusal);
    Record::new(&Arc::new(Sender::new(fields, None)), event, message, 1)
}

impl RefusalLog {
    pub(crate) fn refused(&self, now: Instant, fields: &ConnectionFields<'_>, refusal: Refusal) {
        self.add(now, record_of(fields, refusal));
    }

    fn not_accepted(&self, now: Instant, fields: &ConnectionFields<'_>, lost: NotAccepted) {
        let event = Event {
            outcome: Some(lost.outcome.into()),
            ..Event::of_loss(Direction::ToBroker, Cause::NotAccepted)
        };
        let message = RecordedMessage {
            address: lost.address,
            ..RecordedMessage::default()
        };
        let sender = Arc::new(Sender::new(fields, None));
        self.add(now, Record::new(&sender, event, message, lost.messages));
    }
}
