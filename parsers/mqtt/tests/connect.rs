//! Complete and incomplete CONNECT packets.

use super::*;

/// A CONNECT with every field of MQTT 5.0. The Will has QoS 1.
const CONNECT: &[u8] = b"\x10\x3D\0\x04MQTT\x05\xEE\0\x3C\
    \x0E\x27\0\x01\0\0\x17\0\x26\0\x01k\0\x01v\
    \0\x02id\
    \x05\x02\0\0\0\x09\0\x03w/t\0\x04will\
    \0\x05alice\0\x03pwd";

fn read(bytes: &[u8]) -> Result<Connect<'_>, Fault> {
    match connect_start(bytes) {
        Parsed::Value(Some(ConnectStart {
            header,
            version: Some(version),
        })) => connect(&header, version, bytes),
        other => panic!("{other:?}: {bytes:02X?}"),
    }
}

#[test]
fn a_connect_has_a_client_id_a_will_and_properties() {
    let expected = Connect {
        client_id: b"id",
        user_name: Some(b"alice"),
        credentials: Credentials::Password(b"pwd"),
        keep_alive: 60,
        will: Some(Will {
            topic: b"w/t",
            // Topic, packet identifier, properties with their length, payload.
            remaining_length: 5 + 2 + 6 + 4,
            payload_len: 4,
        }),
        maximum_packet_size: Some(65_536),
        keeps_session: false,
        request_problem_information: false,
        topic_alias_maximum: 0,
    };
    assert_eq!(read(CONNECT), Ok(expected));
    check(laws::mqtt, V5, CONNECT);
    // The packet may end before the user name, as in mosquitto, but not earlier.
    let user_name_at = CONNECT.len() - 12;
    for len in 11..CONNECT.len() {
        let mut bytes = CONNECT[..len].to_vec();
        bytes[1] = (len - 2) as u8;
        let user_name = read(&bytes).map(|connect| connect.user_name.is_some());
        if len < user_name_at {
            assert!(matches!(user_name, Err(Fault::FieldBeyondPacket { .. })));
        } else {
            assert_eq!(user_name, Ok(len >= user_name_at + 7), "{len}");
        }
    }
}

#[test]
fn a_connect_with_an_error_for_the_broker_to_judge_is_read() {
    for (bytes, what) in [
        (&b"\x14\x0F\0\x06MQIsdp\x03\x02\0\x3C\0\x01c"[..], "flags"),
        (
            b"\x10\x0D\0\x04MQTT\x04\x03\0\x3C\0\x01c",
            "a reserved flag",
        ),
        (
            b"\x10\x0D\0\x04MQTT\x04\x1A\0\x3C\0\x01c",
            "QoS without Will",
        ),
        (
            b"\x10\x0D\0\x04MQTT\x04\x42\0\x3C\0\x01c",
            "only a password",
        ),
        (
            b"\x10\x0E\0\x04MQTT\x04\x02\0\x3C\0\x01c\0",
            "a longer packet",
        ),
        (
            b"\x10\x10\0\x04MQTT\x05\x02\0\x3C\x02\x7E\0\0\x01c",
            "a property",
        ),
    ] {
        let client_id = read(bytes).map(|it| it.client_id);
        assert_eq!(client_id, Ok(&b"c"[..]), "{what}");
        check(laws::mqtt, V5, bytes);
    }
}

#[test]
fn a_connect_is_identified_by_its_first_bytes() {
    for (bytes, version) in [
        (&CONNECT[..9], Some(Version::V5)),
        (b"\x10\x0C\0\x04MQTT\x04", Some(Version::V3)),
        (b"\x10\x0C\0\x04MQTT\x84", Some(Version::V3)),
        (b"\x14\x0E\0\x06MQIsdp\x03", Some(Version::V3)),
        (b"\x10\x0C\0\x04MQTT\x06", None),
    ] {
        let Parsed::Value(Some(start)) = connect_start(bytes) else {
            panic!("{bytes:02X?}");
        };
        assert_eq!(start.version, version);
        let before = connect_start(&bytes[..bytes.len() - 1]);
        assert_eq!(before, Parsed::NeedMore(bytes.len()));
    }
    for bytes in [
        &b"GET / HTTP"[..],
        b"AMQP\0\0\x09\x01",
        b"\x10\xFF\xFF\xFF\xFF",
        b"\x10\x0C\0\x04MQTX",
        b"\x10\x0C\x01",
    ] {
        assert_eq!(connect_start(bytes), Parsed::Value(None), "{bytes:02X?}");
    }
}
