//! RabbitMQ also routes a message to the keys in its headers CC and BCC. Rules for these addresses apply
//! too.

use super::*;

/// The queue `tight` has a limit of 100 bytes, all others of 1000.
const TIGHT: Terms = Terms::DEFAULT
    .limits([1_000, 0])
    .rules(&["address:/tight=100"]);

/// Properties with these keys in an array with this name.
fn copied_to(name: &str, keys: &[&str]) -> Vec<u8> {
    let keys = keys
        .iter()
        .flat_map(|key| [b"S".to_vec(), long(key.as_bytes())].concat());
    let keys: Vec<u8> = keys.collect();
    let name = [&[name.len() as u8], name.as_bytes(), b"A"].concat();
    [b"\x20\0".to_vec(), long(&[name, long(&keys)].concat())].concat()
}

/// A message to another queue, with these properties and this size.
fn copied(properties: &[u8], size: usize) -> Vec<u8> {
    let message = Message::on(1, size + 2 - properties.len());
    [
        message.publish(),
        message.header_with(properties),
        message.body_in(100),
    ]
    .concat()
}

#[test]
fn a_copy_has_the_limit_of_its_own_address() {
    for name in ["CC", "BCC"] {
        let properties = copied_to(name, &["wide", "tight"]);
        let mut gate = opened(TIGHT);
        gate.forwards(Client, copied(&properties, 100));
        gate.drops(Client, copied(&properties, 101));
        let Some(Report::Refused(refusal)) = gate.log.reports.last() else {
            panic!("no refusal");
        };
        assert_eq!(refusal.address.as_deref(), Some("/tight"));
        assert_eq!(&*refusal.rule, "--limit address:/tight=100");
    }
    let mut gate = opened(TIGHT);
    for (name, keys) in [
        ("CC", &["wide", "tighter"][..]),
        ("cc", &["tight"]),
        ("CC", &[]),
    ] {
        gate.forwards(Client, copied(&copied_to(name, keys), 1_000));
    }
}

#[test]
fn the_longest_headers_that_pass_are_read_however_they_arrive() {
    // Together with the method, the content header is longer than the maximum.
    let mut properties = copied_to("BCC", &["tight"]);
    properties.resize(500 - 20, 0);
    for mode in [Mode::Enforce, Mode::DryRun] {
        let terms = TIGHT.max_control_size(500).mode(mode);
        let mut gate = opened(terms);
        let message = copied(&properties, 900);
        for byte in &message {
            gate.feed(Client, &[*byte]);
        }
        let expected = if mode == Mode::DryRun {
            &message[..]
        } else {
            b""
        };
        gate.sends(Broker, expected);
        assert_eq!(gate.refused(), [(900, Action::Drop)]);
    }
}

#[test]
fn a_copy_that_cannot_be_read_has_the_smallest_limit() {
    let key = [b"S".to_vec(), long(b"wide")].concat();
    let copy = |elements: &[u8]| [b"\x02CCA".to_vec(), long(elements)].concat();
    // Qpid knows this type of a value, and RabbitMQ does not.
    let (unknown_field, unknown_element) = (b"\x01kkx".to_vec(), b"kx".to_vec());
    for (fields, limit) in [
        ([unknown_field.clone(), copy(&key)].concat(), 100),
        (copy(&[unknown_element, key.clone()].concat()), 100),
        ([&unknown_field[..], b"\x07SUCCESSV"].concat(), 1_000),
        ([copy(&key), unknown_field].concat(), 1_000),
    ] {
        let properties = [b"\x20\0".to_vec(), long(&fields)].concat();
        let mut gate = opened(TIGHT);
        gate.forwards(Client, copied(&properties, limit));
        gate.drops(Client, copied(&properties, limit + 1));
    }
}
