//! Messages of everyday size in front of a real broker: 200 devices, each with one message twice a second.
//!
//! A figure is the CPU of the broker and the proxy together, because a proxy's buffers also decide how much work the
//! broker has. Each proxy has devices of its own, and they take turns within each round.

mod device;
pub(crate) mod links;
mod site;
pub(crate) mod telemetry;
mod websocket;

use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::{Scope, scope, sleep};
use std::time::{Duration, Instant};

use self::device::{Device, Protocol};
use self::site::{Access, INBOX, Site};
use crate::proxies::{EARLIER, NAMES, Proxy};
use crate::table::{median, raise_descriptor_limit, rounds};

const SITES: [(&str, Protocol, Access); 7] = [
    ("MQTT on loopback", Protocol::Mqtt, Access::Loopback),
    ("MQTT", Protocol::Mqtt, Access::Plain),
    ("MQTT with TLS", Protocol::Mqtt, Access::Tls),
    ("MQTT over WebSocket", Protocol::Mqtt, Access::WebSocket),
    ("AMQP 0-9-1", Protocol::Amqp091, Access::Plain),
    ("AMQP 1.0", Protocol::Amqp10, Access::Plain),
    ("MQTT in a large fleet", Protocol::Mqtt, Access::LargeFleet),
];

/// What the devices do with their messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Role {
    Receive,
    Send,
}

/// Measures the rows that contain this text. `KB` lists other sizes, such as `20,50`.
pub(crate) fn print(text: &str) {
    crate::network::create();
    raise_descriptor_limit();
    let mut names = vec![NAMES[0], NAMES[2], NAMES[3]];
    names.extend(std::env::var_os(EARLIER).map(|_| EARLIER));
    println!(
        "| µs for a message | broker alone | {} | ratio | to the broker alone |",
        names.join(" | ")
    );
    println!("| --- |{}", " ---: |".repeat(names.len() + 3));
    for (title, protocol, access) in SITES {
        let usual_sizes = match (protocol, access) {
            // Behind the other proxies, mosquitto's own WebSocket needs too long for larger ones.
            (_, Access::WebSocket) => "10,30",
            (Protocol::Mqtt, Access::Loopback | Access::Plain | Access::LargeFleet) => {
                "3,10,30,100,300"
            }
            _ => "30,100",
        };
        let sizes = std::env::var("KB").unwrap_or(usual_sizes.into());
        let mut site = None;
        for (verb, role) in [("received", Role::Receive), ("sent", Role::Send)] {
            for kilobytes in sizes.split(',') {
                let title = format!("{title}, {verb}, {kilobytes} kB");
                if title.contains(text) {
                    let site = site.get_or_insert_with(|| Site::start(protocol, access));
                    let size = 1_000 * kilobytes.parse::<usize>().unwrap();
                    print_row(&title, &measure(site, &names, role, size));
                }
            }
        }
    }
}

/// Each round has the broker alone, sizegate, HAProxy and nginx, in this order.
fn print_row(title: &str, rounds: &[Vec<f64>]) {
    let of_rounds = |figure: &dyn Fn(&Vec<f64>) -> f64| median(rounds.iter().map(figure).collect());
    let cells =
        (0..rounds[0].len()).map(|column| format!("{:.0}", of_rounds(&|round| round[column])));
    let [alone, haproxy, nginx] =
        [0, 2, 3].map(|column| of_rounds(&|round| round[1] / round[column]));
    println!(
        "| {title} | {} | {:.2} | {alone:.2} |",
        Vec::from_iter(cells).join(" | "),
        haproxy.max(nginx)
    );
}

/// The microseconds for a message in each round: directly, and then through each proxy.
fn measure(site: &Site, names: &[&str], role: Role, size: usize) -> Vec<Vec<f64>> {
    let proxies = Vec::from_iter(names.iter().map(|name| site.start_proxy(name)));
    let mut publisher = site.publisher();
    scope(|threads| {
        let mut fleets: Vec<Fleet<'_>> = Vec::new();
        for proxy in [None].into_iter().chain(proxies.iter().map(Some)) {
            let mut fleet = Fleet {
                site,
                proxy,
                role,
                size,
                topic: format!("fleet-{size}-{}", fleets.len()),
                devices: Vec::new(),
                proxy_cpu: Duration::ZERO,
            };
            (0..DEVICES).for_each(|_| fleet.add_device(threads, &mut publisher));
            fleets.push(fleet);
        }
        let play = |round: usize| {
            let mut costs = vec![0.0; fleets.len()];
            for turn in 0..fleets.len() {
                let began = Instant::now();
                let column = (round + turn) % fleets.len();
                costs[column] =
                    fleets[column].play(&mut publisher).as_secs_f64() * 1e6 / DEVICES as f64;
                sleep((PERIOD / fleets.len() as u32).saturating_sub(began.elapsed()));
            }
            costs
        };
        Vec::from_iter((0..WARM_UP + rounds()).map(play)).split_off(WARM_UP)
    })
}

/// The devices of one proxy. Each has a thread.
struct Fleet<'a> {
    site: &'a Site,
    proxy: Option<&'a Proxy>,
    role: Role,
    size: usize,
    topic: String,
    /// Starts a device's next message, and waits for its end.
    devices: Vec<(Sender<()>, Receiver<()>)>,
    /// The proxy's CPU at the end of the last turn, so that its timers between two turns count too.
    proxy_cpu: Duration,
}

impl<'a> Fleet<'a> {
    fn add_device(&mut self, threads: &'a Scope<'a, '_>, publisher: &mut Device) {
        let Self {
            site,
            proxy,
            role,
            size,
            ..
        } = *self;
        let topic = self.topic.clone();
        let queue = format!("{topic}-{}", self.devices.len());
        if role == Role::Receive && site.protocol != Protocol::Mqtt {
            publisher.bind(&queue, &topic);
        }
        let (start, starts) = channel();
        let (end, ends) = channel();
        threads.spawn(move || {
            let mut device = site.connect(proxy);
            let mut message = vec![0; size];
            match role {
                Role::Receive => device.subscribe(&topic, &queue),
                Role::Send => message = device.prepare(INBOX, size),
            }
            while end.send(()).is_ok() && starts.recv().is_ok() {
                match role {
                    Role::Receive => device.receive(&mut message),
                    Role::Send => device.send(&mut message),
                }
            }
        });
        ends.recv().expect("the device connects");
        self.devices.push((start, ends));
    }

    /// Moves one message of each device, and returns the CPU of the broker and the proxy.
    fn play(&mut self, publisher: &mut Device) -> Duration {
        let broker_cpu = self.site.broker_usage.cpu();
        for (start, _) in &self.devices {
            start.send(()).unwrap();
        }
        if self.role == Role::Receive {
            publisher.broadcast(&self.topic, self.size);
        }
        for (_, ends) in &self.devices {
            ends.recv().expect("no message is lost");
        }
        sleep(SETTLING);
        let earlier = self.proxy_cpu;
        self.proxy_cpu = self.proxy.map_or(Duration::ZERO, Proxy::cpu);
        self.site.broker_usage.cpu() - broker_cpu + self.proxy_cpu - earlier
    }
}

const DEVICES: usize = 200;
const PERIOD: Duration = Duration::from_millis(500);
/// The rounds in which buffers and TCP's windows grow.
const WARM_UP: usize = 4;
/// For the last acknowledgements.
const SETTLING: Duration = Duration::from_millis(20);
