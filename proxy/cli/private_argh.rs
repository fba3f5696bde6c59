//! argh, but with private traits in place of those that it derives.
//!
//! A derived parser accepts only `--flag value`, and its errors repeat passwords. Other programs must therefore not
//! get it through argh's traits: `public_traits.rs` implements those for [`Args`](super::Args) by hand.
//!
//! The derive macros write `impl argh::FromArgs for ...`. In a file that imports this module as `argh`, they implement
//! the traits below instead. If another version of argh writes `::argh` or further methods, compilation fails, because
//! the implementations conflict or do not fit.

// The macros with the names of the traits come from here too.
pub(super) use argh::*;

pub(super) trait FromArgs: Sized {
    fn from_args(command: &[&str], words: &[&str]) -> Result<Self, EarlyExit>;

    fn redact_arg_values(command: &[&str], words: &[&str]) -> Result<Vec<String>, EarlyExit>;
}

pub(super) trait ArgsInfo {
    fn get_args_info() -> CommandInfoWithArgs;
}

#[allow(dead_code, reason = "the macro for `FromArgs` implements it")]
pub(super) trait TopLevelCommand {}
