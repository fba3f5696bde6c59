//! How the sizes follow the speed of an upload.

use super::super::growth::{HALF_LIFE, VERY_FAST};
use super::*;

#[test]
fn an_advance_takes_a_large_payload_without_its_end() {
    let memory = Memory::default();
    let mut upload = TestDirection::new(ReceiverKind::Broker, None, &memory);
    upload.next_batch(500_000);
    assert_eq!(upload.sizes.left(), 500_000 - MIN_BATCH);
    assert_eq!(upload.sizes.batch(), MIN_BATCH);
}

#[test]
fn only_a_fast_advance_earns_larger_batches() {
    for (took, batch) in [(Duration::ZERO, MAX_BATCH / 4), (10 * HALF_LIFE, MIN_BATCH)] {
        let memory = Memory::default();
        let mut upload = TestDirection::new(ReceiverKind::Broker, None, &memory);
        upload.next_batch(4 << 20);
        upload.now += took;
        upload.next_batch(0);
        assert_eq!(upload.sizes.left(), batch);
    }
}

#[test]
fn a_sender_that_stops_within_a_payload_returns_its_advance() {
    let memory = Memory::default();
    let mut upload = TestDirection::new(ReceiverKind::Broker, None, &memory);
    upload.next_batch(4 << 20);
    assert!(upload.sizes.has_loan());
    upload.pause(Duration::ZERO);
    assert_eq!(memory.budget().used(), 0);
}

#[test]
fn the_window_of_a_distant_upload_grows_before_it_is_used_up() {
    let memory = Memory::default();
    let mut upload = TestDirection::new(
        ReceiverKind::Broker,
        Some(Duration::from_millis(200)),
        &memory,
    );
    let mut read = 0;
    while read < 1 << 20 {
        read += upload.next_batch(4 << 20);
        let next = read + upload.sizes.left();
        assert!(2 * next <= upload.receive_size, "after {read} bytes");
    }
}

#[test]
fn bytes_may_stay_unread_unless_the_window_limits_their_sender() {
    const GATHERED: usize = 24 << 10;
    for (round_trip, megabits, can_grow, has_room) in [
        (15, 50, false, false),
        (15, 20, false, true),
        (25, 20, false, false),
        (15, 50, true, true),
        (200, 50, true, true),
        (2, 20, false, true),
    ] {
        let memory = Memory::default();
        memory.budget().set_lending(can_grow);
        let distance = Some(Duration::from_millis(round_trip));
        let mut upload = TestDirection::new(ReceiverKind::Broker, distance, &memory);

        for _ in 0..200 {
            let mut read = 0;
            while read < GATHERED {
                read += upload.next_batch(0);
            }
            upload.now += Duration::from_micros(8 * read as u64 / megabits);
        }
        let case = format!("{round_trip} ms, {megabits} Mbit/s, can grow: {can_grow}");
        assert_eq!(upload.sizes.may_leave_unread(GATHERED), has_room, "{case}");
    }
}

#[test]
fn a_pause_between_two_messages_does_not_hide_a_full_window() {
    let memory = Memory::default();
    memory.budget().set_lending(false);
    let round_trip = Duration::from_millis(15);
    let mut upload = TestDirection::new(ReceiverKind::Broker, Some(round_trip), &memory);

    for _ in 0..200 {
        upload.now += round_trip / 32;
        upload.next_batch(0);
    }
    upload.now += Duration::from_mins(1);
    upload.next_batch(0);
    assert!(!upload.sizes.may_leave_unread(24 << 10));
}

#[test]
fn only_a_very_fast_sender_gets_a_window_of_four_batches() {
    let memory = Memory::default();
    let mut upload = TestDirection::new(ReceiverKind::Broker, None, &memory);
    let mut read = 0;
    while read < VERY_FAST {
        assert!(upload.receive_size <= 2 * MAX_BATCH, "after {read} bytes");
        read += upload.next_batch(0);
    }
    assert_eq!(upload.receive_size, 4 * MAX_BATCH);
}
