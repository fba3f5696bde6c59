//! [`Paced`] for every protocol.

use super::FrameHandler;
use crate::contract::{FrameKind, Outline, Paced, Side, Standing};
use crate::policy::{AddressSyntax, Identity};

/// The protocol's part of the calls with the same names in [`Paced`].
pub(crate) trait PacedHandler: FrameHandler {
    const TAKES_OVER: bool = false;

    /// Called only while the walker is between two decisions.
    fn outline(&self, input: &[u8]) -> Outline;

    fn frame_kind(&self, input: &[u8]) -> Option<(usize, FrameKind)>;

    /// AMQP's heartbeats need no request.
    fn client_unheard(&mut self) {}

    fn client_held(&mut self) {}

    fn client_turned_away(&mut self, _rule: &str) -> bool {
        false
    }
}

impl<P: PacedHandler> Paced for P {
    fn outline(&self, input: &[u8]) -> Outline {
        let stream = self.stream(Side::Client);
        match &stream.decision {
            _ if self.guard().is_unread() => Outline::REST,
            Some(decision) if stream.dropping > 0 || !decision.is_done() => Outline::Part(
                usize::try_from(stream.dropping + decision.drop).unwrap_or(usize::MAX),
            ),
            // The action after a decision may take further bytes.
            Some(_) => Outline::Part(0),
            None => PacedHandler::outline(self, input),
        }
    }

    fn frame_kind(&self, input: &[u8]) -> Option<(usize, FrameKind)> {
        PacedHandler::frame_kind(self, input)
    }

    fn uncounted(&self) -> u64 {
        self.stream(Side::Client).unfinished.len()
    }

    fn standing(&self) -> Standing {
        self.guard().standing()
    }

    fn identities(&self) -> (Vec<Identity<'_>>, AddressSyntax) {
        self.guard().identities()
    }

    fn token_identities(&self) -> Vec<(Identity<'_>, u64)> {
        self.guard().token_identities()
    }

    fn takes_over(&self) -> bool {
        P::TAKES_OVER
    }

    fn message_waits(&mut self) {
        self.stream_mut(Side::Broker).keep_alive.delayed();
    }

    fn client_unheard(&mut self) {
        PacedHandler::client_unheard(self);
    }

    fn client_held(&mut self) {
        PacedHandler::client_held(self);
    }

    fn client_turned_away(&mut self, rule: &str) -> bool {
        PacedHandler::client_turned_away(self, rule)
    }
}
