//! Delivery-ids that differ between the two sides.

use crate::protocols::amqp10::store::Key;
use crate::protocols::amqp10::translate::{IdOrigin, Translator};

/// A translator after these deliveries: `true` for a forwarded one, each on its own link.
fn after(base: u32, deliveries: &[bool]) -> Translator {
    let mut translator = Translator::new(base);
    for (nth, &is_forwarded) in (0..).zip(deliveries) {
        let id = base.wrapping_add(nth);
        assert_eq!(translator.begin(id), nth > 0);
        if is_forwarded {
            translator
                .forward(id, Some(Key(nth as usize)))
                .expect("an id");
        } else {
            translator.refuse(id);
        }
    }
    translator
}

#[test]
fn ids_before_the_first_refusal_are_the_same_on_both_sides() {
    let mut translator = after(100, &[false, true]);
    let runs = translator.disposition(IdOrigin::Receiver, (90, 100), true);
    assert_eq!(runs, Some(vec![(90, 99), (101, 101)]));
}

#[test]
fn a_delivery_id_cannot_be_used_again() {
    let mut translator = after(100, &[true, true]);
    assert!(!translator.begin(101));
    assert!(translator.begin(102));
}

#[test]
fn only_the_deliveries_of_a_closed_link_are_forgotten() {
    let mut translator = after(0, &[true, true, true]);
    translator.forget_link(Key(1));
    // The link may be resumed, and its index is used again.
    translator.suspend_link(Key(2));
    translator.forget_link(Key(2));
    let runs = translator.disposition(IdOrigin::Receiver, (0, 3), true);
    assert_eq!(runs, Some(vec![(0, 0), (2, 2)]));
}

#[test]
fn a_disposition_that_settles_nothing_may_have_few_stretches() {
    let all = (0, i32::MAX as u32);
    let most = Translator::MOST_NAMED.limit;
    let mut translator = after(0, &vec![true; most]);
    let runs = translator.disposition(IdOrigin::Receiver, all, false);
    assert_eq!(runs, Some(vec![(0, most as u32 - 1)]));
    let mut translator = after(0, &vec![true; most + 1]);
    assert_eq!(translator.disposition(IdOrigin::Receiver, all, false), None);
    assert!(
        translator
            .disposition(IdOrigin::Receiver, all, true)
            .is_some()
    );
}
