//! [`Paced`], the released interface for delaying a client.

use super::Adapter;
use crate::contract::{FrameKind, Outline, RelayEvent, RelayGate, Standing};
use crate::policy::{AddressSyntax, Identity};
use crate::walk::FrameHandler;

/// A gate whose client can be delayed.
pub trait Paced {
    /// What the client's next bytes are. Changes nothing.
    ///
    /// After an [`Outline::Frame`], this also tells the length of later frames, and whether they may overtake.
    fn outline(&self, input: &[u8]) -> Outline;

    /// How far the client's names can be trusted.
    fn standing(&self) -> Standing;

    /// The names under which rules see the client; the first is as the client gave them.
    fn identities(&self) -> (Vec<Identity<'_>>, AddressSyntax);

    /// Whether the broker closes an earlier connection with the same client id.
    fn takes_over(&self) -> bool;

    /// The client's next message waits, so the broker needs signs of life.
    fn message_waits(&mut self);

    /// The client's bytes are no longer read, so its pings get no answer from the broker.
    fn client_unheard(&mut self);

    /// The frame with the client's names is held back.
    fn client_held(&mut self);

    #[doc(hidden)]
    fn frame_kind(&self, _input: &[u8]) -> Option<(usize, FrameKind)> {
        None
    }

    #[doc(hidden)]
    fn uncounted(&self) -> u64 {
        0
    }

    #[doc(hidden)]
    fn token_identities(&self) -> Vec<(Identity<'_>, u64)> {
        Vec::new()
    }

    #[doc(hidden)]
    fn client_turned_away(&mut self, _rule: &str) -> bool {
        false
    }
}

impl<P: FrameHandler> Paced for Adapter<P> {
    fn outline(&self, input: &[u8]) -> Outline {
        RelayGate::outline(&self.gate, input)
    }

    fn frame_kind(&self, input: &[u8]) -> Option<(usize, FrameKind)> {
        RelayGate::frame_kind(&self.gate, input)
    }

    fn uncounted(&self) -> u64 {
        self.gate.uncounted()
    }

    fn standing(&self) -> Standing {
        self.gate.info().standing
    }

    fn token_identities(&self) -> Vec<(Identity<'_>, u64)> {
        self.gate.guard().quota_names().by_token
    }

    fn takes_over(&self) -> bool {
        self.gate.guard().quota_names().takes_over
    }

    fn message_waits(&mut self) {
        self.gate.handle_event(RelayEvent::MessageDelayed);
    }

    fn client_unheard(&mut self) {
        self.gate.handle_event(RelayEvent::ReadAheadFull);
    }

    fn client_held(&mut self) {
        self.gate.handle_event(RelayEvent::ClientHeld);
    }

    fn client_turned_away(&mut self, rule: &str) -> bool {
        let ending = crate::Ending::ours(crate::Reason::TooManyConnections);
        RelayGate::reject_client(&mut self.gate, rule, ending)
    }

    fn identities(&self) -> (Vec<Identity<'_>>, AddressSyntax) {
        let names = self.gate.guard().quota_names();
        (names.identities, names.syntax)
    }
}
