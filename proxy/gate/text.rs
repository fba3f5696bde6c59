//! Shortens a peer's text for answers and logs.

/// The text, cut to this many bytes.
pub(crate) fn cut(text: &str, most: usize) -> &str {
    let mut ends = (0..=text.len().min(most)).rev();
    ends.find_map(|end| text.get(..end)).unwrap_or_default()
}

#[cfg(test)]
#[test]
fn a_text_is_cut_between_two_characters() {
    assert_eq!(
        [2, 3, 4, 9].map(|most| cut("aéé", most)),
        ["a", "aé", "aé", "aéé"]
    );
}
