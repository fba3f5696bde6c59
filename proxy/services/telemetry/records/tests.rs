use super::*;

fn record(user: &str, client: &str, id: &str, second: u64) -> Record {
    let fields = serde_json::json!({
        "timestamp": Timestamp(UNIX_EPOCH + Duration::from_secs(second)), "messages": 1,
        "connection": 1, "peer": "10.0.0.1:1", "user": user, "client": client, "direction": "send", "limit": 1,
        "rule": "--max-message-size", "action": "reject", "verdict": "denied", "message_id": id, "size": 2,
    });
    serde_json::from_value(fields).unwrap()
}

fn empty() -> Records {
    Records(Mutex::new(RecordTable::new(Timestamp(UNIX_EPOCH))))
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
        let [(Account::User { name, .. }, until)] = &list.shortened[..] else {
            panic!("{:?}", list.shortened);
        };
        assert_eq!((&**name, until.second()), (user, lost_until));
        assert_eq!(list.complete_since.second(), 0);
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
    assert_eq!((list.complete_since.second(), list.shortened.len()), (7, 0));
}

#[test]
fn a_restored_list_comes_before_the_new_records_and_keeps_its_gaps() {
    let earlier = empty();
    (0..=MAX_RECORDS as u64 + 4).for_each(|second| earlier.add(record("a", "c", "old", second)));
    let stored = earlier.list().json();

    let records = Records::default();
    records.restore(RecordList::parse(stored.as_bytes()).unwrap());
    assert_eq!(records.list().json(), stored);

    let records = Records::default();
    records.add(record("b", "c", "new", 1));
    records.restore(RecordList::parse(stored.as_bytes()).unwrap());
    assert_eq!(ids(&records.list())[..2], ["new", "old"]);
}

#[test]
fn another_file_or_a_later_format_is_named() {
    for (text, expected) in [
        ("", "is no list of refusals: EOF"),
        (
            r#"{"format":"sizegate-snapshot","version":1}"#,
            "is no list",
        ),
        (
            r#"{"format":"sizegate-refusals","version":2}"#,
            "has the format 2",
        ),
    ] {
        let error = RecordList::parse(text.as_bytes()).unwrap_err();
        assert!(error.starts_with(expected), "{error}");
    }
}
