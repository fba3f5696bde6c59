//! Messages: a method, a content header and a body (§4.2.6).

use super::{frame, long, method, short};

/// A message without properties.
#[derive(Clone, Copy, Debug)]
pub struct Message<'a> {
    pub channel: u16,
    pub exchange: &'a str,
    pub routing_key: &'a str,
    pub size: usize,
    pub is_mandatory: bool,
}

impl Message<'_> {
    /// A message to the queue `orders`.
    pub fn on(channel: u16, size: usize) -> Self {
        Self {
            channel,
            exchange: "",
            routing_key: "orders",
            size,
            is_mandatory: false,
        }
    }

    /// The same message from a sender that asks for returns.
    pub fn mandatory(self) -> Self {
        Self {
            is_mandatory: true,
            ..self
        }
    }

    /// The exchange and the routing key.
    fn address(&self) -> Vec<u8> {
        [short(self.exchange), short(self.routing_key)].concat()
    }

    /// basic.publish without its content.
    pub fn publish(&self) -> Vec<u8> {
        let flags = [self.is_mandatory.into()];
        method(self.channel, (60, 40), &[b"\0\0", &self.address(), &flags])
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
pub fn published(size: usize) -> Vec<u8> {
    Message::on(1, size).published()
}

/// The same from a sender that asks for returns.
pub fn returnable(size: usize) -> Vec<u8> {
    Message::on(1, size).mandatory().published()
}

/// A complete delivery of this size to a consumer on channel 1.
pub fn delivered(size: usize, consumer: &str, tag: u64) -> Vec<u8> {
    Message::on(1, size).delivered(consumer, tag)
}

/// A message to the default exchange on channel 1, with delivery-mode 2 (§4.2.6.1).
pub fn publish(routing_key: &str, body: &[u8], frame_max: usize) -> Vec<u8> {
    let mut bytes = publish_head(routing_key, body.len());
    for piece in body.chunks(frame_max - 8) {
        bytes.extend(frame(3, 1, piece));
    }
    bytes
}

/// basic.deliver of an empty message to the consumer `c` on channel 1.
pub fn deliver(tag: u64) -> Vec<u8> {
    let mut job = Message::on(1, 0);
    job.routing_key = "jobs";
    job.delivered("c", tag)
}

/// The method and the content header of a message to the default exchange.
pub fn publish_head(routing_key: &str, size: usize) -> Vec<u8> {
    publish_head_to("", routing_key, size)
}

/// The method and the content header of a message to an exchange.
pub fn publish_head_to(exchange: &str, routing_key: &str, size: usize) -> Vec<u8> {
    let message = Message {
        channel: 1,
        exchange,
        routing_key,
        size,
        is_mandatory: false,
    };
    [message.publish(), message.header_with(&[0x10, 0, 2])].concat()
}

/// The header with which sizegate marks a returned message of this size.
pub fn mark(size: usize) -> Vec<u8> {
    [
        &b"\x12x-sizegate-refusedS"[..],
        &long(size.to_string().as_bytes()),
    ]
    .concat()
}

/// The property flags and a headers table, with `len` bytes in all. That is at least 6.
pub fn padded_properties(len: usize) -> Vec<u8> {
    [&b"\x20\0"[..], &long(&vec![0; len - 6])].concat()
}
