//! One client floods mosquitto with oversized messages while another one publishes small ones.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::process::Command;
use std::time::{Duration, Instant};

use crate::proxies::Proxy;
use crate::table::{median, rounds};
use crate::wire::mqtt::{Connect, Version::V311, sized_publish};

/// Who refuses, and mosquitto's setting for it.
const REFUSERS: [(&str, &str); 3] = [
    (
        "mosquitto's `message_size_limit`",
        "message_size_limit 2097152",
    ),
    ("mosquitto's `max_packet_size`", "max_packet_size 2097152"),
    ("sizegate", ""),
];

/// The duration of a flood.
const SPAN: Duration = Duration::from_secs(2);

/// Prints the first table of docs/performance.md.
pub(crate) fn print() {
    let large = sized_publish(V311, 1, "large", 100_000_000);
    let round = |_| REFUSERS.map(|(_, setting)| measure(setting, &large));
    let rounds: Vec<_> = (0..rounds()).map(round).collect();
    println!(
        "| who refuses | broker's peak memory | CPU for each message | another client's p99 | sender is cut |"
    );
    println!("| --- | ---: | ---: | ---: | ---: |");
    for (row, (name, _)) in REFUSERS.iter().enumerate() {
        let of = |column| {
            median(
                rounds
                    .iter()
                    .map(|it: &[[f64; 4]; 3]| it[row][column])
                    .collect(),
            )
        };
        let [memory, cpu, p99, cut] = std::array::from_fn(of);
        println!("| {name} | {memory:.0} MiB | {cpu:.1} ms | {p99:.2} ms | {cut:.0} % |");
    }
}

/// The columns of a row.
fn measure(setting: &str, large: &[u8]) -> [f64; 4] {
    let broker = Proxy::spawn(|folder, address| {
        let (file, port) = (folder.join("mosquitto.conf"), address.port());
        let text =
            format!("listener {port} 127.0.0.1\nallow_anonymous true\nlog_dest none\n{setting}\n");
        std::fs::write(&file, text).unwrap();
        let mut command = Command::new("/usr/sbin/mosquitto");
        command.arg("-c").arg(file);
        command
    });
    let proxy = setting
        .is_empty()
        .then(|| Proxy::start("sizegate", broker.address, false));
    let address = proxy.as_ref().unwrap_or(&broker).address;
    let (mut sent, mut cut, mut waits) = (0.0, 0.0, Vec::new());
    let end = Instant::now() + SPAN;
    std::thread::scope(|scope| {
        scope.spawn(|| {
            let mut sender = connect(address, "flood");
            while Instant::now() < end {
                sent += 1.0;
                if !publish(&mut sender, large) {
                    cut += 1.0;
                    sender = connect(address, "flood");
                }
            }
        });
        let (mut other, small) = (
            connect(address, "other"),
            sized_publish(V311, 1, "small", 64),
        );
        while Instant::now() < end {
            let start = Instant::now();
            assert!(publish(&mut other, &small), "the other client was cut");
            waits.push(start.elapsed());
            std::thread::sleep(Duration::from_millis(2));
        }
    });
    waits.sort_unstable();
    let cpu: Duration = proxy.iter().chain([&broker]).map(Proxy::cpu).sum();
    [
        broker.peak_memory() / f64::from(1 << 20),
        cpu.as_secs_f64() * 1e3 / sent,
        waits[waits.len() * 99 / 100].as_secs_f64() * 1e3,
        100.0 * cut / sent,
    ]
}

fn connect(address: SocketAddr, id: &str) -> TcpStream {
    let mut client = TcpStream::connect(address).unwrap();
    client.set_nodelay(true).unwrap();
    client.write_all(&Connect::new(V311, id).encode()).unwrap();
    client.read_exact(&mut [0; 4]).unwrap();
    client
}

/// Whether the message was acknowledged.
fn publish(client: &mut TcpStream, message: &[u8]) -> bool {
    client.write_all(message).is_ok() && client.read_exact(&mut [0; 4]).is_ok()
}
