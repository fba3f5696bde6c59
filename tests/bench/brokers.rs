//! Real brokers with or without a limit of their own, and a publisher for each.

use std::fs;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::Command;

use wire::amqp091::{self, Frame};
use wire::mqtt::{Connect, Version::V311, sized_publish};

use crate::proxies::Proxy;

/// A broker. RabbitMQ's clients use AMQP 0-9-1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Broker {
    Mosquitto,
    RabbitMq,
}

impl Broker {
    /// Starts the broker with a line of configuration. Also returns RabbitMQ's name service.
    pub(crate) fn start(self, setting: &str) -> (Proxy, Option<Proxy>) {
        if self == Self::Mosquitto {
            return (
                Proxy::spawn(|folder, address| mosquitto(folder, address, setting)),
                None,
            );
        }
        let names = Proxy::spawn(|_, address| {
            let mut command = Command::new("/usr/bin/epmd");
            command.args([
                "-address",
                "127.0.0.1",
                "-port",
                &address.port().to_string(),
            ]);
            command
        });
        let broker =
            Proxy::spawn(|folder, address| rabbitmq(folder, address, setting, names.address));
        (broker, Some(names))
    }

    /// A client that is ready to publish.
    pub(crate) fn connect(self, address: SocketAddr, id: &str) -> TcpStream {
        let mut client = TcpStream::connect(address).unwrap();
        client.set_nodelay(true).unwrap();
        if self == Self::Mosquitto {
            client.write_all(&Connect::new(V311, id).encode()).unwrap();
            client.read_exact(&mut [0; 4]).unwrap();
            return client;
        }
        for request in [
            amqp091::HEADER.to_vec(),
            amqp091::start_ok("guest", "guest", id),
            [amqp091::tune_ok(FRAME_MAX), amqp091::open("/")].concat(),
            amqp091::open_channel(),
        ] {
            client.write_all(&request).unwrap();
            Frame::read(&mut client);
        }
        Frame::expect(&mut client, CONFIRM_SELECT_OK);
        client
    }

    /// A message that needs an acknowledgement.
    pub(crate) fn message(self, address: &str, size: usize) -> Vec<u8> {
        match self {
            Self::Mosquitto => sized_publish(V311, 1, address, size),
            Self::RabbitMq => amqp091::publish(address, &vec![b'm'; size], FRAME_MAX as usize),
        }
    }

    /// Sends a message and waits for the answer; `false` if the connection or the channel was closed.
    pub(crate) fn publish(self, client: &mut TcpStream, message: &[u8]) -> bool {
        client.write_all(message).is_ok()
            && match self {
                Self::Mosquitto => client.read_exact(&mut [0; 4]).is_ok(),
                Self::RabbitMq => Frame::read(client).payload.starts_with(CLASS_BASIC),
            }
    }
}

fn mosquitto(folder: &Path, address: SocketAddr, setting: &str) -> Command {
    let (file, port) = (folder.join("mosquitto.conf"), address.port());
    let text =
        format!("listener {port} 127.0.0.1\nallow_anonymous true\nlog_dest none\n{setting}\n");
    fs::write(&file, text).unwrap();
    let mut command = Command::new("/usr/sbin/mosquitto");
    command.arg("-c").arg(file);
    command
}

fn rabbitmq(folder: &Path, address: SocketAddr, setting: &str, names: SocketAddr) -> Command {
    let text = format!("listeners.tcp.default = {address}\n{setting}\n");
    fs::write(folder.join("rabbitmq.conf"), text).unwrap();
    let mut command = Command::new("/usr/lib/rabbitmq/bin/rabbitmq-server");
    command
        .env("HOME", folder)
        .env("ERL_EPMD_PORT", names.port().to_string())
        .env("RABBITMQ_NODENAME", "bench@localhost")
        .env("RABBITMQ_CONFIG_FILE", folder.join("rabbitmq.conf"))
        .env("RABBITMQ_ENABLED_PLUGINS_FILE", folder.join("plugins"))
        .env("RABBITMQ_MNESIA_BASE", folder)
        .env("RABBITMQ_LOG_BASE", folder)
        // The start script replaces itself with the broker.
        .env("RUNNING_UNDER_SYSTEMD", "true");
    command
}

/// RabbitMQ's default.
const FRAME_MAX: u32 = 128 << 10;
const CONFIRM_SELECT_OK: (u16, u16) = (85, 11);
const CLASS_BASIC: &[u8] = &[0, 60];
