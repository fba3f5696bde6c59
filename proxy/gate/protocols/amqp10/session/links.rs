//! Attach and detach. Limits are advertised in attach.

use parsers::amqp10::{Attach, Fault, Handle, Malformed, Performative, Role, Terminus, encode};

use super::super::connection::Context;
use super::super::link::{Link, attach_hash, name_hash};
use super::super::refuse::{Cause, OwnFrame};
use super::super::rewrite::patched;
use super::super::room::LinkShare;
use super::super::store::LinkKey;
use super::super::{Halt, unexpected};
use super::unanswered::Answered;
use super::{RetiredLink, Session};
use crate::contract::{Recorder, Side};

impl Session {
    /// An attach (AMQP 1.0 §2.7.3).
    pub(in super::super) fn attach(
        &mut self,
        from: Side,
        body: &Performative<'_>,
        cx: &mut Context<'_>,
        recorder: &mut Recorder<'_>,
    ) -> Result<usize, Halt> {
        let attach = body.attach()?;
        let len = body.header.frame_len();
        let handle = attach.handle;
        if self.key(from, handle).is_some() {
            return Err(unexpected(&body.header));
        }

        if from == Side::Client && self.would_capture(&attach, cx) {
            return Err(Halt::Malformed(Malformed {
                at: body.header.body_at(),
                what: Fault::ReusedLinkName,
            }));
        }

        let key = self.link_for(from, &attach, cx, recorder)?;
        self.retired.of_mut(from).remove(&handle);
        self.handles.of_mut(from).insert(handle, key);
        let link = &mut self.links[key];
        let is_inherited = from == Side::Broker && self.unanswered.contains(link.request());
        match is_inherited {
            true => link.inherit(&attach, cx.guard.limits()),
            false => link.attach(from, &attach, cx.guard.limits()),
        }
        if !is_inherited {
            link.set_number(0);
            self.track_name(key, cx);
        }

        let link = &mut self.links[key];
        if link.awaits_attach() {
            // rhea attaches a link again when the answer to its closed one arrives, takes the next answer for a request,
            // and answers that without a target. Directly, its late transfer has ended the session by then.
            let has_no_target = attach.role == Role::Sender && attach.target == Terminus::Null;
            if from == Side::Client
                && has_no_target
                && self.has_dropped_late
                && cx.shared.closed_senders.has_name_of(link)
            {
                link.close_for(Cause::too_late());
                return Err(Halt::drop(len));
            }
            link.set_number(self.unanswered.add(link.answer_hash(), key));
        }
        if cx.guard.job_supply.is_watched() {
            cx.shared.dynamic_nodes.learn(link);
            cx.shared.dynamic_nodes.mark(link);
        }
        if link.is_active() {
            cx.mark_active(key);
        }
        if let Some(cause) = link.closed_for().cloned() {
            // sizegate detached the link before this side answered the attach.
            self.send(from.other(), OwnFrame::Detach(handle, cause), cx);
            return Ok(len);
        }

        let mode = link
            .shown_mode(from, &attach)
            .filter(|_| cx.shared.unsettles);
        let mut size = None;
        if from == Side::Broker && attach.role == Role::Receiver {
            let limits = cx.guard.advertised_limits();
            size = limits.and_then(|limits| link.advertised_size(limits));
            cx.shared.advertised = link.max_message_size().or(cx.shared.advertised);
        }

        let encoded_size = size.map(encode::ulong);
        let mode = mode.map(|mode| encode::ubyte(mode as u8));
        let changes = [
            (Attach::SND_SETTLE_MODE, mode.as_deref()),
            (Attach::MAX_MESSAGE_SIZE, encoded_size.as_deref()),
        ];
        if size.is_none() && mode.is_none() {
            return Ok(len);
        }

        let payload_len = body.payload_len();
        let ceiling = cx.frame_ceiling(from.other());
        match patched(body, payload_len, changes).filter(|head| head.len() + payload_len <= ceiling)
        {
            Some(head) => {
                cx.shared.advertised = size.or(cx.shared.advertised);
                Err(Halt::replace(body.payload_at, head, payload_len))
            }
            None => Ok(len),
        }
    }

    /// Whether the client already sends on a link with the name of this attach.
    pub(in super::super) fn has_namesake(&self, attach: &Attach<'_>) -> bool {
        (self.namesakes.as_ref()).is_some_and(|it| it.has(name_hash(Side::Client, attach.name)))
    }

    /// See [`Namesakes::would_capture`](super::namesakes::Namesakes::would_capture).
    fn would_capture(&self, attach: &Attach<'_>, cx: &Context<'_>) -> bool {
        cx.guard.broker.may_be_proton_j()
            && (self.namesakes.as_ref())
                .is_some_and(|it| it.would_capture(attach, &self.links, cx.guard))
    }

    /// Records the name of a link after its first attach, or after the answer to that.
    fn track_name(&mut self, key: LinkKey, cx: &Context<'_>) {
        let link = &self.links[key];
        match cx.guard.limits() {
            _ if !cx.guard.broker.may_be_proton_j() => self.namesakes = None,
            Some(limits) if link.awaits_attach() => {
                let namesakes = self.namesakes.get_or_insert_default();
                namesakes.add(key, &self.links, limits);
            }
            _ => {
                if let Some(namesakes) = &mut self.namesakes {
                    namesakes.answered(key, link);
                }
            }
        }
    }

    /// The link that an attach answers, or else a new one.
    fn link_for(
        &mut self,
        from: Side,
        attach: &Attach<'_>,
        cx: &mut Context<'_>,
        recorder: &mut Recorder<'_>,
    ) -> Result<LinkKey, Halt> {
        let link = match self.unanswered.answer(attach_hash(from, attach)) {
            // Two names can have the same hash.
            Some(Answered::Link(key)) if self.links[key].is_answered_by(from, attach) => {
                // An earlier answer was inherited, and its link is not detached yet.
                if let Some(inherited) = self.links[key].handle(from) {
                    self.handles.of_mut(from).remove(&inherited);
                }
                return Ok(key);
            }
            Some(Answered::GivenUp) => Link::given_up(attach),
            Some(Answered::Link(_)) | None => Link::new(from, attach),
        };

        let share = LinkShare {
            has_tables: self.links.capacity() == 0,
            capacity: self.links.next_growth(),
            ..link.share()
        };
        let growth = cx.shared.room.add_links(share, recorder);
        growth.map_err(|ceiling| cx.too_many(ceiling))?;
        let key = self.links.insert(link);
        Ok(key.expect("a session has no more links than its connection"))
    }

    /// The link with this handle of the broker, if the client sends on it and sizegate has not detached it.
    pub(in super::super) fn link_to_broker(&self, handle: Handle) -> Option<&Link> {
        let link = &self.links[self.key(Side::Broker, handle)?];
        (link.sender() == Side::Client && link.closed_for().is_none()).then_some(link)
    }

    /// A detach (AMQP 1.0 §2.7.7).
    pub(in super::super) fn detach(
        &mut self,
        from: Side,
        body: &Performative<'_>,
        cx: &mut Context<'_>,
        recorder: &mut Recorder<'_>,
    ) -> Result<usize, Halt> {
        let detach = body.detach()?;
        let len = body.header.frame_len();
        let Some(key) = self.key(from, detach.handle) else {
            return Ok(len);
        };
        let link = &mut self.links[key];
        if link.sender() == from && cx.waits_for_outcomes(from, link.awaited_outcomes()) {
            return Err(Halt::Wait);
        }

        self.handles.of_mut(from).remove(&detach.handle);
        self.jobs.finish_all_of(key);
        if from == Side::Client {
            if link.sender() == from {
                let closed = &mut cx.shared.closed_senders;
                closed.add(body.header.channel, detach.handle, link);
            }
            self.unanswered
                .give_up(link.request(), cx.shared.room.sessions());
        }

        let unfinished = link.detach(from, &detach).map(|delivery| delivery.id());
        let sender = link.sender();
        let cause = link.closed_for().cloned();
        let address = cause.as_ref().and(link.address()).map(Box::from);
        if link.is_gone() {
            let link = self.links.remove(key);
            cx.shared.room.remove_links(link.share());
            self.unanswered.remove(link.request());
            let deliveries = self.deliveries.of_mut(sender);
            deliveries.lose(key, &link, recorder);
            match &mut deliveries.translator {
                Some(translator) if link.is_closed() => translator.forget_link(key),
                Some(translator) => translator.suspend_link(key),
                None => {}
            }
            if let Some(namesakes) = &mut self.namesakes {
                let removed = namesakes.remove(key, &link, cx.guard);
                removed.map_err(|ceiling| cx.too_many(ceiling))?;
            }
        }

        let Some(cause) = cause else {
            return Ok(len);
        };
        if sender == from {
            let retired = self.retired.of_mut(from);
            if retired.len() >= MAX_RETIRED {
                retired.pop_first();
            }
            let link = RetiredLink {
                cause,
                unfinished,
                address,
            };
            retired.insert(detach.handle, link);
        }

        // This side answers sizegate's detach, so the other side is not sent it.
        Err(Halt::drop(len))
    }
}

/// The most handles for which a session remembers that sizegate has detached their links.
const MAX_RETIRED: usize = 4_096;
