//! The operator's tools. They read the rules and the `traffic` tables, and no message passes through them. Only
//! `commands` and `run` call them.
//!
//! | module | job |
//! | --- | --- |
//! | `live` | `sizegate top`, the live page, snapshots and `sizegate plan` |
//! | `suggest` | fits the limits file to the traffic |
//! | `merge` | `sizegate suggest --merge`, which unites several limits files |
//! | `explain` | `sizegate explain`, which shows the rules for one client and address |
//! | `verify` | `sizegate verify`, which checks that the broker is protected |
//! | `draft` | a limits file while `suggest` or `merge` edits it |
//! | `text` | numbers and tables for a terminal |

mod draft;
mod explain;
pub mod live;
mod merge;
mod suggest;
mod text;
mod verify;

pub(crate) use draft::IDLE;
pub(crate) use explain::{EXPLAIN_HELP, explain};
pub(crate) use merge::merge;
pub(crate) use verify::{Site, verify};
