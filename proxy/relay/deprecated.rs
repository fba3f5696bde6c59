//! Names from earlier releases, so that programs that use them still compile.

#![allow(missing_docs, reason = "each item names its successor")]

#[deprecated = "use `ClientCounts`"]
pub type Census = super::ClientCounts;
#[deprecated = "use `RelayContext`"]
pub type Shared = super::RelayContext;
