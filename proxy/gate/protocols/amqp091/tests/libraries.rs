//! Refusals for clients that announce py-amqp.

use super::*;
use crate::contract::Escalation;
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
