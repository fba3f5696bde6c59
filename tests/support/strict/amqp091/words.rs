//! The frames of the tests, written as the specification has them (AMQP 0-9-1 §4.2).

use wire::amqp091::short;
pub use wire::amqp091::{HEADER, frame, long, method, open_ok};

pub fn heartbeat() -> Vec<u8> {
    frame(8, 0, b"")
}

pub fn start() -> Vec<u8> {
    let mechanisms = long(b"PLAIN AMQPLAIN EXTERNAL");
    method(
        0,
        (10, 10),
        &[b"\0\x09", &long(b""), &mechanisms, &long(b"en_US")],
    )
}

/// start-ok of alice, with the connection name `billing`.
pub fn start_ok() -> Vec<u8> {
    let name = b"\x0Fconnection_nameS\0\0\0\x07billing";
    start_ok_with(name, "PLAIN", b"\0alice\0secret")
}

pub fn start_ok_with(properties: &[u8], mechanism: &str, response: &[u8]) -> Vec<u8> {
    let arguments = [
        long(properties),
        short(mechanism),
        long(response),
        short("en_US"),
    ];
    method(0, (10, 11), &[&arguments.concat()])
}

/// connection.tune with these values: the largest frame, and the seconds between heartbeats.
pub fn tune(frame_max: u32, heartbeat: u16) -> Vec<u8> {
    tuning(30, frame_max, heartbeat)
}

pub fn tune_ok(frame_max: u32, heartbeat: u16) -> Vec<u8> {
    tuning(31, frame_max, heartbeat)
}

fn tuning(number: u16, frame_max: u32, heartbeat: u16) -> Vec<u8> {
    let arguments: [&[u8]; 3] = [b"\0\0", &frame_max.to_be_bytes(), &heartbeat.to_be_bytes()];
    method(0, (10, number), &arguments)
}

pub fn open() -> Vec<u8> {
    wire::amqp091::open("prod")
}

pub fn close(code: u16, text: &str) -> Vec<u8> {
    method(0, (10, 50), &[&code.to_be_bytes(), &short(text), &[0; 4]])
}

pub fn close_ok() -> Vec<u8> {
    method(0, (10, 51), &[])
}

pub fn channel_open(channel: u16) -> Vec<u8> {
    method(channel, (20, 10), &[b"\0"])
}

pub fn channel_open_ok(channel: u16) -> Vec<u8> {
    method(channel, (20, 11), &[&[0; 4]])
}

/// channel.close because of no method, or of basic.publish.
pub fn channel_close(channel: u16, code: u16, text: &str, publish: bool) -> Vec<u8> {
    let failed = if publish {
        b"\0\x3C\0\x28"
    } else {
        b"\0\0\0\0"
    };
    method(
        channel,
        (20, 40),
        &[&code.to_be_bytes(), &short(text), failed],
    )
}

pub fn channel_close_ok(channel: u16) -> Vec<u8> {
    method(channel, (20, 41), &[])
}

pub fn confirm_select(channel: u16, no_wait: bool) -> Vec<u8> {
    method(channel, (85, 10), &[&[no_wait.into()]])
}

pub fn confirm_select_ok(channel: u16) -> Vec<u8> {
    method(channel, (85, 11), &[])
}

/// A method of transactions: select is 10, commit 20, rollback 30, and each answer one more.
pub fn tx(channel: u16, number: u16) -> Vec<u8> {
    method(channel, (90, number), &[])
}

pub fn ack(channel: u16, tag: u64, multiple: bool) -> Vec<u8> {
    method(channel, (60, 80), &[&tag.to_be_bytes(), &[multiple.into()]])
}

pub fn nack(channel: u16, tag: u64, multiple: bool) -> Vec<u8> {
    method(
        channel,
        (60, 120),
        &[&tag.to_be_bytes(), &[multiple.into()]],
    )
}

/// basic.reject without requeue.
pub fn reject(channel: u16, tag: u64) -> Vec<u8> {
    method(channel, (60, 90), &[&tag.to_be_bytes(), b"\0"])
}

/// basic.qos for each consumer that starts later.
pub fn qos(channel: u16, prefetch: u16) -> Vec<u8> {
    method(channel, (60, 10), &[&[0; 4], &prefetch.to_be_bytes(), &[0]])
}

/// basic.qos for all consumers of the channel together.
pub fn global_qos(channel: u16, prefetch: u16) -> Vec<u8> {
    method(channel, (60, 10), &[&[0; 4], &prefetch.to_be_bytes(), &[1]])
}

pub fn get(channel: u16, no_ack: bool) -> Vec<u8> {
    method(channel, (60, 70), &[b"\0\0\x01q", &[no_ack.into()]])
}

pub fn get_empty(channel: u16) -> Vec<u8> {
    method(channel, (60, 72), &[b"\0"])
}

pub fn consume(channel: u16, tag: &str, no_ack: bool, no_wait: bool) -> Vec<u8> {
    let bits = u8::from(no_ack) << 1 | u8::from(no_wait) << 3;
    method(
        channel,
        (60, 20),
        &[b"\0\0\x01q", &short(tag), &[bits], &long(b"")],
    )
}

pub fn consume_ok(channel: u16, tag: &str) -> Vec<u8> {
    method(channel, (60, 21), &[&short(tag)])
}

pub fn cancel(channel: u16, tag: &str, no_wait: bool) -> Vec<u8> {
    method(channel, (60, 30), &[&short(tag), &[no_wait.into()]])
}

pub fn cancel_ok(channel: u16, tag: &str) -> Vec<u8> {
    method(channel, (60, 31), &[&short(tag)])
}

/// A message without properties.
#[derive(Clone, Copy, Debug)]
pub struct Message<'a> {
    pub channel: u16,
    pub exchange: &'a str,
    pub routing_key: &'a str,
    pub size: usize,
}

impl Message<'_> {
    /// A message to the queue `orders`.
    pub fn on(channel: u16, size: usize) -> Self {
        Self {
            channel,
            exchange: "",
            routing_key: "orders",
            size,
        }
    }

    /// The exchange and the routing key.
    fn address(&self) -> Vec<u8> {
        [short(self.exchange), short(self.routing_key)].concat()
    }

    /// basic.publish without its content.
    pub fn publish(&self) -> Vec<u8> {
        method(self.channel, (60, 40), &[b"\0\0", &self.address(), b"\0"])
    }

    /// basic.deliver without its content.
    pub fn deliver(&self, consumer: &str, tag: u64) -> Vec<u8> {
        let arguments = [
            &short(consumer)[..],
            &tag.to_be_bytes(),
            b"\0",
            &self.address(),
        ];
        method(self.channel, (60, 60), &arguments)
    }

    /// basic.return without its content.
    pub fn return_with(&self, code: u16, text: &str) -> Vec<u8> {
        let arguments = [&code.to_be_bytes()[..], &short(text), &self.address()];
        method(self.channel, (60, 50), &arguments)
    }

    /// The basic.return for a refused publish, with the content: these properties, and no body.
    pub fn returned(&self, text: &str, properties: &[u8]) -> Vec<u8> {
        let content = Self { size: 0, ..*self }.header_with(properties);
        [self.return_with(311, text), content].concat()
    }

    /// basic.get-ok without its content.
    pub fn get_ok(&self, tag: u64) -> Vec<u8> {
        let arguments = [&tag.to_be_bytes()[..], b"\0", &self.address(), &[0; 4]];
        method(self.channel, (60, 71), &arguments)
    }

    /// The content header, with these property flags and properties.
    pub fn header_with(&self, properties: &[u8]) -> Vec<u8> {
        let size = (self.size as u64).to_be_bytes();
        frame(
            2,
            self.channel,
            &[b"\0\x3C\0\0", &size[..], properties].concat(),
        )
    }

    pub fn header(&self) -> Vec<u8> {
        self.header_with(b"\0\0")
    }

    /// basic.publish and the content header.
    pub fn publish_head(&self) -> Vec<u8> {
        [self.publish(), self.header()].concat()
    }

    /// basic.deliver to the consumer `c`, and the content header.
    pub fn deliver_head(&self) -> Vec<u8> {
        [self.deliver("c", 1), self.header()].concat()
    }

    /// The body in frames of up to `each` bytes.
    pub fn body_in(&self, each: usize) -> Vec<u8> {
        let body = vec![b'b'; self.size];
        body.chunks(each)
            .flat_map(|piece| frame(3, self.channel, piece))
            .collect()
    }

    /// The content header and the body.
    pub fn content(&self) -> Vec<u8> {
        [self.header(), self.body_in(4_088)].concat()
    }

    /// A complete publish.
    pub fn published(&self) -> Vec<u8> {
        [self.publish(), self.content()].concat()
    }

    /// A complete delivery.
    pub fn delivered(&self, consumer: &str, tag: u64) -> Vec<u8> {
        [self.deliver(consumer, tag), self.content()].concat()
    }

    /// A complete answer to basic.get.
    pub fn got(&self, tag: u64) -> Vec<u8> {
        [self.get_ok(tag), self.content()].concat()
    }
}

/// A complete publish of this size on channel 1.
pub fn publish(size: usize) -> Vec<u8> {
    Message::on(1, size).published()
}

/// A complete delivery of this size to a consumer on channel 1.
pub fn deliver(size: usize, consumer: &str, tag: u64) -> Vec<u8> {
    Message::on(1, size).delivered(consumer, tag)
}

/// The reason for the refusal of a publish, with the limit of 100 bytes.
pub fn reason(size: usize) -> String {
    format!("message size {size} is larger than configured max size 100, set by --max-message-size")
}

/// The basic.return for a refused publish on channel 1.
pub fn returned(size: usize) -> Vec<u8> {
    Message::on(1, size).returned(&reason(size), &only_mark(size))
}

/// The properties of a returned message that had none.
pub fn only_mark(size: usize) -> Vec<u8> {
    [&b"\x20\0"[..], &long(&mark(size))].concat()
}

/// The header with which sizegate marks a returned message of this size.
pub fn mark(size: usize) -> Vec<u8> {
    [
        &b"\x12x-sizegate-refusedS"[..],
        &long(size.to_string().as_bytes()),
    ]
    .concat()
}

/// The text of a close because of a publish.
pub fn closed(size: usize) -> String {
    format!("PRECONDITION_FAILED - {}", reason(size))
}

/// The text of a close because of a delivery.
pub fn closed_receiving(size: usize) -> String {
    closed(size).replace("--max-message-size", "--max-receive-size")
}

/// The closes of channel 1 because of a publish of this size: for the broker, and for the client.
pub fn refused_for_broker(size: usize) -> Vec<u8> {
    channel_close(1, 406, &closed(size), false)
}

pub fn refused_for_client(size: usize) -> Vec<u8> {
    channel_close(1, 406, &closed(size), true)
}
