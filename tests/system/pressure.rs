//! More clients than fit into the container.

use std::fs::File;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::ops::Range;
use std::process::Command;

use crate::support::amqp10::{self, Link};
use crate::support::mqtt::{Connect, Version, sized_publish};
use crate::support::{
    AsClient, Certificates, Conversation, FakeBroker, Peer, Sidecar, expect_quiet, field, pass,
    program, raise_descriptor_limit,
};

/// A cgroup with a limit of 4 GB, as a folder. The kernel does not know it, so this works with either version of cgroups.
/// `tests/fleet` has real limits.
struct Group(tempfile::TempDir);

impl Group {
    fn new() -> Self {
        let group = Self(tempfile::tempdir().unwrap());
        std::fs::write(group.0.path().join("memory.max"), "4000000000").unwrap();
        std::fs::write(group.0.path().join("memory.current"), "0").unwrap();
        std::fs::write(group.0.path().join("memory.high"), "max").unwrap();
        group
    }

    fn start(&self, more_flags: &[&str]) -> Conversation {
        let broker = FakeBroker::start();
        let flags = ["--upstream", &broker.address.to_string(), "--no-advertise"];
        let sidecar = Sidecar::start_by(self.program(), &[&flags, more_flags].concat());
        Conversation { sidecar, broker }
    }

    /// sizegate, which sees this folder as its group.
    fn program(&self) -> Command {
        let script = "mount --bind \"$0\" /sys/fs/cgroup && exec \"$@\"";
        let mut command = Command::new("unshare");
        command
            .args(["--mount", "sh", "-c", script])
            .arg(self.0.path())
            .arg(program().get_program());
        command
    }

    /// Sets the use.
    fn charge(&self, bytes: u64) {
        self.set("memory.current", bytes);
    }

    /// The file is never empty meanwhile.
    fn set(&self, name: &str, bytes: u64) {
        let path = self.0.path().join(name);
        let mut file = File::options().write(true).open(path).unwrap();
        file.write_all(format!("{bytes:012}").as_bytes()).unwrap();
    }
}

/// A sizegate in a group, and a function that sets the group's use.
fn in_container(more_flags: &[&str]) -> (Conversation, impl Fn(u64) + use<>) {
    let group = Group::new();
    (group.start(more_flags), move |bytes| group.charge(bytes))
}

#[test]
fn check_tells_how_many_clients_fit() {
    let group = Group::new();
    let certificates = Certificates::new();
    let tls = certificates.flags(&["--tls-cert", "@server.crt", "--tls-key", "@server.key"]);
    for (more_flags, idle, sending) in [(&[][..], 228_800, 39_020), (&tls, 149_200, 26_010)] {
        let flags = ["--listen=127.0.0.1:2", "--upstream=127.0.0.1:1", "--check"];
        let output = group.program().args(flags).args(more_flags).output();
        let text = String::from_utf8(output.unwrap().stdout).unwrap();
        assert!(
            text.contains(&format!("about {idle} idle clients fit")),
            "{text}"
        );
        assert!(
            text.contains(&format!("about {sending} clients can send at once")),
            "{text}"
        );
    }
}

#[test]
fn a_client_that_does_not_fit_is_closed_and_the_operator_is_told() {
    let (conversation, charge) = in_container(&["--connect-timeout=1s"]);
    let sidecar = &conversation.sidecar;
    let (mut client, mut broker) = conversation.client(Version::V5, "connected");
    charge(3_550_000_000);
    sidecar.metric_becomes(PRESSURE, &[], 2.0);
    sidecar.metric_becomes("sizegate_memory_fitting_clients", &[], 1.0);
    let line = sidecar.nth_line("memory short", 1).to_string();
    assert!(line.contains("memory.max"), "{line}");
    let late = conversation.connect();
    assert_eq!(late.socket().read(&mut [0]).unwrap(), 0);
    let line = sidecar.nth_line("ceiling exceeded", 1).to_string();
    assert!(line.contains("clients within the memory limit"), "{line}");
    expect_quiet(&mut client, &mut broker);
    charge(0);
    conversation.client(Version::V5, "later");
}

#[test]
fn thousands_of_clients_may_be_unidentified_at_once() {
    assert!(raise_descriptor_limit() > 8_000);
    let conversation = Conversation::start(&["--handshake-timeout=10m"]);
    let mut first = conversation.connect();
    let _storm: Vec<_> = (0..2_500).map(|_| conversation.connect()).collect();
    let _last = conversation.client(Version::V311, "last");
    let connect = Connect::new(Version::V311, "first").encode();
    first.send(&connect);
    conversation.broker.accept().expect(connect, "CONNECT");
}

#[test]
fn a_broker_in_the_same_container_locks_nobody_out() {
    let group = Group::new();
    std::fs::write(group.0.path().join("memory.stat"), "anon 3900000000\n").unwrap();
    group.charge(3_901_000_000);
    let conversation = group.start(&[]);
    let (mut client, mut broker) = conversation.client(Version::V5, "device");
    let message = sized_publish(Version::V5, 0, "t", 1 << 20);
    pass(&mut broker, &mut client, &message, "a large message");
    assert_eq!(conversation.sidecar.metrics().value(PRESSURE, &[]), 0.0);
}

#[test]
fn a_silent_socket_makes_room_for_a_client() {
    let (conversation, charge) = in_container(&[]);
    let silent = conversation.connect();
    let _connected = conversation.client(Version::V5, "connected");
    charge(3_550_000_000);
    conversation.sidecar.metric_becomes(PRESSURE, &[], 2.0);
    conversation.client(Version::V5, "honest");
    assert_eq!(silent.socket().read(&mut [0]).unwrap(), 0);
}

#[test]
fn stalled_connections_are_closed_before_the_limit_and_others_are_not() {
    let (conversation, charge) = in_container(&[]);
    let sidecar = &conversation.sidecar;
    let (mut client, mut broker) = conversation.client(Version::V5, "healthy");
    let (_device, its_broker) = conversation.client(Version::V5, "device");
    let message = sized_publish(Version::V5, 0, "t", 1 << 20);
    charge(3_850_000_000);
    while its_broker.socket().write_all(&message).is_ok() {}
    sidecar.metric_becomes("sizegate_memory_evictions_total", &[], 1.0);
    sidecar.nth_line("memory short", 1);
    sidecar.nth_line("stalled connection closed", 1);
    expect_quiet(&mut client, &mut broker);
    charge(0);
    sidecar.metric_becomes(PRESSURE, &[], 0.0);
    pass(&mut broker, &mut client, &message, "a large message");
}

#[test]
fn at_the_limit_itself_even_a_slow_reader_is_closed() {
    let (conversation, charge) = in_container(&[]);
    let (device, broker) = conversation.client(Version::V5, "device");
    let sidecar = &conversation.sidecar;
    let message = sized_publish(Version::V5, 0, "t", 1 << 20);
    std::thread::spawn(move || while let Ok(1..) = device.socket().read(&mut [0; 8]) {});
    broker.socket().write_all(&message[..100_000]).unwrap();
    charge(3_950_000_000);
    let _ = broker.socket().write_all(&message[100_000..]);
    assert!((0..50).any(|_| broker.socket().write_all(&message).is_err()));
    sidecar.nth_line("stalled connection closed", 1);
}

#[test]
fn two_instances_keep_their_links_in_a_shortage_and_one_that_fills_the_memory_alone_is_closed() {
    let group = Group::new();
    group.set("memory.max", 32_000_000);
    let conversation = group.start(&["--max-message-size=1Mi", "--linger=1s"]);
    let sidecar = &conversation.sidecar;
    let mut instances = [(); 2].map(|()| conversation.greeted("amqp10"));
    group.charge(28_500_000);
    sidecar.metric_becomes(PRESSURE, &[], 2.0);
    for (client, broker) in &mut instances {
        attach(client, broker, 1..30_000);
    }

    let [(mut client, mut broker), (leaker, mut its_broker)] = instances;
    let mut socket = leaker.socket();
    std::thread::scope(|scope| {
        scope.spawn(|| socket.write_all(&attaches(30_000..70_000)));
        its_broker.read_to_the_end();
    });
    drop((leaker, its_broker));
    let closed = sidecar.nth_line("ceiling exceeded", 1);
    assert_eq!(closed["ceiling"], "links");

    let lines = sidecar.log_lines().into_iter();
    let named = lines.filter(|it| field(it, "message") == "links take much memory");
    let named = Vec::from_iter(named.map(|it| it["connection"].clone()));
    assert_eq!(named, [1, 2]);
    assert_eq!(closed["connection"], 2);
    attach(&mut client, &mut broker, 30_000..30_100);
}

/// The client attaches a consumer for each of these handles, and the broker gets them all.
fn attach(client: &mut Peer, broker: &mut Peer, handles: Range<u32>) {
    for first in handles.clone().step_by(100) {
        let batch = attaches(first..handles.end.min(first + 100));
        pass(client, broker, &batch, "attaches");
    }
}

fn attaches(handles: Range<u32>) -> Vec<u8> {
    let address = "q";
    Vec::from_iter(handles.flat_map(|handle| amqp10::attach_receiver(Link { handle, address })))
}

#[test]
fn a_limit_is_followed_as_it_falls_and_rises() {
    let group = Group::new();
    group.charge(89_000_000);
    let conversation = group.start(&[]);
    let sidecar = &conversation.sidecar;
    group.set("memory.max", 100_000_000);
    sidecar.metric_becomes(PRESSURE, &[], 2.0);
    group.set("memory.max", 200_000_000);
    assert_eq!(
        sidecar.nth_line("memory limit changed", 2)["limit"],
        200_000_000
    );
    sidecar.metric_becomes(PRESSURE, &[], 0.0);
    conversation.client(Version::V5, "later");
}

#[test]
fn incomplete_tls_records_raise_the_pressure_metric_and_only_delay_a_new_client() {
    let (group, certificates) = (Group::new(), Certificates::new());
    // That makes four permits.
    group.set("memory.max", 4 << 20);
    group.charge(5 << 19);
    let flags = certificates.flags(&["--tls-cert", "@server.crt", "--tls-key", "@server.key"]);
    let (conversation, config) = (group.start(&flags), AsClient::of(&certificates).config());
    let log_in = || {
        let client = conversation.connect().secure(config.clone(), "localhost");
        let (mut client, connect) = (client.unwrap(), Connect::new(Version::V5, "").encode());
        client.send(&connect);
        let mut broker = conversation.broker.accept();
        broker.expect(connect, "CONNECT");
        broker.send(Version::V5.connack());
        client.expect(Version::V5.connack(), "CONNACK");
        (client, broker)
    };
    let stopped = [(); 100].map(|()| log_in());
    for (client, _) in &stopped {
        // The header of a record of 16 KiB, and its first byte.
        client.socket().write_all(&[23, 3, 3, 0x40, 0, 0]).unwrap();
    }
    conversation.sidecar.metric_becomes(PRESSURE, &[], 1.0);
    let (mut client, mut broker) = log_in();
    let message = sized_publish(Version::V5, 0, "t", 30_000);
    client.send(&message);
    broker.expect(&message, "a large message");
    drop(stopped);
    conversation.sidecar.metric_becomes(PRESSURE, &[], 0.0);
}

#[test]
fn a_soft_limit_is_named_and_costs_no_client_its_place() {
    let group = Group::new();
    let conversation = group.start(&[]);
    group.charge(100_000_000);
    group.set("memory.high", 100_000_000);
    let line = conversation.sidecar.nth_line("memory near memory.high", 1);
    assert!(line.to_string().contains("MemoryHigh"), "{line}");
    let (mut client, mut broker) = conversation.client(Version::V5, "later");
    expect_quiet(&mut client, &mut broker);
}

#[test]
fn at_the_limit_a_connection_is_freed_when_its_client_has_left() {
    let (conversation, charge) = in_container(&[]);
    let (mut client, mut broker) = conversation.client(Version::V5, "device");
    charge(3_950_000_000);
    conversation.sidecar.metric_becomes(PRESSURE, &[], 3.0);
    client.send([0xE0, 0]);
    drop(client);
    broker.expect([0xE0, 0], "DISCONNECT");
    broker.read_to_the_end();
    drop(broker);
    conversation.sidecar.nth_line("connection closed", 1);
}

#[test]
fn the_last_client_of_a_full_fleet_begins_with_64_kib() {
    let group = Group::new();
    group.set("memory.max", 16 << 20);
    let conversation = group.start(&[]);
    let clients: Vec<_> = (0..200)
        .map(|number| conversation.client(Version::V5, &format!("device{number}")))
        .collect();
    let buffers = [0, 48, 199].map(|it| buffer_in_kib(&conversation, clients[it].0.socket()));
    assert!(matches!(buffers, [128..=1_024, 64, 64]), "{buffers:?}");
}

/// The receive buffer of sizegate's socket for this client.
fn buffer_in_kib(conversation: &Conversation, client: &TcpStream) -> usize {
    let ports = [conversation.sidecar.listen(), client.local_addr().unwrap()].map(|it| it.port());
    let filter = format!("( sport = :{} and dport = :{} )", ports[0], ports[1]);
    let listed = Command::new("ss")
        .args(["-Htmn", &filter])
        .output()
        .unwrap();
    let listed = String::from_utf8(listed.stdout).unwrap();
    let size = listed.split(',').find_map(|it| it.strip_prefix("rb"));
    size.unwrap().parse::<usize>().unwrap() >> 10
}

const PRESSURE: &str = "sizegate_memory_pressure";
