//! Finds out that the broker has ignored a begin, after its next begin was taken for the answer.
//!
//! RabbitMQ 4 ignores a begin while the channel's last session is still ending. The client gives that session up and
//! begins another one, and the broker's begin could answer either. It goes to the older one, as with any slow broker,
//! but stays *doubtful* until one of these frames settles it:
//!
//! | frame | the answer is meant for |
//! | --- | --- |
//! | the broker's end | the older session |
//! | an attach of the broker that the older session has not asked for | a later one |
//! | with RabbitMQ, a transfer or more than [`MAX_KEPT`] of other frames, if the older session began while its channel's last one was ending | a later one |
//!
//! The last row is for Proton, whose links have the same names in each session.

use parsers::Parsed;
use parsers::amqp10::{Begin, Channel, Descriptor, FrameHeader, Performative, performative};

use super::super::session::Session;
use super::super::store::SessionKey;
use super::Connection;
use crate::contract::{Recorder, Side};
use crate::quirks::amqp10_brokers::BrokerKind;

/// What the broker has sent in a session that the client had already ended.
#[derive(Debug)]
pub(in super::super) struct DoubtfulAnswer {
    begin: Begin,
    /// Its attaches, flows and detaches.
    frames: Vec<(FrameHeader, Box<[u8]>)>,
    /// Their bytes. At most [`MAX_KEPT`].
    len: usize,
}

impl DoubtfulAnswer {
    pub(in super::super) fn new(begin: Begin) -> Self {
        Self {
            begin,
            frames: Vec::new(),
            len: 0,
        }
    }
}

impl Connection {
    /// Whether the broker's begin on this channel may be meant for a later session.
    #[inline]
    pub(super) fn is_doubtful(&self, channel: Channel) -> bool {
        self.sides.client.abandoned.is_some() && self.doubtful_session(channel).is_some()
    }

    /// Whether RabbitMQ 4 would ignore a begin on this channel now. Its own channels have the client's numbers.
    pub(super) fn may_ignore_begin(&self, channel: Channel) -> bool {
        let last = self.session_of(Side::Broker, channel);
        let abandoned = self.sides.client.abandoned.as_ref();
        self.guard.broker() == BrokerKind::RabbitMq
            && (last.is_some_and(|at| self.sessions[at].is_ended(Side::Client))
                || abandoned.is_some_and(|it| it.has(channel)))
    }

    /// Looks at a frame of the broker on a doubtful channel, before its session gets it.
    #[cold]
    pub(super) fn check_answer(
        &mut self,
        body: &Performative<'_>,
        input: &[u8],
        recorder: &mut Recorder<'_>,
    ) {
        let header = body.header;
        match body.descriptor {
            Descriptor::Attach => {
                let Ok(attach) = body.attach() else { return };
                self.pass_answer_on(header.channel, |it| !it.awaits(&attach), recorder);
            }
            Descriptor::Flow | Descriptor::Detach => {}
            _ => return,
        }

        let frame = input.get(..header.frame_len());
        if self.keep(header, frame) {
            return;
        }
        // A session that the client has ended rarely gets so many frames.
        self.check_answer_by_use(header.channel, recorder);
        if let Some(at) = self.doubtful_session(header.channel) {
            self.sessions[at].doubtful_answer = None;
        }
    }

    /// Keeps a frame with the doubtful answer of its channel. Returns `false` if there is no such answer, or no room.
    fn keep(&mut self, header: FrameHeader, frame: Option<&[u8]>) -> bool {
        let at = self.doubtful_session(header.channel);
        match (
            at.and_then(|at| self.sessions[at].doubtful_answer.as_mut()),
            frame,
        ) {
            (Some(answer), Some(frame)) if answer.len + frame.len() <= MAX_KEPT => {
                answer.len += frame.len();
                answer.frames.push((header, frame.into()));
                true
            }
            _ => false,
        }
    }

    /// Records that a doubtful channel is in use, before its session gets the frame that shows it.
    #[cold]
    pub(super) fn check_answer_by_use(&mut self, channel: Channel, recorder: &mut Recorder<'_>) {
        self.pass_answer_on(channel, |it| it.may_be_ignored, recorder);
    }

    fn doubtful_session(&self, channel: Channel) -> Option<SessionKey> {
        let at = self.session_of(Side::Broker, channel)?;
        self.sessions[at].doubtful_answer.is_some().then_some(at)
    }

    /// Gives the answer on a channel of the broker to the next session that is not ignored.
    fn pass_answer_on(
        &mut self,
        channel: Channel,
        is_ignored: impl Fn(&Session) -> bool,
        recorder: &mut Recorder<'_>,
    ) {
        let mut first = None;
        while let Some(at) = self.doubtful_session(channel)
            && is_ignored(&self.sessions[at])
            && let Some(answer) = self.sessions[at].doubtful_answer.take()
            && let Some(theirs) = answer.begin.remote_channel
            && let Some(later) = self.take_unanswered(Side::Client, theirs)
        {
            self.end_session(Side::Broker, channel, recorder);
            self.join(Side::Broker, channel, later, &answer.begin);
            first.get_or_insert(answer);
        }

        if let (Some(answer), Some(at)) = (first, self.session_of(Side::Broker, channel)) {
            for (header, frame) in &answer.frames {
                self.read_again(at, header, frame, recorder);
            }
            if let Some(own) = &mut self.sessions[at].doubtful_answer {
                *own = answer;
            }
        }
    }

    /// Shows a session a frame of the broker that the client has already been sent.
    fn read_again(
        &mut self,
        at: SessionKey,
        header: &FrameHeader,
        frame: &[u8],
        recorder: &mut Recorder<'_>,
    ) {
        let Ok(Parsed::Value(body)) = performative(header, frame, frame.len()) else {
            return;
        };
        _ = self.with_session(at, |session, cx| match body.descriptor {
            Descriptor::Attach => session.attach(Side::Broker, &body, cx, recorder),
            Descriptor::Flow => session.flow(Side::Broker, &body, cx),
            _ => session.detach(Side::Broker, &body, cx, recorder),
        });
    }
}

/// Enough for the first answers to dozens of links.
const MAX_KEPT: usize = 8 << 10;
