//! Shutdown: sizegate accepts no more clients, ends their connections without a close, and exits.

use std::io::Read;

use crate::support::mqtt::{Version, sized_publish};
use crate::support::{Conversation, Peer, expect_quiet, field, wait_for};

#[test]
fn a_shutdown_accepts_no_clients_and_waits_for_a_packet_in_flight() {
    let (mut conversation, mut client, mut broker, rest) = shutdown_within_a_packet();
    assert_eq!(conversation.sidecar.get("/livez").0, 200);
    // A client that connects now is refused, or its connection ends without data.
    if let Ok(mut late) = std::net::TcpStream::connect(conversation.sidecar.listen()) {
        let seen = late.read_to_end(&mut Vec::new());
        assert!(seen.as_ref().map_or(true, |count| *count == 0), "{seen:?}");
    }
    broker.send(&rest);
    client.expect(&rest, "the rest of the message");
    client.expect_eof("the end of the stream");
    broker.expect_gone("the end without DISCONNECT");
    drop((client, broker));
    assert_eq!(conversation.sidecar.wait().code(), Some(0));
}

#[test]
fn a_second_signal_cuts_all_connections_and_changes_the_exit_code() {
    let (mut conversation, mut client, _broker, _) = shutdown_within_a_packet();
    conversation.sidecar.signal("TERM");
    assert_eq!(conversation.sidecar.wait().code(), Some(1));
    client.expect_gone("the end within a message");
}

#[test]
fn a_hangup_signal_ends_no_connection() {
    let conversation = Conversation::start(&[]);
    let (mut client, mut broker) = conversation.client(Version::V5, "c");
    conversation.sidecar.signal("HUP");
    conversation.sidecar.nth_line("certificates unchanged", 1);
    expect_quiet(&mut client, &mut broker);
    conversation.expect_no_other_connection();
}

#[test]
fn a_shutdown_ends_the_client_s_stream_before_the_broker_answers() {
    for protocol in ["amqp10", "amqp091"] {
        let mut conversation = Conversation::start(&["--drain-timeout", "0s"]);
        let (mut client, broker) = conversation.greeted(protocol);
        conversation.sidecar.signal("TERM");
        client.expect_eof("the end of the stream");
        drop((client, broker));
        assert_eq!(conversation.sidecar.wait().code(), Some(0));
        let log = conversation.sidecar.log_to_its_end();
        let drained = log.iter().filter(|line| field(line, "reason") == "drain");
        assert_eq!(drained.count(), 1, "{protocol}: {log:?}");
    }
}

/// A sizegate that shuts down while a message is on its way to a client, and the rest of that message.
fn shutdown_within_a_packet() -> (Conversation, Peer, Peer, Vec<u8>) {
    let conversation = Conversation::start(&["--drain-timeout", "1h", "--linger", "1h"]);
    let (mut client, mut broker) = conversation.client(Version::V5, "c");
    let mut publish = sized_publish(Version::V5, 0, "t", 5_000);
    let rest = publish.split_off(1_000);
    broker.send(&publish);
    client.expect(&publish, "the first part of a message");
    conversation.sidecar.signal("TERM");
    wait_for("/readyz answers 503", || {
        (conversation.sidecar.get("/readyz").0 == 503).then_some(())
    });
    (conversation, client, broker, rest)
}
