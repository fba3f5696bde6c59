//! The metrics of each rule, of the limits as a whole, and of the process.

use std::fs;

use tempfile::NamedTempFile;

use crate::support::mqtt::{Connect, Version, sized_publish};
use crate::support::{Conversation, PROTOCOLS, expect_quiet, message, pass};

const LIMIT: &str = "sizegate_rule_limit_bytes";
const LARGEST: &str = "sizegate_rule_largest_bytes";
const OVERSIZE: &str = "sizegate_rule_oversize_total";

/// A sizegate whose limits can be replaced.
struct Site {
    conversation: Conversation,
    file: NamedTempFile,
    reloads: usize,
}

impl Site {
    fn start(limits: &str) -> Self {
        let file = NamedTempFile::new().unwrap();
        fs::write(&file, limits).unwrap();
        let flag = format!("--limits-file={}", file.path().display());
        let conversation = Conversation::start(&[&flag, "--reload-interval=0s"]);
        Self {
            conversation,
            file,
            reloads: 0,
        }
    }

    fn reload(&mut self, limits: &str) {
        fs::write(&self.file, limits).unwrap();
        self.reloads += 1;
        self.conversation.sidecar.signal("HUP");
        self.conversation
            .sidecar
            .nth_line("limits reloaded", self.reloads);
    }

    /// The limit, the largest size and the messages over the limit of a rule for sent messages.
    fn figures(&self, rule: &str) -> [Option<f64>; 3] {
        let metrics = self.conversation.sidecar.metrics();
        [LIMIT, LARGEST, OVERSIZE]
            .map(|name| metrics.sum(name, &[("rule", rule), ("direction", "send")]))
    }

    /// The lines of the metrics that contain this text.
    fn series(&self, text: &str) -> Vec<String> {
        let (_, metrics) = self.conversation.sidecar.get("/metrics");
        let lines = metrics
            .lines()
            .filter(|line| !line.starts_with('#') && line.contains(text));
        lines.map(str::to_owned).collect()
    }
}

#[test]
fn a_series_starts_at_zero_survives_a_new_size_and_leaves_with_its_rule() {
    let mut site = Site::start(
        "--max-message-size 100\n--limit address:cam/#=1000\n--limit address:cam/#=5000",
    );
    assert_eq!(site.figures("address:cam/#"), [1000.0, 0.0, 0.0].map(Some));
    let (mut client, mut broker) = site.conversation.client(Version::V5, "c");
    for (topic, size) in [("cam/1", 900), ("other", 85), ("cam/2", 300)] {
        pass(
            &mut client,
            &mut broker,
            &sized_publish(Version::V5, 0, topic, size),
            "a message",
        );
    }
    client.send(sized_publish(Version::V5, 0, "cam/1", 1001));
    expect_quiet(&mut client, &mut broker);
    site.conversation
        .sidecar
        .metric_becomes(OVERSIZE, &[("verdict", "denied")], 1.0);
    assert_eq!(
        site.figures("address:cam/#"),
        [1000.0, 900.0, 1.0].map(Some)
    );
    assert_eq!(site.figures("default"), [100.0, 85.0, 0.0].map(Some));

    site.reload("--limit address:cam/#=2Ki");
    assert_eq!(
        site.figures("address:cam/#"),
        [2048.0, 900.0, 1.0].map(Some)
    );
    site.reload("--limit user:a=1Ki");
    assert_eq!(site.series("cam"), [""; 0]);
    assert_eq!(site.figures("user:a"), [1024.0, 0.0, 0.0].map(Some));
}

#[test]
fn each_protocol_feeds_the_metrics_of_its_rule_in_a_dry_run() {
    for protocol in PROTOCOLS {
        let site = Site::start("--max-message-size 1000\n--dry-run");
        let (mut client, mut broker) = site.conversation.greeted(protocol);
        for (id, size) in [(0, 900), (1, 2000)] {
            pass(
                &mut client,
                &mut broker,
                &message(protocol, id, size),
                "a message",
            );
        }
        let labels = [("rule", "default"), ("verdict", "would-deny")];
        site.conversation
            .sidecar
            .metric_becomes(OVERSIZE, &labels, 1.0);
        let [_, largest, _] = site.figures("default");
        assert!(
            (900.0..920.0).contains(&largest.unwrap()),
            "{protocol}: {largest:?}"
        );
        assert_eq!(site.series("dry_run=\"true\"").len(), 1);
    }
}

#[test]
fn further_rules_share_a_series_and_no_label_shows_a_signature() {
    let token = "eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJhbGljZSJ9.c2lnbmF0dXJlLXNpZ25hdHVyZS1zaWduYXR1cmU";
    let rules = (0..1000).map(|number| format!("--limit client:c{number}=100\n"));
    let site = Site::start(&format!(
        "--limit user:{token}=1Ki\n--connections user:{token}=1\n{}",
        String::from_iter(rules)
    ));
    assert_eq!(site.series(LIMIT).len(), 2 + 256);
    assert_eq!(site.series("user:eyJ").len(), 4 + 3);
    assert_eq!(site.series("c2lnbmF0"), [""; 0]);
    let (mut client, _broker) = site
        .conversation
        .client_with(&Connect::new(Version::V5, "c999"));
    client.send(sized_publish(Version::V5, 0, "t", 101));
    site.conversation
        .sidecar
        .metric_becomes(OVERSIZE, &[("rule", "other")], 1.0);
}

#[test]
fn the_digest_follows_the_limits_and_not_their_spelling() {
    let base = "--limit user:a=64Ki\n--limit user:b,vhost:v=1Mi\n--limit user:c*=1Ki\n--limit user:c*d=1Ki\n";
    let mut site = Site::start(base);
    let first = site.series("sizegate_limits_info");
    let reordered = "# A comment\n--limit user:c*=1024\n--limit user:c*d=1Ki\n--limit=vhost:v,user:b=1Mi\n--limit user:a=65536\n";
    for (limits, is_same) in [
        (reordered.to_owned(), true),
        (format!("{base}--debug-for user:a"), true),
        (base.replace("64Ki", "65Ki"), false),
        (
            base.replace("--limit user:a", "--receive-limit user:a"),
            false,
        ),
        // The first of these two rules applies to the user `cd`.
        (
            format!(
                "--limit user:c*d=1Ki\n{}",
                base.replace("--limit user:c*d=1Ki\n", "")
            ),
            false,
        ),
        (format!("{base}--rate user:a=5msg/s"), false),
        (format!("{base}--group v/g=a"), false),
        (format!("{base}--dry-run"), false),
    ] {
        site.reload(&limits);
        let info = site.series("sizegate_limits_info");
        assert_eq!((info.len(), info == first), (1, is_same), "{limits}");
    }
}

#[test]
fn the_digest_is_that_of_earlier_releases_unless_a_tie_is_decided_otherwise() {
    let others = "--max-message-size 1Mi\n--amqp-size message\n--limit client:b,vhost:v=2Ki\n--rate user:a=5msg/s\n--on-oversize-for user:a=close";
    let (by_user, by_vhost) = (
        "--limit client:c,user:u=1Ki",
        "--limit client:c,vhost:v=8Mi",
    );
    let mut site = Site::start(&[others, by_user, by_vhost].join("\n"));
    // Stored snapshots of 0.1.6 have this value.
    let released = "digest=\"0c0ebd800c88\"";
    assert_eq!(site.series(released).len(), 1);
    site.reload(&[others, by_vhost, by_user].join("\n"));
    assert_eq!(site.series(released).len(), 0);
}

#[test]
fn a_small_message_near_its_limit_is_seen_behind_a_burst_and_moves_with_a_reload() {
    let mut site = Site::start("--max-message-size 1Mi\n--limit address:alarm/#=1Ki");
    let (mut client, mut broker) = site.conversation.client(Version::V5, "c");
    let mut burst = sized_publish(Version::V5, 0, "data", 2_000).repeat(200);
    burst.extend(sized_publish(Version::V5, 0, "alarm/1", 962));
    pass(&mut client, &mut broker, &burst, "a burst");
    site.reload("--max-message-size 1Mi\n--limit address:alarm/#=1Ki\n--limit address:data=1Ki");
    let largest = ["default", "address:alarm/#", "address:data"].map(|rule| site.figures(rule)[1]);
    assert_eq!(largest, [0.0, 962.0, 2_000.0].map(Some));
}

#[test]
fn the_counters_of_groups_and_quotas_start_at_zero_and_leave_with_them() {
    let tenants = (0..8).map(|it| format!("--group v{it}/g=alice\n--limit group:v{it}/g=100\n"));
    let mut site = Site::start(&format!(
        "{}--rate user:a=5msg/s\n--connections user:a=1",
        String::from_iter(tenants)
    ));
    let metrics = site.conversation.sidecar.metrics();
    let zero = |name, labels| assert_eq!(metrics.sum(name, labels), Some(0.0), "{labels:?}");
    zero(
        "sizegate_messages_denied_total",
        &[("vhost", "v7"), ("group", "v7/g")],
    );
    zero(
        "sizegate_messages_denied_total",
        &[("vhost", "v7"), ("group", "other")],
    );
    zero("sizegate_throttled_total", &[("event", "would-fill")]);
    zero("sizegate_throttled_total", &[("event", "closed")]);
    assert_eq!(site.series("user:a=").len(), 10);
    site.reload("--group v1/g=alice");
    assert_eq!(
        [site.series("v7"), site.series("user:a=")].concat(),
        [""; 0]
    );
    assert!(!site.series("v1/g").is_empty());
}

#[cfg(target_os = "linux")]
#[test]
fn the_metrics_of_the_process_agree_with_the_kernel() {
    let conversation = Conversation::start(&[]);
    let _clients = [0; 20].map(|_| conversation.client(Version::V5, "c"));
    let sidecar = &conversation.sidecar;
    let metrics = sidecar.metrics();
    let value = |name| metrics.value(name, &[]);
    // The scrape has a socket of its own.
    assert!((value("process_open_fds") - sidecar.descriptors() as f64).abs() <= 2.0);
    assert!(
        value("process_open_fds") > 40.0 && value("process_max_fds") > value("process_open_fds")
    );
    assert!(value("process_cpu_seconds_total") * 100.0 < sidecar.processor_ticks() as f64 + 0.5);
    assert!(
        (0.5..2.0).contains(
            &(value("process_resident_memory_bytes") / 1024.0 / sidecar.rss_kib() as f64)
        )
    );
    let age = std::time::UNIX_EPOCH.elapsed().unwrap().as_secs_f64()
        - value("process_start_time_seconds");
    assert!((0.0..3_600.0).contains(&age), "{age}");
}
