//! Ends a connection: sends each side a close, and waits for the broker's answer.

use parsers::Parsed;
use parsers::amqp10::{Descriptor, Fault, Malformed, condition, frame_header, performative};

use super::super::active_links::ActiveLinks;
use super::super::link::Link;
use super::super::refuse::{close, normal_close};
use super::super::session::Session;
use super::super::store::LinkId;
use super::super::{Decision, FollowUp, Halt};
use super::{Close, Connection, Layer};
use crate::contract::{Ceiling, ConsumerStatus, Ending, Reason, ShutdownCommand, Side, Step};
use crate::guard::{Breach, StopScope, size_exceeded};
use crate::walk::{EndHandler, FrameHandler, Leftover, arrived};

impl EndHandler for Connection {
    type Fault = Malformed;

    fn malformed(&mut self, side: Side, fault: Malformed) {
        if self.tolerate(side, fault.to_string()) {
            return;
        }
        let text = format!("{fault}, sent by the {}", side.as_str());
        let condition = match fault.what {
            // The frame is sound, and one of its fields is not (AMQP 1.0 §2.8.15).
            Fault::MandatoryMissing
            | Fault::UnexpectedType
            | Fault::UnknownChoice
            | Fault::NotUtf8 => condition::DECODE_ERROR,
            _ => condition::FRAMING_ERROR,
        };
        self.end(
            Ending::by(side, Reason::Malformed),
            &close(condition, &text, &[]),
        );
    }

    fn close_for(&mut self, breach: Breach, ending: Ending) {
        match breach {
            Breach::ControlSize { size, limit } => {
                let text = size_exceeded("Frame", size, limit, "--max-control-size");
                self.end(ending, &close(condition::FRAMING_ERROR, &text, &[]));
            }
            Breach::Login(why) => {
                self.write_not_authorized(why);
                self.end(ending, &[]);
            }
            Breach::Unread => self.end(ending, &[]),
        }
    }

    /// After a close, Proton and rhea would never reconnect.
    fn deny_client(&mut self, _rule: &str, ending: Ending) {
        self.end(ending, &[]);
    }

    fn shut_down(&mut self, command: ShutdownCommand<'_>) {
        match command {
            ShutdownCommand::WatchForWorkers => {
                self.guard.job_supply.watch();
                self.mark_dynamic_links();
            }
            ShutdownCommand::PrepareStatus => {
                self.shared.active_links = ActiveLinks::begin(self.search_active_links());
            }
            ShutdownCommand::WithholdJobs => {
                self.guard.job_supply.withhold();
                self.stop_links(StopScope::Jobs);
            }
            ShutdownCommand::Drain => self.drain(),
            ShutdownCommand::ReturnJobs => self.return_jobs(),
            // No stop is deferred, because a single active consumer stays active without credit.
            ShutdownCommand::CancelIfShared(_) | ShutdownCommand::SkipJobs(_) => {}
        }
    }

    fn consumer_status(&self) -> ConsumerStatus {
        // Nothing is known about the jobs of an unread connection.
        let any_link = |holds| !self.guard.is_unread() && self.any_active_link(holds);
        ConsumerStatus {
            has_open_jobs: any_link(|session, _| session.has_open_jobs()),
            is_worker: self.guard.job_supply.is_withheld() || any_link(Session::has_worker),
            is_within_message: self.sides.client.stream.is_watched()
                || self.any_active_link(|_, link| link.is_within_message(Side::Client)),
            may_get_jobs: self.sides.broker.layer != Layer::Closed
                && any_link(Session::may_get_jobs),
            may_return_jobs: self.sides.broker.close != Close::Held
                || self.guard.job_supply.has_skipped_job()
                || any_link(Session::may_return_jobs),
            stops_in_silence: self.guard.broker.ignores_echo(),
            ..ConsumerStatus::default()
        }
    }

    fn client_left(&mut self) -> bool {
        // Nothing can follow a frame that was forwarded in part.
        if self.ending.is_none() && !self.is_opened(Side::Broker)
            || self.sides.client.stream.is_watched()
        {
            return false;
        }
        self.client_has_left = true;
        // The rest of an incomplete frame will not arrive.
        self.sides.client.stream.abandon_frame();
        self.sides.broker.close(&normal_close());
        self.awaits_close()
    }

    fn is_done_with_client(&self) -> bool {
        self.ending == Some(Ending::ours(Reason::Drain)) && !self.has_frames_for(Side::Client)
    }
}

impl Connection {
    fn drain(&mut self) {
        let is_open = self.ending.is_none()
            && !self.sides.broker.is_closed()
            && self.sides.broker.layer == Layer::Opened;
        if is_open && self.guard.job_supply.is_withheld() && self.stop_links(StopScope::All) {
            self.sides.broker.close = Close::Held;
        }
        self.end(Ending::ours(Reason::Drain), &[]);
    }

    fn return_jobs(&mut self) {
        if self.sides.broker.close == Close::Held {
            self.sides.broker.close = Close::Sent;
            self.sides.broker.stream.to_send.extend(normal_close());
        }
    }

    /// Whether something holds for a link that is not idle.
    fn any_active_link(&self, holds: fn(&Session, &Link) -> bool) -> bool {
        let holds_for = |id: LinkId| {
            let session = self.sessions.find(id.session);
            let link = session.and_then(|session| session.find_link(id.link));
            session
                .zip(link)
                .is_some_and(|(session, link)| holds(session, link))
        };
        match self.shared.active_links.listed() {
            Some(links) => links.iter().copied().any(holds_for),
            None => self.search_active_links().any(holds_for),
        }
    }

    fn search_active_links(&self) -> impl Iterator<Item = LinkId> {
        self.sessions.iter().flat_map(|(session, state)| {
            let links = state.active_links();
            links.map(move |link| LinkId { session, link })
        })
    }

    /// Finds the links that receive from a node that another link has created. Later links are marked at their attach.
    fn mark_dynamic_links(&mut self) {
        let nodes = &mut self.shared.dynamic_nodes;
        for session in self.sessions.values() {
            session.list_dynamic(nodes);
        }
        for session in self.sessions.values_mut() {
            session.mark_dynamic(nodes);
        }
    }

    /// Takes the broker's credit back, and returns whether that was possible. If not, only the close can stop it.
    fn stop_links(&mut self, scope: StopScope) -> bool {
        if self.guard.is_unread() {
            return false;
        }
        let mut are_stopped = true;
        for key in Vec::from_iter(self.sessions.iter().map(|(key, _)| key)) {
            are_stopped &= self.with_session(key, |session, cx| session.stop(scope, cx));
        }
        are_stopped
    }

    /// Ends the connection. The first call decides how. Each side is sent one close; the client gets
    /// this one, or none if it is empty.
    pub(super) fn end(&mut self, ending: Ending, close: &[u8]) {
        if self.ending.is_some() {
            return;
        }
        // Before the open no close is possible, and the connection just ends.
        if self.is_opened(Side::Client) {
            self.sides.client.close(close);
        }
        if self.is_opened(Side::Broker) {
            self.sides.broker.close(&normal_close());
        }
        self.ending = Some(ending);
    }

    /// Ends the connection within a frame of the client, so that the broker never gets the rest of that frame.
    pub(super) fn close_within_frame(&mut self, close: &[u8]) {
        let decision = self.sides.client.stream.decision.as_mut();
        let decision = decision.expect("the frame has a decision");
        let second_half = match &decision.then {
            Some(FollowUp::SecondHalf(_, second)) => second.forward,
            _ => 0,
        };
        **decision = Decision {
            drop: decision.forward + second_half,
            ..Decision::default()
        };

        self.sides.broker.close = Close::Impossible;
        self.sides.broker.stream.to_send.clear();
        self.end(Ending::by(Side::Client, Reason::Oversize), close);
    }

    /// Sends a waiting close if there is nothing left to wait for.
    pub(super) fn close_if_settled(&mut self) {
        if let Some(close) = &self.shared.pending_close
            && let Some(from) = close.answered_sender()
            && self.shared.transactions.is_empty()
            && self.sessions.values().all(|it| it.is_settled(from))
        {
            self.close_now();
        }
    }

    /// Sends a waiting close.
    pub(super) fn close_now(&mut self) {
        if let Some(pending) = self.shared.pending_close.take() {
            let (ending, close) = pending.into_ending();
            self.end(ending, &close);
        }
    }

    /// Whether the broker has to answer a close. If the stream ends earlier, RabbitMQ drops messages
    /// that it has not processed.
    pub(super) fn awaits_close(&self) -> bool {
        let broker = &self.sides.broker;
        let is_readable = self.ending != Some(Ending::by(Side::Broker, Reason::Malformed));
        let has_close = matches!(broker.close, Close::Held | Close::Sent);
        has_close && is_readable && matches!(broker.layer, Layer::Open | Layer::Opened)
    }

    /// The next step while the connection ends: everything is dropped until the broker has answered the
    /// close.
    pub(super) fn awaited_close(&mut self, from: Side, ending: Ending, input: &[u8]) -> Step {
        if !self.awaits_close() {
            return Step::End(ending);
        }
        if from == Side::Client {
            return match input.len() {
                0 => Step::Wait,
                len => Step::Withhold(len as u64),
            };
        }

        let ceiling = self.guard.max_control_size();
        let header = match frame_header(input) {
            Ok(Parsed::Value(header)) => header,
            Ok(Parsed::NeedMore(bytes)) => return Step::More(bytes),
            Err(_) => {
                // The answer cannot be found in malformed bytes.
                self.sides.broker.layer = Layer::Closed;
                self.return_jobs();
                return Step::End(ending);
            }
        };

        if !header.is_empty() {
            match performative(&header, input, ceiling) {
                Ok(Parsed::Value(body)) if body.descriptor == Descriptor::Close => {
                    self.sides.broker.layer = Layer::Closed;
                    self.return_jobs();
                }
                Ok(Parsed::Value(body)) if body.descriptor == Descriptor::Flow => {
                    if let (Some(at), Ok(flow)) =
                        (self.session_of(from, header.channel), body.flow())
                    {
                        self.sessions[at].track_stop(&flow);
                    }
                }
                Ok(Parsed::Value(body)) if body.descriptor == Descriptor::Transfer => {
                    self.guard.job_supply.job_skipped();
                }
                Ok(Parsed::NeedMore(bytes)) => return Step::More(bytes),
                Ok(Parsed::Value(_)) | Err(_) => {}
            }
        }

        Step::Withhold(header.frame_len() as u64)
    }

    /// See [`FrameHandler::leftover`].
    pub(super) fn leftover_frame(&mut self, from: Side, input: &[u8]) -> Result<Leftover, Halt> {
        let header = arrived(frame_header(input)?)?;
        let len = header.frame_len() as u64;
        if header.is_empty() {
            return Ok(Leftover::harmless(len));
        }
        let body = arrived(performative(&header, input, self.guard.max_control_size())?)?;
        if body.descriptor != Descriptor::Transfer {
            return Ok(Leftover::harmless(len));
        }

        let transfer = body.transfer()?;
        self.record_delivery_kind(from, &transfer);
        let session = self.session_of(from, header.channel);
        if session.is_some_and(|at| self.sessions[at].continues_refusal(from, &transfer)) {
            return Ok(Leftover::harmless(len));
        }

        // A message that continues in further frames may have any size.
        let size = if transfer.more { u64::MAX } else { len };
        Ok(Leftover::lost_message(len, size))
    }

    /// Whether a side has been sent an open, so that it can be sent a close.
    pub(super) fn is_opened(&self, side: Side) -> bool {
        let layer = self.sides.of(side.other()).layer;
        matches!(layer, Layer::Opened | Layer::Closed)
    }

    /// Ends a connection that exceeds the number of things that sizegate keeps track of.
    pub(super) fn too_many(&mut self, ceiling: Ceiling) -> Halt {
        if let Some(ending) = self.exceed(ceiling) {
            let close = close(condition::RESOURCE_LIMIT_EXCEEDED, &ceiling.text(), &[]);
            self.end(ending, &close);
        }
        Halt::Over
    }
}
