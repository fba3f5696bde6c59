//! Remote guests in front of RabbitMQ. A PROXY header makes a client remote.

use std::fs;
use std::net::{SocketAddr, TcpStream};

use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{ECDSA_P384_SHA384_FIXED_SIGNING, EcdsaKeyPair};
use data_encoding::BASE64URL_NOPAD;
use peers::encode::amqp10::sasl_init;
use serde_json::json;

use crate::support::amqp091::{self, long, method, short};
use crate::support::mqtt::{packet, text};
use crate::support::{
    AsClient, Certificates, Peer, RabbitMq, Release, Sidecar, amqp10, field, free_port, wait_for,
};

const PROXIES: &str = "--proxy-protocol-from=127.0.0.1/32";
const REMOTE: &str = "192.0.2.7";

#[derive(Clone, Copy, Debug)]
enum Login {
    /// The user name and the password.
    Mqtt(Option<[&'static str; 2]>),
    /// The protocol header, the mechanism and its message.
    Sasl(&'static [u8], &'static str, &'static [u8]),
}

fn client(sidecar: &Sidecar, from: &str) -> Peer {
    let mut client = Peer::connect(sidecar.listen());
    client.send(format!("PROXY TCP4 {from} 192.0.2.1 1000 2000\r\n"));
    client
}

/// Whether the login succeeds. If not, any answer must be "not authorized".
fn is_accepted(client: &mut Peer, login: Login) -> bool {
    let (code, [accepted, refused]) = match login {
        Login::Mqtt(user) => {
            let (flags, credentials) =
                user.map_or((2, vec![]), |user| (0xC2, user.map(text).concat()));
            client.send(packet(
                0x10,
                &[text("MQTT"), vec![4, flags, 0, 0], text(""), credentials].concat(),
            ));
            // RabbitMQ answers wrong credentials with 4.
            let code = client.read_packet()[3];
            (code, [0, code.clamp(4, 5)])
        }
        Login::Sasl(amqp10::SASL_HEADER, mechanism, message) => {
            client.send(amqp10::SASL_HEADER);
            client.expect(amqp10::SASL_HEADER, "the header");
            amqp10::Frame::read(client);
            let mut init = Vec::new();
            sasl_init(&mut init, mechanism, Some(message), None);
            client.send(init);
            let outcome = amqp10::Frame::read_until(client, 0x44);
            if outcome.contains(&[0x50, 1]) {
                return false;
            }
            let open = amqp10::open("c", 65_536);
            client.send([amqp10::HEADER, &open, &amqp10::begin(None)].concat());
            client.expect(amqp10::HEADER, "the header");
            // From 4.2.6 on, RabbitMQ refuses a remote guest itself, and sends no frame.
            if matches!(client.socket().peek(&mut [0]), Ok(0)) {
                return false;
            }
            amqp10::Frame::read(client);
            return !amqp10::Frame::read(client).contains(b"unauthorized-access");
        }
        Login::Sasl(header, mechanism, message) => {
            client.send(header);
            amqp091::Frame::expect(client, amqp091::START);
            // From 4.2.6 on, RabbitMQ refuses a remote guest itself, and answers only a client with this capability.
            let capabilities =
                long(&[&short("authentication_failure_close")[..], b"t\x01"].concat());
            let properties = [&short("capabilities")[..], b"F", &capabilities].concat();
            client.send(method(
                0,
                (10, 11),
                &[
                    &long(&properties),
                    &short(mechanism),
                    &long(message),
                    &short("en_US"),
                ],
            ));
            // The method: tune or close.
            let close = if header == amqp091::HEADER { 50 } else { 60 };
            (amqp091::Frame::read(client).payload[3], [30, close])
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
    let mqtt = [None, Some(["guest"; 2]), Some(["/:guest", "guest"])].map(Login::Mqtt);
    let [v3, v4] = [Release::V3, Release::V4].map(RabbitMq::shared);
    // A broker without OAuth 2 does not take an empty name for its guest either.
    let sidecar = Sidecar::start(v3.mqtt, &[PROXIES, "--local-user=guest"]);
    let nameless = Login::Mqtt(Some(["", "eyJhbGciOiJIUzI1NiJ9.e30.x"]));
    assert!(!is_accepted(&mut client(&sidecar, REMOTE), nameless));
    let brokers: [(SocketAddr, &[Login]); 3] = [
        (v3.mqtt, &mqtt),
        (v3.address, &amqp[..6]),
        (v4.address, &amqp[1..]),
    ];
    for (broker, logins) in brokers {
        for (flag, admits_remote) in [
            ("--max-message-size=1Mi", false),
            ("--local-user=guest", false),
            ("--all-clients-local", true),
        ] {
            let sidecar = Sidecar::start(broker, &[PROXIES, flag]);
            for &login in logins {
                let admits = |from| is_accepted(&mut client(&sidecar, from), login);
                assert!(admits("127.0.0.1"), "{flag} {login:?}");
                assert_eq!(admits(REMOTE), admits_remote, "{flag} {login:?}");
            }
            if flag == "--local-user=guest" {
                let line = sidecar.nth_line("login refused", logins.len());
                assert_eq!(field(&line, "rule"), "--local-user");
            }
        }
    }
}

/// A token that is signed with the key of a certificate.
fn token(subject: &str, key_file: &str) -> &'static str {
    let parts = [
        json!({"alg": "ES384", "kid": "k"}),
        json!({"sub": subject, "aud": "rabbitmq", "scope": "rabbitmq.read:*/*", "exp": YEAR_2100}),
    ];
    let signed = parts
        .map(|it| BASE64URL_NOPAD.encode(it.to_string().as_bytes()))
        .join(".");
    let key = EcdsaKeyPair::from_pkcs8(
        &ECDSA_P384_SHA384_FIXED_SIGNING,
        key(key_file).serialized_der(),
    )
    .unwrap();
    let signature = key.sign(&SystemRandom::new(), signed.as_bytes()).unwrap();
    format!("{signed}.{}", BASE64URL_NOPAD.encode(signature.as_ref())).leak()
}

fn key(file: &str) -> rcgen::KeyPair {
    rcgen::KeyPair::from_pem(&fs::read_to_string(file).unwrap()).unwrap()
}

#[test]
fn remote_clients_log_in_to_rabbitmq_with_a_token_or_a_certificate() {
    let (certificates, mqtt, mqtts) = (Certificates::new(), free_port(), free_port());
    let [at, signer, forger] = ["", "ca.key", "stranger.key"].map(|it| certificates.file(it));
    fs::write(certificates.file("signer"), key(&signer).public_key_pem()).unwrap();
    let lines = format!(
        "auth_backends.1 = internal\nauth_backends.2 = rabbit_auth_backend_oauth2\n\
         auth_oauth2.resource_server_id = rabbitmq\nauth_oauth2.signing_keys.k = {at}signer\n\
         mqtt.listeners.tcp.1 = 127.0.0.1:{mqtt}\nmqtt.listeners.ssl.1 = 127.0.0.1:{mqtts}\n\
         mqtt.proxy_protocol = true\nmqtt.ssl_cert_login = true\nssl_cert_login_from = common_name\n\
         ssl_options.cacertfile = {at}stranger-ca.crt\nssl_options.verify = verify_peer\n\
         ssl_options.certfile = {at}server.crt\nssl_options.keyfile = {at}server.key\n\
         loopback_users = none\n"
    );
    let plugins = ["rabbitmq_auth_backend_oauth2", "rabbitmq_mqtt"];
    let broker = RabbitMq::start_with(Release::V4, &plugins, &lines);
    wait_for("MQTT", || TcpStream::connect(("127.0.0.1", mqtts)).ok());
    let start = |port, flags: &[&'static str]| {
        let flags = Vec::from_iter(flags.iter().flat_map(|it| it.split(' ')));
        Sidecar::start(([127, 0, 0, 1], port).into(), &certificates.flags(&flags))
    };
    let (header, local) = ("--send-proxy-protocol=v2", "--local-user=guest");
    let for_amqp = start(broker.address.port(), &[PROXIES, local]);
    let for_mqtt = start(mqtt, &[PROXIES, local, header]);
    for (subject, expected) in [("sensor", true), ("guest", false)] {
        let token = token(subject, &signer);
        let plain = format!("\0\0{token}").leak().as_bytes();
        for (sidecar, login) in [
            (&for_mqtt, Login::Mqtt(Some(["", token]))),
            (&for_amqp, Login::Sasl(amqp091::HEADER, "PLAIN", plain)),
            (&for_amqp, Login::Sasl(amqp10::SASL_HEADER, "PLAIN", plain)),
        ] {
            assert_eq!(
                is_accepted(&mut client(sidecar, REMOTE), login),
                expected,
                "{login:?}"
            );
        }
    }
    let forged = Login::Mqtt(Some(["", token("sensor", &forger)]));
    assert!(!is_accepted(&mut client(&for_mqtt, REMOTE), forged));

    // The PROXY header is the broker's only sign of this client's TLS.
    let tls = "--tls-cert @server.crt --tls-key @server.key --tls-client-ca @ca.crt";
    let alice = AsClient::with(&certificates, "alice").config();
    let device = |sidecar: &Sidecar| {
        client(sidecar, REMOTE)
            .secure(alice.clone(), "localhost")
            .unwrap()
    };
    let sidecar = start(mqtt, &[PROXIES, header, tls]);
    let mut connected = device(&sidecar);
    assert!(is_accepted(&mut connected, Login::Mqtt(None)));
    assert!(
        broker
            .control(&["list_mqtt_connections", "ssl"])
            .contains("true")
    );

    // The manual's advice for ssl_cert_login.
    broker.control(&["delete_user", "guest"]);
    broker.control(&["add_user", "alice", "unused"]);
    broker.control(&["set_permissions", "alice", ".*", ".*", ".*"]);
    let issuer = "--upstream-tls --upstream-tls-ca @ca.crt \
                  --upstream-tls-issuer @stranger-ca.crt --upstream-tls-issuer-key @stranger-ca.key";
    let sidecar = start(mqtts, &[PROXIES, header, tls, issuer]);
    assert!(is_accepted(&mut device(&sidecar), Login::Mqtt(None)));
    assert!(!is_accepted(
        &mut device(&sidecar),
        Login::Mqtt(Some(["guest"; 2]))
    ));
}

/// RabbitMQ 4.3 refuses a token that never expires.
const YEAR_2100: u64 = 4_102_444_800;
