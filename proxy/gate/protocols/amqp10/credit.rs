//! The credit of one link: the credit that its receiver grants, and the credit that its sender is sent.
//!
//! They differ after a refused delivery, which only the sender has counted (AMQP 1.0 §2.6.7), and while
//! the broker has not settled all pre-settled deliveries.
//!
//! ```text
//! The receiver allows 10 deliveries from delivery-count 0. The sender sends 4, of which 1 is refused.
//!     the receiver has seen 3 and allows 7 more: up to 10 in its own count
//!     the sender is sent 10 from delivery-count 1: up to 11 in its own count, which are 7 more than 4
//! If 2 of the others are pre-settled and not settled by the broker, 2 of the 7 are withheld.
//! ```
//!
//! A flow replaces the one before it, so a flow in the receiver's name repeats all that the receiver still asks for. A
//! flow of the sender can cross such a flow, and must not tell the receiver that its credit is used up.

use parsers::amqp10::encode::{boolean, uint};
use parsers::amqp10::{Flow, Scalar};

/// The longest properties that a flow in the receiver's name repeats. With them, it fits the smallest maximum frame
/// size (AMQP 1.0 §2.4.1).
const MAX_PROPERTIES: usize = 400;

/// Counts the deliveries of one link. Counts wrap.
#[derive(Debug, Default)]
pub(super) struct LinkCredit {
    /// The sender's initial delivery-count.
    initial: Option<u32>,
    /// Deliveries that the sender has begun, and credit that it returned.
    begun: u32,
    /// Deliveries that the receiver is never sent.
    refused: u32,
    /// The receiver's last flow.
    grant: Option<CreditGrant>,
    /// The encoded properties of that flow.
    properties: Option<Box<[u8]>>,
    drain_end: DrainEnd,
    /// The link-credit of the last flow that granted more or less credit in total. A flow that only
    /// repeats the total does not count.
    granted: u32,
    /// Pre-settled deliveries that the broker has not settled.
    unsettled: u32,
    /// The credit that was withheld in the last flow to the sender. Deliveries for the credit in that
    /// flow may still arrive.
    withheld: u32,
}

/// Who tells the receiver that its drain has ended. Libraries expect exactly one such flow, and some ignore the
/// delivery-count of any other.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum DrainEnd {
    #[default]
    BySender,
    /// The sender has ended it before a renewal arrived, and may not do so again if deliveries use that credit up.
    Owed {
        /// The credit that the sender has returned without the receiver's knowledge.
        unseen: u32,
    },
    /// sizegate has done so in the sender's name.
    Sent,
}

/// The credit in a receiver's flow.
#[derive(Clone, Copy, Debug)]
pub(super) struct CreditGrant {
    /// The delivery-count of the flow.
    pub(super) delivery_count: Option<u32>,
    /// The credit from that delivery-count on.
    pub(super) link_credit: u32,
    /// Whether the sender has to use the credit up or return it.
    pub(super) drain: bool,
    /// Whether the receiver waits for a flow of the sender.
    pub(super) echo: bool,
}

impl CreditGrant {
    fn of(flow: &Flow) -> Option<Self> {
        Some(Self {
            delivery_count: flow.delivery_count,
            link_credit: flow.link_credit?,
            drain: flow.drain,
            echo: flow.echo,
        })
    }

    /// The credit that remains at this delivery-count of the receiver.
    fn left_at(&self, delivery_count: u32, initial: Option<u32>) -> Option<u32> {
        let known = self.delivery_count.or(initial)?;
        let ahead = i64::from(delivery_count.wrapping_sub(known) as i32);
        u32::try_from((i64::from(self.link_credit) - ahead).max(0)).ok()
    }
}

impl LinkCredit {
    /// Records the attach of the sender.
    pub(super) fn attach(&mut self, initial_delivery_count: Option<u32>) {
        self.initial = initial_delivery_count;
    }

    /// Forgets the sender's deliveries and flows, because they belong to another link.
    pub(super) fn forget_sender(&mut self) {
        self.begun = 0;
        self.refused = 0;
        self.drain_end = DrainEnd::BySender;
    }

    /// Forgets the receiver's flows, because they belong to another link.
    pub(super) fn forget_receiver(&mut self) {
        self.grant = None;
        self.withheld = 0;
    }

    /// Counts deliveries by their first frame.
    pub(super) fn begin(&mut self, deliveries: u32) {
        self.begun = self.begun.wrapping_add(deliveries);
    }

    /// Whether the sender has begun any delivery.
    pub(super) fn has_begun(&self) -> bool {
        self.begun != 0
    }

    /// Counts a delivery that the receiver is not sent.
    pub(super) fn refuse(&mut self) {
        self.refused = self.refused.wrapping_add(1);
    }

    /// Counts a pre-settled delivery that is sent to the broker unsettled.
    pub(super) fn unsettle(&mut self) {
        self.unsettled += 1;
    }

    /// Counts such deliveries that the broker has settled, or that it is not sent after all.
    pub(super) fn settle(&mut self, deliveries: u64) {
        let deliveries = u32::try_from(deliveries).unwrap_or(u32::MAX);
        debug_assert!(deliveries <= self.unsettled, "a delivery is settled once");
        self.unsettled = self.unsettled.saturating_sub(deliveries);
    }

    /// The number of such deliveries that are not settled.
    pub(super) fn unsettled(&self) -> u32 {
        self.unsettled
    }

    /// Records a sender's flow. Returns the fields that change on the way to the receiver, or none if the receiver must
    /// not see the link's fields. `is_refusing` says whether the current delivery is refused.
    pub(super) fn report(
        &mut self,
        flow: &Flow,
        has_properties: bool,
        is_refusing: bool,
    ) -> Option<Vec<(usize, Scalar)>> {
        let begun = self.begun;
        let seen = flow
            .delivery_count
            .map(|count| self.seen(count, is_refusing));
        let credit = seen.and_then(|seen| self.credit_unknown_to_sender(flow, seen));
        let is_end = flow.drain && flow.link_credit == Some(0);
        let is_early_end = is_end && credit.is_some();

        let says_no_more = is_end && !flow.echo && !has_properties;
        if says_no_more && is_early_end {
            let unseen = self.unseen().wrapping_add(self.begun.wrapping_sub(begun));
            self.drain_end = DrainEnd::Owed { unseen };
            return None;
        }
        if says_no_more && self.drain_end == DrainEnd::Sent {
            return None;
        }

        self.drain_end = match self.drain_end {
            _ if is_early_end => DrainEnd::Owed { unseen: 0 },
            DrainEnd::Owed { .. } if is_end => DrainEnd::BySender,
            DrainEnd::Owed { .. } => DrainEnd::Owed { unseen: 0 },
            other => other,
        };
        self.answer_echo();

        let count = seen.filter(|_| seen != flow.delivery_count);
        let changes = [
            count.map(|count| (Flow::DELIVERY_COUNT, uint(count))),
            credit.map(|credit| (Flow::LINK_CREDIT, uint(credit))),
            is_early_end.then(|| (Flow::DRAIN, boolean(false))),
        ];
        Some(changes.into_iter().flatten().collect())
    }

    /// Whether the sender has returned its credit, and the receiver has not been told that its drain has ended.
    pub(super) fn is_drain_end_owed(&self) -> bool {
        matches!(self.drain_end, DrainEnd::Owed { .. })
    }

    /// The receiver's delivery-count for the end of its drain, if sizegate has to send that now.
    pub(super) fn take_drain_end(&mut self) -> Option<u32> {
        if !self.is_drain_end_owed() || !self.is_used_up() {
            return None;
        }
        self.drain_end = DrainEnd::Sent;
        self.answer_echo();
        Some(
            self.initial?
                .wrapping_add(self.begun)
                .wrapping_sub(self.refused),
        )
    }

    fn answer_echo(&mut self) {
        if let Some(grant) = &mut self.grant {
            grant.echo = false;
        }
    }

    fn unseen(&self) -> u32 {
        match self.drain_end {
            DrainEnd::Owed { unseen } => unseen,
            DrainEnd::BySender | DrainEnd::Sent => 0,
        }
    }

    /// Translates the sender's delivery-count for the receiver, by leaving out refused deliveries.
    ///
    /// Some senders count a delivery at its first frame and some at its last, because AMQP 1.0 §2.6.7
    /// leaves that open. A count beyond the deliveries means that the sender returned credit.
    fn seen(&mut self, delivery_count: u32, is_refusing: bool) -> u32 {
        let mut unseen = self.refused;
        if let Some(initial) = self.initial {
            let said = delivery_count.wrapping_sub(initial);
            if (said.wrapping_sub(self.begun) as i32) > 0 {
                self.begun = said;
            }
            unseen = unseen.wrapping_sub(u32::from(is_refusing && said != self.begun));
        }
        delivery_count.wrapping_sub(unseen)
    }

    /// The receiver's remaining credit at this delivery-count, if the sender's flow has less, because credit is
    /// withheld or its renewal is on the way.
    fn credit_unknown_to_sender(&self, flow: &Flow, seen: u32) -> Option<u32> {
        let grant = self.grant.filter(|_| self.differs())?;
        if flow.drain && !grant.drain {
            // This ends an earlier drain, which nobody is asked to end again.
            return None;
        }
        let left = grant.left_at(seen, self.initial)?;
        (flow.link_credit? < left).then_some(left)
    }

    /// Records a receiver's flow. Returns the fields that change on the way to the sender.
    pub(super) fn grant(&mut self, flow: &Flow, properties: Option<&[u8]>) -> Vec<(usize, Scalar)> {
        let properties = properties.filter(|it| it.len() <= MAX_PROPERTIES);
        if self.properties.as_deref() != properties {
            self.properties = properties.map(Into::into);
        }

        // The receiver has not waited for the end of its drain, so only the sender ever counts that returned credit.
        self.refused = self.refused.wrapping_add(self.unseen());
        self.drain_end = DrainEnd::BySender;

        let grant = CreditGrant::of(flow);
        let before = self.allowed();
        self.grant = grant;
        if let (Some(grant), Some(now)) = (grant, self.allowed()) {
            let (from, to) = before.unwrap_or((now.0, 0));
            let known = i64::from(now.0.wrapping_sub(from) as i32);
            if known + i64::from(now.1) != i64::from(to) {
                self.granted = grant.link_credit;
            }
        }

        let mut changes = Vec::new();
        if let Some(advertised) = self.advertise() {
            if advertised.delivery_count != flow.delivery_count
                && let Some(delivery_count) = advertised.delivery_count
            {
                changes.push((Flow::DELIVERY_COUNT, uint(delivery_count)));
            }
            if Some(advertised.link_credit) != flow.link_credit {
                changes.push((Flow::LINK_CREDIT, uint(advertised.link_credit)));
            }
        }

        changes
    }

    /// The credit for the next flow to the sender.
    ///
    /// This is the remaining credit, or the last grant minus the unsettled pre-settled deliveries if
    /// that is less. Credits are compared by the sum of delivery-count and link-credit.
    pub(super) fn advertise(&mut self) -> Option<CreditGrant> {
        self.withheld = self.withheld_now();
        debug_assert!(
            self.withheld == 0 || self.unsettled > 0,
            "credit is withheld only for unsettled deliveries"
        );
        let grant = self.grant?;
        debug_assert!(self.withheld <= grant.link_credit, "{self:?}");
        debug_assert!(
            self.withheld == 0 || !grant.drain,
            "a drain gets all credit"
        );
        let delivery_count = match self.allowed() {
            Some((known, _)) if self.differs() => Some(known),
            _ => grant.delivery_count,
        };
        Some(CreditGrant {
            delivery_count,
            link_credit: grant.link_credit.saturating_sub(self.withheld),
            ..grant
        })
    }

    /// Whether the receiver has stated a credit.
    pub(super) fn is_granted(&self) -> bool {
        self.grant.is_some()
    }

    /// Whether the receiver allows no further delivery.
    pub(super) fn is_used_up(&self) -> bool {
        self.left().is_some_and(|left| left <= 0)
    }

    /// The further deliveries that the sender has been allowed.
    pub(super) fn remaining(&self) -> u32 {
        let granted = || self.grant.map_or(0, |grant| grant.link_credit);
        // A link that was given up before its answer has had no delivery.
        self.left().map_or_else(granted, |left| {
            u32::try_from(left - i64::from(self.withheld)).unwrap_or(0)
        })
    }

    /// The encoded properties of the receiver's last flow.
    pub(super) fn properties(&self) -> Option<Box<[u8]>> {
        self.properties.clone()
    }

    /// Takes back the rest of the credit and asks for an answer, in the name of the receiver (AMQP 1.0 §2.6.10).
    pub(super) fn revoke(&mut self) {
        let received = self.begun.wrapping_sub(self.refused);
        self.drain_end = DrainEnd::BySender;
        self.grant = Some(CreditGrant {
            delivery_count: self.initial.map(|initial| initial.wrapping_add(received)),
            link_credit: 0,
            drain: false,
            echo: true,
        });
    }

    /// The delivery-count that a sender assumes if no flow has named one.
    pub(super) fn initial(&self) -> Option<u32> {
        self.initial
    }

    /// Whether the sender needs a flow now, because settlements have released credit.
    ///
    /// A sender without credit gets a flow for any new credit. Other senders get one once the new credit
    /// is half of the last grant, so that there is no flow for each message.
    pub(super) fn is_due(&self) -> bool {
        let Some(left) = self.left() else {
            return false;
        };
        let withheld = i64::from(self.withheld);
        let gain = withheld - i64::from(self.withheld_now());
        let half = i64::from((self.granted / 2).max(1));
        gain > 0 && (left <= withheld || gain >= half)
    }

    /// Whether the sender is sent other numbers than the receiver has granted.
    fn differs(&self) -> bool {
        self.refused != 0 || self.withheld != 0
    }

    /// The last credit of the receiver: its delivery-count in the sender's numbers, and its link-credit.
    fn allowed(&self) -> Option<(u32, u32)> {
        let grant = self.grant?;
        let known = grant.delivery_count.or(self.initial)?;
        Some((known.wrapping_add(self.refused), grant.link_credit))
    }

    /// Credit for deliveries that have not begun.
    fn left(&self) -> Option<i64> {
        let (known, credit) = self.allowed()?;
        let begun = self.initial?.wrapping_add(self.begun);
        Some(i64::from(credit) - i64::from(begun.wrapping_sub(known) as i32))
    }

    /// The credit that is withheld from the sender now; 0 if the receiver wants the credit returned.
    fn withheld_now(&self) -> u32 {
        let (Some(grant), Some(left)) = (self.grant, self.left()) else {
            return 0;
        };
        if self.unsettled == 0 || grant.drain {
            return 0;
        }
        let paced = i64::from(self.granted) - i64::from(self.unsettled);
        let withheld = (left - paced).clamp(0, grant.link_credit.into());
        u32::try_from(withheld).unwrap_or(grant.link_credit)
    }
}
