//! Refusals for clients that announce py-amqp or AMQPStorm.

use super::*;
use crate::contract::{Escalation, MissedAnswer};
use crate::protocols::tests::support::escalations;

#[test]
fn py_amqp_gets_a_close_instead_of_a_nack_unless_a_rule_chooses_reject() {
    let chosen = Terms::DEFAULT.actions(&[("user:alice", OnOversize::Reject)]);
    for (terms, product, version, confirmed) in [
        (Terms::DEFAULT, "py-amqp", "5.4.2", Action::Detach),
        (Terms::DEFAULT, "py-amqp", "2.6.1", Action::Detach),
        (Terms::DEFAULT, "py-amqp", "", Action::Detach),
        (Terms::DEFAULT, "aiormq", "6.8.1", Action::Reject),
        (chosen, "py-amqp", "5.4.2", Action::Reject),
    ] {
        let mut gate = announcing(terms, product, version);
        gate.feed(Client, &Message::on(1, 101).published());
        assert_eq!(gate.refused(), [(101, confirmed)], "{version}");
        let cause = (confirmed == Action::Detach).then_some(Escalation::RetriesNacks);
        assert_eq!(escalations(&gate), [cause]);
    }
}

#[test]
fn a_library_that_raises_returns_gets_one_only_on_request() {
    let chosen = Terms::DEFAULT.actions(&[("user:alice", OnOversize::Reject)]);
    for (terms, product, mandatory, is_returned) in [
        (Terms::DEFAULT, "py-amqp", 0, false),
        (Terms::DEFAULT, "AMQPStorm", 0, false),
        (Terms::DEFAULT, "py-amqp", 1, true),
        (chosen, "py-amqp", 0, true),
        (Terms::DEFAULT, "aiormq", 0, true),
    ] {
        let mut gate = announcing(terms, product, "5.4.2");
        let message = Message::on(2, 101);
        let mut publish = message.publish();
        let flags_at = publish.len() - 2;
        publish[flags_at] = mandatory;
        gate.drops(Client, [publish, message.content()].concat());

        assert_eq!(gate.sent_to(Client).is_empty(), !is_returned, "{product}");
        let is_hinted = gate.hints()[0].missed_answer == Some(MissedAnswer::Omitted);
        assert_eq!(is_hinted, !is_returned);
        gate.forwards(Client, Message::on(2, 100).published());
    }
}

#[test]
fn an_older_py_amqp_keeps_its_confirms_on_a_channel_that_sizegate_has_closed() {
    for (version, channel, is_restored) in [
        ("5.3.1", 1, true),
        ("5.4.2rc1", 1, true),
        ("", 1, true),
        ("5.3.1", 2, false),
        ("5.4.2", 1, false),
        ("5.10.0", 1, false),
    ] {
        let detaches = Terms::DEFAULT.actions(&[("user:alice", OnOversize::Detach)]);
        let mut gate = announcing(detaches, "py-amqp", version);
        gate.feed(Client, &Message::on(channel, 101).published());
        gate.feed(Broker, &channel_close_ok(channel));
        gate.sent_to(Broker);
        gate.sent_to(Client);
        let mut reopened = channel_open(channel);
        if is_restored {
            reopened.extend(confirm_select(channel, true));
        }
        gate.converts(
            Client,
            [channel_close_ok(channel), channel_open(channel)].concat(),
            reopened,
        );
        gate.forwards(Broker, channel_open_ok(channel));
        // A later channel with this number is a new one for the library too.
        gate.forwards(Client, channel_close(channel, 200, "", false));
        gate.forwards(Broker, channel_close_ok(channel));
        gate.forwards(Client, channel_open(channel));
    }
}

#[test]
fn a_request_is_returned_to_py_amqp_but_a_task_of_celery_is_not() {
    let request = b"\x02\0\x01q";
    let task = b"\x22\0\0\0\0\x0B\x04taskS\0\0\0\x01t\x01q";
    for (properties, action) in [(&request[..], Action::Reject), (task, Action::Drop)] {
        let mut gate = announcing(Terms::DEFAULT, "py-amqp", "5.4.2");
        let message = Message::on(2, 101);
        let header = message.header_with(properties);
        gate.drops(
            Client,
            [message.publish(), header, message.body_in(101)].concat(),
        );
        assert_eq!(gate.refused()[0].1, action);
    }
}
