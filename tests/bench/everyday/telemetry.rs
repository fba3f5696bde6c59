//! What sizegate needs for a typical fleet: 5,000 devices that each send 1 kB a second to mosquitto, at QoS 1.
//!
//! The messages are spread evenly over each second, so sizegate can rarely serve two of them in one wake-up.

use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::mpsc::{TryRecvError, channel};
use std::thread::{scope, sleep};
use std::time::{Duration, Instant};

use super::device::{Device, Protocol};
use super::site::{Access, INBOX, Site};
use crate::proxies::{NAMES, Proxy};
use crate::table::{median, raise_descriptor_limit, rounds};

/// Prints the first table of docs/reference/performance.md.
pub(crate) fn print() {
    crate::network::create();
    raise_descriptor_limit();
    println!("| {DEVICES} devices | messages a second | share of a core, % | memory, MiB |");
    println!("| --- | ---: | ---: | ---: |");
    for (title, access) in [("without TLS", Access::Plain), ("with TLS", Access::Tls)] {
        let site = Site::start(Protocol::Mqtt, access);
        println!("| {title} | {} |", measure(&site));
    }
}

/// The cells of a row. Each round lasts a second.
fn measure(site: &Site) -> String {
    let proxy = &site.start_proxy(NAMES[0]);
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

        let round = |_| {
            let (began, cpu, earlier) = (Instant::now(), proxy.cpu(), sent.load(Relaxed));
            sleep(Duration::from_secs(1));
            let seconds = began.elapsed().as_secs_f64();
            let messages = (sent.load(Relaxed) - earlier) as f64;
            let share = (proxy.cpu() - cpu).as_secs_f64() / seconds;
            (messages / seconds, 100.0 * share)
        };
        let (rates, shares) = (0..rounds()).map(round).collect();
        let mebibytes = (proxy.memory() + socket_memory(site, proxy)) / f64::from(1 << 20);
        format!(
            "{:.0} | {:.0} | {mebibytes:.0}",
            median(rates),
            median(shares)
        )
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

/// The bytes that the kernel has allocated or reserved for the buffers of sizegate's sockets.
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
