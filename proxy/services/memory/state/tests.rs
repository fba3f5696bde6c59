//! Who is cut, and when, as the use and the limit change.

use std::task::{Wake, Waker};

use tokio::time::advance;

use super::*;
use crate::services::memory::tests::{LIMIT, TestGauge, percent};
use crate::services::memory::{Loan, Priority};

fn is_closed(stall: &mut Stall) -> bool {
    let mut cx = Context::from_waker(Waker::noop());
    stall.poll_closed(&mut cx).is_ready()
}

fn lends(memory: &Memory) -> bool {
    memory.pressure();
    let mut loan = Loan::default();
    loan.raise(memory.budget(), 1_000, Priority::High);
    loan.bytes() > 0
}

#[tokio::test(start_paused = true)]
async fn loans_stop_at_their_level_and_begin_again() {
    let (memory, gauge) = TestGauge::memory();
    for (used, is_lent) in [(69, true), (70, false), (69, true)] {
        gauge.set_and_wait(percent(used)).await;
        assert_eq!(lends(&memory), is_lent, "{used} %");
    }
}

#[tokio::test(start_paused = true)]
async fn a_measurement_is_valid_until_peers_could_have_filled_the_rest() {
    let (memory, gauge) = TestGauge::memory();
    gauge.set_and_wait(LIMIT - 20_000_000).await;
    assert_eq!(memory.pressure(), Pressure::NoLoans);
    gauge.set(LIMIT);
    advance(Duration::from_millis(1)).await;
    assert_eq!(memory.pressure(), Pressure::NoLoans);
    advance(Duration::from_millis(1)).await;
    assert_eq!(memory.pressure(), Pressure::Critical);
}

#[tokio::test(start_paused = true)]
async fn only_the_stalls_that_make_up_the_excess_are_closed() {
    let (memory, gauge) = TestGauge::memory();
    let mut stalls = [1, 3, 2].map(|share| memory.stall(percent(share)));
    gauge.set_and_wait(percent(95) - 1).await;
    assert_eq!(memory.pressure(), Pressure::Resting);
    assert_eq!(stalls.each_mut().map(is_closed), [false; 3]);
    gauge.set_and_wait(percent(97)).await;
    assert_eq!(memory.pressure(), Pressure::Closing);
    assert_eq!(stalls.each_mut().map(is_closed), [false, true, false]);
}

#[tokio::test(start_paused = true)]
async fn stalls_are_closed_if_resting_has_not_helped_without_a_break() {
    let (memory, gauge) = TestGauge::memory();
    let mut stall = memory.stall(percent(5));
    let mut stays_at = async |used, seconds| {
        gauge.set_and_wait(percent(used)).await;
        memory.pressure();
        advance(Duration::from_secs(seconds)).await;
        memory.pressure();
        is_closed(&mut stall)
    };
    assert!(!stays_at(91, 9).await);
    assert!(!stays_at(89, 60).await);
    assert!(!stays_at(91, 9).await);
    assert!(stays_at(91, 1).await);
}

#[tokio::test(start_paused = true)]
async fn an_emergency_takes_full_sockets_first_and_ends_when_nothing_changes() {
    let (memory, gauge) = TestGauge::memory();
    gauge.set_and_wait(percent(98) - 1).await;
    assert_eq!(memory.emergency(), None);
    // Each notable change begins it again.
    for used in [98, 120] {
        gauge.set_and_wait(percent(used)).await;
        for too_much in [Some(24 << 10), Some(4 << 10), None] {
            assert_eq!(memory.emergency(), too_much, "{used} %");
            advance(Duration::from_millis(600)).await;
        }
    }
    gauge.set_and_wait(percent(120) + percent(1) / 2).await;
    assert_eq!(memory.emergency(), None);
}

#[tokio::test(start_paused = true)]
async fn a_task_is_woken_instead_of_run_during_an_emergency() {
    struct Wakes(AtomicUsize);

    impl Wake for Wakes {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Relaxed);
        }
    }

    let (memory, gauge) = TestGauge::memory();
    let wakes = Arc::new(Wakes(AtomicUsize::new(0)));
    let waker = Waker::from(Arc::clone(&wakes));
    let mut task = Box::pin(Arc::new(memory).outside_emergencies(async {}));
    for (used, result) in [(99, Poll::Pending), (97, Poll::Ready(()))] {
        gauge.set_and_wait(percent(used)).await;
        assert_eq!(task.as_mut().poll(&mut Context::from_waker(&waker)), result);
        assert_eq!(wakes.0.load(Relaxed), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_limit_applies_at_once() {
    let (memory, gauge) = TestGauge::memory();
    gauge.set_and_wait(percent(50)).await;
    for (limit, level, budget) in [
        (Some(LIMIT), Pressure::None, LIMIT / 4),
        (Some(LIMIT / 2), Pressure::Critical, LIMIT / 8),
        (None, Pressure::None, 128 << 20),
        (Some(percent(60)), Pressure::NoLoans, percent(15)),
        (Some(LIMIT * 40), Pressure::None, 512 << 20),
    ] {
        memory.set_limit(limit);
        assert_eq!((memory.pressure(), memory.budget().size()), (level, budget));
        assert_eq!(lends(&memory), level == Pressure::None);
        assert_eq!(memory.room(0).is_some(), limit.is_some());
    }
}

#[test]
fn a_chosen_budget_stays_under_any_limit() {
    let memory = Memory::limited(Some(5_000), Some(LIMIT), Box::new(TestGauge::default()));
    memory.set_limit(Some(2 * LIMIT));
    assert_eq!(memory.budget().size(), 5_000);
}

#[tokio::test(start_paused = true)]
async fn tables_grow_while_new_clients_fit_and_in_a_burst_until_just_before_the_limit() {
    let (memory, gauge) = TestGauge::memory();
    let owner = TableOwner::default();
    for (used, held, has_room) in [
        (70, 66, true),
        (87, 83, true),
        (88, 84, false),
        (88, 66, false),
        (92, 65, true),
        (96, 3, true),
        (97, 3, false),
    ] {
        gauge.set_and_wait(percent(used)).await;
        let answer = memory.has_room_for_tables(&owner, percent(held), percent(1));
        assert_eq!(answer, has_room, "{held} % in {used} %");
    }
    assert!(Memory::unlimited(None).has_room_for_tables(&owner, 1 << 30, 1 << 30));
}

#[tokio::test(start_paused = true)]
async fn several_leakers_stop_before_new_clients_lack_room_and_a_small_application_may_grow() {
    for leakers in [vec![40; 2], vec![7; 12]] {
        let (memory, gauge) = TestGauge::memory();
        let has_room = |owner, held| memory.has_room_for_tables(owner, percent(held), percent(1));
        let owners = Vec::from_iter(leakers.iter().map(|_| TableOwner::default()));
        let innocent = TableOwner::default();
        for (owner, held) in owners.iter().zip(&leakers) {
            assert!(has_room(owner, *held));
        }

        let (last, held) = (owners.last().unwrap(), *leakers.last().unwrap());
        gauge.set_and_wait(percent(87)).await;
        assert!(has_room(last, held), "{leakers:?}");
        gauge.set_and_wait(percent(88)).await;
        assert!(!has_room(last, held), "{leakers:?}");
        assert!(has_room(&innocent, 3), "{leakers:?}");
    }
}

#[test]
fn smaller_tables_are_not_blamed_beside_a_leaker_that_pauses() {
    let (tables, [leaker, innocent]) = (LargeTables::default(), <[TableOwner; 2]>::default());
    let is_to_blame = |owner, held| tables.is_to_blame(owner, percent(held), 0, LIMIT);
    assert!(!is_to_blame(&leaker, 60));
    assert!(!is_to_blame(&innocent, 20));
    assert!(is_to_blame(&leaker, 61));
}

#[test]
fn tables_that_were_freed_cause_no_shortage() {
    let (tables, growing) = (LargeTables::default(), TableOwner::default());
    let is_to_blame = |owner: &_, held| tables.is_to_blame(owner, percent(held), 0, LIMIT);
    let frees: [fn(&mut TableOwner); 2] = [|it| it.shrink_to(0), |it| *it = TableOwner::default()];
    for free in frees {
        let mut job = TableOwner::default();
        is_to_blame(&job, 40);
        assert!(is_to_blame(&growing, 40));
        free(&mut job);
        assert!(!is_to_blame(&growing, 40));
    }
}

#[test]
fn beside_a_large_idle_fleet_smaller_tables_are_to_blame() {
    for (idle, held, is_to_blame) in [(56, 13, false), (57, 13, true), (75, 12, false)] {
        let (tables, owner) = (LargeTables::default(), TableOwner::default());
        let found = tables.is_to_blame(&owner, percent(held), percent(idle), LIMIT);
        assert_eq!(found, is_to_blame, "{held} % beside {idle} %");
    }
}
