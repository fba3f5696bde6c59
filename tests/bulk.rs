//! Large frames, which the kernel forwards or discards between the heads that sizegate reads.

use crate::support::{
    Conversation, LINK, PROTOCOLS, Peer, amqp10, amqp091, greeting, message, pass,
};

const FRAME_MAX: u32 = 64 << 10;

/// A client and its broker that allow large frames.
fn greeted(conversation: &Conversation, protocol: &str) -> (Peer, Peer) {
    let mut steps = greeting(protocol);
    if protocol == "amqp10" {
        steps[2].1 = amqp10::open("c", FRAME_MAX);
        steps[3].1 = amqp10::open("b", FRAME_MAX);
    } else if protocol == "amqp091" {
        steps[3].1 = amqp091::tune(FRAME_MAX);
        steps[4].1 = [amqp091::tune_ok(FRAME_MAX), amqp091::open("prod")].concat();
    }
    let (client, broker) = conversation.play(&steps);
    (client, broker.unwrap())
}

fn large(protocol: &str, id: u32, size: usize) -> Vec<u8> {
    match protocol {
        "amqp10" => amqp10::delivery(LINK, id, false, &amqp10::message(size), FRAME_MAX),
        "amqp091" => amqp091::publish("t", &vec![b'm'; size], FRAME_MAX as usize),
        _ => message(protocol, id, size),
    }
}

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
