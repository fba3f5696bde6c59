//! `--local-user` in front of RabbitMQ. A PROXY header makes a client remote.

use std::net::SocketAddr;

use parsers::amqp10::encode::sasl_init;

use crate::support::amqp091::{self, long, method, short};
use crate::support::mqtt::{packet, text};
use crate::support::{Peer, RabbitMq, Release, Sidecar, amqp10, field};

const PROXIES: &str = "--proxy-protocol-from=127.0.0.1/32";
const REMOTE: &str = "192.0.2.7";

#[derive(Clone, Copy, Debug)]
enum Login {
    /// The user name.
    Mqtt(Option<&'static str>),
    /// The protocol header, the mechanism and its message.
    Sasl(&'static [u8], &'static str, &'static [u8]),
}

fn client(sidecar: &Sidecar, from: &str) -> Peer {
    let mut client = Peer::connect(sidecar.listen());
    client.send(format!("PROXY TCP4 {from} 192.0.2.1 1000 2000\r\n"));
    client
}

/// Whether the login succeeds. If not, the answer must be "not authorized".
fn is_accepted(mut client: Peer, login: Login) -> bool {
    let (code, [accepted, refused]) = match login {
        Login::Mqtt(user) => {
            let (flags, credentials) = user.map_or((2, vec![]), |user| {
                (0xC2, [text(user), text("guest")].concat())
            });
            client.send(packet(
                0x10,
                &[text("MQTT"), vec![4, flags, 0, 0], text(""), credentials].concat(),
            ));
            (client.read_packet()[3], [0, 5])
        }
        Login::Sasl(amqp10::SASL_HEADER, mechanism, message) => {
            client.send(amqp10::SASL_HEADER);
            client.expect(amqp10::SASL_HEADER, "the header");
            amqp10::Frame::read(&mut client);
            let mut init = Vec::new();
            sasl_init(&mut init, mechanism, Some(message), None);
            client.send(init);
            let outcome = amqp10::Frame::read_until(&mut client, 0x44);
            return !outcome.contains(&[0x50, 1]);
        }
        Login::Sasl(header, mechanism, message) => {
            client.send(header);
            amqp091::Frame::expect(&mut client, amqp091::START);
            client.send(method(
                0,
                (10, 11),
                &[
                    &long(b""),
                    &short(mechanism),
                    &long(message),
                    &short("en_US"),
                ],
            ));
            // The method: tune or close.
            let close = if header == amqp091::HEADER { 50 } else { 60 };
            (amqp091::Frame::read(&mut client).payload[3], [30, close])
        }
    };
    assert!(code == accepted || code == refused, "{login:?}: {code}");
    code == accepted
}

#[test]
fn a_default_rabbitmq_accepts_its_guest_only_from_loopback() {
    let plain = b"\0guest\0guest";
    let table = b"\x05LOGINS\0\0\0\x05guest\x05LOGINS\0\0\0\x01a\x08PASSWORDS\0\0\0\x05guest";
    let amqp = [
        // Only RabbitMQ 3.
        Login::Sasl(b"AMQP\x01\x01\x08\0", "PLAIN", plain),
        Login::Sasl(amqp091::HEADER, "PLAIN", plain),
        Login::Sasl(amqp091::HEADER, "AMQPLAIN", table),
        Login::Sasl(amqp10::SASL_HEADER, "PLAIN", plain),
        Login::Sasl(amqp10::SASL_HEADER, "AMQPLAIN", table),
        Login::Sasl(amqp10::SASL_HEADER, "ANONYMOUS", b""),
        // Only RabbitMQ 4.
        Login::Sasl(amqp091::HEADER, "ANONYMOUS", b""),
    ];
    let mqtt = [None, Some("guest"), Some("/:guest")].map(Login::Mqtt);
    let [v3, v4] = [Release::V3, Release::V4].map(RabbitMq::shared);
    let brokers: [(SocketAddr, &[Login]); 3] = [
        (v3.mqtt, &mqtt),
        (v3.address, &amqp[..6]),
        (v4.address, &amqp[1..]),
    ];
    for (broker, logins) in brokers {
        let sidecar = Sidecar::start(broker, &[PROXIES, "--local-user=guest"]);
        for &login in logins {
            assert!(
                is_accepted(client(&sidecar, "127.0.0.1"), login),
                "{login:?}"
            );
            assert!(!is_accepted(client(&sidecar, REMOTE), login), "{login:?}");
        }
        let line = sidecar.nth_line("login refused", logins.len());
        assert_eq!(field(&line, "rule"), "--local-user");
    }
}
