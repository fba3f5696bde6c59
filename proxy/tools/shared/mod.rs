//! What several commands need.
//!
//! | module | job |
//! | --- | --- |
//! | `broker_side` | finds what `suggest` and `plan` say about the broker's own limit and its stored messages |
//! | `draft` | holds a limits file while `suggest` or `merge` edits it |
//! | `watch_time` | tells how long sizegate has watched, and whether that is enough to lower a limit |
//! | `state_caveats` | finds what `suggest` and `plan` say about the time before a restart |
//! | `text` | writes numbers and tables for a terminal |
//! | `rich` | holds words with marks and links, for the terminal and the page |

pub(super) mod broker_side;
pub(super) mod draft;
pub(super) mod rich;
pub(super) mod server_names;
pub(crate) mod state_caveats;
pub(super) mod text;
pub(super) mod watch_time;
