//! Translates the numbers of publishes between the client and the broker.
//!
//! Both sides count publishes from confirm.select on. The broker does not count refused ones, so each refusal
//! begins a stretch with a larger offset. A stretch is kept until all its publishes are confirmed.
//!
//! ```text
//! The client's publishes 2, 4 and 5 are refused:
//!     client  1  2  3  4  5  6  7
//!     broker  1     2        3  4
//! That makes three stretches, with the offsets 0, 1 and 3.
//! ```
//!
//! No confirm with `multiple` may cover a nacked number, because amqp091-go would report that publish as a success. So
//! the broker's "all up to 3" becomes three confirms for the client: up to 1, up to 3, and up to 6. Each names a publish
//! that is still unconfirmed, because aiormq and php-amqplib reject any other number.

use std::collections::VecDeque;

use parsers::amqp091::Ack;

use crate::guard::OpenNumbers;
use crate::protocols::amqp091::texts::single;

/// The publishes of a channel in confirm mode.
#[derive(Debug, Default)]
pub(crate) struct Confirms {
    /// The publishes since the last refusal.
    latest: Forwarded,
    /// Earlier stretches that may have unconfirmed publishes, in order.
    earlier: VecDeque<Forwarded>,
    /// By the broker's numbers. A fast queue beside a slow one confirms far out of order, so the runs have no ceiling
    /// of their own: see [`Confirms::forget_gaps`].
    unconfirmed: OpenNumbers<(), { usize::MAX }>,
    /// Up to this number of the broker, `unconfirmed` may also hold confirmed publishes.
    uncertain_up_to: u64,
}

/// A stretch of publishes that were forwarded without a refusal between them.
#[derive(Clone, Copy, Debug, Default)]
struct Forwarded {
    /// The broker's number before the first one.
    after: u64,
    /// The broker's number of the last one; at least `after`.
    last: u64,
    /// What is added to the broker's numbers.
    offset: u64,
}

impl Confirms {
    /// Counts a publish that is forwarded.
    #[inline]
    pub(crate) fn forward(&mut self) {
        self.latest.last += 1;
        self.unconfirmed.add(self.latest.last, ());
    }

    /// Counts a publish that is refused. Returns its number.
    pub(crate) fn refuse(&mut self) -> u64 {
        debug_assert!(
            self.earlier
                .back()
                .is_none_or(|it| it.last <= self.latest.after && it.offset < self.latest.offset),
            "the stretches are in order, each with a larger offset"
        );
        if self.unconfirmed_of(&self.latest).next().is_some() {
            self.earlier.push_back(self.latest);
        }
        self.latest.after = self.latest.last;
        self.latest.offset += 1;
        self.published()
    }

    /// Whether no publish was forwarded since the last refusal, or at all.
    pub(crate) fn is_right_after_refusal(&self) -> bool {
        self.latest.last == self.latest.after
    }

    /// The client's number of the last publish.
    pub(crate) fn published(&self) -> u64 {
        self.latest.last + self.latest.offset
    }

    /// Whether the broker has confirmed all forwarded publishes.
    pub(crate) fn are_complete(&self) -> bool {
        self.unconfirmed.is_empty()
    }

    /// Frees the memory for confirms that came out of order. No split names one of the publishes so far, so a confirm
    /// with `multiple` may cover a nacked one among them. That does less harm than a wrong number or a close.
    pub(crate) fn forget_gaps(&mut self) {
        if let Some(newest) = self.unconfirmed.merge_runs() {
            self.uncertain_up_to = newest;
        }
    }

    /// Whether the unconfirmed publishes are known exactly.
    pub(crate) fn are_exact(&self) -> bool {
        self.unconfirmed
            .oldest()
            .is_none_or(|oldest| oldest > self.uncertain_up_to)
    }

    /// Records a confirm of the broker. Returns the confirms for the client: those for earlier publishes, and the one
    /// for the named publish. Tag 0 stands for all outstanding publishes.
    ///
    /// `unanswered` is the number of a refused publish whose nack is held back. Later ones are confirmed one by one.
    #[inline]
    pub(crate) fn confirm(&mut self, ack: Ack, unanswered: Option<u64>) -> (Vec<Ack>, Ack) {
        let tag = ack.delivery_tag;
        let at = match tag > self.latest.after {
            true => Some(self.earlier.len()),
            false => self
                .earlier
                .partition_point(|it| it.after < tag)
                .checked_sub(1),
        };
        let Some(at) = at else {
            return (Vec::new(), ack);
        };

        let stretch = *self.earlier.get(at).unwrap_or(&self.latest);
        let delivery_tag = tag.saturating_add(stretch.offset);
        let is_past_nack = unanswered.is_some_and(|nacked| nacked < delivery_tag);
        let earlier = match ack.multiple && (at > 0 || is_past_nack) {
            true => self.split(tag, unanswered),
            false => Vec::new(),
        };

        self.unconfirmed
            .finish(if ack.multiple { 0 } else { tag }..=tag);
        if at < self.earlier.len() && self.unconfirmed_of(&stretch).next().is_none() {
            self.earlier.remove(at);
        }
        if ack.multiple && at > 0 {
            self.earlier.drain(..at);
        }

        let multiple = ack.multiple && !is_past_nack;
        (
            earlier,
            Ack {
                delivery_tag,
                multiple,
            },
        )
    }

    /// The client's confirms for the publishes before the broker's number `tag`, as far as the confirm for that publish
    /// may not cover them.
    #[cold]
    fn split(&self, tag: u64, unanswered: Option<u64>) -> Vec<Ack> {
        let mut parts = Vec::new();
        let stretches = self.earlier.iter().chain([&self.latest]);
        for stretch in stretches.take_while(|stretch| stretch.after < tag) {
            let first = stretch.after.max(self.uncertain_up_to) + 1;
            let before = self.unconfirmed.within(first..=stretch.last.min(tag - 1));
            let mut numbers = before.map(|number| number + stretch.offset);
            if unanswered.is_some_and(|nacked| nacked <= stretch.after + stretch.offset) {
                parts.extend(numbers.map(single));
            } else if stretch.last < tag {
                let up_to = |delivery_tag| Ack {
                    delivery_tag,
                    multiple: true,
                };
                parts.extend(numbers.next_back().map(up_to));
            }
        }
        parts
    }

    fn unconfirmed_of(&self, stretch: &Forwarded) -> impl Iterator<Item = u64> {
        self.unconfirmed.within(stretch.after + 1..=stretch.last)
    }

    /// The memory in bytes that grows with unconfirmed publishes.
    pub(crate) fn weight(&self) -> usize {
        self.earlier.len() * size_of::<Forwarded>() + self.unconfirmed.weight()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    impl Confirms {
        /// The client's number for a confirm of the broker.
        fn number(&mut self, delivery_tag: u64, multiple: bool) -> u64 {
            self.confirm(
                Ack {
                    delivery_tag,
                    multiple,
                },
                None,
            )
            .1
            .delivery_tag
        }
    }

    #[test]
    fn numbers_are_the_same_until_a_publish_is_refused() {
        let mut confirms = Confirms::default();
        for tag in 1..=1_000 {
            confirms.forward();
            assert_eq!(confirms.number(tag, tag % 3 == 0), tag);
        }
        assert_eq!(confirms.weight(), 0);
    }

    #[test]
    fn numbers_differ_by_what_was_refused_before() {
        let mut confirms = Confirms::default();
        confirms.forward();
        assert_eq!(confirms.refuse(), 2);
        confirms.forward();
        assert_eq!([confirms.refuse(), confirms.refuse()], [4, 5]);
        confirms.forward();
        assert_eq!(confirms.number(3, false), 6);
        assert_eq!(confirms.number(1, false), 1);
        assert_eq!(confirms.number(2, false), 3);
        assert_eq!(confirms.number(0, true), 0, "all of them");
    }

    #[test]
    fn what_is_confirmed_is_not_kept() {
        let mut confirms = Confirms::default();
        for round in 0..10_000 {
            confirms.refuse();
            confirms.forward();
            confirms.forward();
            let last = 2 * round + 2;
            assert_eq!(confirms.number(last, false), 3 * round + 3);
            assert_eq!(confirms.number(last - 1, false), 3 * round + 2);
            assert!(confirms.weight() <= 64, "{}", confirms.weight());
        }
    }

    #[test]
    fn a_publish_that_is_stuck_costs_little_for_those_after_it() {
        let mut confirms = Confirms::default();
        confirms.refuse();
        confirms.forward();
        for tag in 2..=500_000 {
            confirms.forward();
            assert_eq!(confirms.number(tag, false), tag + 1);
        }
        assert!(confirms.weight() <= 64, "{}", confirms.weight());
        for tag in 500_001..=1_000_000 {
            let refused = confirms.refuse();
            confirms.forward();
            assert_eq!(confirms.number(tag, false), refused + 1);
        }
        assert!(confirms.weight() <= 64, "{}", confirms.weight());
        assert_eq!(confirms.number(1, false), 2);
        confirms.forward();
        assert_eq!(confirms.number(1_000_001, true), 1_500_002);
        assert!(confirms.weight() <= 64, "{}", confirms.weight());
    }

    #[test]
    fn a_repeated_confirm_covers_no_later_publish() {
        let mut confirms = Confirms::default();
        for _ in 0..3 {
            confirms.forward();
            confirms.refuse();
        }
        assert_eq!(confirms.number(2, false), 3);
        assert!((1..=3).contains(&confirms.number(2, true)));
        assert_eq!(confirms.number(3, false), 5);
        assert_eq!(confirms.weight(), 0);
    }

    /// What happens on a channel: so many publishes that are forwarded, one that is refused, and
    /// which of the outstanding ones is confirmed then, and whether with all before it.
    #[derive(Clone, Debug)]
    struct Event {
        forwarded: u64,
        is_refused: bool,
        confirmed: Option<(prop::sample::Index, bool)>,
    }

    fn events(most: u64, len: usize) -> impl Strategy<Value = Vec<Event>> {
        let confirmed = any::<Option<(prop::sample::Index, bool)>>();
        let event = (0..=most, any::<bool>(), confirmed);
        let event = event.prop_map(|(forwarded, is_refused, confirmed)| Event {
            forwarded,
            is_refused,
            confirmed,
        });
        vec(event, 0..len)
    }

    fn play(events: Vec<Event>) {
        let mut confirms = Confirms::default();
        let (mut published, mut forwarded) = (0, 0);
        let mut outstanding = BTreeMap::new();
        for event in events {
            for _ in 0..event.forwarded {
                confirms.forward();
                published += 1;
                forwarded += 1;
                outstanding.insert(forwarded, published);
            }
            if event.is_refused {
                published += 1;
                assert_eq!(confirms.refuse(), published);
            }
            if let Some((which, multiple)) = event.confirmed
                && !outstanding.is_empty()
            {
                let which = which.index(outstanding.len());
                let (&tag, &number) = outstanding.iter().nth(which).expect("one of them");
                assert_eq!(confirms.number(tag, multiple), number);
                if multiple {
                    outstanding = outstanding.split_off(&(tag + 1));
                } else {
                    outstanding.remove(&tag);
                }
            }
        }
        while let Some((tag, number)) = outstanding.pop_last() {
            assert_eq!(confirms.number(tag, false), number);
        }
        assert!(confirms.earlier.len() <= 1, "{confirms:?}");
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(500))]

        #[test]
        fn each_confirm_is_given_the_number_of_its_publish(events in events(3, 200)) {
            play(events);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(16))]

        #[test]
        fn confirms_far_out_of_order_are_given_their_numbers_too(events in events(20_000, 20)) {
            play(events);
        }
    }
}
