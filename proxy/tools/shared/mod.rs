//! What several commands need.
//!
//! | module | job |
//! | --- | --- |
//! | `observed` | holds a copy of the traffic tables, from a running sizegate or from snapshots |
//! | `collect`, `rows`, `address_rows`, `report` | make the facts of `top --json` from these, with the suggestion |
//! | `marks` | adds the conclusions that both the terminal and the page show |
//! | `links`, `attention` | find the refusals and problems of each row, and what needs attention |
//! | `recency` | tells the problems and refusals that are happening from those that have ended |
//! | `search` | decides by which names a filter finds each row |
//! | `timeline` | makes the rates and the slots of the report |
//! | `broker_side` | finds what `suggest` and `plan` say about the broker's own limit and its stored messages |
//! | `draft` | holds a limits file while `suggest` or `merge` edits it |
//! | `watch_time` | tells how long sizegate has watched, and whether that is enough to lower a limit |
//! | `state_caveats` | finds what `suggest` and `plan` say about the time before a restart |
//! | `text` | writes numbers and tables for a terminal |

mod address_rows;
pub(super) mod attention;
pub(super) mod broker_side;
pub(super) mod collect;
pub(super) mod draft;
pub(super) mod links;
pub(super) mod marks;
pub(super) mod observed;
pub(super) mod recency;
pub(crate) mod report;
mod rows;
pub(super) mod search;
pub(super) mod state_caveats;
pub(super) mod text;
pub(super) mod timeline;
pub(super) mod watch_time;
