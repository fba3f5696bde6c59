//! What the proxies need for a typical fleet: 5,000 devices that each send 1 kB a second to mosquitto, at QoS 1.
//!
//! The messages are spread evenly over each second, so sizegate can rarely serve two of them in one wake-up.

use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::mpsc::{TryRecvError, channel};
use std::thread::{scope, sleep};
use std::time::{Duration, Instant};

use super::device::{Device, Protocol};
use super::site::{Access, INBOX, Site};
use crate::proxies::{EARLIER, NAMES, Proxy};
use crate::table::{median, raise_descriptor_limit, rounds};

/// Prints the rows of the first table of docs/reference/performance.md that contain this text.
pub(crate) fn print(text: &str) {
    crate::network::create();
    raise_descriptor_limit();
    let mut names = vec![NAMES[0], NAMES[1], NAMES[3]];
    names.extend(std::env::var_os(EARLIER).map(|_| EARLIER));
    println!(
        "| {DEVICES} devices, % of a core | {} | ratio | sizegate's memory, MiB |",
        names.join(" | ")
    );
    println!("| --- |{}", " ---: |".repeat(names.len() + 2));

    for (title, access) in [("without TLS", Access::Plain), ("with TLS", Access::Tls)] {
        if !title.contains(text) {
            continue;
        }
        let site = Site::start(Protocol::Mqtt, access);
        // The proxies take turns, and each round begins with the next one.
        let play = |round: usize| {
            let turns = names.iter().cycle().skip(round).take(names.len());
            let mut costs = Vec::from_iter(turns.map(|name| measure(&site, name)));
            costs.rotate_right(round % names.len());
            costs
        };
        print_row(title, &Vec::from_iter((0..rounds()).map(play)));
    }
}

/// What a proxy needs for the fleet.
struct FleetCost {
    /// The percentage of one core, scaled to the full rate of messages.
    share: f64,
    mebibytes: f64,
}

/// Each round has sizegate, HAProxy and nginx, in this order.
fn print_row(title: &str, rounds: &[Vec<FleetCost>]) {
    let of_rounds = |figure: &dyn Fn(&[FleetCost]) -> f64| {
        median(rounds.iter().map(|round| figure(round)).collect())
    };
    let shares = (0..rounds[0].len()).map(|at| format!("{:.1}", of_rounds(&|it| it[at].share)));
    let [haproxy, nginx] = [1, 2].map(|at| of_rounds(&|it| it[0].share / it[at].share));
    println!(
        "| {title} | {} | {:.2} | {:.0} |",
        Vec::from_iter(shares).join(" | "),
        haproxy.max(nginx),
        of_rounds(&|it| it[0].mebibytes)
    );
}

fn measure(site: &Site, name: &str) -> FleetCost {
    let proxy = &site.start_proxy(name);
    let sent = &AtomicUsize::new(0);
    scope(|threads| {
        // Each thread sends until its channel closes.
        let mut channels = Vec::new();
        for _ in 0..THREADS {
            let (start, starts) = channel();
            let (ready, readiness) = channel();
            threads.spawn(move || {
                let mut devices =
                    Vec::from_iter((0..DEVICES / THREADS).map(|_| site.connect(Some(proxy))));
                ready.send(()).unwrap();
                let mut due = starts.recv().unwrap();
                while starts.try_recv() == Err(TryRecvError::Empty) {
                    due = send_one_each(&mut devices, due, sent);
                }
            });
            readiness.recv().expect("the devices connect");
            channels.push(start);
        }

        let began = Instant::now();
        for (number, start) in (0..).zip(&channels) {
            start.send(began + GAP * number).unwrap();
        }
        sleep(WARM_UP);

        let (cpu, earlier) = (proxy.cpu(), sent.load(Relaxed));
        sleep(SPAN);
        let seconds = (sent.load(Relaxed) - earlier) as f64 / f64::from(DEVICES);
        FleetCost {
            share: 100.0 * (proxy.cpu() - cpu).as_secs_f64() / seconds,
            mebibytes: (proxy.memory() + socket_memory(site, proxy)) / f64::from(1 << 20),
        }
    })
}

/// Sends one message from each device, the first when it is due. Returns when the next one is due.
fn send_one_each(devices: &mut [Device], mut due: Instant, sent: &AtomicUsize) -> Instant {
    for device in devices {
        let mut message = device.prepare(INBOX, SIZE);
        sleep(due.saturating_duration_since(Instant::now()));
        device.send(&mut message);
        sent.fetch_add(1, Relaxed);
        due += GAP * THREADS;
    }
    due
}

/// The bytes that the kernel has allocated or reserved for the buffers of a proxy's sockets.
fn socket_memory(site: &Site, proxy: &Proxy) -> f64 {
    let (own, broker) = (proxy.address.port(), site.broker.address().port());
    let filter = format!("sport = :{own} or dport = :{broker}");
    let output = Command::new("ss").args(["-Htmn", &filter]).output();
    let text = String::from_utf8(output.unwrap().stdout).unwrap();
    assert_eq!(text.matches("skmem:").count(), 2 * DEVICES as usize);

    // In `skmem:(r0,rb131072,t0,tb87040,f0,w0,…)`, r is received, f is reserved, and w is queued for sending.
    let figures = text.split(['(', ',']);
    figures
        .filter_map(|figure| figure.strip_prefix(['r', 'f', 'w'])?.parse::<f64>().ok())
        .sum()
}

const DEVICES: u32 = 5_000;
const SIZE: usize = 1_000;
/// The time between two messages of the whole fleet.
const GAP: Duration = Duration::from_micros(1_000_000 / DEVICES as u64);
/// A thread waits for each acknowledgement, so a single thread could not keep the pace.
const THREADS: u32 = 20;
/// The time in which each device has sent its first messages.
const WARM_UP: Duration = Duration::from_secs(3);
const SPAN: Duration = Duration::from_secs(5);
