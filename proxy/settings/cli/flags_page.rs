//! Generates the tables of docs/reference/flags.md from the definitions that `--help` uses.
//!
//! The tables are the end of that page. The text above [`MARK`] is written by hand.

use std::path::Path;
use std::{env, fs};

use super::{Flag, flags};

#[test]
fn the_documented_flags_are_those_of_the_help() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/reference/flags.md");
    // A checkout may have CRLF.
    let read = || fs::read_to_string(&path).unwrap().replace('\r', "");

    let page = read();
    let (introduction, _) = page.split_once(MARK).expect("the start of the tables");
    let generated = format!("{introduction}{MARK} `{RENEW}` -->\n{}", tables());
    if env::var_os("SIZEGATE_TEST_RENEW").is_some() {
        fs::write(&path, &generated).unwrap();
    }

    assert!(
        read() == generated,
        "docs/reference/flags.md is outdated; renew it with `{RENEW}`"
    );
}

/// One table for each section of the help.
fn tables() -> String {
    let mut text = String::new();
    for section in flags().chunk_by(|first, second| first.topic == second.topic) {
        let (initial, rest) = section[0].topic.split_at(1);
        text += &format!("\n### {}{rest}\n\n", initial.to_uppercase());
        text += "| flag | default | meaning |\n| --- | --- | --- |\n";
        text.extend(section.iter().map(row));
    }
    text
}

fn row(flag: &Flag) -> String {
    let name = match flag.value {
        Some(value) => format!("`{} {value}`", flag.name),
        None => format!("`{}`", flag.name),
    };
    let default = match (flag.default, flag.value) {
        (Some(default), _) => format!("`{default}`"),
        (None, Some(_)) if flag.meaning.ends_with("required") => "required".to_owned(),
        (None, Some(_)) => "none".to_owned(),
        (None, None) => "off".to_owned(),
    };
    let meaning = Vec::from_iter(flag.meaning.split(' ').map(marked)).join(" ");

    let cells = [name, default, meaning].map(|cell| cell.replace('|', "\\|"));
    format!("| {} |\n", cells.join(" | "))
}

/// Puts a flag or an example into backticks, so that Markdown does not interpret its signs.
fn marked(word: &str) -> String {
    let bare = word.trim_end_matches([',', '.', ';', ':']);
    let punctuation = &word[bare.len()..];
    if bare.starts_with("--") || bare.contains(['*', '=', '/', ':', '<']) {
        format!("`{bare}`{punctuation}")
    } else {
        word.to_owned()
    }
}

const MARK: &str = "<!-- The rest of this page is generated from proxy/settings/cli/flags.rs by";
const RENEW: &str = "SIZEGATE_TEST_RENEW=1 cargo test --workspace --lib flags_page";
