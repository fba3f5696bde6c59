//! Removes credentials from what is printed. People paste the URL of their broker, also after the wrong flag.

/// A word without the credentials and the query that it has if it is a URL.
pub(super) fn without_password(word: &str) -> String {
    let (scheme, rest) = word.split_at(word.find("://").map_or(0, |at| at + 3));
    let (mask, rest) = match rest.rsplit_once('@') {
        Some((login, rest)) if login.contains(':') || !scheme.is_empty() => ("***@", rest),
        _ => ("", rest),
    };
    let query = rest.split_once('?').filter(|_| !scheme.is_empty());
    format!("{scheme}{mask}{}", query.map_or(rest, |(rest, _)| rest))
}

/// A text in which each URL is [`without_password`]. Other words stay, such as `user:alice@example.com`.
pub(crate) fn without_url_password(text: &str) -> String {
    let mut masked = text.to_owned();
    for word in text.split(' ').filter(|word| word.contains("://")) {
        // The punctuation after a URL is not part of its query.
        let url = word.trim_end_matches(['"', '\'', '`', ':', ';', ',']);
        let shown = without_password(url);
        masked = masked.replace(url, &shown);
        // The error about a rule also quotes the part at fault, which may begin or end within the password.
        for part in text.split('`').skip(1).step_by(2) {
            if url.contains(part) && !shown.contains(part) {
                masked = masked.replace(part, "***");
            }
        }
    }
    masked
}
