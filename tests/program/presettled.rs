//! Pre-settled messages that are forwarded as unsettled: the metrics and the log show their outcomes.

use crate::support::amqp10::{ACCEPTED, Frame, REJECTED, TRANSFER, message, settled, transfer};
use crate::support::{Conversation, LINK, field};

#[test]
fn each_outcome_is_counted_and_messages_without_one_are_lost() {
    let conversation = Conversation::start(&["--presettled", "unsettled", "--linger", "1s"]);
    let sidecar = &conversation.sidecar;
    let (client, mut broker) = {
        let (mut client, mut broker) = conversation.greeted("amqp10");
        for id in 0..6 {
            client.send(transfer(LINK, id, true, &message(20)));
            let frame = Frame::read(&mut broker);
            assert_eq!(frame.code, Some(TRANSFER));
            assert!(
                frame.contains(b"x-opt-sizegate-presettled") && frame.bytes.ends_with(&message(20))
            );
        }
        (client, broker)
    };
    sidecar.metric_becomes("sizegate_presettled_unsettled", &[], 6.0);
    const RELEASED: u8 = 0x26;
    const MODIFIED: u8 = 0x27;
    for (id, state) in (0..).zip([ACCEPTED, REJECTED, RELEASED, MODIFIED]) {
        broker.send(settled(id, state));
    }
    sidecar.metric_becomes("sizegate_presettled_unsettled", &[], 2.0);
    drop((client, broker));
    sidecar.metric_becomes("sizegate_presettled_unsettled", &[], 0.0);
    let line = sidecar.nth_line("connection closed", 1);
    assert_eq!(field(&line, "presettled_lost"), "2", "{line}");
    let counts = [
        ("accepted", 1.0),
        ("rejected", 1.0),
        ("released", 1.0),
        ("modified", 1.0),
        ("lost", 2.0),
    ];
    for (outcome, count) in counts {
        let metric = format!("sizegate_presettled_{outcome}_total");
        assert_eq!(sidecar.metrics().value(&metric, &[]), count, "{outcome}");
        if !["accepted", "lost"].contains(&outcome) {
            let line = sidecar.log_line(|line| field(line, "outcome") == outcome);
            assert_eq!(field(&line, "message"), "pre-settled messages not accepted");
            assert_eq!(field(&line, "address"), LINK.address);
        }
    }
}
