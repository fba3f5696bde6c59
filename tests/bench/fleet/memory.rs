//! The scenes that fill sizegate's memory.

use std::fs;
use std::thread::sleep;
use std::time::{Duration, Instant};

use rustix::process::Signal;

use crate::site::{Pair, Sender, Site, metrics, packet_of, transfer};

impl Site {
    /// Connects devices until one is rejected. Then all get a message at once, and then all stall on a larger one.
    pub(crate) fn idle(&mut self, count: usize) -> String {
        let (admitted, message) = (self.connect(count), packet_of(30_000));
        // The devices cannot read while this thread writes, so they would stall if sizegate ran meanwhile.
        self.signal(Signal::STOP);
        self.broadcast(&message, Duration::ZERO);
        self.signal(Signal::CONT);
        let reached = self.read_broadcast(&message);
        let stalled = self.stall(Sender::Broker);
        format!("{admitted}; 30 kB reach {reached}; all stall: {stalled}")
    }

    /// The broker is slower than sizegate, and the devices read only when it has sent its message to all. So the first
    /// devices use up the pages that were kept for the last ones. By default, they are as many as the sizing rule
    /// allows. More than that may be reset.
    pub(crate) fn late_readers(&mut self, count: Option<usize>) -> String {
        let allowed = self.sizing_rule(self.number("memory.max"));
        let count = count.unwrap_or(allowed);
        let (admitted, message) = (self.connect(count), packet_of(30_000));
        self.broadcast(&message, Duration::from_millis(4));
        let reached = self.read_broadcast(&message);
        self.has_failed &= count <= allowed;
        format!("{admitted}; 30 kB reach {reached}")
    }

    pub(crate) fn formerly_fast(&mut self, count: usize) -> String {
        let admitted = self.connect(count);
        let message = packet_of(400_000);
        // One after the other, so that each is fast.
        for pair in self.fleet.chunks_mut(1) {
            transfer(pair, &message, Sender::Broker);
        }
        format!("{admitted}; all stall: {}", self.stall(Sender::Broker))
    }

    /// The largest fleet in which the messages of this side may widen uses up the budget for that. Then all stall in a
    /// broadcast, or all publish at once. With a count, that many devices try the same.
    pub(crate) fn widened(&mut self, sender: Sender, count: Option<usize>) -> String {
        let limit = self.number("memory.max");
        let most = self.sizing_rule(match sender {
            Sender::Device => limit / 4 * 3,
            Sender::Broker => limit,
        });
        let count = count.unwrap_or(most);
        let admitted = self.connect(count);
        let widening = count.min(3 * (limit >> 20) / 2);

        // In groups, because the emulated machine is too slow for frequent messages to all devices.
        let message = packet_of(60_000);
        for group in self.fleet[..widening].chunks_mut(8) {
            for _ in 0..4 {
                transfer(group, &message, sender);
                sleep(Duration::from_millis(200));
            }
        }
        let metrics = metrics();
        let widened = metrics
            .lines()
            .find_map(|line| line.strip_prefix("sizegate_buffer_memory_widened_bytes "));
        let kib = widened.map_or(0, |bytes| bytes.parse::<usize>().unwrap() >> 10);
        self.has_failed |= kib == 0 && count <= most;

        let result = match sender {
            Sender::Device => self.burst(Some(count)),
            Sender::Broker => format!("{admitted}; all stall: {}", self.stall(sender)),
        };
        self.has_failed |= self.fleet.iter().any(is_reset);
        format!("{widening} widen by {kib} KiB; {result}")
    }

    pub(crate) fn uploads(&mut self, count: usize) -> String {
        let admitted = self.connect(count);
        format!(
            "{admitted}; all upload to a blocked broker: {}",
            self.stall(Sender::Device)
        )
    }

    /// All devices open their connections, and only then send their CONNECT.
    pub(crate) fn storm(&mut self, count: usize) -> String {
        let devices: Vec<_> = (0..count).map(|number| self.dial(number)).collect();
        sleep(Duration::from_secs(2));
        let admitted = devices
            .into_iter()
            .enumerate()
            .filter_map(|(number, device)| {
                self.log_in(device.ok()?, &format!("device{number}")).ok()
            });
        self.fleet = admitted.collect();
        format!(
            "{} of {count} are in at the first attempt",
            self.fleet.len()
        )
    }

    /// All devices publish 200 messages of 1 kB at once, and the broker reads. By default, they are as many as the
    /// sizing rule of docs/reference/memory.md allows. More than that may be reset.
    pub(crate) fn burst(&mut self, count: Option<usize>) -> String {
        let allowed = self.sizing_rule(self.number("memory.max"));
        let count = count.unwrap_or(allowed);
        let admitted = self.connect(count);
        let messages = packet_of(1_000).repeat(200);
        let reached = self.send_to_readers(&messages, Sender::Device);
        self.has_failed &= count <= allowed;
        format!("{admitted}; the burst of {reached} arrives")
    }

    /// The last device gets a message every 300 ms, first while memory is plentiful, and then at 80 % of the limit.
    pub(crate) fn paced(&mut self, count: usize) -> String {
        let (admitted, plentiful) = (self.connect(count), self.delays());
        self.limit_for_a_use_of(80);
        format!("{admitted}; {plentiful}; at 80 %: {}", self.delays())
    }

    /// The limit of a full fleet is doubled, and later lowered below its first value.
    pub(crate) fn resize(&mut self) -> String {
        let first = self.connect(usize::MAX);
        self.set_limit(2 * self.number("memory.max"));
        let second = self.connect(usize::MAX);
        self.fleet.truncate(self.fleet.len() / 4);
        sleep(Duration::from_secs(5));
        let lowered = self.limit_for_a_use_of(75) >> 20;
        let stalled = self.stall(Sender::Broker);
        format!("{first}; doubled: {second}; a quarter stall at {lowered} MiB: {stalled}")
    }

    /// The devices that docs/reference/memory.md allows under this limit.
    fn sizing_rule(&self, limit: usize) -> usize {
        let each = if self.tls.is_some() { 150 } else { 100 } << 10;
        (limit - (4 << 20)) / each
    }

    /// The median delays of the last device's messages.
    fn delays(&mut self) -> String {
        let last = self.fleet.len() - 1;
        let medians = [1_200, 4_000, 30_000, 90_000].map(|size| {
            let message = packet_of(size);
            let mut delays = [(); 5].map(|()| {
                sleep(Duration::from_millis(300));
                let began = Instant::now();
                assert_eq!(
                    transfer(&mut self.fleet[last..], &message, Sender::Broker),
                    1
                );
                began.elapsed()
            });
            delays.sort();
            format!("{size} bytes take {:.1?}", delays[2])
        });
        medians.join(", ")
    }

    fn limit_for_a_use_of(&self, percent: usize) -> usize {
        self.set_limit(self.number("memory.current") * 100 / percent);
        self.number("memory.max")
    }

    fn set_limit(&self, bytes: usize) {
        fs::write(self.group.join("memory.max"), bytes.to_string()).unwrap();
        sleep(Duration::from_secs(5));
    }

    fn connect(&mut self, count: usize) -> String {
        while self.fleet.len() < count {
            let began = Instant::now();
            match self
                .dial(self.fleet.len())
                .and_then(|device| self.log_in(device, &format!("device{}", self.fleet.len())))
            {
                Ok(pair) => self.fleet.push(pair),
                Err(error) => {
                    let (admitted, seconds) = (self.fleet.len(), began.elapsed().as_secs_f64());
                    return format!(
                        "{admitted} get in, and the next sees {:?} after {seconds:.1} s",
                        error.kind()
                    );
                }
            }
        }
        format!("{count} get in")
    }

    /// One side of each connection sends as much as the sockets take while sizegate gets no CPU. Nobody reads.
    fn stall(&mut self, sender: Sender) -> String {
        let message = packet_of(300_000);
        let mut sent = vec![0; self.fleet.len()];
        for signal in [Signal::STOP, Signal::CONT, Signal::CONT] {
            self.signal(signal);
            for (pair, sent) in self.fleet.iter_mut().zip(&mut sent) {
                let [stream, _] = pair.ends(sender);
                while let Ok(len @ 1..) = stream.write(&message[*sent..]) {
                    *sent += len;
                }
            }
            sleep(Duration::from_secs(if signal == Signal::STOP {
                1
            } else {
                8
            }));
        }
        let reset = self.fleet.iter().filter(|pair| is_reset(pair)).count();
        format!(
            "{reset} reset, {} MiB in use",
            self.number("memory.current") >> 20
        )
    }
}

fn is_reset(pair: &Pair) -> bool {
    pair.broker.peer_addr().is_err()
}
