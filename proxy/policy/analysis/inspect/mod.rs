//! Describes the rules to the operator. No verdict depends on this folder.
//!
//! `explain` and `listing` serve `sizegate explain` and `--check`. The warnings come from `mistakes`, `shadows` and
//! `catch_alls`. `selection` serves the search in the records.

mod catch_alls;
pub(super) mod explain;
mod listing;
pub(super) mod mistakes;
pub(super) mod selection;
pub(super) mod shadows;
