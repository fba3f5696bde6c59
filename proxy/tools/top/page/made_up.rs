//! For tests: answers the page's questions about a made-up report, which no test could wait for.

use std::env;
use std::io::{Write, stdin, stdout};

use policy::Direction::ToBroker;
use serde_json::{Value, json};

use super::answer::Answer;
use super::question::PageQuestion;
use crate::tools::report::Report;
use crate::tools::tests::site::TestSite;

/// For `tests/page`, it then answers each line of its input.
#[tokio::test(start_paused = true)]
async fn a_report_in_json_gets_the_answer_to_its_question() {
    let mut site = TestSite::new("--max-message-size 1Ki");
    site.pass(["", "shop", "till"], ToBroker, "orders", &[2_048]);
    site.pass(["", "lab", "probe"], ToBroker, "heat", &[100]);
    let line = json!(["/page.json?filter=till", site.report()]).to_string();
    let tables = answer(&line)["traffic"].to_string();
    assert!(tables.contains("200 % of 1 KiB"), "{tables}");
    assert!(!tables.contains("probe"), "{tables}");

    if env::var_os("SIZEGATE_TEST_ANSWER").is_some() {
        for line in stdin().lines() {
            writeln!(stdout(), "\nanswer: {}", answer(&line.unwrap())).unwrap();
        }
    }
}

/// A line has a path with its query, and a report.
pub(crate) fn answer(line: &str) -> Value {
    let (path, report): (String, Report) = serde_json::from_str(line).unwrap();
    let question = PageQuestion::of(&path.parse().unwrap()).unwrap();
    json!(Answer::new(&report, &question, &[None, None]))
}
