//! Follows the memory limit, and tells the operator when memory is short: in the log, in the metrics and in `sizegate top`.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::yield_now;
use tokio::time::{Instant, sleep};
use tracing::{field, info, warn};

use super::MetricRegistry;
use super::registry::clamped;
use super::report::connection_line;
use crate::services::memory::{
    CgroupLimit, ChargedBuffers, ClientCost, Container, Gauge, Memory, Pressure, Room,
};
use crate::services::names::ConnectionFields;
use crate::services::traffic::{ProblemKind, Traffic};
use crate::transport::can_choose_first_buffer;

/// The memory limit as the operator knows it.
#[derive(Debug)]
pub(crate) struct MemoryLimit {
    container: Arc<Container>,
    /// The cost of the most expensive kind of client.
    cost: ClientCost,
}

/// The level that the log has shown last.
struct LoggedLevel {
    level: ShortageLevel,
    at: Instant,
}

impl MemoryLimit {
    pub(crate) fn new(container: Arc<Container>, cost: ClientCost) -> Self {
        Self { container, cost }
    }

    /// The line for `--check`; none without a limit.
    pub(crate) fn forecast(&self) -> Option<String> {
        let limit = self.container.read_limit()?;
        let idle = Room::at_start(limit.bytes).fitting_clients(self.cost) / 100 * 100;
        let buffers = self.charged_buffers();
        let sending = self.cost.simultaneous_senders(limit.bytes, buffers) / 10 * 10;
        Some(format!(
            "memory: about {idle} idle clients fit into the limit of {}; about {sending} clients can send at once",
            name(limit)
        ))
    }

    fn charged_buffers(&self) -> ChargedBuffers {
        if self.container.counts_kernel_memory() && !can_choose_first_buffer() {
            ChargedBuffers::SystemDefault
        } else {
            ChargedBuffers::Chosen
        }
    }

    /// Passes on each change of the limit and reports each change of the shortage, for as long as the program runs.
    pub(crate) async fn run(self, memory: &Memory, metrics: &MetricRegistry, traffic: &Traffic) {
        let gauges = &metrics.families;
        memory.set_sizing_rule(self.cost, self.charged_buffers());

        let mut logged = LoggedLevel {
            level: ShortageLevel::None,
            at: Instant::now(),
        };
        let mut is_throttled = false;
        loop {
            let limit = self.container.read_limit();
            let bytes = limit.map(|it| it.bytes);
            if memory.set_limit(bytes) {
                // A lower limit may have begun an emergency, during which this task is not continued.
                yield_now().await;
                let file = limit.map(|it| field::display(it.file.display()));
                info!(limit = bytes, file, "memory limit changed");
            }

            match limit.zip(memory.room(memory.connected())) {
                Some((limit, room)) => {
                    self.report(limit, room, memory, metrics, traffic, &mut logged)
                }
                None => {
                    gauges.pressure.set(ShortageLevel::None as i64);
                    gauges.fitting_clients.set(0);
                    traffic.problems().replace(SHORT, None.into_iter());
                    logged.level = ShortageLevel::None;
                }
            }
            is_throttled = self.report_soft_limit(is_throttled, traffic);
            sleep(if limit.is_some() { PAUSE } else { LONG_PAUSE }).await;
        }
    }

    /// Warns when the group is near its `memory.high`, and returns whether it is.
    ///
    /// No measure against clients follows. Nothing is killed beyond it, and some tools lower it to the use on purpose.
    fn report_soft_limit(&self, was_near: bool, traffic: &Traffic) -> bool {
        let percent = if was_near { 80 } else { 90 };
        let near = self.container.read_soft_limit().and_then(|limit| {
            let used = self.container.usage().map(|it| it.own + it.others)?;
            (used >= limit.bytes / 100 * percent).then_some((limit, used))
        });
        if near.is_some() != was_near {
            let hint = near.map(|(limit, used_bytes)| {
                let hint = format!(
                    "the kernel delays all clients beyond {}; raise it (MemoryHigh in systemd), or set only memory.max",
                    name(limit)
                );
                warn!(used_bytes, limit = limit.bytes, hint, "{NEAR_HIGH}");
                hint
            });
            let problems = traffic.problems();
            problems.replace(NEAR_HIGH, hint.into_iter());
        }
        near.is_some()
    }

    fn report(
        &self,
        limit: CgroupLimit<'_>,
        room: Room,
        memory: &Memory,
        metrics: &MetricRegistry,
        traffic: &Traffic,
        logged: &mut LoggedLevel,
    ) {
        let level = match memory.pressure() {
            Pressure::Closing | Pressure::Critical => ShortageLevel::Closing,
            _ if room.is_full(self.cost) => ShortageLevel::NoClients,
            Pressure::NoLoans | Pressure::Resting => ShortageLevel::NoLoans,
            Pressure::None if memory.permits().are_awaited() => ShortageLevel::NoLoans,
            Pressure::None => ShortageLevel::None,
        };

        let fitting_clients = room.fitting_clients(self.cost);
        let gauges = &metrics.families;
        gauges.pressure.set(level as i64);
        gauges.fitting_clients.set(clamped(fitting_clients));

        let hint = || hint(limit, fitting_clients);
        let problem = (level >= ShortageLevel::NoClients).then(hint);
        let problems = traffic.problems();
        problems.replace(SHORT, problem.into_iter());

        let has_risen = level > logged.level;
        let may_log_fall = level < logged.level && logged.at.elapsed() > LOG_INTERVAL;
        if has_risen || may_log_fall {
            let used_bytes = memory.used();
            let limit = limit.bytes;
            if level == ShortageLevel::None {
                info!(used_bytes, limit, "memory sufficient");
            } else {
                let pressure = level as u8;
                let clients = memory.connected();
                let hint = hint();
                warn!(
                    pressure,
                    used_bytes, clients, fitting_clients, limit, hint, "{SHORT}"
                );
            }
            logged.level = level;
            logged.at = Instant::now();
        }
    }
}

/// Names a client whose tables grow during a shortage. They take about so many bytes.
pub(crate) fn large_tables(fields: &ConnectionFields<'_>, used_bytes: usize) {
    let hint = "check whether this client closes its AMQP 1.0 links and sessions; if it needs them all, raise the memory limit";
    connection_line!(warn, fields, used_bytes, hint, "links take much memory");
}

fn hint(limit: CgroupLimit<'_>, fitting_clients: usize) -> String {
    let fit = match fitting_clients {
        1 => "client fits",
        _ => "clients fit",
    };
    format!(
        "{fitting_clients} {fit}; raise the memory limit of {} (resources.limits.memory in Kubernetes, MemoryMax in systemd)",
        name(limit)
    )
}

/// The limit and its source, such as `320Mi in /sys/fs/cgroup/memory.max`.
fn name(limit: CgroupLimit<'_>) -> String {
    format!("{} in {}", short_size(limit.bytes), limit.file.display())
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

const SHORT: &ProblemKind = &ProblemKind::MemoryShort;
const NEAR_HIGH: &ProblemKind = &ProblemKind::MemoryNearHigh;
const PAUSE: Duration = Duration::from_millis(100);
/// Without a limit, sizegate only looks whether one has been set.
const LONG_PAUSE: Duration = Duration::from_secs(1);
/// The shortest time before a lower level is logged.
const LOG_INTERVAL: Duration = Duration::from_secs(10);
