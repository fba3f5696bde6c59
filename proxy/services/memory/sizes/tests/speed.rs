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
