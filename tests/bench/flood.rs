//! One client floods a broker with oversized messages while another one publishes small ones.

use std::time::{Duration, Instant};

use crate::brokers::Broker::{self, Artemis, Mosquitto, RabbitMq};
use crate::proxies::Proxy;
use crate::table::{median, rounds};

/// Who refuses the large messages.
#[derive(Clone, Copy)]
enum Limit {
    None,
    /// The broker, with this line in its configuration.
    Own(&'static str),
    Sizegate,
}

/// The title, the broker and the limit of each row.
#[rustfmt::skip]
const ROWS: [(&str, Broker, Limit); 7] = [
    ("mosquitto's `message_size_limit`", Mosquitto, Limit::Own("message_size_limit 2097152")),
    ("mosquitto's `max_packet_size`", Mosquitto, Limit::Own("max_packet_size 2097152")),
    ("sizegate in front of mosquitto", Mosquitto, Limit::Sizegate),
    ("RabbitMQ's `max_message_size`", RabbitMq, Limit::Own("max_message_size = 2097152")),
    ("sizegate in front of RabbitMQ", RabbitMq, Limit::Sizegate),
    ("none: Artemis stores the messages", Artemis, Limit::None),
    ("sizegate in front of Artemis", Artemis, Limit::Sizegate),
];

/// The duration of a flood.
const SPAN: Duration = Duration::from_secs(2);

/// The number of small messages before a flood, so that Java has compiled their path.
const WARM_UP: usize = 2_000;

/// Prints the table for a flood in docs/reference/performance.md.
pub(crate) fn print() {
    let round = |_| ROWS.map(|(_, kind, limit)| measure(kind, limit));
    let rounds: Vec<_> = (0..rounds()).map(round).collect();
    println!(
        "| limit | broker's peak memory | CPU for each message | another client's p99 | sender is cut |"
    );
    println!("| --- | ---: | ---: | ---: | ---: |");
    for (row, (name, ..)) in ROWS.iter().enumerate() {
        let of = |column| {
            median(
                rounds
                    .iter()
                    .map(|it: &[[f64; 4]; ROWS.len()]| it[row][column])
                    .collect(),
            )
        };
        let [memory, cpu, p99, cut] = std::array::from_fn(of);
        println!("| {name} | {memory:.0} MiB | {cpu:.1} ms | {p99:.2} ms | {cut:.0} % |");
    }
}

/// The columns of a row.
fn measure(kind: Broker, limit: Limit) -> [f64; 4] {
    // Two addresses, because sizegate closes a channel on which the same refused message is repeated.
    let mut large = ["a", "b"].map(|address| kind.message(address, 100_000_000));
    let broker = kind.start(match limit {
        Limit::Own(setting) => setting,
        Limit::None | Limit::Sizegate => "",
    });
    let proxy =
        matches!(limit, Limit::Sizegate).then(|| Proxy::start("sizegate", broker.address(), false));
    let address = proxy.as_ref().map_or(broker.address(), |it| it.address);
    let (mut sent, mut cut, mut waits) = (0.0, 0.0, Vec::new());
    let (mut other, mut small) = (kind.connect(address, "other"), kind.message("small", 64));
    for _ in 0..WARM_UP {
        assert!(other.publish(&mut small), "the broker is not ready");
    }
    let usage = broker.usage();
    let cpu = || proxy.as_ref().map_or(Duration::ZERO, Proxy::cpu) + usage.cpu();
    let before = cpu();
    let end = Instant::now() + SPAN;
    std::thread::scope(|scope| {
        scope.spawn(|| {
            let mut sender = kind.connect(address, "flood");
            while Instant::now() < end {
                sent += 1.0;
                large.rotate_left(1);
                if !sender.publish(&mut large[0]) {
                    cut += 1.0;
                    sender = kind.connect(address, "flood");
                }
            }
        });
        while Instant::now() < end {
            let start = Instant::now();
            assert!(other.publish(&mut small), "the other client was cut");
            waits.push(start.elapsed());
            std::thread::sleep(Duration::from_millis(2));
        }
    });
    waits.sort_unstable();
    [
        usage.peak_memory() / f64::from(1 << 20),
        (cpu() - before).as_secs_f64() * 1e3 / sent,
        waits[waits.len() * 99 / 100].as_secs_f64() * 1e3,
        100.0 * cut / sent,
    ]
}
