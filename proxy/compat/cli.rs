//! The command line of an embedding program. It becomes an [`Invocation`] where it enters sizegate.

use std::ffi::OsString;
use std::ops::{Deref, DerefMut};
use std::process::ExitCode;

pub use gate::policy::{LimitSpecError, SizeError, group_spec, limit_spec};

pub use super::args::Args;
use crate::settings::cli::{
    AdminAddress, EarlyExit, Flags, Invocation, OutputStream, TypedFlag, conclude, read,
};

/// A command line with valid flags.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommandLine {
    /// The values of the flags that have a field.
    pub args: Args,
    /// The flags as they were typed. They supply the values that `args` has no field for.
    pub typed: Vec<TypedFlag>,
}

impl CommandLine {
    fn of(Invocation { flags, typed, .. }: Invocation) -> Self {
        let args = Args::of(flags);
        Self { args, typed }
    }

    /// A program may have changed both fields. The last typed value of a flag wins, and an invalid one means the default.
    pub(super) fn resolve(&self) -> Invocation {
        let mut line = Invocation::default();
        for typed in &self.typed {
            if line.add(typed.clone()).is_err() && typed.is_common() {
                line.flags.take(typed.flag, Flags::default());
            }
        }
        line.flags = self.args.clone().overwrite(line.flags);
        line.typed.clone_from(&self.typed);
        line
    }
}

/// Parses a command line as [`std::env::args_os`] returns it, with the program's name first.
///
/// `--help`, `--version`, `--man` and `--completions` also return an [`EarlyExit`], which contains their
/// output.
pub fn parse(argv: impl Iterator<Item = OsString>) -> Result<CommandLine, EarlyExit> {
    let (line, faults) = read(argv.skip(1));
    conclude(line, faults).map(CommandLine::of)
}

/// Adds the valid flags of a limits file to a command line. Describes every error, with its line.
pub fn with_limits_file(line: &CommandLine, text: &str) -> (CommandLine, Vec<String>) {
    let (merged, faults) = line.resolve().with_limits_file(text);
    (CommandLine::of(merged), faults)
}

#[deprecated = "use `AdminAddress`"]
pub type Admin = AdminAddress;
#[deprecated = "use `EarlyExit`"]
pub type Stop = EarlyExit;
#[deprecated = "use `OutputStream`"]
pub type Stream = OutputStream;

/// The result of [`crate::compat::cli::parse`] can be used like [`Args`].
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
