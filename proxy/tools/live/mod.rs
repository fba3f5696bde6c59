//! How a command reaches a running sizegate: `ask` puts a question on its [`socket`], and `facts` answers it there.

pub(super) mod ask;
pub(crate) mod facts;
mod outages;
#[cfg_attr(any(not(target_os = "linux"), portable), path = "no_socket.rs")]
pub(crate) mod socket;
#[cfg(all(test, target_os = "linux", not(portable)))]
mod tests;

pub(crate) use ask::{ask_for_snapshot, ask_for_suggestion};
