//! Artemis and Qpid Broker-J, with Qpid JMS and Artemis's own client.

use std::io::{Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::thread;
use std::time::Duration;

use serde_json::json;

use crate::support::{Driver, OtherBroker, Running, Sidecar, amqp10_client, field};

fn jms(to: SocketAddr) -> Driver {
    let mut jms = Driver::java("qpid_jms");
    jms.connect(to);
    jms
}

fn refusals(sidecar: &Sidecar) -> f64 {
    let denied = [("verdict", "denied")];
    sidecar.metrics().value("sizegate_messages_total", &denied)
}

/// An address from which uploads reach `to` at no more than 1 MB/s.
fn slow_network(to: SocketAddr) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let carry = |from: &TcpStream, to: &TcpStream| {
        let (mut from, mut to) = (from.try_clone().unwrap(), to.try_clone().unwrap());
        thread::spawn(move || {
            let mut piece = [0; 10_000];
            while let Ok(len @ 1..) = from.read(&mut piece)
                && to.write_all(&piece[..len]).is_ok()
            {
                // This is the network's speed, and no wait for a result.
                thread::sleep(Duration::from_micros(len as u64));
            }
            to.shutdown(Shutdown::Write)
        });
    };
    thread::spawn(move || {
        for client in listener.incoming().map_while(Result::ok) {
            let server = TcpStream::connect(to).unwrap();
            carry(&client, &server);
            carry(&server, &client);
        }
    });
    address
}

const LIMIT: [&str; 2] = ["--max-message-size", "1Mi"];

#[test]
fn qpid_jms_keeps_its_links_and_learns_of_a_rollback() {
    let artemis = OtherBroker::artemis("");
    let sidecar = Sidecar::start(artemis.address, &LIMIT);
    let mut jms = jms(sidecar.listen());
    jms.fails(json!(["send_property", "q", 2_000_000]), "size exceeded");
    jms.ok(json!(["send", "q", "<first>", 100]));

    jms.ok(json!(["begin"]));
    jms.ok(json!(["send", "q", "<second>", 100]));
    jms.call(json!(["send", "q", "<large>", 2_000_000]));
    jms.fails(json!(["commit"]), "TransactionRolledBackException");
    jms.call(json!(["send", "q", "<last>", 100]));
    jms.call(json!(["commit"]));
    jms.call(json!(["subscribe", "q", 0]));
    assert_eq!(jms.receive(2), ["first", "last"]);
}

/// Sends three large messages to the first queue, and consumes all queues but the last through sizegate. Each comes
/// with the refusals that it causes for one message. The last queue has to keep the messages.
fn refuse_in_turn(broker: &OtherBroker, library: &str, queues: &[(&str, usize)]) {
    let sidecar = Sidecar::start(broker.address, &["--max-receive-size", "10000"]);
    let (mut sender, mut consumer) = (Driver::java(library), jms(sidecar.listen()));
    sender.connect(broker.address);
    let ([(first, _), ..], [refusing @ .., (last, _)]) = (queues, queues) else {
        panic!("no queues");
    };
    // Artemis keeps the second one in a file of its own.
    sender.ok(json!(["send", first, "<large>", 20_000]));
    sender.ok(json!(["send", first, "<large>", 2_000_000]));
    sender.ok(json!(["send_property", first, 100_000]));
    let mut expected = 0.0;
    for (queue, each) in refusing {
        consumer.ok(json!(["subscribe", queue, 0]));
        expected += 3.0 * *each as f64;
        sidecar.metric_becomes(
            "sizegate_messages_total",
            &[("verdict", "denied")],
            expected,
        );
        // A message that came back would be refused again before the last of these.
        for _ in 0..3 {
            sender.ok(json!(["send", queue, "<small>", 100]));
            assert_eq!(consumer.receive(1), ["small"]);
        }
        assert_eq!(refusals(&sidecar), expected, "{queue}");
    }
    sender.ok(json!(["subscribe", last, 0]));
    assert_eq!(sender.receive(3).len(), 3);
}

#[test]
fn a_refused_delivery_stays_in_a_queue_to_which_it_would_return() {
    // Only the second delivery from the default DLQ shows that the message has returned.
    let queues = [("q", 1), ("DLQ", 2), ("DLQ", 0)];
    refuse_in_turn(&OtherBroker::artemis(""), "qpid_jms", &queues);
    refuse_in_turn(&OtherBroker::broker_j(), "qpid_jms", &[("q", 1), ("q", 0)]);
}

#[test]
fn a_queue_with_a_dead_letter_address_of_its_own_gets_rid_of_refused_deliveries() {
    // docs/integrations/artemis.md recommends this setting.
    for (library, queues) in [
        ("artemis_core", &[("q", 1), ("DLQ", 1), ("parked", 0)][..]),
        ("qpid_jms", &[("DLQ.x", 1), ("parked", 0)]),
    ] {
        let setting = format!(
            "<address-setting match='{}'><dead-letter-address>parked</dead-letter-address></address-setting>",
            queues[queues.len() - 2].0
        );
        refuse_in_turn(&OtherBroker::artemis(&setting), library, queues);
    }
}

#[test]
fn a_mirror_continues_after_a_refused_message() {
    let target = OtherBroker::artemis("");
    let sidecar = Sidecar::start(target.address, &LIMIT);
    let source = OtherBroker::artemis(&format!(
        "<broker-connections><amqp-connection uri='tcp://{}' name='copy' retry-interval='100'>\
         <mirror sync='true'/></amqp-connection></broker-connections>",
        sidecar.listen()
    ));
    let mut producer = jms(source.address);
    producer.ok(json!(["send", "q", "<large>", 2_000_000]));
    producer.ok(json!(["send", "q", "<small>", 100]));
    let mut consumer = jms(target.address);
    consumer.ok(json!(["subscribe", "q", 0]));
    assert_eq!(consumer.receive(1), ["small"]);
    assert_eq!(refusals(&sidecar), 1.0);
    let line = sidecar.nth_line("message refused", 1);
    assert!(field(&line, "hint").contains("--limit "), "{line}");
}

#[test]
fn a_failover_client_does_not_resend_a_slow_upload_that_closed_its_connection() {
    let artemis = OtherBroker::artemis("");
    let sidecar = Sidecar::start(
        artemis.address,
        &[LIMIT[0], LIMIT[1], "--on-oversize=close"],
    );
    let network = slow_network(sidecar.listen());
    let mut jms = Driver::java("qpid_jms");
    jms.ok(json!(["option", "failover:(%s)"]));
    jms.connect(network);
    jms.fails(json!(["send", "q", "<large>", 3_000_000]), "size exceeded");
    assert_eq!(refusals(&sidecar), 1.0);
}

#[test]
fn core_clients_pass_while_no_limit_applies() {
    let artemis = OtherBroker::artemis("");
    let sidecar = Sidecar::start(artemis.address, &[]);
    let mut core = Driver::java("artemis_core");
    core.connect(sidecar.listen());
    core.ok(json!(["send", "q", "<small>", 100]));
    let line = sidecar.nth_line("unknown protocol", 1);
    assert!(field(&line, "looks_like").contains("CORE"), "{line}");
    assert!(field(&line, "hint").contains("--on-unknown forward"));
}

/// Qpid JMS creates a temporary queue with one link, and consumes it with another.
#[test]
fn a_temporary_queue_of_qpid_jms_receives_all_replies_during_a_drain() {
    let artemis = OtherBroker::artemis("");
    let mut replier = jms(artemis.address);
    for limits in [&[][..], &LIMIT] {
        let flags = [limits, &["--drain-timeout=600s"]].concat();
        let sidecar = Sidecar::start(artemis.address, &flags);
        // The older client has the first turn in the drain, and the caller's turn is minutes later.
        let mut older_client = amqp10_client(sidecar.listen(), "older");
        let mut caller = jms(sidecar.listen());
        let queue = caller.ok(json!(["subscribe_temporary"]));
        sidecar.signal("TERM");
        older_client.read_to_the_end();
        for number in 1..=10 {
            replier.ok(json!(["send", queue, "<reply>", 100]));
            assert_eq!(caller.receive(1), ["reply"], "reply {number}, {limits:?}");
        }
    }
}

#[test]
fn an_application_with_a_session_or_a_link_for_each_user_keeps_its_connection() {
    let artemis = OtherBroker::artemis("");
    let sidecar = Sidecar::start(artemis.address, &LIMIT);
    let port = sidecar.listen().port().to_string();
    for [sessions, links] in [["1100", "1"], ["1", "4200"]] {
        let client = Running::client("rhea_many_links.js", &["127.0.0.1", &port, sessions, links]);
        assert_eq!(client.finish().lines, ["accepted", "rejected", "accepted"]);
    }
}
