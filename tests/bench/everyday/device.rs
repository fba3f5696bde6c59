//! A device that sends or receives whole messages, in one of the three protocols.

use std::io::{Read, Write};

use wire::amqp10::{self, ACCEPTED, DELIVERY_ID, DISPOSITION, Link, TRANSFER};
use wire::amqp091::{self, long, method, short};
use wire::mqtt::{self, Connect, Version::V311};

use crate::brokers::{BASIC_ACK, FRAME_MAX, open_amqp091};
use crate::load::Stream;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Protocol {
    Mqtt,
    Amqp091,
    Amqp10,
}

/// A connected client.
pub(super) struct Device {
    protocol: Protocol,
    stream: Box<dyn Stream>,
    /// The messages that it has sent or received.
    count: u32,
}

impl Device {
    pub(super) fn log_in(protocol: Protocol, mut stream: Box<dyn Stream>) -> Self {
        match protocol {
            Protocol::Mqtt => {
                stream.write_all(&Connect::new(V311, "").encode()).unwrap();
                stream.read_exact(&mut [0; 4]).unwrap();
            }
            Protocol::Amqp091 => open_amqp091(&mut stream, "device"),
            Protocol::Amqp10 => {
                let open = [amqp10::open("device", FRAME_MAX), amqp10::begin(None)].concat();
                // Each layer answers with its header and two frames.
                for layer in [
                    [amqp10::SASL_HEADER, &amqp10::sasl_init()],
                    [amqp10::HEADER, &open],
                ] {
                    stream.write_all(&layer.concat()).unwrap();
                    stream.read_exact(&mut [0; 8]).unwrap();
                    amqp10::Frame::read(&mut stream);
                    amqp10::Frame::read(&mut stream);
                }
            }
        }
        Self {
            protocol,
            stream,
            count: 0,
        }
    }

    /// Declares a queue of RabbitMQ that gets the broadcasts to a topic, and ends with its consumer.
    pub(super) fn bind(&mut self, queue: &str, topic: &str) {
        const AUTO_DELETE: u8 = 0x08;
        let queue = [&[0, 0][..], &short(queue)].concat();
        for request in [
            method(1, (50, 10), &[&queue, &[AUTO_DELETE], &long(b"")]),
            method(
                1,
                (50, 20),
                &[&queue, &short(EXCHANGE), &short(topic), &[0], &long(b"")],
            ),
        ] {
            self.write(&request);
            amqp091::Frame::read(&mut self.stream);
        }
    }

    /// Subscribes to the topic in MQTT, and to the queue in AMQP.
    pub(super) fn subscribe(&mut self, topic: &str, queue: &str) {
        match self.protocol {
            Protocol::Mqtt => {
                self.write(&mqtt::subscribe(V311, topic));
                self.stream.read_exact(&mut [0; 5]).unwrap();
            }
            Protocol::Amqp091 => {
                self.write(&method(
                    1,
                    (60, 20),
                    &[&[0, 0], &short(queue), &short("c"), &[0], &long(b"")],
                ));
                amqp091::Frame::expect(&mut self.stream, (60, 21));
            }
            Protocol::Amqp10 => {
                let link = link(queue);
                self.write(&[amqp10::attach_receiver(link), amqp10::flow(link, 1_000)].concat());
                amqp10::Frame::read_until(&mut self.stream, amqp10::ATTACH);
            }
        }
    }

    /// Sends one message to all subscribers of a topic: at QoS 0, or through an exchange.
    pub(super) fn broadcast(&mut self, topic: &str, size: usize) {
        if self.protocol == Protocol::Mqtt {
            return self.write(&mqtt::sized_publish(V311, 0, topic, size));
        }
        let mut message = amqp091::publish_head_to(EXCHANGE, topic, size);
        for piece in vec![b'm'; size].chunks(FRAME_MAX as usize - 8) {
            message.extend(amqp091::frame(3, 1, piece));
        }
        self.send(&mut message);
    }

    /// Reads a broadcast of the size of `room`. AMQP acknowledges it.
    pub(super) fn receive(&mut self, room: &mut [u8]) {
        let mut received = 0;
        match self.protocol {
            Protocol::Mqtt => self.stream.read_exact(room).unwrap(),
            Protocol::Amqp091 => {
                while received < room.len() {
                    received += amqp091::Frame::read(&mut self.stream).payload.len();
                }
                self.write(&amqp091::ack(u64::from(self.count) + 1, false));
            }
            Protocol::Amqp10 => {
                while received < room.len() {
                    received += amqp10::Frame::read_until(&mut self.stream, TRANSFER)
                        .bytes
                        .len();
                }
                self.write(&amqp10::settled(self.count, ACCEPTED));
            }
        }
        self.count += 1;
    }

    /// Gets ready to send to a topic or a queue, and returns a message for it.
    pub(super) fn prepare(&mut self, address: &str, size: usize) -> Vec<u8> {
        match self.protocol {
            Protocol::Mqtt => mqtt::sized_publish(V311, 1, address, size),
            Protocol::Amqp091 => amqp091::publish(address, &vec![b'm'; size], FRAME_MAX as usize),
            Protocol::Amqp10 => {
                let link = link(address);
                self.write(&amqp10::attach_sender(link));
                amqp10::Frame::read_until(&mut self.stream, amqp10::FLOW);
                amqp10::delivery(link, 0, false, &amqp10::message(size), FRAME_MAX)
            }
        }
    }

    /// Sends a message, and waits for its acknowledgement.
    pub(super) fn send(&mut self, message: &mut [u8]) {
        if self.protocol == Protocol::Amqp10 {
            for frame in message.chunks_mut(FRAME_MAX as usize) {
                frame[DELIVERY_ID].copy_from_slice(&self.count.to_be_bytes());
            }
        }
        self.count += 1;
        self.write(message);
        match self.protocol {
            Protocol::Mqtt => self.stream.read_exact(&mut [0; 4]).unwrap(),
            Protocol::Amqp091 => drop(amqp091::Frame::expect(&mut self.stream, BASIC_ACK)),
            Protocol::Amqp10 => drop(amqp10::Frame::read_until(&mut self.stream, DISPOSITION)),
        }
    }

    fn write(&mut self, bytes: &[u8]) {
        self.stream.write_all(bytes).unwrap();
        self.stream.flush().unwrap();
    }
}

fn link(queue: &str) -> Link {
    Link {
        handle: 0,
        address: format!("/queues/{queue}").leak(),
    }
}

const EXCHANGE: &str = "amq.direct";
