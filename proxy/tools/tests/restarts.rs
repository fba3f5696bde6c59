//! Sites that keep their state from one start to the next.

use serde_json::{Value, json};

use super::cases::has;
use super::random_sites::Dice;
use super::*;
use crate::services::traffic::ProblemKind;
use crate::tools::report::Report;
use crate::tools::snapshot::restore;

const FIRST_LIMIT: &str = "--max-message-size 1Mi";

impl Site {
    fn restart(&mut self, file: &str) {
        self.start_from(&self.node.0.snapshot(), file);
    }

    fn start_from(&mut self, state: &str, file: &str) {
        self.node = Node::new(file);
        self.connections.clear();
        self.node.0.services.traffic.expect_earlier_sizes();
        restore(state.as_bytes(), &self.node.0.services).unwrap();
    }

    /// Checks the plan for [`FIRST_LIMIT`], and the suggestions of the running node and of its snapshot.
    fn both_tools_say(&self, parts: &[&str]) {
        has(&self.plan(FIRST_LIMIT, None), parts);
        has(&self.report().suggestion, parts);
        has(&self.suggest(None), parts);
    }

    fn report(&self) -> Report {
        self.node.0.report(Suggestion::Included)
    }
}

/// The largest size of each user, client and address in `top`.
fn largest_sizes(report: &Report) -> Vec<String> {
    let mut rows = Vec::new();
    for row in report.by_user.iter().chain(&report.by_client) {
        rows.push(json!([row.name, row.sent.largest, row.received.largest]));
    }
    for row in &report.by_address {
        rows.push(json!([row.address, row.largest, row.limit]));
    }

    let mut rows = Vec::from_iter(rows.iter().map(Value::to_string));
    rows.sort();
    rows
}

fn largest_by_rule(report: &Report) -> HashMap<&str, u64> {
    HashMap::from_iter(report.rules.iter().map(|row| (&*row.rule, row.largest)))
}

fn edited(snapshot: &str, edit: impl FnOnce(&mut Value)) -> String {
    let mut json = serde_json::from_str(snapshot).unwrap();
    edit(&mut json);
    json.to_string()
}

fn read_together(snapshots: &[&String]) -> Snapshots {
    let folder = tempfile::tempdir().unwrap();
    let mut paths = Vec::new();
    for (number, snapshot) in snapshots.iter().enumerate() {
        paths.push(folder.path().join(number.to_string()));
        std::fs::write(&paths[number], snapshot).unwrap();
    }
    Snapshots::read(&paths).unwrap()
}

#[tokio::test(start_paused = true)]
async fn restarts_at_random_points_change_no_suggestion_and_no_largest_size() {
    let files = [
        "",
        "--max-message-size 16Mi\n--limit user:u0=64Mi\n",
        "--max-message-size 256Ki\n--limit address:cam/#=2Mi\n--limit client:c1=1Mi\n--dry-run\n",
        "--max-message-size 512Ki\n--limit user:u1,address:log=2Mi\n--max-receive-size 1Mi\n",
    ];
    for seed in 0..40 {
        let mut dice = Dice(seed);
        let mut file = dice.pick(&files);
        let [mut steady, mut restarted] = [file; 2].map(Site::new);
        let syntax = dice.pick(&policy::all_syntaxes());
        let broker_limit = dice.pick(&[None, None, Some(2_000_000)]);
        let changes_limits = seed % 2 == 0;

        for _ in 0..60 {
            let device = dice.below(9);
            let names = format!("u{} c{device}", device % 3);
            let address = dice.pick(&[format!("cam/{device}/image"), "log".into(), "db".into()]);
            let direction = dice.pick(&Direction::ALL);
            let size = dice.size();
            for site in [&mut steady, &mut restarted] {
                site.syntax = syntax;
                site.broker_limit = broker_limit;
                site.relay(direction, &names, &address, size);
            }
            tokio::time::advance(Duration::from_mins(1)).await;

            match dice.below(20) {
                0 if changes_limits => {
                    file = dice.pick(&files);
                    steady.node.reload(file);
                }
                1 | 2 => {}
                _ => continue,
            }
            restarted.restart(file);
            // A new connection is sampled anew.
            steady.connections.clear();
        }

        let [expected, found] = [&steady, &restarted].map(Site::report);
        assert_eq!(found.suggestion, expected.suggestion, "seed {seed}");
        assert_eq!(
            largest_sizes(&found),
            largest_sizes(&expected),
            "seed {seed}"
        );
        // A reload also gives a new rule the latest message of a class, which no snapshot has.
        if !changes_limits {
            assert_eq!(
                largest_by_rule(&found),
                largest_by_rule(&expected),
                "seed {seed}"
            );
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_size_keeps_its_date_and_ages_while_sizegate_is_down() {
    let mut site = Site::new("");
    site.send("report", "monthly", 5_000_000);
    site.wait(DAY * 20).await;
    let state = edited(&site.node.0.snapshot(), |json| {
        let taken = &mut json["source"]["taken_ms"];
        *taken = json!(taken.as_u64().unwrap() - 15 * 86_400_000);
    });
    site.start_from(&state, "");
    site.send("sensor", "state", 100);
    site.wait(DAY).await;

    let report = site.report();
    for age in [
        report.by_address[0].largest_age_seconds,
        report.by_client[0].sent.largest_age_seconds,
        report.rules[0].largest_age_seconds,
    ] {
        assert_eq!(age.unwrap() / DAY.as_secs(), 36);
    }
    has(
        &report.suggestion,
        &["watched for 21days", "user:report=8Mi"],
    );
    has(
        &site.suggest(MONTH),
        &["watched for 21days", "!user:report"],
    );
    has(
        &site.plan("--max-message-size 1Mi", None),
        &["NEWLY REFUSED", "!WARNING"],
    );
    has(&site.plan("--max-message-size 1Mi", MONTH), &[PASSES]);
}

#[tokio::test(start_paused = true)]
async fn counts_and_metrics_begin_anew_and_todays_limits_judge_the_sizes() {
    let mut site = Site::new("--max-message-size 8Mi");
    site.send("report", "monthly", 5_000_000);
    site.send("flood", "junk", 9_000_000);
    site.wait(Duration::from_mins(1)).await;
    site.restart("--max-message-size 1Mi");

    let report = site.report();
    assert!(report.oversized.is_empty());
    assert_eq!(report.largest.len(), 2);
    assert_eq!(report.by_address[0].over_limit, 0);
    assert_eq!(report.by_user[0].sent.traffic.latest.day.messages, 0);
    assert_eq!(report.by_user[0].sent.traffic.limit, 1 << 20);
    has(&site.top(), &["too low"]);

    site.node.reload("--limit user:report=8Mi");
    assert_eq!(site.report().rules[0].largest, 5_000_000);
    has(&site.node.0.services.render(), &["!} 5000000\n"]);
}

#[test]
fn the_counts_of_one_start_do_not_prove_that_all_earlier_messages_were_sampled() {
    let mut site = Site::new("");
    site.send("sensor", "state", 2_000);
    for expected in [PASSES, "only sampled"] {
        let snapshot = edited(&site.node.0.snapshot(), |json| {
            json["all"]["sent"]["day"]["counts"] = json!([1]);
        });
        let processes = read_together(&[&snapshot]).processes(None);
        has(
            &planned(&processes, "--limit address:alarm=1Ki"),
            &[expected],
        );
        site.restart("");
    }
}

#[test]
fn a_size_moves_to_the_rule_that_was_added_while_sizegate_was_down() {
    let mut site = Site::new("");
    site.send("report", "monthly", 5_000_000);
    site.send("sensor", "state", 100);
    site.restart("--limit user:report=8Mi");

    let report = site.report();
    let largest = largest_by_rule(&report);
    assert_eq!(largest["--limit user:report=8Mi"], 5_000_000);
    assert_eq!(largest["--max-message-size"], 100);
}

#[test]
fn stored_limits_with_an_unknown_flag_cost_no_size() {
    let mut site = Site::new("");
    site.send("report", "monthly", 5_000_000);
    let state = edited(&site.node.0.snapshot(), |json| {
        json["limits"]["file"] = json!("--of-a-later-version");
    });
    site.start_from(&state, "");
    has(&site.suggest(None), &["user:report=8Mi"]);
}

#[test]
fn a_class_keeps_its_upstream_and_only_a_limit_that_was_named_to_its_client() {
    for named in [Some(2_000_000), None] {
        let mut site = Site::new("");
        site.broker_limit = named;
        let connection = site.connections.entry("report".into()).or_default();
        connection.accepted_by(&"broker:1883".into());
        site.send("report", "monthly", 1_000_000);
        let state = edited(&site.node.0.snapshot(), |json| {
            json["classes"][0]["broker_limit"] = json!(2_000_000);
        });
        site.start_from(&state, "");

        let class = &site.node.0.services.traffic.size_classes()[0];
        assert_eq!(&*class.routes[0].upstream, "broker:1883");
        assert_eq!([class.broker_limit, class.largest.broker_limit], [named; 2]);
    }
}

#[tokio::test(start_paused = true)]
async fn snapshots_from_before_and_after_restarts_count_nothing_twice() {
    let mut site = Site::new("");
    site.send("report", "monthly", 5_000_000);
    let mut snapshots = Vec::new();
    for days in [3, 2, 1] {
        site.wait(DAY * days).await;
        snapshots.push(edited(&site.node.0.snapshot(), |json| {
            json["source"]["host"] = json!(format!("container-{days}"));
            json["source"]["taken_ms"] = json["source"]["watched_ms"].clone();
        }));
        site.restart("");
    }

    for chosen in [&[2][..], &[0, 2], &[2, 1], &[1, 2, 0, 1]] {
        let chosen = Vec::from_iter(chosen.iter().map(|&at| &snapshots[at]));
        let plan = planned(&read_together(&chosen).processes(None), "");
        has(&plan, &["1 node has watched for 6 days"]);
        let report = read_together(&chosen)
            .report(Suggestion::Included, None)
            .unwrap();
        has(&report.suggestion_summary.concat(), &["a single message"]);
        assert!(report.by_client[0].sent.traffic.latest.day.messages <= 1);
    }
}

#[tokio::test(start_paused = true)]
async fn two_hosts_with_copies_of_one_state_stay_two_nodes() {
    let mut sites = [""; 2].map(Site::new);
    let state = sites[0].node.0.snapshot();
    sites
        .iter_mut()
        .for_each(|site| site.start_from(&state, ""));
    sites[0].wait(DAY * 2).await;

    let [one, other] = sites.map(|site| site.node.0.snapshot());
    let other = edited(&other, |json| json["source"]["host"] = json!("clone"));
    let plan = planned(&read_together(&[&one, &other]).processes(None), "");
    has(&plan, &["2 nodes have watched for 2 days"]);
}

#[tokio::test(start_paused = true)]
async fn the_time_in_which_two_processes_have_watched_counts_once() {
    let [mut first, second] = [""; 2].map(Site::new);
    first.send("sensor", "state", 100);
    first.wait(DAY * 2).await;
    restore(first.node.0.snapshot().as_bytes(), &second.node.0.services).unwrap();
    has(&second.plan("", None), &["watched for 2 days"]);
}

#[test]
fn a_snapshot_adds_what_the_state_has_lost_in_a_crash() {
    let mut site = Site::new("");
    let state = site.node.0.snapshot();
    site.send("report", "monthly", 5_000_000);
    let before = site.node.0.snapshot();
    site.start_from(&state, "");
    site.send("backup", "nightly", 2_000_000);

    let both = read_together(&[&before, &site.node.0.snapshot()]);
    let report = both.report(Suggestion::Included, None).unwrap();
    has(&report.suggestion, &["user:report=8Mi", "user:backup=4Mi"]);
}

#[test]
fn the_state_stops_growing_and_full_tables_keep_the_largest_sender() {
    let mut site = Site::new("");
    site.send("report", "monthly", 5_000_000);
    let mut lengths = Vec::new();
    for start in 0..5 {
        site.restart("");
        for number in 0..600 {
            let name = tenant(start * 600 + number);
            site.send(&name, &name, 200_000);
        }
        lengths.push(site.node.0.snapshot().len());
    }

    assert!(lengths[4] < lengths[1] * 101 / 100, "{lengths:?}");
    let report = site.report();
    assert_eq!(
        [&report.by_user[0].name, &report.by_client[0].name],
        ["report"; 2]
    );
    has(&report.suggestion, &["user:report=8Mi"]);
}

#[tokio::test(start_paused = true)]
async fn the_caveat_about_clients_that_a_limit_closes_outlasts_restarts() {
    for (kind, caveat) in [
        (ProblemKind::ControlOversize, "exceeded --max-control-size"),
        (ProblemKind::Malformed, "sent malformed data"),
        (ProblemKind::UnknownForwarded, "used an unknown protocol"),
    ] {
        let mut site = Site::new("");
        let problems = site.node.0.services.traffic.problems();
        problems.add(kind, &fields_of("legacy"), "text");

        for _ in 0..2 {
            site.restart("");
            assert!(site.report().problems.is_empty());
            site.wait(DAY * 20).await;
            site.send("sensor", "state", 100);
            site.both_tools_say(&[caveat]);
        }

        has(&site.plan(FIRST_LIMIT, MONTH), &["!before a restart"]);
        site.restart(FIRST_LIMIT);
        site.both_tools_say(&["!before a restart"]);
    }
}

#[tokio::test(start_paused = true)]
async fn sizes_that_were_counted_otherwise_stay_in_doubt_until_since_leaves_them_out() {
    for [flag, later] in [
        ["--mqtt-size payload", ""],
        ["", "--amqp-size message"],
        ["--mqtt-vhost username", ""],
    ] {
        // The first change finds no size to doubt.
        let mut site = Site::new("");
        site.restart(flag);
        site.send("sensor", "state", 100);
        site.restart(flag);
        site.both_tools_say(&["!another --mqtt-size"]);

        for _ in 0..2 {
            site.restart(later);
            site.wait(DAY * 20).await;
            site.both_tools_say(&["another --mqtt-size"]);
            has(&site.plan(FIRST_LIMIT, None), &["Cannot tell"]);
        }

        site.send("sensor", "state", 100);
        has(&site.plan(FIRST_LIMIT, MONTH), &[PASSES]);
        has(&site.suggest(MONTH), &["!another --mqtt-size"]);
    }
}

#[tokio::test(start_paused = true)]
async fn the_size_of_a_whole_amqp_message_stays_of_use_for_its_body() {
    let mut site = Site::new("--amqp-size message");
    site.send("sensor", "state", 100);
    site.restart("");
    site.both_tools_say(&["!another --mqtt-size"]);
}

#[tokio::test(start_paused = true)]
async fn an_idle_start_counts_as_watched_only_after_the_first_message() {
    let mut site = Site::new("");
    site.wait(DAY * 8).await;
    site.restart("");
    site.send("sensor", "state", 100);
    has(&site.plan(FIRST_LIMIT, None), &["watched for only"]);

    site.restart("");
    site.wait(DAY * 8).await;
    site.restart("");
    has(&site.plan(FIRST_LIMIT, None), &["watched for 8 days"]);
}

#[test]
fn a_state_that_was_not_loaded_is_a_warning_and_changes_no_verdict() {
    let fail = |site: &Site| {
        let problems = site.node.0.services.traffic.problems();
        problems.replace(&ProblemKind::StateNotSaved, std::iter::once(String::new()));
    };
    let mut site = Site::new("");
    fail(&site);
    site.both_tools_say(&["WARNING: no state was loaded"]);

    site.send("sensor", "state", 100);
    site.both_tools_say(&["WARNING: no state was loaded"]);
    has(&site.plan(FIRST_LIMIT, None), &[PASSES]);

    site.restart("");
    fail(&site);
    site.both_tools_say(&["!no state was loaded"]);
}

#[test]
fn a_save_under_an_unset_clock_ages_no_size() {
    let mut site = Site::new("");
    site.send("report", "monthly", 5_000_000);
    let state = edited(&site.node.0.snapshot(), |json| {
        json["source"]["taken_ms"] = json!(60_000);
    });
    site.start_from(&state, "");
    has(&site.plan(FIRST_LIMIT, MONTH), &["NEWLY REFUSED"]);
}
