use gate::policy::AddressSyntax::{self, Name, Node, Topic};
use gate::policy::{Action, Direction::ToBroker, Mode};
use gate::{LargeMessage, Refusal, VerdictKind};

use super::*;
use crate::config::Config;
use crate::telemetry::Traffic;
use crate::telemetry::traffic::tests::{Message, fields_of, message};

/// Sends messages from `USER@CLIENT` under a file without warnings. Returns the suggestion and the oversized ones.
fn run(file: &str, syntax: AddressSyntax, messages: &[Message]) -> (String, Vec<Message>) {
    let path = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&path, file).unwrap();
    let (line, _) = crate::cli::read(["--limits-file".into(), path.path().into()].into_iter());
    let config = Config::new(&line).expect(file);
    assert!(config.warnings().is_empty(), "{}", config.report());
    let (traffic, policy) = (
        Traffic::new(tokio::time::Instant::now()),
        &config.settings.policy,
    );
    let oversized = messages.iter().filter(|(sender, address, size)| {
        let (user, client) = sender.split_once('@').unwrap_or((sender, "c"));
        let (mut fields, connection) = (fields_of(user), &mut Default::default());
        fields.identity.client = Some(client);
        let limits = policy.identify(&fields.identity, syntax);
        let (limit, direction, size) =
            (limits.limit(ToBroker, address.as_bytes()), ToBroker, *size);
        if limit.allows(size) {
            let large = LargeMessage {
                direction,
                size,
                address: address.clone(),
            };
            traffic.note(connection, &fields, &large, Some(&limits));
            return false;
        }
        let verdict = if policy.mode() == Mode::DryRun {
            VerdictKind::WouldDeny
        } else {
            VerdictKind::Denied
        };
        let refusal = Refusal {
            direction,
            verdict,
            action: Action::Reject,
            address: Some(address.clone()),
            size,
            limit: limit.size.0,
            rule: limit.rule.clone(),
        };
        traffic.note_oversized(connection, &fields, &refusal, Some(&limits));
        true
    });
    let oversized = oversized.cloned().collect();
    (limits_file(&traffic.flows(), policy, &[]), oversized)
}

fn rules(file: &str) -> Vec<&str> {
    Vec::from_iter(file.lines().filter_map(|it| it.strip_prefix("--limit ")))
}

fn random(seed: impl std::hash::Hash) -> u64 {
    use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
    BuildHasherDefault::<DefaultHasher>::new().hash_one(seed)
}

/// A day of a site. The last message is from a device that sends far too much.
fn day(site: u64, day: u64, syntax: AddressSyntax) -> Vec<Message> {
    let pick = |what: &str, below: u64| (random((site, what)) % below) as usize;
    let id = |at| match (pick("ids", 3), random((site, day, at))) {
        (0, _) => format!("cam{}", day * 1000 + at),
        (1, bits) => format!("{bits:016x}"),
        (_, bits) => String::from_iter(bits.to_le_bytes().map(|it| char::from(b'g' + it % 20))),
    };
    let routed = |topic: &str| match syntax {
        Topic => topic.to_owned(),
        Name => format!("plant/{}", topic.replace('/', ".")),
        Node => format!("/exchanges/plant/{}", topic.replace('/', ".")),
    };
    let device = |at, topic: &str, size: u64| {
        let sender = ["ID@ID", "fleet@ID", "@ID"][pick("logins", 3)].replace("ID", &id(at));
        let topic = topic
            .replace("ID", &id(at))
            .replace("DAY", &format!("2026-01-0{day}"));
        message(
            sender,
            routed(&topic),
            size + random((day, at)) % (size / 3),
        )
    };
    let topic = ["site/ID/image", "images/ID", "site/ID/DAY/image"][pick("topics", 3)];
    let mut all = vec![message(
        "backup",
        routed(&format!("backup/2026-01-0{day}")),
        5_000_000,
    )];
    for at in 0..[5, 9, 40, 400][pick("devices", 4)] + day {
        all.extend([
            device(at, topic, 100_000 << pick("sizes", 4)),
            device(at, "site/ID/state", 200),
        ]);
    }
    for at in 0..=pick("callers", 9) {
        let queue = ["/", "/reply_", "/amq.gen-", "/amq.rabbitmq.reply-to.g1."][pick("queues", 4)];
        let queue = format!("{queue}{:016x}", random((day, at)));
        all.push(message(format!("app@{day}"), queue, 2_000_000 >> at));
    }
    all.push(device(3, topic, 50_000_000));
    all
}

#[test]
fn the_file_of_one_day_refuses_only_the_abuser_on_the_next() {
    for (site, syntax) in (0..60).zip([Topic, Name, Node].into_iter().cycle()) {
        let [mut first, mut second] = [0, 1].map(|it| day(site, it, syntax));
        let (file, _) = run("", syntax, &first);
        assert_eq!(rules(&file).len(), 3, "{site}: {file}");
        assert_eq!(file.matches("\n# --limit ").count(), 1, "{site}: {file}");
        second.push(message("stranger", "other/x", 200_000));
        let (next, refused) = run(&file, syntax, &second);
        assert_eq!(refused, second[second.len() - 2..], "{site}: {file}");
        assert_eq!(run(&next, syntax, &second), (next, refused), "{site}");
        first.reverse();
        assert_eq!(run("", syntax, &first).0, file, "{site}");
    }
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
                --limit user:meter=64\n--limit 'address:a/#=64Mi'  # why\n";
    assert_eq!(run(file, Topic, &[]).0, format!("{file}{IDLE}\n"));
    let messages = [
        ("u", "a/b", 600_000),
        ("free", "f", 900_000),
        ("meter", "m", 60),
        ("x", "x", 2_000_000),
    ];
    let messages = messages.map(|(user, address, size)| message(user, address, size));
    let expected = file
        .replace("size=1Mi", "size 128Ki")
        .replace(
            "--limit user:free",
            "# Largest: 900000 bytes.\n--limit user:free",
        )
        .replace(
            "--limit 'address:a/#=64Mi",
            "# Largest: 600000 bytes.\n--limit 'address:a/#=1Mi",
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
                usize::from(is_covered),
                "{file}"
            );
            assert_eq!(file.contains("WARNING"), !is_covered, "{file}");
            let others = ["s", "s/1", "/s"].map(|it| message("sensor", it, 400_000));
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
    let narrow = ["user:u=512Ki", "'user:u,address:s/+/dump=128Mi'"];
    for (user, to, expected) in [
        ("u", "s/c1/dump", &narrow[..]),
        ("", "1 2 3", &["address:images=512Ki"]),
        ("", "images", &["address:images=512Ki"]),
    ] {
        let from = |device, to: &str, size| message(format!("{user}@c{device}"), to, size);
        let fleet = (0..5).map(|device| from(device, "images", 300_000));
        let huge = to.split(' ').map(|it| from(1, it, 50_000_000));
        let (file, _) = run("", Topic, &Vec::from_iter(huge.chain(fleet)));
        assert_eq!(rules(&file), expected, "{file}");
        // Also after the operator has accepted the rules in comments.
        let (file, next) = (file.replace("# --", "--"), [from(2, "images", 600_000)]);
        assert_eq!(run(&file, Topic, &next).1, next, "{file}");
    }
}

#[test]
fn no_rule_names_a_client_id_in_an_address() {
    let (file, _) = run("", Topic, &[message("@qWxzT", "reply/qWxzT", 300_000)]);
    assert_eq!(rules(&file), ["'address:reply/+=512Ki'"]);
}

#[test]
fn a_first_level_that_varies_becomes_a_wildcard_beside_a_date() {
    let image = |room, size| message(room, format!("{room}/2026-01-01/image"), size);
    let usual = ["yard", "hall"].map(|room| image(room, 400_000));
    let kitchen = [410_000, 50_000_000].map(|size| image("kitchen", size));
    let (file, _) = run("", Topic, &[usual, kitchen].concat());
    assert_eq!(rules(&file), ["'address:+/+/image=1Mi'"]);
}

#[test]
fn keys_without_a_common_name_do_not_widen_to_their_exchange() {
    let day = ["backup", "images", "logs"].map(|it| message("", format!("plant/{it}.17"), 400_000));
    let (file, _) = run("", Name, &day);
    assert_eq!(rules(&file).len(), 3, "{file}");
}
