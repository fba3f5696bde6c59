//! The commands and the page on a site with more clients than a view lists.

use std::path::Path;

use serde_json::{Value, json};

use crate::live::page;
use crate::support::mqtt::{Version, sized_publish};
use crate::support::{Conversation, Peer, expect_quiet, field, pass};

/// The device `dev-N` has sent 200 + N bytes, and has left. The client `screen` is connected, and has had no message.
pub(crate) fn site() -> (Conversation, (Peer, Peer)) {
    let site = Conversation::start(&["--live=127.0.0.1:0"]);
    for number in 0..600 {
        let (mut client, mut broker) = site.client(Version::V5, &format!("dev-{number:03}"));
        let message = sized_publish(Version::V5, 0, "t", 200 + number);
        pass(&mut client, &mut broker, &message, "a message");
    }
    site.sidecar.nth_line("connection closed", 600);
    let (mut client, mut broker) = site.client(Version::V5, "screen");
    expect_quiet(&mut client, &mut broker);
    (site, (client, broker))
}

/// The exit code and the output of a command.
fn run(words: &[&str]) -> (i32, String) {
    let output = crate::snapshot::run(Path::new("."), words);
    (
        output.status.code().unwrap(),
        String::from_utf8(output.stdout).unwrap(),
    )
}

fn report(words: &[&str]) -> Value {
    serde_json::from_str(&run(&[&["top", "--json"], words].concat()).1).unwrap()
}

fn clients(report: &Value) -> Vec<String> {
    let rows = report["by_client"].as_array().unwrap().iter();
    Vec::from_iter(rows.map(|row| field(row, "client")))
}

#[test]
fn a_filter_finds_each_client() {
    let (site, _screen) = site();
    let listen = &*site.sidecar.listen().to_string();

    let heaviest = report(&[listen]);
    assert_eq!(
        (clients(&heaviest).len(), &heaviest["unlisted_clients"]),
        (512, &json!(89))
    );
    assert!(!clients(&heaviest).contains(&"dev-000".to_owned()));
    assert_eq!(clients(&report(&[listen, "--filter=dev-*"])).len(), 600);
    assert_eq!(clients(&report(&[listen, "--filter=screen"])), ["screen"]);
    let one = report(&[listen, "--filter=client:dev-000"]);
    assert_eq!(one["by_client"][0]["sent"]["hour"]["bytes"], 200);

    let (_, text) = run(&["top", "--once", listen]);
    assert!(
        text.contains("(1-20 of 601)") && !text.contains("dev-000 "),
        "{text}"
    );
    let (_, text) = run(&["top", "--once", listen, "--filter=dev-000"]);
    assert!(text.contains("Total of these rows: 200 sent"), "{text}");
    assert!(page(&site, "/page.json?filter=dev-*").contains("600 messages"));
    let details = page(&site, "/page.json?details=client&name=dev-000&id=dev-000");
    assert!(details.contains("200 bytes in 1 message"), "{details}");

    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, run(&["snapshot", listen]).1).unwrap();
    let stored = report(&["--from", file.path().to_str().unwrap(), "--filter=dev-599"]);
    assert_eq!(clients(&stored), ["dev-599"]);
}

#[test]
fn plan_knows_each_client() {
    let (site, _screen) = site();
    let listen = &*site.sidecar.listen().to_string();
    for (rule, code, words) in [
        ("--rate client:*=5msg/s", 0, "would still pass"),
        ("--connections client:*=1", 0, "would still pass"),
        ("--deny client:nobody", 0, "would still pass"),
        ("--deny client:screen", 2, "NEWLY DENIED"),
        ("--deny client:dev-000", 2, "NEWLY DENIED"),
        ("--rate client:dev-000=50B/1h", 2, "is exceeded by dev-000"),
    ] {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, rule).unwrap();
        let (exit, text) = run(&["plan", file.path().to_str().unwrap(), listen]);
        assert!(exit == code && text.contains(words), "{rule}: {text}");
    }
}

#[test]
fn the_counts_include_what_a_rate_has_refused() {
    let flags = [
        "--rate=3msg/1h",
        "--on-excess=refuse",
        "--max-message-size=1000",
        "--live=127.0.0.1:0",
    ];
    let site = Conversation::start(&flags);
    let (mut client, mut broker) = site.client(Version::V5, "meter");
    let [small, large] = [100, 2_000].map(|size| sized_publish(Version::V5, 0, "t", size));
    pass(&mut client, &mut broker, &small.repeat(3), "the burst");
    client.send([small.repeat(7), large].concat());
    expect_quiet(&mut client, &mut broker);

    let report = report(&[&site.sidecar.listen().to_string()]);
    let expected = json!({"messages": 11, "bytes": 3_000, "refused": 8, "over_rate": 7});
    for row in [&report, &report["by_client"][0], &report["by_user"][0]] {
        assert_eq!(row["sent"]["hour"], expected);
    }
    let page = page(&site, "/page.json");
    for words in [
        "of 11 messages sent",
        "(7 for a rate)",
        r#""is_marked":true"#,
    ] {
        assert!(page.contains(words), "{words}: {page}");
    }
}
