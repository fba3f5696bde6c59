//! Ends a connection: sends the closes, and waits for the answers.

use parsers::amqp091::Malformed;

use super::channel::{Consumers, Content};
use super::channels::Channels;
use super::connection::{Connection, Layer, PendingClose};
use super::stopping::{HeldClose, any_open};
use super::texts::{ACCESS_REFUSED, CloseReason, FRAME_ERROR, REPLY_SUCCESS};
use crate::contract::{Ending, Meter, PerSide, QueueId, Reason, SIDES, Side, Termination};
use crate::guard::{Breach, JobSupply, StopScope};
use crate::timer::Timer;
use crate::walk::FrameHandler;

impl Termination for Connection {
    fn drain(&mut self) {
        self.leave(Ending::ours(Reason::Drain), "sizegate is shutting down");
    }

    fn has_open_jobs(&self) -> bool {
        !self.guard.is_unread() && self.channels.iter().any(|(_, state)| state.has_open_jobs())
    }

    fn watch_for_workers(&mut self) -> Vec<QueueId> {
        self.job_supply = self.job_supply.max(JobSupply::Watched);
        let mut queues = Vec::new();
        self.change_consumers(|consumers| consumers.spare(&mut queues));
        queues
    }

    fn consumed_queues(&self) -> Vec<QueueId> {
        self.channels
            .iter()
            .flat_map(|(_, state)| state.consumers.lasting_queues())
            .collect()
    }

    fn stop_sparing(&mut self, is_shared: &mut dyn FnMut(QueueId) -> bool) {
        for channel in self.change_consumers(|consumers| consumers.stop_sparing(is_shared)) {
            self.resume_stop(channel);
        }
    }

    fn is_worker(&self) -> bool {
        let mut channels = self.channels.iter();
        let holds_jobs = !self.guard.is_unread()
            && channels.any(|(_, state)| state.has_open_jobs() && state.queues.may_last());
        let expects_jobs = self.ending.is_none()
            && self.knows_consumers()
            && any_open(&self.channels, Consumers::expect_jobs);
        self.job_supply == JobSupply::Withheld || holds_jobs || expects_jobs
    }

    fn is_client_within_message(&self) -> bool {
        let mut contents = self
            .channels
            .iter()
            .map(|(_, state)| &state.contents.client);
        contents.any(Content::may_arrive)
    }

    fn withhold_jobs(&mut self) {
        if self.job_supply != JobSupply::Withheld {
            self.job_supply = JobSupply::Withheld;
            self.skip_further_jobs();
            self.cancel_consumers(StopScope::Jobs);
        }
    }

    fn may_get_jobs(&self) -> bool {
        match (&self.held_close, self.ending) {
            (Some(held), _) => any_open(&held.channels, Consumers::may_get_jobs),
            // Only the close can stop these consumers.
            (None, Some(_)) => {
                self.job_supply == JobSupply::Withheld && self.sides.broker.owes_close_ok
            }
            (None, None) => {
                self.knows_consumers() && any_open(&self.channels, Consumers::may_get_jobs)
            }
        }
    }

    fn may_return_jobs(&self) -> bool {
        self.has_skipped_job || self.held_close.as_ref().is_none_or(|held| held.has_jobs())
    }

    fn return_jobs(&mut self) {
        if let Some(held) = self.held_close.take() {
            self.sides.broker.stream.to_send.extend(held.frame);
        }
    }

    fn skip_further_jobs(&mut self) {
        // A mere subscriber would lose its skipped events. A worker's are skipped with its jobs, because they would
        // keep it connected while it holds those jobs back.
        let works = self.channels.iter().any(|(_, state)| {
            state.queues.has_lasting() || state.has_published && self.temporary.may_be_shared()
        });
        // Without its consumers, a delivery without acknowledgements would pass for a job, and be lost.
        self.skips_jobs |=
            self.follows_consumers() && (works || self.job_supply == JobSupply::Withheld);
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

    fn is_done_with_client(&self) -> bool {
        self.ending == Some(Ending::ours(Reason::Drain))
            && !self.is_within_frame(Side::Client)
            && !self.is_within_frame(Side::Broker)
            && !self.has_frames_for(Side::Client)
    }
}

impl Connection {
    /// Handles bytes of `side` that are not allowed.
    pub(super) fn on_malformed(&mut self, side: Side, fault: &Malformed, meter: &mut Meter) {
        self.sides.of_mut(side).partial = None;
        if self.ending.is_some() {
            // The answer cannot be found in malformed bytes.
            self.sides.of_mut(side).owes_close_ok = false;
            self.return_jobs();
            return;
        }
        if !self.tolerate(side, fault.to_string(), meter) {
            let text = format!("{fault}, sent by the {}", side.as_str());
            let why = CloseReason::fault(side, fault.what.reply_code(), text);
            self.end(Ending::by(side, Reason::Malformed), &why);
        }
    }

    /// Ends the connection because of a shared rule.
    pub(super) fn on_breach(&mut self, breach: Breach, ending: Ending) {
        let side = Side::Client;
        let fault = |code, text| CloseReason::fault(side, code, text);
        match breach {
            _ if self.ending.is_some() => self.end_half_close(),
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

    /// Ends the connection because of a side's message or frame over its limit. If that side is the client, the end
    /// waits until the broker has accepted it, and has confirmed its publishes.
    pub(super) fn end_for_oversize(&mut self, side: Side, why: CloseReason) {
        let ending = Ending::by(side, Reason::Oversize);
        if side == Side::Client && self.is_client_open() && self.awaits_broker() {
            let timer = Timer::default();
            self.pending_close
                .get_or_insert_with(|| Box::new(PendingClose { ending, why, timer }));
        } else {
            self.end(ending, &why);
        }
    }

    fn awaits_broker(&self) -> bool {
        !self.is_accepted()
            || self
                .channels
                .iter()
                .any(|(_, state)| state.has_unconfirmed())
    }

    /// Ends the connection if its pending close has nothing left to wait for.
    pub(super) fn close_if_confirmed(&mut self) {
        if self.pending_close.is_some() && !self.awaits_broker() {
            self.close_now();
        }
    }

    pub(super) fn close_now(&mut self) {
        if let Some(close) = self.pending_close.take() {
            self.end(close.ending, &close.why);
        }
    }

    /// Ends the connection. The first call decides how. Each side is sent one close.
    ///
    /// Before connection.open no close is possible, and the connection just ends (AMQP 0-9-1 §2.2.4).
    /// Later, the close may be sent between the frames of a content, because it is on another channel
    /// (§4.2.6).
    pub(super) fn end(&mut self, ending: Ending, why: &CloseReason) {
        if self.ending.is_some() {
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
        if self.ending.is_some() {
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
            let ends_worker =
                ending.reason == Reason::Drain && self.job_supply == JobSupply::Withheld;
            if ends_worker && self.stop_all_consumers() {
                let channels = self.take_channels();
                self.held_close = Some(Box::new(HeldClose { frame, channels }));
            } else {
                self.sides.broker.stream.to_send.extend(frame);
            }
            self.sides.broker.is_closed = true;
        }
        let broker = &mut self.sides.broker;
        broker.owes_close_ok = broker.is_closed && !broker.is_cut && broker.layer < Layer::Closed;
        self.set_ending(ending);
    }

    fn set_ending(&mut self, ending: Ending) {
        self.ending = Some(ending);
        self.pending_close = None;
        if !self.is_half_closed() {
            self.take_channels();
        }
    }

    /// Removes all channels, so their contents are dropped. Only those that were not refused are a loss.
    fn take_channels(&mut self) -> Channels {
        for side in SIDES {
            self.refused_contents(side);
        }
        std::mem::take(&mut self.channels)
    }

    /// Whether the connection ends, so that the next frames of a side are dropped.
    #[inline]
    pub(super) fn is_ending_for(&self, from: Side) -> bool {
        self.ending.is_some() && !(from == Side::Broker && self.is_half_closed())
    }

    /// Whether the client has ended its stream, and is still sent the broker's frames up to close-ok.
    pub(super) fn is_half_closed(&self) -> bool {
        self.ending == Some(Ending::by(Side::Client, Reason::Closed))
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
        let partial = &self.sides.of(from).partial;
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
        self.ending
            .filter(|_| !awaits_answer && !self.is_within_frame(from))
    }
}
