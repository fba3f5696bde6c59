//! The scene `crowd`: a day in the life of a very large fleet, as one further client notices it.
//!
//! Each step reports sizegate's CPU and the longest wait of that *bystander*. The clock of the emulated machine counts an
//! instruction as a nanosecond, so these times do not depend on the speed of the host.

use std::collections::BTreeMap;
use std::fs;
use std::io::{Read, Write};
use std::net::Shutdown;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::thread::sleep;
use std::time::{Duration, Instant};

use rustix::buffer::spare_capacity;
use rustix::event::epoll::{self, CreateFlags, EventData, EventFlags};
use rustix::process::Signal;
use socket2::SockRef;
use wire::mqtt::Version;

use crate::site::{
    BACKLOG, LIMITS_FILE, PATIENCE, Pair, Sender, Site, Stream, metrics, packet_of, transfer,
};

/// Each device has a rate of its own, and all share one limit of connections, as behind a NAT gateway.
pub(crate) const LIMITS: &str = "--max-message-size 1Mi\n--limit address:backup/#=8Mi\n\
    --rate client:device*=1msg/s\n--connections 1000000\n";

/// To close so many connections takes longer than the default permits.
pub(crate) const FLAGS: &[&str] = &["--drain-timeout=25s"];

pub(crate) fn play(site: &mut Site, count: usize) -> String {
    let bystander = site.log_in(site.dial(0).unwrap(), "bystander").unwrap();
    let mut crowd = Crowd { site, bystander };
    let (message, all_turns) = (packet_of(100), TURN * count as u32);
    crowd.step("the devices connect", all_turns, |site| {
        connect(site, count)
    });
    crowd.step("they are idle", MAX_WAIT, |_| {
        sleep(Duration::from_secs(10))
    });
    crowd.step("each sends twice its rate", all_turns, |site| {
        site.send_to_readers(&message.repeat(2), Sender::Device);
    });
    crowd.step("a broadcast", all_turns, |site| {
        site.send_to_readers(&message, Sender::Broker);
    });
    crowd.step("a reload", MAX_WAIT, reload);
    crowd.step("a scrape and top", MAX_WAIT, observe);
    crowd.step("the broker restarts", all_turns, restart_broker);
    crowd.step("the devices return", all_turns, |site| connect(site, count));
    crowd.step("a drain", all_turns, |site| {
        site.signal(Signal::TERM);
        close_after_sizegate(site);
    });
    let Crowd { site, bystander } = crowd;
    drop(bystander);
    format!("sizegate stops with {}", site.sizegate.wait().unwrap())
}

struct Crowd<'a> {
    site: &'a mut Site,
    bystander: Pair,
}

impl Crowd<'_> {
    fn step(&mut self, title: &str, max_wait: Duration, action: impl FnOnce(&mut Site)) {
        let (began, cpu, is_over) = (Instant::now(), self.site.cpu(), AtomicBool::new(false));
        let longest = std::thread::scope(|scope| {
            let watcher = scope.spawn(|| longest_wait(&mut self.bystander, &is_over));
            // The scope waits for the watcher even after a panic.
            let result = catch_unwind(AssertUnwindSafe(|| action(self.site)));
            is_over.store(true, Relaxed);
            result.unwrap_or_else(|panic| resume_unwind(panic));
            watcher.join().unwrap()
        });
        self.site.has_failed |= longest > max_wait;
        println!(
            "  {title}: {:.2?} of CPU in {:.1?}; {} MiB in use; the bystander waits {longest:.0?}{}",
            self.site.cpu() - cpu,
            began.elapsed(),
            self.site.number("memory.current") >> 20,
            if self.site.has_failed { "; FAILED" } else { "" },
        );
        for warning in self.site.warnings.try_iter() {
            println!("    {warning}");
        }
    }
}

/// Sends a message every 20 ms until the step is over, or until the drain closes the connection.
fn longest_wait(bystander: &mut Pair, is_over: &AtomicBool) -> Duration {
    let (message, mut longest) = (packet_of(100), Duration::ZERO);
    // It blocks, so that its wait costs the others no processor time.
    bystander.broker.set_nonblocking(false).unwrap();
    while !is_over.load(Relaxed) {
        let began = Instant::now();
        let [device, broker] = bystander.ends(Sender::Device);
        let sent = device.write_all(&message).and_then(|()| device.flush());
        let arrived = sent.and_then(|()| broker.read_exact(&mut vec![0; message.len()]));
        // A message that never arrives shows as a wait of `PATIENCE`.
        longest = longest.max(began.elapsed());
        if arrived.is_err() {
            break;
        }
        sleep(Duration::from_millis(20));
    }
    longest
}

/// The devices connect in ten groups. No group may cost much more than the first.
fn connect(site: &mut Site, count: usize) {
    assert_eq!(
        count % (10 * BATCH),
        0,
        "the groups consist of whole batches"
    );
    let group = count / 10;
    let costs = [(); 10].map(|()| {
        let cpu = site.cpu();
        (0..group / BATCH).for_each(|_| connect_batch(site));
        (site.cpu() - cpu) / group as u32
    });
    site.has_failed |= costs
        .iter()
        .any(|cost| *cost > costs[0].mul_f64(MAX_GROWTH));
    println!("    CPU for a device: {costs:.0?}");
}

/// Connects several devices at once, because the emulator is slow to switch between processes.
fn connect_batch(site: &mut Site) {
    let numbers = site.fleet.len()..site.fleet.len() + BATCH;
    let devices = Vec::from_iter(numbers.map(|number| greet(site, number)));
    let accept = |(_, connect_len): &(_, usize)| {
        let mut connect = vec![0; *connect_len];
        // On a busy machine, the broker may accept one of sizegate's checks of its port.
        let mut broker = std::iter::repeat_with(|| site.broker.accept().unwrap().0)
            .find(|broker| (&*broker).read_exact(&mut connect).is_ok())
            .unwrap();
        broker.write_all(Version::V311.connack()).unwrap();
        (connect, broker)
    };
    // The packets differ only in the numbers of their devices, so this is the order of the devices.
    let brokers = BTreeMap::from_iter(devices.iter().map(accept));
    for ((device, _), broker) in devices.into_iter().zip(brokers.into_values()) {
        site.fleet
            .push(Pair::after_connack(device, broker).unwrap());
    }
}

fn greet(site: &Site, number: usize) -> (Box<dyn Stream>, usize) {
    site.greet(site.dial(number).unwrap(), &format!("device{number:07}"))
        .unwrap()
}

/// Lowers the limit. The next message of the last device must already be refused.
fn reload(site: &mut Site) {
    fs::write(LIMITS_FILE, LIMITS.replace("1Mi", "1Ki")).unwrap();
    site.signal(Signal::HUP);
    // Idle connections get the new limits within this time.
    sleep(Duration::from_secs(5));
    let last = site.fleet.len() - 1;
    let [device, _] = site.fleet[last].ends(Sender::Device);
    device.write_all(&packet_of(2_000)).unwrap();
    // If the large message passed, more bytes than those of the small one would arrive.
    site.has_failed |= transfer(&mut site.fleet[last..], &packet_of(100), Sender::Device) != 1;
}

fn observe(site: &mut Site) {
    let metrics = metrics();
    let mut top = Command::new(&site.program);
    let top = top.args(["top", "--once"]).stdout(Stdio::null()).status();
    site.has_failed |= !metrics.contains("sizegate_connections") || !top.unwrap().success();
}

/// The broker closes all connections but the bystander's. A tenth of the devices try again while it is away.
fn restart_broker(site: &mut Site) {
    let count = site.fleet.len();
    SockRef::from(&site.broker)
        .shutdown(Shutdown::Both)
        .unwrap();
    for pair in &site.fleet {
        pair.broker.shutdown(Shutdown::Write).unwrap();
    }
    close_after_sizegate(site);
    // Only the first ones may come before sizegate has closed its port.
    let retry = |number| site.greet(site.dial(number)?, &format!("device{number:07}"));
    let waiting = Vec::from_iter((0..count / 10).flat_map(retry));
    for (mut device, _) in waiting {
        // sizegate ends the wait without a word.
        site.has_failed |= device.read(&mut [0]).is_ok_and(|len| len > 0);
    }
    SockRef::from(&site.broker).listen(BACKLOG).unwrap();
    let began = Instant::now();
    while site.dial(0).is_err() {
        assert!(began.elapsed() < PATIENCE, "the port stays closed");
        sleep(Duration::from_millis(100));
    }
}

/// Closes both ends of each connection as soon as sizegate has closed the device's.
fn close_after_sizegate(site: &mut Site) {
    let poller = epoll::create(CreateFlags::CLOEXEC).unwrap();
    for (number, pair) in site.fleet.iter().enumerate() {
        let key = EventData::new_u64(number as u64);
        epoll::add(&poller, pair.device.socket(), key, EventFlags::RDHUP).unwrap();
    }
    let mut pairs: Vec<_> = site.fleet.drain(..).map(Some).collect();
    let (mut open, mut events) = (pairs.len(), Vec::with_capacity(1_024));
    while open > 0 {
        let patience = PATIENCE.try_into().unwrap();
        epoll::wait(&poller, spare_capacity(&mut events), Some(&patience)).unwrap();
        assert!(!events.is_empty(), "{open} devices stay connected");
        open -= events.len();
        for event in events.drain(..) {
            pairs[event.data.u64() as usize] = None;
        }
    }
}

/// For work of sizegate's own, which no client has asked for.
const MAX_WAIT: Duration = Duration::from_millis(50);
/// Where all devices act at once, the bystander may have to wait for a turn of each, as it does at a broker.
const TURN: Duration = Duration::from_micros(200);
const BATCH: usize = 100;
const MAX_GROWTH: f64 = 1.2;
