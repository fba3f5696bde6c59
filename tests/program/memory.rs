//! The memory use of the program.

use std::collections::BTreeMap;
use std::io::Write;
use std::net::Shutdown;
use std::thread;

use crate::support::mqtt::{Connect, Version, sized_publish};
use crate::support::{
    AsClient, Certificates, Conversation, PROTOCOLS, message, pass, raise_descriptor_limit,
    wait_for,
};

#[test]
fn the_program_is_not_charged_for_huge_pages() {
    assert!(!Conversation::start(&[]).sidecar.may_get_huge_pages());
}

#[test]
fn the_size_of_a_message_does_not_affect_memory_use() {
    let play = |protocol: &str, mode: &str, verdict: &str| {
        let conversation = Conversation::start(&["--max-message-size=1Mi", "--linger=1s", mode]);
        let (mut client, mut broker) = conversation.greeted(protocol);
        let sidecar = &conversation.sidecar;
        let before = sidecar.peak_rss_kib();
        let writer = client.writer();
        thread::scope(|scope| {
            scope.spawn(move || {
                // A disconnected client cannot send the whole message.
                let _ = writer.socket().write_all(&message(protocol, 0, 64_000_000));
                let _ = writer.socket().shutdown(Shutdown::Write);
            });
            scope.spawn(move || broker.read_to_the_end());
            client.read_to_the_end();
        });
        let labels = [("protocol", protocol), ("verdict", verdict)];
        sidecar.metric_becomes("sizegate_messages_total", &labels, 1.0);
        let grown = sidecar.peak_rss_kib().saturating_sub(before);
        assert!(grown < 16 * 1024, "{protocol} {mode}: {grown} KiB");
    };
    thread::scope(|scope| {
        for protocol in PROTOCOLS {
            scope.spawn(move || {
                for mode in ["reject", "detach", "close"] {
                    play(protocol, &format!("--on-oversize={mode}"), "denied");
                }
                play(protocol, "--dry-run", "would-deny");
            });
        }
    });
}

#[test]
fn a_thousand_incomplete_messages_need_little_memory() {
    raise_descriptor_limit();
    let mut conversation = Conversation::start(&["--max-message-size", "1Gi"]);
    let before = conversation.sidecar.descriptors();
    // The first connections fill the pool of buffers.
    drop(conversation.greeted("mqtt"));
    let rss = conversation.sidecar.rss_kib();
    let mut all = Vec::new();
    for protocol in PROTOCOLS {
        let message = message(protocol, 0, 64_000_000);
        for number in 0..334 {
            let (mut client, broker) = conversation.greeted_as(protocol, number);
            client.send(&message[..64 * 1024]);
            all.push((client, broker));
        }
    }
    let grown = conversation.sidecar.peak_rss_kib() - rss;
    // 8 KiB for each connection, and buffers that are in use for a moment.
    assert!(grown < 1_002 * 8 + 3 * 1024, "{grown} KiB");
    drop(all);
    conversation
        .sidecar
        .expect_nothing_left(before + super::faults::PIPES);
}

#[test]
fn an_idle_tls_connection_needs_little_memory() {
    let certificates = Certificates::new();
    let flags = certificates.flags(&["--tls-cert", "@server.crt", "--tls-key", "@server.key"]);
    let conversation = Conversation::start(&flags);
    let config = AsClient::of(&certificates).config();
    let message = sized_publish(Version::V5, 0, "t", 20_000);
    let (mut connections, mut before) = (Vec::new(), 0);
    for count in 0..80 {
        // The first connections fill the pool of buffers.
        if count == 20 {
            before = conversation.sidecar.rss_kib();
        }
        let mut client = conversation
            .connect()
            .secure(config.clone(), "localhost")
            .unwrap();
        let connect = Connect::new(Version::V5, &format!("c{count}")).encode();
        client.send(&connect);
        let mut broker = conversation.broker.accept();
        broker.expect(&connect, "CONNECT");
        for bytes in [Version::V5.connack(), &message] {
            broker.send(bytes);
            client.expect(bytes, "a packet of the broker");
        }
        client.send(&message);
        broker.expect(&message, "a message of the client");
        connections.push((client, broker));
    }
    let grown = conversation.sidecar.rss_kib().saturating_sub(before);
    assert!(grown < 60 * 48, "60 idle connections cost {grown} KiB");
}

#[test]
fn the_read_ahead_of_a_client_that_has_left_is_returned_to_the_system() {
    let conversation = Conversation::start(&["--rate=1msg/1h", "--threads=2"]);
    let sidecar = &conversation.sidecar;
    let (mut client, mut broker) = conversation.greeted("mqtt");
    let before = sidecar.rss_kib();
    let grown_mib = || sidecar.rss_kib().saturating_sub(before) >> 10;
    client.send(sized_publish(Version::V5, 0, "t", 100_000).repeat(300));
    wait_for("the messages are read ahead", || {
        (grown_mib() >= 25).then_some(())
    });
    drop(client);
    broker.read_to_the_end();
    drop(broker);
    wait_for("the memory is returned", || (grown_mib() < 5).then_some(()));
}

#[test]
fn stalled_receivers_hold_only_the_budget_and_a_fixed_amount_each() {
    assert_stalls_are_bounded(4 << 20, 256 << 10, true);
}

#[test]
#[cfg(target_os = "linux")]
fn a_broker_is_offered_the_segment_size_of_its_client() {
    let conversation = Conversation::start(&[]);
    // The kernel also keeps segments below half of the receiver's window, which begins small.
    for (offered, expected) in [
        (Some(1_400), 1_388..=1_400),
        (Some(100), 500..=536),
        (None, 1_500..=65_535),
    ] {
        let client =
            socket2::Socket::new(socket2::Domain::IPV4, socket2::Type::STREAM, None).unwrap();
        offered.inspect(|size| client.set_tcp_mss(*size).unwrap());
        client
            .connect(&conversation.sidecar.listen().into())
            .unwrap();
        client
            .send(&Connect::new(Version::V5, "c").encode())
            .unwrap();
        let broker = conversation.broker.accept();
        let segment = socket2::SockRef::from(broker.socket()).tcp_mss().unwrap();
        assert!(expected.contains(&segment), "{offered:?}: {segment}");
    }
}

#[test]
fn a_client_that_closes_without_reading_loses_no_small_burst() {
    let conversation = Conversation::start(&[]);
    let connect = Connect::new(Version::V5, "c").encode();
    let burst = [connect, sized_publish(Version::V5, 0, "t", 20_000)].concat();
    // sizegate is too slow to read anything before the reset.
    conversation.sidecar.signal("STOP");
    let mut client = conversation.connect();
    client.send(&burst);
    client.reset();
    conversation.sidecar.signal("CONT");
    conversation.broker.accept().expect(&burst, "the burst");
}

#[test]
fn receivers_that_never_kept_up_hold_little_beside_the_budget() {
    // Every second stream is an upload. An upload's socket has the system's buffer.
    assert_stalls_are_bounded(256 << 10, (26 + 128 / 2) << 10, false);
}

fn assert_stalls_are_bounded(budget: usize, each: usize, is_fast_first: bool) {
    const CLIENTS: usize = 24;
    let conversation = Conversation::start(&[&format!("--buffer-memory={budget}")]);
    let large = sized_publish(Version::V5, 0, "t", 1 << 20).repeat(3);
    let small = sized_publish(Version::V5, 0, "t", 1 << 10).repeat(3 << 10);
    let mut streams: Vec<_> = (0..CLIENTS)
        .map(|number| {
            let (client, broker) = conversation.greeted_as("mqtt", number);
            let (mut sender, mut receiver) = match number % 2 {
                0 => (broker, client),
                _ => (client, broker),
            };
            let socket = socket2::SockRef::from(receiver.socket());
            socket.set_recv_buffer_size(128 << 10).unwrap();
            let bytes = if number % 3 == 0 { &small } else { &large };
            if is_fast_first {
                pass(&mut sender, &mut receiver, bytes, "what is read fast");
            }
            (sender, receiver, bytes)
        })
        .collect();
    let mut most = 0;
    thread::scope(|scope| {
        let mut receivers = Vec::new();
        for (sender, receiver, bytes) in &mut streams {
            let bytes = *bytes;
            scope.spawn(move || sender.send(bytes));
            receivers.push((receiver, bytes));
        }
        // All other receivers are stalled while one reads.
        for (receiver, bytes) in receivers {
            receiver.expect(bytes, "the backlog");
            most = most.max(queued_bytes(&conversation));
        }
    });
    let expected = CLIENTS * (4 << 10)..budget + CLIENTS * each;
    assert!(expected.contains(&most), "{most} bytes in sockets");
}

#[test]
fn connections_borrow_while_they_are_fast_and_repay_when_quiet_or_closed() {
    const USED: &str = "sizegate_buffer_memory_used_bytes";
    let conversation = Conversation::start(&["--buffer-memory=1Mi"]);
    let metric = |name| conversation.sidecar.metrics().value(name, &[]);
    let budget = metric("sizegate_buffer_memory_limit_bytes");
    let (mut client, mut broker) = conversation.greeted("mqtt");
    assert_eq!((budget, metric(USED)), (1_048_576.0, 0.0));
    let publish = sized_publish(Version::V5, 0, "t", 1 << 20);
    wait_for("more than half of the budget is lent", || {
        pass(&mut broker, &mut client, &publish, "a message");
        (metric(USED) > budget / 2.0).then_some(())
    });
    assert!(metric(USED) <= budget);
    wait_for("the quiet connection repays", || {
        (metric(USED) <= budget / 2.0).then_some(())
    });
    pass(&mut broker, &mut client, &publish, "a message");
    drop((client, broker));
    conversation.sidecar.metric_becomes(USED, &[], 0.0);
}

#[test]
fn only_a_whole_permitted_message_that_did_not_fit_widens_a_connection() {
    for protocol in PROTOCOLS {
        let conversation = Conversation::start(&["--max-message-size=50000", "--dry-run"]);
        let widened = || conversation.sidecar.metrics().value(WIDENED, &[]);
        let (mut client, mut broker) = conversation.greeted(protocol);
        let mut ids = 0..;
        let mut next = |size| message(protocol, ids.next().unwrap(), size);
        let mut send = |bytes: &[u8]| pass(&mut client, &mut broker, bytes, protocol);
        send(&[1_000; 100].map(&mut next).concat());
        for _ in 0..3 {
            send(&next(60_000));
        }
        let picture = next(30_000);
        for part in picture.chunks(10_000) {
            assert_eq!(widened(), 0.0, "{protocol}");
            send(part);
        }
        wait_for("the connection widens", || {
            send(&next(30_000));
            (widened() > 0.0).then_some(())
        });
        drop((client, broker));
        conversation.sidecar.metric_becomes(WIDENED, &[], 0.0);
    }
}

#[test]
fn a_widened_tls_device_still_gets_short_records() {
    let certificates = Certificates::new();
    let conversation = Conversation::start(&certificates.flags(&[
        "--tls-cert",
        "@server.crt",
        "--tls-key",
        "@server.key",
    ]));
    let config = AsClient::of(&certificates).config();
    let mut client = conversation.connect().secure(config, "localhost").unwrap();
    client.send(Connect::new(Version::V5, "c").encode());
    let mut broker = conversation.broker.accept();
    broker.read_packet();
    pass(&mut broker, &mut client, Version::V5.connack(), "CONNACK");
    let metric = |name| conversation.sidecar.metrics().value(name, &[]);
    let message = sized_publish(Version::V5, 0, "t", 8_000);
    let mut records = Vec::new();
    // The first of them still comes through the narrow window.
    wait_for("four messages after the connection has widened", || {
        // Without a loan, it is too slow to earn a larger batch.
        let is_slow = metric("sizegate_buffer_memory_used_bytes") == 0.0;
        is_slow.then(|| broker.send(&message))?;
        let mut header = [0; 5];
        client.socket().peek(&mut header).unwrap();
        client.expect(&message, "the message");
        if metric(WIDENED) > 0.0 {
            records.push(u16::from_be_bytes([header[3], header[4]]));
        }
        (records.len() == 4).then_some(())
    });
    // TLS 1.3 adds the type and a tag of 16 bytes.
    assert!(records.iter().all(|len| *len <= 4_096 + 17), "{records:?}");
}

const WIDENED: &str = "sizegate_buffer_memory_widened_bytes";

/// The bytes that wait in the sockets of sizegate.
fn queued_bytes(conversation: &Conversation) -> usize {
    let [listener, broker] = [conversation.sidecar.listen(), conversation.broker.address]
        .map(|address| format!(":{:04X}", address.port()));
    let table = std::fs::read_to_string("/proc/net/tcp").unwrap();
    let rows = table.lines().map(|row| row.split_whitespace().collect());
    // A row can appear twice while other tests open sockets.
    let queues: BTreeMap<_, _> = rows
        .filter(|row: &Vec<_>| row[1].ends_with(&listener) || row[2].ends_with(&broker))
        .map(|row| ((row[1], row[2]), waiting_bytes(row[4], row[5])))
        .collect();
    queues.values().sum()
}

/// A send queue also counts what its receiver has, but has not acknowledged. A stalled receiver delays that for 40 ms, so
/// the queue counts only while nothing is in flight.
fn waiting_bytes(queues: &str, timer: &str) -> usize {
    const RETRANSMIT_TIMER: &str = "01:";
    let (send, receive) = queues.split_once(':').unwrap();
    let [send, receive] = [send, receive].map(|it| usize::from_str_radix(it, 16).unwrap());
    match timer.starts_with(RETRANSMIT_TIMER) {
        true => receive,
        false => receive + send,
    }
}
