//! Shutdown: sizegate accepts no more clients, ends their connections without a close, and exits.

use std::io::ErrorKind;
use std::net::TcpStream;

use rustix::process::{Pid, Signal, kill_process};

use crate::support::mqtt::{Version, sized_publish};
use crate::support::{
    Conversation, From, Peer, amqp10, amqp091, expect_quiet, field, free_port, message, pass,
    program, wait_for,
};

#[test]
fn a_shutdown_accepts_no_clients_and_waits_for_a_packet_in_flight() {
    let (mut conversation, mut client, mut broker, rest) = shutdown_within_a_packet();
    assert_eq!(conversation.sidecar.get("/livez").0, 200);
    wait_for("a late client is refused", || {
        let late = TcpStream::connect(conversation.sidecar.listen());
        late.err()
            .filter(|it| it.kind() == ErrorKind::ConnectionRefused)
    });
    broker.send(&rest);
    client.expect(&rest, "the rest of the message");
    client.expect_eof("the end of the stream");
    broker.expect_gone("the end without DISCONNECT");
    drop((client, broker));
    assert_eq!(conversation.sidecar.wait().code(), Some(0));
}

#[test]
#[cfg(target_os = "linux")]
fn a_shutdown_does_not_wait_for_clients_that_do_not_read() {
    let mut conversation = Conversation::start(&["--linger", "1h"]);
    let mut clients = Vec::new();
    let mut brokers = ["mqtt", "amqp091", "amqp10"].map(|protocol| {
        let (client, broker) = conversation.greeted(protocol);
        clients.push(client);
        broker
    });
    // Its broker would send these deliveries again.
    let persistent = b"\x10\x0D\0\x04MQTT\x04\0\0\x3C\0\x01p".to_vec();
    let backlog = sized_publish(Version::V311, 1, "t", 100).repeat(3);
    let answer = [Version::V311.connack(), &backlog].concat();
    let (_subscriber, broker) =
        conversation.play(&[(From::Client, persistent), (From::Broker, answer)]);

    let unread = sized_publish(Version::V5, 0, "t", 100);
    brokers[0].send(&unread);
    wait_for("the delivery", || clients[0].socket().peek(&mut [0]).ok());

    begin_shutdown(&conversation);
    for mut broker in brokers.into_iter().chain(broker) {
        broker.end();
        broker.read_to_the_end();
    }
    assert_eq!(conversation.sidecar.wait().code(), Some(0));
    clients[0].expect(&unread, "the delivery");
    clients[0].expect_eof("the end of the stream");
}

/// After a failed write, a library drops the deliveries that it has not handled.
#[test]
#[cfg(target_os = "linux")]
fn a_shutdown_waits_for_a_subscriber_with_a_backlog_and_names_it() {
    let mut conversation = Conversation::start(&["--linger", "2s"]);
    let (mut client, mut broker) = conversation.client(Version::V5, "slow");
    let backlog = sized_publish(Version::V5, 1, "t", 100).repeat(3);
    pass(&mut broker, &mut client, &backlog, "the backlog");
    begin_shutdown(&conversation);
    broker.expect_gone("the end without DISCONNECT");
    drop(broker);

    let line = conversation.sidecar.nth_line("shutdown delayed", 1);
    let named = ["client", "waited_for"].map(|name| field(&line, name));
    assert_eq!(named, ["slow", "client"]);
    assert!(line["waited_seconds"].as_f64() >= Some(2.0), "{line}");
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
fn the_first_signal_logs_how_long_the_ports_stay_closed() {
    for signal in ["TERM", "INT"] {
        let conversation = Conversation::start(&["--drain-timeout=20s", "--linger=3s"]);
        conversation.sidecar.signal(signal);
        let hint = field(
            &conversation.sidecar.nth_line("shutdown requested", 1),
            "hint",
        );
        assert!(
            hint.starts_with("the ports stay closed for up to 23s"),
            "{hint}"
        );
        assert!(
            hint.ends_with("a second signal stops sizegate at once"),
            "{hint}"
        );
    }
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

#[test]
fn a_worker_ends_first_with_or_without_a_job_while_other_clients_keep_their_time() {
    for protocol in ["amqp10", "amqp091"] {
        for limit in [
            "--max-message-size=0",
            "--max-message-size=1Mi",
            "--dry-run",
        ] {
            let conversation = Conversation::start(&["--drain-timeout=10h", limit]);
            let _oldest = conversation.greeted(protocol);
            let (mut sender, mut sender_broker) = conversation.greeted(protocol);
            let (mut idle, mut idle_broker) = worker(&conversation, protocol);
            pass(
                &mut idle,
                &mut idle_broker,
                &done(protocol, 0),
                "its last job",
            );
            let (mut busy, _busy_broker) = worker(&conversation, protocol);
            begin_shutdown(&conversation);
            busy.expect_eof("the end, although it is the youngest");
            idle.expect_eof("the end, although it holds no job");
            pass(
                &mut sender,
                &mut sender_broker,
                &message(protocol, 0, 10),
                "a message",
            );
        }
    }
}

#[test]
fn a_worker_finishes_its_message_of_several_frames_but_gets_no_further_job() {
    for protocol in ["amqp10", "amqp091"] {
        let result = message(protocol, 0, 60_000);
        let first_frames = match protocol {
            "amqp10" => u32::from_be_bytes(result[..4].try_into().unwrap()) as usize,
            _ => amqp091::publish_head("t", 60_000).len(),
        };
        for sent in [first_frames, 20_000] {
            let conversation = Conversation::start(&["--drain-timeout=10h"]);
            let (mut client, mut broker) = worker(&conversation, protocol);
            let (mut other, _other_broker) = worker(&conversation, protocol);
            let (begun, rest) = result.split_at(sent);
            pass(&mut client, &mut broker, begun, "a part of the result");
            begin_shutdown(&conversation);
            other.expect_eof("the end of a worker that sends nothing");
            // The job follows a heartbeat, whose arrival shows that sizegate has read both.
            let heartbeat = match protocol {
                "amqp10" => vec![0, 0, 0, 8, 2, 0, 0, 0],
                _ => amqp091::frame(8, 0, &[]),
            };
            broker.send([&heartbeat[..], &job(protocol, 1)].concat());
            client.expect(heartbeat, "the heartbeat");
            let (middle, last) = rest.split_at(rest.len() - 10);
            client.send(middle);
            client.send([last, &done(protocol, 0)].concat());
            // The stop follows the current frame in AMQP 1.0, and the message in AMQP 0-9-1.
            let stop_at = match protocol {
                "amqp10" => sent.next_multiple_of(first_frames),
                _ => result.len(),
            };
            broker.expect(&result[sent..stop_at], "more of the result");
            expect_stop(&mut broker, protocol);
            broker.expect(
                [&result[stop_at..], &done(protocol, 0)].concat(),
                "its end, and the acknowledgement",
            );
            client.expect_eof("the end, without the second job");
        }
    }
}

#[test]
fn a_withheld_job_does_not_hold_back_the_window_for_the_worker_s_message() {
    let conversation = Conversation::start(&["--drain-timeout=10h"]);
    let (mut client, mut broker) = worker(&conversation, "amqp10");
    let (mut other, _other_broker) = worker(&conversation, "amqp10");
    // next-incoming-id, incoming-window, next-outgoing-id and outgoing-window.
    let flow =
        |fields: [u8; 4]| amqp10::performative(amqp10::FLOW, &fields.map(|it| vec![0x52, it]));
    pass(
        &mut broker,
        &mut client,
        &flow([0, 1, 1, 99]),
        "a window of one frame",
    );
    let result = message("amqp10", 0, 60_000);
    let (first, rest) =
        result.split_at(u32::from_be_bytes(result[..4].try_into().unwrap()) as usize);
    pass(&mut client, &mut broker, first, "that frame");
    begin_shutdown(&conversation);
    other.expect_eof("the end of a worker that sends nothing");
    pass(
        &mut broker,
        &mut client,
        &[job("amqp10", 1), flow([1, 99, 2, 99])].concat(),
        "a job, and a new window",
    );
    expect_stop(&mut broker, "amqp10");
    pass(&mut client, &mut broker, rest, "the rest of the result");
    client.expect_eof("the end after the result");
}

#[test]
fn a_consumer_whose_queue_ends_with_it_keeps_its_time_and_finishes_its_jobs() {
    let null = || vec![0x40];
    let dynamic = amqp10::described(0x28, &[null(), null(), null(), null(), vec![0x41]]);
    let attach = amqp10::performative(
        amqp10::ATTACH,
        &[
            b"\xA1\x06jobs-1".to_vec(),
            vec![0x52, 1],
            vec![0x41],
            null(),
            null(),
            dynamic,
        ],
    );
    for (protocol, requests, answer) in [
        (
            "amqp10",
            [attach, amqp10::flow(JOBS, 100)],
            amqp10::attach_sender(JOBS),
        ),
        (
            "amqp091",
            [amqp091::declare("own", false), consume("own")],
            Vec::new(),
        ),
    ] {
        let conversation = Conversation::start(&["--drain-timeout=10h"]);
        let mut consumers = [(); 2].map(|()| {
            let (mut client, mut broker) = conversation.greeted(protocol);
            pass(
                &mut client,
                &mut broker,
                &requests.concat(),
                "a subscription",
            );
            pass(&mut broker, &mut client, &answer, "its answer");
            pass(&mut broker, &mut client, &job(protocol, 0), "the first job");
            (client, broker)
        });
        begin_shutdown(&conversation);
        for (client, broker) in &mut consumers {
            (1..50).for_each(|id| pass(broker, client, &job(protocol, id), "a job"));
            (0..50).for_each(|id| pass(client, broker, &done(protocol, id), "an acknowledgement"));
        }
        let [(mut oldest, _its_broker), (mut client, mut broker)] = consumers;
        oldest.expect_eof("the end of the consumer whose time has come");
        pass(&mut broker, &mut client, &job(protocol, 50), "a later job");
    }
}

#[test]
fn on_request_a_shutdown_waits_until_a_worker_has_acknowledged_its_jobs() {
    for protocol in ["amqp10", "amqp091"] {
        for limit in ["--max-message-size=0", "--max-message-size=1Mi"] {
            let mut conversation =
                Conversation::start(&["--drain-timeout=1h", "--drain-jobs=wait", limit]);
            let (mut client, mut broker) = worker(&conversation, protocol);
            begin_shutdown(&conversation);
            // A later job is delivered too, and each exchange shows that the connection is still open.
            for id in 1..50 {
                pass(&mut broker, &mut client, &job(protocol, id), "the next job");
                pass(
                    &mut client,
                    &mut broker,
                    &done(protocol, id - 1),
                    "an acknowledgement",
                );
            }
            let last = [done(protocol, 49), message(protocol, 0, 10)].concat();
            pass(
                &mut client,
                &mut broker,
                &last,
                "the last acknowledgement, and a result",
            );
            client.expect_eof("the end of the stream");
            drop((client, broker));
            assert_eq!(conversation.sidecar.wait().code(), Some(0), "{protocol}");
        }
    }
}

#[test]
fn a_job_that_outlasts_the_drain_timeout_ends_with_a_close_to_the_broker() {
    let mut conversation =
        Conversation::start(&["--drain-timeout=1s", "--drain-jobs=wait", "--linger=1h"]);
    let (mut client, mut broker) = worker(&conversation, "amqp091");
    conversation.sidecar.signal("TERM");
    client.expect_eof("the end of the stream");
    amqp091::Frame::expect(&mut broker, amqp091::CLOSE);
    drop((client, broker));
    assert_eq!(conversation.sidecar.wait().code(), Some(0));
}

/// A client that holds the job 0, and the broker's end.
pub fn worker(conversation: &Conversation, protocol: &str) -> (Peer, Peer) {
    let (mut client, mut broker) = conversation.greeted(protocol);
    if protocol == "amqp10" {
        let attach = [amqp10::attach_receiver(JOBS), amqp10::flow(JOBS, 100)].concat();
        pass(&mut client, &mut broker, &attach, "a receiver");
        pass(
            &mut broker,
            &mut client,
            &amqp10::attach_sender(JOBS),
            "its sender",
        );
    } else {
        pass(&mut client, &mut broker, &consume("jobs"), "a consumer");
    }
    pass(&mut broker, &mut client, &job(protocol, 0), "a job");
    (client, broker)
}

/// A basic.consume with acknowledgements and no-wait.
fn consume(queue: &str) -> Vec<u8> {
    let [queue, tag] = [queue, "c"].map(amqp091::short);
    amqp091::method(1, (60, 20), &[&[0, 0], &queue, &tag, &[0x08], &[0; 4]])
}

/// Reads the frame with which sizegate stops a worker's deliveries.
fn expect_stop(broker: &mut Peer, protocol: &str) {
    match protocol {
        "amqp10" => assert_eq!(amqp10::Frame::read(broker).code, Some(amqp10::FLOW)),
        _ => drop(amqp091::Frame::expect(broker, (60, 30))),
    }
}

const JOBS: amqp10::Link = amqp10::Link {
    handle: 1,
    address: "jobs",
};

fn job(protocol: &str, id: u32) -> Vec<u8> {
    match protocol {
        "amqp10" => amqp10::transfer(JOBS, id, false, &amqp10::message(20)),
        _ => amqp091::deliver(u64::from(id) + 1),
    }
}

fn done(protocol: &str, id: u32) -> Vec<u8> {
    match protocol {
        "amqp10" => amqp10::settled(id, amqp10::ACCEPTED),
        _ => amqp091::ack(u64::from(id) + 1, false),
    }
}

fn begin_shutdown(conversation: &Conversation) {
    conversation.sidecar.signal("TERM");
    wait_for("/readyz answers 503", || {
        (conversation.sidecar.get("/readyz").0 == 503).then_some(())
    });
}

/// A sizegate that shuts down while a message is on its way to a client, and the rest of that message.
fn shutdown_within_a_packet() -> (Conversation, Peer, Peer, Vec<u8>) {
    let conversation = Conversation::start(&["--drain-timeout", "1h", "--linger", "1h"]);
    let (mut client, mut broker) = conversation.client(Version::V5, "c");
    let mut publish = sized_publish(Version::V5, 0, "t", 5_000);
    let rest = publish.split_off(1_000);
    broker.send(&publish);
    client.expect(&publish, "the first part of a message");
    begin_shutdown(&conversation);
    (conversation, client, broker, rest)
}

#[test]
fn signals_are_handled_as_soon_as_a_port_accepts() {
    for _ in 0..10 {
        let [listen, upstream] = [(); 2].map(|()| format!("127.0.0.1:{}", free_port()));
        let mut command = program();
        command.args(["--listen", &listen, "--upstream", &upstream, "--admin=off"]);
        command.args(["--on-broker-down=wait", "--log-level=error"]);
        let mut child = command.spawn().unwrap();

        // A pause between two attempts would miss the moment.
        while TcpStream::connect(&listen).is_err() {
            assert_eq!(child.try_wait().unwrap(), None);
        }
        for signal in [Signal::HUP, Signal::TERM] {
            kill_process(Pid::from_child(&child), signal).unwrap();
        }
        assert_eq!(child.wait().unwrap().code(), Some(0));
    }
}
