//! Names from earlier releases, so that programs that use them still compile.

#![allow(missing_docs, reason = "each item names its successor")]

use super::{Config, Problems};
use crate::cli::CommandLine;

impl Config {
    #[deprecated = "use `new`"]
    pub fn from_args(line: &CommandLine) -> Result<Self, Problems> {
        Self::new(line)
    }
}
