//! What holds after any events of several directions that share their budgets.

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;

use super::ReceiverKind::{Broker, LocalClient, RemoteClient};
use super::*;

proptest! {
    /// [`TestDirection::handle`] checks each window.
    #[test]
    fn no_window_is_taken_back_and_all_loans_return(
        budget in select(vec![0, 300_000, 4 << 20, 128 << 20]),
        events in vec((0..DIRECTIONS.len(), event()), 0..150),
    ) {
        let memory = Memory::unlimited(Some(budget));
        let budgets = [memory.budget(), memory.width_budget()];
        let mut directions = DIRECTIONS.map(|(receiver, distance)| TestDirection::new(receiver, distance, &memory));
        for (index, event) in events {
            play(&mut directions[index], event);
            prop_assert!(budgets.iter().all(|budget| budget.used() <= budget.size()));
        }

        // A quiet direction keeps a loan only for a window that a nearby sender can fill at once.
        let mut lasting = 0;
        for (direction, (_, distance)) in directions.iter_mut().zip(DIRECTIONS) {
            direction.sink = SinkFacts::default();
            direction.pause(Duration::from_secs(10));
            prop_assert!(!direction.sizes.has_loan());
            if distance.is_none() {
                lasting += direction.receive_size.saturating_sub(USUAL_RECEIVE_SIZE);
            }
        }
        prop_assert!(memory.budget().used() <= lasting);

        drop(directions);
        prop_assert_eq!(budgets.map(Budget::used), [0; 2]);
    }
}

#[derive(Clone, Copy, Debug)]
enum Event {
    Message(usize),
    Pause(Duration),
    /// The sink holds this many unsent bytes from now on.
    Unsent(u64),
    /// The source has got this many segments so far, and has dropped the new ones.
    Overflow(u32),
    Narrow,
}

fn event() -> impl Strategy<Value = Event> {
    prop_oneof![
        4 => (3_000..150_000_usize).prop_map(Event::Message),
        1 => (0..12_000_000_usize).prop_map(Event::Message),
        2 => (0..3_000_u64).prop_map(|millis| Event::Pause(Duration::from_millis(millis))),
        1 => select(vec![0, 0, 500]).prop_map(Event::Unsent),
        1 => (0..3_u32).prop_map(Event::Overflow),
        1 => Just(Event::Narrow),
    ]
}

fn play(direction: &mut TestDirection<'_>, event: Event) {
    let budget = direction.memory.budget();
    match event {
        Event::Message(size) => _ = direction.message(size),
        Event::Pause(time) => direction.pause(time),
        Event::Unsent(bytes) => direction.sink.status.unsent = bytes,
        Event::Overflow(data_segments) => {
            let source = TcpStatus {
                data_segments,
                ..TcpStatus::default()
            };
            direction.handle(|sizes, _| sizes.stalled(source, budget));
        }
        Event::Narrow => direction.handle(|sizes, _| sizes.narrow()),
    }
}

const FAR: Option<Duration> = Some(Duration::from_millis(100));
const DIRECTIONS: [(ReceiverKind, Option<Duration>); 5] = [
    (Broker, None),
    (Broker, FAR),
    (LocalClient, None),
    (RemoteClient, None),
    (RemoteClient, FAR),
];
