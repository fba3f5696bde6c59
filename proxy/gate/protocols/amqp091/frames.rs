//! Reads the next frame of a side.

use parsers::Parsed;
use parsers::amqp091::{
    Channel, Fault, FrameHeader, FrameType, Malformed, Method, common_content, frame_header, method,
};

use super::Halt;
use super::connection::{Close, Connection, Layer, Partial};
use crate::contract::{Meter, Recorder, Side};
use crate::guard::observe_control;
use crate::walk::{FrameHandler, LastFrame, arrived};

impl Connection {
    /// A faster version of [`Connection::next_frame`] for complete messages in their most common form.
    #[inline]
    pub(super) fn common_frame(
        &mut self,
        from: Side,
        input: &[u8],
        recorder: &mut Recorder<'_>,
    ) -> Option<usize> {
        let peer = self.sides.of(from);
        let is_plain = peer.layer == Layer::Opened
            && peer.partial.is_none()
            && !self.close.has_ended()
            && self.is_accepted();
        let common = is_plain.then(|| common_content(input))??;
        self.common(from, &common, recorder)
            .then(|| common.total_len())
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
            if header.size > 0 {
                self.guard.check_unreadable(from)?;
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
                let method = method(self.version, header, frame)?;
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

        let passing = self.pass(from, header, input)?;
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
        });
        Ok(header.end_at())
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

    /// Reads the frame-end of a frame that has arrived in part.
    fn frame_end(&mut self, from: Side, input: &[u8], meter: &mut Meter) -> Result<usize, Halt> {
        let peer = self.sides.of_mut(from);
        let (Some(partial), Some(&next)) = (&peer.partial, input.first()) else {
            return Err(Halt::NeedMore(1));
        };
        let Partial {
            header,
            passes,
            completes,
        } = *partial;
        if let Err(fault) = header.check_end(next) {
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
        if passes { Ok(1) } else { Err(Halt::drop(1)) }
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

        let method = method(self.version, header, arrived(header.whole(input)?)?)?;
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
