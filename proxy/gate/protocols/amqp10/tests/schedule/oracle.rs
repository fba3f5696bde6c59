//! Checks the deliveries of both sides at the end of a schedule.

use super::super::SIDES;
use super::play::Play;
use crate::contract::Side;
use peers::amqp10::frames::Fate;
use peers::amqp10::{Life, Link, Received, Receiving, Sending, Sent, Session};

/// What happens when a message is over the limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Refusals {
    /// The message is refused.
    Alone,
    /// The link is detached.
    WithLink,
}

/// Both ends of a link, with their deliveries.
pub(super) struct Ends<'a> {
    from: &'a Session,
    pub(super) sender: &'a Link,
    pub(super) sent: Vec<&'a Sent>,
    pub(super) to: &'a Session,
    pub(super) receiver: &'a Link,
    pub(super) received: Vec<&'a Received>,
    /// The side that sends.
    pub(super) side: Side,
    /// Whether pre-settled deliveries are sent to the broker unsettled.
    pub(super) unsettles: bool,
    /// Whether the receiver has detached it.
    is_left: bool,
    pub(super) limit: usize,
    refusals: Refusals,
}

impl Play {
    /// Checks all links.
    pub(super) fn assert_refusals(&self, refusals: Refusals) {
        for link in 0..self.links.len() {
            if let Some(ends) = self.ends(link, refusals) {
                ends.assert();
            }
        }
    }

    /// Checks that the metrics count each message once.
    pub(super) fn assert_counted(&self) {
        for side in SIDES {
            let sessions = self.conversation.peer(side).sessions.iter();
            let sent: Vec<&Sent> = sessions.flat_map(|session| &session.sent).collect();
            let limit = self.terms.limit_from(side) as usize;
            let denied = sent.iter().filter(|sent| sent.size() > limit).count();
            let is_allowed = |sent: &&&Sent| sent.sending == Sending::Whole && sent.size() <= limit;
            let allowed = sent.iter().filter(is_allowed).count();
            let counted = self.conversation.gate.meter.messages[side as usize];
            assert_eq!(counted, [allowed as u64, denied as u64, 0], "{side:?}");
        }
    }

    /// Checks that the connection is closed if a message was over the limit, once on each side, and that all
    /// outcomes arrived before.
    pub(super) fn assert_closed_if_over(&self) {
        let links = 0..self.links.len();
        let links = links.filter_map(|link| self.ends(link, Refusals::WithLink));
        let (mut over, mut has_to_close) = (Vec::new(), false);
        for ends in links {
            let is_over = |sent: &&Sent| ends.is_over(sent);
            let of_link = ends.sent.iter().copied().filter(is_over);
            let of_link: Vec<&Sent> = of_link.collect();
            let is_sent = of_link.iter().any(|sent| sent.sending == Sending::Whole);
            over.extend(of_link);
            // Frames for a receiver that has detached may be dropped before the size is known.
            has_to_close |= is_sent && !(ends.is_left && ends.unsettles);
        }
        let closes = SIDES.map(|side| self.conversation.peer(side).closed_by_other.as_ref());
        if over.is_empty() || !has_to_close && closes == [None, None] {
            return assert_eq!(closes, [None, None]);
        }
        let error = (
            "amqp:connection:forced".into(),
            "Message size exceeded".into(),
        );
        assert_eq!(closes, [Some(&Some(error)), Some(&None)]);
        let [over] = over[..] else {
            return;
        };
        for link in 0..self.links.len() {
            let Some(ends) = self.ends(link, Refusals::WithLink).filter(Ends::is_up) else {
                continue;
            };
            if ends.sent.iter().any(|sent| std::ptr::eq(*sent, over)) {
                ends.assert_outcomes();
                if ends.side == Side::Broker {
                    assert_eq!(over.fate, None, "the message stays in its queue");
                } else if over.sending == Sending::Whole {
                    ends.assert_refused(over);
                }
            }
        }
    }

    pub(super) fn ends(&self, link: usize, refusals: Refusals) -> Option<Ends<'_>> {
        let side = self.links[link].sender;
        let (from, to) = (self.indices(link, side)?, self.indices(link, side.other())?);
        let (sender, receiver) = (from.1, to.1);
        let from = &self.conversation.peer(side).sessions[from.0];
        let to = &self.conversation.peer(side.other()).sessions[to.0];
        let sent = from.sent.iter().filter(|sent| sent.link == sender);
        let received = to.received.iter().filter(|came| came.link == receiver);
        Some(Ends {
            sent: sent.collect(),
            sender: &from.links[sender],
            from,
            received: received.collect(),
            receiver: &to.links[receiver],
            to,
            side,
            unsettles: self.terms.unsettles(),
            is_left: self.links[link].is_left,
            limit: match self.terms.limit_from(side) {
                0 => usize::MAX,
                limit => limit as usize,
            },
            refusals,
        })
    }
}

impl Ends<'_> {
    fn assert(&self) {
        let name = &self.sender.name;
        let is_over = |sent: &&&Sent| self.is_over(sent);
        let first_over = self.sent.iter().position(|sent| is_over(&sent));
        let stays = self.refusals == Refusals::Alone || first_over.is_none();
        let is_refused = !stays && self.sender.life == Life::Over && !self.was_detached_by_peers();
        assert!(stays || is_refused || self.is_left);
        let due = self.sent.iter().copied().filter(|sent| self.is_due(sent));
        let due: Vec<&Sent> = due.collect();
        let received = self.received.iter().copied();
        let came: Vec<&Received> = received.filter(|came| self.is_complete(came)).collect();
        // Messages after the refused one are lost with the link.
        let expected = match first_over {
            Some(first) if is_refused => {
                let before = self.sent[..first].iter();
                before.filter(|sent| self.is_due(sent)).count()
            }
            _ => due.len(),
        };
        if self.is_left {
            // Later deliveries are lost, but none arrives incomplete.
            let pairs = self.pairs(&due).into_iter();
            for (came, due) in pairs.filter(|(came, _)| self.is_complete(came)) {
                self.assert_arrived(due.expect("a sent delivery"), came);
            }
            return;
        }
        let wanted: Vec<_> = due.iter().map(|due| &due.tag).collect();
        let tags: Vec<_> = came.iter().map(|came| &came.tag).collect();
        let mut both = came.iter().zip(&due);
        assert!(
            tags.len() == expected && both.all(|(came, due)| self.is_it(due, came)),
            "{name}: {tags:02X?} arrived instead of {expected} of {wanted:02X?}"
        );
        for (came, due) in came.iter().zip(&due) {
            self.assert_arrived(due, came);
        }
        for sent in &self.sent {
            if sent.sending == Sending::Aborted {
                assert_eq!(sent.fate, None, "{:02X?} was aborted", sent.tag);
            } else if sent.sending == Sending::Whole && is_over(&sent) {
                self.assert_refused(sent);
            }
        }
        if is_refused {
            self.assert_detached();
        } else if self.is_up() {
            self.assert_even();
        }
    }

    /// Checks that the sender has received all outcomes.
    fn assert_outcomes(&self) {
        for (came, sent) in self.pairs(&self.sent) {
            if came.receiving == Receiving::Whole {
                let sent = sent.expect("a sent delivery");
                let fate = came.fate.clone().filter(|_| !self.is_changed(sent));
                let due = if self.is_changed(sent) && self.side == Side::Broker && !sent.settled {
                    Some(Fate::Accepted)
                } else {
                    fate
                };
                assert_eq!(sent.fate, due, "{:02X?}", came.tag);
            }
        }
    }

    /// A receive limit ignores the sections before the body.
    fn is_over(&self, sent: &Sent) -> bool {
        let (size, content) = (sent.delivery.size(), sent.delivery.content);
        match self.side == Side::Broker && content.is_message(size) {
            true => size - content.envelope_len(size) > self.limit,
            false => self.whole_size(sent) > self.limit,
        }
    }

    fn is_up(&self) -> bool {
        self.sender.life == Life::Attached
    }

    /// Whether one of the peers has detached the link, not sizegate.
    fn was_detached_by_peers(&self) -> bool {
        let sides = [self.sender, self.receiver];
        sides
            .iter()
            .any(|link| matches!(link.detached_by_other, Some((_, None))))
    }

    /// Whether a delivery has to arrive if its link stays attached.
    fn is_due(&self, sent: &Sent) -> bool {
        match sent.sending {
            _ if self.is_over(sent) => false,
            // The receiver of an incomplete delivery needs the abort.
            Sending::Whole | Sending::Aborted => true,
            Sending::Open | Sending::Lost => false,
        }
    }

    fn is_complete(&self, came: &Received) -> bool {
        match came.receiving {
            Receiving::Whole | Receiving::Aborted => true,
            Receiving::Open | Receiving::Lost => false,
        }
    }

    /// Checks that a delivery arrived as it was sent, and that its outcome arrived.
    fn assert_arrived(&self, sent: &Sent, came: &Received) {
        let tag = &sent.tag;
        let is_aborted = sent.sending == Sending::Aborted;
        assert_eq!(
            came.receiving == Receiving::Aborted,
            is_aborted,
            "{tag:02X?}"
        );
        let (payload, settled) = self.arrival(sent);
        assert!(came.payload == payload, "{tag:02X?}: the payload changed");
        assert_eq!(came.message_format, sent.delivery.message_format);
        if !is_aborted {
            assert_eq!(came.settled, settled, "{tag:02X?}: settled");
        }
        assert_eq!(came.is_second, sent.is_second, "{tag:02X?}: settle mode");
        if self.is_up() && self.is_changed(sent) {
            self.assert_settled_apart(sent, came);
        } else if self.is_up() {
            assert_eq!(sent.fate, came.fate, "{tag:02X?}: outcome");
            let settled = sent.is_second && sent.fate.is_some();
            assert_eq!(came.settled_by_other, settled, "{tag:02X?}: settling");
        }
    }

    /// Checks the outcome of a refused delivery. A settled delivery has none.
    fn assert_refused(&self, sent: &Sent) {
        let (tag, size) = (&sent.tag, self.whole_size(sent));
        match &sent.fate {
            fate if sent.settled || self.is_presettled(sent) => {
                assert_eq!(*fate, None, "{tag:02X?} was settled")
            }
            Some(Fate::Transactional {
                txn_id,
                outcome: Some(outcome),
            }) => {
                assert_eq!(sent.delivery.txn_id.as_ref(), Some(txn_id));
                assert_refusal(outcome, size, self.limit, self.side);
            }
            Some(fate) => {
                assert_eq!(sent.delivery.txn_id, None, "{tag:02X?}: no transaction");
                assert_refusal(fate, size, self.limit, self.side);
            }
            None => assert!(!self.is_up(), "{tag:02X?} of {size} bytes has no outcome"),
        }
    }

    /// Checks that sizegate has closed both ends of the link, with a reason.
    fn assert_detached(&self) {
        for link in [self.sender, self.receiver] {
            let name = &link.name;
            let Some((true, Some(error))) = &link.detached_by_other else {
                panic!("{name}: {:?}", link.detached_by_other);
            };
            let (condition, description) = error;
            assert_texts(condition, description, None, self.limit, self.side);
        }
    }

    /// Checks that both ends have the same counts.
    fn assert_even(&self) {
        let name = &self.sender.name;
        let is_open = |came: &&&Received| came.receiving == Receiving::Open;
        assert_eq!(self.received.iter().filter(is_open).count(), 0, "{name}");
        let (told, granted) = (self.sender.credit(), self.receiver.credit());
        if self.unsettles && self.side == Side::Client {
            // A part of the credit may be withheld until the client has used the rest.
            assert!(
                told <= granted && (told > 0) == (granted > 0),
                "{name}: {told}/{granted}"
            );
        } else {
            assert_eq!(told, granted, "{name}: the credit of both sides");
        }
        assert!(!self.receiver.drain, "{name}: credit was not returned");
        let window = i64::from(self.to.window());
        assert!(
            self.from.remote_window() >= window,
            "{name}: a window was lost"
        );
    }
}

/// Checks a rejected outcome for a message of this size.
pub(in super::super) fn assert_refusal(fate: &Fate, size: usize, limit: usize, sender: Side) {
    let Fate::Rejected {
        condition,
        description,
    } = fate
    else {
        panic!("{size} bytes with limit {limit}: {fate:?}");
    };
    assert_texts(condition, description, Some(size), limit, sender);
}

/// Checks the error of a refusal.
pub(in super::super) fn assert_texts(
    condition: &str,
    description: &str,
    size: Option<usize>,
    limit: usize,
    sender: Side,
) {
    assert_eq!(condition, "amqp:link:message-size-exceeded");
    let rule = match sender {
        Side::Client => "--max-message-size",
        Side::Broker => "--max-receive-size",
    };
    let has_size = size.is_none_or(|size| description.contains(&format!(" {size} ")));
    assert!(
        description.starts_with("Message size exceeded")
            && (has_size || description.contains("at least"))
            && description.contains(&limit.to_string())
            && description.contains(rule),
        "{description:?} for {size:?} bytes with limit {limit}, {rule}"
    );
}
