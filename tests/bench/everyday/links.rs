//! Uploads over a link of real speed, on which a message arrives segment by segment.
//!
//! One message is under way at a time. A figure is the CPU of the broker and the proxy together, divided by that of the
//! broker alone.

use std::process::Command;
use std::thread::{scope, sleep};
use std::time::{Duration, Instant};

use super::SETTLING;
use super::device::Protocol;
use super::site::{Access, INBOX, Site};
use crate::network;
use crate::proxies::{EARLIER, NAMES, Proxy};
use crate::table::{median, rounds};

const SITES: [(&str, Protocol, Access); 6] = [
    ("mosquitto", Protocol::Mqtt, Access::Plain),
    ("mosquitto with TLS", Protocol::Mqtt, Access::TlsEverywhere),
    ("mosquitto, WebSocket", Protocol::Mqtt, Access::WebSocket),
    ("RabbitMQ", Protocol::Amqp091, Access::Plain),
    (
        "RabbitMQ with TLS",
        Protocol::Amqp091,
        Access::TlsEverywhere,
    ),
    ("RabbitMQ, AMQP 1.0", Protocol::Amqp10, Access::Plain),
];

/// Measures the rows that contain this text. `KB` lists other sizes, and `RATE` names another speed, such as `5mbit`.
pub(crate) fn print(text: &str) {
    network::create();
    shape(&std::env::var("RATE").unwrap_or("20mbit".into()));
    let mut names = vec![NAMES[0], NAMES[2], NAMES[3]];
    names.extend(std::env::var_os(EARLIER).map(|_| EARLIER));
    println!(
        "| upload | broker alone, µs | {} | sizegate's time |",
        names.join(" | ")
    );
    println!("| --- |{}", " ---: |".repeat(names.len() + 2));

    for (title, protocol, access) in SITES {
        let usual_sizes = match access {
            // mosquitto's own WebSocket needs too long for larger ones.
            Access::WebSocket => "30",
            _ => "30,100,1000",
        };
        let sizes = std::env::var("KB").unwrap_or(usual_sizes.into());
        let mut site = None;
        for kilobytes in sizes.split(',') {
            let title = format!("{title}, {kilobytes} kB");
            if title.contains(text) {
                let site = site.get_or_insert_with(|| Site::start(protocol, access));
                let size = 1_000 * kilobytes.parse::<usize>().unwrap();
                print_row(&title, &measure(site, &names, size));
            }
        }
    }
}

/// Spaces the clients' segments evenly. The bucket holds two of them.
fn shape(rate: &str) {
    let queue = format!("qdisc add dev wire0 root tbf rate {rate} burst 3100 limit 4m");
    as_client(|| {
        let status = Command::new("tc").args(queue.split(' ')).status();
        assert!(status.unwrap().success());
    });
}

fn as_client<T: Send>(work: impl FnOnce() -> T + Send) -> T {
    scope(|threads| {
        let client = threads.spawn(|| {
            network::become_client();
            work()
        });
        client.join().unwrap()
    })
}

/// The microseconds for one message.
#[derive(Clone, Copy, Debug, Default)]
struct Cost {
    cpu: f64,
    time: f64,
}

/// Each round has the broker alone and then the proxies, of which sizegate is the first.
fn print_row(title: &str, rounds: &[Vec<Cost>]) {
    let of_rounds =
        |figure: &dyn Fn(&Vec<Cost>) -> f64| median(rounds.iter().map(figure).collect());
    let ratio = |column: usize| of_rounds(&|round| round[column].cpu / round[0].cpu);
    let ratios = Vec::from_iter((1..rounds[0].len()).map(|column| format!("{:.2}", ratio(column))));
    println!(
        "| {title} | {:.0} | {} | {:.2} |",
        of_rounds(&|round| round[0].cpu),
        ratios.join(" | "),
        of_rounds(&|round| round[1].time / round[0].time)
    );
}

/// The costs in each round: directly, and then through each proxy.
fn measure(site: &Site, names: &[&str], size: usize) -> Vec<Vec<Cost>> {
    let proxies = Vec::from_iter(names.iter().map(|name| site.start_proxy(name)));
    let ways = Vec::from_iter([None].into_iter().chain(proxies.iter().map(Some)));
    let count = BYTES_IN_A_TURN.div_ceil(size);

    as_client(|| {
        let mut devices = Vec::from_iter(ways.iter().map(|proxy| {
            let mut device = site.connect(*proxy);
            let message = device.prepare(INBOX, size);
            (device, message)
        }));
        let play = |round: usize| {
            let mut costs = vec![Cost::default(); ways.len()];
            for column in (0..ways.len()).map(|turn| (round + turn) % ways.len()) {
                let cpu =
                    || site.broker_usage.cpu() + ways[column].map_or(Duration::ZERO, Proxy::cpu);
                let each = |time: Duration| time.as_secs_f64() * 1e6 / count as f64;
                let (device, message) = &mut devices[column];

                let (cpu_before, began) = (cpu(), Instant::now());
                (0..count).for_each(|_| device.send(message));
                costs[column].time = each(began.elapsed());
                sleep(SETTLING);
                costs[column].cpu = each(cpu() - cpu_before);
            }
            costs
        };
        // The first round lets buffers and TCP's windows grow.
        Vec::from_iter((0..=rounds()).map(play)).split_off(1)
    })
}

const BYTES_IN_A_TURN: usize = 600_000;
