//! Ends a connection: sends the closes, and waits for the answers.

use parsers::amqp091::Malformed;

use super::channel::{ChannelMode, Consumers};
use super::channels::Channels;
use super::connection::{Close, Connection, Layer, PendingClose};
use super::stopping::HeldClose;
use super::texts::{ACCESS_REFUSED, CONNECTION_FORCED, CloseReason, FRAME_ERROR, REPLY_SUCCESS};
use crate::contract::{
    ConsumedQueues, ConsumerStatus, Ending, PerSide, Reason, SIDES, ShutdownCommand, Side,
};
use crate::guard::Breach;
use crate::text::cut;
use crate::timer::Timer;
use crate::walk::{EndHandler, FrameHandler};

impl EndHandler for Connection {
    type Fault = Malformed;

    fn malformed(&mut self, side: Side, fault: Malformed) {
        self.sides.of_mut(side).partial = None;
        if self.close.has_ended() {
            // The answer cannot be found in malformed bytes.
            self.sides.of_mut(side).owes_close_ok = false;
            self.return_jobs();
            return;
        }
        if !self.tolerate(side, fault.to_string()) {
            let text = format!("{fault}, sent by the {}", side.as_str());
            let why = CloseReason::fault(side, fault.what.reply_code(), text);
            self.end(Ending::by(side, Reason::Malformed), &why);
        }
    }

    fn close_for(&mut self, breach: Breach, ending: Ending) {
        let side = Side::Client;
        let fault = |code, text| CloseReason::fault(side, code, text);
        match breach {
            _ if self.close.has_ended() => self.end_half_close(),
            Breach::ControlSize { size, limit } => {
                let text = format!(
                    "FRAME_ERROR - frame size {size} is larger than configured max size {limit}, set by \
                     --max-control-size"
                );
                self.end_for_oversize(side, fault(FRAME_ERROR, text));
            }
            Breach::Login(why) => {
                // RabbitMQ also answers a refused login with a close, although the connection is not open.
                let why = fault(ACCESS_REFUSED, format!("ACCESS_REFUSED - {}", why.text()));
                if let Some(to_send) = self.sides.client.outgoing() {
                    why.write(side, self.version, to_send);
                }
                self.sides.client.is_closed = true;
                self.set_ending(ending);
            }
            Breach::Unread => self.set_ending(ending),
        }
    }

    /// After a silent close, a Celery worker exits. After this code, it logs the text and tries again.
    fn deny_client(&mut self, rule: &str, ending: Ending) {
        let rule = cut(rule, 128);
        let text =
            format!("CONNECTION_FORCED - no further connection is allowed now, set by {rule}");
        self.end(ending, &CloseReason::new(CONNECTION_FORCED, text));
    }

    fn shut_down(&mut self, command: ShutdownCommand<'_>) {
        match command {
            ShutdownCommand::WatchForWorkers => {
                self.guard.job_supply.watch();
                self.change_consumers(Consumers::defer_cancels);
            }
            ShutdownCommand::PrepareStatus => {}
            ShutdownCommand::CancelIfShared(is_shared) => {
                for channel in self.change_consumers(|it| it.allow_cancels(is_shared)) {
                    self.resume_stop(channel);
                }
            }
            ShutdownCommand::SkipJobs(scope) => self.skip_jobs(scope),
            ShutdownCommand::WithholdJobs => self.withhold_jobs(),
            ShutdownCommand::Drain => {
                self.leave(Ending::ours(Reason::Drain), "sizegate is shutting down")
            }
            ShutdownCommand::ReturnJobs => self.return_jobs(),
        }
    }

    fn consumer_status(&self) -> ConsumerStatus {
        let states = || self.channels.states();
        let is_jobless = matches!(&self.close, Close::Held(held) if !held.has_jobs());
        ConsumerStatus {
            has_open_jobs: !self.guard.is_unread() && states().any(|state| state.has_open_jobs()),
            is_worker: self.is_worker(),
            may_share_queue: states().any(|state| state.queues.may_be_shared()),
            is_within_message: states().any(|state| state.contents.client.may_arrive()),
            may_get_jobs: self.may_get_jobs(),
            may_return_jobs: self.guard.job_supply.has_skipped_job() || !is_jobless,
            ..ConsumerStatus::default()
        }
    }

    fn consumed_queues(&self) -> ConsumedQueues {
        let mut queues = ConsumedQueues::default();
        for state in self.channels.states() {
            state.consumers.list_queues(&mut queues);
        }
        queues
    }

    fn client_left(&mut self) -> bool {
        // Without a close to wait for, the end of the stream is passed on, and the broker may still answer.
        let awaits_open = !self.is_accepted() && !self.sides.broker.is_closed;
        if self.is_within_frame(Side::Client) || awaits_open || self.guard.is_unread() {
            return false;
        }
        self.sides.client.stream.abandon_frame();
        self.release_closes();
        let ending = Ending::by(Side::Client, Reason::Closed);
        self.leave(ending, "The client has left");
        self.sides.broker.owes_close_ok
    }

    fn awaits_confirms(&self) -> bool {
        self.had_confirms
    }

    fn is_done_with_client(&self) -> bool {
        self.close.ending() == Some(Ending::ours(Reason::Drain))
            && !self.is_within_frame(Side::Client)
            && !self.is_within_frame(Side::Broker)
            && !self.has_frames_for(Side::Client)
    }
}

impl Connection {
    /// Ends the connection because of a side's message or frame over its limit. If that side is the client, the end
    /// waits until the broker has accepted it, and has confirmed its publishes.
    pub(super) fn end_for_oversize(&mut self, side: Side, why: CloseReason) {
        if side == Side::Client && self.is_client_open() && self.awaits_broker() {
            if let Close::Open = self.close {
                let timer = Timer::default();
                self.close = Close::Pending(Box::new(PendingClose { why, timer }));
            }
        } else {
            self.end(Ending::by(side, Reason::Oversize), &why);
        }
    }

    fn awaits_broker(&self) -> bool {
        !self.is_accepted() || self.channels.states().any(|state| state.has_unconfirmed())
    }

    /// Ends the connection if its pending close has nothing left to wait for.
    pub(super) fn close_if_confirmed(&mut self) {
        if matches!(self.close, Close::Pending(_)) && !self.awaits_broker() {
            self.close_now();
        }
    }

    pub(super) fn close_now(&mut self) {
        if let Close::Pending(close) = &self.close {
            let why = close.why.clone();
            self.end(Ending::by(Side::Client, Reason::Oversize), &why);
        }
    }

    /// Ends the connection. The first call decides how. Each side is sent one close.
    ///
    /// Before connection.open no close is possible, and the connection just ends (AMQP 0-9-1 §2.2.4).
    /// Later, the close may be sent between the frames of a content, because it is on another channel
    /// (§4.2.6).
    pub(super) fn end(&mut self, ending: Ending, why: &CloseReason) {
        if self.close.has_ended() {
            self.end_half_close();
            return;
        }
        let is_open = self.sides.client.layer == Layer::Opened;
        let is_closing = self.sides.client.is_closed || self.sides.broker.is_closed;
        for to in SIDES {
            let peer = self.sides.of_mut(to);
            if is_open && !is_closing && !peer.is_cut {
                why.write(to, self.version, &mut peer.stream.to_send);
                peer.is_closed = true;
                // The answer cannot be found in malformed bytes.
                peer.owes_close_ok = ending != Ending::by(to, Reason::Malformed);
            }
        }
        self.set_ending(ending);
    }

    /// Ends the connection without a close to the client. The broker is sent a close, and its stream
    /// ends after the answer.
    pub(super) fn leave(&mut self, ending: Ending, text: &str) {
        self.sides.client.owes_close_ok = false;
        if self.close.has_ended() {
            return;
        }

        let is_open = self.is_accepted() && self.sides.client.layer == Layer::Opened;
        let is_closing = self.sides.client.is_closed;
        if is_open && !is_closing && !self.sides.broker.is_closed && !self.sides.broker.is_cut {
            let mut frame = Vec::new();
            CloseReason::new(REPLY_SUCCESS, text.into()).write(
                Side::Broker,
                self.version,
                &mut frame,
            );

            let ends_worker = ending.reason == Reason::Drain && self.guard.job_supply.is_withheld();
            if ends_worker && self.stop_all_consumers() {
                let channels = self.take_channels(ending);
                self.close = Close::Held(Box::new(HeldClose { frame, channels }));
            } else {
                self.sides.broker.stream.to_send.extend(frame);
            }
            self.sides.broker.is_closed = true;
        }

        let broker = &mut self.sides.broker;
        broker.owes_close_ok = broker.is_closed && !broker.is_cut && broker.layer < Layer::Closed;
        if !self.close.has_ended() {
            self.set_ending(ending);
        }
    }

    fn set_ending(&mut self, ending: Ending) {
        self.close = Close::Ended(ending);
        if !self.is_half_closed() {
            self.take_channels(ending);
        }
    }

    /// Removes all channels, so their contents are dropped. Only those that were not refused are a loss.
    fn take_channels(&mut self, ending: Ending) -> Channels {
        for side in SIDES {
            self.refused_contents(side);
        }
        self.had_confirms |= self
            .channels
            .states()
            .any(|state| matches!(state.mode, ChannelMode::Confirm(_)));
        let uncommitted = self.roll_back(Some(ending));
        self.uncommitted = self
            .uncommitted
            .saturating_add(uncommitted.try_into().unwrap_or(u32::MAX));
        std::mem::take(&mut self.channels)
    }

    /// Whether the connection ends, so that the next frames of a side are dropped.
    #[inline]
    pub(super) fn is_ending_for(&self, from: Side) -> bool {
        self.close.has_ended() && !(from == Side::Broker && self.is_half_closed())
    }

    /// Whether the client has ended its stream, and is still sent the broker's frames up to close-ok.
    pub(super) fn is_half_closed(&self) -> bool {
        self.close.ending() == Some(Ending::by(Side::Client, Reason::Closed))
            && self.sides.broker.owes_close_ok
    }

    /// Stops waiting for the broker's last frames after the client has ended its stream.
    pub(super) fn end_half_close(&mut self) {
        if self.is_half_closed() {
            self.sides.broker.owes_close_ok = false;
        }
    }

    /// Whether the other side has been sent an incomplete frame of this one.
    pub(super) fn is_within_frame(&self, from: Side) -> bool {
        let partial = self.sides.of(from).partial.as_ref();
        partial.is_some_and(|partial| partial.passes) && !self.sides.of(from.other()).is_cut
    }

    /// How the stream of a side ends; none if it does not end now.
    ///
    /// The client's stream ends last. After it, the relay ends the stream to the broker, and the broker
    /// must have answered the close by then.
    pub(super) fn ending_of(&self, from: Side) -> Option<Ending> {
        let PerSide { client, broker } = &self.sides;
        let awaits_client = from == Side::Client && client.owes_close_ok;
        let awaits_answer = awaits_client || broker.owes_close_ok;
        self.close
            .ending()
            .filter(|_| !awaits_answer && !self.is_within_frame(from))
    }
}
