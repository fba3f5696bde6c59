//! Real libraries that send a backlog without acknowledgements, faster than their rate.
//!
//! `SIZEGATE_BACKLOG=300` runs the long form, which lasts six keep-alives.

use crate::support::mqtt::{Connect, Version};
use crate::support::{Mosquitto, Peer, RabbitMq, Release, Running, Sidecar, wait_for};

const MQTT: [&str; 3] = ["paho", "mosquitto_pub", "mqttjs"];
const AMQP: [&str; 6] = ["pika", "aio_pika", "kombu", "proton", "amqplib", "rhea"];

#[test]
fn libraries_deliver_their_backlog_whether_they_stay_or_close() {
    let count: u64 = std::env::var("SIZEGATE_BACKLOG").map_or(60, |it| it.parse().unwrap());
    let send = |library: &str, port: u16, queue: &str, stay: u64| {
        let is_node = ["mqttjs", "amqplib", "rhea"].contains(&library);
        let script = if is_node { "backlog.js" } else { "backlog.py" };
        let [port, count, stay] = [port.into(), count, stay].map(|it| it.to_string());
        Running::client(script, &[library, &port, queue, &count, &stay])
    };
    let cases = |libraries: &[&'static str]| -> Vec<_> {
        let both =
            |&name| [0, count / 10].map(|stay| (name, stay, format!("backlog-{name}-{stay}")));
        libraries.iter().flat_map(both).collect()
    };
    let (mosquitto, rabbitmq) = (Mosquitto::start(""), RabbitMq::shared(Release::V4));
    let queues: Vec<_> = cases(&AMQP).into_iter().map(|(.., queue)| queue).collect();
    for queue in &queues {
        rabbitmq.declare(queue);
    }
    let mut subscriber = Peer::connect(mosquitto.address);
    subscriber.send(Connect::new(Version::V311, "subscriber").encode());
    subscriber.send(b"\x82\x06\0\x01\0\x01#\0");
    subscriber.expect(b"\x20\x02\0\0\x90\x03\0\x01\0", "CONNACK and SUBACK");

    let mut running = Vec::new();
    for (libraries, broker) in [(&MQTT[..], mosquitto.address), (&AMQP, rabbitmq.address)] {
        for (library, stay, queue) in cases(libraries) {
            let sidecar = Sidecar::start(broker, &["--rate=20kB/s"]);
            running.push((
                send(library, sidecar.listen().port(), &queue, stay),
                sidecar,
                queue,
            ));
        }
    }
    for (client, sidecar, queue) in running {
        let errors = client.finish().errors;
        sidecar.nth_line("connection closed", 1);
        let metrics = sidecar.metrics();
        let seen = ["messages", "connections"]
            .map(|it| metrics.value(&format!("sizegate_{it}_total"), &[]));
        assert_eq!(seen, [count as f64, 1.0], "{queue}: {errors}");
        sidecar.nth_line("client delayed", 1);
    }
    for _ in 0..count * cases(&MQTT).len() as u64 {
        assert!(subscriber.read_packet().len() > 2_000);
    }
    wait_for("all messages in their queues", || {
        let lengths = rabbitmq.queues();
        queues
            .iter()
            .all(|queue| lengths[queue] == count)
            .then_some(())
    });
}

#[test]
fn libraries_end_their_refused_flood_and_deliver_a_later_message() {
    let (mosquitto, rabbitmq) = (Mosquitto::start(""), RabbitMq::shared(Release::V4));
    let mut running = Vec::new();
    for (script, broker, libraries) in [
        (
            "flood.py",
            mosquitto.address,
            "paho_3 paho_5 paho_3_qos_2 paho_5_qos_2",
        ),
        ("flood.js", mosquitto.address, "mqttjs mqttjs_qos_2"),
        (
            "flood.py",
            rabbitmq.address,
            "pika aio_pika kombu kombu_confirms proton",
        ),
        (
            "flood.js",
            rabbitmq.address,
            "amqplib connection_manager rhea",
        ),
    ] {
        for library in libraries.split(' ') {
            let queue = format!("flood-{library}");
            let is_amqp = broker == rabbitmq.address;
            if is_amqp {
                rabbitmq.declare(&queue);
            }
            let flags = [
                "--rate=2msg/s",
                "--on-excess=refuse",
                "--debug-for=peer:127.0.0.1",
            ];
            let sidecar = Sidecar::start(broker, &flags);
            let port = sidecar.listen().port().to_string();
            let client = Running::client(script, &[library, &port, &queue]);
            running.push((client, sidecar, queue, is_amqp));
        }
    }

    for (client, sidecar, queue, is_amqp) in running {
        let errors = client.finish().errors;
        sidecar.nth_line("connection closed", 1);
        let metrics = sidecar.metrics();
        let passed = metrics.value("sizegate_messages_total", &[]);
        let refused = metrics.value("sizegate_throttled_total", &[("event", "refused")]);
        // Each message has had one verdict, so none was resent or dropped with its channel.
        assert!(
            refused > 0.0 && passed + refused == 151.0,
            "{queue}: {passed}, {refused}: {errors}"
        );

        let lines = sidecar.log_lines();
        let mut permitted = lines
            .iter()
            .filter(|line| line["message"] == "message permitted");
        let [first, last] =
            [permitted.next(), permitted.next_back()].map(|it| it.unwrap()["size"].as_u64());
        assert!(first < last, "{queue} has lost its last message");
        if is_amqp {
            wait_for(&queue, || {
                (rabbitmq.queues()[&queue] as f64 == passed).then_some(())
            });
        }
    }
}

#[test]
fn a_transaction_or_a_job_is_refused_for_a_rate_only_once_and_then_finishes() {
    let rabbitmq = RabbitMq::shared(Release::V4);
    let run = |scene: &str, port: u16, queue: &str| {
        Running::client("flood.py", &[scene, &port.to_string(), queue])
    };
    let scenes = [
        "transaction",
        "reconnecting_transaction",
        "worker",
        "reconnecting_worker",
    ];
    let running = scenes.map(|scene| {
        let queue = format!("flood-{scene}");
        rabbitmq.declare(&queue);
        run("jobs", rabbitmq.address.port(), &queue).finish();
        let sidecar = Sidecar::start(rabbitmq.address, &["--rate=2msg/5s", "--on-excess=refuse"]);
        (run(scene, sidecar.listen().port(), &queue), sidecar)
    });

    for (client, sidecar) in running {
        client.finish();
        let events = ["refused", "delayed"].map(|event| {
            let metrics = sidecar.metrics();
            metrics.value("sizegate_throttled_total", &[("event", event)])
        });
        assert!(events[0] == 1.0 && events[1] > 0.0, "{events:?}");
    }
}
