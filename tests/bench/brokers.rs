//! Real brokers with or without a limit of their own, and a publisher for each.

use std::io::{BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::process::Command;

use support::brokers::{Mosquitto, OtherBroker, RabbitMq, Release};
use support::free_port;
use wire::amqp10::{self, DELIVERY_ID, DISPOSITION, FLOW, Link};
use wire::amqp091::{self, Frame};
use wire::mqtt::{Connect, Version::V311, sized_publish};

use crate::usage::Usage;

/// A broker. RabbitMQ's clients use AMQP 0-9-1, and those of Artemis use AMQP 1.0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Broker {
    Mosquitto,
    RabbitMq,
    Artemis,
}

impl Broker {
    /// Starts the broker with a line of configuration.
    pub(crate) fn start(self, setting: &str) -> RunningBroker {
        match self {
            Self::Mosquitto => RunningBroker::Mosquitto(mosquitto(setting)),
            Self::RabbitMq => start_rabbitmq(Release::V3, setting),
            Self::Artemis => RunningBroker::Artemis(OtherBroker::artemis(setting)),
        }
    }

    /// A client that is ready to publish.
    pub(crate) fn connect(self, address: SocketAddr, id: &'static str) -> Publisher {
        let mut socket = TcpStream::connect(address).unwrap();
        socket.set_nodelay(true).unwrap();
        match self {
            Self::Mosquitto => {
                socket.write_all(&Connect::new(V311, id).encode()).unwrap();
                socket.read_exact(&mut [0; 4]).unwrap();
            }
            Self::RabbitMq => open_amqp091(&mut socket, id),
            Self::Artemis => {
                let greeting = [
                    amqp10::HEADER.to_vec(),
                    amqp10::open(id, FRAME_MAX),
                    amqp10::begin(None),
                    amqp10::attach_sender(link(id)),
                ];
                socket.write_all(&greeting.concat()).unwrap();
                socket.read_exact(&mut [0; 8]).unwrap();
                amqp10::Frame::read_until(&mut socket, FLOW);
            }
        }
        Publisher {
            broker: self,
            socket,
            sent: 0,
        }
    }

    /// A message that needs an acknowledgement. In AMQP 1.0, it goes to the address of the client's link.
    pub(crate) fn message(self, address: &'static str, size: usize) -> Vec<u8> {
        match self {
            Self::Mosquitto => sized_publish(V311, 1, address, size),
            Self::RabbitMq => amqp091::publish(address, &vec![b'm'; size], FRAME_MAX as usize),
            Self::Artemis => {
                amqp10::delivery(link(address), 0, false, &amqp10::message(size), FRAME_MAX)
            }
        }
    }
}

/// A broker that runs until it is dropped.
pub(crate) enum RunningBroker {
    Mosquitto(Mosquitto),
    RabbitMq(RabbitMq),
    Artemis(OtherBroker),
}

impl RunningBroker {
    pub(crate) fn address(&self) -> SocketAddr {
        match self {
            Self::Mosquitto(broker) => broker.address,
            Self::RabbitMq(broker) => broker.address,
            Self::Artemis(broker) => broker.address,
        }
    }

    pub(crate) fn usage(&self) -> Usage {
        Usage::of(match self {
            Self::Mosquitto(broker) => broker.pid(),
            Self::RabbitMq(broker) => broker.pid(),
            Self::Artemis(broker) => broker.pid(),
        })
    }
}

/// A connected client.
pub(crate) struct Publisher {
    broker: Broker,
    socket: TcpStream,
    sent: u32,
}

impl Publisher {
    /// Sends `count` messages in one write to mosquitto or RabbitMQ, and waits until all are acknowledged.
    pub(crate) fn publish_batch(&mut self, batch: &[u8], count: u32) {
        self.socket.write_all(batch).unwrap();
        self.sent += count;
        if self.broker == Broker::Mosquitto {
            return self
                .socket
                .read_exact(&mut vec![0; 4 * count as usize])
                .unwrap();
        }
        let mut reader = BufReader::new(&self.socket);
        while Frame::expect(&mut reader, BASIC_ACK).payload[4..12]
            != u64::from(self.sent).to_be_bytes()
        {}
    }

    /// Makes RabbitMQ keep the latest messages for an address. It would otherwise drop them without any work.
    pub(crate) fn declare(&mut self, queue: &str) {
        if self.broker == Broker::RabbitMq {
            let max_length = [
                &amqp091::short("x-max-length")[..],
                b"I",
                &10_i32.to_be_bytes(),
            ]
            .concat();
            let fields = [
                &[0, 0][..],
                &amqp091::short(queue),
                &[0],
                &amqp091::long(&max_length),
            ];
            self.socket
                .write_all(&amqp091::method(1, QUEUE_DECLARE, &fields))
                .unwrap();
            Frame::expect(&mut self.socket, QUEUE_DECLARE_OK);
        }
    }

    /// Sends a message and waits for the answer; `false` if the connection or the channel was closed.
    pub(crate) fn publish(&mut self, message: &mut [u8]) -> bool {
        if self.broker == Broker::Artemis {
            // All frames but the last have the largest size.
            for frame in message.chunks_mut(FRAME_MAX as usize) {
                frame[DELIVERY_ID].copy_from_slice(&self.sent.to_be_bytes());
            }
        }
        self.sent += 1;
        if self.socket.write_all(message).is_err() {
            return false;
        }
        match self.broker {
            Broker::Mosquitto => self.socket.read_exact(&mut [0; 4]).is_ok(),
            Broker::RabbitMq => Frame::read(&mut self.socket)
                .payload
                .starts_with(CLASS_BASIC),
            Broker::Artemis => loop {
                match amqp10::Frame::read(&mut self.socket).code {
                    None | Some(FLOW) => {}
                    Some(code) => break code == DISPOSITION,
                }
            },
        }
    }
}

/// Starts RabbitMQ 3 or 4 with these lines of configuration.
pub(crate) fn start_rabbitmq(release: Release, setting: &str) -> RunningBroker {
    RunningBroker::RabbitMq(RabbitMq::start_plain(release, &format!("{setting}\n")))
}

/// Logs in, and opens a channel with confirms.
pub(crate) fn open_amqp091(socket: &mut (impl Read + Write), id: &str) {
    for request in [
        amqp091::HEADER.to_vec(),
        amqp091::start_ok("guest", "guest", id),
        [amqp091::tune_ok(FRAME_MAX), amqp091::open("/")].concat(),
        amqp091::open_channel(),
    ] {
        socket.write_all(&request).unwrap();
        Frame::read(socket);
    }
    Frame::expect(socket, CONFIRM_SELECT_OK);
}

fn link(address: &'static str) -> Link {
    Link { handle: 0, address }
}

fn mosquitto(setting: &str) -> Mosquitto {
    let port = free_port();
    let lines =
        format!("listener {port} 127.0.0.1\nallow_anonymous true\nlog_dest none\n{setting}\n");
    let mut command = Command::new("/usr/sbin/mosquitto");
    // Otherwise it depends on chance whether glibc returns each large message to the system.
    command.env("MALLOC_MMAP_THRESHOLD_", "4194304");
    command.env("MALLOC_TRIM_THRESHOLD_", "134217728");
    Mosquitto::start_by(command, port, &lines)
}

/// The default of RabbitMQ and of Artemis.
pub(crate) const FRAME_MAX: u32 = 128 << 10;
const CONFIRM_SELECT_OK: (u16, u16) = (85, 11);
const QUEUE_DECLARE: (u16, u16) = (50, 10);
const QUEUE_DECLARE_OK: (u16, u16) = (50, 11);
pub(crate) const BASIC_ACK: (u16, u16) = (60, 80);
const CLASS_BASIC: &[u8] = &[0, 60];
