//! Tells the operator when memory is short: in the log, in the metrics and in `sizegate top`.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};
use tracing::{info, warn};

use super::Metrics;
use crate::memory::{ClientCost, Container, Pressure, Room};
use crate::relay::ClientCounts;

/// The memory limit as the operator knows it.
#[derive(Debug)]
pub(crate) struct MemoryLimit {
    bytes: usize,
    /// The limit and its source, such as `320Mi in /sys/fs/cgroup/memory.max`.
    name: String,
    /// The cost of the most expensive kind of client.
    cost: ClientCost,
}

impl MemoryLimit {
    pub(crate) fn new(container: &Container, cost: ClientCost) -> Self {
        let (bytes, file) = (container.limit(), container.limit_file());
        let name = format!("{} in {}", short_size(bytes), file.display());
        Self { bytes, name, cost }
    }

    /// The line for `--check`.
    pub(crate) fn forecast(&self) -> String {
        let clients = Room::at_start(self.bytes).fitting_clients(self.cost) / 100 * 100;
        format!(
            "memory: about {clients} idle clients fit into the limit of {}",
            self.name
        )
    }

    /// Reports each change of the shortage, for as long as the program runs.
    pub(crate) async fn report(self, counts: Arc<ClientCounts>, metrics: Arc<Metrics>) {
        let memory = counts.memory();
        let (mut logged, mut logged_at) = (ShortageLevel::None, Instant::now());
        while let Some(room) = counts.room() {
            let level = match memory.pressure() {
                Pressure::Closing | Pressure::Critical => ShortageLevel::Closing,
                _ if room.is_full(self.cost) => ShortageLevel::NoClients,
                Pressure::NoLoans | Pressure::Resting => ShortageLevel::NoLoans,
                Pressure::None => ShortageLevel::None,
            };
            let fitting_clients = room.fitting_clients(self.cost);
            metrics.set_memory(level as u8, fitting_clients);
            let hint = || {
                let fit = if fitting_clients == 1 {
                    "client fits"
                } else {
                    "clients fit"
                };
                format!(
                    "{fitting_clients} {fit}; raise the memory limit of {} (resources.limits.memory in \
                     Kubernetes, MemoryMax in systemd)",
                    self.name
                )
            };
            let problem = (level >= ShortageLevel::NoClients).then(hint);
            metrics
                .traffic()
                .problems()
                .replace(SHORT, problem.into_iter());
            if level > logged || level < logged && logged_at.elapsed() > LOG_INTERVAL {
                let (used_bytes, limit) = (memory.used(), self.bytes);
                if level == ShortageLevel::None {
                    info!(used_bytes, limit, "memory sufficient");
                } else {
                    let (level, clients, hint) = (level as u8, counts.connected(), hint());
                    warn!(
                        level,
                        used_bytes, clients, fitting_clients, limit, hint, "{SHORT}"
                    );
                }
                (logged, logged_at) = (level, Instant::now());
            }
            sleep(PAUSE).await;
        }
    }
}

/// The values of `sizegate_memory_pressure`, and of the field `level`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum ShortageLevel {
    None = 0,
    NoLoans = 1,
    NoClients = 2,
    Closing = 3,
}

/// A size as it is written in a manifest.
fn short_size(bytes: usize) -> String {
    match bytes {
        _ if bytes.is_multiple_of(1 << 30) => format!("{}Gi", bytes >> 30),
        _ if bytes.is_multiple_of(1 << 20) => format!("{}Mi", bytes >> 20),
        _ => format!("{bytes} bytes"),
    }
}

const SHORT: &str = "memory short";
const PAUSE: Duration = Duration::from_millis(100);
/// The shortest time before a lower level is logged.
const LOG_INTERVAL: Duration = Duration::from_secs(10);
