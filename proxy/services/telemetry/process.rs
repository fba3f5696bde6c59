//! The metrics of the process, under the names that all Prometheus clients use.
//!
//! They are read at each scrape. A metric that the system does not provide is left out.

use std::fmt::Write;
use std::fs;
use std::time::{SystemTime, UNIX_EPOCH};

use rustix::param::{clock_ticks_per_second, page_size};
use rustix::process::{Resource, getrlimit};

/// Appends the metrics in the text format. With many descriptors, this can take a tenth of a second.
pub(super) fn render(started: SystemTime, text: &mut String) {
    let stat = fs::read("/proc/self/stat").unwrap_or_default();
    let stat = String::from_utf8_lossy(&stat);
    let field = |number| stat_field(&stat, number);
    let ticks = field(USER_TICKS).zip(field(SYSTEM_TICKS));
    let started = started.duration_since(UNIX_EPOCH).ok();

    let metrics = [
        (
            "process_cpu_seconds_total",
            "counter",
            "Processor time of the process and of the kernel on its behalf.",
            ticks.map(|(user, system)| (user + system) / clock_ticks_per_second() as f64),
        ),
        (
            "process_max_fds",
            "gauge",
            "The limit of open files.",
            getrlimit(Resource::Nofile).current.map(|it| it as f64),
        ),
        (
            "process_open_fds",
            "gauge",
            "Open files and sockets.",
            open_descriptors().map(|it| it as f64),
        ),
        (
            "process_resident_memory_bytes",
            "gauge",
            "Resident memory, without socket buffers.",
            field(RESIDENT_PAGES).map(|pages| pages * page_size() as f64),
        ),
        (
            "process_start_time_seconds",
            "gauge",
            "When the process started, in seconds since 1970.",
            started.map(|since| since.as_secs() as f64),
        ),
    ];

    for (name, kind, help, value) in metrics {
        if let Some(value) = value {
            _ = writeln!(
                text,
                "# HELP {name} {help}\n# TYPE {name} {kind}\n{name} {value}"
            );
        }
    }
}

fn open_descriptors() -> Option<u64> {
    let folder = "/proc/self/fd";
    match fs::metadata(folder).ok()?.len() {
        // Before Linux 6.2, the size of the folder is not the number of its entries. Listing it takes one descriptor.
        0 => Some(fs::read_dir(folder).ok()?.skip(1).count() as u64),
        count => Some(count),
    }
}

/// A field by its number in proc_pid_stat(5). The second field, in brackets, may contain spaces.
fn stat_field(stat: &str, number: usize) -> Option<f64> {
    let (_, from_the_third) = stat.rsplit_once(") ")?;
    from_the_third.split(' ').nth(number - 3)?.parse().ok()
}

const USER_TICKS: usize = 14;
const SYSTEM_TICKS: usize = 15;
const RESIDENT_PAGES: usize = 24;
