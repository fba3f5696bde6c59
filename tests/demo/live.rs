//! `--live`: a small site that keeps running, for a look at the page and at `sizegate top`.
//!
//! Devices speak MQTT, and services speak AMQP 0-9-1. Some send all the time, some come and go, and a few
//! exceed their limits.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::ops::Range;
use std::thread;
use std::time::{Duration, Instant};

use support::amqp091::publish;
use support::mqtt::{self, Connect, Version};

use crate::{Done, amqp091, start_sidecar};

/// Runs the site until a signal stops sizegate.
pub(crate) fn run(mqtt_broker: SocketAddr) -> Done<()> {
    let amqp_broker = amqp091::start_broker()?;
    let sidecar = start_sidecar(&format!(
        "sizegate --live=127.0.0.1:0 --admin=off --linger=0s --advertise-mqtt --max-message-size=256Ki \
         --limit=user:camera=1Mi --limit=vhost:media=2MB --limit=user:billing=512Ki \
         --listen=127.0.0.1:0 --upstream={mqtt_broker} --listen=127.0.0.1:0 --upstream={amqp_broker}"
    ))?;
    let (&[for_mqtt, for_amqp], Some(page)) = (&sidecar.listen[..], sidecar.live) else {
        return Err("sizegate has two listeners and a page".into());
    };
    for role in &ROLES {
        let listener = match role.protocol {
            Protocol::Mqtt | Protocol::MqttWithEcho => for_mqtt,
            Protocol::Amqp { .. } => for_amqp,
        };
        for number in 1..=role.clients {
            thread::spawn(move || role.play(listener, number));
        }
    }
    println!("A small site is running. Its timeline gains a bar each minute. Ctrl+C stops it.\n");
    println!("  In a browser:         http://{page}/");
    if cfg!(target_os = "linux") {
        println!("  In another terminal:  cargo run -- top {for_mqtt}");
    }
    sidecar.run()?;
    Ok(())
}

/// Clients that behave alike. In a name or an address, `#` stands for the client's number.
struct Role {
    protocol: Protocol,
    user: &'static str,
    name: &'static str,
    clients: u32,
    address: &'static str,
    sizes: Range<u32>,
    /// The time between two messages of a client.
    pause_ms: u64,
    /// The seconds of each cycle in which the clients are connected.
    active: Range<u64>,
    cycle_seconds: u64,
}

enum Protocol {
    Mqtt,
    /// The client also receives its messages.
    MqttWithEcho,
    Amqp {
        vhost: &'static str,
    },
}

impl Role {
    fn play(&self, listener: SocketAddr, number: u32) {
        let start = Instant::now();
        let numbered = |text: &str| text.replace('#', &format!("{number:02}"));
        let (name, address) = (numbered(self.name), numbered(self.address));
        let mut connection = None;
        let mut random = number;
        loop {
            let second = start.elapsed().as_secs() % self.cycle_seconds;
            if !self.active.contains(&second) {
                connection = None;
                thread::sleep(Duration::from_secs(1));
                continue;
            }
            // A linear congruential generator varies the sizes enough.
            random = random.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
            let size = self.sizes.start + (random >> 8) % (self.sizes.end - self.sizes.start);
            // After an error, the client connects again for its next message.
            connection = connection
                .map_or_else(|| self.connect(listener, &name), Ok)
                .and_then(|stream| self.send(stream, &address, size))
                .ok();
            thread::sleep(Duration::from_millis(self.pause_ms));
        }
    }

    fn connect(&self, listener: SocketAddr, name: &str) -> io::Result<TcpStream> {
        if let Protocol::Amqp { vhost } = self.protocol {
            return amqp091::connect(listener, self.user, name, vhost);
        }
        let mut stream = TcpStream::connect(listener)?;
        let connect = Connect {
            user: Some(self.user),
            password: Some("demo"),
            ..Connect::new(Version::V5, name)
        };
        stream.write_all(&connect.encode())?;
        skip_packet(&mut stream)?;
        if matches!(self.protocol, Protocol::MqttWithEcho) {
            stream.write_all(&mqtt::subscribe(Version::V5, self.address))?;
            skip_packet(&mut stream)?;
        }
        Ok(stream)
    }

    /// Sends a message, and waits for its answer.
    fn send(&self, mut stream: TcpStream, address: &str, size: u32) -> io::Result<TcpStream> {
        let payload = vec![0; size as usize];
        if let Protocol::Amqp { .. } = self.protocol {
            stream.write_all(&publish(address, &payload, amqp091::FRAME_MAX as usize))?;
            amqp091::read_frame(&mut stream)?;
            return Ok(stream);
        }
        stream.write_all(&mqtt::publish(Version::V5, 1, 1, address, &payload))?;
        skip_packet(&mut stream)?;
        if matches!(self.protocol, Protocol::MqttWithEcho) {
            skip_packet(&mut stream)?;
            stream.write_all(&mqtt::ack(mqtt::PUBACK, 1))?;
        }
        Ok(stream)
    }
}

/// Reads one MQTT packet.
fn skip_packet(stream: &mut TcpStream) -> io::Result<()> {
    let mut byte = [0];
    stream.read_exact(&mut byte)?;
    let mut remaining_length = 0;
    for shift in [0, 7, 14, 21] {
        stream.read_exact(&mut byte)?;
        remaining_length |= usize::from(byte[0] & 0x7F) << shift;
        if byte[0] < 0x80 {
            break;
        }
    }
    stream.read_exact(&mut vec![0; remaining_length])
}

const SHOP: Protocol = Protocol::Amqp { vhost: "shop" };
const MEDIA: Protocol = Protocol::Amqp { vhost: "media" };

#[rustfmt::skip]
static ROLES: [Role; 9] = [
    Role { protocol: Protocol::Mqtt, user: "sensor", name: "sensor-07#", clients: 24, address: "site/room#/climate",
        sizes: 60..900, pause_ms: 2000, active: 0..1, cycle_seconds: 1 },
    Role { protocol: Protocol::Mqtt, user: "camera", name: "camera-#", clients: 4, address: "site/gate#/image",
        sizes: 40_000..450_000, pause_ms: 3000, active: 0..1, cycle_seconds: 1 },
    Role { protocol: Protocol::MqttWithEcho, user: "dashboard", name: "lobby-screen", clients: 1, address: "site/summary",
        sizes: 4000..30_000, pause_ms: 1000, active: 0..1, cycle_seconds: 1 },
    Role { protocol: SHOP, user: "orders", name: "api-#", clients: 2, address: "orders.created",
        sizes: 1000..24_000, pause_ms: 400, active: 0..1, cycle_seconds: 1 },
    Role { protocol: SHOP, user: "billing", name: "invoices", clients: 1, address: "invoices.pdf",
        sizes: 50_000..280_000, pause_ms: 7000, active: 0..1, cycle_seconds: 1 },
    // It comes close to its limit.
    Role { protocol: MEDIA, user: "uploader", name: "web", clients: 1, address: "uploads",
        sizes: 1_610_000..1_780_000, pause_ms: 9000, active: 0..200, cycle_seconds: 270 },
    // It loads the broker for a while, and leaves.
    Role { protocol: SHOP, user: "search", name: "reindex", clients: 1, address: "search.index",
        sizes: 20_000..70_000, pause_ms: 40, active: 100..250, cycle_seconds: 780 },
    // These two exceed the default limit.
    Role { protocol: SHOP, user: "orders", name: "export", clients: 1, address: "orders.exported",
        sizes: 270_000..300_000, pause_ms: 2000, active: 0..12, cycle_seconds: 420 },
    Role { protocol: Protocol::Mqtt, user: "sensor", name: "sensor-0777", clients: 1, address: "site/roof/crash-dump",
        sizes: 400_000..420_000, pause_ms: 10_000, active: 0..8, cycle_seconds: 1080 },
];
