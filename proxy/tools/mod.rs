//! The operator's tools. They read the rules and the `traffic` tables, and no message passes through them. They
//! may use `sockets` and everything below that, but not `relay`.
//!
//! | module | job |
//! | --- | --- |
//! | `top` | `sizegate top` and the live page, which show who sends what |
//! | `refusals` | `sizegate refusals`, which lists the records of refused messages |
//! | `team` | the page for one team, with its records and its limits |
//! | `snapshot` | stores the observations, and unites those of several nodes |
//! | `state` | keeps a snapshot and the records in `--state-dir`, from one start to the next |
//! | `plan` | `sizegate plan`, which tries a limits file on them |
//! | `suggest` | fits the limits file to the traffic |
//! | `merge` | `sizegate suggest --merge`, which unites several limits files |
//! | `explain` | `sizegate explain`, which shows the rules for one client and address |
//! | `verify` | `sizegate verify`, which checks that the broker is protected |
//! | `live` | connects a command with a running sizegate |
//! | `report` | makes the facts that `top`, the page and `top --json` show |
//! | `shared` | what several commands need |

mod explain;
pub(crate) mod live;
mod merge;
mod plan;
mod refusals;
pub(crate) mod report;
mod shared;
mod snapshot;
mod state;
mod suggest;
mod team;
#[cfg(test)]
pub(crate) mod tests;
pub(crate) mod top;
mod verify;

pub(crate) use explain::{EXPLAIN_HELP, explain};
pub(crate) use merge::merge;
pub(crate) use plan::plan;
pub(crate) use refusals::refusals;
pub(crate) use shared::draft::IDLE;
pub(crate) use state::State;
pub(crate) use verify::{Site, verify};
