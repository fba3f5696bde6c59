//! The table of tests/bench/README.md: the proxies take turns at each row, and each round begins with the next one.

use std::num::NonZeroU64;
use std::sync::Arc;
use std::time::Duration;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use rustix::thread::{CpuSet, sched_getaffinity, sched_setaffinity, set_current_timer_slack};
use wire::mqtt::Version::V311;

use crate::cost::{Cost, Stopwatch};
use crate::load::{Load, Pattern};
use crate::proxies::{BARE, DISCARDING, EARLIER, NAMES, Proxy};
use crate::sink::Sink;
use crate::traffic::{Kind, Traffic};

/// The number of measurements with each proxy. The result is their median.
pub(crate) fn rounds() -> usize {
    std::env::var("ROUNDS").map_or(15, |it| it.parse().unwrap())
}

/// The duration of a measurement.
const SPAN: Duration = Duration::from_millis(400);

/// What a row contains.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Figure {
    /// Processor time of the proxy for each message, in µs.
    Message,
    /// Processor time of the proxy for each GB, in seconds.
    Gigabyte,
    /// The median time of a round trip, in µs.
    RoundTrip,
    /// Memory of the proxy for each connection, in bytes.
    Connection,
}

struct Row {
    title: &'static str,
    kind: Kind,
    size: usize,
    pattern: Pattern,
    figure: Figure,
}

const fn row(
    title: &'static str,
    kind: Kind,
    size: usize,
    pattern: Pattern,
    figure: Figure,
) -> Row {
    Row {
        title,
        kind,
        size,
        pattern,
        figure,
    }
}

const QOS_0: Kind = Kind::Mqtt(V311, 0);
const QOS_1: Kind = Kind::Mqtt(V311, 1);
const ONE: Pattern = Pattern::Flood(1, 1);
const MANY: Pattern = Pattern::Flood(1, 100);

/// Clients use TLS in the rows whose titles begin with this.
const TLS: &str = "TLS from clients: ";

#[rustfmt::skip]
const ROWS: &[Row] = &[
    row("refused MQTT, 100 MB, s/GB", QOS_0, 100_000_000, Pattern::Refused, Figure::Gigabyte),
    row("refused AMQP 1.0, 100 MB, s/GB", Kind::Amqp10(true), 100_000_000, Pattern::Refused, Figure::Gigabyte),
    row("refused AMQP 0-9-1, 100 MB, s/GB", Kind::Amqp091, 100_000_000, Pattern::Refused, Figure::Gigabyte),
    row("the same on a new connection, s/GB", Kind::Amqp091, 100_000_000, Pattern::RefusedConnections, Figure::Gigabyte),
    row("MQTT, 1 MiB, s/GB", QOS_0, 1 << 20, ONE, Figure::Gigabyte),
    row("the same in 8 streams, s/GB", QOS_0, 1 << 20, Pattern::Flood(8, 1), Figure::Gigabyte),
    row("MQTT, 1 MiB to a subscriber, s/GB", QOS_0, 1 << 20, Pattern::Deliver(1), Figure::Gigabyte),
    row("the same to 8 subscribers, s/GB", QOS_0, 1 << 20, Pattern::Deliver(8), Figure::Gigabyte),
    row("AMQP 1.0, 1 MiB in frames of 64 KiB, s/GB", Kind::Amqp10(false), 1 << 20, ONE, Figure::Gigabyte),
    row("AMQP 0-9-1, 1 MiB in frames of 64 KiB, s/GB", Kind::Amqp091, 1 << 20, ONE, Figure::Gigabyte),
    row("MQTT, 64 bytes, one a write, µs", QOS_0, 64, ONE, Figure::Message),
    row("the same, 20,000 a second over 50 connections, µs", QOS_0, 64, Pattern::Paced, Figure::Message),
    row("the same, 100 a write, µs", QOS_0, 64, MANY, Figure::Message),
    row("the same over 50 connections, µs", QOS_0, 64, Pattern::Flood(50, 100), Figure::Message),
    row("MQTT QoS 1, 1 KiB, a round trip, µs", QOS_1, 1 << 10, Pattern::RoundTrips, Figure::Message),
    row("the duration of that round trip, µs", QOS_1, 1 << 10, Pattern::RoundTrips, Figure::RoundTrip),
    row("AMQP 1.0, 100 bytes, one a write, µs", Kind::Amqp10(true), 100, ONE, Figure::Message),
    row("the same, 100 a write, µs", Kind::Amqp10(true), 100, MANY, Figure::Message),
    row("AMQP 0-9-1, 100 bytes with confirms, one a write, µs", Kind::Amqp091, 100, ONE, Figure::Message),
    row("the same, 100 a write, µs", Kind::Amqp091, 100, MANY, Figure::Message),
    row("1 KiB to each of 1,000 subscribers, µs", QOS_0, 1 << 10, Pattern::Deliver(1_000), Figure::Message),
    row("the same to 9,000 subscribers, µs", QOS_0, 1 << 10, Pattern::Deliver(9_000), Figure::Message),
    row("a connection with one message, µs", QOS_1, 64, Pattern::Connections, Figure::Message),
    row("a connection with one message of 1 MB, µs", QOS_1, 1_000_000, Pattern::Connections, Figure::Message),
    row("TLS from clients: MQTT, 1 MiB, s/GB", QOS_0, 1 << 20, ONE, Figure::Gigabyte),
    row("TLS from clients: 64 bytes, 100 a write, µs", QOS_0, 64, MANY, Figure::Message),
    row("TLS from clients: QoS 1, 1 KiB, a round trip, µs", QOS_1, 1 << 10, Pattern::RoundTrips, Figure::Message),
    row("an idle MQTT connection, bytes", QOS_1, 1 << 10, Pattern::Idle(5_000), Figure::Connection),
    row("an idle AMQP 1.0 connection with a link, bytes", Kind::Amqp10(false), 1 << 10, Pattern::Idle(5_000), Figure::Connection),
    row("an idle AMQP 0-9-1 connection with a channel, bytes", Kind::Amqp091, 1 << 10, Pattern::Idle(5_000), Figure::Connection),
];

/// Measures the rows that contain this text.
pub(crate) fn print(text: &str) {
    crate::network::create();
    let earlier = std::env::var_os(EARLIER).map(|_| EARLIER);
    raise_descriptor_limit();
    println!(
        "| CPU of the proxy | {} | floor | ratio | whole path |",
        NAMES.join(" | ")
    );
    println!("| --- |{}", " ---: |".repeat(NAMES.len() + 3));
    for row in ROWS.iter().filter(|row| row.title.contains(text)) {
        let is_small = matches!(row.figure, Figure::Message | Figure::RoundTrip);
        let (mut names, floor) = match row.pattern {
            pattern if pattern.is_refused() => (vec![NAMES[0], DISCARDING], DISCARDING),
            _ if is_small && !row.title.starts_with(TLS) => ([&NAMES[..], &[BARE]].concat(), BARE),
            _ => (NAMES.to_vec(), BARE),
        };
        names.extend(earlier);
        // A new thread, because the processors and the network are chosen for each thread.
        let once =
            |name: &&str| std::thread::scope(|it| it.spawn(|| measure(row, name)).join().unwrap());
        let play = |round: usize| {
            let mut order = names.clone();
            order.rotate_left(round % names.len());
            let mut costs: Vec<Cost> = order.iter().map(once).collect();
            costs.rotate_right(round % names.len());
            costs
        };
        let rounds: Vec<Vec<Cost>> = (0..rounds()).map(play).collect();
        let cell = |name| match names.iter().position(|it| *it == name) {
            Some(at) => format!(
                " {} |",
                three_digits(median(rounds.iter().map(|it| it[at].own).collect()))
            ),
            None => " |".to_owned(),
        };
        let cells: String = NAMES.into_iter().chain([floor]).map(cell).collect();
        let peers = (1..names.len()).filter(|&at| ![BARE, EARLIER].contains(&names[at]));
        let to_peers = ratios(&rounds, &Vec::from_iter(peers));
        let to_earlier = earlier.map(|_| ratios(&rounds, &[names.len() - 1]));
        println!(
            "| {} |{cells}{to_peers}{}",
            row.title,
            to_earlier.unwrap_or_default()
        );
    }
}

/// Two cells with sizegate's ratio to the cheapest of these columns: by its own cost, and by that of the whole path.
fn ratios(rounds: &[Vec<Cost>], columns: &[usize]) -> String {
    let parts: [fn(&Cost) -> Option<f64>; 2] = [|cost| Some(cost.own), |cost| cost.whole_path];
    let cells = parts.map(|part| {
        // Only measurements of the same round are compared, because the machine's speed drifts.
        let ratio = |&at: &usize| {
            let each = rounds.iter().map(|it| Some(part(&it[0])? / part(&it[at])?));
            each.collect::<Option<_>>().map(median)
        };
        let largest = columns.iter().filter_map(ratio).reduce(f64::max);
        largest.map_or(" |".to_owned(), |ratio| format!(" {ratio:.2} |"))
    });
    cells.concat()
}

/// Measures a row once with one proxy.
fn measure(row: &Row, name: &str) -> Cost {
    let [for_proxy, for_load] = processors(row.pattern);
    sched_setaffinity(None, &for_load).unwrap();
    // Otherwise, each pause of a paced load would take 50 µs longer.
    set_current_timer_slack(NonZeroU64::new(1)).unwrap();
    let mut traffic = Traffic::new(row.kind, row.size);
    // From seconds for each message to the row's unit.
    let unit = match row.figure {
        Figure::Gigabyte => 1e9 / traffic.message.len() as f64,
        _ => 1e6,
    };
    if let Pattern::Deliver(subscribers) = row.pattern {
        return crate::deliver::measure(name, &traffic, subscribers, SPAN).times(unit);
    }
    if name == DISCARDING {
        traffic.greeting.clear();
    }
    let is_refused = row.pattern.is_refused();
    let arriving = |sent| if is_refused { 0 } else { sent };
    // Refused messages never reach the sink, so a small sample is enough.
    let sink = Sink::start(&Arc::new(Traffic::new(row.kind, row.size.min(1 << 20))));
    sched_setaffinity(None, &for_proxy).unwrap();
    let proxy = Proxy::start(name, sink.address, row.title.starts_with(TLS));
    sched_setaffinity(None, &for_load).unwrap();
    crate::network::become_client();
    let load = Load {
        pattern: row.pattern,
        traffic: &traffic,
        proxy: proxy.address,
        tls: proxy.tls.clone(),
    };
    let memory = proxy.memory();
    let mut clients = load.connect();
    let (warm_up, _) = load.run(&mut clients, SPAN / 5);
    sink.expect(arriving(warm_up));
    if let Pattern::Idle(connections) = row.pattern {
        return Cost::only((proxy.memory() - memory) / connections as f64);
    }
    let stopwatch = Stopwatch::start(&proxy);
    let (messages, mut round_trips) = load.run(&mut clients, SPAN);
    sink.expect(arriving(warm_up + messages));
    if row.figure == Figure::RoundTrip {
        round_trips.sort_unstable();
        return Cost::only(round_trips[round_trips.len() / 2].as_secs_f64() * unit);
    }
    stopwatch.stop().times(unit / messages as f64)
}

/// The processors of the proxy and of the load.
///
/// Both use the same one where each waits for the other: the scheduler's choice would be measured
/// otherwise. A flood comes from others, because it would be read in large pieces
/// otherwise.
pub(crate) fn processors(pattern: Pattern) -> [CpuSet; 2] {
    let all = sched_getaffinity(None).unwrap();
    let (mut one, mut others) = (CpuSet::new(), all);
    let first = (0..CpuSet::MAX_CPU).find(|&cpu| all.is_set(cpu)).unwrap();
    one.set(first);
    others.unset(first);
    match pattern {
        Pattern::Paced | Pattern::RoundTrips | Pattern::Connections | Pattern::Deliver(_) => {
            [one; 2]
        }
        Pattern::Flood(..) | Pattern::Refused | Pattern::RefusedConnections
            if others.count() > 0 =>
        {
            [one, others]
        }
        _ => [all; 2],
    }
}

pub(crate) fn raise_descriptor_limit() {
    let maximum = getrlimit(Resource::Nofile).maximum;
    let current = maximum;
    setrlimit(Resource::Nofile, Rlimit { current, maximum }).unwrap();
}

pub(crate) fn median(mut figures: Vec<f64>) -> f64 {
    figures.sort_by(f64::total_cmp);
    figures[figures.len() / 2]
}

pub(crate) fn three_digits(figure: f64) -> String {
    let digits = (2.0 - figure.log10().floor()).clamp(0.0, 9.0) as usize;
    format!("{figure:.digits$}")
}
