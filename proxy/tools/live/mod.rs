//! How a command reaches a running sizegate: `ask` puts a question on its [`socket`], and `facts` answers it there.

pub(super) mod ask;
pub(crate) mod facts;
#[cfg(not(all(target_os = "linux", not(portable))))]
mod no_socket;
#[cfg(all(target_os = "linux", not(portable)))]
pub(crate) mod socket;
/// The socket of `sizegate top`, which only Linux has.
#[cfg(not(all(target_os = "linux", not(portable))))]
pub(crate) mod socket {
    pub(crate) use super::no_socket::serve_site;
    pub use super::no_socket::{ask, bind, find};
}
#[cfg(all(test, target_os = "linux", not(portable)))]
mod tests;

pub(crate) use ask::{ask_for_snapshot, ask_for_suggestion};
