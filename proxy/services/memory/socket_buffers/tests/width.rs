//! When a direction widens, and how far.

use super::ReceiverKind::{Broker, LocalClient, RemoteClient};
use super::*;

#[test]
fn a_direction_widens_as_far_as_its_message_needs_and_its_receiver_allows() {
    for (receiver, size, expected) in [
        (LocalClient, 3_000, [4, 16]),
        (LocalClient, 10_000, [12, 48]),
        (LocalClient, 30_000, [32, 128]),
        (LocalClient, 100_000, [100, 128]),
        (RemoteClient, 3_000, [4, 16]),
        (RemoteClient, 10_000, [12, 32]),
        (RemoteClient, 100_000, [100, 32]),
    ] {
        let memory = Memory::default();
        let mut direction = paced(TestDirection::new(receiver, None, &memory), size);
        assert_eq!(kib(&direction), expected, "{receiver:?}, {size}");
        assert_eq!(direction.message(size), 1, "the reads for {size} bytes");
        assert!(!direction.sizes.has_loan());
        assert_eq!(memory.budget().used(), 0);
    }
}

#[test]
fn an_upload_keeps_its_first_window() {
    let memory = Memory::default();
    let mut upload = TestDirection::new(LocalClient, None, &memory);
    upload.sizes.receiver = Broker;
    assert_eq!(kib(&paced(upload, 30_000)), [32, 8]);
}

#[test]
fn only_frequent_messages_widen() {
    for (seconds, expected) in [(3, NARROW), (2, [32, 32])] {
        let memory = Memory::default();
        let mut direction = TestDirection::new(RemoteClient, None, &memory);
        for _ in 0..3 {
            direction.message(30_000);
            direction.pause(Duration::from_secs(seconds));
        }
        assert_eq!(kib(&direction), expected);
    }
}

#[test]
fn a_receiver_that_has_not_taken_its_message_stays_narrow() {
    for (unsent, segments_in_flight) in [(1, 0), (0, 1)] {
        let memory = Memory::default();
        let mut direction = TestDirection::new(RemoteClient, None, &memory);
        direction.sink.status.unsent = unsent;
        direction.sink.status.segments_in_flight = segments_in_flight;
        assert_eq!(kib(&paced(direction, 30_000)), NARROW);
    }
}

#[test]
fn a_slow_link_stays_narrow_although_its_socket_has_accepted_the_message() {
    for (busy, expected) in [(200, [32, 32]), (201, NARROW)] {
        let memory = Memory::default();
        let mut direction = TestDirection::new(RemoteClient, None, &memory);
        direction.sink.status.acknowledged = 10_000;
        direction.sink.busy_time = Some(Duration::from_millis(busy));
        assert_eq!(kib(&paced(direction, 30_000)), expected);
    }
}

#[test]
fn a_long_download_widens_only_a_fast_device() {
    for (millis, width) in [(0, 128 << 10), (33, 0)] {
        let memory = Memory::default();
        let mut direction = TestDirection::new(RemoteClient, None, &memory);
        direction.read_time = Duration::from_millis(millis);
        assert_eq!(paced(direction, 300_000).sizes.width(), width);
    }
}

#[test]
fn the_start_of_a_backlog_asks_for_no_width() {
    let memory = Memory::default();
    let mut direction = TestDirection::new(RemoteClient, None, &memory);
    for _ in 0..2 {
        let requests = [30_000; 4].map(|size| {
            direction.message(size);
            direction.sizes.wants_width()
        });
        assert_eq!(requests, [false, false, false, true]);
        direction.handle(|sizes, _| sizes.narrow());
        direction.pause(Duration::from_secs(3));
    }
}

#[test]
fn widening_stops_at_half_of_the_budget() {
    let memory = Memory::unlimited(Some(4 << 20));
    let fleet = [(); 15].map(|()| paced(TestDirection::new(LocalClient, None, &memory), 30_000));
    assert_eq!(fleet.iter().filter(|it| kib(it) != NARROW).count(), 11);
    assert_eq!(memory.width_budget().used(), 11 * (168 << 10));
}

#[test]
fn narrowing_ends_wide_reads_but_takes_no_window_back() {
    let memory = Memory::default();
    let mut direction = paced(TestDirection::new(RemoteClient, None, &memory), 30_000);
    direction.handle(|sizes, _| sizes.narrow());
    assert_eq!(kib(&direction), [0, 32]);
    assert_eq!(memory.width_budget().used(), 24 << 10);
}

/// The direction after four messages, at two a second.
fn paced(mut direction: TestDirection<'_>, size: usize) -> TestDirection<'_> {
    for _ in 0..4 {
        direction.message(size);
        direction.pause(Duration::from_millis(500));
    }
    direction
}

/// The width and the receive buffer.
fn kib(direction: &TestDirection<'_>) -> [usize; 2] {
    [direction.sizes.width() >> 10, direction.receive_size >> 10]
}

const NARROW: [usize; 2] = [0, 8];
