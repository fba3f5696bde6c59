//! The processor time and the memory of a proxy or a broker, from /proc.

use std::fs;
use std::time::Duration;

/// Reads the current figures of one process.
pub(crate) struct Usage {
    pid: u32,
}

impl Usage {
    pub(crate) fn of(pid: u32) -> Self {
        Self { pid }
    }

    /// The processor time that the process has used.
    pub(crate) fn cpu(&self) -> Duration {
        let tasks = fs::read_dir(format!("/proc/{}/task", self.pid)).unwrap();
        let nanos = tasks.map(|task| {
            let text = fs::read_to_string(task.unwrap().path().join("schedstat")).unwrap();
            text.split(' ').next().unwrap().parse::<u64>().unwrap()
        });
        Duration::from_nanos(nanos.sum())
    }

    /// The resident memory of the process in bytes, without shared pages.
    pub(crate) fn memory(&self) -> f64 {
        self.bytes("smaps_rollup", "Pss:")
    }

    /// The most resident memory so far, in bytes.
    pub(crate) fn peak_memory(&self) -> f64 {
        self.bytes("status", "VmHWM:")
    }

    fn bytes(&self, file: &str, key: &str) -> f64 {
        let text = fs::read_to_string(format!("/proc/{}/{file}", self.pid)).unwrap();
        let line = text
            .lines()
            .find_map(|line| line.strip_prefix(key))
            .unwrap();
        let kib: f64 = line.trim_end_matches("kB").trim().parse().unwrap();
        kib * 1024.0
    }
}
