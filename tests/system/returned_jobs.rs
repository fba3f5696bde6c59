//! A shutdown returns each job to its quorum queue once, however many workers share the queue.
//!
//! If a job returned while another worker could still receive it, it would return again with that worker's connection.
//! RabbitMQ 4 drops a job that returns too often. These workers are scripted, and never acknowledge.
//! `pools.rs` has real ones.

use std::io::{Read, Write};
use std::thread;

use crate::support::amqp091::{long, method, short};
use crate::support::{
    Peer, QuorumQueue, RabbitMq, Release, Sidecar, amqp10, amqp10_client, amqp091, amqp091_client,
    raise_descriptor_limit, wait_for,
};

#[test]
fn one_job_among_30_workers_returns_once() {
    play(ONE_JOB, &[LONG_LINGER]);
}

#[test]
fn the_jobs_of_100_busy_workers_return_once() {
    play(MANY_JOBS, &[LONG_LINGER]);
}

#[test]
fn jobs_with_a_low_delivery_limit_return_once() {
    play(LOW_LIMIT, &[LONG_LINGER]);
}

#[test]
fn jobs_return_once_from_two_threads() {
    for scene in [ONE_JOB, LOW_LIMIT] {
        play(scene, &["--threads=2", LONG_LINGER]);
    }
}

#[test]
fn jobs_return_once_in_the_shortest_recommended_drain() {
    play(LOW_LIMIT, &SHORT_DRAIN);
}

#[test]
fn jobs_of_basic_get_return_once_beside_idle_consumers() {
    let broker = RabbitMq::shared(Release::V4);
    for protocol in PROTOCOLS {
        for limits in LIMITS {
            let mut sidecar = Sidecar::start(broker.address, &[limits, &[LONG_LINGER]].concat());
            let mut queue = QuorumQueue::declare(broker, LOW_LIMIT.delivery_limit);
            queue.publish(LOW_LIMIT.jobs);
            let mut workers = Vec::new();
            workers.extend((0..LOW_LIMIT.jobs).map(|_| Worker::get(&sidecar, &queue)));
            workers.extend(LOW_LIMIT.consumers(&sidecar, &queue, protocol));

            let code = shut_down(&mut sidecar, workers);
            let case = format!("{protocol:?} {limits:?}");
            expect_one_return(&mut queue, LOW_LIMIT.jobs, &case);
            assert_eq!(code, Some(0), "{case}");
        }
    }
}

/// The only consumer of AMQP 0-9-1 is not cancelled, so it has to close before the others return their jobs.
#[test]
fn jobs_return_once_beside_a_consumer_that_is_not_cancelled() {
    let broker = RabbitMq::shared(Release::V4);
    for limits in LIMITS {
        let mut sidecar = Sidecar::start(broker.address, &[limits, &[LONG_LINGER]].concat());
        let mut queue = QuorumQueue::declare(broker, DEFAULT_DELIVERY_LIMIT);
        let mut workers = Vec::from_iter((0..8).map(|_| Worker::attach(&sidecar, &queue, 1)));
        let mut spared = Worker::consume(&sidecar, &queue, 20);
        queue.publish(9);
        queue.wait_until_delivered();
        assert!(!spared.next_job_is_redelivered());
        workers.push(spared);

        let code = shut_down(&mut sidecar, workers);
        expect_one_return(&mut queue, 9, &format!("{limits:?}"));
        assert_eq!(code, Some(0), "{limits:?}");
    }
}

/// Under an alarm, RabbitMQ stops reading from a connection that publishes. So it never answers that worker's cancel.
#[test]
fn a_worker_that_an_alarm_blocks_prevents_neither_the_exit_nor_the_return_of_other_jobs() {
    let broker = RabbitMq::start(Release::V4);
    let mut sidecar = Sidecar::start(broker.address, &["--drain-timeout=0s", "--linger=3s"]);
    let mut workers = Vec::new();
    let queues = PROTOCOLS.map(|protocol| {
        let (queue, consumers) = LOW_LIMIT.start(&broker, &sidecar, protocol);
        workers.extend(consumers);
        (protocol, queue)
    });
    let alone = Scene {
        workers: 1,
        ..ONE_JOB
    };
    let (mut blocked_queue, mut blocked) = alone.start(&broker, &sidecar, Protocol::Amqp091);
    broker.control(&["set_vm_memory_high_watermark", "0"]);
    let wait_for_state = |state| {
        wait_for(&format!("a connection is {state}"), || {
            let states = broker.control(&["list_connections", "state"]);
            states.contains(state).then_some(())
        });
    };
    wait_for_state("blocking");
    blocked[0]
        .peer
        .send(amqp091::publish("results", b"result", 8_192));
    wait_for_state("blocked");
    workers.extend(blocked);

    let code = shut_down(&mut sidecar, workers);
    for (protocol, mut queue) in queues {
        expect_one_return(&mut queue, LOW_LIMIT.jobs, &format!("{protocol:?}"));
    }
    broker.control(&["set_vm_memory_high_watermark", "0.6"]);
    expect_one_return(&mut blocked_queue, alone.jobs, "the blocked worker");
    // The broker never answered that worker's close, so the end of that connection is a cut.
    assert_eq!(code, Some(1));
}

/// A cancel would activate the standby while the first job is still open.
#[test]
fn a_single_active_consumer_keeps_the_order_of_its_jobs() {
    let broker = RabbitMq::shared(Release::V4);
    for limits in LIMITS {
        let mut sidecar = Sidecar::start(broker.address, &[limits, &[LONG_LINGER]].concat());
        let mut queue = QuorumQueue::with_single_active_consumer(broker, DEFAULT_DELIVERY_LIMIT);
        let mut active = Worker::consume(&sidecar, &queue, 1);
        let drained_standby = Worker::consume(&sidecar, &queue, 1);
        let direct = amqp091_client(broker.address, "standby");
        let mut standby = Worker::consume_on(direct, &queue, 2);
        queue.publish(2);
        assert!(!active.next_job_is_redelivered());

        let code = shut_down(&mut sidecar, vec![active, drained_standby]);
        assert!(
            standby.next_job_is_redelivered(),
            "{limits:?}: the second job overtook the first"
        );
        assert!(!standby.next_job_is_redelivered(), "{limits:?}");
        assert_eq!(code, Some(0), "{limits:?}");
    }
}

/// RabbitMQ ends a connection with an error if a cancel arrives during a commit.
#[test]
fn transacted_workers_cause_no_broker_error() {
    // The log of a shared broker would hold the errors of other tests.
    let broker = RabbitMq::start(Release::V4);
    // A commit to a quorum queue waits for the disk, so the signal finds most workers within a commit.
    let results = QuorumQueue::declare(&broker, DEFAULT_DELIVERY_LIMIT);
    let result = amqp091::publish(&results.name, b"result", 8_192);
    let transaction = [result, method(1, COMMIT, &[])].concat();
    for limits in LIMITS {
        let mut sidecar = Sidecar::start(broker.address, &[limits, &[LONG_LINGER]].concat());
        let mut queue = QuorumQueue::declare(&broker, LOW_LIMIT.delivery_limit);
        let connect = |_| Worker::consume_on(transacted_client(&sidecar), &queue, 1);
        let mut workers: Vec<_> = (0..LOW_LIMIT.jobs).map(connect).collect();
        queue.publish(LOW_LIMIT.jobs);
        for worker in &mut workers {
            assert!(!worker.next_job_is_redelivered());
        }

        thread::scope(|scope| {
            for mut worker in workers {
                worker.peer.send(&transaction);
                scope.spawn(|| worker.repeat_after_each_commit(&transaction));
            }
            sidecar.signal("TERM");
        });
        let code = sidecar.wait().code();
        expect_one_return(&mut queue, LOW_LIMIT.jobs, &format!("{limits:?}"));
        assert_eq!(code, Some(0), "{limits:?}");
    }
    // The broker writes its log in the background. A later line shows that the earlier ones are complete.
    broker.control(&["eval", r#"logger:warning("drains ended")."#]);
    let log = wait_for("the broker's log is complete", || {
        Some(broker.log()).filter(|log| log.contains("drains ended"))
    });
    assert!(!log.contains("Error on AMQP connection"), "{log}");
}

/// Plays a scene in both protocols, with and without limits.
fn play(scene: Scene, flags: &[&str]) {
    raise_descriptor_limit();
    let broker = RabbitMq::shared(Release::V4);
    for protocol in PROTOCOLS {
        for limits in LIMITS {
            let mut sidecar = Sidecar::start(broker.address, &[limits, flags].concat());
            let (mut queue, workers) = scene.start(broker, &sidecar, protocol);
            let code = shut_down(&mut sidecar, workers);
            let case = format!("{protocol:?} {limits:?} {scene:?}");
            expect_one_return(&mut queue, scene.jobs, &case);
            assert_eq!(code, Some(0), "{case}");
        }
    }
}

/// Sends SIGTERM, and returns the exit code. Each worker closes its socket as soon as its stream ends.
fn shut_down(sidecar: &mut Sidecar, workers: Vec<Worker>) -> Option<i32> {
    thread::scope(|scope| {
        for worker in workers {
            scope.spawn(|| worker.expect_no_frame_of_the_drain());
        }
        sidecar.signal("TERM");
    });
    sidecar.wait().code()
}

fn expect_one_return(queue: &mut QuorumQueue, jobs: usize, case: &str) {
    let lost = queue.lost_of(jobs);
    let counts: Vec<_> = (lost..jobs).map(|_| queue.next_delivery_count()).collect();
    assert_eq!(counts, vec![1; jobs], "{case}: {lost} jobs are lost");
}

/// Workers that share one queue, and together hold all its jobs.
#[derive(Clone, Copy, Debug)]
struct Scene {
    workers: usize,
    jobs: usize,
    prefetch: u8,
    delivery_limit: u32,
}

impl Scene {
    fn start(
        self,
        broker: &RabbitMq,
        sidecar: &Sidecar,
        protocol: Protocol,
    ) -> (QuorumQueue, Vec<Worker>) {
        let mut queue = QuorumQueue::declare(broker, self.delivery_limit);
        let workers = self.consumers(sidecar, &queue, protocol);
        queue.publish(self.jobs);
        queue.wait_until_delivered();
        (queue, workers)
    }

    fn consumers(self, sidecar: &Sidecar, queue: &QuorumQueue, protocol: Protocol) -> Vec<Worker> {
        let connect = |_| match protocol {
            Protocol::Amqp091 => Worker::consume(sidecar, queue, self.prefetch),
            Protocol::Amqp10 => Worker::attach(sidecar, queue, self.prefetch),
        };
        (0..self.workers).map(connect).collect()
    }
}

#[derive(Clone, Copy, Debug)]
enum Protocol {
    Amqp091,
    Amqp10,
}

/// A connection through sizegate that takes jobs.
struct Worker {
    peer: Peer,
    protocol: Protocol,
}

impl Worker {
    fn get(sidecar: &Sidecar, queue: &QuorumQueue) -> Self {
        let mut peer = amqp091_client(sidecar.listen(), "worker");
        queue.get_by(&mut peer);
        let protocol = Protocol::Amqp091;
        Self { peer, protocol }
    }

    fn consume(sidecar: &Sidecar, queue: &QuorumQueue, prefetch: u8) -> Self {
        Self::consume_on(amqp091_client(sidecar.listen(), "worker"), queue, prefetch)
    }

    fn consume_on(mut peer: Peer, queue: &QuorumQueue, prefetch: u8) -> Self {
        peer.send(method(1, QOS, &[&[0; 4], &[0, prefetch], &[0]]));
        amqp091::Frame::expect(&mut peer, QOS_OK);
        // The broker chooses the consumer tag. The real libraries of `pools.rs` choose their own.
        let fields: [&[u8]; 5] = [&[0, 0], &short(&queue.name), &short(""), &[0], &long(b"")];
        peer.send(method(1, CONSUME, &fields));
        amqp091::Frame::expect(&mut peer, CONSUME_OK);
        let protocol = Protocol::Amqp091;
        Self { peer, protocol }
    }

    fn attach(sidecar: &Sidecar, queue: &QuorumQueue, credit: u8) -> Self {
        let mut peer = amqp10_client(sidecar.listen(), "worker");
        let address = format!("/queues/{}", queue.name).leak();
        peer.send(amqp10::attach_receiver(amqp10::Link { handle: 0, address }));
        amqp10::Frame::read_until(&mut peer, amqp10::ATTACH);
        peer.send(flow_with_echo(credit));
        amqp10::Frame::read_until(&mut peer, amqp10::FLOW);
        let protocol = Protocol::Amqp10;
        Self { peer, protocol }
    }

    /// Reads a job of AMQP 0-9-1, and returns its `redelivered` flag.
    fn next_job_is_redelivered(&mut self) -> bool {
        let deliver = amqp091::Frame::read(&mut self.peer).payload;
        let _header = amqp091::Frame::read(&mut self.peer);
        let _body = amqp091::Frame::read(&mut self.peer);
        let fields = deliver.strip_prefix(&DELIVER).unwrap();
        // The flag follows the consumer tag and the delivery tag.
        let (tag_length, rest) = fields.split_first().unwrap();
        rest[usize::from(*tag_length) + size_of::<u64>()] == 1
    }

    /// Answers each tx.commit-ok with another transaction, until the stream ends.
    fn repeat_after_each_commit(mut self, transaction: &[u8]) {
        let commit_ok = method(1, COMMIT_OK, &[]);
        let mut answer = vec![0; commit_ok.len()];
        while self.peer.read_exact(&mut answer).is_ok() {
            assert_eq!(answer, commit_ok);
            if self.peer.socket().write_all(transaction).is_err() {
                break;
            }
        }
    }

    /// Reads to the end of the stream, which holds neither a close nor an answer to sizegate's own frames.
    fn expect_no_frame_of_the_drain(mut self) {
        let mut bytes = Vec::new();
        self.peer.read_to_end(&mut bytes).unwrap();
        let mut rest = &bytes[..];
        while !rest.is_empty() {
            match self.protocol {
                Protocol::Amqp091 => {
                    let frame = amqp091::Frame::read(&mut rest);
                    let is_expected = [DELIVER, CONFIRM]
                        .iter()
                        .any(|id| frame.payload.starts_with(id));
                    assert!(frame.kind != METHOD_FRAME || is_expected, "{frame:?}");
                }
                Protocol::Amqp10 => {
                    let frame = amqp10::Frame::read(&mut rest);
                    let is_expected = match frame.code {
                        // An alarm closes the session's window, with a flow that names no link.
                        Some(amqp10::FLOW) => frame.bytes[FIELD_COUNT] <= SESSION_FIELDS,
                        code => code == Some(amqp10::TRANSFER),
                    };
                    assert!(is_expected, "{frame:?}");
                }
            }
        }
    }
}

/// Connects and reopens channel 1, because a channel with confirms cannot use transactions.
fn transacted_client(sidecar: &Sidecar) -> Peer {
    let mut peer = amqp091_client(sidecar.listen(), "worker");
    peer.send(method(1, CHANNEL_CLOSE, &[&[0, 200], &short(""), &[0; 4]]));
    amqp091::Frame::expect(&mut peer, CHANNEL_CLOSE_OK);
    peer.send(method(1, CHANNEL_OPEN, &[&short("")]));
    amqp091::Frame::expect(&mut peer, CHANNEL_OPEN_OK);
    peer.send(method(1, TX_SELECT, &[]));
    amqp091::Frame::expect(&mut peer, TX_SELECT_OK);
    peer
}

/// The first flow of link 0 (AMQP 1.0 §2.7.4). Its echo shows that the queue has the credit.
fn flow_with_echo(credit: u8) -> Vec<u8> {
    let uint = |number: u32| [&[0x70][..], &number.to_be_bytes()].concat();
    let session = [0, 1 << 30, 0, 1 << 30].map(uint);
    let link = [0, 0, credit.into(), 0].map(uint);
    let (no_drain, echo) = (vec![0x42], vec![0x41]);
    amqp10::performative(
        amqp10::FLOW,
        &[&session[..], &link, &[no_drain, echo]].concat(),
    )
}

const ONE_JOB: Scene = Scene {
    workers: 30,
    jobs: 1,
    prefetch: 1,
    delivery_limit: DEFAULT_DELIVERY_LIMIT,
};
const MANY_JOBS: Scene = Scene {
    workers: 100,
    jobs: 100,
    prefetch: 10,
    delivery_limit: DEFAULT_DELIVERY_LIMIT,
};
const LOW_LIMIT: Scene = Scene {
    workers: 8,
    jobs: 8,
    prefetch: 10,
    delivery_limit: 3,
};
const DEFAULT_DELIVERY_LIMIT: u32 = 20;

const PROTOCOLS: [Protocol; 2] = [Protocol::Amqp091, Protocol::Amqp10];
const LIMITS: [&[&str]; 2] = [&[], &["--max-message-size=1Mi", "--max-receive-size=1Mi"]];
/// Lets the broker answer late on a busy machine.
const LONG_LINGER: &str = "--linger=60s";
const SHORT_DRAIN: [&str; 2] = ["--drain-timeout=0s", "--linger=1s"];

const CHANNEL_OPEN: (u16, u16) = (20, 10);
const CHANNEL_OPEN_OK: (u16, u16) = (20, 11);
const CHANNEL_CLOSE: (u16, u16) = (20, 40);
const CHANNEL_CLOSE_OK: (u16, u16) = (20, 41);
const QOS: (u16, u16) = (60, 10);
const QOS_OK: (u16, u16) = (60, 11);
const CONSUME: (u16, u16) = (60, 20);
const CONSUME_OK: (u16, u16) = (60, 21);
const TX_SELECT: (u16, u16) = (90, 10);
const TX_SELECT_OK: (u16, u16) = (90, 11);
const COMMIT: (u16, u16) = (90, 20);
const COMMIT_OK: (u16, u16) = (90, 21);
const METHOD_FRAME: u8 = 1;
const DELIVER: [u8; 4] = [0, 60, 0, 60];
const CONFIRM: [u8; 4] = [0, 60, 0, 80];
/// The offset of the number of fields in an AMQP 1.0 frame with a short list.
const FIELD_COUNT: usize = 13;
/// The fields of a flow before its handle.
const SESSION_FIELDS: u8 = 4;
