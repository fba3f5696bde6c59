//! What the client `meter` and its broker say: a login, and then a subscription and a message.

use support::amqp10::{self, Link};
use support::mqtt::{self, Connect, Version};
use support::{LINK, amqp091};

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Protocol {
    Mqtt,
    /// The client has no id, and the broker assigns `meter`.
    NamelessMqtt,
    Amqp091,
    /// The client names its vhost.
    Amqp10,
    /// AMQP 1.0 with a host name, which the broker's open turns into the vhost `/`.
    RabbitMq,
    /// The broker sends that open before it has the client's.
    EagerRabbitMq,
}

pub(super) struct Dialog {
    pub(super) exchanges: Vec<Exchange>,
    /// The index of the exchange with the client's names.
    pub(super) login: usize,
    /// The first exchange after which a client need not await the answer.
    pub(super) pipelines_from: usize,
    pub(super) ping: Vec<u8>,
    pub(super) goodbye: Vec<u8>,
    /// The broker's frames with a message, or with the permission to send one.
    pub(super) gifts: Vec<Vec<u8>>,
}

pub(super) struct Exchange {
    pub(super) request: Vec<u8>,
    /// The frames of the broker.
    pub(super) answer: Vec<Vec<u8>>,
}

impl Protocol {
    pub(super) const ALL: [Self; 6] = [
        Self::Mqtt,
        Self::NamelessMqtt,
        Self::Amqp091,
        Self::Amqp10,
        Self::RabbitMq,
        Self::EagerRabbitMq,
    ];

    pub(super) fn is_mqtt(self) -> bool {
        matches!(self, Self::Mqtt | Self::NamelessMqtt)
    }

    /// `token` makes the login longer.
    pub(super) fn dialog(self, token: &str) -> Dialog {
        match self {
            Self::Mqtt => mqtt_dialog("meter", token),
            Self::NamelessMqtt => mqtt_dialog("", token),
            Self::Amqp091 => amqp091_dialog(token),
            Self::Amqp10 => amqp10_dialog("vhost:/", "Artemis", token),
            Self::RabbitMq => amqp10_dialog("rabbit.example", "RabbitMQ", token),
            Self::EagerRabbitMq => {
                let mut dialog = Self::RabbitMq.dialog(token);
                let open = std::mem::take(&mut dialog.exchanges[dialog.login].answer);
                dialog.exchanges[0].answer.extend(open);
                dialog.pipelines_from = dialog.login;
                dialog
            }
        }
    }
}

fn mqtt_dialog(client: &str, token: &str) -> Dialog {
    let connect = Connect {
        will: Some(("status", b"offline")),
        password: Some(token).filter(|token| !token.is_empty()),
        ..Connect::new(Version::V5, client)
    };
    let connack = match client {
        "" => mqtt::packet(0x20, b"\0\0\x08\x12\0\x05meter"),
        _ => Version::V5.connack().to_vec(),
    };
    let suback = mqtt::packet(0x90, &[0, 1, 0, 0]);
    let job = mqtt::publish(Version::V5, 0, 0, "jobs", b"job");

    Dialog {
        exchanges: vec![
            exchange(connect.encode(), &[&connack]),
            exchange(mqtt::subscribe(Version::V5, "jobs"), &[&suback, &job]),
            exchange(mqtt::publish(Version::V5, 0, 0, "results", b"done"), &[]),
        ],
        login: 0,
        pipelines_from: 0,
        ping: mqtt::PINGREQ.to_vec(),
        goodbye: mqtt::DISCONNECT.to_vec(),
        gifts: vec![connack, job],
    }
}

fn amqp091_dialog(token: &str) -> Dialog {
    let password = amqp091::start_ok("alice", &format!("secret{token}"), "meter");
    let (consume_ok, job) = (amqp091::consume_ok(1, "c"), b"the job".to_vec());
    let delivery = amqp091::Message::on(1, job.len());
    let (head, body) = (delivery.deliver("c", 1), amqp091::frame(3, 1, &job));

    Dialog {
        exchanges: vec![
            exchange(amqp091::HEADER.to_vec(), &[&amqp091::start()]),
            exchange(password, &[&amqp091::tune(4_096)]),
            exchange(amqp091::tune_ok(4_096), &[]),
            exchange(amqp091::open("/"), &[&amqp091::open_ok()]),
            exchange(amqp091::channel_open(1), &[&amqp091::channel_open_ok(1)]),
            exchange(
                amqp091::consume(1, "c", true, false),
                &[&consume_ok, &head, &delivery.header(), &body],
            ),
        ],
        login: 3,
        pipelines_from: 2,
        ping: amqp091::heartbeat(),
        goodbye: amqp091::close(200, "done"),
        gifts: vec![amqp091::channel_open_ok(1), job],
    }
}

fn amqp10_dialog(host: &str, product: &str, token: &str) -> Dialog {
    const JOBS: Link = Link {
        handle: 1,
        address: "jobs",
    };
    let credit = amqp10::flow(LINK, 10);
    let job = amqp10::transfer(JOBS, 0, true, &amqp10::data(b"job"));
    let open = amqp10::open_with("meter", host, token);

    Dialog {
        exchanges: vec![
            exchange(amqp10::HEADER.to_vec(), &[amqp10::HEADER]),
            exchange(open, &[&amqp10::open_of(product)]),
            exchange(amqp10::begin(None), &[&amqp10::begin(Some(0))]),
            exchange(
                amqp10::attach_sender(LINK),
                &[&amqp10::attach_receiver(LINK), &credit],
            ),
            exchange(
                amqp10::attach_receiver(JOBS),
                &[&amqp10::attach_sender(JOBS)],
            ),
            exchange(amqp10::flow(JOBS, 10), &[&job]),
        ],
        login: 1,
        pipelines_from: 0,
        ping: amqp10::EMPTY.to_vec(),
        goodbye: amqp10::performative(amqp10::CLOSE, &[]),
        gifts: vec![credit, job],
    }
}

fn exchange(request: Vec<u8>, answer: &[&[u8]]) -> Exchange {
    let answer = answer.iter().map(|frame| frame.to_vec()).collect();
    Exchange { request, answer }
}
