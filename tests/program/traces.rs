//! What follows a refusal is in the log and the metrics too.

use peers::amqp091::words::*;

use crate::support::{Conversation, pass};

#[test]
fn each_worker_whose_channel_is_closed_within_one_segment_is_logged() {
    let conversation = Conversation::start(&["--max-message-size=100"]);
    let (mut client, mut broker) = conversation.greeted("amqp091");
    let results = [2, 3, 4].map(|channel| {
        let requests = [
            channel_open(channel),
            confirm_select(channel, true),
            qos(channel, 1),
            consume(channel, "c", false, true),
        ];
        pass(&mut client, &mut broker, &requests.concat(), "a consumer");
        let job = [
            channel_open_ok(channel),
            Message::on(channel, 10).delivered("c", 1),
        ];
        pass(&mut broker, &mut client, &job.concat(), "its job");
        [
            Message::on(channel, 101).published(),
            ack(channel, 1, false),
        ]
        .concat()
    });
    client.send(results.concat());
    conversation.sidecar.nth_line("worker's channel closed", 3);
}
