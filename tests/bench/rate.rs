//! Ten connections that send as fast as they can under one rate.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::process::Command;
use std::time::{Duration, Instant};

use wire::mqtt::{Connect, Version::V311, sized_publish};

use crate::proxies::{Proxy, program};

/// In bytes a second.
const RATE: u32 = 10_000_000;
/// The time for the burst, and then for the measurement.
const SPAN: Duration = Duration::from_secs(3);

/// Prints the measured rate and the shares of the connections.
pub(crate) fn measure() {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let proxy = Proxy::spawn(|_, address| {
        let mut command = Command::new(program());
        command.arg(format!("--listen={address}"));
        command.arg(format!("--upstream={}", listener.local_addr().unwrap()));
        command.arg(format!("--rate=peer:127.0.0.1={RATE}/s"));
        command.args(["--admin=off", "--log-level=error", "--threads=2"]);
        command
    });
    let start = Instant::now() + SPAN;
    let readers = [(); 10].map(|()| {
        let mut client = TcpStream::connect(proxy.address).unwrap();
        client.write_all(&Connect::new(V311, "").encode()).unwrap();
        let (mut broker, _) = listener.accept().unwrap();
        broker.write_all(V311.connack()).unwrap();
        let batch = sized_publish(V311, 0, "t", 2_000).repeat(50);
        std::thread::spawn(move || while client.write_all(&batch).is_ok() {});
        std::thread::spawn(move || {
            let (mut room, mut bytes) = (vec![0; 1 << 16], 0);
            while Instant::now() < start + SPAN {
                let read = broker.read(&mut room).unwrap();
                bytes += if Instant::now() > start { read } else { 0 };
            }
            100.0 * bytes as f64 / SPAN.as_secs_f64() / f64::from(RATE)
        })
    });
    let mut shares = readers.map(|reader| reader.join().unwrap());
    shares.sort_by(f64::total_cmp);
    let (sum, [least, .., most]) = (shares.iter().sum::<f64>(), shares);
    println!("{sum:.1} % of the rate; each connection {least:.1} to {most:.1} %");
}
