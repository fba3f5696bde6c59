//! Large frames, which the kernel forwards or discards between the heads that sizegate reads.

use crate::support::large_frames::{FRAME_MAX, greeted, large};
use crate::support::{Conversation, PROTOCOLS, amqp10, amqp091, pass};

#[test]
fn a_discarded_message_ends_exactly_before_the_next_one() {
    let conversation = Conversation::start(&["--max-message-size=1Mi"]);
    for protocol in PROTOCOLS {
        let (mut client, mut broker) = greeted(&conversation, protocol);
        let sizes = (0..).zip([100_000_001, 1_100_000, 100]);
        client.send(
            sizes
                .map(|(id, size)| large(protocol, id, size))
                .collect::<Vec<_>>()
                .concat(),
        );
        if protocol == "amqp10" {
            // The delivery has a new number.
            let len = u32::from_be_bytes(broker.read(4).try_into().unwrap());
            assert!(
                broker
                    .read(len as usize - 4)
                    .ends_with(&amqp10::message(100))
            );
        } else {
            broker.expect(large(protocol, 2, 100), "only the small message");
            pass(
                &mut client,
                &mut broker,
                &large(protocol, 3, 100),
                "a message by itself",
            );
        }
    }
}

#[test]
fn frames_before_the_end_of_a_connection_all_arrive() {
    let conversation = Conversation::start(&["--max-message-size=1Mi", "--on-oversize=close"]);
    for protocol in PROTOCOLS {
        let (mut client, mut broker) = greeted(&conversation, protocol);
        let messages = |ids: std::ops::Range<u32>| {
            let each = ids.map(|id| large(protocol, id, 40_000 + id as usize * 1_009));
            each.collect::<Vec<_>>().concat()
        };
        pass(
            &mut client,
            &mut broker,
            &messages(0..80),
            "messages that earn a large pipe",
        );
        let last = messages(80..85);
        let with_refused = [&last, &large(protocol, 85, 2 << 20)[..70_000]].concat();
        std::thread::scope(|scope| {
            scope.spawn(|| client.send(&with_refused));
            broker.expect(&last, "the messages before the refused one");
        });
    }
}

#[test]
fn other_frames_arrive_when_a_fast_sender_pauses_in_a_refused_message() {
    let conversation = Conversation::start(&["--max-message-size=1Mi"]);
    let (size, frame) = (40_000_000, FRAME_MAX as usize);
    for (protocol, head, heartbeat) in [
        ("amqp10", 0, b"\0\0\0\x08\x02\0\0\0"),
        (
            "amqp091",
            amqp091::publish_head("t", size).len(),
            b"\x08\0\0\0\0\0\0\xCE",
        ),
    ] {
        let (mut client, mut broker) = greeted(&conversation, protocol);
        let message = large(protocol, 0, size);
        let (fast, slow) = message.split_at(head + 500 * frame);
        client.send(fast);
        for frame in slow.chunks(frame).take(10) {
            client.send([heartbeat, frame].concat());
            broker.expect(heartbeat, "the frame between two refused ones");
            // The same thread answers, once the connection has run out of input.
            conversation.sidecar.get("/livez");
        }
    }
}
