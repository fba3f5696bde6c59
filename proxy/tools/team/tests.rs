use std::sync::Arc;
use std::time::{Duration, SystemTime};

use http_body_util::BodyExt;
use policy::{AddressSyntax, Direction};
use serde_json::{Value, json};

use super::explanation::explain;
use super::markup::MAX_SHOWN;
use super::view::SHARED_RULE;
use super::*;
use crate::services::telemetry::{Record, Timestamp};
use crate::tools::tests::site::TestSite;

/// A refusal in AMQP 0-9-1, with these fields instead of the usual ones.
fn record(fields: Value) -> Record {
    let mut record = json!({
        "timestamp": Timestamp(SystemTime::now()), "messages": 1, "connection": 1, "peer": "10.0.0.1:1",
        "protocol": "amqp091", "direction": "send", "limit": 1024, "rule": "--max-message-size",
        "action": "reject", "verdict": "denied", "size": 2_000_000,
    });
    let Value::Object(fields) = fields else {
        panic!("{fields} is no object");
    };
    record.as_object_mut().unwrap().extend(fields);
    serde_json::from_value(record).unwrap()
}

fn site_with(records: impl IntoIterator<Item = Value>) -> TestSite {
    let site = TestSite::new("");
    let table = site.node.0.services.refusals.records();
    records.into_iter().for_each(|it| table.add(record(it)));
    site
}

async fn get(site: &TestSite, path: &str) -> (u16, String) {
    let response = answer(&path.parse().unwrap(), &site.node.0.services);
    let status = response.status().as_u16();
    let body = response.into_body().collect().await.unwrap().to_bytes();
    (status, String::from_utf8(body.into()).unwrap())
}

async fn json_of(site: &TestSite, team: &str, filter: &str) -> Value {
    let (_, body) = get(site, &format!("/for/{team}/refusals.json?filter={filter}")).await;
    serde_json::from_str(&body).expect(&body)
}

/// One field of each record that a team finds, with spaces between them.
async fn listed(site: &TestSite, team: &str, filter: &str, key: &str) -> String {
    let json = json_of(site, team, filter).await;
    let records = json["records"].as_array().unwrap().iter();
    Vec::from_iter(records.map(|it| it[key].as_str().unwrap_or("-"))).join(" ")
}

/// The text of a team's limits, with one space in place of any markup.
async fn limits(site: &TestSite, team: &str) -> String {
    let (_, page) = get(site, &format!("/for/{team}/")).await;
    let (_, limits) = page.split_once("Your limits").unwrap();
    let texts = limits.split('<').filter_map(|it| it.split_once('>'));
    Vec::from_iter(texts.flat_map(|(_, text)| text.split_whitespace())).join(" ")
}

#[tokio::test]
async fn a_team_has_the_records_with_all_of_its_exact_names() {
    let records = [
        json!({"message_id": "a", "vhost": "shop", "user": "alice", "group": "*/devs"}),
        json!({"message_id": "b", "vhost": "shop", "user": "bob"}),
        json!({"message_id": "c", "vhost": "shop2", "user": "alice"}),
        json!({"message_id": "d", "vhost": "Shop", "user": "O=Acme,CN=a b"}),
        json!({"message_id": "e", "vhost": "/", "user": "shop:eve"}),
        json!({"message_id": "f", "claimed_name": "alice"}),
        json!({"message_id": "g", "protocol": "amqp10", "user": "gina"}),
        json!({"message_id": "h", "protocol": "amqp10", "vhost": "/", "user": "hans"}),
    ];
    let site = site_with(records.into_iter().rev());
    for (team, expected) in [
        ("vhost:shop", "a b"),
        ("vhost%3A%73hop", "a b"),
        ("vhost:sho", ""),
        ("user:alice", "a c"),
        ("user:alice,vhost:shop", "a"),
        ("group:*%2Fdevs", "a"),
        ("user:O=Acme%2CCN=a%20b", "d"),
        ("vhost:%2F", "e"),
        ("vhost:%252F", ""),
    ] {
        let found = listed(&site, team, "", "message_id").await;
        assert_eq!(found, expected, "{team}");
    }
}

#[tokio::test]
async fn an_mqtt_client_is_only_in_a_vhost_that_it_has_named() {
    let records = [
        json!({"address": "a", "user": "shop:alice"}),
        json!({"address": "b", "user": "lab:alice", "vhost": "shop"}),
        json!({"address": "c", "user": "alice", "vhost": "shop"}),
        json!({"address": "d", "user": "alice"}),
        json!({"address": "e", "client": "anonymous"}),
        json!({"address": "f", "user": "/:frank"}),
        json!({"address": "cut", "user": "shop:long…"}),
        json!({"address": "cut-before-colon", "user": "long…"}),
        json!({"address": "claimed", "claimed_name": "shop:alice"}),
        json!({"address": "nameless"}),
    ];
    let site = site_with(records.into_iter().rev().map(|mut fields| {
        fields["protocol"] = "mqtt".into();
        fields
    }));
    for (team, expected) in [
        ("vhost:shop", "a c"),
        ("vhost:lab", "b"),
        ("vhost:%2F", "f"),
        ("vhost:shop,user:alice", "a c"),
        ("user:alice", "c d"),
        ("user:shop:alice", "a"),
    ] {
        assert_eq!(listed(&site, team, "", "address").await, expected, "{team}");
    }
}

#[tokio::test]
async fn a_path_without_exactly_one_team_is_not_found() {
    let site = site_with([json!({"vhost": "lab", "user": "long…", "message_id": "secret"})]);
    let paths = "/ // //refusals.json /refusals.json /vhost:lab /vhost:/ /vhost:// /vhost:*/ /vhost:%23/ /user:l*/ \
        /user:long%E2%80%A6/ /user:%FF/ /group:lab/ /client:c/ /address:a/ /peer:10.0.0.1/ /lab/ /vhost:lab,/ \
        /vhost:shop,vhost:lab/ /vhost:shop/../vhost:lab/ /vhost:shop/%2E%2E/vhost:lab/ /vhost:shop/../../live.json \
        /vhost:shop//for/vhost:lab/ /vhost:shop/,vhost:lab/ /vhost:shop/live.json /vhost:shop/refusals.json/";
    for path in paths.split(' ') {
        let (status, body) = get(&site, &format!("/for{path}")).await;
        assert_eq!(status, 404, "{path}: {body}");
    }
}

#[tokio::test]
async fn no_answer_changes_with_the_traffic_of_another_team() {
    let mut site = TestSite::new("--max-message-size 1Ki");
    let services = Arc::clone(&site.node.0.services);
    let records = services.refusals.records();
    records.add(record(json!({"vhost": "shop", "user": "app"})));
    site.pass(["shop", "app", "c"], Direction::ToBroker, "t", &[9, 2000]);

    let answers = async |site: &TestSite| {
        let mut answers = Vec::new();
        for query in ["", "?filter=vhost:lab", "?filter=lab", "?vhost=lab"] {
            for file in ["", RECORDS_FILE] {
                answers.push(get(site, &format!("/for/vhost:shop/{file}{query}")).await);
            }
        }
        answers
    };
    let before = answers(&site).await;

    site.pass(["lab", "app", "c"], Direction::ToBroker, "t", &[99, 3000]);
    let later = Timestamp(SystemTime::now() + Duration::from_hours(1));
    let mut flood = record(json!({"vhost": "lab", "user": "app", "timestamp": later}));
    while records.revision() <= 10_000 {
        flood.message.size = Some(records.revision());
        records.add(flood.clone());
    }
    assert_eq!(answers(&site).await, before);

    // Only the flooder's own page says that it has lost records.
    let flooder = json_of(&site, "vhost:lab", "nothing").await;
    assert_eq!(flooder["complete_since"], json!(later));
    let (_, page) = get(&site, "/for/vhost:lab/").await;
    assert_eq!(page.matches("What to do").count(), MAX_SHOWN);
}

#[tokio::test]
async fn a_rule_or_a_group_that_may_name_another_team_is_left_out() {
    for (rule, is_shown) in [
        ("--max-message-size", true),
        ("--limit vhost:shop,user:a,client:c,address:t/#=1Ki", true),
        ("--limit vhost:lab=1Ki", false),
        ("--limit vhost:shop,group:*/lab-too=1Ki", false),
        ("--limit user:*=1Ki", false),
        ("--limit client:*=1Ki", false),
        ("--limit peer:10.0.0.0/8=1Ki", false),
        ("--limit lab=1Ki", false),
    ] {
        let fields = json!({"vhost": "shop", "user": "a", "client": "c", "group": "*/lab-too", "rule": rule});
        let site = site_with([fields]);
        let expected = if is_shown { rule } else { SHARED_RULE };
        assert_eq!(listed(&site, "vhost:shop", "", "rule").await, expected);
        assert_eq!(listed(&site, "vhost:shop", "", "group").await, "-");
        assert_eq!(listed(&site, "vhost:shop", "lab", "rule").await, "");
    }
}

#[tokio::test]
async fn the_search_lists_an_exact_match_first() {
    let ids = ["order 47", "other", "order 470", "order 471"];
    let site = site_with(ids.map(|id| json!({"user": "a", "correlation_id": id})));
    let found = listed(&site, "user:a", "+order+47", "correlation_id").await;
    assert_eq!(found, "order 47 order 471 order 470");
}

#[tokio::test]
async fn the_limits_are_those_in_force_with_the_largest_sizes_of_the_team() {
    let rules =
        "--max-message-size 1Ki\n--group */lab-too=a,b\n--limit group:*/lab-too,address:big=8Ki";
    let mut site = TestSite::new(rules);
    site.syntax = AddressSyntax::Name;
    site.pass(["shop", "a", ""], Direction::ToBroker, "t", &[700, 2000]);
    site.pass(["shop", "a", ""], Direction::ToBroker, "big", &[5000]);
    site.pass(["shop", "a", ""], Direction::ToClient, "t", &[9000]);
    site.pass(["lab", "b", ""], Direction::ToBroker, "big", &[6000]);
    site.pass(["lab", "z", ""], Direction::ToBroker, "t", &[900]);

    let of_shop = limits(&site, "vhost:shop").await;
    let expected = "Send up to 1,024 bytes Set by --max-message-size \
        Largest that fits 700 bytes to t Largest over it 2,000 bytes to t \
        Send up to 8,192 bytes Set by a shared rule Largest that fits 5,000 bytes to big";
    assert!(of_shop.ends_with(expected), "{of_shop}");

    let of_group = limits(&site, "group:*%2Flab-too").await;
    let expected = "group:*/lab-too,address:big=8Ki Largest that fits 6,000 bytes to big";
    assert!(of_group.ends_with(expected), "{of_group}");
    assert!(!of_group.contains("900"), "{of_group}");

    site.node.reload("--max-message-size 6Ki");
    let reloaded = limits(&site, "vhost:shop").await;
    let expected = "6,144 bytes Set by --max-message-size Largest that fits 5,000 bytes to big";
    assert!(reloaded.ends_with(expected), "{reloaded}");
}

#[test]
fn the_explanation_says_what_has_happened_to_the_message() {
    for (fields, end) in [
        (
            json!({"size_is_lower_bound": true}),
            "had at least 2,000,000 bytes, and its limit was 1,024 bytes. sizegate refused the message, and no receiver got it.",
        ),
        (json!({"action": "drop"}), "The sender got no error."),
        (json!({"action": "close"}), "connection was closed too."),
        (
            json!({"direction": "receive"}),
            "did not deliver the message to this client.",
        ),
        (
            json!({"verdict": "would-deny", "action": "close"}),
            "sizegate forwarded the message, because this limit was not enforced yet.",
        ),
    ] {
        let cause = explain(&record(fields)).cause;
        assert!(cause.ends_with(end), "{cause}");
    }
}

#[tokio::test]
async fn a_refusal_for_a_rate_shows_that_rate_and_no_size() {
    let site = site_with([json!({
        "user": "a", "reason": "rate", "size": null, "limit": null, "rule": "--rate user:*=5msg/s",
    })]);
    let (_, page) = get(&site, "/for/user:a/").await;
    for text in ["faster than its rate", "Send more slowly", "rule of 5msg/s"] {
        assert!(page.contains(text) && !page.contains("bytes"), "{page}");
    }
}
