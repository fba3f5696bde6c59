use std::sync::Arc;
use std::time::Duration;

use gate::{Refusal, RefusalReason, Retry};
use policy::{Direction, Identity, VerdictKind};
use tokio::time::Instant;
use tracing::Level;

use super::lines::{fields, not_accepted, refusal, written};
use super::record_of;
use crate::services::names::ConnectionFields;
use crate::services::telemetry::records::{Cause, Event};
use crate::services::telemetry::refusals::{INTERVAL, MOST_ADDRESSES, MOST_ENTRIES};
use crate::services::telemetry::{Flush, LogFormat, RefusalLog};

/// The log lines of `events`.
fn lines(events: impl FnOnce()) -> Vec<String> {
    let text = written(LogFormat::Text, Level::INFO, events);
    text.lines().map(str::to_owned).collect()
}

/// The sum of a field over all lines.
fn sum(lines: &[String], field: &str) -> u64 {
    let of_line = |line: &String| {
        let words = line.split_whitespace();
        words
            .filter_map(|word| word.strip_prefix(field)?.strip_prefix('='))
            .map(|value| value.parse::<u64>().expect("a number"))
            .sum::<u64>()
    };
    lines.iter().map(of_line).sum()
}

fn of_size(size: u64) -> Refusal {
    Refusal {
        size,
        ..refusal("busy")
    }
}

#[test]
fn a_busy_client_hides_no_refusal_at_another_address() {
    let (log, now) = (RefusalLog::default(), Instant::now());
    let written = lines(|| {
        for _ in 0..200 {
            log.refused(now, &fields("c"), refusal("busy"));
        }
        log.refused(now, &fields("c"), refusal("alarm/fire"));
        log.refused(now, &fields("other"), refusal("busy"));
    });
    assert_eq!(written.len(), 3, "{written:?}");
    assert!(written[1].contains("address=\"alarm/fire\""), "{written:?}");
    assert!(written[2].contains("client=\"other\""), "{written:?}");
}

#[test]
fn the_first_refusal_after_a_dry_run_is_logged_at_once() {
    let (log, now) = (RefusalLog::default(), Instant::now());
    for verdict in [VerdictKind::WouldDeny, VerdictKind::Denied] {
        let refusal = || Refusal {
            verdict,
            ..refusal("busy")
        };
        assert_eq!(lines(|| log.refused(now, &fields("c"), refusal())).len(), 1);
        assert!(lines(|| log.refused(now, &fields("c"), refusal())).is_empty());
    }
    let written = lines(|| log.flush(now, Flush::All));
    assert_eq!(written.len(), 2, "{written:?}");
}

#[test]
fn refusals_within_a_minute_share_one_line() {
    let (log, now) = (RefusalLog::default(), Instant::now());
    let refuse = |after, size| log.refused(now + after, &fields("c"), of_size(size));
    let flush = |after| lines(|| log.flush(now + after, Flush::Due));

    assert_eq!(lines(|| refuse(Duration::ZERO, 5000)).len(), 1);
    let soon = Duration::from_secs(1);
    let repeats = lines(|| {
        [2000, 4000, 3000]
            .iter()
            .for_each(|&size| refuse(soon, size))
    });
    assert!(repeats.is_empty(), "{repeats:?}");
    assert!(flush(INTERVAL - soon).is_empty());
    let written = flush(INTERVAL);
    assert_eq!(written.len(), 1, "{written:?}");
    assert!(written[0].contains(" messages=3 size=4000 "), "{written:?}");

    // Another minute from that line on.
    assert!(lines(|| refuse(INTERVAL + soon, 2000)).is_empty());
    assert!(flush(INTERVAL * 2 - soon).is_empty());
    assert_eq!(sum(&flush(INTERVAL * 2), "messages"), 1);

    // After a minute without refusals, the next one is logged at once.
    assert!(flush(INTERVAL * 3).is_empty());
    assert_eq!(lines(|| refuse(INTERVAL * 3, 2000)).len(), 1);
}

#[test]
fn counted_refusals_are_logged_at_shutdown() {
    let (log, now) = (RefusalLog::default(), Instant::now());
    let written = lines(|| {
        for _ in 0..3 {
            log.refused(now, &fields("c"), refusal("t"));
            log.not_accepted(now, &fields("c"), not_accepted(25));
        }
        log.flush(now, Flush::All);
    });
    assert_eq!(written.len(), 4, "{written:?}");
    assert_eq!(sum(&written, "messages"), 3 + 75);
}

#[test]
fn a_client_that_reconnects_is_the_same_client() {
    let (log, now) = (RefusalLog::default(), Instant::now());
    let nameless = |peer: &str| ConnectionFields {
        peer: peer.parse().expect("an address"),
        identity: Identity::default(),
        ..fields("")
    };
    let again = ConnectionFields {
        connection: 8,
        peer: "10.0.0.10:4712".parse().expect("an address"),
        ..fields("c")
    };
    let written = lines(|| {
        for fields in [fields("c"), again] {
            log.refused(now, &fields, refusal("t"));
        }
        // Clients without a name are identified by their IP address, without the port.
        for peer in ["10.0.0.9:1", "10.0.0.9:2", "10.0.0.10:1"] {
            log.refused(now, &nameless(peer), refusal("t"));
        }
    });
    assert_eq!(written.len(), 3, "{written:?}");
}

#[test]
fn many_addresses_do_not_cause_many_lines() {
    let (log, now) = (RefusalLog::default(), Instant::now());
    let refuse = |client: &str, messages: usize| {
        for number in 0..messages {
            log.refused(now, &fields(client), refusal(&format!("t{number}")));
        }
    };
    let at_once = lines(|| refuse("c", 10_000));
    assert_eq!(at_once.len(), MOST_ADDRESSES + 1);
    assert_eq!(lines(|| refuse("other", 1)).len(), 1);
    let later = lines(|| log.flush(now, Flush::All));
    assert_eq!(later.len(), 1, "{later:?}");
    assert!(!later[0].contains("address="), "{later:?}");
    assert_eq!(sum(&at_once, "messages") + sum(&later, "messages"), 10_000);
}

fn of_user<'a>(user: &'a str, client: &'a str) -> ConnectionFields<'a> {
    let mut fields = fields(client);
    fields.identity.user = Some(user);
    fields
}

#[test]
fn no_refusal_is_lost_when_the_table_is_full() {
    let (log, now) = (RefusalLog::default(), Instant::now());
    let users = MOST_ENTRIES + 100;
    for user in 0..users {
        log.refused(now, &of_user(&user.to_string(), "c"), refusal("t"));
    }
    assert_eq!(log.entries(), MOST_ENTRIES + 1);
    let written = lines(|| log.flush(now, Flush::All));
    assert_eq!(sum(&written, "messages"), 99, "{written:?}");
    assert!(
        written[0].contains("several_clients=true") && !written[0].contains("user="),
        "{written:?}"
    );
    log.flush(now + INTERVAL, Flush::Due);
    assert_eq!(log.entries(), 0);
}

#[test]
fn a_fleet_beyond_its_rate_takes_few_lines_and_none_of_others() {
    for has_one_user in [true, false] {
        let (log, now) = (RefusalLog::default(), Instant::now());
        let flood = lines(|| {
            for device in (0..2_500).cycle().take(25_000).map(|it| it.to_string()) {
                let user = if has_one_user { "fleet" } else { &device };
                let reason = RefusalReason::Rate(Retry::Soon);
                log.refused(
                    now,
                    &of_user(user, &device),
                    Refusal {
                        reason,
                        ..refusal(&device)
                    },
                );
            }
            log.flush(now + INTERVAL, Flush::Due);
        });
        assert_eq!(sum(&flood, "messages"), 25_000);
        assert!(flood.len() < 1_600, "{}", flood.len());

        let other = lines(|| log.refused(now, &of_user("shop", "till"), refusal("order")));
        assert!(
            other[0].contains("user=\"shop\" client=\"till\" address=\"order\""),
            "{other:?}"
        );
    }
}

#[test]
fn only_a_lower_bound_is_marked_as_one() {
    let (log, now) = (RefusalLog::default(), Instant::now());
    let written = lines(|| {
        let mut record = record_of(&fields("a"), of_size(7));
        record.message.size_is_lower_bound = true;
        log.add(now, record);
        log.refused(now, &fields("b"), of_size(7));
    });
    assert!(written[0].contains("size=7 size_is_lower_bound=true"));
    assert!(!written[1].contains("size_is_lower_bound"));
}

#[test]
fn the_pause_between_lines_about_dropped_messages_doubles_up_to_a_minute() {
    let (log, start) = (RefusalLog::default(), Instant::now());
    let has_line = |second: &u64| {
        let now = start + Duration::from_secs(*second);
        let mut one = record_of(&fields("a"), refusal("t"));
        one.event = Arc::new(Event::of_loss(Direction::ToBroker, Cause::Detached));
        let written = lines(|| {
            log.add(now, one);
            log.flush(now, Flush::Due);
        });
        !written.is_empty()
    };
    assert_eq!(
        Vec::from_iter((0..200).filter(has_line)),
        [0, 1, 3, 7, 15, 31, 63, 123, 183]
    );
}

#[test]
fn the_ids_of_many_batches_leave_room_for_the_lines_of_others() {
    let (log, now) = (RefusalLog::default(), Instant::now());
    let logged = |client: &str, jobs: u32| {
        let written = lines(|| {
            for job in 0..jobs {
                let mut refusal = refusal("t");
                refusal.ids.message_id = Some(job.to_string());
                log.refused(now, &fields(client), refusal);
            }
        });
        written.len()
    };
    let batches = ["a", "b", "c", "d"].map(|client| logged(client, 2_000));
    assert_eq!(batches, [1_200, 1_200, 16, 16]);

    lines(|| log.flush(now + INTERVAL, Flush::Due));
    assert_eq!(logged("d", 100), 100);
}
