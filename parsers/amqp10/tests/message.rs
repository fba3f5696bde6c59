//! The size and the address of a message, read from its first bytes.

use super::*;

const HEADER: &[u8] = b"\x00\x53\x70\xC0\x02\x01\x41";
const DELIVERY_ANNOTATIONS: &[u8] = b"\x00\x80\0\0\0\0\0\0\0\x71\xC1\x01\0";
const MESSAGE_ANNOTATIONS: &[u8] = b"\x00\x53\x72\xD1\0\0\0\x0A\0\0\0\x02\xA3\x02x-\x52\x01";
/// A message-id, no user-id, the address `q/a` and the subject `s`.
const PROPERTIES: &[u8] = b"\x00\x53\x73\xC0\x0D\x04\xA1\x01i\x40\xA1\x03q/a\xA1\x01s";

#[test]
fn the_size_of_a_message_is_known_once_its_body_size_arrives() {
    let long_descriptor = b"\x00\x80\0\0\0\0\0\0\0\x75\xA0\x09";
    for (head, size) in [
        (&b"\x00\x53\x75\xA0\x09"[..], 5 + 9), // data
        (b"\x00\x53\x75\xB0\0\x01\0\0", 8 + 65_536),
        (b"\x00\x53\x75\xB0\xFF\xFF\xFF\xFF", 8 + 0xFFFF_FFFF),
        (b"\x00\x53\x76\xC0\x09", 5 + 9), // amqp-sequence
        (b"\x00\x53\x76\x45", 4),
        (b"\x00\x53\x77\x40", 4), // amqp-value
        (b"\x00\x53\x77\x98", 4 + 16),
        (b"\x00\x53\x77\xD1\0\0\x01\0", 8 + 256),
        (b"\x00\x53\x77\x00\x53\x01\xA1\x07", 8 + 7),
        (long_descriptor, 12 + 9),
        (b"\x00\x53\x70\x45\x00\x53\x75\xA0\x09", 9 + 9), // after a header
    ] {
        let known = Parsed::Value(Some(size));
        assert_eq!(message_size(head), known, "{head:02X?}");
        let before = message_size(&head[..head.len() - 1]);
        assert_eq!(before, Parsed::NeedMore(head.len()), "{head:02X?}");
        check(laws::amqp10, MESSAGE, head);
    }
    let before_body = [
        HEADER,
        DELIVERY_ANNOTATIONS,
        MESSAGE_ANNOTATIONS,
        PROPERTIES,
    ]
    .concat();
    let all = [
        &before_body,
        &b"\x00\x53\x74\xC1\x01\0\x00\x53\x75\xA0\x09"[..],
    ]
    .concat();
    let size = all.len() as u64 + 9;
    assert_eq!(message_size(&all), Parsed::Value(Some(size)));
    // A message without a body has fewer bytes than the parser asks for.
    let more = Parsed::NeedMore(before_body.len() + 3);
    assert_eq!(message_size(&before_body), more);
    for payload in [
        &b"{\"size\": 1}"[..],
        b"\x00\x53\x6F\x45",               // not a section
        b"\x00\x53\x14\x45",               // a performative
        b"\x00\xA3\x03x:y",                // an unknown symbol
        b"\x00\x53\x75\x20",               // an unknown constructor
        b"\x00\x53\x70\xC0\0\x00\x53\x75", // a list without a count
        &b"\x00\x53\x70\x45".repeat(7),    // endless headers
    ] {
        assert_eq!(message_size(payload), Parsed::Value(None), "{payload:02X?}");
    }
}

/// The recorded heads of messages: the length of each message, and at most 512 of its bytes.
fn heads(mut recorded: &[u8]) -> Vec<(u64, &[u8])> {
    let mut heads = Vec::new();
    while let Some((len, rest)) = recorded.split_first_chunk() {
        let len = u32::from_be_bytes(*len);
        let (head, rest) = rest.split_at(len.min(512) as usize);
        heads.push((u64::from(len), head));
        recorded = rest;
    }
    heads
}

#[test]
fn recorded_messages_have_the_size_that_their_heads_announce() {
    // In some files, the last messages have more sections after the first section of the body.
    for (recorded, count, longer) in [
        (
            &include_bytes!("../../testdata/amqp10/heads/proton.bin")[..],
            9,
            0,
        ),
        (
            include_bytes!("../../testdata/amqp10/heads/rhea.bin"),
            12,
            1,
        ),
        (
            include_bytes!("../../testdata/amqp10/heads/fe2o3.bin"),
            11,
            2,
        ),
        (
            include_bytes!("../../testdata/amqp10/heads/rabbitmq.bin"),
            15,
            0,
        ),
    ] {
        let heads = heads(recorded);
        assert_eq!(heads.len(), count);
        for (index, (len, head)) in heads.into_iter().enumerate() {
            let Parsed::Value(Some(size)) = message_size(head) else {
                panic!("no size: {head:02X?}");
            };
            if index < count - longer {
                assert_eq!(size, len, "{head:02X?}");
            } else {
                let next = &head[size as usize..];
                assert!(matches!(next, [0x00, 0x53, 0x75 | 0x78, ..]), "{next:02X?}");
            }
        }
    }
}

#[test]
fn an_address_and_a_subject_are_found_after_any_sections() {
    for before in [
        &[][..],
        MESSAGE_ANNOTATIONS,
        &[HEADER, DELIVERY_ANNOTATIONS, MESSAGE_ANNOTATIONS].concat(),
    ] {
        let payload = [before, PROPERTIES, b"\x00\x53\x75\xA0\0"].concat();
        let end = before.len() + PROPERTIES.len();
        for (field, name, end) in [
            (AddressField::To, "q/a", end - 3),
            (AddressField::Subject, "s", end),
        ] {
            let found = Parsed::Value((Destination::Named(name), end));
            assert_eq!(first_destination(&payload, field), found);
            assert_eq!(first_destination(&payload[..end], field), found);
            assert_eq!(
                first_destination(&payload[..end - 1], field),
                Parsed::NeedMore(end)
            );
        }
        check(laws::amqp10, MESSAGE, &payload);
    }
}

#[test]
fn a_missing_address_is_empty_and_a_malformed_one_is_unread() {
    let missing = [
        &b"\x00\x53\x77\xA1\x01x"[..],           // no properties
        b"\x00\x53\x73\x45",                     // empty properties
        b"\x00\x53\x73\xC0\x03\x02\x40\x40",     // only message-id and user-id
        b"\x00\x53\x73\xC0\x04\x03\x40\x40\x40", // null
    ];
    let malformed = [
        &b"\x00\x53\x73\xC0\x05\x03\x40\x40\x52\x01"[..], // a number
        b"\x00\x53\x73\xC0\x06\x03\x40\x40\xA1\x01\xFF",  // not UTF-8
        b"\x00\x53\x73\xC0\x05\x03\x40\x40\xA1\x04xxxxxxxxxx", // longer than the list
        b"\x00\xA3\x03x:y\x45",                           // an unknown section
        b"{\"to\": \"json\"}",
        &[&HEADER.repeat(4), PROPERTIES].concat(), // repeated sections
    ];
    for (payloads, expected) in [
        (&missing[..], Destination::Named("")),
        (&malformed, Destination::Unread),
    ] {
        for payload in payloads {
            let found = first_destination(payload, AddressField::To);
            assert!(
                matches!(found, Parsed::Value((it, _)) if it == expected),
                "{payload:02X?}"
            );
            check(laws::amqp10, MESSAGE, payload);
        }
    }
}
