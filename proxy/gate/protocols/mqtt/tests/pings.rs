//! Signs of life while packets are dropped.

use super::*;

#[test]
fn an_mqtt_client_gets_one_answer_for_each_of_its_own_pings() {
    let mut gate = connected(Terms::DEFAULT, V311);
    let message = publish(V311, 0, 0, 2_000);
    gate.drops(Client, &message);
    gate.tick();
    gate.sends(Broker, PINGREQ);
    gate.drops(Broker, PINGRESP);
    gate.tick();
    gate.sends_nothing();
    // The broker's answer is behind a slow message.
    gate.forwards(Client, PINGREQ);
    gate.drops(Broker, &message[..500]);
    gate.tick();
    gate.sends(Client, PINGRESP);
    gate.drops(Broker, [&message[500..], PINGRESP].concat());
    gate.forwards(Client, PINGREQ);
    gate.forwards(Broker, PINGRESP);
}

#[test]
fn the_keep_alive_of_an_mqtt_broker_replaces_that_of_its_client() {
    let mut gate = Terms::DEFAULT.open("mqtt");
    gate.forwards(Client, packet(0x10, b"\0\x04MQTT\x05\x02\0\0\0\0\0"));
    gate.forwards(Broker, packet(0x20, b"\0\0\x03\x13\0\x08"));
    gate.drops(Client, packet(0x30, &[&b"\0\x01t"[..], &[0; 200]].concat()));
    assert_eq!(gate.next_tick().map(|wait| wait.as_secs()), Some(2));
}

const PINGREQ: &[u8] = &[0xC0, 0];
const PINGRESP: &[u8] = &[0xD0, 0];
