//! Reads contents: a method, a header with the size of the message, and the body.
//!
//! The verdict on a method depends on its content header, so the method waits for the header. The
//! header usually follows directly. If frames of other channels come between them, the method is kept.

use parsers::Parsed;
use parsers::amqp091::{
    Channel, Common, CommonMethod, ContentHeader, Fault, FrameHeader, FrameType, Method, Version,
    content_header, frame_header, method,
};

use super::Halt;
use super::channel::{ChannelMode, CloseState, Content, Fate};
use super::connection::Connection;
use super::frames::fault;
use super::handshake::unexpected;
use super::incoming::{Ahead, ContentMethod, IncomingContent, look_ahead};
use crate::contract::{Direction, Limits, Meter, Side};
use crate::guard::{Excess, observe_control_against};
use crate::policy::Verdict;
use crate::walk::{self, Decision};

impl Connection {
    /// Reads a complete message in its most common form. Returns whether it is forwarded; if not, it is
    /// read again by the other functions.
    #[inline]
    pub(super) fn common(&mut self, from: Side, common: &Common<'_>, meter: &mut Meter) -> bool {
        let (direction, method) = match (from, common.method) {
            (Side::Client, CommonMethod::Publish(publish)) => {
                (Direction::ToBroker, ContentMethod::Publish(publish))
            }
            (Side::Broker, CommonMethod::Deliver(deliver)) => {
                (Direction::ToClient, ContentMethod::Deliver(deliver))
            }
            _ => return false,
        };
        let (Some(limits), Some(state)) =
            (self.guard.limits(), self.channels.get_mut(&common.channel))
        else {
            return false;
        };
        let is_free = state.close_state == CloseState::Open
            && matches!(state.contents.of(from), Content::None);
        let control = common.method_len.max(common.header_len);
        if !is_free || control > self.guard.ceiling() {
            return false;
        }
        let size = common.message_size();
        if (!limits.allow_anywhere(direction, size) || limits.is_sampling(direction))
            && method.judge(
                limits,
                Some(&state.consumers),
                common.properties,
                size,
                &mut self.address,
            ) != Verdict::Allowed
        {
            return false;
        }
        if let (Side::Client, ChannelMode::Confirm(confirms)) = (from, &mut state.mode) {
            confirms.forward();
            self.streak.forwarded(&self.guard);
        }
        meter.judged(direction, size, None, || method.address(&mut self.address));
        true
    }

    /// Reads a method with a content. The method is complete.
    pub(super) fn content_method(
        &mut self,
        from: Side,
        header: &FrameHeader,
        method: ContentMethod<'_>,
        input: &[u8],
        meter: &mut Meter,
    ) -> Result<usize, Halt> {
        let (channel, len) = (header.channel, header.frame_len());
        let Some(state) = self.channels.get(&channel) else {
            return Err(fault(1, Fault::ChannelNotOpen(channel.0)));
        };
        if state.parked.client.len() > walk::MAX_TO_SEND && from == Side::Client {
            return Err(Halt::Wait);
        }
        if matches!(method, ContentMethod::Return) {
            return self.content_is_due(from, channel, Fate::Passes, len);
        }
        let behind = input.get(len..).unwrap_or_default();
        let (next, size) = match look_ahead(channel, behind) {
            Ahead::ContentHeader(header, size) => (header, size),
            Ahead::NeedMore(octets) if self.guard.may_refuse(from) => {
                return Err(Halt::NeedMore(len + octets));
            }
            Ahead::NeedMore(_) | Ahead::Other => return self.hold(from, channel, input, len),
        };
        let incoming = IncomingContent {
            from,
            channel,
            method,
            size,
            header: next,
            octets: behind,
            before: len,
        };
        let fate = match self.judge(&incoming, meter) {
            // A method only waits for a content header within the limit.
            Err(Halt::NeedMore(octets)) if octets > self.guard.ceiling() => {
                return self.hold(from, channel, input, len);
            }
            fate => fate?,
        };
        self.content_is_due(from, channel, fate, len)
    }

    /// Records the decision on a content. Its header is next.
    fn content_is_due(
        &mut self,
        from: Side,
        channel: Channel,
        fate: Fate,
        len: usize,
    ) -> Result<usize, Halt> {
        let passes = matches!(fate, Fate::Passes);
        if let Some(state) = self.channels.get_mut(&channel)
            && !state.discards(from)
        {
            *state.contents.of_mut(from) = Content::Header(fate);
        }
        if passes {
            return Ok(len);
        }
        self.weigh(channel)?;
        Err(Halt::drop(len))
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
        if let Some(state) = self.channels.get_mut(&channel) {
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
        meter: &mut Meter,
    ) -> Result<usize, Halt> {
        let channel = header.channel;
        let Some(state) = self.channels.get(&channel) else {
            return Err(unexpected());
        };
        let held = match state.contents.of(from) {
            Content::Held { frame, passes } => Some((frame.clone(), *passes)),
            Content::Header(_) => None,
            Content::None | Content::Body { .. } => return Err(unexpected()),
        };
        let content = match content_header(header, input)? {
            Parsed::Value(content) => content,
            Parsed::NeedMore(octets) => return Err(Halt::NeedMore(octets)),
        };
        if let Some((frame, has_passed)) = held {
            let incoming = IncomingContent {
                from,
                channel,
                method: held_method(self.version, &frame)?,
                size: content.message_size(),
                header: *header,
                octets: input,
                before: 0,
            };
            self.decide_on_held(&incoming, &frame, has_passed, meter)?;
        }
        let len = header.frame_len() as u64;
        // A frame over the negotiated maximum is refused by the broker, whose answer names both sizes.
        let is_brokers =
            from == Side::Broker || self.frame_max.is_some_and(|most| header.size > most);
        let limit = match is_brokers {
            true => u64::MAX,
            false => self.header_ceiling(len),
        };
        self.guard.check_control_against(from, len, limit)?;
        let passing = self.content_begins(from, header, content, input);
        if let Ok(_) | Err(Halt::Decided(_)) = &passing {
            observe_control_against(from, len, limit, meter);
        }
        passing
    }

    /// The ceiling for a content header of the client with this length. Under a rule with an address, the
    /// header has to be read, because it may name further addresses.
    #[inline]
    fn header_ceiling(&self, len: u64) -> u64 {
        let is_read = |limits: &Limits| limits.heeds_addresses(Direction::ToBroker);
        if self.guard.exceeds_ceiling(len) && !self.guard.limits().is_some_and(is_read) {
            return self.guard.streamed_ceiling();
        }
        self.guard.settings().max_control_size.0
    }

    /// Decides on a method that was kept, now that its content header has arrived.
    fn decide_on_held(
        &mut self,
        incoming: &IncomingContent<'_>,
        frame: &[u8],
        has_passed: bool,
        meter: &mut Meter,
    ) -> Result<(), Halt> {
        let IncomingContent { from, channel, .. } = *incoming;
        let fate = self.judge(incoming, meter)?;
        let passes = matches!(fate, Fate::Passes);
        if let Some(state) = self.channels.get_mut(&channel) {
            *state.contents.of_mut(from) = if state.discards(from) {
                Content::None
            } else {
                Content::Header(fate)
            };
        }
        self.weigh(channel)?;
        if passes && !has_passed {
            let to = self.sides.of_mut(from.other());
            to.stream.to_send.extend_from_slice(frame);
            to.stream.released += frame.len();
            return Err(Halt::Wait);
        }
        Ok(())
    }

    /// Begins the body, after the decision on the content.
    fn content_begins(
        &mut self,
        from: Side,
        header: &FrameHeader,
        content: ContentHeader,
        input: &[u8],
    ) -> Result<usize, Halt> {
        // Check the frame before any state changes, because it may be read again.
        header.whole(input)?;
        let due = self.channels.get_mut(&header.channel);
        let due = due.map(|state| state.contents.of_mut(from));
        let Some(due) = due else {
            return Err(unexpected());
        };
        let Content::Header(fate) = std::mem::take(due) else {
            // The channel is closed because of this content.
            return self.drop_frame(from, header, input);
        };
        let passes = matches!(fate, Fate::Passes);
        *due = Content::Body {
            left: content.body_size,
            fate,
        };
        if passes {
            self.pass(from, header, input)
        } else {
            self.drop_frame(from, header, input)
        }
    }

    /// Reads a body frame.
    pub(super) fn body(
        &mut self,
        from: Side,
        header: &FrameHeader,
        input: &[u8],
    ) -> Result<usize, Halt> {
        let due = self.channels.get(&header.channel);
        match due.map(|state| state.contents.of(from)) {
            Some(Content::Body { left, .. }) if u64::from(header.size) > *left => {
                let (size, left) = (header.size, *left);
                Err(fault(3, Fault::BodyTooLong { size, left }))
            }
            Some(Content::Body {
                fate: Fate::Passes, ..
            }) => self.pass(from, header, input),
            Some(Content::Body { .. }) => self.drop_frame(from, header, input),
            _ => Err(unexpected()),
        }
    }

    /// Called after the last byte of a frame.
    pub(super) fn frame_ended(&mut self, from: Side, header: &FrameHeader) -> Result<(), Halt> {
        let Some(state) = self.channels.get_mut(&header.channel) else {
            return Ok(());
        };
        let content = state.contents.of_mut(from);
        if let Content::Body { left, .. } = content {
            if header.frame_type == FrameType::Body {
                *left = left.saturating_sub(header.size.into());
            }
            if *left == 0 {
                let ended = std::mem::take(content);
                return self.content_ended(from, header.channel, ended);
            }
        }
        Ok(())
    }

    /// Called after the last byte of a content.
    fn content_ended(
        &mut self,
        from: Side,
        channel: Channel,
        content: Content,
    ) -> Result<(), Halt> {
        self.send_parked(from.other(), channel);
        let close_state = self.channels.get(&channel).map(|state| &state.close_state);
        let (to_client, to_broker) = match close_state {
            Some(CloseState::Open) => (true, true),
            // The client does not know about the refusal yet, and still waits for answers.
            Some(CloseState::Refused(_)) => (true, false),
            _ => (false, false),
        };
        if let Content::Body {
            fate: Fate::Dropped(replies),
            ..
        } = content
        {
            if to_client {
                self.send(Side::Client, channel, &replies.client);
            }
            if to_broker {
                self.settle(channel, &replies.settles);
            }
            if let (true, Some(dropped_get)) = (to_client, &replies.dropped_get) {
                self.repeat_get(channel, dropped_get);
            }
        }
        self.weigh(channel)
    }

    /// Judges a message: it is forwarded, or dropped with these replies.
    fn judge(&mut self, incoming: &IncomingContent<'_>, meter: &mut Meter) -> Result<Fate, Halt> {
        let IncomingContent {
            from,
            channel,
            method,
            size,
            ..
        } = *incoming;
        let Some(limits) = self.guard.limits() else {
            return Err(unexpected());
        };
        let direction = from.direction();
        let is_copied = matches!(method, ContentMethod::Publish(_))
            && limits.heeds_addresses(direction)
            && !limits.allow_anywhere(direction, size)
            && incoming.header.frame_len() <= self.guard.ceiling();
        let properties = if is_copied {
            incoming.properties()?
        } else {
            &[]
        };
        let consumers = self.channels.get(&channel).map(|state| &state.consumers);
        let verdict = method.judge(limits, consumers, properties, size, &mut self.address);
        let refusal = match Excess::of(verdict, size) {
            Some(excess) if excess.is_denied() => return self.refuse(incoming, &excess, meter),
            excess => excess.map(|it| it.report(from, self.action(incoming), Some(&self.address))),
        };
        meter.judged(direction, size, refusal, || {
            method.address(&mut self.address)
        });
        if let Some(state) = self.channels.get_mut(&channel) {
            if let (Side::Client, ChannelMode::Confirm(confirms)) = (from, &mut state.mode) {
                confirms.forward();
                self.streak.forwarded(&self.guard);
            }
            if self.answers_broker && matches!(method, ContentMethod::GetOk(_)) {
                state.consumers.get_answered();
            }
        }
        Ok(Fate::Passes)
    }
}

/// Parses a method that was kept.
fn held_method(version: Version, frame: &[u8]) -> Result<ContentMethod<'_>, Halt> {
    let Parsed::Value(header) = frame_header(frame)? else {
        return Err(unexpected());
    };
    match method(version, &header, frame)? {
        Method::BasicPublish(publish) => Ok(ContentMethod::Publish(publish)),
        Method::BasicDeliver(deliver) => Ok(ContentMethod::Deliver(deliver)),
        Method::BasicGetOk(get_ok) => Ok(ContentMethod::GetOk(get_ok)),
        _ => Err(unexpected()),
    }
}
