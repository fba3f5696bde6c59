use policy::ByteSize;

use super::once::everything;
use crate::services::traffic::ProblemKind;
use crate::services::traffic::tests::fields_of;
use crate::tools::live::facts::Facts;
use crate::tools::report::collect::Suggestion;
use crate::tools::shared::draft::size_text as limit;
use crate::tools::shared::text::{bytes, exact_limit};
use crate::tools::snapshot::tests::Node;
use crate::tools::tests::site::TestSite;

pub(crate) fn facts(listen: &str) -> Facts {
    Facts {
        listen: vec![listen.to_owned()],
        ..Node::new("").0
    }
}

pub(crate) fn refusal(address: &str) -> gate::Refusal {
    gate::Refusal {
        reason: gate::RefusalReason::Size,
        direction: policy::Direction::ToBroker,
        verdict: policy::VerdictKind::Denied,
        action: policy::Action::Reject,
        address: Some(address.to_owned()),
        size: 5000,
        limit: 100,
        rule: "--max-message-size".into(),
        ids: Default::default(),
    }
}

#[test]
fn a_client_is_named_once_and_counted_in_the_singular() {
    let facts = facts("127.0.0.1:1883");
    let (mut named, mut nameless) = (fields_of("sensor-13"), fields_of(""));
    (named.identity.client, nameless.identity.user) = (Some("sensor-13"), None);
    for fields in [named, nameless] {
        facts.services.traffic.refused(&fields, &refusal("t"));
    }
    let mut report = facts.report(Suggestion::Omitted);
    report.connections = 1;
    let text = everything(&report, "").join("\n");
    for part in [", 1 client\n", "  sensor-13 10.0.0.1  ", "100  10.0.0.1  "] {
        assert!(text.contains(part), "{part}: {text}");
    }
}

#[test]
fn a_printed_size_is_never_below_the_truth_and_a_limit_is_exact() {
    assert_eq!(
        [1024, 1025, (1 << 20) - 1].map(bytes),
        ["1Ki", "1.1Ki", "1Mi"]
    );
    for size in (4..40).flat_map(|bits| [-1, 0, 1, 999].map(|it| ((1_i64 << bits) + it) as u64)) {
        assert!(bytes(size).parse::<ByteSize>().unwrap().0 >= size, "{size}");
        assert_eq!(limit(size).parse(), Ok(ByteSize(size)));
    }
}

#[test]
fn a_limit_on_the_screen_is_short_and_can_be_typed() {
    for (size, text) in [
        (20_000_000, "20MB"),
        (4 << 20, "4Mi"),
        (5_000, "5kB"),
        (1_001, "1001"),
    ] {
        assert_eq!(exact_limit(size), text);
        assert_eq!(text.parse(), Ok(ByteSize(size)));
    }
}

#[tokio::test(start_paused = true)]
async fn once_has_the_sections_and_columns_that_scripts_read() {
    let mut site = TestSite::new("--max-message-size 1Ki\n--advertise-mqtt");
    site.skip(86_400).await;
    for vhost in ["a", "b"] {
        site.pass(
            [vhost, "u", "c"],
            policy::Direction::ToBroker,
            "t",
            &[2_000],
        );
    }
    site.add_problem(ProblemKind::Tls, "u", "why");
    let text = everything(&site.report(), "").join("\n");
    let words = Vec::from_iter(text.split_whitespace()).join(" ");
    let mut rest = words.as_str();
    for head in [
        "OVER THE LIMIT, last hour AGO COUNT SIZE LIMIT VHOST CLIENT ADDRESS RULE RESULT",
        "PROBLEMS: TLS failed, messages refused AGO COUNT PROBLEM CLIENT DETAIL",
        "--no-advertise",
        "USERS by bytes sent, last hour LARGEST LIMIT OVER MESSAGES MSG/S SENT RECEIVED VHOST USER FROM",
        "ADDRESSES by largest message, since the start LARGEST LIMIT OVER VHOST ADDRESS USERS",
        "CLIENTS by bytes sent, last hour LARGEST LIMIT OVER MESSAGES MSG/S SENT RECEIVED VHOST CLIENT FROM",
        "RULES LARGEST APPLIED LIMIT RULE OVER",
        "LARGEST MESSAGES, last day SIZE LIMIT AGO VHOST CLIENT FROM DIRECTION ADDRESS",
        "WHAT ANOTHER --max-message-size WOULD REFUSE LIMIT HOUR DAY MOST FROM",
        "LEGEND TERM MEANING",
    ] {
        (_, rest) = rest
            .split_once(head)
            .unwrap_or_else(|| panic!("{head}: {text}"));
    }
}
