//! What several commands need.
//!
//! | module | job |
//! | --- | --- |
//! | `observed` | holds a copy of the traffic tables, from a running sizegate or from snapshots |
//! | `collect`, `report` | make the facts of `top --json` from these, with the suggestion |
//! | `draft` | holds a limits file while `suggest` or `merge` edits it |
//! | `text` | writes numbers and tables for a terminal |

pub(super) mod collect;
pub(super) mod draft;
pub(super) mod observed;
pub mod report;
pub(super) mod text;
