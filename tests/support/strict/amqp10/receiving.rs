//! The receiving half of a peer: it checks deliveries and sends their outcomes.

use parsers::amqp10::{Disposition, ReceiverSettleMode, Role, SenderSettleMode, Transfer, encode};

use super::frames::Fate;
use super::link::Life;
use super::sending::ids;
use super::{Peer, Session};

/// A delivery that has begun to arrive.
#[derive(Debug)]
pub struct Received {
    /// The index of its link in the session.
    pub link: usize,
    pub tag: Vec<u8>,
    pub message_format: u32,
    pub payload: Vec<u8>,
    pub receiving: Receiving,
    /// Whether the sender has settled it in a transfer.
    pub settled: bool,
    /// Whether the receiver settles second (AMQP 1.0 §2.8.3).
    pub is_second: bool,
    /// The outcome that was sent.
    pub fate: Option<Fate>,
    pub settled_by_other: bool,
}

/// The part of a delivery that has arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Receiving {
    Open,
    Whole,
    Aborted,
    /// Its link was detached before its last frame.
    Lost,
}

impl Received {
    /// Whether it needs an outcome.
    fn is_due(&self) -> bool {
        self.receiving == Receiving::Whole && !self.settled && self.fate.is_none()
    }
}

impl Peer {
    /// Sends an outcome for up to `most` deliveries, beginning with the first that needs one. Returns
    /// whether there were any.
    pub fn dispose_next(&mut self, session: usize, most: usize, fate: &Fate) -> bool {
        let session = &mut self.sessions[session];
        let links = &session.links;
        let is_due =
            |received: &Received| received.is_due() && links[received.link].life == Life::Attached;
        let Some(first) = session.received.iter().position(is_due) else {
            return false;
        };
        let is_second = session.received[first].is_second;
        let mut last = first;
        for (nth, received) in session
            .received
            .iter_mut()
            .enumerate()
            .skip(first)
            .take(most)
        {
            if !is_due(received) || received.is_second != is_second {
                break;
            }
            received.fate = Some(fate.clone());
            last = nth;
        }
        let (first, last) = match self.terms.reverses_ranges {
            true => (last, first),
            false => (first, last),
        };
        let state = fate.octets();
        let disposition = Disposition {
            role: Role::Receiver,
            first: session.received_id(first),
            last: (last != first).then(|| session.received_id(last)),
            settled: !is_second,
            state: state.as_deref(),
            batchable: false,
        };
        encode::disposition(&mut self.output, session.channel, &disposition);
        true
    }

    pub(super) fn on_transfer(&mut self, at: usize, transfer: &Transfer<'_>, payload: &[u8]) {
        self.sessions[at].count_frame();
        let nth = self.link_of(at, transfer.handle);
        let session = &mut self.sessions[at];
        let name = session.links[nth].name.clone();
        let is_first = session.links[nth].open.is_none();
        if is_first {
            session.begin_delivery(nth, transfer);
        }
        let received_nth = session.links[nth].open.expect("a delivery has begun");
        if let Some(id) = transfer.delivery_id {
            let expected = session.received_id(received_nth);
            assert_eq!(id, expected, "{name}: the ids have a gap");
        }
        let link = &mut session.links[nth];
        let received = &mut session.received[received_nth];
        if let Some(tag) = transfer.delivery_tag {
            assert_eq!(tag, received.tag, "{name}: a frame of another delivery");
        }
        let becomes_unsettled = received.settled && transfer.settled == Some(false);
        assert!(!becomes_unsettled, "{name}: from settled to unsettled");
        received.settled |= transfer.settled == Some(true);
        if transfer.aborted {
            assert!(!is_first, "{name}: the first frame aborts the delivery");
            received.receiving = Receiving::Aborted;
        } else {
            assert!(!payload.is_empty(), "{name}: a frame without payload");
            received.payload.extend_from_slice(payload);
            if !transfer.more {
                received.receiving = Receiving::Whole;
                let mode = link.remote_snd_settle_mode;
                let forbidden = match received.settled {
                    true => SenderSettleMode::Unsettled,
                    false => SenderSettleMode::Settled,
                };
                assert_ne!(mode, forbidden, "{name}: settled: {}", received.settled);
            }
        }
        if received.receiving != Receiving::Open {
            link.open = None;
        }
    }

    pub(super) fn on_disposition(&mut self, at: usize, disposition: &Disposition<'_>) {
        match disposition.role {
            Role::Receiver => self.on_outcome(at, disposition),
            Role::Sender => self.on_settlement(at, disposition),
        }
    }

    /// Checks a disposition of the sender, which settles deliveries with an outcome.
    fn on_settlement(&mut self, at: usize, disposition: &Disposition<'_>) {
        assert!(disposition.settled, "a disposition without any effect");
        let session = &mut self.sessions[at];
        let first = session.first_received_id.expect("a delivery has arrived");
        for nth in ids(disposition, first, session.received.len()) {
            let received = &mut session.received[nth];
            let tag = &received.tag;
            assert!(received.fate.is_some(), "{tag:02X?} has no outcome");
            assert!(received.is_second, "{tag:02X?}: the receiver settles first");
            assert!(!received.settled_by_other, "{tag:02X?} is settled twice");
            received.settled_by_other = true;
        }
    }
}

impl Session {
    /// The id of a received delivery.
    fn received_id(&self, nth: usize) -> u32 {
        let first = self.first_received_id.expect("a delivery has arrived");
        first.wrapping_add(nth as u32)
    }

    /// Checks and records the first frame of a delivery.
    fn begin_delivery(&mut self, nth: usize, transfer: &Transfer<'_>) {
        let link = &mut self.links[nth];
        let name = &link.name;
        assert_eq!(link.role, Role::Receiver, "{name}: a delivery to a sender");
        assert!(link.may_receive(), "{name}: a delivery without credit");
        let id = transfer.delivery_id.expect("a delivery-id");
        self.first_received_id.get_or_insert(id);
        let tag = transfer.delivery_tag.expect("a tag").to_vec();
        let mut others = self.received.iter().filter(|other| other.link == nth);
        let is_taken = others.any(|it| it.tag == tag && !it.settled && it.fate.is_none());
        assert!(
            transfer.settled == Some(true) || !is_taken,
            "{name}: {tag:02X?} is the tag of another delivery"
        );
        link.count += 1;
        link.open = Some(self.received.len());
        let mode = transfer.rcv_settle_mode.unwrap_or(link.rcv_settle_mode);
        self.received.push(Received {
            link: nth,
            tag,
            message_format: transfer.message_format.expect("a message-format"),
            payload: Vec::new(),
            receiving: Receiving::Open,
            settled: false,
            is_second: mode == ReceiverSettleMode::Second,
            fate: None,
            settled_by_other: false,
        });
    }
}
