//! What an operator asks at three in the morning: what is wrong, who sends the most, which messages are the
//! largest, and what another limit would do.
//!
//! `facts` copies the tables into `observed`, which a `snapshot` can store, and `collect` makes a [`report`] of that. The facts are shown by `sizegate top` in a terminal ([`top`]), which asks for
//! them on a [`socket`], and in a browser ([`page`]). `sizegate suggest` prints one of them: a limits file. `plan` tries such a file on the observations.

mod ask;
mod collect;
mod deprecated;
mod facts;
mod legend;
#[cfg(not(all(target_os = "linux", not(portable))))]
mod no_socket;
mod observed;
pub mod page;
mod plan;
pub mod report;
mod snapshot;
#[cfg(all(target_os = "linux", not(portable)))]
pub mod socket;
/// The socket of `sizegate top`, which only Linux has.
#[cfg(not(all(target_os = "linux", not(portable))))]
pub mod socket {
    pub(crate) use super::no_socket::serve_site;
    pub use super::no_socket::{ask, bind, find, serve};
}
mod tables;
#[cfg(test)]
mod tests;
pub mod top;
mod view;

pub(crate) use ask::{ask_for_checks, ask_for_snapshot, ask_for_suggestion};
pub(crate) use plan::plan;
