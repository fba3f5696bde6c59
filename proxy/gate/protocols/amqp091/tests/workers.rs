//! A client that publishes a result over the limit, on a channel on which it consumes.

use super::*;
use crate::contract::JobScope;
use crate::contract::ShutdownCommand;
use crate::{MissedAnswer, Notice};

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
        let work = [cancel(1, "c", true), published(101), ack_on(1, 1, false)].concat();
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
        [returnable(101), Message::on(2, 101).mandatory().published()].concat(),
    );
    assert_eq!(gate.refused(), [(101, Action::Reject); 2]);
}

/// The action on a result, after the jobs 1 to 3 and these frames of the client.
fn action_after(terms: Terms, frames: &[Vec<u8>]) -> Action {
    let mut gate = opened(terms.limits([100, 0]));
    gate.forwards(Client, consume(1, "c", false, true));
    gate.forwards(
        Broker,
        [1, 2, 3].map(|tag| delivered(10, "c", tag)).concat(),
    );
    gate.forwards(Client, frames.concat());
    gate.feed(Client, &returnable(101));
    gate.refused()[0].1
}

#[test]
fn a_channel_is_closed_only_while_a_job_is_open() {
    let recover = method(1, (60, 110), &[&[1]]);
    for (frames, action) in [
        (vec![ack_on(1, 3, true)], Action::Reject),
        (vec![nack(1, 0, true)], Action::Reject),
        (vec![recover], Action::Reject),
        (
            vec![ack_on(1, 3, false), ack_on(1, 2, true)],
            Action::Reject,
        ),
        (
            vec![nack(1, 2, false), reject(1, 3), ack_on(1, 1, false)],
            Action::Reject,
        ),
        (vec![ack_on(1, 2, true)], Action::Detach),
        (
            vec![ack_on(1, 1, false), ack_on(1, 3, false)],
            Action::Detach,
        ),
        (vec![ack_on(2, 3, true)], Action::Detach),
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
        [answers.concat(), delivered(10, "replies", 2)].concat(),
    );
    gate.drops(Client, returnable(101));
    assert_eq!(gate.refused(), [(101, Action::Reject)]);
}

#[test]
fn a_delivery_that_sizegate_has_refused_is_no_job() {
    let mut gate = opened(Terms::DEFAULT.limits([100, 100]));
    gate.forwards(Client, consume(1, "c", false, true));
    gate.feed(Broker, &delivered(101, "c", 1));
    gate.feed(Client, &returnable(101));
    assert_eq!(gate.refused(), [(101, Action::Reject); 2]);
}

/// The gate of a worker with confirms, after these requests, this many open jobs, and one refused result.
fn after_a_refused_result(
    terms: Terms,
    product: &str,
    requests: &[Vec<u8>],
    jobs: u64,
) -> TestGate {
    let mut gate = announcing(terms.limits([100, 0]), product, "1");
    gate.forwards(Client, requests.concat());
    (1..=jobs).for_each(|tag| gate.forwards(Broker, delivered(10, "c", tag)));
    gate.drops(Client, published(101));
    gate
}

/// Starts a consumer that acknowledges.
fn worker(name: &str) -> Vec<u8> {
    consume(1, name, false, true)
}

/// The usual requests of a worker with a prefetch of 1.
fn one_at_a_time() -> Vec<Vec<u8>> {
    vec![qos(1, 1), worker("c")]
}

/// The warnings of the only refusal: a missed answer, and a job at risk.
fn warnings(gate: &TestGate) -> (Option<MissedAnswer>, bool) {
    let [hints] = gate.hints()[..] else {
        panic!("no single refusal");
    };
    (hints.missed_answer, hints.is_job_at_risk)
}

#[test]
fn the_only_job_under_a_prefetch_of_1_stays_if_it_is_acknowledged_before_the_nack() {
    for requests in [
        one_at_a_time(),
        vec![global_qos(1, 1), worker("c"), worker("d")],
        vec![qos(1, 1), worker("c"), consume(1, "replies", true, true)],
        vec![qos(1, 1), worker("c"), qos(1, 10)],
        vec![qos(1, 1), worker("c"), cancel(1, "c", true)],
        vec![
            worker("old"),
            cancel(1, "old", true),
            qos(1, 1),
            worker("c"),
        ],
    ] {
        for acknowledgement in [ack_on(1, 1, false), ack_on(1, 0, true)] {
            let mut gate = after_a_refused_result(Terms::DEFAULT, "any", &requests, 1);
            gate.sends_nothing();
            // At the refusal, nobody knows yet whether the worker will wait for the nack, and acknowledge then.
            assert_eq!(warnings(&gate), (None, true));
            gate.converts(Client, acknowledgement, refused_for_broker(101));
            gate.sends(Client, nack(1, 1, false));
            gate.converts(Broker, channel_close_ok(1), refused_for_client(101));
            assert_eq!(gate.take_notice().as_ref(), Some(&Notice::JobKept));
        }
    }
}

#[test]
fn notices_wait_for_the_relay_up_to_a_ceiling() {
    let mut gate = opened(Terms::DEFAULT);
    gate.is_one_turn = true;
    for channel in 10..2_100 {
        let requests = [
            channel_open(channel),
            confirm_select(channel, true),
            qos(channel, 1),
            consume(channel, "c", false, true),
        ];
        gate.forwards(Client, requests.concat());
        gate.forwards(
            Broker,
            [
                channel_open_ok(channel),
                Message::on(channel, 10).delivered("c", 1),
            ]
            .concat(),
        );
        // Refusals in a row would look like a loop.
        gate.forwards(Client, Message::on(channel, 10).published());
        gate.forwards(Broker, ack_on(channel, 1, false));
        let result = Message::on(channel, 101).published();
        gate.feed(Client, &[result, ack_on(channel, 1, false)].concat());
        for side in [Broker, Client] {
            gate.feed(side, &channel_close_ok(channel));
            gate.sent_to(side.other());
        }
    }
    assert_eq!(std::iter::from_fn(|| gate.take_notice()).count(), 2_048);
}

#[test]
fn a_channel_that_may_have_several_jobs_is_nacked_at_once_and_stays_open() {
    for (requests, jobs) in [
        (vec![worker("c")], 1),
        (vec![qos(1, 2), worker("c")], 1),
        (vec![qos(1, 250), worker("c")], 250),
        (vec![global_qos(1, 2), worker("c")], 1),
        (vec![worker("c"), qos(1, 1)], 1),
        (vec![qos(1, 1), worker("c"), worker("d")], 1),
        (vec![worker("d"), qos(1, 1), worker("c")], 1),
        (
            vec![qos(1, 1), worker("c"), consume(1, "d", false, false)],
            1,
        ),
        (vec![qos(1, 1), worker("c"), get(1, false)], 1),
        (vec![qos(2, 1), worker("c")], 1),
        // The broker does not keep the prefetch.
        (one_at_a_time(), 2),
    ] {
        for product in ["RabbitMQ", "Pika Python Client Library", "any"] {
            let mut gate = after_a_refused_result(Terms::DEFAULT, product, &requests, jobs);
            gate.sends(Client, nack(1, 1, false));
            assert_eq!(warnings(&gate), (None, true));
            gate.forwards(Client, ack_on(1, jobs, true));
        }
    }
}

#[test]
fn the_hint_names_the_job_only_if_one_is_open() {
    for (product, jobs, missed) in [
        ("any", 0, None),
        ("AMQPLib", 0, Some(MissedAnswer::Nacked)),
        ("AMQPLib", 2, Some(MissedAnswer::Nacked)),
    ] {
        let gate = after_a_refused_result(Terms::DEFAULT, product, &[worker("c")], jobs);
        assert_eq!(warnings(&gate), (missed, jobs > 0));
    }
}

#[test]
fn a_second_job_behind_a_held_nack_keeps_the_channel_open() {
    let mut gate = after_a_refused_result(Terms::DEFAULT, "any", &one_at_a_time(), 1);
    gate.forwards(Client, worker("d"));
    gate.forwards(Broker, delivered(10, "d", 2));
    gate.forwards(Client, ack_on(1, 1, false));
}

#[test]
fn a_worker_that_waits_for_its_nack_keeps_its_channel_and_waits_only_once() {
    let mut gate = after_a_refused_result(Terms::DEFAULT, "any", &one_at_a_time(), 1);
    gate.sends_nothing();
    gate.tick();
    gate.sends(Client, nack(1, 1, false));
    gate.drops(Client, published(102));
    gate.sends(Client, nack(1, 2, false));
    gate.forwards(Client, ack_on(1, 0, true));
}

#[test]
fn no_nack_is_held_without_a_job_for_aiormq_or_against_the_operators_choice() {
    let chosen = Terms::DEFAULT.actions(&[("user:alice", OnOversize::Reject)]);
    for (terms, product, jobs) in [
        (Terms::DEFAULT, "any", 0),
        (Terms::DEFAULT, "aiormq", 1),
        (chosen, "any", 1),
    ] {
        after_a_refused_result(terms, product, &one_at_a_time(), jobs)
            .sends(Client, nack(1, 1, false));
    }
}

#[test]
fn confirms_pass_a_held_nack_one_by_one_up_to_a_ceiling() {
    let mut gate = after_a_refused_result(Terms::DEFAULT, "any", &one_at_a_time(), 1);
    gate.forwards(Client, published(10).repeat(2));
    gate.converts(
        Broker,
        ack_on(1, 2, true),
        [ack_on(1, 2, false), ack_on(1, 3, false)].concat(),
    );
    gate.forwards(Client, published(10).repeat(1_023));
    gate.converts(
        Broker,
        ack_on(1, 1_025, true),
        [nack(1, 1, false), ack_on(1, 1_026, true)].concat(),
    );
}

#[test]
fn a_job_is_open_for_a_shutdown_until_its_acknowledgement_counts() {
    let (select, commit) = (method(1, (90, 10), &[]), method(1, (90, 20), &[]));
    for (no_ack, frames, is_open) in [
        (true, vec![], false),
        (false, vec![], true),
        (false, vec![ack_on(1, 1, false)], false),
        (false, vec![select.clone(), ack_on(1, 1, false)], true),
        (false, vec![select, ack_on(1, 1, false), commit], false),
    ] {
        let mut gate = opened(Terms::DEFAULT.limits([0, 0]));
        gate.forwards(Client, consume(1, "c", no_ack, true));
        gate.forwards(Broker, delivered(10, "c", 1));
        gate.forwards(Client, frames.concat());
        assert_eq!(
            gate.gate.consumer_status().has_open_jobs,
            is_open,
            "{frames:?}"
        );
    }
}

#[test]
fn only_further_jobs_are_skipped_before_a_shutdown_and_none_is_acknowledged() {
    for limits in [[0, 0], [100, 100]] {
        let mut gate = opened(Terms::DEFAULT.limits(limits));
        let requests = [
            consume(1, "c", false, true),
            consume(1, "n", true, true),
            get(1, false),
        ];
        gate.forwards(Client, requests.concat());
        gate.gate
            .shut_down(ShutdownCommand::SkipJobs(JobScope::Lasting));
        let jobs = [delivered(10, "c", 1), Message::on(1, 10).got(2)].concat();
        let others = [delivered(10, "n", 3), method(1, (60, 11), &[])].concat();
        gate.converts(Broker, [jobs, others.clone()].concat(), others);
        gate.converts(
            Client,
            [ack_on(1, 0, true), published(10)].concat(),
            published(10),
        );
        assert!(!gate.gate.consumer_status().has_open_jobs && gate.refused().is_empty());
    }
}

#[test]
fn the_deliveries_of_a_temporary_queue_are_skipped_only_for_a_worker() {
    use JobScope::{AlsoShareable, Lasting};
    let (exclusive, auto_delete) = (0x04, 0x08);
    let declare_other = method(1, (50, 10), &[b"\0\0\x04jobs", &[auto_delete], &[0; 4]]);
    #[rustfmt::skip]
    let table = [
        (exclusive, heartbeat(), Lasting, false),
        (exclusive, [declare_other, published(10)].concat(), AlsoShareable, false),
        (exclusive | auto_delete, published(10), AlsoShareable, false),
        (exclusive, worker("c"), Lasting, true),
        (exclusive, get(1, false), Lasting, true),
        (auto_delete, heartbeat(), Lasting, false),
        (auto_delete, heartbeat(), AlsoShareable, true),
    ];
    for (bits, other_work, scope, is_skipped) in table {
        let mut gate = opened(Terms::DEFAULT);
        gate.forwards(Client, channel_open(7));
        gate.forwards(Broker, channel_open_ok(7));
        let declare = method(7, (50, 10), &[b"\0\0\x03own", &[bits], &[0; 4]]);
        let subscribe = method(7, (60, 20), &[b"\0\0\x03own\x01e\x08\0\0\0\0"]);
        gate.forwards(Client, [other_work, declare].concat());
        let counts = [0, 0, 0, 9, 0, 0, 0, 1];
        gate.forwards(Broker, method(7, (50, 11), &[b"\x03own", &counts]));
        gate.forwards(Client, subscribe);
        let status = gate.gate.consumer_status();
        assert_eq!(status.may_share_queue, bits == auto_delete);

        gate.gate.shut_down(ShutdownCommand::SkipJobs(scope));
        gate.feed(Broker, &Message::on(7, 10).delivered("e", 1));
        assert_eq!(gate.sent_to(Client).is_empty(), is_skipped, "{bits}");
    }
}

#[test]
fn only_a_delivery_from_a_temporary_queue_is_no_lasting_job() {
    #[rustfmt::skip]
    let table: [(_, u8, _, &[_], _); 9] = [
        // The declared name, its bits, the name in the answer, and the queues of the consumers.
        ("own", 0x04, "own", &["own"], false),
        ("", 0x0C, "amq.gen-1", &["amq.gen-1"], false),
        ("", 0x04, "amq.gen-1", &[""], false),
        ("", 0x04, "jobs", &["jobs"], true),
        ("", 0x08, "amq.gen-1", &["amq.gen-1"], false),
        ("", 0x02, "amq.gen-1", &["amq.gen-1"], true),
        ("jobs", 0x05, "jobs", &["jobs"], true),
        ("own", 0x04, "own", &["jobs", "own"], true),
        ("own", 0x04, "own", &["own", "jobs"], true),
    ];
    for (name, bits, answer, queues, lasts) in table {
        let mut gate = opened(Terms::DEFAULT);
        gate.forwards(
            Client,
            method(1, (50, 10), &[&[0, 0], &short(name), &[bits], &[0; 4]]),
        );
        gate.forwards(Broker, method(1, (50, 11), &[&short(answer), &[0; 8]]));
        for queue in queues {
            gate.forwards(
                Client,
                method(
                    1,
                    (60, 20),
                    &[&[0, 0], &short(queue), &short("c"), &[0x08], &[0; 4]],
                ),
            );
        }
        gate.forwards(Broker, delivered(10, "c", 1));
        assert_eq!(
            gate.gate.consumer_status().is_worker,
            lasts,
            "{name}, {bits}, {queues:?}"
        );
    }
}
