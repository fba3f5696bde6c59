//! Attach and detach. Limits are advertised in attach.

use parsers::amqp10::{Attach, Performative, Role, SenderSettleMode, encode};

use super::Halt;
use super::connection::Connection;
use super::frames::unexpected;
use super::link::{Link, LinkLimit, LinkState};
use super::refuse::OwnFrame;
use crate::contract::{Direction, Meter, Side};
use crate::policy::ByteSize;

impl Connection {
    /// An attach (AMQP 1.0 §2.7.3).
    pub(super) fn attach(&mut self, from: Side, body: &Performative<'_>) -> Result<usize, Halt> {
        let attach = body.attach()?;
        let len = body.header.frame_len();
        let Some(at) = self.place(from, body.header.channel) else {
            return Ok(len);
        };
        let session = self.sessions.get_mut(at).and_then(Option::as_mut);
        let session = session.expect("a channel has a session");
        if session.handles.of(from).contains_key(&attach.handle) {
            return Err(unexpected(&body.header));
        }
        let Some(link_at) = session.place_of(from, &attach) else {
            return Err(self.too_many("links"));
        };
        let (link, _) = session.link_and_deliveries(link_at);
        link.attach(from, &attach, self.guard.limits());
        let mode = shown_mode(from, &attach, link).filter(|_| self.unsettles);
        if let LinkState::Detached(cause) = link.state.clone() {
            // sizegate detached the link before this side answered the attach.
            let handle = attach.handle;
            self.send(from.other(), at, OwnFrame::Detach { handle, cause });
            return Ok(len);
        }
        let limit = link.limit.clone();
        let size = self.advertised_size(from, &attach, &limit);
        if from == Side::Broker && attach.role == Role::Receiver {
            let theirs = attach.max_message_size.filter(|&size| size > 0);
            self.advertised = size.or(theirs).or(self.advertised);
        }
        let size = size.map(encode::ulong);
        let mode = mode.map(|mode| encode::ubyte(mode as u8));
        let changes = [
            (Attach::SND_SETTLE_MODE, mode.as_deref()),
            (Attach::MAX_MESSAGE_SIZE, size.as_deref()),
        ];
        let changes = changes.into_iter();
        let changes: Vec<_> = changes
            .filter_map(|(index, value)| Some((index, value?)))
            .collect();
        if changes.is_empty() {
            return Ok(len);
        }
        let mut head = Vec::new();
        let payload_len = body.payload_len();
        let patched = body.patch(body.header.channel, payload_len, &changes, &mut head);
        let fits = head.len() + payload_len <= self.frame_ceiling(from.other());
        match patched.filter(|()| fits) {
            Some(()) => Err(Halt::replace(body.payload_at, head, payload_len)),
            None => Ok(len),
        }
    }

    /// The max-message-size to advertise to a client, if it differs from the broker's.
    fn advertised_size(&self, from: Side, attach: &Attach<'_>, limit: &LinkLimit) -> Option<u64> {
        let limits = self.guard.advertised_limits()?;
        let is_told = from == Side::Broker && attach.role == Role::Receiver;
        let ByteSize(ours) = match limit {
            _ if !is_told => return None,
            LinkLimit::Control => return None,
            LinkLimit::One(limit) => limit.size,
            LinkLimit::ByMessage | LinkLimit::BySubject => limits.largest(Direction::ToBroker).size,
        };
        let theirs = attach.max_message_size.unwrap_or(0);
        (ours != 0 && (theirs == 0 || ours < theirs)).then_some(ours)
    }

    /// A detach (AMQP 1.0 §2.7.7).
    pub(super) fn detach(
        &mut self,
        from: Side,
        body: &Performative<'_>,
        meter: &mut Meter,
    ) -> Result<usize, Halt> {
        let detach = body.detach()?;
        let len = body.header.frame_len();
        let Some(at) = self.place(from, body.header.channel) else {
            return Ok(len);
        };
        let Some((link_at, link)) = self.session_at(at).link_mut(from, detach.handle) else {
            return Ok(len);
        };
        let is_ours = matches!(link.state, LinkState::Detached(_));
        let is_left = link.handles.of(from.other()).is_none();
        let outcomes = if is_ours || is_left {
            0
        } else {
            link.credit.unsettled()
        };
        if link.sender == from && self.waits_for_outcomes(from, outcomes.into()) {
            return Err(Halt::Wait);
        }
        let session = self.session_at(at);
        let (link, _) = session.link_and_deliveries(link_at);
        link.is_closed |= is_ours || detach.closed;
        session.detach(from, detach.handle, meter);
        if is_ours {
            // This side answers sizegate's detach, so the other side is not sent it.
            return Err(Halt::drop(len));
        }
        Ok(len)
    }
}

/// The snd-settle-mode to show to the other side, if it has to change because pre-settled deliveries are
/// sent to the broker unsettled and restored for clients.
///
/// A link that allows only one mode would forbid the changed deliveries (AMQP 1.0 §2.8.2). If a client
/// asks for unsettled deliveries only, or a broker for settled ones only, the mode stays.
fn shown_mode(from: Side, attach: &Attach<'_>, link: &Link) -> Option<SenderSettleMode> {
    use SenderSettleMode::{Mixed, Settled, Unsettled};
    let client = link.snd_settle_mode.client;
    let shown = match (link.sender, from, attach.snd_settle_mode) {
        (Side::Client, Side::Client, Settled) => Some(Mixed),
        (Side::Client, Side::Broker, Mixed | Unsettled) if client == Some(Settled) => Some(Settled),
        (Side::Broker, Side::Broker, Unsettled) if client != Some(Unsettled) => Some(Mixed),
        _ => None,
    };
    shown.filter(|_| !link.keeps_settlement())
}
