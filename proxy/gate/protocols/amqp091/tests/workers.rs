//! A client that publishes a result over the limit without confirms, on a channel on which it consumes.

use super::*;
use crate::internal::Notice;

#[test]
fn a_worker_without_confirms_cannot_acknowledge_its_job_after_a_refused_result() {
    let job = Message::on(1, 10);
    for (request, answer) in [
        (consume(1, "c", false, true), job.delivered("c", 1)),
        (get(1, false), job.got(1)),
    ] {
        let mut gate = opened(Terms::DEFAULT.limits([100, 0]));
        gate.forwards(Client, request);
        gate.forwards(Broker, answer);
        let work = [cancel(1, "c", true), publish(101), ack(1, 1, false)].concat();
        gate.converts(
            Client,
            work,
            [cancel(1, "c", true), refused_for_broker(101)].concat(),
        );
        gate.converts(Broker, channel_close_ok(1), refused_for_client(101));
        assert_eq!(gate.refused(), [(101, Action::Detach)]);
    }
}

#[test]
fn a_channel_stays_open_if_it_has_confirms_or_nothing_to_acknowledge() {
    let mut gate = confirming(Terms::DEFAULT);
    let requests = [
        consume(1, "c", false, true),
        consume(2, "n", true, true),
        get(2, true),
    ];
    gate.forwards(Client, requests.concat());
    gate.drops(
        Client,
        [publish(101), Message::on(2, 101).published()].concat(),
    );
    assert_eq!(gate.refused(), [(101, Action::Reject); 2]);
}

/// The action on a result, after the jobs 1 to 3 and these frames of the client.
fn action_after(terms: Terms, frames: &[Vec<u8>]) -> Action {
    let mut gate = opened(terms.limits([100, 0]));
    gate.forwards(Client, consume(1, "c", false, true));
    gate.forwards(Broker, [1, 2, 3].map(|tag| deliver(10, "c", tag)).concat());
    gate.forwards(Client, frames.concat());
    gate.feed(Client, &publish(101));
    gate.refused()[0].1
}

#[test]
fn a_channel_is_closed_only_while_a_job_is_open() {
    let recover = method(1, (60, 110), &[&[1]]);
    for (frames, action) in [
        (vec![ack(1, 3, true)], Action::Reject),
        (vec![nack(1, 0, true)], Action::Reject),
        (vec![recover], Action::Reject),
        (vec![ack(1, 3, false), ack(1, 2, true)], Action::Reject),
        (
            vec![nack(1, 2, false), reject(1, 3), ack(1, 1, false)],
            Action::Reject,
        ),
        (vec![ack(1, 2, true)], Action::Detach),
        (vec![ack(1, 1, false), ack(1, 3, false)], Action::Detach),
        (vec![ack(2, 3, true)], Action::Detach),
    ] {
        assert_eq!(action_after(Terms::DEFAULT, &frames), action, "{frames:?}");
    }
}

#[test]
fn a_rule_that_chooses_reject_keeps_a_workers_channel_open() {
    let chosen = Terms::DEFAULT.actions(&[("user:alice", OnOversize::Reject)]);
    assert_eq!(action_after(chosen, &[]), Action::Reject);
}

#[test]
fn an_empty_queue_and_deliveries_without_acknowledgements_are_no_jobs() {
    let mut gate = opened(Terms::DEFAULT.limits([100, 0]));
    let consumers = [consume(1, "jobs", false, true), consume(1, "", true, false)];
    gate.forwards(
        Client,
        [consumers.concat(), get(1, false), get(1, true)].concat(),
    );
    let answers = [
        consume_ok(1, "replies"),
        get_empty(1),
        Message::on(1, 10).got(1),
    ];
    gate.forwards(
        Broker,
        [answers.concat(), deliver(10, "replies", 2)].concat(),
    );
    gate.drops(Client, publish(101));
    assert_eq!(gate.refused(), [(101, Action::Reject)]);
}

#[test]
fn a_delivery_that_sizegate_has_refused_is_no_job() {
    let mut gate = opened(Terms::DEFAULT.limits([100, 100]));
    gate.forwards(Client, consume(1, "c", false, true));
    gate.feed(Broker, &deliver(101, "c", 1));
    gate.feed(Client, &publish(101));
    assert_eq!(gate.refused(), [(101, Action::Reject); 2]);
}

/// A worker with confirms that holds this many jobs, and whose result has been refused.
fn after_a_refused_result(terms: Terms, product: &str, jobs: u64) -> TestGate {
    let mut gate = announcing(terms.limits([100, 0]), product, "1");
    gate.forwards(Client, consume(1, "c", false, true));
    (1..=jobs).for_each(|tag| gate.forwards(Broker, deliver(10, "c", tag)));
    gate.drops(Client, publish(101));
    gate
}

#[test]
fn a_job_stays_if_it_is_acknowledged_before_the_nack_of_its_result() {
    for (product, jobs, acknowledgement) in [
        ("RabbitMQ", 3, ack(1, 1, false)),
        ("any", 1, ack(1, 1, false)),
        ("any", 3, ack(1, 3, true)),
    ] {
        let mut gate = after_a_refused_result(Terms::DEFAULT, product, jobs);
        gate.sends_nothing();
        gate.converts(Client, acknowledgement, refused_for_broker(101));
        gate.sends(Client, nack(1, 1, false));
        gate.converts(Broker, channel_close_ok(1), refused_for_client(101));
        assert_eq!(gate.gate.take_notice().as_deref(), Some(&Notice::JobKept));
    }
}

#[test]
fn a_worker_that_waits_for_its_nack_keeps_its_channel_and_waits_only_once() {
    for (product, others_job) in [("any", 1), ("any", 3), ("RabbitMQ", 2)] {
        let mut gate = after_a_refused_result(Terms::DEFAULT, product, 3);
        gate.forwards(Client, ack(1, others_job, false));
        gate.tick();
        gate.sends(Client, nack(1, 1, false));
        gate.drops(Client, publish(102));
        gate.sends(Client, nack(1, 2, false));
        gate.forwards(Client, ack(1, 0, true));
    }
}

#[test]
fn the_oldest_job_is_at_stake_only_if_it_has_no_earlier_result() {
    for (results, acknowledged, is_closed) in
        [(2, 0, false), (2, 1, false), (2, 2, true), (3, 2, false)]
    {
        let mut gate = announcing(Terms::DEFAULT.limits([100, 0]), "RabbitMQ", "1");
        // This one is no result.
        gate.forwards(Client, [publish(10), consume(1, "c", false, true)].concat());
        (1..=5).for_each(|tag| gate.forwards(Broker, deliver(10, "c", tag)));
        gate.forwards(Client, publish(10).repeat(results));
        (1..=acknowledged).for_each(|tag| gate.forwards(Client, ack(1, tag, false)));
        gate.drops(Client, publish(101));
        gate.feed(Client, &ack(1, acknowledged + 1, false));
        assert_eq!(
            gate.gate.take_notice().is_some(),
            is_closed,
            "{results} {acknowledged}"
        );
    }
}

#[test]
fn no_nack_is_held_without_a_job_for_aiormq_or_against_the_operators_choice() {
    let chosen = Terms::DEFAULT.actions(&[("user:alice", OnOversize::Reject)]);
    for (terms, product, jobs) in [
        (Terms::DEFAULT, "any", 0),
        (Terms::DEFAULT, "aiormq", 1),
        (chosen, "RabbitMQ", 1),
    ] {
        after_a_refused_result(terms, product, jobs).sends(Client, nack(1, 1, false));
    }
}

#[test]
fn confirms_pass_a_held_nack_one_by_one_up_to_a_ceiling() {
    let mut gate = after_a_refused_result(Terms::DEFAULT, "any", 1);
    gate.forwards(Client, publish(10).repeat(2));
    gate.converts(
        Broker,
        ack(1, 2, true),
        [ack(1, 2, false), ack(1, 3, false)].concat(),
    );
    gate.forwards(Client, publish(10).repeat(1_023));
    gate.converts(
        Broker,
        ack(1, 1_025, true),
        [nack(1, 1, false), ack(1, 1_026, true)].concat(),
    );
}
