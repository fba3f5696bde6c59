//! Names from earlier releases, so that programs that use them still compile.

#![allow(missing_docs, reason = "each item names its successor")]

#[deprecated = "use `OwnConnectionEntry`"]
pub type Entry = super::OwnConnectionEntry;
