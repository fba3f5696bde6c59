//! The libraries of small devices receive through sizegate what they receive from mosquitto.

use std::fs::{self, File};
use std::process::Command;

use crate::generate::Valid;
use crate::support::mqtt::{Connect, Version, ack, publish, subscribe};
use crate::support::{Certificates, Mosquitto, Peer, Sidecar, free_port, stock_client};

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

/// Compiles a program of `tests/clients/scripts` into the folder of the certificates, and returns its path.
fn compile(certificates: &Certificates, name: &str, libraries: &[&str]) -> String {
    let source = format!(
        "{}/tests/clients/scripts/{name}.c",
        env!("CARGO_MANIFEST_DIR")
    );
    let program = certificates.file(name);
    let mut compiler = Command::new("cc");
    compiler.arg("-std=gnu23");
    compiler.args([&source, "-o", &program]).args(libraries);
    assert!(compiler.status().unwrap().success(), "run tests/run tools");
    program
}

/// The first `len` bytes that a library receives for the bytes in the file `request`.
fn receive(device: &str, request: &str, library: &str, [port, size, len]: [usize; 3]) -> Vec<u8> {
    let mut device = Command::new(device);
    device
        .arg(library)
        .args([port, size, len].map(|it| it.to_string()));
    let output = device.stdin(File::open(request).unwrap()).output().unwrap();
    assert!(output.status.success(), "{device:?}: {output:?}");
    output.stdout
}

#[test]
fn small_tls_libraries_receive_messages_that_exceed_their_fragments() {
    let (certificates, direct) = (Certificates::new(), free_port());
    let [at, request] = ["", "request"].map(|it| certificates.file(it));
    let device = compile(&certificates, "small_device", &TLS_LIBRARIES);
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

    // sizegate's part of the handshake has more than 512 bytes, which Mbed TLS cannot join from two records.
    for max_record in ["16Ki", "512"] {
        let flags = certificates.flags(&[&SERVER[..], &["--tls-max-record", max_record]].concat());
        let sidecar = Sidecar::start(broker.address, &flags);
        for (library, size) in [
            ("bearssl", 1_024),
            ("mbedtls", 0),
            ("mbedtls", 512),
            ("mbedtls", 1_024),
            ("wolfssl12", 512),
            ("wolfssl13", 0),
            ("wolfssl13", 512),
            ("wolfssl13only", 0),
            ("wolfssl13only", 512),
        ] {
            let ports = [direct, sidecar.listen().port()];
            let received =
                ports.map(|port| receive(&device, &request, library, [port.into(), size, len]));
            assert_eq!(received[0], received[1], "{library}");
        }
    }
}

#[test]
fn wolfssl_completes_its_handshake_with_a_certificate_of_any_length() {
    let (certificates, broker) = (Certificates::new(), Mosquitto::start(""));
    let device = compile(&certificates, "small_device", &TLS_LIBRARIES);
    let request = certificates.file("request");
    fs::write(&request, Connect::new(Version::V311, "device").encode()).unwrap();
    // wolfSSL fails if a record ends within the header of a handshake message, which has 4 bytes. In records with
    // 35 bytes of data, one of these lengths would put a header there.
    for len in (1..=36).step_by(2) {
        certificates.server("server", &[&"a".repeat(len)], Valid::Now);
        let flags = certificates.flags(&[&SERVER[..], &["--tls-max-record", "64"]].concat());
        let sidecar = Sidecar::start(broker.address, &flags);
        for library in ["wolfssl12", "wolfssl13", "wolfssl13only"] {
            let connack = receive(
                &device,
                &request,
                library,
                [sidecar.listen().port().into(), 512, 4],
            );
            assert_eq!(connack, b"\x20\x02\0\0");
        }
    }
}

#[test]
fn no_tls_tickets_leaves_a_client_without_a_session_to_resume() {
    let (certificates, broker) = (Certificates::new(), Mosquitto::start(""));
    let request = certificates.file("request");
    fs::write(
        &request,
        [
            Connect::new(Version::V311, "device").encode(),
            vec![0xE0, 0],
        ]
        .concat(),
    )
    .unwrap();
    for (flags, has_ticket) in [(&[][..], true), (&["--no-tls-tickets"], false)] {
        let sidecar = Sidecar::start(
            broker.address,
            &certificates.flags(&[&SERVER[..], flags].concat()),
        );
        for version in ["-tls1_2", "-tls1_3"] {
            let mut client = stock_client("openssl");
            client.args([
                "s_client",
                "-quiet",
                "-msg",
                version,
                "-connect",
                &sidecar.listen().to_string(),
            ]);
            let output = client.stdin(File::open(&request).unwrap()).output();
            let trace = String::from_utf8_lossy(&output.unwrap().stdout).into_owned();
            assert!(trace.contains("Finished"), "{trace}");
            assert_eq!(trace.contains("NewSessionTicket"), has_ticket, "{trace}");
        }
    }
}

#[test]
fn openssl_needs_a_second_hello_unless_p384_is_excluded() {
    let (certificates, broker) = (Certificates::new(), Mosquitto::start(""));
    for (flags, hellos) in [(&[][..], 2), (&["--tls-curves", "X25519"], 1)] {
        let flags = certificates.flags(&[&SERVER[..], flags].concat());
        let sidecar = Sidecar::start(broker.address, &flags);
        let mut client = stock_client("openssl");
        client.args([
            "s_client",
            "-msg",
            "-connect",
            &sidecar.listen().to_string(),
        ]);
        let trace = String::from_utf8_lossy(&client.output().unwrap().stdout).into_owned();
        assert!(trace.contains("Finished"), "{trace}");
        assert_eq!(trace.matches("ClientHello").count(), hellos, "{trace}");
    }
}

#[test]
fn paho_c_receives_each_packet_over_websocket() {
    let (certificates, broker) = (Certificates::new(), Mosquitto::start(""));
    let client = compile(&certificates, "paho_c_client", &["-lpaho-mqtt3cs"]);
    retain_messages(&broker);
    let echoes = ["4000", "1", "1000000"];
    for (scheme, flags) in [("ws", &[][..]), ("wss", &SERVER)] {
        let listen = format!("{scheme}://127.0.0.1:0").leak();
        let flags =
            certificates.flags(&[flags, &["--listen", listen, "--max-message-size=1Mi"]].concat());
        let sidecar = Sidecar::start(broker.address, &flags);
        let url = format!("{scheme}://{}", sidecar.listen());
        let output = stock_client(&client)
            .args([&url, "21"])
            .args(echoes)
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
        let sizes = String::from_utf8(output.stdout).unwrap();
        assert_eq!(Vec::from_iter(sizes.lines().skip(21)), echoes);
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
        let flags = certificates.flags(&[&SERVER[..], &["--tls-max-record", flag]].concat());
        let sidecar = Sidecar::start(broker.address, &flags);
        let mut client = stock_client("openssl");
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
const SERVER: [&str; 4] = ["--tls-cert", "@server.crt", "--tls-key", "@server.key"];
const TLS_LIBRARIES: [&str; 3] = ["-lbearssl", "-lmbedtls", "-lwolfssl"];
