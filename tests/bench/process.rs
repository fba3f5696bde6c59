//! The instructions of a whole proxy in user space, for a round trip, also in a fleet, and for a connection.
//!
//! Each case runs twice, and the difference is the cost of the further repetitions. `PROFILES` names a folder for
//! callgrind's files.
//!
//! sizegate looks closer at the first 128 messages of a connection in each second. So a run that the machine holds up
//! costs more: with 100 round trips a second, a fifth more in AMQP 1.0. Such a run is repeated.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use wire::mqtt::{Connect, DISCONNECT, Version::V311, sized_publish};

use crate::ceilings::{Ceilings, collected};
use crate::load::{Load, Pattern};
use crate::proxies::{BARE, EARLIER, Proxy, QUIET, certificate, command};
use crate::sink::Sink;
use crate::table::raise_descriptor_limit;
use crate::traffic::{Kind, Traffic};
use crate::turns::{CLIENTS, Fleet};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Case {
    /// A message of 1 KiB and its acknowledgement.
    RoundTrip(Kind),
    TlsRoundTrip,
    /// An MQTT round trip, after other clients have filled the tables of `top`.
    FullTables,
    /// A round trip of each client in turn, from the 6th to the 15th if there are many.
    Turns(Fleet),
    /// CONNECT, CONNACK and DISCONNECT.
    Connection,
    LoggedConnection,
}

const MQTT: Kind = Kind::Mqtt(V311, 1);
const CASES: [(&str, Case); 13] = [
    ("round-trip-mqtt", Case::RoundTrip(MQTT)),
    ("round-trip-amqp-0-9-1", Case::RoundTrip(Kind::Amqp091)),
    ("round-trip-amqp-1.0", Case::RoundTrip(Kind::Amqp10(false))),
    ("round-trip-tls", Case::TlsRoundTrip),
    ("round-trip-full-tables", Case::FullTables),
    ("fleet-mqtt", Case::Turns(Fleet::Sharing(MQTT))),
    ("fleet-mqtt-own-users", Case::Turns(Fleet::Separate)),
    (
        "fleet-amqp-0-9-1",
        Case::Turns(Fleet::Sharing(Kind::Amqp091)),
    ),
    (
        "fleet-amqp-1.0",
        Case::Turns(Fleet::Sharing(Kind::Amqp10(false))),
    ),
    ("delivery", Case::Turns(Fleet::Subscribers(1))),
    ("broadcast", Case::Turns(Fleet::Subscribers(CLIENTS))),
    ("connection", Case::Connection),
    ("connection-logged", Case::LoggedConnection),
];

/// The number of turns and of samples depends a little on timing, and the C library differs between systems.
pub(crate) const CEILINGS: Ceilings = Ceilings {
    file: concat!(env!("CARGO_MANIFEST_DIR"), "/process-ceilings.txt"),
    tolerance: 1.1,
};

/// The counts of sizegate, for the cases whose titles contain this text.
pub(crate) fn counts(text: &str) -> Vec<(&'static str, f64)> {
    let cases = CASES.into_iter().filter(|(title, _)| title.contains(text));
    Vec::from_iter(cases.map(|(title, case)| (title, count("sizegate", title, case))))
}

/// Prints the counts beside those of the peers, which write no log.
pub(crate) fn print_beside_peers() {
    let mut names = vec!["sizegate", "HAProxy", "nginx", BARE];
    names.extend(std::env::var_os(EARLIER).map(|_| EARLIER));
    println!(
        "| instructions | {} |\n| --- |{}",
        names.join(" | "),
        " ---: |".repeat(names.len())
    );
    for (title, case) in CASES {
        let cell = |&name| match (case, name) {
            (Case::LoggedConnection | Case::FullTables, "HAProxy" | "nginx" | BARE)
            | (Case::TlsRoundTrip, BARE) => String::new(),
            _ => format!("{:.0}", count(name, title, case)),
        };
        println!(
            "| {title} | {} |",
            Vec::from_iter(names.iter().map(cell)).join(" | ")
        );
    }
}

fn count(name: &str, title: &str, case: Case) -> f64 {
    let [fewer, more] = match case {
        Case::RoundTrip(_) | Case::TlsRoundTrip | Case::FullTables => [1_000, 5_000],
        Case::Turns(_) => [5 * CLIENTS, 15 * CLIENTS],
        Case::Connection | Case::LoggedConnection => [500, 1_500],
    };
    let run = |repetitions| {
        let temporary = tempfile::tempdir().unwrap();
        let folder = std::env::var_os("PROFILES").map_or(temporary.path().into(), PathBuf::from);
        let profile = folder.join(format!("{name}.{title}.{repetitions}"));
        let mut runs = std::iter::repeat_with(|| run(name, case, repetitions, &profile));
        let quick = runs.by_ref().take(MAX_RUNS - 1).find(|run| !run.is_held_up);
        quick.or_else(|| runs.next()).unwrap().instructions
    };
    (run(more) - run(fewer)) / f64::from(more - fewer)
}

fn run(name: &str, case: Case, repetitions: u32, profile: &Path) -> Run {
    // The proxy inherits it, and cannot raise it under valgrind.
    raise_descriptor_limit();
    let log = tempfile::NamedTempFile::new().unwrap();
    let (mut tls, mut is_held_up) = (None, false);
    let mut start = |broker| {
        Proxy::spawn(|folder, address| {
            tls = (case == Case::TlsRoundTrip).then(|| certificate(folder));
            let proxy = command(name, folder, address, broker, tls.is_some());
            let mut valgrind = Command::new("valgrind");
            valgrind.args([
                "--tool=callgrind",
                &format!("--toggle-collect=<*{BY_THE_CLOCK}::<*>"),
                "--collect-atstart=yes",
                &format!("--callgrind-out-file={}", profile.display()),
            ]);
            valgrind.arg(format!("--log-file={}", log.path().display()));
            valgrind.arg(proxy.get_program()).stderr(Stdio::null());
            valgrind.args(
                proxy
                    .get_args()
                    .filter(|&flag| case != Case::LoggedConnection || flag != QUIET),
            );
            // The checks of the broker's port go by the clock too.
            if ["sizegate", EARLIER].contains(&name) {
                valgrind.arg("--on-broker-down=wait");
            }
            valgrind
        })
    };
    if let Case::Connection | Case::LoggedConnection = case {
        let broker = TcpListener::bind("127.0.0.1:0").unwrap();
        let proxy = start(broker.local_addr().unwrap());
        (0..repetitions).for_each(|_| connect_and_leave(proxy.address, &broker));
        proxy.stop();
    } else if let Case::Turns(fleet) = case {
        let broker = TcpListener::bind("127.0.0.1:0").unwrap();
        let proxy = start(broker.local_addr().unwrap());
        fleet.play(proxy.address, &broker, repetitions);
        proxy.stop();
    } else {
        let kind = if let Case::RoundTrip(kind) = case {
            kind
        } else {
            MQTT
        };
        let traffic = Arc::new(Traffic::new(kind, 1 << 10));
        let sink = Sink::start(&traffic);
        let proxy = start(sink.address);
        if case == Case::FullTables {
            fill_tables(proxy.address);
        }
        let load = Load {
            pattern: Pattern::RoundTrips,
            traffic: &traffic,
            proxy: proxy.address,
            tls,
        };
        for mut client in load.connect() {
            let began = Instant::now();
            (0..repetitions).for_each(|_| _ = client.send(0));
            is_held_up = began.elapsed() > MAX_ROUND_TRIP * repetitions;
        }
        proxy.stop();
    }

    // A compiler may change how it writes names, and callgrind ignores a pattern that matches nothing.
    let profile = std::fs::read_to_string(profile).unwrap();
    let is_counted = |line: &&str| line.contains("Traffic") && line.contains("::begin_second");
    assert_eq!(profile.lines().find(is_counted), None, "renew BY_THE_CLOCK");
    Run {
        instructions: collected(&std::fs::read_to_string(log).unwrap()),
        is_held_up,
    }
}

struct Run {
    /// From the start of a proxy to its end.
    instructions: f64,
    is_held_up: bool,
}

/// This work goes by the clock, so a slow run would charge each repetition with more instructions.
const BY_THE_CLOCK: &str = "Traffic>::begin_second";
/// On average. At this pace, the closer look adds less than 5 %.
const MAX_ROUND_TRIP: Duration = Duration::from_millis(1);
/// The last run counts, however slow it was.
const MAX_RUNS: usize = 4;

/// Lets more users send to more topics than the tables can list.
fn fill_tables(proxy: SocketAddr) {
    for number in 0..600 {
        let name = format!("tenant{number}");
        let mut client = TcpStream::connect(proxy).unwrap();
        let connect = Connect {
            user: Some(&name),
            ..Connect::new(V311, &name)
        };
        for packet in [connect.encode(), sized_publish(V311, 1, &name, 1_500)] {
            client.write_all(&packet).unwrap();
            client.read_exact(&mut [0; 4]).unwrap();
        }
    }
}

/// Plays both peers of a connection. Each step waits for the last, so that the number of turns does not depend on timing.
fn connect_and_leave(proxy: SocketAddr, broker: &TcpListener) {
    let mut connect = Connect::new(V311, "device").encode();
    let mut client = TcpStream::connect(proxy).unwrap();
    client.write_all(&connect).unwrap();
    // The peers also pass on the empty connection that has shown that they listen.
    let mut connections = broker.incoming().map(Result::unwrap);
    let mut broker = connections
        .find(|mut socket: &TcpStream| socket.read_exact(&mut connect).is_ok())
        .unwrap();
    broker.write_all(V311.connack()).unwrap();
    client.read_exact(&mut [0; 4]).unwrap();
    client.write_all(&DISCONNECT).unwrap();
    broker.read_exact(&mut [0; DISCONNECT.len()]).unwrap();
    drop(client);
    // Some peers end with a reset.
    _ = broker.read(&mut [0]);
}
