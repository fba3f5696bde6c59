//! What must hold after every scene. Each law notes the cases in which it had something to check.
//!
//! A side is a number: 0 is the client, and 1 the broker. The laws about waking are in `play.rs`, because they
//! are checked at every step.

pub(super) mod admission;
pub(super) mod coverage;
pub(super) mod ends;
pub(super) mod fates;
pub(super) mod figures;
pub(super) mod losses;
pub(super) mod messages;
pub(super) mod observing;
pub(super) mod rates;

use std::time::Duration;

/// The time in which sizegate notices that a peer has disconnected, and a little more for the actors.
const SLACK: Duration = Duration::from_millis(1_500);
