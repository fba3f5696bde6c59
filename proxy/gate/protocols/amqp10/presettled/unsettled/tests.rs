//! Runs of deliveries, compared with a list of single deliveries.

use proptest::collection::vec;
use proptest::prelude::*;

use super::super::How;
use super::*;
use crate::protocols::amqp10::store::Key;

fn add(unsettled: &mut Unsettled, id: u32, link: usize, second: bool) {
    let how = How::Unsettled;
    let (edit, address) = (None, None);
    let rewrite = Rewrite {
        how,
        second,
        edit,
        address,
    };
    unsettled.add(id, Key(link), &rewrite);
}

#[test]
fn consecutive_deliveries_with_the_same_state_are_one_run() {
    let first = u32::MAX - 10;
    let id = |nth: u32| first.wrapping_add(nth);
    let mut unsettled = Unsettled::default();
    for nth in 0..1_000_000 {
        add(&mut unsettled, id(nth), 0, false);
    }
    assert_eq!((unsettled.len(), unsettled.runs.len()), (1_000_000, 1));
    let outcome = Some(PresettledOutcome::Released);
    for nth in [3, 5, 4, 9, 0] {
        unsettled.disposition((id(nth), id(nth)), false, outcome);
    }
    assert_eq!(unsettled.runs.len(), 6);
    unsettled.disposition((id(0), id(999_999)), false, outcome);
    assert_eq!((unsettled.len(), unsettled.runs.len()), (1_000_000, 1));
}

/// A delivery without runs: its id, its link, whether the broker settles second, and its outcome.
type Single = (u32, usize, bool, Option<PresettledOutcome>);

/// The settled deliveries with their outcomes, and the ids to settle.
fn dispose(
    all: &mut Vec<Single>,
    (one, other): IdRun,
    settled: bool,
    outcome: Option<PresettledOutcome>,
) -> (Vec<(usize, PresettledOutcome)>, Vec<u32>) {
    let is_backwards = (other.wrapping_sub(one) as i32) < 0;
    let (first, last) = if is_backwards {
        (other, one)
    } else {
        (one, other)
    };
    let (mut done, mut to_settle) = (Vec::new(), Vec::new());
    all.retain_mut(|(id, link, second, earlier)| {
        let is_named = id.wrapping_sub(first) <= last.wrapping_sub(first);
        if !is_named || !settled && outcome.is_none() {
            return true;
        }
        if !settled && !*second {
            *earlier = outcome;
            return true;
        }
        if !settled {
            to_settle.push(*id);
        }
        let outcome = outcome.or(*earlier).unwrap_or(PresettledOutcome::Lost);
        done.push((*link, outcome));
        false
    });
    (done, to_settle)
}

proptest! {
    #[test]
    fn runs_have_the_same_outcomes_as_single_deliveries(
        base in prop_oneof![Just(0_u32), Just(u32::MAX - 20), any::<u32>()],
        ops in vec((0..6_u8, 0..40_u32, 0..40_u32, 0..3_usize, any::<bool>()), 1..60),
    ) {
        let id = |n: u32| base.wrapping_add(n);
        let (mut unsettled, mut all, mut next) = (Unsettled::default(), Vec::new(), 0);
        for (kind, one, other, link, flag) in ops {
            if kind < 3 {
                for _ in 0..=one % 4 {
                    add(&mut unsettled, id(next), link, flag);
                    all.push((id(next), link, flag, None));
                    // Some ids belong to other deliveries.
                    next += 1 + other % 3 / 2;
                }
            } else if kind == 3 && next > 0 {
                let at = all.iter().position(|it| it.0 == id(one));
                prop_assert_eq!(unsettled.remove(id(one)).map(|it| it.0), at.map(|at| all.remove(at).1));
            } else {
                use PresettledOutcome::{Accepted, Rejected};
                let (range, outcome) = ((id(one), id(other)), [None, Some(Accepted), Some(Rejected)][link]);
                let settlements = unsettled.disposition(range, flag, outcome);
                let (mut expected, to_settle) = dispose(&mut all, range, flag, outcome);
                let done = settlements.settled.iter();
                let done = done.flat_map(|it| vec![(it.link.0, it.outcome); it.deliveries as usize]);
                let mut done: Vec<_> = done.collect();
                done.sort_by_key(|&(link, outcome)| (link, outcome as usize));
                expected.sort_by_key(|&(link, outcome)| (link, outcome as usize));
                prop_assert_eq!(done, expected);
                let runs = settlements.to_settle.iter();
                let ids = runs.flat_map(|&(first, last)| {
                    (0..=last.wrapping_sub(first)).map(move |n| first.wrapping_add(n))
                });
                prop_assert_eq!(ids.collect::<Vec<_>>(), to_settle);
            }
            prop_assert_eq!(unsettled.len(), all.len() as u64);
        }
    }
}

#[test]
fn a_disposition_for_the_most_distant_ids_settles_nothing() {
    let mut unsettled = Unsettled::default();
    add(&mut unsettled, 0, 0, false);
    // The first id is read as far ahead, and the last as far behind.
    let settlements = unsettled.disposition((0x7FFF_FFFF, 0x8000_0000), true, None);
    assert_eq!((settlements, unsettled.len()), (Settlements::default(), 1));
}
