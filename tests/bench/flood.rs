//! One client floods a broker with oversized messages while another one publishes small ones.

use std::time::{Duration, Instant};

use crate::brokers::Broker::{self, Mosquitto, RabbitMq};
use crate::proxies::Proxy;
use crate::table::{median, rounds};

/// The title, the broker and the broker's setting of each row.
#[rustfmt::skip]
const REFUSERS: [(&str, Broker, &str); 5] = [
    ("mosquitto's `message_size_limit`", Mosquitto, "message_size_limit 2097152"),
    ("mosquitto's `max_packet_size`", Mosquitto, "max_packet_size 2097152"),
    ("sizegate in front of mosquitto", Mosquitto, ""),
    ("RabbitMQ's `max_message_size`", RabbitMq, "max_message_size = 2097152"),
    ("sizegate in front of RabbitMQ", RabbitMq, ""),
];

/// The duration of a flood.
const SPAN: Duration = Duration::from_secs(2);

/// Prints the first table of docs/performance.md.
pub(crate) fn print() {
    let round = |_| REFUSERS.map(|(_, kind, setting)| measure(kind, setting));
    let rounds: Vec<_> = (0..rounds()).map(round).collect();
    println!(
        "| who refuses | broker's peak memory | CPU for each message | another client's p99 | sender is cut |"
    );
    println!("| --- | ---: | ---: | ---: | ---: |");
    for (row, (name, ..)) in REFUSERS.iter().enumerate() {
        let of = |column| {
            median(
                rounds
                    .iter()
                    .map(|it: &[[f64; 4]; REFUSERS.len()]| it[row][column])
                    .collect(),
            )
        };
        let [memory, cpu, p99, cut] = std::array::from_fn(of);
        println!("| {name} | {memory:.0} MiB | {cpu:.1} ms | {p99:.2} ms | {cut:.0} % |");
    }
}

/// The columns of a row.
fn measure(kind: Broker, setting: &str) -> [f64; 4] {
    // Two addresses, because sizegate closes a channel on which the same refused message is repeated.
    let large = ["a", "b"].map(|address| kind.message(address, 100_000_000));
    let (broker, _names) = kind.start(setting);
    let proxy = setting
        .is_empty()
        .then(|| Proxy::start("sizegate", broker.address, false));
    let address = proxy.as_ref().unwrap_or(&broker).address;
    let (mut sent, mut cut, mut waits) = (0.0, 0.0, Vec::new());
    let (mut other, small) = (kind.connect(address, "other"), kind.message("small", 64));
    assert!(kind.publish(&mut other, &small), "the broker is not ready");
    let cpu = || {
        proxy
            .iter()
            .chain([&broker])
            .map(Proxy::cpu)
            .sum::<Duration>()
    };
    let before = cpu();
    let end = Instant::now() + SPAN;
    std::thread::scope(|scope| {
        scope.spawn(|| {
            let mut sender = kind.connect(address, "flood");
            for large in large.iter().cycle().take_while(|_| Instant::now() < end) {
                sent += 1.0;
                if !kind.publish(&mut sender, large) {
                    cut += 1.0;
                    sender = kind.connect(address, "flood");
                }
            }
        });
        while Instant::now() < end {
            let start = Instant::now();
            assert!(kind.publish(&mut other, &small), "the other client was cut");
            waits.push(start.elapsed());
            std::thread::sleep(Duration::from_millis(2));
        }
    });
    waits.sort_unstable();
    [
        broker.peak_memory() / f64::from(1 << 20),
        (cpu() - before).as_secs_f64() * 1e3 / sent,
        waits[waits.len() * 99 / 100].as_secs_f64() * 1e3,
        100.0 * cut / sent,
    ]
}
