//! What the relay needs from a gate to delay a client's messages and to hold a client.
//!
//! Delayed bytes wait in front of the gate. So the gate sees each message when the broker does, and its
//! bookkeeping is the same with and without a rate.

use crate::policy::{AddressSyntax, Identity};

/// A gate whose client can be delayed.
pub trait Paced {
    /// What the client's next bytes are. Changes nothing.
    ///
    /// After an [`Outline::Frame`], this also tells the length of later frames, and whether they may overtake.
    fn outline(&self, input: &[u8]) -> Outline;

    /// The length and the kind of the frame at the start of `input`, if enough of it is there to tell.
    #[doc(hidden)]
    fn frame_kind(&self, _input: &[u8]) -> Option<(usize, FrameKind)> {
        None
    }

    /// The client's allowed messages that no meter has counted, because their last byte has not arrived. A rate
    /// charges them all the same, even if they are given up.
    #[doc(hidden)]
    fn uncounted(&self) -> u64 {
        0
    }

    /// How far the client's names can be trusted.
    fn standing(&self) -> Standing;

    /// The names under which rules see the client; the first is as the client gave them.
    fn identities(&self) -> (Vec<Identity<'_>>, AddressSyntax);

    /// The names of the client with its token's subject as the user, each with a pool. A token may be forged,
    /// so these names share allowances only within their pool.
    #[doc(hidden)]
    fn token_identities(&self) -> Vec<(Identity<'_>, u64)> {
        Vec::new()
    }

    /// Whether the broker closes an earlier connection with the same client id.
    fn takes_over(&self) -> bool;

    /// The client's next message waits, so the broker needs signs of life.
    fn message_waits(&mut self);

    /// The client's bytes are no longer read, so its pings get no answer from the broker.
    fn client_unheard(&mut self);

    /// The frame with the client's names is held back.
    fn client_held(&mut self);

    /// That frame is dropped, because of this rule. Returns whether the gate ends the connection with a text.
    #[doc(hidden)]
    fn client_turned_away(&mut self, _rule: &str) -> bool {
        false
    }
}

/// The next bytes of a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outline {
    /// A frame of this length begins.
    Frame(usize, FrameRole),
    /// The gate can be given this many bytes, and then as many as it asks for, without beginning a message.
    Part(usize),
}

impl Outline {
    /// A handshake, an incomplete head, or bytes that the gate will find malformed.
    pub(crate) const UNKNOWN: Self = Self::Part(1);
    /// The gate reads no more frames.
    pub(crate) const REST: Self = Self::Part(usize::MAX);
}

/// How a frame is treated under a rate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FrameRole {
    /// It begins a message, and may have to wait.
    Message,
    /// It may pass messages that wait.
    Overtakes,
    /// It keeps its position.
    Other,
}

/// What a frame of the client is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum FrameKind {
    /// It is a part of a message, and counts under a byte rate.
    Payload,
    /// It closes the connection.
    Close,
    /// It cancels a consumer. Libraries drop the deliveries that arrive until the answer.
    Cancel,
    /// Anything else.
    Control,
}

/// How far the names of a client can be trusted.
///
/// [`Phase`](super::Phase) says something else: how far the handshake has come. A client that the broker has refused is
/// past its handshake, but its names remain a claim, and must not use up the allowance of their true owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Standing {
    /// The client has not sent them.
    Unnamed,
    /// The broker has not accepted them.
    Claimed,
    /// The broker has accepted them.
    Accepted,
}
