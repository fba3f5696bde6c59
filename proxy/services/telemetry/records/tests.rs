use std::time::{Duration, UNIX_EPOCH};

use super::*;

pub(crate) fn record(user: &str, client: &str, id: &str, second: u64) -> Record {
    let fields = serde_json::json!({
        "timestamp": Timestamp(UNIX_EPOCH + Duration::from_secs(second)), "messages": 1,
        "connection": 1, "peer": "10.0.0.1:1", "user": user, "client": client, "direction": "send", "limit": 1,
        "rule": "--max-message-size", "action": "reject", "verdict": "denied", "message_id": id, "size": 2,
    });
    serde_json::from_value(fields).unwrap()
}

fn empty() -> Records {
    let records = Records::default();
    lock(&records.table).coverage.since = Timestamp(UNIX_EPOCH);
    records
}

fn parse(text: &str) -> ReadFile {
    ReadFile::parse(text.as_bytes(), Timestamp::now()).unwrap()
}

fn ids(list: &RecordList) -> Vec<&str> {
    let ids = list.records.iter().map(|it| &it.message.message_id);
    Vec::from_iter(ids.flatten().map(String::as_str))
}

#[test]
fn only_equal_refusals_of_one_second_share_a_record() {
    let records = empty();
    for (id, second) in [("a", 1), ("a", 1), ("b", 1), ("b", 2)] {
        records.add(record("shop", "c", id, second));
    }
    let list = records.list();
    assert_eq!(ids(&list), ["b", "b", "a"]);
    let counts = list.records.iter().map(|it| it.messages);
    assert_eq!(Vec::from_iter(counts), [1, 1, 2]);
}

#[test]
fn a_flooder_displaces_no_other_sender() {
    let long = "x".repeat(256);
    for (user, changes_id, id, kept) in [
        ("flooder", false, "", MAX_RECORDS..=MAX_RECORDS),
        ("flooder", true, "", MAX_RECORDS..=MAX_RECORDS),
        ("fleet", false, "", MAX_RECORDS..=MAX_RECORDS),
        (&*long, true, &*long, 5_000..=8_000),
    ] {
        let records = empty();
        (0..50).for_each(|job| records.add(record("fleet", "meter", &format!("job{job}"), 1)));
        for second in 2..=12_000 {
            let client = format!("{id}{}", second * u64::from(changes_id));
            records.add(record(user, &client, id, second));
        }

        let list = records.list();
        let jobs = ids(&list).into_iter().filter(|id| id.starts_with("job"));
        assert_eq!(jobs.count(), 50, "{user} {changes_id}");
        assert!(kept.contains(&list.records.len()), "{}", list.records.len());

        let lost_until = list.records[list.records.len() - 51].timestamp.second() - 1;
        let [(Account::User { name, .. }, until)] = &list.coverage.shortened[..] else {
            panic!("{:?}", list.coverage.shortened);
        };
        assert_eq!((&**name, until.second()), (user, lost_until));
        assert_eq!(list.coverage.since.second(), 0);
    }
}

#[test]
fn of_equal_senders_the_oldest_is_forgotten() {
    let records = empty();
    for second in 1..=MAX_RECORDS as u64 + 7 {
        records.add(record(&format!("u{second}"), "c", "", second));
    }
    let list = records.list();
    assert_eq!(list.records.last().unwrap().timestamp.second(), 8);
    assert_eq!(
        (list.coverage.since.second(), list.coverage.shortened.len()),
        (7, 0)
    );
}

#[test]
fn a_restored_list_comes_before_the_new_records_and_keeps_its_gaps() {
    let earlier = empty();
    (0..=MAX_RECORDS as u64 + 4).for_each(|second| earlier.add(record("a", "c", "old", second)));
    let stored = earlier.list().json();

    let records = Records::default();
    records.restore(parse(&stored).list);
    assert_eq!(records.list().json(), stored);

    let records = Records::default();
    records.add(record("b", "c", "new", 1));
    records.restore(parse(&stored).list);
    assert_eq!(ids(&records.list())[..2], ["new", "old"]);
}

#[test]
fn a_flooder_that_shares_a_user_and_changes_its_id_displaces_no_later_record() {
    let records = empty();
    for second in 0..2_100 * 5 {
        records.add(record("fleet", &format!("run{}", second / 5), "", second));
    }
    (0..50).for_each(|job| records.add(record("fleet", "meter", &format!("job{job}"), 20_000)));
    assert_eq!(
        ids(&records.list())
            .iter()
            .filter(|id| id.starts_with("job"))
            .count(),
        50
    );
}

#[test]
fn control_characters_make_the_file_no_larger() {
    let lengths = ["x", "\u{1}"].map(|character| {
        let records = empty();
        let id = character.repeat(256);
        (0..12_000).for_each(|second| records.add(record("a", &id, &id, second)));
        records.list().json().len()
    });
    assert!(lengths.iter().all(|len| *len <= MAX_BYTES), "{lengths:?}");
}

#[test]
fn a_file_as_an_editor_saves_it_has_all_records() {
    let records = empty();
    (0..3).for_each(|second| records.add(record("a", "c", "id", second)));
    let saved = format!("\u{FEFF}{}\n", records.list().json()).replace('\n', "\r\n");
    let read = parse(&saved);
    assert_eq!(
        (read.is_damaged, read.list.records),
        (false, records.list().records)
    );
}
