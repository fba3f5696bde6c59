//! With the default flags, a refusal counts under an MQTT vhost only once an AMQP client has opened it.

use crate::support::{Peer, RabbitMq, Release, Running, Sidecar, amqp091, free_port, program};

#[test]
fn a_vhost_in_a_user_name_gets_a_label_once_an_amqp_client_has_opened_it() {
    let rabbitmq = RabbitMq::shared(Release::V3);
    let add_vhost = r#"V = <<"iot">>, U = <<"meter">>, All = <<".*">>, rabbit_vhost:add(V, V),
        rabbit_auth_backend_internal:add_user(U, <<"secret">>, U),
        rabbit_auth_backend_internal:set_permissions(U, V, All, All, All, U)."#;
    rabbitmq.control(&["eval", add_vhost]);

    let upstreams = [rabbitmq.address, rabbitmq.mqtt];
    let ports = upstreams.map(|_| free_port());
    let routes = ports
        .iter()
        .zip(upstreams)
        .map(|(port, upstream)| format!("--listen 127.0.0.1:{port} --upstream {upstream} "));
    let flags = String::from_iter(routes) + "--max-message-size=1000";
    let sidecar = Sidecar::start_by(program(), &Vec::from_iter(flags.split(' ')));
    let [amqp, mqtt] = ports;
    let refusal_counts_under = |label| {
        let payload = "x".repeat(2_000);
        let words = format!("-h 127.0.0.1 -p {mqtt} -q 1 -u iot:meter -P secret -t t -m {payload}");
        Running::start("mosquitto_pub", &Vec::from_iter(words.split(' '))).finish();
        sidecar.metric_becomes("sizegate_messages_denied_total", &[("vhost", label)], 1.0);
    };
    refusal_counts_under("other");

    let mut consumer = Peer::connect(([127, 0, 0, 1], amqp).into());
    consumer.send(amqp091::HEADER);
    amqp091::Frame::read(&mut consumer);
    consumer.send(amqp091::start_ok("meter", "secret", "vhosts"));
    amqp091::Frame::read(&mut consumer);
    consumer.send([amqp091::tune_ok(8_192), amqp091::open("iot")].concat());
    consumer.expect(amqp091::open_ok(), "connection.open-ok");
    refusal_counts_under("iot");
}
