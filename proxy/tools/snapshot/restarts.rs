//! Removes what the snapshots of a sizegate with `--state-dir` repeat from one start to the next.
//!
//! Each start has counts of its own, and a repeated size does no harm. But the watched time and the number of samples
//! include those of the earlier starts. An earlier snapshot is never dropped: after a crash, it may know more than the state.
//!
//! ```text
//! start      1        2        3
//! stored     5 days   7 days   8 days
//! counted    5 days   2 days   1 day
//! ```

use std::collections::{HashMap, HashSet};

use super::SnapshotFile;

/// Lets each snapshot cover only the time since the previous one. The files are of different processes, the newest first.
pub(super) fn split_watched_time(files: &mut [SnapshotFile]) {
    let mut counted = HashMap::<String, u64>::new();
    for file in files.iter_mut().rev() {
        let source = &mut file.snapshot.source;
        let counted = counted
            .entry(source.first_process().to_owned())
            .or_default();
        if let Some(earlier) = &mut source.earlier {
            let repeated = earlier.watched_ms.min(*counted);
            earlier.watched_ms -= repeated;
            source.watched_ms = source.watched_ms.saturating_sub(repeated);
        }
        *counted = counted.saturating_add(source.watched_ms);
    }
}

/// Gives all starts the address of the latest one, because a new container has a new host name.
pub(super) fn name_after_latest(files: &mut [SnapshotFile]) {
    let mut latest = HashMap::new();
    for file in files {
        let source = &mut file.snapshot.source;
        let latest = latest
            .entry(source.first_process().to_owned())
            .or_insert_with(|| source.clone());

        // Two hosts that run at the same time have copies of one state, as from a cloned disk.
        let started_ms = latest.taken_ms.saturating_sub(latest.uptime_ms());
        if source.host == latest.host || source.taken_ms <= started_ms {
            source.host.clone_from(&latest.host);
            source.listen.clone_from(&latest.listen);
        }
    }
}

/// Leaves the samples to the latest start, so that a single message does not look like several.
pub(super) fn drop_repeated_samples(files: &mut [SnapshotFile]) {
    let mut seen = HashSet::new();
    for SnapshotFile { snapshot, .. } in files {
        if !seen.insert(snapshot.source.first_process().to_owned()) {
            snapshot.classes_mut().for_each(|class| class.samples = 0);
        }
    }
}
