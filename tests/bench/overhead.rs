//! What sizegate costs in front of a real broker: the same acknowledged messages, directly and through it.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use crate::brokers::Broker;
use crate::proxies::Proxy;
use crate::table::{median, rounds, three_digits};

/// The title of each load, its clients, the size of a message, and the messages that a client sends at once.
const LOADS: [(&str, usize, usize, u32); 3] = [
    ("a round trip with 1 KiB, µs", 1, 1 << 10, 1),
    ("messages of 64 bytes from 50 clients, a second", 50, 64, 20),
    ("messages of 1 MiB from 4 clients, a second", 4, 1 << 20, 1),
];

/// The duration of a measurement.
const SPAN: Duration = Duration::from_millis(500);

/// Prints the table "In front of a broker" of docs/reference/performance.md.
pub(crate) fn print() {
    println!(
        "| broker | load | direct | through sizegate | result |\n| --- | --- | ---: | ---: | ---: |"
    );
    for (name, kind, setting) in [
        // Otherwise, the acknowledgements of a batch wait for a timer of TCP.
        ("mosquitto", Broker::Mosquitto, "set_tcp_nodelay true"),
        ("RabbitMQ", Broker::RabbitMq, ""),
    ] {
        let broker = kind.start(setting);
        let proxy = Proxy::start("sizegate", broker.address(), false);
        kind.connect(broker.address(), "").declare("bench");
        for (title, clients, size, count) in LOADS {
            let batch = kind.message("bench", size).repeat(count as usize);
            let round = |_| {
                [broker.address(), proxy.address]
                    .map(|to| rate(kind, to, clients, &batch, count))
                    .into()
            };
            // The first round warms the broker up.
            let rates: Vec<(f64, f64)> = (0..=rounds()).map(round).collect();
            let (direct, through) = rates.into_iter().skip(1).unzip();
            let mut figures = [median(direct), median(through)];
            let result = if clients == 1 {
                figures = figures.map(|rate| 1e6 / rate);
                format!("{:.0} µs more", figures[1] - figures[0])
            } else {
                format!("{:.0} %", 100.0 * figures[1] / figures[0])
            };
            println!(
                "| {name} | {title} | {} | {result} |",
                figures.map(three_digits).join(" | ")
            );
        }
    }
}

/// The messages a second of clients that each send a batch whenever their last one is acknowledged.
fn rate(kind: Broker, address: SocketAddr, clients: usize, batch: &[u8], count: u32) -> f64 {
    let mut clients = Vec::from_iter((0..clients).map(|_| kind.connect(address, "")));
    let start = Instant::now();
    let sent: u32 = std::thread::scope(|scope| {
        let threads = Vec::from_iter(clients.iter_mut().map(|client| {
            scope.spawn(move || {
                let mut sent = 0;
                while start.elapsed() < SPAN {
                    client.publish_batch(batch, count);
                    sent += count;
                }
                sent
            })
        }));
        threads
            .into_iter()
            .map(|thread| thread.join().unwrap())
            .sum()
    });
    f64::from(sent) / start.elapsed().as_secs_f64()
}
