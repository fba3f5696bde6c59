//! Finds valid values that look like the intended ones: a size without its unit, or a name with another character.

use certs::text::{clean, is_dash};
use policy::ByteSize;

use super::Warning;
use crate::settings::cli::TypedFlag;

/// A limit such as `64`, which means bytes.
pub(super) fn missing_unit(typed: &TypedFlag) -> Option<Warning> {
    let value = typed.value.as_deref()?;
    let size = match typed.flag {
        "--max-message-size" | "--max-receive-size" => value,
        "--limit" | "--receive-limit" => value.rsplit_once('=')?.1,
        _ => return None,
    };

    // The lowest limit is the way to block an address.
    let size: u64 = size.trim().parse().ok()?;
    (size > ByteSize::LEAST_LIMIT.0 && size <= MAX_WITHOUT_UNIT).then(|| {
        let hint = format!(
            "{size} means bytes, so most messages are refused; write {size}Ki or {size}Mi, or {size}B if you mean bytes"
        );
        Warning::doubtful_value(&format!("{} {value}", typed.flag), &hint)
    })
}

/// A vhost with the slash that stands before it in a URL. Some real vhosts begin with one too.
pub(super) fn slash_before_vhost(typed: &TypedFlag) -> Option<Warning> {
    let value = typed.value.as_deref()?;
    let vhost = match typed.flag {
        "--group" => value.split_once('=')?.0.rsplit_once('/')?.0,
        _ => value
            .split([',', '='])
            .find_map(|it| it.trim().strip_prefix("vhost:"))?,
    };

    let name = vhost.trim().strip_prefix('/').filter(|it| !it.is_empty())?;
    let hint = format!(
        "the slash is part of the vhost's name; write {name} for the vhost in amqp://host/{name}, \
         or %2F{name} if its name has that slash"
    );
    Some(Warning::unusual_rule(
        &format!("{} {value}", typed.flag),
        hint,
    ))
}

/// The character in a selector that makes it differ from a name that looks the same, and what to write instead.
pub(crate) fn odd_character(selector: &str) -> Option<String> {
    let plain = clean(selector).replace(is_dash, "-").replace('\u{A0}', " ");
    if let Some(odd) = selector.chars().find(|&c| !plain.contains(c)) {
        let code = u32::from(odd);
        return Some(format!(
            "the name has a typographic hyphen or another special character (U+{code:04X}); write {plain}"
        ));
    }

    let is_accent = |c: &char| matches!(c, '\u{300}'..='\u{36F}');
    let code = u32::from(selector.chars().find(is_accent)?);
    Some(format!(
        "the name has a combining accent (U+{code:04X}), so it differs from the name with a single accented letter, \
         which looks the same; type that letter again"
    ))
}

/// Up to this, a number is more likely one of KiB or MiB than of bytes.
const MAX_WITHOUT_UNIT: u64 = 512;
