//! Names from earlier releases, so that programs that use them still compile.

#![allow(missing_docs, reason = "each item names its successor")]

use std::ops::{Deref, DerefMut};
use std::process::ExitCode;

use super::{Args, CommandLine, EarlyExit};
pub use gate::policy::{LimitSpecError, SizeError, group_spec, limit_spec};

#[deprecated = "use `AdminAddress`"]
pub type Admin = super::AdminAddress;
#[deprecated = "use `EarlyExit`"]
pub type Stop = EarlyExit;
#[deprecated = "use `OutputStream`"]
pub type Stream = super::OutputStream;

/// The result of [`crate::cli::parse`] can be used like [`Args`].
impl Deref for CommandLine {
    type Target = Args;

    fn deref(&self) -> &Args {
        &self.args
    }
}

impl DerefMut for CommandLine {
    fn deref_mut(&mut self) -> &mut Args {
        &mut self.args
    }
}

impl EarlyExit {
    #[deprecated = "use `print`"]
    pub fn say(&self) -> ExitCode {
        self.print()
    }
}
