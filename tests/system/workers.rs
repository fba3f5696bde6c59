//! Real workers in front of RabbitMQ 4 lose no job when sizegate restarts.
//!
//! Each job sends a second job, on another connection than it came from. The test holds a job until the drain has taken
//! the worker's means to publish. A worker that could still acknowledge or requeue would then discard its jobs.
//! A job may run twice, as after a restart of the broker.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::net::TcpStream;
use std::process::Command;
use std::thread;

use crate::support::{
    Peer, RabbitMq, Release, Running, Sidecar, amqp091_client, free_port, python, wait_for,
};

#[test]
fn dramatiq_loses_no_job_in_a_restart() {
    thread::scope(|scope| {
        scope.spawn(|| restart("dramatiq", Scene::PublisherEnds, LONG_DRAIN));
        // Its connection for delayed jobs is idle, and so stays for nearly the whole drain.
        restart("dramatiq", Scene::PortCloses, "--drain-timeout=6s");
    });
}

#[test]
fn celery_loses_no_job_in_a_restart() {
    restart("celery", Scene::PortCloses, LONG_DRAIN);
}

#[test]
fn pika_with_a_second_connection_loses_no_job_in_a_restart() {
    restart("pika", Scene::PublisherEnds, LONG_DRAIN);
}

#[test]
fn pika_with_a_connection_for_each_result_loses_no_job_in_a_restart() {
    restart("pika-reconnecting", Scene::PortCloses, LONG_DRAIN);
}

/// Why the held job cannot send its second step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Scene {
    /// The drain has ended the connections on which the worker publishes. Younger clients give them an early turn.
    PublisherEnds,
    /// The worker needs a new connection. Older clients give it a late turn in the drain.
    PortCloses,
}

/// Restarts sizegate during a job of this worker, and waits for the second step of every job.
fn restart(name: &str, scene: Scene, drain: &str) {
    let broker = RabbitMq::shared(Release::V4).address;
    let listen = format!("127.0.0.1:{}", free_port());
    let flags = ["--listen", &listen, "--max-message-size=1Mi", drain];
    let mut sidecar = Sidecar::start(broker, &flags);
    let (older_clients, held_job) = match scene {
        Scene::PublisherEnds => (Vec::new(), "10"),
        Scene::PortCloses => (idle_clients(&sidecar, 20), "0"),
    };
    let mut command = Command::new(python());
    command.args([SCRIPT, name, &broker.to_string(), &listen]);
    command.args([&JOBS.to_string(), held_job]);
    let (mut worker, hold) = Running::with_input(command);
    let mut lines = std::iter::from_fn(|| worker.next_line());
    let mut undone: BTreeSet<_> = (0..JOBS).map(|job| job.to_string()).collect();
    let is_held = lines.any(|line| !undone.remove(&line) && line == "held");
    assert!(is_held, "{name} began no job: {:?}", worker.finish());

    stop_until_publishing_fails(&sidecar, scene);
    drop(hold);
    // Only the worker's own connections now delay the exit.
    drop(older_clients);
    sidecar.wait();
    let _restarted = Sidecar::start(broker, &flags);

    let is_done = lines.any(|line| undone.remove(&line) && undone.is_empty());
    assert!(is_done, "{name}, {scene:?}: lost the jobs {undone:?}");
}

/// Sends SIGTERM, and returns during the drain.
fn stop_until_publishing_fails(sidecar: &Sidecar, scene: Scene) {
    match scene {
        Scene::PublisherEnds => {
            let connections = sidecar.metrics().value("sizegate_connections_active", &[]) as usize;
            let _younger_clients = idle_clients(sidecar, 50);
            sidecar.signal("TERM");
            // The connection with the job may be left.
            sidecar.nth_line("connection closed", connections - 1);
        }
        Scene::PortCloses => {
            sidecar.signal("TERM");
            wait_for("the port is closed", || {
                let error = TcpStream::connect(sidecar.listen()).err()?;
                (error.kind() == ErrorKind::ConnectionRefused).then_some(())
            });
        }
    }
}

fn idle_clients(sidecar: &Sidecar, count: usize) -> Vec<Peer> {
    let connect = |_| amqp091_client(sidecar.listen(), "idle");
    (0..count).map(connect).collect()
}

/// Longer than any of these workers tries to publish.
const LONG_DRAIN: &str = "--drain-timeout=40s";
const JOBS: usize = 40;
const SCRIPT: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/tests/clients/scripts/two_step_jobs.py"
);
