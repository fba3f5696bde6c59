//! Reads the next frame of a side.

use parsers::amqp10::{
    Attach, Channel, Descriptor, Fault, FrameHeader, FrameType, Malformed, Performative, Role,
    Transfer, common_transfer, frame_header, other_addresses, performative, whole_delivery,
};
use policy::OnOversize;

use super::super::incoming::IncomingTransfer;
use super::super::link::Node;
use super::super::session::Session;
use super::super::transactions::FailedTransactions;
use super::super::{Halt, unexpected};
use super::{Awaited, Connection, Layer, broker_limit};
use crate::contract::{Meter, Notice, Recorder, Side};
use crate::guard::observe_control;
use crate::walk::{FrameHandler, arrived};

impl Connection {
    /// Counts the deliveries at the front of `input` that can be forwarded. Returns their length.
    pub(super) fn fast_path(&mut self, from: Side, input: &[u8], meter: &mut Meter) -> usize {
        let Some(first) = whole_delivery(input) else {
            return 0;
        };

        // Before the broker accepts the client, the client's bytes are counted.
        let is_open = [Side::Client, Side::Broker].map(|side| self.sides.of(side).layer);
        // Pre-settled deliveries, and all deliveries with `--on-oversize close`, have to be remembered.
        let is_remembered = self.shared.unsettles || self.guard.on_oversize() == OnOversize::Close;
        let is_judged = self.guard.job_supply.is_withheld() || self.guard.has_refusing_rate(from);
        if is_open != [Layer::Opened; 2] || is_remembered || is_judged {
            return 0;
        }

        if from == Side::Broker {
            // A job makes its link active.
            if self.shared.active_links.listed().is_some() {
                return 0;
            }
            // Settled deliveries that are many enough to matter soon begin a run.
            match first.is_settled(input) {
                true => self.guard.deliveries.add_settled(),
                false => self.guard.deliveries.add_jobs(),
            }
        }

        let ceiling = self.sides.of(from.other()).frame_ceiling();
        match self.session_of(from, first.channel) {
            Some(at) => self.sessions[at].pass_whole(from, first, input, ceiling, meter),
            None => 0,
        }
    }

    /// Reads the first frame of `input`. Returns its length if it is forwarded unchanged.
    pub(super) fn next_frame(
        &mut self,
        from: Side,
        input: &[u8],
        recorder: &mut Recorder<'_>,
    ) -> Result<usize, Halt> {
        self.sides.of_mut(from).waits_on = None;
        match self.sides.of(from).layer {
            Layer::Header => return self.protocol_header(from, input, recorder),
            // A SASL frame with this first byte would be too long.
            Layer::Sasl if input.starts_with(b"A") => {
                return self.protocol_header(from, input, recorder);
            }
            Layer::Opaque | Layer::Closed if input.is_empty() => return Err(Halt::NeedMore(1)),
            // Nothing may follow a close (AMQP 1.0 §2.4.3).
            Layer::Closed if !self.guard.only_observes() => return Err(Halt::drop(input.len())),
            Layer::Opaque | Layer::Closed => return Ok(input.len()),
            Layer::Opened
                if from == Side::Client && self.guard.awaits_product() && !input.is_empty() =>
            {
                return Err(Halt::Wait);
            }
            Layer::Sasl | Layer::Open | Layer::Opened => {}
        }

        let header = arrived(frame_header(input)?)?;
        let len = header.frame_len();
        let agreed = self.sides.of(from.other()).frame_ceiling();
        if self.sides.of(from.other()).max_frame_size.is_some() && len > agreed {
            let what = Fault::FrameTooLong { len, agreed };
            return Err(Halt::Malformed(Malformed { at: 0, what }));
        }

        self.guard.admit(from, len)?;
        let passing = match (self.sides.of(from).layer, header.frame_type) {
            (Layer::Sasl, FrameType::Sasl) => self.sasl_frame(from, &header, input, recorder)?,
            (Layer::Open | Layer::Opened, FrameType::Amqp) => {
                self.amqp_frame(from, &header, input, recorder)?
            }
            _ => return Err(unexpected(&header)),
        };
        self.guard.admitted(from, passing, recorder);
        Ok(passing)
    }

    fn amqp_frame(
        &mut self,
        from: Side,
        header: &FrameHeader,
        input: &[u8],
        recorder: &mut Recorder<'_>,
    ) -> Result<usize, Halt> {
        let len = header.frame_len();
        if header.is_empty() {
            return Ok(len);
        }

        let opened = self.sides.of(from).layer == Layer::Opened;
        if opened && let Some(transfer) = common_transfer(header, input) {
            let incoming = IncomingTransfer {
                from,
                header,
                transfer: &transfer,
                input,
                odd_len: 0,
            };
            return self.transfer(&incoming, recorder);
        }

        let ceiling = self.guard.max_control_size();
        let body = match performative(header, input, ceiling) {
            Err(fault) if fault.what == Fault::OverCeiling => {
                self.guard.control(from, len, ceiling, recorder)?;
                // The connection cannot be followed without its open.
                if !opened && self.forward_unread() {
                    return Err(Halt::Over);
                }
                return Ok(len);
            }
            body => arrived(body?)?,
        };

        if opened != (body.descriptor != Descriptor::Open) && body.descriptor != Descriptor::Close {
            return Err(unexpected(header));
        }
        if from == Side::Client && body.descriptor != Descriptor::Unknown {
            // A frame over the ceiling gets the error that names the flag.
            if body.descriptor != Descriptor::Transfer {
                self.guard.check_control(from, len, ceiling)?;
            }
            body.check_sizes()?;
        }
        if body.descriptor == Descriptor::Transfer {
            let incoming = IncomingTransfer {
                from,
                header,
                transfer: &body.transfer()?,
                input,
                odd_len: body.odd_transfer_len(),
            };
            return self.transfer(&incoming, recorder);
        }
        if (from, body.descriptor) == (Side::Client, Descriptor::Attach) {
            self.check_target(&body)?;
        }
        if (from, body.descriptor) == (Side::Client, Descriptor::Begin)
            && self.is_begin_early(header.channel)
        {
            self.sides.client.waits_on = Some(Awaited::End);
            return Err(Halt::Wait);
        }

        self.guard.check_control(from, len, ceiling)?;
        let result = self.control_frame(from, &body, recorder);
        // Any other frame may be read again, and would then be reported twice.
        if matches!(result, Ok(_) | Err(Halt::Decided(_))) {
            observe_control(from, len, ceiling, recorder);
        }
        result
    }

    /// Reads a performative other than a transfer.
    fn control_frame(
        &mut self,
        from: Side,
        body: &Performative<'_>,
        recorder: &mut Recorder<'_>,
    ) -> Result<usize, Halt> {
        let header = &body.header;
        let len = header.frame_len();
        if from == Side::Broker {
            self.note_other_addresses(body);
            if matches!(body.descriptor, Descriptor::Detach | Descriptor::End) {
                self.shared.lost_after_detach = 0;
            }
            if len >= broker_limit::MIN_REFUSAL && !self.sides.broker.is_closed() {
                let session = self
                    .session_of(from, header.channel)
                    .map(|at| &self.sessions[at]);
                if let Some(limit) = broker_limit::refusal(body, session) {
                    self.guard.report_limit(limit);
                }
            }
        }

        let broker = self.sides.broker.layer;
        match (body.descriptor, self.session_of(from, header.channel)) {
            (Descriptor::Open, _) => self.open(from, body)?,
            (Descriptor::Begin, _) => {
                self.negotiation.has_session |= from == Side::Broker;
                self.begin(from, body, recorder)?;
            }
            (descriptor, Some(at))
                if self.sessions[at].is_refused() && descriptor != Descriptor::Close =>
            {
                if descriptor == Descriptor::End {
                    self.end_session(from, header.channel, recorder);
                }
                return Err(Halt::drop(len));
            }
            (Descriptor::Attach, Some(at)) => {
                let next =
                    self.with_session(at, |session, cx| session.attach(from, body, cx, recorder));
                if from == Side::Broker
                    && let Some(limit) = broker_limit::advertised(body, &self.sessions[at])
                {
                    self.guard.report_limit(limit);
                }
                return next;
            }
            (Descriptor::Flow, Some(at)) => {
                return self.with_session(at, |session, cx| session.flow(from, body, cx));
            }
            (Descriptor::Detach, Some(at)) => {
                return self
                    .with_session(at, |session, cx| session.detach(from, body, cx, recorder));
            }
            (Descriptor::Disposition, Some(at)) => {
                // A worker must not accept its job while the close for its result waits.
                let is_closing =
                    (self.shared.pending_close.as_ref()).is_some_and(|close| close.is_for_client());
                if from == Side::Client && is_closing && body.disposition()?.role == Role::Receiver
                {
                    return Err(Halt::drop(len));
                }
                let next = self.with_session(at, |session, cx| {
                    session.disposition(from, body, cx, recorder)
                });
                self.close_if_settled();
                return next;
            }
            (Descriptor::End, Some(at)) => {
                let session =
                    Some(&self.sessions[at]).filter(|session| !session.is_ended(Side::Broker));
                let outcomes = session.map_or(0, Session::unsettled);
                if self.shared.waits_for_outcomes(from, outcomes, broker) {
                    return Err(Halt::Wait);
                }
                self.end_session(from, header.channel, recorder);
            }
            (Descriptor::Close, _) => {
                let outcomes = self.shared.unsettled;
                if self.shared.waits_for_outcomes(from, outcomes, broker) {
                    return Err(Halt::Wait);
                }

                self.sides.of_mut(from).layer = Layer::Closed;
                self.sides.of_mut(from.other()).close = super::Close::Sent;
                if from == Side::Broker {
                    self.guard.end_handshake();
                }
                let is_answer = self.sides.of(from).is_closed();
                if !is_answer {
                    let error = body.close()?.error;
                    if let (Side::Broker, Some(error)) = (from, &error) {
                        self.note_refused_open(error);
                    }
                    let why = error.map(|error| error.to_string().into());
                    self.guard.record_close(from, why);
                }
            }
            // A broker might read it as part of a message.
            (Descriptor::Unknown, _) => return self.shared.unknown(from, header, &self.guard),
            _ => {}
        }

        Ok(len)
    }

    /// A client that follows a failover list or a redirect may bypass sizegate.
    #[inline]
    fn note_other_addresses(&mut self, body: &Performative<'_>) {
        if let Descriptor::Open | Descriptor::Detach | Descriptor::Close = body.descriptor
            && let addresses = other_addresses(body)
            && !addresses.is_empty()
        {
            self.guard.notify(Notice::OtherAddresses(addresses));
        }
    }

    /// Checks that a client's sender cannot get the limit or the exemption of one target, while the broker finds another.
    fn check_target(&self, body: &Performative<'_>) -> Result<(), Halt> {
        let Some(limits) = self
            .guard
            .limits()
            .filter(|_| self.guard.broker.may_be_proton_j())
        else {
            return Ok(());
        };
        // The broker's open decides which targets take requests, and may show that it reads odd values as sizegate does.
        let attach = body.attach()?;
        let is_early = matches!(
            self.sides.broker.layer,
            Layer::Header | Layer::Sasl | Layer::Open
        );
        if attach.role != Role::Sender {
            return Ok(());
        }
        if is_early && (!body.has_one_target() || self.has_namesake(body.header.channel, &attach)) {
            return Err(Halt::Wait);
        }

        let lowest = limits.floor(Side::Client.direction());
        if body.has_one_target() || !Node::of(&attach.target).may_allow_more(lowest, &self.guard) {
            return Ok(());
        }
        Err(Halt::Malformed(Malformed {
            at: body.header.body_at(),
            what: Fault::AmbiguousEnd,
        }))
    }

    fn has_namesake(&self, channel: Channel, attach: &Attach<'_>) -> bool {
        let session = self.session_of(Side::Client, channel);
        session.is_some_and(|at| self.sessions[at].has_namesake(attach))
    }

    fn transfer(
        &mut self,
        incoming: &IncomingTransfer<'_>,
        recorder: &mut Recorder<'_>,
    ) -> Result<usize, Halt> {
        let IncomingTransfer {
            from,
            header,
            transfer,
            ..
        } = *incoming;
        self.record_delivery_kind(from, transfer);
        let Some(at) = self.session_of(from, header.channel) else {
            return self.transfer_without_session(incoming, recorder);
        };

        // A dropped delivery would leave a gap in the delivery-ids, so it waits for the close instead. But the
        // flow that lets the client's message continue may be behind it, and that message matters more.
        if self.guard.job_supply.is_withheld()
            && self.sessions[at].begins_job(incoming)
            && !self
                .sessions
                .values()
                .any(|session| session.is_window_closed(Side::Client))
        {
            return Err(Halt::Wait);
        }
        if self.sessions[at].exceeds_window(incoming) && !self.waits_for_window(from.other()) {
            self.sides.of_mut(from).waits_on = Some(Awaited::Window(at));
            return Err(Halt::Wait);
        }

        self.with_session(at, |session, cx| session.transfer(incoming, cx, recorder))
    }

    /// Drops a transfer that the client has sent after the end of its session.
    #[cold]
    fn transfer_without_session(
        &mut self,
        incoming: &IncomingTransfer<'_>,
        recorder: &mut Recorder<'_>,
    ) -> Result<usize, Halt> {
        if !incoming.needs_link(&self.guard) {
            return Ok(incoming.len());
        }
        if self.shared.transactions.overflows() {
            return Err(self.too_many(FailedTransactions::CEILING));
        }
        self.shared.drop_late(incoming, recorder);
        Err(Halt::drop(incoming.len()))
    }

    #[inline]
    pub(super) fn record_delivery_kind(&mut self, from: Side, transfer: &Transfer<'_>) {
        match (from, transfer.settled) {
            (Side::Client, _) => {}
            (Side::Broker, Some(true)) => self.guard.deliveries.add_settled(),
            // A later frame need not repeat that its delivery is settled.
            (Side::Broker, _) if transfer.delivery_id.is_none() => {}
            (Side::Broker, _) => self.guard.deliveries.add_jobs(),
        }
    }
}
