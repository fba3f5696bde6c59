//! [`Paced`] for every protocol.

use super::FrameHandler;
use crate::contract::{FrameKind, Outline, Paced, Side, Standing};
use crate::policy::{AddressSyntax, Identity};

/// The part of a protocol that rates and connection limits need.
pub(crate) trait PacedHandler: FrameHandler {
    /// See [`Paced::takes_over`].
    const TAKES_OVER: bool = false;

    /// The client's next frame, while the walker is between two decisions.
    fn next_outline(&self, input: &[u8]) -> Outline;

    /// See [`Paced::frame_kind`].
    fn kind_of(&self, input: &[u8]) -> Option<(usize, FrameKind)>;

    /// See [`Paced::client_unheard`]. AMQP's heartbeats need no request.
    fn reassure_client(&mut self) {}

    /// See [`Paced::client_held`].
    fn hold_client(&mut self) {}

    /// See [`Paced::client_turned_away`].
    fn reject_client(&mut self, _rule: &str) -> bool {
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
            None => self.next_outline(input),
        }
    }

    fn frame_kind(&self, input: &[u8]) -> Option<(usize, FrameKind)> {
        self.kind_of(input)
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
        self.reassure_client();
    }

    fn client_held(&mut self) {
        self.hold_client();
    }

    fn client_turned_away(&mut self, rule: &str) -> bool {
        self.reject_client(rule)
    }
}
