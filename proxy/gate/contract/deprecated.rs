//! Items of earlier releases, so that programs that use them still compile.

/// Has no effect. The gate no longer recognizes repeated messages across meters.
#[doc(hidden)]
#[deprecated = "skip repeated reports where they are read"]
pub fn set_note_scope(_scope: u64) {}
