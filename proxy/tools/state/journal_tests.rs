use std::fs;
use std::os::unix::fs::{MetadataExt, symlink};

use tempfile::{TempDir, tempdir};

use super::journal::{BURST, BYTES_A_SECOND};
use super::*;
use crate::services::telemetry::records::tests::record;
use crate::services::telemetry::records::{GapCause, RecordList, Records, Timestamp};
use crate::tools::snapshot::tests::Node;

struct Start {
    node: Node,
    saver: Saver,
    began: Instant,
}

impl Start {
    fn new(folder: &TempDir) -> Self {
        let (node, began) = (Node::new(""), Instant::now());
        let mut saver = Saver::new(folder.path().to_owned(), node.0.clone(), began);
        saver.step(Occasion::Check, began).unwrap();
        saver.step_records(Occasion::Check, began).unwrap();
        Self { node, saver, began }
    }

    fn records(&self) -> &Records {
        self.node.0.services.refusals.records()
    }

    fn refuse(&self, user: &str, id: &str) {
        let mut record = record(user, "c", id, 0);
        record.timestamp = Timestamp::now();
        self.records().add(record);
    }

    fn step(&mut self, occasion: Occasion, second: u64) -> Result<(), StateError> {
        self.saver
            .step_records(occasion, self.began + Duration::from_secs(second))
    }
}

/// The inode and the length of the file.
fn file(folder: &TempDir) -> (u64, u64) {
    let metadata = fs::metadata(folder.path().join(RECORDS_FILE));
    metadata.map_or_default(|it| (it.ino(), it.len()))
}

fn gaps(list: &RecordList) -> Vec<GapCause> {
    Vec::from_iter(list.coverage.gaps.iter().map(|gap| gap.cause))
}

#[test]
fn records_are_appended_also_across_an_orderly_restart() {
    let folder = tempdir().unwrap();
    let mut inodes = Vec::new();
    for run in 0..2 {
        let mut start = Start::new(&folder);
        for second in 0..100 {
            start.refuse("a", &format!("{run}-{second}"));
            start.step(Occasion::Records, second).unwrap();
            inodes.push(file(&folder).0);
        }
        start.step(Occasion::Stop, 100).unwrap();
    }
    inodes.dedup();
    assert_eq!(inodes.len(), 1);
    let list = Start::new(&folder).records().list();
    assert_eq!((list.records.len(), gaps(&list)), (200, vec![]));
}

#[test]
fn a_flood_writes_little_and_delays_no_other_user() {
    for is_killed in [true, false] {
        let folder = tempdir().unwrap();
        let mut start = Start::new(&folder);
        let (mut written, mut before) = (0, (0, 0));
        for second in 0..40 {
            (0..1_500).for_each(|number| start.refuse("flooder", &format!("{second}-{number}")));
            start.refuse("shop", &format!("order-{second}"));
            start.step(Occasion::Records, second).unwrap();
            let now = file(&folder);
            written += now.1 - if now.0 == before.0 { before.1 } else { 0 };
            before = now;
        }
        assert!(
            written as i64 <= BURST + 40 * BYTES_A_SECOND + (1 << 20),
            "{written}"
        );

        let table = start.records().list();
        if !is_killed {
            start.step(Occasion::Stop, 40).unwrap();
        }
        drop(start);
        let list = Start::new(&folder).records().list();
        let orders = list
            .records
            .iter()
            .filter(|it| it.sender.user.as_deref() == Some("shop"));
        assert_eq!(orders.count(), 40);
        match is_killed {
            true => assert_eq!(gaps(&list), [GapCause::Flood]),
            false => assert_eq!(list.json(), table.json()),
        }
    }
}

#[test]
fn the_file_is_rewritten_once_it_has_grown_well_beyond_the_table() {
    let folder = tempdir().unwrap();
    let mut start = Start::new(&folder);
    let mut lengths = Vec::new();
    for hour in 0..16 {
        (0..2_500).for_each(|number| start.refuse("a", &format!("{hour}-{number}")));
        start.step(Occasion::Records, hour * 3_600).unwrap();
        lengths.push(file(&folder).1);
    }
    let rewrites = lengths.windows(2).filter(|pair| pair[1] < pair[0]);
    assert_eq!(rewrites.count(), 1, "{lengths:?}");
}

#[test]
fn a_stop_that_cannot_write_leaves_a_gap() {
    let folder = tempdir().unwrap();
    let mut start = Start::new(&folder);
    start.refuse("a", "saved");
    start.step(Occasion::Records, 0).unwrap();

    // Unlike permissions, these also stop root. No link is followed, and no draft can replace it.
    let [file, moved, draft] =
        [RECORDS_FILE, "moved", folder::DRAFT].map(|name| folder.path().join(name));
    fs::rename(&file, &moved).unwrap();
    symlink(&moved, &file).unwrap();
    fs::create_dir(&draft).unwrap();
    start.refuse("a", "lost");
    start.step(Occasion::Stop, 1).unwrap_err();
    drop(start);

    fs::remove_dir(draft).unwrap();
    let list = Start::new(&folder).records().list();
    assert_eq!(
        (list.records.len(), gaps(&list)),
        (1, vec![GapCause::Interrupted])
    );
}

#[test]
fn a_file_that_was_deleted_meanwhile_stays_so() {
    let folder = tempdir().unwrap();
    let mut start = Start::new(&folder);
    start.refuse("a", "first");
    start.step(Occasion::Records, 0).unwrap();
    fs::remove_file(folder.path().join(RECORDS_FILE)).unwrap();
    assert!(matches!(
        start.step(Occasion::Stop, 1),
        Err(StateError::Deleted)
    ));
    assert_eq!(file(&folder), (0, 0));
}
