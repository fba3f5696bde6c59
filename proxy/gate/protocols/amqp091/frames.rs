//! Reads the next frame of a side.

use parsers::Parsed;
use parsers::amqp091::{
    Channel, Fault, FrameFields, FrameHeader, FrameType, Malformed, Method, check_fields,
    common_content, frame_header, method,
};

use super::Halt;
use super::connection::{Close, Connection, Layer, Partial};
use super::incoming::ContentMethod;
use crate::contract::{Meter, Recorder, Side};
use crate::guard::observe_control;
use crate::walk::{FrameHandler, LastFrame, arrived};

impl Connection {
    /// A faster version of [`Connection::next_frame`] for a run of complete messages in their most common form. Returns
    /// its length.
    #[inline]
    pub(super) fn fast_path(
        &mut self,
        from: Side,
        input: &[u8],
        recorder: &mut Recorder<'_>,
    ) -> usize {
        let peer = self.sides.of(from);
        let is_plain = peer.layer == Layer::Opened
            && peer.partial.is_none()
            && !self.close.has_ended()
            && self.is_accepted();
        if !is_plain {
            return 0;
        }

        let mut rest = input;
        while let Some(common) = common_content(rest)
            && self.common(from, &common, recorder)
        {
            rest = rest.get(common.total_len()..).unwrap_or_default();
        }
        input.len() - rest.len()
    }

    /// Reads the first frame of `input`. Returns its length if it is forwarded unchanged.
    pub(super) fn next_frame(
        &mut self,
        from: Side,
        input: &[u8],
        recorder: &mut Recorder<'_>,
    ) -> Result<usize, Halt> {
        if self.sides.of(from).partial.is_some() {
            return self.frame_end(from, input, recorder);
        }
        if self.is_ending_for(from) {
            return self.last_frame(from, input);
        }

        match (self.sides.of(from).layer, from) {
            (Layer::Header, Side::Client) => return self.protocol_header(input, recorder),
            // This letter is not a frame type.
            (Layer::Header, Side::Broker) if input.first() == Some(&b'A') => {
                return self.other_protocol_header(input);
            }
            (Layer::Closing | Layer::Closed, Side::Client) | (Layer::Closed, Side::Broker)
                if self.guard.only_observes() && !input.is_empty() =>
            {
                return Ok(input.len());
            }
            (Layer::Closed, _) if !input.is_empty() => return Err(Halt::drop(input.len())),
            _ => {}
        }

        let header = arrived(frame_header(input)?)?;
        self.guard.admit(from, header.frame_len())?;
        let passing = self.frame(from, &header, input, recorder)?;
        self.guard.admitted(from, header.frame_len(), recorder);
        Ok(passing)
    }

    /// Drops a frame after the connection has ended, and looks for the expected answers.
    fn last_frame(&mut self, from: Side, input: &[u8]) -> Result<usize, Halt> {
        // The frames before this one get a step of their own, because they are no loss.
        if !self.sides.of(from).stream.follows_leftovers() {
            return Err(Halt::NeedMore(1));
        }
        if !self.sides.of(from).owes_close_ok {
            return Err(match input.len() {
                0 => Halt::NeedMore(1),
                len => Halt::drop(len),
            });
        }

        let header = arrived(frame_header(input)?)?;
        let may_matter = header.channel == Channel(0) || matches!(self.close, Close::Held(_));
        let is_long = header.frame_len() > self.guard.max_control_size();
        if header.frame_type == FrameType::Method && may_matter && !is_long {
            let frame = arrived(header.whole(input)?)?;
            match (header.channel, method(self.version, &header, frame)) {
                (Channel(0), Ok(Method::ConnectionCloseOk)) => {
                    self.sides.of_mut(from).owes_close_ok = false;
                }
                (channel, Ok(method)) => self.track_stop(channel, &method),
                (_, Err(_)) => {}
            }
        }

        self.drop_frame(from, &header, input)
    }

    fn frame(
        &mut self,
        from: Side,
        header: &FrameHeader,
        input: &[u8],
        recorder: &mut Recorder<'_>,
    ) -> Result<usize, Halt> {
        if header.frame_type == FrameType::Heartbeat {
            if header.size > 0 && from == Side::Client {
                self.guard.check_unreadable(from)?;
                return Err(fault(FrameHeader::LEN, Fault::TrailingOctets));
            }
            // A heartbeat before open-ok is fatal to amqplib and aio-pika.
            if self.was_held && from == Side::Broker && !self.is_accepted() {
                return self.drop_frame(from, header, input);
            }
            return self.pass(from, header, input);
        }

        let is_closing = from == Side::Client && self.sides.client.layer == Layer::Closing;
        let channel = self.channels.get(header.channel);
        if is_closing || channel.is_some_and(|channel| channel.discards(from)) {
            return self.discard(from, header, input, recorder);
        }

        match header.frame_type {
            FrameType::Method => {
                if header.frame_len() > self.guard.max_control_size() {
                    return self.long_method(from, header, input, recorder);
                }
                let frame = arrived(header.whole(input)?)?;
                let method = self.read_method(from, header, frame)?;
                if header.channel == Channel(0) {
                    if from == Side::Broker {
                        self.note_broker_method(&method, frame);
                    }
                    self.connection_method(from, &method)?;
                    if self.is_half_closed() && matches!(method, Method::ConnectionCloseOk) {
                        self.end_half_close();
                        // The client expects no answer to sizegate's close.
                        if self.sides.client.layer < Layer::Closing {
                            return Err(Halt::drop(frame.len()));
                        }
                    }
                    Ok(frame.len())
                } else {
                    self.channel_method(from, header, &method, input, recorder)
                }
            }
            _ if header.channel == Channel(0) => Err(fault(1, Fault::ChannelZero)),
            FrameType::Header => self.content_header(from, header, input, recorder),
            _ => self.body(from, header, input, recorder),
        }
    }

    /// Reads a complete method. A client's arguments have to end where their frame does.
    #[inline]
    fn read_method<'a>(
        &self,
        from: Side,
        header: &FrameHeader,
        frame: &'a [u8],
    ) -> Result<Method<'a>, Halt> {
        let method = method(self.version, header, frame)?;
        // The parser has read these to their end.
        let is_checked =
            matches!(method, Method::BasicAck(_)) || ContentMethod::of(&method).is_some();
        if from == Side::Client && !is_checked {
            check_fields(self.version, header, frame)?;
        }
        Ok(method)
    }

    /// Forwards a method that is too long to be read. Methods with a content are never that long.
    #[cold]
    fn long_method(
        &mut self,
        from: Side,
        header: &FrameHeader,
        input: &[u8],
        recorder: &mut Recorder<'_>,
    ) -> Result<usize, Halt> {
        if from == Side::Broker {
            return self.pass(from, header, input);
        }

        let len = header.frame_len();
        let ceiling = self.guard.max_control_size();
        let streamed = self.guard.streamed_ceiling(len);
        let limit = match input.get(FrameHeader::LEN..FrameHeader::LEN + 4) {
            _ if streamed == ceiling => ceiling,
            // The classes exchange and queue, and connection.update-secret: their arguments never matter here.
            Some([0, 40 | 50, _, _] | [0, 10, 0, 70]) => streamed,
            Some(_) => ceiling,
            None => return Err(Halt::NeedMore(FrameHeader::LEN + 4)),
        };
        self.guard.check_control(from, len, limit)?;

        let passing = match len <= limit {
            true => self.pass_long(header, input, None)?,
            // Nothing is enforced.
            false => self.pass(from, header, input)?,
        };
        observe_control(from, len, limit, recorder);
        if let Some(state) = self.channels.get_mut(header.channel) {
            state.consumers.request();
        }

        // The rest of the handshake cannot be followed without this method.
        if self.sides.client.layer < Layer::Opened && self.forward_unread() {
            return Err(Halt::Over);
        }
        Ok(passing)
    }

    /// Forwards a frame, without waiting for its last bytes.
    pub(super) fn pass(
        &mut self,
        from: Side,
        header: &FrameHeader,
        input: &[u8],
    ) -> Result<usize, Halt> {
        debug_assert!(
            self.sides.of(from).partial.is_none(),
            "a frame begins after the one before"
        );
        if let Parsed::Value(frame) = header.whole(input)? {
            self.frame_ended(from, header)?;
            return Ok(frame.len());
        }
        self.sides.of_mut(from).partial = Some(Partial {
            header: *header,
            passes: true,
            completes: None,
            unchecked: None,
        });
        Ok(header.end_at())
    }

    /// Forwards a long method or content header of the client up to the end of its long string or table, without
    /// waiting for that text. `completes` is the size of the allowed message whose last frame it is.
    #[cold]
    pub(super) fn pass_long(
        &mut self,
        header: &FrameHeader,
        input: &[u8],
        completes: Option<u64>,
    ) -> Result<usize, Halt> {
        let fields = self.check_long_head(header, input)?;
        self.sides.client.partial = Some(Partial {
            header: *header,
            passes: true,
            completes,
            unchecked: Some(Box::new(fields)),
        });
        Ok(fields.checked())
    }

    /// Checks the fields that [`Connection::pass_long`] forwards, and returns the others.
    #[cold]
    pub(super) fn check_long_head(
        &self,
        header: &FrameHeader,
        input: &[u8],
    ) -> Result<FrameFields, Halt> {
        let fields = arrived(FrameFields::new(self.version, header, input)?)?;
        match fields.check_next(input.get(fields.checked()..).unwrap_or_default())? {
            Parsed::Value(rest) => Ok(rest),
            Parsed::NeedMore(bytes) => Err(Halt::NeedMore(fields.checked() + bytes)),
        }
    }

    /// Forwards a frame of a content. `completes` is the size of the allowed message whose last frame it is.
    pub(super) fn pass_content(
        &mut self,
        from: Side,
        header: &FrameHeader,
        input: &[u8],
        completes: Option<u64>,
        meter: &mut Meter,
    ) -> Result<usize, Halt> {
        let len = self.pass(from, header, input)?;
        match &mut self.sides.of_mut(from).partial {
            Some(partial) => partial.completes = completes,
            None => self.count_completed(from, completes, meter),
        }
        Ok(len)
    }

    /// Counts the message whose last frame-end is forwarded, if there is one.
    fn count_completed(&mut self, from: Side, completes: Option<u64>, meter: &mut Meter) {
        if let Some(size) = completes {
            let unfinished = &mut self.sides.of_mut(from).stream.unfinished;
            unfinished.end(from.direction(), size, LastFrame::Whole, meter);
        }
    }

    /// Drops a frame as it arrives.
    pub(super) fn drop_frame(
        &mut self,
        from: Side,
        header: &FrameHeader,
        input: &[u8],
    ) -> Result<usize, Halt> {
        let len = self.pass(from, header, input)?;
        if let Some(partial) = &mut self.sides.of_mut(from).partial {
            partial.passes = false;
        }
        Err(Halt::drop(len))
    }

    /// Reads the frame-end of a frame that has arrived in part, and the unchecked fields before it.
    fn frame_end(&mut self, from: Side, input: &[u8], meter: &mut Meter) -> Result<usize, Halt> {
        let peer = self.sides.of_mut(from);
        let partial = peer.partial.as_ref().expect("a frame has arrived in part");
        let len = partial.undecided();
        let Some([fields @ .., last]) = input.get(..len) else {
            return Err(Halt::NeedMore(len));
        };
        let Partial {
            header,
            passes,
            completes,
            ref unchecked,
        } = *partial;
        let checked = unchecked.as_ref().map_or(Ok(()), |it| it.check_all(fields));
        if let Err(fault) = checked.and(header.check_end(*last)) {
            let other = self.sides.of_mut(from.other());
            other.is_cut |= passes;
            if passes {
                other.stream.to_send.clear();
            }
            return Err(fault.into());
        }
        peer.partial = None;
        self.frame_ended(from, &header)?;
        self.count_completed(from, completes, meter);
        if passes {
            Ok(len)
        } else {
            Err(Halt::drop(len))
        }
    }

    /// Drops a frame after its channel or the connection was closed, unless it belongs to the closing.
    fn discard(
        &mut self,
        from: Side,
        header: &FrameHeader,
        input: &[u8],
        recorder: &mut Recorder<'_>,
    ) -> Result<usize, Halt> {
        let len = header.frame_len();
        if (from, header.frame_type) == (Side::Client, FrameType::Header) {
            self.discard_held_publish(header.channel, recorder)?;
        }
        if header.frame_type != FrameType::Method || len > self.guard.max_control_size() {
            return self.drop_frame(from, header, input);
        }

        let method = self.read_method(from, header, arrived(header.whole(input)?)?)?;
        match (header.channel, from, &method) {
            (Channel(0), _, Method::ConnectionCloseOk) => {
                self.sides.of_mut(from).layer = Layer::Closed
            }
            (channel, Side::Client, Method::BasicPublish(publish)) => {
                self.record_dropped(channel, publish, recorder);
                return Err(Halt::drop(len));
            }
            (channel, Side::Client, _) if self.discarded_method(channel, &method)? => {}
            _ => return Err(Halt::drop(len)),
        }

        Ok(len)
    }
}

/// A frame that is not allowed.
pub(super) fn fault(at: usize, what: Fault) -> Halt {
    Halt::Malformed(Malformed { at, what })
}
