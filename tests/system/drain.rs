//! Shutdown in front of real brokers.

use crate::support::mqtt::{Connect, Version};
use crate::support::{
    Mosquitto, Peer, RabbitMq, Release, Sidecar, amqp10_client, amqp091_client, field,
    raise_descriptor_limit,
};

#[test]
fn a_shutdown_sends_clients_no_close_and_real_brokers_answer_theirs() {
    const CLIENTS: usize = 100;
    raise_descriptor_limit();
    let mosquitto = Mosquitto::start("");
    let rabbitmq = RabbitMq::shared(Release::V3).address.to_string();
    let listen = ["--listen", "127.0.0.1:0"].repeat(2);
    let flags = [
        "--upstream",
        &rabbitmq,
        "--drain-timeout",
        "1s",
        "--linger",
        "60s",
    ];
    let mut sidecar = Sidecar::start(mosquitto.address, &[&listen[..], &flags].concat());
    let [mqtt, amqp] = sidecar.listeners[..] else {
        panic!("two listeners");
    };
    let mut clients = Vec::new();
    for number in 0..CLIENTS {
        let name = number.to_string();
        let mut client = Peer::connect(mqtt);
        client.send(Connect::new(Version::V5, &name).encode());
        assert_eq!(client.read_packet()[3], 0, "CONNACK");
        clients.extend([
            client,
            amqp10_client(amqp, &name),
            amqp091_client(amqp, &name),
        ]);
    }
    sidecar.signal("TERM");
    for mut client in clients {
        client.expect_eof("the end of the stream");
    }
    assert_eq!(sidecar.wait().code(), Some(0));
    let log = sidecar.log_to_its_end();
    let drained = log.iter().filter(|line| field(line, "reason") == "drain");
    assert_eq!(drained.count(), 3 * CLIENTS);
}
