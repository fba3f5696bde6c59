use std::time::{Duration, SystemTime};

use http_body_util::BodyExt;
use policy::{AddressSyntax, Direction};
use serde_json::{Value, json};

use super::explanation::explain;
use super::members::SHARED_RULE;
use super::records::MAX_SHOWN;
use super::*;
use crate::services::telemetry::records::{Record, Timestamp};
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
    let response = respond(&path.parse().unwrap(), Arc::clone(&site.node.0.services)).await;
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
    for size in 0..10_000 {
        flood.message.size = Some(size);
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
    let expected = "Send up to 1,024 bytes Applies to a , and each client without a rule of its own \
        Set by --max-message-size Largest that fits 700 bytes to t Largest over it 2,000 bytes to t \
        Send up to 8,192 bytes Applies to a Set by a shared rule Largest that fits 5,000 bytes to big";
    assert!(of_shop.ends_with(expected), "{of_shop}");

    let of_group = limits(&site, "group:*%2Flab-too").await;
    let expected =
        "a , b Set by --limit group:*/lab-too,address:big=8Ki Largest that fits 6,000 bytes to big";
    assert!(of_group.ends_with(expected), "{of_group}");
    assert!(!of_group.contains("900"), "{of_group}");

    site.node.reload("--max-message-size 6Ki");
    let reloaded = limits(&site, "vhost:shop").await;
    let expected = "Set by --max-message-size Largest that fits 5,000 bytes to big";
    assert!(
        reloaded.ends_with(expected) && reloaded.contains("6,144"),
        "{reloaded}"
    );
}

#[tokio::test]
async fn the_limits_name_each_size_rate_trial_and_denial_of_the_team_and_nothing_else() {
    let mut site = TestSite::new("");
    site.syntax = AddressSyntax::Name;
    for names in [
        ["shop", "web-1", ""],
        ["shop", "job-1", ""],
        ["shop", "meter", "m7"],
        ["lab", "web-lab", ""],
    ] {
        site.pass(names, Direction::ToBroker, "t", &[700]);
    }
    site.node.reload(
        "--limit user:web-*=16Ki\n--limit user:job-*=1Mi\n--limit address:lab/#=1Ki\n--limit vhost:lab=3Ki\n\
         --limit vhost:shop,user:new-*=5Ki\n--rate user:job-*=5msg/s\n--on-excess refuse\n--connections vhost:shop=9\n\
         --on-oversize-for user:web-*=warn\n--deny client:m7\n--deny vhost:shop,user:old\n--deny user:lab-old",
    );

    let page = limits(&site, "vhost:shop").await;
    for card in [
        "so their login fails. Applies to meter (m7) Set by --deny client:m7",
        "so their login fails. Applies to old Set by --deny vhost:shop,user:old",
        "Trial Send up to 16,384 bytes This is a trial. sizegate does not enforce it yet, and only notes what exceeds it. \
         Applies to web-1 Set by a shared rule",
        "Send up to 1,048,576 bytes Applies to job-1 Set by a shared rule",
        "Send up to 5,120 bytes Applies to new-* Set by --limit vhost:shop,user:new-*=5Ki",
        "rate of up to 5msg/s Further messages are refused. Applies to job-1 Set",
        "Connections: up to 9 Applies to job-1 , web-1 , and each client",
    ] {
        assert!(page.contains(card), "{card}: {page}");
    }
    assert!(
        !page.contains("lab") && page.matches("meter").count() == 1,
        "{page}"
    );
    assert!(!limits(&site, "user:meter").await.contains("Send"));
    assert!(
        limits(&site, "vhost:lab,user:nobody")
            .await
            .contains("Send up to 3,072 bytes")
    );
}

#[tokio::test]
async fn the_limits_have_no_rule_that_does_not_apply() {
    let site = TestSite::new("--dry-run\n--deny vhost:shop,user:bob");
    let page = limits(&site, "vhost:shop").await;
    assert!(
        page.contains("so their login fails. Applies to bob") && !page.contains("Trial Denied"),
        "{page}"
    );

    let site = TestSite::new("--max-message-size 1Mi\n--limit user:*=1Ki");
    let page = limits(&site, "vhost:shop").await;
    assert!(
        page.contains("1,024 bytes") && !page.contains("1,048,576"),
        "{page}"
    );

    let site = site_with([json!({"user": "bob", "group": "*/shop"})]);
    site.node
        .reload("--group */shop=alice\n--group */billing=bob\n--limit group:*/billing=7Mi");
    assert_eq!(listed(&site, "group:*%2Fshop", "", "user").await, "bob");
    let page = limits(&site, "group:*%2Fshop").await;
    assert!(page.contains("alice") && !page.contains("bob"), "{page}");
}

#[tokio::test]
async fn the_messages_that_a_refusal_has_cost_do_not_hide_it() {
    let lost = (0..200).map(|at| json!({"user": "a", "address": format!("key-{at}"), "verdict": "allowed", "reason": "detached"}));
    let site = site_with(
        [json!({"user": "a", "address": "cause"})]
            .into_iter()
            .chain(lost),
    );
    let (_, page) = get(&site, "/for/user:a/").await;
    assert!(
        page.contains("cause</bdi>")
            && page.contains("key-199")
            && !page.contains("This was within")
    );
    let newest = site.report().records.unwrap().records;
    assert_eq!(
        newest.last().unwrap().message.address.as_deref(),
        Some("cause")
    );
}

#[tokio::test]
async fn a_search_says_when_it_has_no_exact_match_and_refuses_a_long_filter() {
    let long = "x".repeat(300);
    let kept = crate::services::names::bounded(&long);
    let site = site_with(["order-47110", &kept].map(|id| json!({"user": "a", "message_id": id})));
    for (filter, status, text) in [
        ("order-47110", 200, "1 record for"),
        ("order-4711", 200, "No record has exactly"),
        (&long, 200, "shortened match"),
        (&"a+".repeat(511), 400, "at most 512 bytes"),
    ] {
        let answer = get(&site, &format!("/for/user:a/?filter={filter}")).await;
        assert!(answer.0 == status && answer.1.contains(text), "{answer:?}");
    }
}

#[tokio::test]
async fn a_stalled_reader_holds_no_record_and_learns_of_those_that_have_left() {
    let site = site_with((0..10_000).map(|size| json!({"user": "a", "size": size})));
    let services = &site.node.0.services;
    let path = "/for/user:a/refusals.json".parse().unwrap();
    let mut body = respond(&path, Arc::clone(services)).await.into_body();
    let first = body.frame().await.unwrap().unwrap().into_data().unwrap();
    assert!(first.len() < 20_000);

    let records = services.refusals.records();
    let oldest = Arc::downgrade(&records.get(1).unwrap());
    let before = Timestamp::now();
    records.add(record(json!({"user": "a", "size": 10_000})));
    assert!(oldest.upgrade().is_none());

    let whole = [first, body.collect().await.unwrap().to_bytes()].concat();
    let whole: Value = serde_json::from_slice(&whole).unwrap();
    assert_eq!(whole["records"].as_array().unwrap().len(), 9_999);
    assert!(whole["complete_since"].as_str() >= json!(before).as_str());
}

#[tokio::test]
async fn a_group_has_each_of_its_members_and_sees_none_of_their_other_groups() {
    let own = json!({"vhost": "shop", "user": "a", "groups": ["shop/batch", "shop/devs"], "may_imply_vhost": false});
    let judged = json!({"own": own, "others": [], "client": null});
    let site =
        site_with([json!({"vhost": "shop", "user": "a", "group": "shop/devs", "judged": judged})]);
    assert_eq!(
        listed(&site, "group:shop%2Fbatch", "", "group").await,
        "shop/batch"
    );
    for filter in ["group:shop/devs", "devs"] {
        assert_eq!(
            listed(&site, "group:shop%2Fbatch", filter, "group").await,
            ""
        );
    }
    let (_, json) = get(&site, "/for/group:shop%2Fbatch/refusals.json").await;
    assert!(!json.contains("devs"), "{json}");
}

#[test]
fn the_advice_follows_the_cause() {
    let rate = |over_burst| json!({"reason": "rate", "size": null, "limit": null, "over_burst": over_burst});
    for (fields, text) in [
        (rate(false), "Send more slowly"),
        (rate(true), "It can never pass"),
        (json!({"action": "drop"}), "turn on publisher confirms"),
        (
            json!({"reason": "rollback", "verdict": "allowed"}),
            "Repeat the transaction",
        ),
    ] {
        let advice = explain(&record(fields)).advice;
        assert!(advice.contains(text), "{advice}");
    }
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
            "was not enforced yet. The broker may still have refused it.",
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
        let (card, _) = page.split_once("Your limits").unwrap();
        assert!(card.contains(text) && !card.contains("bytes"), "{card}");
    }
}
