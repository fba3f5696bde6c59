//! Names that may be secrets, and are therefore shown only by their start and a digest.
//!
//! `camera-00a1b2c3d4e5f607` is shown as `camera-…` and eight hexadecimal digits. A [`Glob`] without a wildcard matches
//! both forms of its name. So an operator can copy the masked form into a rule, and the tools can judge a note that
//! has only that form. Limits files may hold digests, so the hash must never change.

use super::{Glob, Pattern};

/// The start and a digest of a name with so long a run of letters and digits that it may be a token; none for other names.
///
/// The start is the text before that run, but has at least four characters.
pub fn masked_name(name: &str) -> Option<String> {
    let mut runs = name.as_bytes().windows(MIN_RUN);
    let run = runs.position(|it| it.iter().all(u8::is_ascii_alphanumeric))?;
    let (fifth, _) = name.char_indices().nth(MIN_START)?;
    let start = name.get(..run.min(MAX_START).max(fifth));
    let start = start.or(name.get(..fifth))?;
    Some(format!("{start}{MARK}{:08x}", hash(name.as_bytes())))
}

/// Whether a name has the form of a [`masked_name`].
pub fn is_masked(name: &str) -> bool {
    shown_digest(name.as_bytes()).is_some()
}

/// A hash that is the same for a name and for its masked form.
pub(super) fn digest(name: &[u8]) -> u32 {
    shown_digest(name).unwrap_or_else(|| hash(name))
}

/// Whether one name is the masked form of the other.
pub(super) fn is_mask_of(masked: &[u8], whole: &[u8]) -> bool {
    let mask = || masked_name(str::from_utf8(whole).ok()?);
    shown_digest(masked).is_some() && mask().is_some_and(|it| it.as_bytes() == masked)
}

/// A name that can stand for a masked one which is known to match one of these patterns. None if the masked name
/// matches by itself, or if no wildcard explains the match.
pub(crate) fn stand_in<'a>(
    masked: &str,
    mut patterns: impl Iterator<Item = &'a Glob> + Clone,
) -> Option<String> {
    let (shown, _) = masked.rsplit_once(MARK).filter(|_| is_masked(masked))?;
    if patterns.clone().any(|it| it.matches(masked.as_bytes())) {
        return None;
    }
    patterns.find_map(|pattern| {
        let (start, rest) = pattern.text().split_once('*')?;
        let hidden = match masked.strip_prefix(start) {
            Some(hidden) => hidden,
            None => masked
                .get(shown.len()..)
                .filter(|_| start.starts_with(shown))?,
        };
        Some(format!("{start}{hidden}{}", rest.replace('*', "")))
    })
}

fn shown_digest(name: &[u8]) -> Option<u32> {
    let (start, digits) = name.split_last_chunk::<8>()?;
    let is_digit = |it: &u8| matches!(it, b'0'..=b'9' | b'a'..=b'f');
    if !start.ends_with(MARK.as_bytes()) || !digits.iter().all(is_digit) {
        return None;
    }
    u32::from_str_radix(str::from_utf8(digits).ok()?, 16).ok()
}

/// FNV-1a.
fn hash(name: &[u8]) -> u32 {
    let add = |hash: u32, &byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193);
    name.iter().fold(0x811C_9DC5, add)
}

const MARK: &str = "\u{2026}";
const MIN_RUN: usize = 16;
/// In characters.
const MIN_START: usize = 4;
/// In bytes. A longer start may be a part of a token with many dashes.
const MAX_START: usize = 16;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pattern::PatternMap;

    const CAMERA: &str = "camera-00a1b2c3d4e5f607";
    const MASKED: &str = "camera-\u{2026}ea70bc82";

    #[test]
    fn a_name_keeps_its_start_and_its_digest_in_all_releases() {
        for (name, masked) in [
            (CAMERA, Some(MASKED)),
            ("A1b2C3d4E5f6G7h8I9j0", Some("A1b2\u{2026}8c375c05")),
            (
                "ab-cd-ef-gh-ij-kl-00a1b2c3d4e5f607",
                Some("ab-cd-ef-gh-ij-k\u{2026}b930ccee"),
            ),
            ("camera-00a1b2c3d4e5f60", None),
        ] {
            assert_eq!(masked_name(name).as_deref(), masked);
        }
    }

    #[test]
    fn a_name_in_a_rule_matches_in_both_forms() {
        for pattern in [CAMERA, MASKED] {
            let mut map = PatternMap::default();
            map.insert(Glob::new(pattern).unwrap(), ());
            let is_found = |name: &str| {
                let mut is_found = false;
                map.find(name.as_bytes(), |()| is_found = true);
                is_found
            };
            let other_start = MASKED.replace("camera", "sensor");
            let names = [CAMERA, MASKED, "camera-00a1b2c3d4e5f608", &other_start];
            assert_eq!(names.map(is_found), [true, true, false, false]);
        }
    }

    #[test]
    fn a_stand_in_matches_a_wildcard_that_reaches_into_the_hidden_part() {
        let stands_in = |text| {
            let pattern = Glob::new(text).unwrap();
            let name = stand_in(MASKED, [&pattern].into_iter())?;
            Some(pattern.matches(name.as_bytes()) && name.starts_with("camera-"))
        };
        for text in ["camera-00a1*", "*f607", "cam*b2*07"] {
            assert_eq!(stands_in(text), Some(true), "{text}");
        }
        for text in ["camera-*", CAMERA, "sensor-*"] {
            assert_eq!(stands_in(text), None, "{text}");
        }
    }
}
