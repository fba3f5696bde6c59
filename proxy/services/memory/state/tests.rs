//! Who is cut, and when, as the use and the limit change.

use std::task::{Wake, Waker};

use tokio::time::advance;

use super::*;
use crate::services::memory::room::IDLE_CLIENT;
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

/// The room for another percent of tables, with these percentages of the limit.
async fn room_for_tables(used: usize, held: usize, idle_clients: usize) -> TableRoom {
    let (memory, gauge) = TestGauge::memory();
    let clients = percent(idle_clients) / IDLE_CLIENT;
    memory.clients().store(clients, Relaxed);
    gauge.set_and_wait(percent(used)).await;
    memory.room_for_tables(percent(held), percent(1))
}

#[tokio::test(start_paused = true)]
async fn a_connection_that_fills_the_memory_by_itself_grows_while_new_clients_fit() {
    assert_eq!(room_for_tables(87, 83, 0).await, TableRoom::Scarce);
    assert_eq!(room_for_tables(88, 84, 0).await, TableRoom::Exhausted);
    assert_eq!(room_for_tables(88, 78, 0).await, TableRoom::Exhausted);
    assert_eq!(room_for_tables(88, 51, 28).await, TableRoom::Exhausted);
    let unlimited = Memory::unlimited(None).room_for_tables(1 << 30, 1 << 30);
    assert_eq!(unlimited, TableRoom::Enough);
}

#[tokio::test(start_paused = true)]
async fn tables_grow_in_a_shortage_with_other_causes_until_just_before_the_limit() {
    for (cause, held, idle_clients) in [
        ("a burst", 77, 0),
        ("a second instance", 44, 0),
        ("an idle fleet", 50, 30),
    ] {
        for (used, expected) in [(96, TableRoom::Scarce), (97, TableRoom::Exhausted)] {
            let room = room_for_tables(used, held, idle_clients).await;
            assert_eq!(room, expected, "{cause} at {used} %");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn room_is_scarce_only_for_a_notable_part_of_a_shortage() {
    assert_eq!(room_for_tables(68, 60, 0).await, TableRoom::Enough);
    assert_eq!(room_for_tables(69, 13, 0).await, TableRoom::Scarce);
    assert_eq!(room_for_tables(96, 12, 0).await, TableRoom::Enough);
}
