//! Numbers in sentences.

/// A number with its noun, such as `1 rule` or `2 rules`.
pub(crate) fn counted(number: usize, noun: &str) -> String {
    match number {
        1 => format!("1 {noun}"),
        _ => format!("{number} {noun}s"),
    }
}
