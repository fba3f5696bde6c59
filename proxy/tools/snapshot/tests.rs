use std::sync::Arc;

use policy::AddressSyntax;
use proptest::prelude::*;
use serde_json::{Value, json};

use super::*;
use crate::services::Services;
use crate::services::traffic::tests::{fields_of, judged};
use crate::settings::config::limits_file::settings_of;
use crate::sockets::upstream::BrokerProbes;
use crate::tools::live::facts::Facts;
use crate::tools::tests::site::TestSite;
use crate::tools::top::once::everything;
use crate::tools::top::screen::tests::Desk;

/// One start of one sizegate.
pub(crate) struct Node(pub(crate) Facts);

impl Node {
    pub(crate) fn new(limits: &str) -> Self {
        let settings = gate::SharedSettings::new(settings_of(&[], Some(limits.into())).unwrap());
        let services = Arc::new(Services::new(settings).unwrap());
        services.traffic.set_time(std::time::UNIX_EPOCH);
        let brokers = Arc::clone(&services.brokers);
        Self(Facts {
            probes: BrokerProbes::new(Vec::new(), brokers, Duration::from_secs(1)),
            services,
            listen: vec!["127.0.0.1:1883".to_owned()],
        })
    }

    pub(crate) fn reload(&self, limits: &str) {
        let old = self.0.services.settings.current();
        old.replace(settings_of(&[], Some(limits.into())).unwrap());
        self.0
            .services
            .apply_reload(&old.policy, &self.0.services.settings.current().policy);
        self.0.services.limits_reloaded();
    }

    /// Sends a message on a connection of its own.
    pub(crate) fn send(&self, user: &str, id: &str, address: &str, size: u64) {
        let (traffic, connection) = (&self.0.services.traffic, &mut Default::default());
        let mut fields = fields_of(user);
        fields.identity.client = Some(id);
        let limits = self
            .0
            .services
            .settings
            .current()
            .policy
            .identify(&fields.identity, AddressSyntax::Topic);
        let message = judged(&limits, address, size);
        let mut meter = traffic.meter(connection);
        meter.message(message.direction, message.verdict, size);
        traffic.observe(connection, &message);
        traffic.add(connection, &meter, meter.sizes[0].sum, || fields);
    }
}

fn report_on(snapshots: &[String]) -> Report {
    let files = snapshots.iter().enumerate().map(|(at, text)| SnapshotFile {
        name: format!("{at}.json"),
        snapshot: parse(text.as_bytes()).unwrap(),
    });
    let (observed, settings) = union::unite(files.collect(), None).unwrap();
    make_report(observed, &settings, Suggestion::Included)
}

/// A suggestion without the lines about its sources.
fn limits_of(report: &Report) -> Vec<&str> {
    report
        .suggestion
        .lines()
        .filter(|line| !line.contains("has watched for"))
        .collect()
}

/// A snapshot with one value replaced.
fn edited(snapshot: &str, pointer: &str, value: Value) -> String {
    let mut json: Value = serde_json::from_str(snapshot).unwrap();
    *json.pointer_mut(pointer).unwrap() = value;
    json.to_string()
}

const LIMITS: [&str; 4] = [
    "",
    "--max-message-size 16Mi\n--limit user:u0=64Mi\n",
    "--max-message-size 256Ki\n--limit address:cam/#=4Mi\n--limit client:c1=1Mi\n--dry-run\n",
    "--max-message-size 1Mi\n--limit user:u1,address:log=2Mi\n",
];

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn snapshots_suggest_what_one_sizegate_that_saw_everything_does(
        limits in prop::sample::select(&LIMITS[..]),
        events in prop::collection::vec((0..3_usize, 0..40_u8, 0..30_u8, 0..3_u8, 10..27_u32, 0..2_u64), 1..120),
    ) {
        let whole = Node::new(limits);
        let mut nodes = [(); 3].map(|()| Node::new(limits));
        let mut snapshots = Vec::new();
        for (at, event, device, kind, bits, more) in events {
            // Most messages are of the usual size, so that the others can be outliers.
            let size = (2 + more) << (if event < 12 { bits } else { 17 } - 1);
            let address = [format!("cam/{device}/image"), "log".to_owned(), "backup/db".to_owned()];
            for node in [&whole, &nodes[at]] {
                node.send(&format!("u{}", device % 3), &format!("c{device}"), &address[usize::from(kind)], size);
            }
            if event % 20 < 2 {
                snapshots.push(nodes[at].0.snapshot());
            }
            if event == 0 {
                nodes[at] = Node::new(limits);
            }
        }
        // Two snapshots of one process differ in the time that it has watched, even within a millisecond.
        let last = nodes.iter().map(|it| edited(&it.0.snapshot(), "/source/watched_ms", json!(3_600_000)));
        snapshots.reverse();
        snapshots.extend(last);
        let (united, single) = (report_on(&snapshots), whole.0.report(Suggestion::Included));
        prop_assert_eq!(limits_of(&united), limits_of(&single));
        prop_assert_eq!(&united.suggestion_summary, &single.suggestion_summary);
        let ageless = |mut row: Value| {
            row["largest_age_seconds"].take();
            // These are positions in a list that is sorted by age.
            row["refusals"].take();
            row.to_string()
        };
        let rows = |report: &Report| {
            let users = report.by_user.iter().map(|it| json!([it.name, it.sent.largest, it.sent.traffic.latest]));
            let mut rules = Vec::from_iter(report.rules.iter().map(|it| ageless(json!(it))));
            rules.sort();
            json!([Vec::from_iter(users), Vec::from_iter(report.by_address.iter().map(|it| ageless(json!(it)))), rules])
        };
        prop_assert_eq!(rows(&united), rows(&single));
    }
}

#[test]
fn the_newest_limits_are_edited_and_a_difference_is_a_warning() {
    let [old, new] = [
        ("# old\n--limit user:a=64Mi\n", 1_000),
        ("# new\n--limit user:a=32Mi\n", 2_000),
    ]
    .map(|(limits, taken)| {
        let node = Node::new(limits);
        node.send("a", "c", "t", 5_000_000);
        let snapshot = edited(&node.0.snapshot(), "/source/taken_ms", json!(taken));
        edited(&snapshot, "/source/host", json!(taken.to_string()))
    });
    for snapshots in [[old.clone(), new.clone()], [new, old]] {
        let report = report_on(&snapshots);
        assert!(report.suggestion.contains("# new\n") && !report.suggestion.contains("# old"));
        assert!(
            report
                .suggestion
                .lines()
                .next()
                .unwrap()
                .ends_with("until 1970-01-01T00:00:01Z.")
        );
        assert!(report.suggestion_warnings[0].contains("the limits differ"));
        let screen = everything(&report, "").join("\n");
        assert!(
            screen.contains("PROBLEMS at the time: limits differ"),
            "{screen}"
        );
        assert!(
            screen.contains("from each start to its snapshot") && !screen.contains("last hour"),
            "{screen}"
        );
    }
}

#[test]
fn a_snapshot_is_ascii_and_has_no_signature_even_from_a_rule() {
    let token = "eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJhbGljZSJ9.c2lnbmF0dXJl";
    let node = Node::new(&format!(
        "--max-message-size 1Ki\n--limit user:{token}=64Mi\n"
    ));
    node.send(token, "größe😀", "t", 5_000_000);
    let snapshot = node.0.snapshot();
    assert!(
        snapshot.is_ascii() && !snapshot.contains("c2lnbmF0"),
        "{snapshot}"
    );
    let report = report_on(&[snapshot]);
    assert_eq!(report.by_client[0].client.as_deref(), Some("größe😀"));
    assert!(
        report.suggestion.contains("ZSJ9.…=8Mi"),
        "{}",
        report.suggestion
    );
    assert!(report.suggestion_warnings[0].contains("signature"));
}

#[test]
fn a_shell_may_save_a_snapshot_in_any_encoding_and_other_files_get_their_cause() {
    let snapshot = Node::new("").0.snapshot() + "\r\n";
    let with_mark = format!("\u{FEFF}{snapshot}");
    let wide = |bytes: fn(u16) -> [u8; 2]| Vec::from_iter(with_mark.encode_utf16().flat_map(bytes));
    for bytes in [
        with_mark.clone().into_bytes(),
        wide(u16::to_le_bytes),
        wide(u16::to_be_bytes),
    ] {
        assert!(parse(&bytes).is_ok());
    }
    for (bytes, cause) in [
        (b" \r\n".to_vec(), "is empty"),
        (
            snapshot.as_bytes()[..snapshot.len() / 2].to_vec(),
            "is cut off",
        ),
        (wide(u16::to_le_bytes)[..101].to_vec(), "is cut off"),
        (snapshot.replace(",", ",,").into_bytes(), "is damaged"),
        (b"--max-message-size 1Mi".to_vec(), "is no snapshot"),
        (
            Node::new("")
                .0
                .report(Suggestion::Omitted)
                .json()
                .into_bytes(),
            "is no snapshot",
        ),
        (
            edited(&snapshot, "/version", json!(2)).into_bytes(),
            "newer format 2",
        ),
        (
            br#"{"format":"sizegate-snapshot","version":7}"#.to_vec(),
            "newer format 7",
        ),
        (
            edited(&snapshot, "/clients", json!(1)).into_bytes(),
            "is damaged",
        ),
    ] {
        let fault = parse(&bytes).unwrap_err();
        assert!(fault.contains(cause), "{fault}");
    }
}

#[test]
fn no_edited_number_overflows_and_no_edited_text_becomes_a_flag_or_an_escape() {
    let node = Node::new("--max-message-size 1Mi\n");
    for size in [100, 500_000, 5_000_000] {
        node.send("u", "c", "a/b", size);
    }
    node.0.services.traffic.problems().add(
        crate::services::traffic::ProblemKind::ClientRejected,
        &fields_of("u"),
        "text",
    );
    let snapshot = node.0.snapshot();
    let mut leaves = vec![(
        String::new(),
        serde_json::from_str::<Value>(&snapshot).unwrap(),
    )];
    while let Some((pointer, value)) = leaves.pop() {
        let replacement = match value {
            Value::Object(fields) => {
                leaves.extend(
                    fields
                        .into_iter()
                        .map(|(key, it)| (format!("{pointer}/{key}"), it)),
                );
                continue;
            }
            Value::Array(items) => {
                leaves.extend(
                    items
                        .into_iter()
                        .enumerate()
                        .map(|(at, it)| (format!("{pointer}/{at}"), it)),
                );
                json!([])
            }
            Value::Number(_) => json!(u64::MAX),
            // The limits are the one text that is meant to become flags.
            Value::String(_) if pointer != "/limits/file" => json!("x\n--dry-run\n\x1b[2J\u{202E}"),
            _ => continue,
        };
        let one = edited(&snapshot, &pointer, replacement);
        if parse(one.as_bytes()).is_ok() {
            let restarted = Node::new("");
            restore(one.as_bytes(), &restarted.0.services).unwrap();
            assert!(
                parse(restarted.0.snapshot().as_bytes()).is_ok(),
                "{pointer}"
            );

            let report = report_on(&[edited(&one, "/source/process", json!("other")), one]);
            let screen = everything(&report, "").concat();
            assert!(!screen.contains(['\x1b', '\n', '\u{202E}']), "{pointer}");
            assert!(!report.json().contains('\u{202E}'), "{pointer}");
            assert!(
                !report.suggestion.lines().any(|it| it == "--dry-run"),
                "{pointer}"
            );
            assert!(
                !Desk::new(report).press("\n").contains('\u{202E}'),
                "{pointer}"
            );
        }
    }
}

#[test]
fn a_dry_run_shows_until_its_own_node_has_a_newer_snapshot() {
    let dry = edited(
        &Node::new("--dry-run").0.snapshot(),
        "/source/taken_ms",
        json!(1),
    );
    let enforcing = Node::new("").0.snapshot();
    let other = edited(&enforcing, "/source/host", json!("other"));
    for (newer, is_shown) in [(other, true), (enforcing, false)] {
        let report = report_on(&[dry.clone(), newer]);
        let is_listed = report
            .problems
            .iter()
            .any(|it| it.kind == crate::services::traffic::ProblemKind::DryRun);
        assert_eq!([report.dry_run, is_listed], [is_shown; 2]);
    }
}

#[test]
fn an_entry_about_a_fleet_belongs_only_to_the_clients_of_its_node() {
    let snapshots = ["east", "west"].map(|host| {
        let mut site = TestSite::new("--max-message-size 1Ki");
        for number in 1..=2 {
            site.send("fleet", &format!("{host}{number}"), host, 2_000);
        }
        edited(&site.node.0.snapshot(), "/source/host", json!(host))
    });

    let report = report_on(&snapshots);
    assert_eq!(report.by_user[0].refusals.len(), 2);
    assert_eq!(report.by_client.len(), 4);
    for row in &report.by_client {
        let [own] = row.refusals[..] else {
            panic!("{row:?}");
        };
        assert!(row.name.contains(&report.oversized[own].message.address));
    }
}
