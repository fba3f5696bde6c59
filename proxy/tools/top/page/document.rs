//! Joins the markup, the style and the scripts of the page into one document.
//!
//! One document works below any path of a proxy, and its policy can name the script by a hash. The scripts are
//! written as modules, so that ESLint and `tsc` can check each. Here they become a single module without their
//! imports. So an import takes one line and renames nothing, and no two files declare the same name.

use aws_lc_rs::digest::{SHA256, digest};
use data_encoding::BASE64;
use hyper::header::HeaderValue;

/// The whole page.
pub(super) fn html() -> String {
    MARKUP
        .replace("/* STYLE */", &style())
        .replace("/* SCRIPT */", &script())
}

/// Allows the page's own script and style by their hashes, its own requests, and nothing else.
pub(super) fn content_security_policy() -> HeaderValue {
    let hash = |text: String| BASE64.encode(digest(&SHA256, text.as_bytes()).as_ref());
    let policy = format!(
        "default-src 'none'; script-src 'sha256-{}'; style-src 'sha256-{}'; connect-src 'self'; \
         base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
        hash(script()),
        hash(style())
    );
    HeaderValue::try_from(policy).expect("the policy is plain text")
}

fn style() -> String {
    // A checkout may have CRLF, but a browser hashes the text with LF.
    STYLE.replace('\r', "")
}

fn script() -> String {
    let lines = SCRIPTS.iter().flat_map(|script| script.lines());
    Vec::from_iter(lines.filter(|line| !line.starts_with("import "))).join("\n")
}

const MARKUP: &str = include_str!("index.html");
const STYLE: &str = include_str!("style.css");
/// Each follows those that it imports.
const SCRIPTS: &[&str] = &[
    include_str!("times.js"),
    include_str!("dom.js"),
    include_str!("view.js"),
    include_str!("feed.js"),
    include_str!("words.js"),
    include_str!("table.js"),
    include_str!("blocks.js"),
    include_str!("timeline.js"),
    include_str!("overview.js"),
    include_str!("histogram.js"),
    include_str!("suggestion.js"),
    include_str!("main.js"),
];
