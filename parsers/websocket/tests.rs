//! The numbers in the tables name the cases of the Autobahn test suite that check the same rule.

use super::{Deframer, End, Fault, Framer};
use crate::tests::{check, laws};

/// A masked frame of a client.
fn frame(first: u8, payload: &[u8]) -> Vec<u8> {
    let mask = [1, 2, 3, 4];
    let mut frame = vec![first];
    match payload.len() {
        len @ ..126 => frame.push(0x80 | len as u8),
        len @ ..65_536 => {
            frame.push(0x80 | 126);
            frame.extend((len as u16).to_be_bytes());
        }
        len => {
            frame.push(0x80 | 127);
            frame.extend((len as u64).to_be_bytes());
        }
    }
    frame.extend(mask);
    frame.extend(
        payload
            .iter()
            .zip(mask.iter().cycle())
            .map(|(byte, key)| byte ^ key),
    );
    frame
}

fn close(code: u16, reason: &[u8]) -> Vec<u8> {
    frame(0x88, &[&code.to_be_bytes(), reason].concat())
}

/// Returns the payload, the answers and the end of these frames, and checks the laws on them.
fn read(frames: &[Vec<u8>]) -> (Vec<u8>, Vec<u8>, Option<End>) {
    let mut bytes = frames.concat();
    match bytes.len() {
        ..64 => check(laws::websocket, &[], &bytes),
        _ => laws::websocket(&bytes),
    }
    let (mut deframer, mut framer) = (Deframer::default(), Framer::default());
    let len = deframer.read(&mut bytes, &mut |ping| framer.pong(ping));
    bytes.truncate(len);
    if let Some(end) = deframer.end() {
        framer.close(end);
    }
    (bytes, framer.control().to_vec(), deframer.end())
}

/// Returns the answers to a last frame. The payload before it must arrive, and nothing after it.
fn last(case: &str, bytes: Vec<u8>, expected: End) -> Vec<u8> {
    // 7.1.2 to 7.1.4
    let after = [frame(0x89, b""), frame(0x82, b"b"), close(3333, b"")];
    let (payload, answers, end) = read(&[frame(0x82, b"a"), bytes, after.concat()]);
    assert_eq!((&payload[..], end), (&b"a"[..], Some(expected)), "{case}");
    answers
}

#[test]
fn each_form_of_length_is_read_and_written() {
    for (case, len, header) in [
        ("1.2.1", 0, &[0x82, 0][..]),
        ("1.2.2", 125, &[0x82, 125]),
        ("1.2.3", 126, &[0x82, 126, 0, 126]),
        ("1.2.4", 127, &[0x82, 126, 0, 127]),
        ("1.2.5", 128, &[0x82, 126, 0, 128]),
        ("1.2.6", 65_535, &[0x82, 126, 255, 255]),
        ("1.2.7", 65_536, &[0x82, 127, 0, 0, 0, 0, 0, 1, 0, 0]),
    ] {
        let payload: Vec<u8> = (0..len).map(|at: u32| at as u8).collect();
        assert!(
            Framer::default().data(&payload) == Some([header, &payload]),
            "{case}"
        );
        assert!(
            read(&[frame(0x82, &payload)]) == (payload, vec![], None),
            "{case}"
        );
    }
}

#[test]
fn control_frames_may_stand_between_fragments() {
    let longest = [&[0x8A, 125][..], &[7; 125]].concat();
    for (case, between, answers) in [
        ("2.1", frame(0x89, b""), &b"\x8A\0"[..]),
        ("2.3, 5.6", frame(0x89, b"\0\xFF"), b"\x8A\x02\0\xFF"),
        ("2.4", frame(0x89, &[7; 125]), &longest),
        ("2.8", frame(0x8A, b"unasked"), b""),
        ("2.10", frame(0x89, b"").repeat(10), &b"\x8A\0".repeat(10)),
        ("5.3", frame(0x00, b""), b""),
    ] {
        let frames = [frame(0x02, b"a"), between, frame(0x80, b"b")];
        assert_eq!(
            read(&frames),
            (b"ab".into(), answers.into(), None),
            "{case}"
        );
    }
}

#[test]
fn a_faulty_frame_is_answered_with_its_code() {
    let mut malformed = vec![
        ("no mask", vec![0x82, 1, b'a']),
        (
            "highest bit of a length",
            [&[0x82][..], &[0xFF; 13]].concat(),
        ),
        ("2.5", frame(0x89, &[0; 126])),
        ("5.1", frame(0x09, b"x")),
        ("5.2", frame(0x0A, b"x")),
        ("5.9", frame(0x80, b"x")),
        ("5.12", frame(0x00, b"x")),
        ("5.15", [0x02, 0x80, 0x00].map(|it| frame(it, b"")).concat()),
        ("5.18", [0x02, 0x82].map(|it| frame(it, b"")).concat()),
        ("7.3.2", frame(0x88, b"x")),
        ("7.3.6", close(1000, &[b'x'; 124])),
    ];
    malformed.extend((1..8).map(|reserved| ("3", frame(0x82 | reserved << 4, b"x"))));
    malformed.extend(
        (3..8)
            .chain(11..16)
            .map(|opcode| ("4", frame(0x80 | opcode, b"x"))),
    );
    let mut rows = vec![
        ("text", frame(0x81, b"x"), Fault::Text, 1003_u16),
        (
            "7.5.1",
            close(1000, b"\xED\xA0\x80"),
            Fault::CloseReason,
            1007,
        ),
    ];
    for (case, bytes) in malformed {
        rows.push((case, bytes, Fault::Malformed, 1002));
    }
    for code in [
        0, 999, 1004, 1005, 1006, 1015, 1016, 1100, 2000, 2999, 5000, 65_535,
    ] {
        rows.push(("7.9, 7.13", close(code, b""), Fault::CloseCode(code), 1002));
    }
    for (case, bytes, fault, code) in rows {
        let answers = last(case, bytes, End::Failed(fault));
        assert_eq!(answers, [[0x88, 2], code.to_be_bytes()].concat(), "{case}");
    }
}

#[test]
fn a_valid_close_code_is_echoed() {
    assert_eq!(
        last("7.3.1", frame(0x88, b""), End::Closed(None)),
        [0x88, 0]
    );
    last("7.3.5", close(1000, "€".repeat(41).as_bytes()), End::NORMAL);
    last(
        "7.1.5",
        [frame(0x02, b""), close(1000, b"")].concat(),
        End::NORMAL,
    );
    for code in (1000..=1003)
        .chain(1007..=1014)
        .chain([3000, 3999, 4000, 4999])
    {
        let answers = last("7.7", close(code, b""), End::Closed(Some(code)));
        assert_eq!(answers, [[0x88, 2], code.to_be_bytes()].concat());
    }
}

#[test]
fn a_client_that_does_not_read_is_answered_for_its_first_pings_and_its_latest() {
    let pings: Vec<_> = (0..100).map(|at| frame(0x89, &[at; 125])).collect();
    let (_, answers, _) = read(&pings);
    let answered: Vec<_> = answers.chunks(127).map(|pong| pong[2]).collect();
    assert_eq!(answered, [0, 1, 99]);
}

#[test]
fn a_close_waits_for_the_end_of_the_current_frame() {
    let mut framer = Framer::default();
    framer.data(b"abc");
    assert_eq!(framer.sent_data(1), 0);
    framer.close(End::NORMAL);
    assert_eq!(framer.control(), b"");
    assert_eq!(framer.data(b"abcdef"), Some([&[3][..], b"abc"]));
    assert_eq!(framer.sent_data(4), 3);
    assert_eq!(framer.control(), b"\x88\x02\x03\xE8");
}

/// What a framer sends for a stream that it gets in pieces of `cut` bytes, to a socket that takes `room` at once.
/// Also returns the number of writes.
fn frames_of(stream: &[u8], cut: usize, room: usize) -> (Vec<u8>, usize) {
    let (mut framer, mut sent, mut writes) = (Framer::default(), Vec::new(), 0);
    for mut piece in stream.chunks(cut) {
        while !piece.is_empty() {
            let taken = framer.write_packets(piece, |slices| {
                let before = sent.len();
                sent.extend(slices.iter().flat_map(|it| it.iter()).take(room));
                writes += 1;
                Ok::<_, ()>(sent.len() - before)
            });
            piece = &piece[taken.unwrap().unwrap()..];
        }
    }
    (sent, writes)
}

/// A binary frame of a server.
fn binary(payload: &[u8]) -> Vec<u8> {
    Framer::default().data(payload).unwrap().concat()
}

#[test]
fn each_packet_begins_a_frame_however_the_stream_is_cut() {
    let sized = |start: &[u8], len| [start, &vec![7; len - start.len()]].concat();
    let mqtt = [
        sized(b"\x20\x02", 4),
        sized(b"\x30\x80\x80\x05", 65_535),
        vec![7; 16_389],
        sized(b"\xD0\0", 2),
        sized(b"\x30\x80\x01", 131),
    ];
    // The frame of 65,536 bytes is one byte too long for Netty.
    let amqp = [
        sized(b"AMQP", 8),
        sized(b"\0\x01\0\0", 65_535),
        vec![7],
        sized(b"\0\0\0\x08", 8),
    ];
    for payloads in [&mqtt[..], &amqp] {
        let expected = Vec::from_iter(payloads.iter().flat_map(|it| binary(it)));
        for cut in [1, 2, 3, 5, 1_000, usize::MAX] {
            for room in [1, 3, 1_000, usize::MAX] {
                let (sent, _) = frames_of(&payloads.concat(), cut, room);
                assert!(sent == expected, "pieces of {cut}, room for {room}");
            }
        }
    }
}

#[test]
fn many_frames_share_one_write() {
    let (sent, writes) = frames_of(&b"\x20\x02\0\0".repeat(200), usize::MAX, usize::MAX);
    assert_eq!((sent, writes), (binary(b"\x20\x02\0\0").repeat(200), 2));
}

#[test]
fn a_stream_without_packets_is_not_held_and_has_no_frame_that_is_too_long_for_netty() {
    // Another protocol, a length that is too short for AMQP, and one that is too long for MQTT.
    for (first, start) in [
        (&b""[..], &b"x"[..]),
        (b"AMQP\0\x01\0\0", b"\0\0\0\x01"),
        (b"\x20\0", b"\x30\xFF\xFF\xFF\xFF"),
    ] {
        let rest = [start, &[7; 70_000]].concat();
        let payloads = [first, &rest[..65_535], &rest[65_535..]];
        let expected = payloads
            .iter()
            .filter(|it| !it.is_empty())
            .flat_map(|it| binary(it));
        let (sent, _) = frames_of(&payloads.concat(), usize::MAX, usize::MAX);
        assert!(sent.into_iter().eq(expected), "{start:?}");
    }
}

#[test]
fn a_pong_does_not_wait_for_further_packets() {
    let mut framer = Framer::default();
    let all =
        |slices: &[std::io::IoSlice<'_>]| Ok::<usize, ()>(slices.iter().map(|it| it.len()).sum());
    assert_eq!(framer.write_packets(b"\x20\x02\0", all), Some(Ok(3)));
    framer.pong(b"");
    assert_eq!(framer.write_packets(b"\0\x30\x7F", all), Some(Ok(1)));
    assert_eq!(framer.control(), b"\x8A\0");
}
