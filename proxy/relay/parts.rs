//! What the pump lends to the types that act between two moves of its bytes, such as the shutdown.

use gate::internal::RelayGate;

use super::Relay;
use super::closing::{Closing, ClosingEvent};
use super::directions::Directions;
use super::timers::Timers;
use crate::transport::Socket;

/// The borrowed parts of one connection.
pub(super) struct ConnectionParts<'a, S: Socket> {
    pub(super) shared: &'a Relay,
    pub(super) gate: &'a mut dyn RelayGate,
    pub(super) directions: &'a mut Directions<S>,
    pub(super) closing: &'a mut Closing,
    pub(super) timers: &'a mut Timers,
}

impl<S: Socket> ConnectionParts<'_, S> {
    pub(super) fn handle(&mut self, event: ClosingEvent) {
        self.closing.handle(event, self.gate);
    }
}
