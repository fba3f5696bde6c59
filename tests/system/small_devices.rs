//! Devices that request small TLS records get them, as they do from mosquitto.

use std::fs::{self, File};
use std::process::Command;

use crate::support::mqtt::{Connect, Version, ack, publish, subscribe};
use crate::support::{Certificates, Mosquitto, Peer, Sidecar, free_port};

/// Leaves one retained message of 1,500 bytes and 20 small ones. Returns the length of their packets.
fn retain_messages(broker: &Mosquitto) -> usize {
    let mut sender = Peer::connect(broker.address);
    sender.send(Connect::new(Version::V311, "sender").encode());
    sender.read_packet();
    let mut len = 0;
    for id in 1..=21 {
        let payload = vec![b'm'; if id == 1 { 1_500 } else { 80 }];
        let topic = format!("t/{id}");
        let mut message = publish(Version::V311, 1, id, &topic, &payload);
        message[0] |= RETAIN;
        sender.send(&message);
        sender.expect(ack(0x40, id), "PUBACK");
        len += message.len();
    }
    len
}

#[test]
fn bearssl_and_mbed_tls_receive_messages_that_exceed_their_fragments() {
    let (certificates, direct) = (Certificates::new(), free_port());
    let [at, device, request] = ["", "device", "request"].map(|it| certificates.file(it));
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/clients/small_device.c");
    let mut compiler = Command::new("cc");
    compiler.args([source, "-o", &device, "-lbearssl", "-lmbedtls"]);
    assert!(compiler.status().unwrap().success(), "run tests/run tools");

    let broker = Mosquitto::start(&format!(
        "user root\nmax_inflight_messages 0\nlistener {direct} 127.0.0.1\n\
         certfile {at}server.crt\nkeyfile {at}server.key"
    ));
    let (connack, suback) = (4, 5);
    let len = connack + suback + retain_messages(&broker);
    let connect = Connect::new(Version::V311, "device").encode();
    let mut subscription = subscribe(Version::V311, "t/#");
    *subscription.last_mut().unwrap() = 1;
    fs::write(&request, [connect, subscription].concat()).unwrap();

    let flags = certificates.flags(&["--tls-cert", "@server.crt", "--tls-key", "@server.key"]);
    let sidecar = Sidecar::start(broker.address, &flags);
    // sizegate's part of the handshake has more than 512 bytes, which Mbed TLS cannot join from two records.
    for (library, size) in [("bearssl", 1_024), ("mbedtls", 512), ("mbedtls", 1_024)] {
        let received = [direct, sidecar.listen().port()].map(|port| {
            let numbers = [port.into(), size, len].map(|it| it.to_string());
            let mut device = Command::new(&device);
            device.arg(library).args(numbers);
            let output = device.stdin(File::open(&request).unwrap()).output();
            let output = output.unwrap();
            assert!(output.status.success(), "{device:?}: {output:?}");
            output.stdout
        });
        assert_eq!(received[0], received[1], "{library}");
    }
}

#[test]
fn no_record_exceeds_the_fragment_length_that_openssl_requests() {
    let (certificates, broker) = (Certificates::new(), Mosquitto::start(""));
    retain_messages(&broker);
    let request = certificates.file("request");
    let connect = Connect::new(Version::V311, "device").encode();
    let packets = [connect, subscribe(Version::V311, "t/#"), vec![0xE0, 0]];
    fs::write(&request, packets.concat()).unwrap();
    for (version, requested, flag, largest) in [
        ("-tls1_2", "512", "16Ki", 512),
        ("-tls1_3", "512", "16Ki", 512),
        ("-tls1_3", "1024", "16Ki", 1_024),
        ("-tls1_2", "1024", "256", 256),
    ] {
        let files = ["--tls-cert", "@server.crt", "--tls-key", "@server.key"];
        let flags = certificates.flags(&[&files[..], &["--tls-max-record", flag]].concat());
        let sidecar = Sidecar::start(broker.address, &flags);
        let mut client = Command::new("openssl");
        client.args(["s_client", "-quiet", "-msg", version]);
        client.args(["-maxfraglen", requested]);
        client.args(["-connect", &sidecar.listen().to_string()]);
        let output = client.stdin(File::open(&request).unwrap()).output();
        let trace = String::from_utf8_lossy(&output.unwrap().stdout).into_owned();
        // The line after that of a received header has its five bytes in hexadecimal.
        let lines = Vec::from_iter(trace.lines());
        let is_header = |line: &str| line.contains("<<< ") && line.contains("RecordHeader");
        let headers = lines.windows(2).filter(|it| is_header(it[0]));
        let lengths = headers.map(|it| {
            let len = String::from_iter(it[1].split_whitespace().skip(3));
            5 + usize::from_str_radix(&len, 16).unwrap()
        });
        let seen = lengths.max().expect(&trace);
        assert!((largest - 32..=largest).contains(&seen), "{seen}: {trace}");
    }
}

const RETAIN: u8 = 0x01;
