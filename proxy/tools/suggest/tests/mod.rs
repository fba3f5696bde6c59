mod forecast;
mod unrecorded;

use std::path::PathBuf;

use policy::AddressSyntax::{self, Name, Node, Topic};
use policy::Direction::ToBroker;
use policy::{ByteSize, Limit, Limits, VerdictKind};

use super::*;
use crate::services::names::ConnectionFields;
use crate::services::traffic::Traffic;
use crate::services::traffic::tests::{Message, fields_of, judged, message};
use crate::settings::config::Config;
use crate::tools::merge::merge;
use crate::tools::report::observed::Observed;
use crate::tools::shared::draft::IDLE;

/// A sizegate with a limits file, whose clients all write addresses in one way. A sender is `USER@CLIENT`. It
/// receives the messages with the address [`RECEIVED`]. A message to `A CC B` goes to A, and gets the limit of B.
pub(super) struct Site {
    file: tempfile::NamedTempFile,
    config: Config,
    syntax: AddressSyntax,
}

impl Site {
    pub(super) fn new(text: &str, syntax: AddressSyntax) -> Self {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, text).unwrap();
        let (line, _) =
            crate::settings::cli::read(["--limits-file".into(), file.path().into()].into_iter());
        let config = Config::new(&line).expect(text);
        Self {
            file,
            config,
            syntax,
        }
    }

    pub(super) fn path(&self) -> PathBuf {
        self.file.path().to_owned()
    }

    fn client<'a>(&self, sender: &'a str) -> (ConnectionFields<'a>, Limits) {
        let (user, client) = sender.split_once('@').unwrap_or((sender, "c"));
        let mut fields = fields_of(user);
        fields.identity.client = Some(client);
        (
            fields,
            self.config
                .settings
                .policy
                .identify(&fields.identity, self.syntax),
        )
    }

    pub(super) fn limit(&self, sender: &str, address: &str) -> Limit {
        self.client(sender)
            .1
            .limit(ToBroker, address.as_bytes())
            .clone()
    }

    /// The size of the rule that begins with this flag and these selectors.
    pub(super) fn size_of(&self, start: &str) -> ByteSize {
        let mut limits = self.config.settings.policy.usage().map(|it| it.limit);
        limits
            .find(|it| it.rule.starts_with(&format!("{start}=")))
            .unwrap()
            .size
    }

    /// Sends messages. Returns the suggestion and the oversized ones.
    pub(super) fn run(&self, messages: &[Message]) -> (String, Vec<Message>) {
        let (suggested, oversized) = self.suggest(messages);
        (suggested.file, oversized)
    }

    fn suggest(&self, messages: &[Message]) -> (Suggested, Vec<Message>) {
        let traffic = Traffic::new(tokio::time::Instant::now());
        let oversized = messages.iter().filter(|it| !self.send(&traffic, it));
        let oversized = oversized.cloned().collect();
        let observed = Observed {
            uptime: std::time::Duration::from_secs((3 * 60 + 12) * 60),
            classes: traffic.size_classes(),
            job_copies: traffic.job_copies(),
            ..Observed::default()
        };
        (suggest(&observed, &self.config.settings.policy), oversized)
    }

    /// Returns whether the message is within its limit.
    fn send(&self, traffic: &Traffic, (sender, address, size): &Message) -> bool {
        let ((fields, limits), connection) = (self.client(sender), &mut Default::default());
        let meter = traffic.meter(connection);
        let (address, copy) = address.split_once(" CC ").unwrap_or((address, ""));
        let mut message = judged(&limits, if copy.is_empty() { address } else { copy }, *size);
        (message.address, message.has_copies) = (address.as_bytes(), !copy.is_empty());
        if address == RECEIVED {
            (message.direction, message.verdict) =
                (policy::Direction::ToClient, VerdictKind::Allowed);
        }
        traffic.observe(connection, &message);
        traffic.add(connection, &meter, meter.sizes[0].sum, || fields);
        message.verdict == VerdictKind::Allowed
    }
}

/// [`Site::run`] under a file that must cause no warning.
pub(super) fn run(
    file: &str,
    syntax: AddressSyntax,
    messages: &[Message],
) -> (String, Vec<Message>) {
    let site = Site::new(file, syntax);
    assert!(
        site.config.declaration.warnings.is_empty(),
        "{:?}",
        site.config.declaration.warnings
    );
    site.run(messages)
}

pub(super) fn rules(file: &str) -> Vec<&str> {
    Vec::from_iter(file.lines().filter_map(|it| it.strip_prefix("--limit ")))
}

pub(super) fn random(seed: impl std::hash::Hash) -> u64 {
    use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
    BuildHasherDefault::<DefaultHasher>::new().hash_one(seed)
}

#[test]
fn irregular_traffic_passes_its_own_suggestion() {
    for (site, syntax) in (0..24).zip([Topic, Name, Node].into_iter().cycle()) {
        let messages = Vec::from_iter((0..[9, 30, 90, 600][site % 4]).map(|at| {
            let word =
                |what| ["", "a", "b", "x1", "x2", "y", "z"][random((site, at, what)) as usize % 7];
            let address = format!("k{}/l{}.m{}", word(1), word(2), word(3));
            message(word(0), address, 1000 << (random((site, at)) % 11))
        }));
        let (file, _) = run("", syntax, &messages);
        assert_eq!(run(&file, syntax, &messages).1, [], "{file}");
    }
}

#[test]
fn a_second_round_changes_only_the_limits_with_permitted_traffic() {
    let file = "# mine\n--rate=user:*=1Mi/s\n--max-message-size=1Mi\n--limit\tuser:idle=9M\n--limit user:free=0\n\
                --limit user:meter=64B\n--limit 'address:a/#=64Mi'  # why\n";
    assert_eq!(run(file, Topic, &[]).0, format!("{file}{IDLE}\n"));
    let messages = [
        ("u", "a/b", 600_000),
        ("free", "f", 900_000),
        ("meter", "m", 60),
        ("x", "x", 2_000_000),
    ];
    let messages = messages.map(|(user, address, size)| message(user, address, size));
    let expected = format!("# suggest: sizegate has watched for 3h 12m.\n\n{file}")
        .replace(
            "--limit user:free",
            "# Largest: 900000 bytes.\n--limit user:free",
        )
        .replace(
            "--limit 'address:a/#=64Mi",
            "# Largest: 600000 bytes.\n# suggest: Changed from 64Mi.\n--limit 'address:a/#=1Mi",
        )
        + "\n# --limit user:x,address:x=4Mi  # suggest: 2000000 bytes were refused.\n";
    assert_eq!(run(file, Topic, &messages).0, expected);
    assert_eq!(run(&expected.replace("# --", "--"), Topic, &messages).1, []);
    let (tried, _) = run(&format!("{file}--dry-run"), Topic, &messages);
    assert!(rules(&tried).contains(&"user:x=4Mi"), "{tried}");
}

#[test]
fn names_add_no_flag_and_no_wildcard() {
    let names = "*|#|+|>|s/>|s/#|s*|a,user:sensor|x\n--dry-run|x\r--dry-run|x\u{2028}--dry-run|x' --dry-run '|\
                 CORP\\bob|\"|“a”| sensor|/queues/%2A|sen\u{AD}sor|".to_owned() + &"x".repeat(300);
    for name in names.split('|') {
        for (user, address) in [(name, "big"), ("cam", name), (name, name), ("", name)] {
            let messages = [message(user, address, u64::MAX)];
            let (file, _) = run("", Topic, &messages);
            let is_covered = run(&file, Topic, &messages).1.is_empty();
            assert_eq!(
                file.matches("\n--").count(),
                1 + usize::from(is_covered),
                "{file}"
            );
            assert_eq!(file.contains("WARNING"), !is_covered, "{file}");
            let others = ["s", "s/1", "/s"].map(|it| message("sensor", it, 1_100_000));
            for syntax in [Topic, Name] {
                assert_eq!(run(&file, syntax, &others).1, others, "{file}");
            }
        }
    }
}

#[test]
fn one_device_with_huge_messages_raises_no_fleet() {
    let (file, _) = run("", Topic, &[message("cam3", "s/cam3/image", 50_000_000)]);
    assert_eq!(rules(&file), ["user:cam3=128Mi"]);
    let narrow = ["user:u=2Mi", "'user:u,address:s/+/dump=128Mi'"];
    for (user, to, expected) in [
        ("u", "s/c1/dump", &narrow[..]),
        ("", "1 2 3", &["address:images=2Mi"]),
    ] {
        let from = |device, to: &str, size| message(format!("{user}@c{device}"), to, size);
        let fleet = (0..5).map(|device| from(device, "images", 900_000));
        let huge = to.split(' ').map(|it| from(1, it, 50_000_000));
        let (file, _) = run("", Topic, &Vec::from_iter(huge.chain(fleet)));
        assert_eq!(rules(&file), expected, "{file}");
        // Also after the operator has accepted the rules in comments.
        let (file, next) = (file.replace("# --", "--"), [from(2, "images", 2_400_000)]);
        assert_eq!(run(&file, Topic, &next).1, next, "{file}");
    }
}

#[test]
fn no_rule_names_a_client_id_in_an_address() {
    let (file, _) = run("", Topic, &[message("@qWxzT", "reply/qWxzT", 900_000)]);
    assert_eq!(rules(&file), ["'address:reply/+=2Mi'"]);
}

#[test]
fn a_first_level_that_varies_becomes_a_wildcard_beside_a_date() {
    let image = |room, size| message(room, format!("{room}/2026-01-01/image"), size);
    let usual = ["yard", "hall"].map(|room| image(room, 800_000));
    let kitchen = [810_000, 50_000_000].map(|size| image("kitchen", size));
    let (file, _) = run("", Topic, &[usual, kitchen].concat());
    assert_eq!(rules(&file), ["'address:+/+/image=2Mi'"]);
}

#[test]
fn keys_without_a_common_name_do_not_widen_to_their_exchange() {
    let day = ["backup", "images", "logs"].map(|it| message("", format!("plant/{it}.17"), 800_000));
    let (file, _) = run("", Name, &day);
    assert_eq!(rules(&file).len(), 3, "{file}");
}

#[test]
fn a_rule_for_a_fleet_comes_with_a_guard_for_each_rule_that_it_would_outrank() {
    let file = "--limit user:backup=64Mi\n--limit user:trusted=0\n--limit address:other/#=1Ki";
    let upload = |at| message(format!("d{at}"), format!("files/d{at}/upload"), 800_000);
    let mut day = Vec::from_iter((0..10).map(upload));
    day.push(message("backup", "files/d1/upload", 5_000_000));
    let (file, _) = run(file, Topic, &day);
    let expected = [
        "user:backup=8Mi",
        "user:trusted=0",
        "address:other/#=1Ki",
        "'user:backup,address:files/+/upload=8Mi'",
        "'user:trusted,address:files/+/upload=0'",
        "'address:files/+/upload=2Mi'",
    ];
    assert_eq!(rules(&file), expected);
    assert_eq!(rules(&run(&file, Topic, &day).0), expected);

    let crowded = String::from_iter((0..100).map(|it| format!("--limit user:u{it}=1Ki\n")));
    let (file, _) = run(&crowded, Topic, &day[..10]);
    assert_eq!(rules(&file).len(), 100);
    assert!(
        file.contains("\n--max-message-size 2Mi\n") && file.contains("files/+/upload, which"),
        "{file}"
    );
}

#[test]
fn a_user_whose_name_has_a_vhost_is_guarded_in_both_readings() {
    let upload = |at| message(format!("d{at}"), format!("files/d{at}/upload"), 800_000);
    let mut day = Vec::from_iter((0..10).map(upload));
    day.push(message("shop:backup", "files/d1/upload", 5_000_000));
    let (file, _) = run("--limit user:shop:backup=64Mi", Topic, &day);
    let expected = [
        "user:shop:backup=8Mi",
        "'user:shop:backup,address:files/+/upload=8Mi'",
        "'vhost:shop,user:backup,address:files/+/upload=8Mi'",
        "'address:files/+/upload=2Mi'",
    ];
    assert_eq!(rules(&file), expected);
}

#[test]
fn no_guard_takes_a_server_name_out_of_the_default_vhost() {
    let upload = |at| message(format!("t:d{at}"), format!("files/d{at}/upload"), 800_000);
    let day = Vec::from_iter((0..10).map(upload));
    for in_force in [
        "--limit user:*:backup=64Mi",
        "--limit user:shop:backup=64Mi\n--limit vhost:/=2Mi",
    ] {
        let (file, _) = run(in_force, Topic, &day);
        assert!(!file.contains(",user:backup"), "{file}");
        let site = Site::new(&file, Topic);
        assert!(
            site.limit("t:d1", "files/d1/upload").allows(800_000),
            "{file}"
        );
    }
}

#[test]
fn a_refusal_by_a_rule_proposes_to_resize_that_rule() {
    for (rule, size, proposed) in [
        ("user:celery=2Mi", 5_000_000, "user:celery=8Mi"),
        ("address:jobs=2Mi", 5_000_000, "address:jobs=8Mi"),
        ("client:q7=100B", 500, "client:q7=1Ki"),
    ] {
        let day = [message("celery@q7", "jobs", size)];
        let (file, _) = run(&format!("--limit {rule}"), Topic, &day);
        let proposals = Vec::from_iter(file.lines().filter_map(|it| it.strip_prefix("# --limit ")));
        assert!(
            matches!(proposals[..], [it] if it.starts_with(proposed)),
            "{file}"
        );
        let accepted = Site::new(&file.replace("# --", "--"), Topic);
        assert_eq!(accepted.run(&day).1, []);
    }
}

#[test]
fn patterns_keep_words_that_never_vary_and_use_the_wildcards_of_mqtt() {
    for (topics, expected) in [
        (
            "spBv1.0/A/DBIRTH/e1/Oven spBv1.0/A/DBIRTH/e1/Press",
            "spBv1.0/+/DBIRTH/#",
        ),
        ("spBv1.0/A/NBIRTH/gateway", "spBv1.0/+/NBIRTH/#"),
        ("api/v1.2/17/image", "api/v1.2/+/image"),
        (
            "plant7/c1/image plant7/c2/image plant7/c3/image",
            "plant7/+/image",
        ),
        (
            "plant7/c1/image plant8/c2/image plant7/c3/image",
            "+/+/image",
        ),
        (
            "x/1/birth/Oven x/1/birth/Press x/2/birth/Mill",
            "x/+/birth/+",
        ),
    ] {
        let day = topics
            .split(' ')
            .zip(0..)
            .map(|(it, at)| message(format!("@k{at}"), it, 800_000));
        let (file, _) = run("", Topic, &Vec::from_iter(day));
        assert_eq!(rules(&file), [format!("'address:{expected}=2Mi'")]);
    }
}

#[test]
fn an_edit_that_is_not_in_force_causes_a_warning() {
    let site = Site::new("--limit user:a=1Ki\n", Topic);
    let day = [message("a", "t", 100)];
    assert!(!site.run(&day).0.contains("WARNING"));
    std::fs::write(site.path(), "--limit user:a=2Ki\n").unwrap();
    for day in [&day[..], &[]] {
        assert!(site.run(day).0.contains("differs from the limits in force"));
    }
}

#[test]
fn a_merged_rule_names_the_largest_message_of_all_files() {
    let files = [(900, "2Mi"), (1000, "1Mi")].map(|(largest, size)| {
        let text = format!("# Largest: {largest} bytes.\n--max-message-size {size}\n");
        Site::new(
            &format!("{text}# Largest: {largest} bytes.\n--limit user:a={size}"),
            Topic,
        )
    });
    let merged = merge(&files.each_ref().map(Site::path))
        .unwrap()
        .unwrap()
        .file;
    assert_eq!(
        merged.matches("# Largest: 1000 bytes.").count(),
        2,
        "{merged}"
    );
    assert_eq!(rules(&merged), ["user:a=2Mi"]);
}

const RECEIVED: &str = "received";

#[test]
fn an_amqp_consumer_gets_room_for_three_times_its_largest_job() {
    let day = [
        message("producer", "/jobs", 280_000),
        message("worker", RECEIVED, 280_000),
        message("reader", RECEIVED, 20_000),
    ];
    for syntax in [Name, Node] {
        for in_force in [
            "",
            "--max-message-size 512Ki",
            "--limit user:worker=16Mi",
            "--limit user:worker=4Ki",
        ] {
            let (file, _) = run(in_force, syntax, &day);
            let next = Site::new(&file, syntax);
            let limits = ["producer", "worker", "reader"]
                .map(|user| next.limit(user, "/errors").size.0 >> 10);
            let default = if in_force.ends_with("512Ki") {
                512
            } else {
                1_024
            };
            assert_eq!(limits, [default, 2_048, default], "{file}");
            assert_eq!(
                file.matches("has received 280000 bytes").count(),
                1,
                "{file}"
            );
            assert!(!file.contains("840000"), "{file}");
            let (again, _) = next.run(&day);
            assert_eq!(rules(&again), rules(&file));
            assert_eq!(again.matches("failed job").count(), 1, "{again}");
        }
    }
    assert_eq!(rules(&run("", Topic, &day).0), [""; 0]);
}

#[test]
fn every_consumer_gets_room_even_without_any_sender() {
    let mut day =
        Vec::from_iter((0..400).map(|it| message(format!("worker{it}"), RECEIVED, 100_000)));
    day.extend([
        message("worker7", RECEIVED, 30_000_000),
        message("@anonymous", RECEIVED, 200_000),
    ]);
    let (file, _) = run("", Name, &day);
    let next = Site::new(&file, Name);
    for (consumer, _, size) in &day {
        assert!(
            next.limit(consumer, "/errors").allows(3 * size),
            "{consumer}: {file}"
        );
    }
    assert!(
        !next.limit("worker8", "/errors").allows(30_000_000),
        "{file}"
    );
    assert!(
        run("", Name, &[message("reader", RECEIVED, 100)])
            .0
            .contains(IDLE)
    );
}

#[test]
fn deliveries_alone_do_not_lower_the_default() {
    let day = [message("worker", RECEIVED, 280_000)];
    let (file, _) = run("--max-message-size 512Ki", Name, &day);
    let next = Site::new(&file, Name);
    let limits = ["producer", "worker"].map(|user| next.limit(user, "/jobs").size.0 >> 10);
    assert_eq!(limits, [512, 2_048], "{file}");
}

#[test]
fn the_summary_tells_one_received_job_from_several() {
    let job = |size| message("worker", RECEIVED, size);
    for (day, evidence) in [
        (vec![job(280_000)], "a single received message of 273.5Ki"),
        (vec![job(250_000), job(280_000)], "jobs of up to 273.5Ki"),
    ] {
        let summary = Site::new("", Name).suggest(&day).0.summary.concat();
        assert!(summary.contains(evidence), "{summary}");
    }
}

#[test]
fn only_the_operator_chooses_a_default_below_1_mi() {
    for (in_force, size, expected_kib) in [
        ("", 10_000, 1_024),
        ("", 600_000, 1_024),
        ("--max-message-size 64Mi", 10_000, 1_024),
        ("--max-message-size 512Ki", 10_000, 512),
        ("--max-message-size 16Ki", 10_000, 16),
        ("--max-message-size 1Ki", 10_000, 1),
        ("--max-message-size 1Ki\n--dry-run", 10_000, 1_024),
        ("--limit user:telegraf=64Mi", 100_000, 1_024),
    ] {
        let (file, _) = run(in_force, Topic, &[message("telegraf", "metrics", size)]);
        for user in ["telegraf", "other"] {
            assert_eq!(
                Site::new(&file, Topic).limit(user, "metrics").size.0 >> 10,
                expected_kib,
                "{file}"
            );
        }
        assert_eq!(rules(&file).len(), rules(in_force).len(), "{file}");
    }
}
