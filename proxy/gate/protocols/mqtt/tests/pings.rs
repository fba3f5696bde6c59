//! Signs of life while packets are dropped.

use super::*;
use crate::contract::RelayEvent;

#[test]
fn an_mqtt_client_gets_one_answer_for_each_of_its_own_pings() {
    let mut gate = connected(Terms::DEFAULT, V311);
    let message = publish_of(V311, 0, 0, 2_000);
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

/// A client with a keep-alive of 40 s whose bytes are no longer read.
fn unheard(level: u8, id: &str, has_paused: bool) -> TestGate {
    let mut gate = new(Terms::DEFAULT.may_change(true).has_paused(has_paused));
    let properties: &[u8] = if level == V5 { &[0] } else { &[] };
    gate.forwards(
        Client,
        packet(
            0x10,
            &[&text("MQTT")[..], &[level, 2, 0, 40], properties, &text(id)].concat(),
        ),
    );
    gate.forwards(Broker, connack(level, 0));
    gate.gate.handle_event(RelayEvent::ReadAheadFull);
    gate
}

#[test]
fn only_paho_java_3_waits_long_for_an_unrequested_answer() {
    for (level, id, has_paused, seconds) in [
        (V311, "c", true, 78),
        (V311, "paho123456789012", false, 78),
        (V311, "c", false, 10),
        (V311, "paho1", false, 10),
        (V311, "", true, 10),
        (V311, "mqttjs_1", true, 10),
        (V5, "c", true, 10),
    ] {
        let mut gate = unheard(level, id, has_paused);
        assert_eq!(
            gate.next_tick().map(|wait| wait.as_secs()),
            Some(seconds),
            "{id}"
        );
        gate.tick();
        gate.sends(Client, PINGRESP);
    }
}

#[test]
fn paho_java_3_gets_an_answer_only_after_silence_and_only_once_for_each_ping() {
    let mut gate = unheard(V311, "c", true);
    gate.wait(std::time::Duration::from_secs(70));
    gate.forwards(Broker, ack(0x40, 1));
    assert_eq!(gate.next_tick().map(|wait| wait.as_secs()), Some(78));
    gate.tick();
    gate.sends(Client, PINGRESP);
    gate.forwards(Client, PINGREQ);
    gate.drops(Broker, PINGRESP);
    gate.forwards(Client, PINGREQ);
    gate.forwards(Broker, PINGRESP);
    assert_eq!(gate.next_tick(), None);
}

const PINGREQ: &[u8] = &[0xC0, 0];
const PINGRESP: &[u8] = &[0xD0, 0];
