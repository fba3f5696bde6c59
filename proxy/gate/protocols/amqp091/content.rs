//! Reads contents: a method, a header with the size of the message, and the body.
//!
//! The verdict on a method depends on its content header, so the method waits for the header. The
//! header usually follows directly. If frames of other channels come between them, the method is kept.

use parsers::amqp091::{
    Channel, Common, CommonMethod, ContentHeader, Fault, FrameHeader, FrameType, check_fields,
    content_header, frame_header, method, properties_fit,
};
use policy::{AmqpSize, Verdict};

use super::Halt;
use super::channel::{Content, Fate};
use super::connection::Connection;
use super::frames::fault;
use super::handshake::unexpected;
use super::incoming::{ContentMethod, IncomingContent, body_size, counted_size, look_ahead};
use super::returned::marked_size;
use crate::contract::Remedy;
use crate::contract::{Direction, Meter, Recorder, Side, VerdictKind};
use crate::guard::{Excess, observe_control};
use crate::walk::{Decision, MAX_AWAITED, arrived};

impl Connection {
    /// Reads a complete message in its most common form. Returns whether it is forwarded; if not, it is
    /// read again by the other functions.
    #[inline]
    pub(super) fn common(
        &mut self,
        from: Side,
        common: &Common<'_>,
        recorder: &mut Recorder<'_>,
    ) -> bool {
        let (direction, method) = match (from, common.method) {
            (Side::Client, CommonMethod::Publish(publish))
                if properties_fit(common.properties) && !self.guard.has_refusing_rate(from) =>
            {
                (Direction::ToBroker, ContentMethod::Publish(publish))
            }
            (Side::Broker, CommonMethod::Deliver(deliver)) if !self.skips_jobs => {
                self.record_delivery_kind(from, common.channel);
                (Direction::ToClient, ContentMethod::Deliver(deliver))
            }
            _ => return false,
        };

        let follows_jobs = from == Side::Broker && self.follows_consumers();
        let (Some(limits), Some(state)) =
            (self.guard.limits(), self.channels.get_mut(common.channel))
        else {
            return false;
        };
        let is_free =
            state.close_state.is_open() && matches!(state.contents.of(from), Content::None);
        let control = common.method_len.max(common.header_len);
        if !is_free || control > self.guard.max_control_size() {
            return false;
        }
        if common.body_size == 0 && marked_size(common.properties).is_some() {
            return false;
        }

        let size = counted_size(&self.guard, common.message_size(), common.body_size as u64);
        let consumers = &state.consumers;
        let address = &mut self.address;
        if !limits.allow_anywhere(direction, size)
            && method.judge(limits, consumers, common.properties, size, address) != Verdict::Allowed
        {
            return false;
        }

        if state.record_forwarded(&method, follows_jobs) {
            self.streak.forwarded(&self.guard);
        }
        recorder.message(direction, VerdictKind::Allowed, size);
        if recorder.wants(direction, size) {
            recorder.show_allowed(limits, direction, size, || {
                let found = method.address_and_limit(limits, &state.consumers, &mut self.address);
                (found, method.has_copies(Some(common.properties)))
            });
        }
        true
    }

    /// Reads a method with a content. The method is complete.
    pub(super) fn content_method(
        &mut self,
        from: Side,
        header: &FrameHeader,
        method: ContentMethod<'_>,
        input: &[u8],
        recorder: &mut Recorder<'_>,
    ) -> Result<usize, Halt> {
        let channel = header.channel;
        let len = header.frame_len();
        // The broker only sends back a message that sizegate has already allowed.
        if matches!(method, ContentMethod::Return) {
            return self.content_is_due(from, channel, Fate::Passes { uncounted: None }, len);
        }
        self.record_delivery_kind(from, channel);

        // The shutdown is about to close the connection. The broker then takes this job back, so it must not run here too.
        if from == Side::Broker
            && self.skips_jobs
            && let Some(state) = self.channels.get_mut(channel)
            && state.consumers.is_answered(&method)
        {
            if matches!(method, ContentMethod::GetOk(_)) {
                state.consumers.get_answered();
            }
            self.guard.job_supply.job_skipped();
            return self.content_is_due(from, channel, Fate::Dropped(Box::default()), len);
        }

        let behind = input.get(len..).unwrap_or_default();
        let (next, content) = match look_ahead(channel, behind) {
            Ok(Some(found)) => found,
            Err(Halt::NeedMore(bytes)) if self.guard.may_refuse(from) => {
                return Err(Halt::NeedMore(len + bytes));
            }
            _ => return self.hold(from, channel, input, len),
        };

        let incoming = IncomingContent {
            from,
            channel,
            method,
            size: counted_size(&self.guard, content.message_size(), content.body_size),
            body_size: content.body_size,
            header: next,
            bytes: behind,
            before: len,
        };

        match self.judge(&incoming, recorder) {
            // A method only waits for a content header within `--max-control-size`, and only if it may be refused.
            Err(Halt::NeedMore(bytes))
                if bytes > self.guard.max_control_size() || !self.guard.may_refuse(from) =>
            {
                self.hold(from, channel, input, len)
            }
            fate => self.content_is_due(from, channel, fate?, len),
        }
    }

    /// Forwards or drops a method. Its content header is next.
    fn content_is_due(
        &mut self,
        from: Side,
        channel: Channel,
        fate: Fate,
        len: usize,
    ) -> Result<usize, Halt> {
        if self.set_fate(from, channel, fate) {
            return Ok(len);
        }
        self.weigh(channel)?;
        Err(Halt::drop(len))
    }

    /// Records what happens to a content. Returns whether it is forwarded.
    fn set_fate(&mut self, from: Side, channel: Channel, fate: Fate) -> bool {
        let passes = matches!(fate, Fate::Passes { .. });
        if let Some(state) = self.channels.get_mut(channel) {
            *state.contents.of_mut(from) = match state.discards(from) {
                true => Content::None,
                false => Content::Header(fate),
            };
        }
        passes
    }

    /// Keeps a method until its content header arrives. If no message is ever refused, the method is
    /// forwarded and a copy is kept.
    fn hold(
        &mut self,
        from: Side,
        channel: Channel,
        input: &[u8],
        len: usize,
    ) -> Result<usize, Halt> {
        let passes = !self.guard.may_refuse(from);
        if let Some(state) = self.channels.get_mut(channel) {
            let frame = input.get(..len).unwrap_or_default().to_vec();
            *state.contents.of_mut(from) = Content::Held { frame, passes };
        }
        self.weigh(channel)?;
        if passes {
            Ok(len)
        } else {
            Err(Halt::decided(Decision {
                drop: len as u64,
                is_kept: true,
                ..Decision::default()
            }))
        }
    }

    /// Reads a content header.
    pub(super) fn content_header(
        &mut self,
        from: Side,
        header: &FrameHeader,
        input: &[u8],
        recorder: &mut Recorder<'_>,
    ) -> Result<usize, Halt> {
        let channel = header.channel;
        let state = self.channels.get(channel).ok_or_else(unexpected)?;
        let held = match state.contents.of(from) {
            Content::Held { frame, passes } => Some((frame.clone(), *passes)),
            Content::Header(_) => None,
            Content::None | Content::Body(..) => return Err(unexpected()),
        };

        let content = arrived(content_header(header, input)?)?;
        if let Some((frame, has_passed)) = held {
            let method = method(self.version, &arrived(frame_header(&frame)?)?, &frame)?;
            let incoming = IncomingContent {
                from,
                channel,
                method: ContentMethod::of(&method).ok_or_else(unexpected)?,
                size: counted_size(&self.guard, content.message_size(), content.body_size),
                body_size: content.body_size,
                header: *header,
                bytes: input,
                before: 0,
            };

            let fate = self.judge(&incoming, recorder)?;
            let passes = self.set_fate(from, channel, fate);
            self.weigh(channel)?;

            // The kept method has to reach the receiver first. The header is read again after that.
            if passes && !has_passed {
                self.sides.of_mut(from.other()).stream.release(&frame);
                return Err(Halt::Wait);
            }
        }

        let len = header.frame_len();
        // A frame over the negotiated maximum is forwarded, so that the broker refuses it and names both sizes.
        let limit = match self.exceeds_frame_max(from, header) {
            true => usize::MAX,
            false => self.max_header_len(from, header),
        };
        self.guard.check_control(from, len, limit)?;
        // Check the frame before any state changes, because it may be read again.
        header.whole(input)?;
        let state = self.channels.get(channel).ok_or_else(unexpected)?;
        let is_checked = from == Side::Client && state.contents.client.passes();
        let is_long = len > MAX_AWAITED.min(self.guard.max_control_size());
        if is_checked && is_long {
            self.check_long_head(header, input)?;
        } else if is_checked {
            let frame = arrived(header.whole(input)?)?;
            if !frame
                .get(ContentHeader::PROPERTIES_AT..header.end_at())
                .is_some_and(properties_fit)
            {
                check_fields(self.version, header, frame)?;
            }
        }

        let state = self.channels.get_mut(channel).ok_or_else(unexpected)?;
        let due = state.contents.of_mut(from);
        // There is no fate if the refusal has already closed the channel.
        if let Content::Header(fate) = std::mem::take(due) {
            *due = Content::Body(fate, content.body_size);
        }
        observe_control(from, len, limit, recorder);

        match *due {
            Content::Body(Fate::Passes { uncounted }, left) => {
                let completes = uncounted.filter(|_| left == 0);
                match is_checked && is_long {
                    true => self.pass_long(header, input, completes),
                    false => self.pass_content(from, header, input, completes, recorder),
                }
            }
            _ => self.drop_frame(from, header, input),
        }
    }

    fn exceeds_frame_max(&self, from: Side, header: &FrameHeader) -> bool {
        from == Side::Client && self.frame_max.is_some_and(|most| header.size > most)
    }

    /// The length up to which sizegate forwards this frame with a content header.
    fn max_header_len(&self, from: Side, header: &FrameHeader) -> usize {
        match from {
            Side::Broker => usize::MAX,
            // The header has to be read, because it may name further addresses.
            Side::Client if self.guard.heeds_addresses(from) => self.guard.max_control_size(),
            Side::Client => self.guard.streamed_ceiling(header.frame_len()),
        }
    }

    /// Whether a message over its limit would arrive with `--amqp-size body`.
    fn passes_by_its_body(&self, incoming: &IncomingContent<'_>, excess: &Excess) -> bool {
        let (from, header) = (incoming.from, &incoming.header);
        let by_body = body_size(&self.guard, incoming.size, incoming.body_size);
        self.guard.options().amqp_size == AmqpSize::Message
            && !excess.is_by_rate()
            && excess.limit.allows(by_body)
            && !self.exceeds_frame_max(from, header)
            && header.frame_len() <= self.max_header_len(from, header)
    }

    /// Reads a body frame.
    pub(super) fn body(
        &mut self,
        from: Side,
        header: &FrameHeader,
        input: &[u8],
        meter: &mut Meter,
    ) -> Result<usize, Halt> {
        let due = self.channels.get(header.channel);
        match due.map(|state| state.contents.of(from)) {
            Some(&Content::Body(_, left)) if u64::from(header.size) > left => {
                let size = header.size;
                Err(fault(3, Fault::BodyTooLong { size, left }))
            }
            Some(&Content::Body(Fate::Passes { uncounted }, left)) => {
                let completes = uncounted.filter(|_| left == u64::from(header.size));
                self.pass_content(from, header, input, completes, meter)
            }
            Some(Content::Body(..)) => self.drop_frame(from, header, input),
            _ => Err(unexpected()),
        }
    }

    /// Called after the last byte of a frame. After the last frame of a refused message, this sends its answer.
    pub(super) fn frame_ended(&mut self, from: Side, header: &FrameHeader) -> Result<(), Halt> {
        let channel = header.channel;
        let Some(state) = self.channels.get_mut(channel) else {
            return Ok(());
        };
        let Content::Body(_, left) = state.contents.of_mut(from) else {
            return Ok(());
        };
        if header.frame_type == FrameType::Body {
            *left = left.saturating_sub(header.size.into());
        }
        if *left > 0 {
            return Ok(());
        }
        let content = std::mem::take(state.contents.of_mut(from));
        self.send_parked(from.other(), channel);
        if let Content::Body(Fate::Dropped(replies), _) = content {
            self.answer(channel, *replies);
        }
        self.weigh(channel)
    }

    /// Judges a message and returns its fate. A refusal may also close the channel or the connection.
    fn judge(
        &mut self,
        incoming: &IncomingContent<'_>,
        recorder: &mut Recorder<'_>,
    ) -> Result<Fate, Halt> {
        let from = incoming.from;
        let method = incoming.method;
        let size = incoming.size;
        // sizegate returns a refused message without its body. A client that resends it must not publish an empty one.
        if incoming.body_size == 0
            && let Some(excess) = self.resent_return(incoming)?
        {
            return self.refuse(incoming, &excess, Some(Remedy::StopResending), recorder);
        }

        let (Some(limits), Some(state)) =
            (self.guard.limits(), self.channels.get(incoming.channel))
        else {
            return Err(unexpected());
        };
        let direction = from.direction();
        let is_shown = recorder.wants(direction, size);
        // The headers CC and BCC name further routing keys, which may have lower limits.
        let is_judged =
            || limits.heeds_addresses(direction) && !limits.allow_anywhere(direction, size);
        let is_copied = matches!(method, ContentMethod::Publish(_))
            && (is_shown && incoming.header.frame_len() <= MAX_OBSERVED_HEADER || is_judged())
            && incoming.header.frame_len() <= self.guard.max_control_size();
        let properties = if is_copied {
            incoming.properties()?
        } else {
            &[]
        };

        let verdict = method.judge(
            limits,
            &state.consumers,
            properties,
            size,
            &mut self.address,
        );
        let mut excess = Excess::of(verdict, size);
        let has_rate = self.guard.has_refusing_rate(from);
        let len = incoming
            .body_size
            .saturating_add(incoming.header.frame_len() as u64);
        if has_rate {
            excess = self.guard.judge_by_rate(excess, size, len, recorder);
        }
        let is_charged = has_rate && excess.as_ref().is_none_or(Excess::is_charged);
        let uncounted = excess.is_none().then_some(size);

        match excess {
            Some(excess) => {
                let remedy = self
                    .passes_by_its_body(incoming, &excess)
                    .then_some(Remedy::CountBody);
                if excess.is_denied() {
                    return self.refuse(incoming, &excess, remedy, recorder);
                }
                self.report(incoming, &excess, remedy, recorder)?;
            }
            None => {
                if is_shown {
                    recorder.show_allowed(limits, direction, size, || {
                        let found =
                            method.address_and_limit(limits, &state.consumers, &mut self.address);
                        (found, method.has_copies(is_copied.then_some(properties)))
                    });
                }
                self.sides.of_mut(from).stream.unfinished.begin();
            }
        }

        // A report may need more bytes, and the message is then judged again. So it is charged only now.
        if is_charged {
            recorder.charge_rates(1, len);
        }
        let follows_consumers = self.follows_consumers();
        if let Some(state) = self.channels.get_mut(incoming.channel) {
            if state.record_forwarded(&method, follows_consumers) {
                self.streak.forwarded(&self.guard);
            }
            if matches!(method, ContentMethod::GetOk(_)) {
                state.consumers.get_answered();
            }
        }
        Ok(Fate::Passes { uncounted })
    }
}

/// A longer header is not buffered only for the observer.
const MAX_OBSERVED_HEADER: usize = 4 << 10;
