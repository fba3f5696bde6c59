//! A quorum queue of RabbitMQ 4, which a test fills and inspects without sizegate.
//!
//! The broker counts how often each job returns to the queue, and drops a job above the delivery limit.
//! A dead-letter queue collects those jobs, so that a test sees a loss without waiting for a timeout.

use std::sync::atomic::{AtomicUsize, Ordering};

use super::amqp091::{DECLARE_OK, Frame, ack, long, method, publish, short};
use super::{Peer, RabbitMq, amqp091_client, wait_for};

/// A quorum queue and a direct connection to its broker.
pub struct QuorumQueue {
    /// A name that no other test uses.
    pub name: String,
    dead_letters: String,
    client: Peer,
}

impl QuorumQueue {
    /// Declares a queue to which a job may return this many times.
    pub fn declare(broker: &RabbitMq, delivery_limit: u32) -> Self {
        Self::declare_with(broker, delivery_limit, Vec::new())
    }

    /// Declares a queue that delivers only to its oldest consumer.
    pub fn with_single_active_consumer(broker: &RabbitMq, delivery_limit: u32) -> Self {
        let argument = [&short("x-single-active-consumer")[..], b"t\x01"].concat();
        Self::declare_with(broker, delivery_limit, argument)
    }

    fn declare_with(broker: &RabbitMq, delivery_limit: u32, more_arguments: Vec<u8>) -> Self {
        static NEXT: AtomicUsize = AtomicUsize::new(0);
        let name = format!("quorum-{}", NEXT.fetch_add(1, Ordering::Relaxed));
        let dead_letters = format!("{name}-dead");
        broker.declare(&dead_letters);
        let text = |key, value: &str| [&short(key)[..], b"S", &long(value.as_bytes())].concat();
        let number = |key, value: u32| [&short(key)[..], b"I", &value.to_be_bytes()].concat();
        let arguments = [
            text("x-queue-type", "quorum"),
            number("x-delivery-limit", delivery_limit),
            text("x-dead-letter-exchange", ""),
            text("x-dead-letter-routing-key", &dead_letters),
            more_arguments,
        ];
        let mut client = amqp091_client(broker.address, &name);
        declare(&mut client, &name, DURABLE, &arguments.concat());
        Self {
            name,
            dead_letters,
            client,
        }
    }

    /// Publishes all jobs of this queue in one call, and waits for their confirms.
    pub fn publish(&mut self, jobs: usize) {
        self.client
            .send(publish(&self.name, b"job", 8_192).repeat(jobs));
        let last_confirms = [false, true].map(|multiple| ack(jobs as u64, multiple));
        while !last_confirms.contains(&self.client.read(last_confirms[0].len())) {}
    }

    /// Takes a job with basic.get on another connection, which then holds it.
    pub fn get_by(&self, worker: &mut Peer) {
        get(worker, &self.name);
    }

    /// Waits until the queue has this number of consumers.
    pub fn wait_for_consumers(&mut self, count: usize) {
        wait_for(&format!("{count} consumers"), || {
            (inspect(&mut self.client, &self.name).consumers == count).then_some(())
        });
    }

    /// Waits until workers hold all jobs.
    pub fn wait_until_delivered(&mut self) {
        wait_for("all jobs are delivered", || {
            (inspect(&mut self.client, &self.name).ready == 0).then_some(())
        });
    }

    /// Waits until all these jobs have returned, and counts the jobs that exceeded the delivery limit.
    pub fn lost_of(&mut self, jobs: usize) -> usize {
        self.wait_for_consumers(0);
        wait_for("all jobs have returned", || {
            let ready = inspect(&mut self.client, &self.name).ready;
            let lost = inspect(&mut self.client, &self.dead_letters).ready;
            (ready + lost == jobs).then_some(lost)
        })
    }

    /// Takes the next job, and reads how often it has returned.
    pub fn next_delivery_count(&mut self) -> u64 {
        let header = get(&mut self.client, &self.name).payload;
        let read = |name| {
            let key = [&short(name)[..], b"l"].concat();
            let start = header.windows(key.len()).position(|bytes| bytes == key)? + key.len();
            Some(u64::from_be_bytes(*header[start..].first_chunk()?))
        };
        // A broker that sets the first header counts only failures in the second.
        read("x-acquired-count")
            .or_else(|| read("x-delivery-count"))
            .unwrap_or(0)
    }
}

/// The numbers in queue.declare-ok.
struct Counts {
    ready: usize,
    consumers: usize,
}

fn inspect(client: &mut Peer, queue: &str) -> Counts {
    let answer = declare(client, queue, PASSIVE, &[]).payload;
    let (rest, consumers) = answer.split_last_chunk().unwrap();
    Counts {
        ready: u32::from_be_bytes(*rest.last_chunk().unwrap()) as usize,
        consumers: u32::from_be_bytes(*consumers) as usize,
    }
}

fn declare(client: &mut Peer, queue: &str, bits: u8, arguments: &[u8]) -> Frame {
    let fields: [&[u8]; 4] = [&[0, 0], &short(queue), &[bits], &long(arguments)];
    client.send(method(1, DECLARE, &fields));
    Frame::expect(client, DECLARE_OK)
}

/// Takes a job without acknowledging it, and returns its content header.
fn get(client: &mut Peer, queue: &str) -> Frame {
    client.send(method(1, GET, &[&[0, 0], &short(queue), &[0]]));
    Frame::expect(client, GET_OK);
    let header = Frame::read(client);
    let _body = Frame::read(client);
    header
}

const DECLARE: (u16, u16) = (50, 10);
const GET: (u16, u16) = (60, 70);
const GET_OK: (u16, u16) = (60, 71);
const PASSIVE: u8 = 0x01;
const DURABLE: u8 = 0x02;
