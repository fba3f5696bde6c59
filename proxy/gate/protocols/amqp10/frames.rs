//! Reads the next frame of a side.

use parsers::Parsed;
use parsers::amqp10::{
    Channel, Descriptor, Fault, FrameHeader, FrameType, Malformed, Performative, common_transfer,
    frame_header, performative,
};

use super::Halt;
use super::connection::{Connection, Layer};
use super::presettled::Presettled;
use super::session::Session;
use crate::contract::{Meter, PeerClose, Side};
use crate::walk::FrameHandler;

impl Connection {
    /// Reads the first frame of `input`. Returns its length if it is forwarded unchanged.
    pub(super) fn next_frame(
        &mut self,
        from: Side,
        input: &[u8],
        meter: &mut Meter,
    ) -> Result<usize, Halt> {
        self.sides.of_mut(from).waits_on = None;
        match self.sides.of(from).layer {
            Layer::Header => return self.protocol_header(from, input, meter),
            Layer::Sasl if input.first() == Some(&b'A') => {
                // A SASL frame with this first byte would be too long.
                return self.protocol_header(from, input, meter);
            }
            Layer::Opaque if input.is_empty() => return Err(Halt::NeedMore(1)),
            Layer::Opaque => return Ok(input.len()),
            Layer::Closed if input.is_empty() => return Err(Halt::NeedMore(1)),
            Layer::Closed if self.guard.only_observes() => return Ok(input.len()),
            // Nothing may follow a close (AMQP 1.0 §2.4.3).
            Layer::Closed => return Err(Halt::drop(input.len())),
            Layer::Sasl | Layer::Open | Layer::Opened => {}
        }
        let header = match frame_header(input)? {
            Parsed::Value(header) => header,
            Parsed::NeedMore(octets) => return Err(Halt::NeedMore(octets)),
        };
        let len = header.frame_len();
        let agreed = self.frame_ceiling(from.other());
        if self.sides.of(from.other()).max_frame_size.is_some() && len > agreed {
            let what = Fault::FrameTooLong { len, agreed };
            return Err(Halt::Malformed(Malformed { at: 0, what }));
        }
        self.guard.admit(from, len)?;
        let passing = match (self.sides.of(from).layer, header.frame_type) {
            (Layer::Sasl, FrameType::Sasl) => self.sasl_frame(from, &header, input, meter)?,
            (Layer::Open | Layer::Opened, FrameType::Amqp) => {
                self.amqp_frame(from, &header, input, meter)?
            }
            _ => return Err(unexpected(&header)),
        };
        self.guard.admitted(from, passing, meter);
        Ok(passing)
    }

    /// The largest frame that a side accepts.
    pub(super) fn frame_ceiling(&self, side: Side) -> usize {
        let size = self.sides.of(side).max_frame_size.unwrap_or(0);
        usize::try_from(size.max(MIN_MAX_FRAME_SIZE)).unwrap_or(usize::MAX)
    }

    fn amqp_frame(
        &mut self,
        from: Side,
        header: &FrameHeader,
        input: &[u8],
        meter: &mut Meter,
    ) -> Result<usize, Halt> {
        let len = header.frame_len();
        if header.is_empty() {
            return Ok(len);
        }
        let opened = self.sides.of(from).layer == Layer::Opened;
        if opened && let Some(transfer) = common_transfer(header, input) {
            return self.transfer(from, header, &transfer, None, input, meter);
        }
        let ceiling = self.guard.ceiling();
        let body = match performative(header, input, ceiling) {
            Ok(Parsed::Value(body)) => body,
            Ok(Parsed::NeedMore(octets)) => return Err(Halt::NeedMore(octets)),
            Err(fault) if fault.what == Fault::OverCeiling => {
                self.guard.control(from, len, meter)?;
                // The connection cannot be followed without its open.
                if !opened && self.forward_unread() {
                    return Err(Halt::Over);
                }
                return Ok(len);
            }
            Err(fault) => return Err(fault.into()),
        };
        if opened != (body.descriptor != Descriptor::Open) && body.descriptor != Descriptor::Close {
            return Err(unexpected(header));
        }
        if body.descriptor == Descriptor::Transfer {
            let transfer = body.transfer()?;
            return self.transfer(from, header, &transfer, Some(&body), input, meter);
        }
        self.guard.control(from, len, meter)?;
        match body.descriptor {
            Descriptor::Open => self.open(from, &body)?,
            Descriptor::Begin => self.begin(from, &body, meter)?,
            Descriptor::Attach => return self.attach(from, &body),
            Descriptor::Flow => return self.flow(from, &body),
            Descriptor::Disposition => return self.disposition(from, &body, meter),
            Descriptor::Detach => return self.detach(from, &body, meter),
            Descriptor::End => {
                let at = self.place(from, header.channel);
                let session = at.and_then(|at| self.session_mut(at));
                let session = session.filter(|session| !session.is_ended(Side::Broker));
                let outcomes =
                    session.map_or(0, |session| session.deliveries.client.unsettled.len());
                if self.waits_for_outcomes(from, outcomes) {
                    return Err(Halt::Wait);
                }
                self.end_session(from, header.channel, meter);
            }
            Descriptor::Close => {
                let outcomes = self.unsettled_deliveries();
                if self.waits_for_outcomes(from, outcomes) {
                    return Err(Halt::Wait);
                }
                self.sides.of_mut(from).layer = Layer::Closed;
                self.sides.of_mut(from.other()).is_closed = true;
                if from == Side::Broker {
                    self.guard.end_handshake();
                }
                let is_answer = self.sides.of(from).is_closed;
                if !is_answer {
                    let why = body.close()?.error.map(|error| error.to_string().into());
                    self.closed_by = Some(PeerClose { side: from, why });
                }
            }
            // A broker might read it as part of a message.
            Descriptor::Unknown => return self.unknown(from, header),
            _ => {}
        }
        Ok(len)
    }

    /// A frame with an unknown link or descriptor. It is malformed if it comes from the client, because the
    /// broker could read it as part of a message that was not counted.
    pub(super) fn unknown(&self, from: Side, header: &FrameHeader) -> Result<usize, Halt> {
        let must_pass = self.guard.only_observes() && self.unsettles;
        if from == Side::Client && !must_pass {
            return Err(unexpected(header));
        }
        Ok(header.frame_len())
    }

    fn begin(
        &mut self,
        from: Side,
        body: &Performative<'_>,
        meter: &mut Meter,
    ) -> Result<(), Halt> {
        let begin = body.begin()?;
        if self.sessions.is_empty()
            && self.guard.settings().amqp10.presettled == Presettled::Unsettled
        {
            // Up to here nothing was changed, so an unreadable handshake could be forwarded unread.
            self.unsettles |= self.guard.begin_rewriting();
        }
        let channel = body.header.channel;
        if let Some(&at) = self.sides.of(from).channels.get(&channel) {
            let session = self.session_mut(at);
            if !session.is_some_and(|session| session.is_ended(from.other())) {
                return Err(unexpected(&body.header));
            }
            // The other side has ended that session. RabbitMQ 3 does not answer this end.
            self.end_session(from, channel, meter);
        }
        let at = match begin.remote_channel {
            Some(theirs) => *self
                .sides
                .of(from.other())
                .channels
                .get(&theirs)
                .ok_or_else(|| unexpected(&body.header))?,
            None => self.place_for_session()?,
        };
        if self.session_at(at).has_begun(from) {
            // Another session is the answer to that one.
            return Err(unexpected(&body.header));
        }
        self.sides.of_mut(from).channels.insert(channel, at);
        let mut waiting = Vec::new();
        if let Some(session) = self.session_mut(at) {
            session.begin(from, channel, &begin);
            waiting = std::mem::take(session.waiting.of_mut(from));
        }
        for frame in waiting {
            self.send(from.other(), at, frame);
        }
        Ok(())
    }

    fn place_for_session(&mut self) -> Result<usize, Halt> {
        let free = self.sessions.iter().position(Option::is_none);
        let at = match free {
            Some(at) => at,
            None if self.sessions.len() < Self::MOST_SESSIONS => {
                self.sessions.push(None);
                self.sessions.len() - 1
            }
            None => return Err(self.too_many("sessions")),
        };
        if let Some(place) = self.sessions.get_mut(at) {
            *place = Some(Session::default());
        }
        Ok(at)
    }

    fn end_session(&mut self, from: Side, channel: Channel, meter: &mut Meter) {
        let Some(at) = self.sides.of_mut(from).channels.remove(&channel) else {
            return;
        };
        if let Some(session) = self.session_mut(at) {
            *session.channels.of_mut(from) = None;
            if session.is_ended(Side::Client) && session.is_ended(Side::Broker) {
                session.lose_all(meter);
                if let Some(place) = self.sessions.get_mut(at) {
                    *place = None;
                }
            }
        }
    }

    /// The index of the session on a side's channel.
    pub(super) fn place(&self, from: Side, channel: Channel) -> Option<usize> {
        self.sides.of(from).channels.get(&channel).copied()
    }
}

/// A frame that is not allowed at this point.
pub(super) fn unexpected(header: &FrameHeader) -> Halt {
    Halt::Malformed(Malformed {
        at: header.body_at(),
        what: Fault::UnexpectedPerformative,
    })
}

/// The largest frame that every peer has to accept (AMQP 1.0 §2.4.1).
const MIN_MAX_FRAME_SIZE: u32 = 512;
