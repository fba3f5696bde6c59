//! Translates the delivery-ids of one direction of a session, which differ between the two sides after a
//! refused delivery.
//!
//! The receiver has to see ids without gaps (AMQP 1.0 §2.6.12), and several receivers check that. So
//! deliveries after a refused one get lower ids. Before the first refusal, both sides have the same ids,
//! and nothing is remembered.
//!
//! ```text
//! The sender's deliveries 7 and 10 are refused:
//!     sender    6   7   8   9  10  11
//!     receiver  6       7   8       9
//! That makes two stretches: 8 to 9 are the receiver's 7 to 8, and 11 is its 9.
//! If the receiver accepts 7 to 9, the sender is sent that 8 to 9 and 11 are accepted.
//! ```

use std::collections::VecDeque;
use std::ops::Range;

use super::store::LinkKey;
use crate::contract::Ceiling;

/// Translates between the sender's and the receiver's delivery-ids. Inside, ids have 64 bits and do not
/// wrap.
#[derive(Debug)]
pub(super) struct Translator {
    /// The first id that may differ. Earlier ids are the same on both sides.
    base: u64,
    /// The lowest id that the sender's next delivery may have.
    expected: u64,
    /// The receiver's id for the next forwarded delivery; `base <= next <= expected`.
    next: u64,
    /// Forwarded deliveries that are not settled, in order. At most [`Translator::MOST_STRETCHES`].
    stretches: VecDeque<Stretch>,
    /// Whether any delivery has a different id at the receiver, or none.
    differs: bool,
}

/// Deliveries of one link with consecutive ids on both sides.
#[derive(Debug)]
struct Stretch {
    /// The sender's id of the first one.
    sent: u64,
    /// The receiver's id of the first one.
    received: u64,
    /// The number of deliveries; at least 1.
    len: u64,
    /// Their link, while the link exists.
    link: Option<LinkKey>,
}

/// Which side's delivery-ids a disposition contains.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum IdOrigin {
    /// Those of the sender of the deliveries.
    Sender,
    /// Those of the receiver.
    Receiver,
}

/// The first and the last of consecutive delivery-ids.
pub(super) type IdRun = (u32, u32);

impl Translator {
    /// The most stretches that may be unsettled at once.
    pub(super) const MOST_STRETCHES: Ceiling = Ceiling::new("unsettled deliveries", 1 << 16);
    /// The most stretches in a disposition that does not settle them. A peer can repeat such a
    /// disposition at will, and each time all of its stretches are read.
    pub(super) const MOST_NAMED: Ceiling =
        Ceiling::new("deliveries of several links in a disposition", 1 << 12);

    /// Starts with a delivery whose first frame has arrived.
    pub(super) fn new(first: u32) -> Self {
        // Start above 32 bits, so that earlier ids have a number too.
        let base = (1 << 32) + u64::from(first);
        Self {
            base,
            expected: base + 1,
            next: base,
            stretches: VecDeque::new(),
            differs: false,
        }
    }

    /// Whether any delivery has a different id at the receiver, or none. If not, dispositions are
    /// forwarded unchanged.
    pub(super) fn differs(&self) -> bool {
        self.differs
    }

    /// The receiver's id for the next forwarded delivery.
    pub(super) fn next_id(&self) -> u32 {
        self.next as u32
    }

    /// Records the first frame of a delivery. Returns `false` if its id is too low.
    pub(super) fn begin(&mut self, id: u32) -> bool {
        let sent = self.sent(id);
        let follows = sent >= self.expected;
        self.expected = self.expected.max(sent + 1);
        follows
    }

    /// Returns the receiver's id for a delivery that has begun; `None` if too many are unsettled.
    ///
    /// `link` is none if each side settles the delivery separately, so that dispositions are not
    /// forwarded.
    pub(super) fn forward(&mut self, id: u32, link: Option<LinkKey>) -> Option<u32> {
        let (sent, received) = (self.sent(id), self.next);
        self.next += 1;
        debug_assert!(
            self.next <= self.expected,
            "only a delivery that has begun is forwarded"
        );
        self.differs |= sent != received || link.is_none();
        (link.is_none() || self.push(sent, received, link)).then_some(received as u32)
    }

    /// Remembers a forwarded delivery. Returns `false` if there are too many stretches.
    fn push(&mut self, sent: u64, received: u64, link: Option<LinkKey>) -> bool {
        debug_assert!(
            self.stretches
                .back()
                .is_none_or(|last| last.received + last.len <= received),
            "the receiver's ids ascend"
        );
        let is_full = self.stretches.len() >= Self::MOST_STRETCHES.limit;
        match self.stretches.back_mut() {
            Some(last) if last.is_followed_by(sent, received, link) => last.len += 1,
            _ if is_full => return false,
            _ => self.stretches.push_back(Stretch {
                sent,
                received,
                len: 1,
                link,
            }),
        }
        true
    }

    /// Records a transfer on an unknown link, which is forwarded with the sender's id.
    pub(super) fn pass(&mut self, id: u32) {
        let sent = self.sent(id);
        if self.begin(id) && sent >= self.next {
            self.next = sent + 1;
            self.push(sent, sent, None);
        }
    }

    /// Records a delivery that the receiver is not sent, or not completely.
    pub(super) fn refuse(&mut self, id: u32) {
        self.begin(id);
        self.forget(id);
        self.differs = true;
    }

    /// Removes a delivery that needs no more dispositions.
    pub(super) fn forget(&mut self, id: u32) {
        let sent = self.sent(id);
        self.settle(IdOrigin::Sender, sent, sent);
    }

    /// Removes the deliveries of a closed link.
    pub(super) fn forget_link(&mut self, link: LinkKey) {
        self.stretches.retain(|stretch| stretch.link != Some(link));
    }

    /// Keeps the deliveries of a link that may be resumed, although its key is used again.
    pub(super) fn suspend_link(&mut self, link: LinkKey) {
        for stretch in &mut self.stretches {
            stretch.link.take_if(|of| *of == link);
        }
    }

    /// Whether all deliveries are settled.
    pub(super) fn is_settled(&self) -> bool {
        self.stretches.is_empty()
    }

    /// Translates a range of ids from one side for the other. Deliveries that were dropped or settled
    /// are left out. `None` if the range has too many stretches.
    pub(super) fn disposition(
        &mut self,
        origin: IdOrigin,
        run: IdRun,
        settled: bool,
    ) -> Option<Vec<IdRun>> {
        let (first, last) = ascending(run);
        let unwrap = |id| match origin {
            IdOrigin::Sender => self.sent(id),
            IdOrigin::Receiver => near(self.next, id),
        };
        let (first, last) = (unwrap(first), unwrap(last));
        let named = self.positions(origin, first, last);
        if !settled && named.len() > Self::MOST_NAMED.limit {
            return None;
        }

        let mut runs = Vec::new();
        if first < self.base {
            runs.push((first, last.min(self.base - 1)));
        }
        for stretch in self.stretches.range(named) {
            let (here, there) = stretch.ids(origin);
            let from = there + (first.max(here) - here);
            let to = there + (last.min(here + stretch.len - 1) - here);
            match runs.last_mut() {
                Some((_, end)) if *end + 1 == from => *end = to,
                _ => runs.push((from, to)),
            }
        }

        if settled {
            self.settle(origin, first, last);
        }
        let wrapped = |(first, last)| (first as u32, last as u32);
        Some(runs.into_iter().map(wrapped).collect())
    }

    /// Removes the deliveries with these ids of a side.
    fn settle(&mut self, origin: IdOrigin, first: u64, last: u64) {
        self.split(origin, first);
        self.split(origin, last + 1);
        let settled = self.positions(origin, first, last);
        self.stretches.drain(settled);
    }

    /// Splits a stretch so that one begins with this id of a side.
    fn split(&mut self, origin: IdOrigin, id: u64) {
        let at = self.positions(origin, id, id);
        let Some(stretch) = self.stretches.range_mut(at.clone()).next() else {
            return;
        };
        let before = id - stretch.ids(origin).0;
        debug_assert!(before < stretch.len, "no stretch is empty");
        if before > 0 {
            let rest = Stretch {
                sent: stretch.sent + before,
                received: stretch.received + before,
                len: stretch.len - before,
                link: stretch.link,
            };
            stretch.len = before;
            self.stretches.insert(at.end, rest);
        }
    }

    /// The positions of the stretches with ids of a side from first to last.
    fn positions(&self, origin: IdOrigin, first: u64, last: u64) -> Range<usize> {
        let stretches = &self.stretches;
        let start = stretches.partition_point(|it| it.ids(origin).0 + it.len <= first);
        let end = stretches.partition_point(|it| it.ids(origin).0 <= last);
        start..end.max(start)
    }

    /// The 64-bit number of one of the sender's ids.
    fn sent(&self, id: u32) -> u64 {
        near(self.expected, id)
    }
}

impl Stretch {
    /// The first id on this side, and on the other.
    fn ids(&self, origin: IdOrigin) -> (u64, u64) {
        match origin {
            IdOrigin::Sender => (self.sent, self.received),
            IdOrigin::Receiver => (self.received, self.sent),
        }
    }

    /// Whether a delivery continues the stretch.
    fn is_followed_by(&self, sent: u64, received: u64, link: Option<LinkKey>) -> bool {
        self.link == link && self.sent + self.len == sent && self.received + self.len == received
    }
}

/// The number nearest to `around` whose lower 32 bits are `id` (RFC 1982 serial numbers).
pub(super) fn near(around: u64, id: u32) -> u64 {
    let distance = id.wrapping_sub(around as u32) as i32;
    around.saturating_add_signed(i64::from(distance))
}

/// The ids of a disposition in ascending order. RabbitMQ 3 sometimes sends them backwards.
pub(super) fn ascending((first, last): IdRun) -> IdRun {
    match (last.wrapping_sub(first) as i32) < 0 {
        true => (last, first),
        false => (first, last),
    }
}
