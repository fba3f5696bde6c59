//! A shutdown cancels a worker's consumers, and holds the close that returns its jobs.

use super::*;
use crate::contract::JobScope;
use crate::contract::ShutdownCommand;

/// The shutdown has begun. The consumer `c` on channel 1 acknowledges, and `n` on channel 2 does not.
fn worker() -> TestGate {
    let mut gate = opened(Terms::DEFAULT);
    gate.forwards(
        Client,
        [consume(1, "c", false, true), consume(2, "n", true, true)].concat(),
    );
    gate.gate.shut_down(ShutdownCommand::WatchForWorkers);
    assert!(gate.gate.consumer_status().is_worker);
    gate
}

fn end(gate: &mut TestGate) {
    gate.gate.shut_down(ShutdownCommand::WithholdJobs);
    gate.shut_down();
}

fn last_close() -> Vec<u8> {
    close(200, "sizegate is shutting down")
}

#[test]
fn all_consumers_are_cancelled_and_the_close_waits_even_if_the_client_leaves() {
    let mut gate = worker();
    end(&mut gate);
    gate.sends(
        Broker,
        [cancel(1, "c", false), cancel(2, "n", false)].concat(),
    );
    assert!(gate.gate.info().is_done_with_client && gate.gate.client_left());
    gate.drops(Broker, [delivered(10, "c", 1), cancel_ok(2, "n")].concat());
    assert!(gate.gate.consumer_status().may_get_jobs);
    gate.drops(Broker, cancel_ok(1, "c"));
    assert!(!gate.gate.consumer_status().may_get_jobs);
    gate.sends_nothing();
    gate.gate.shut_down(ShutdownCommand::ReturnJobs);
    gate.run_steps();
    gate.sends(Broker, last_close());
    gate.drops(Broker, close_ok());
    gate.has_ended(Ending::ours(Reason::Drain));
}

#[test]
fn a_cancel_follows_the_upload_and_the_client_sees_only_the_answer_to_its_own() {
    let (mut gate, result) = (worker(), Message::on(1, 10));
    gate.forwards(Client, result.publish_head());
    gate.gate.shut_down(ShutdownCommand::WithholdJobs);
    gate.run_steps();
    gate.sends_nothing();
    gate.adds(Client, result.body_in(10), cancel(1, "c", false));
    gate.forwards(Client, cancel(1, "c", false));
    gate.converts(Broker, cancel_ok(1, "c").repeat(2), cancel_ok(1, "c"));
    assert!(gate.gate.consumer_status().is_worker && !gate.gate.consumer_status().may_get_jobs);
    gate.forwards(Broker, Message::on(2, 10).delivered("n", 1));
}

#[test]
fn a_consumer_that_cannot_be_cancelled_is_stopped_by_the_close() {
    for obstacle in [
        Message::on(2, 10).publish_head(),
        consume(2, "", true, true),
    ] {
        let mut gate = worker();
        gate.forwards(Client, obstacle);
        end(&mut gate);
        assert!(gate.sent_to(Broker).ends_with(&last_close()));
        assert!(gate.gate.consumer_status().may_get_jobs);
        gate.drops(Broker, close_ok());
        assert!(!gate.gate.consumer_status().may_get_jobs);
    }
}

#[test]
fn a_consumer_is_cancelled_as_soon_as_the_broker_names_it() {
    let mut gate = opened(Terms::DEFAULT);
    gate.forwards(
        Client,
        [1, 2].map(|it| consume(it, "", false, false)).concat(),
    );
    gate.gate.shut_down(ShutdownCommand::WithholdJobs);
    gate.forwards(Broker, consume_ok(1, "a"));
    gate.sends(Broker, cancel(1, "a", false));
    gate.shut_down();
    gate.drops(Broker, [cancel_ok(1, "a"), consume_ok(2, "b")].concat());
    gate.sends(Broker, cancel(2, "b", false));
    assert!(gate.gate.consumer_status().may_get_jobs);
    gate.drops(Broker, channel_close(2, 404, "gone", false));
    assert!(!gate.gate.consumer_status().may_get_jobs);
}

#[test]
fn a_later_request_for_jobs_makes_a_worker_and_does_not_reach_the_broker() {
    for request in [get(1, false), consume(1, "c", false, false)] {
        let mut gate = opened(Terms::DEFAULT);
        gate.gate.shut_down(ShutdownCommand::WatchForWorkers);
        gate.forwards(Client, [get(2, true), consume(2, "n", true, true)].concat());
        assert!(!gate.gate.consumer_status().is_worker);
        gate.drops(Client, request);
        assert!(gate.gate.consumer_status().is_worker && !gate.gate.consumer_status().may_get_jobs);
    }
}

#[test]
fn a_client_that_has_ended_its_consumer_is_no_worker() {
    for last in [cancel(1, "c", true), channel_close(1, 200, "bye", false)] {
        let mut gate = worker();
        gate.forwards(Client, last);
        assert!(!gate.gate.consumer_status().is_worker);
    }
}

#[test]
fn a_broker_that_closes_the_connection_is_not_kept_waiting() {
    let mut gate = worker();
    end(&mut gate);
    gate.sent_to(Broker);
    gate.drops(Broker, close(320, "shutdown"));
    gate.sends(Broker, last_close());
}

#[test]
fn a_cancel_waits_for_the_answer_to_a_commit() {
    let tx = |method| vec![1, 0, 1, 0, 0, 0, 4, 0, 90, 0, method, 0xCE];
    let (select, commit, commit_ok) = (tx(10), tx(20), tx(21));
    for has_ended in [false, true] {
        let mut gate = opened(Terms::DEFAULT);
        gate.forwards(
            Client,
            [consume(1, "c", false, true), select.clone(), commit.clone()].concat(),
        );
        gate.gate.shut_down(ShutdownCommand::WithholdJobs);
        if has_ended {
            gate.shut_down();
        }
        gate.run_steps();
        gate.sends_nothing();
        assert!(
            gate.gate.consumer_status().may_get_jobs && gate.gate.consumer_status().may_return_jobs
        );
        match has_ended {
            true => gate.drops(Broker, commit_ok.clone()),
            false => gate.forwards(Broker, commit_ok.clone()),
        };
        gate.sends(Broker, cancel(1, "c", false));
    }
}

#[test]
fn a_consumer_that_has_had_jobs_is_cancelled_only_if_another_has_had_jobs_from_its_queue() {
    for is_shared in [false, true] {
        let mut gate = opened(Terms::DEFAULT);
        gate.forwards(
            Client,
            [
                consume(1, "active", false, true),
                consume(2, "standby", false, true),
            ]
            .concat(),
        );
        gate.forwards(Broker, Message::on(1, 10).delivered("active", 1));
        assert_eq!(gate.gate.consumed_queues().served.len(), 1);
        gate.gate.shut_down(ShutdownCommand::WatchForWorkers);
        end(&mut gate);
        gate.sends(Broker, cancel(2, "standby", false));
        gate.drops(Broker, cancel_ok(2, "standby"));
        gate.gate
            .shut_down(ShutdownCommand::CancelIfShared(&mut |_| is_shared));
        gate.run_steps();
        assert_eq!(
            gate.sent_to(Broker),
            cancel(1, "active", false).repeat(is_shared.into())
        );
        assert_eq!(gate.gate.consumer_status().may_get_jobs, is_shared);
        assert!(gate.gate.consumer_status().may_return_jobs);
    }
}

#[test]
fn an_idle_worker_returns_nothing_unless_a_job_crosses_its_cancel() {
    let mut gate = worker();
    end(&mut gate);
    gate.sent_to(Broker);
    assert!(!gate.gate.consumer_status().may_return_jobs);
    gate.drops(Broker, delivered(10, "c", 1));
    assert!(gate.gate.consumer_status().may_return_jobs);

    let mut gate = worker();
    gate.gate.shut_down(ShutdownCommand::WithholdJobs);
    gate.drops(Broker, delivered(10, "c", 1));
    gate.shut_down();
    assert!(gate.gate.consumer_status().may_return_jobs);
}

#[test]
fn a_consumer_that_is_named_behind_an_unfinished_upload_is_stopped_by_the_close() {
    let mut gate = opened(Terms::DEFAULT);
    gate.forwards(
        Client,
        [
            qos(1, 1),
            consume(1, "", false, false),
            Message::on(1, 10).publish_head(),
        ]
        .concat(),
    );
    end(&mut gate);
    let qos_ok = method(1, (60, 11), &[]);
    gate.drops(Broker, qos_ok);
    gate.sends_nothing();
    gate.drops(Broker, consume_ok(1, "c"));
    gate.sends(Broker, last_close());
}

#[test]
fn a_worker_can_reject_its_open_job_but_not_a_skipped_one() {
    let mut gate = worker();
    gate.forwards(Broker, delivered(10, "c", 1));
    gate.gate
        .shut_down(ShutdownCommand::SkipJobs(JobScope::Lasting));
    gate.drops(Broker, delivered(10, "c", 2));
    gate.drops(Client, reject(1, 2));
    gate.forwards(Client, reject(1, 1));
}
