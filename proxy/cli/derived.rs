//! Hands flags to the parsers that argh derives.
//!
//! argh stops at the first error. So each flag is first [checked](check) alone, and its error can be reported
//! with its line. Only the valid flags are then [parsed](parse_valid) together.

use std::iter;

use super::extra_args::ExtraArgs;
use super::flags::{Holder, definition};
use super::private_argh::FromArgs;
use super::{Args, TypedFlag, without_password};

/// Parses one flag, or describes what is wrong with its value.
pub(super) fn parse_alone<T: FromArgs>(typed: &TypedFlag) -> Result<T, String> {
    parse([typed]).map_err(|argh::EarlyExit { output, .. }| {
        let (flag, value) = (typed.flag, typed.value.as_deref().unwrap_or_default());
        // argh's part of the text repeats the value, which may contain a password. If another version of argh
        // words it differently, none of the text is shown.
        let of_argh = format!("Error parsing option '{flag}' with value '{value}': ");
        let expected = output
            .strip_prefix(&of_argh)
            .unwrap_or("the value is invalid");
        format!(
            "{flag} {:?}: {}",
            without_password(value),
            expected.trim_end()
        )
    })
}

/// Checks the value of a flag.
pub(super) fn check(typed: &TypedFlag) -> Result<(), String> {
    let own = typed.for_listener().map(|(_, own)| own);
    let typed = own.as_ref().unwrap_or(typed);
    match holder(typed) {
        Holder::Args => parse_alone::<Args>(typed).map(drop),
        Holder::ExtraArgs => parse_alone::<ExtraArgs>(typed).map(drop),
        Holder::None => Ok(()),
    }
}

/// Parses flags of `T` that have passed [`check`], and that are repeated only if they may be.
pub(super) fn parse_valid<'a, T: FromArgs>(typed: impl IntoIterator<Item = &'a TypedFlag>) -> T {
    parse(typed).expect("flags that are valid alone are valid together")
}

/// The struct that has a field for a flag.
pub(super) fn holder(typed: &TypedFlag) -> Holder {
    definition(typed.flag).map_or(Holder::None, |known| known.holder)
}

fn parse<'a, T: FromArgs>(
    typed: impl IntoIterator<Item = &'a TypedFlag>,
) -> Result<T, argh::EarlyExit> {
    let words = typed
        .into_iter()
        .flat_map(|typed| iter::once(typed.flag).chain(typed.value.as_deref()));
    T::from_args(&["sizegate"], &Vec::from_iter(words))
}
