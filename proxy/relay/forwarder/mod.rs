//! One direction of a connection: bytes from one side on their way to the other.
//!
//! A forwarder reads from its source, asks the gate for a step, and completes this step on its sink
//! before it asks for the next one. It reads only as fast as the sink accepts bytes, so it never holds
//! more than one buffer.

mod backlog;
mod budget;
mod discard;
mod ending;
mod pace;
mod sink;
mod splice;

use std::io;
use std::num::NonZeroU32;
use std::task::{Context, Poll, ready};

use gate::{Gate, Meter, Reason, Report, Side, Step};
use tokio::task::coop::has_budget_remaining;

use self::budget::charge_time_slice;
pub(super) use self::discard::BATCH_WAIT;
use self::discard::Dropping;
use self::ending::ForwarderState;
pub(super) use self::pace::Pacer;
pub(super) use self::sink::SinkShutdown;
use self::sink::SinkState;
use self::splice::{PEEK_LEN, SpliceResult, SpliceState};
use super::buffers::{ReceiveBuffer, window};
use super::handshake::HandshakeMemory;
use crate::memory::Allowance;
use crate::transport::{self, Duplex, is_readable, segment_len};

/// One direction of a connection.
#[derive(Debug)]
pub(super) struct Forwarder {
    /// The side that sends the bytes.
    from: Side,
    /// Limits the buffer until the broker has accepted the client.
    memory: Option<Box<HandshakeMemory>>,
    /// Delays or holds the client; none unless a quota may apply to it.
    pacer: Option<Box<Pacer>>,
    /// Whether a failure of the sink is put off, because the sink's own bytes still wait under a rate.
    outlives_sink: bool,
    /// Limits what is read for the sink.
    allowance: Allowance,
    /// Received bytes that are not processed yet; none while nothing is pending.
    buffer: Option<ReceiveBuffer>,
    /// The current step.
    run: RunningStep,
    /// The part of the step that the kernel carries out.
    splicing: SpliceState,
    dropping: Dropping,
    /// Whether the source wakes the task only for a whole batch of refused bytes.
    awaits_batch: bool,
    /// The gate's own bytes, which are sent before anything else.
    inject: Vec<u8>,
    /// The number of `inject` bytes that have been sent; at most the length of `inject`.
    injected: u32,
    state: ForwarderState,
    /// The state of the sink's sending side.
    sink: SinkState,
    /// The maximum number of bytes to hold; none until a large read makes it worth asking the sink.
    window: Option<NonZeroU32>,
    /// Bytes forwarded since the last [`Forwarder::take_carried`], without the gate's own.
    carried: u64,
    /// Bytes discarded since the forwarder ended.
    discarded: u64,
    /// Whether the source has sent any bytes.
    has_received: bool,
    /// The TLS error of the source.
    fault: Option<io::Error>,
    /// Whether the last turn ended between two steps, without any bytes, and the source will wake the task.
    is_parked: bool,
    /// Whether the gate took a step during the last [`Forwarder::poll`].
    made_progress: bool,
}

/// The progress of the current step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RunningStep {
    /// There is no step; the gate can be asked.
    Idle,
    /// This many bytes are still to be forwarded.
    Forward(u64),
    /// This many bytes are still to be discarded.
    Withhold(u64),
}

/// The gate's answer to a request for a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum StepStart {
    /// A step has begun.
    Taken,
    /// The gate needs more bytes.
    Short,
    /// The gate waits for progress in the other direction.
    Waits,
}

/// Why a forwarder stopped for now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ForwarderHalt {
    /// A socket is not ready; the task will be woken.
    Blocked,
    /// The gate needs more input; the task will be woken.
    Idle,
    /// The gate waits for progress in the other direction.
    Waiting,
    /// There are bytes for a sink that is not connected yet.
    NeedsSink,
    /// The forwarder has ended.
    Finished,
}

impl Forwarder {
    /// A forwarder for the bytes that `from` sends.
    pub(super) fn new(from: Side) -> Self {
        Self {
            from,
            memory: None,
            pacer: None,
            outlives_sink: false,
            allowance: Allowance::default(),
            buffer: None,
            run: RunningStep::Idle,
            splicing: SpliceState::default(),
            dropping: Dropping::No,
            awaits_batch: false,
            inject: Vec::new(),
            injected: 0,
            state: ForwarderState::Open,
            sink: SinkState::Open,
            window: None,
            carried: 0,
            discarded: 0,
            has_received: false,
            fault: None,
            is_parked: false,
            made_progress: false,
        }
    }

    /// Received bytes on which the gate has not decided.
    pub(super) fn undecided(&self) -> &[u8] {
        self.buffer.as_ref().map_or(&[], ReceiveBuffer::bytes)
    }

    /// Whether a step or a partly received frame is unfinished.
    pub(super) fn has_pending_data(&self) -> bool {
        self.run != RunningStep::Idle
            || !self.inject.is_empty()
            || !self.undecided().is_empty()
            || self.splicing.holds_bytes()
    }

    /// Whether the gate can be asked for a step now.
    pub(super) fn can_take_step(&self) -> bool {
        !self.has_ended()
            && self.run == RunningStep::Idle
            && self.inject.is_empty()
            && !self.splicing.holds_bytes()
            && !self.pacer.as_ref().is_some_and(|pacer| pacer.blocks_gate())
    }

    /// Whether the gate took a step during the last [`Forwarder::poll`].
    pub(super) fn made_progress(&self) -> bool {
        self.made_progress
    }

    /// Bytes discarded since the forwarder ended.
    pub(super) fn discarded(&self) -> u64 {
        self.discarded
    }

    /// Whether the source has sent any bytes.
    pub(super) fn has_received(&self) -> bool {
        self.has_received
    }

    /// The TLS error of the source; returned once.
    pub(super) fn take_fault(&mut self) -> Option<io::Error> {
        self.fault.take()
    }

    /// Bytes forwarded since the last call.
    pub(super) fn take_carried(&mut self) -> u64 {
        std::mem::take(&mut self.carried)
    }

    /// Reads once; 0 is the end of the stream.
    pub(super) fn poll_fill<R: Duplex>(
        &mut self,
        cx: &mut Context<'_>,
        source: &mut R,
    ) -> Poll<io::Result<usize>> {
        self.poll_fill_for(cx, source, None::<&R>)
    }

    /// Reads once, and no more than the sink has room for; 0 is the end of the stream.
    #[inline(always)]
    fn poll_fill_for<R: Duplex, W: Duplex>(
        &mut self,
        cx: &mut Context<'_>,
        source: &mut R,
        sink: Option<&W>,
    ) -> Poll<io::Result<usize>> {
        if let (Some(pacer), ForwarderState::Open) = (&mut self.pacer, self.state)
            && let Some(end) = pacer.backlog.catch_up()
        {
            return Poll::Ready(end);
        }
        self.is_parked = false;
        let held = self.undecided().len();
        let most = match &mut self.memory {
            Some(memory) => ready!(memory.poll_capacity(cx, held)),
            None => usize::MAX,
        };
        // Most calls return here, without a buffer.
        if held == 0 && source.poll_readable(cx).is_pending() {
            self.buffer = None;
            // At the end of a time slice, a socket is pending without noting the task.
            self.is_parked = self.run == RunningStep::Idle && has_budget_remaining();
            return Poll::Pending;
        }
        let allowed = ready!(self.poll_allowed(cx, source, sink));
        let room = self.room().min(most).min(held + allowed);
        let buffer = self.buffer.get_or_insert_with(ReceiveBuffer::pooled);
        let read = buffer.poll_read(cx, source, room);
        match read {
            Poll::Ready(Ok(len @ 1..)) => self.record_read(len),
            Poll::Ready(_) => {}
            Poll::Pending => self.buffer = self.buffer.take().and_then(ReceiveBuffer::shrink),
        }
        read
    }

    /// Whether [`Forwarder::poll`] would find nothing to do, as in one direction of most turns.
    #[inline(always)]
    pub(super) fn stays_parked(&mut self, source: Option<&impl Duplex>, gate: &dyn Gate) -> bool {
        self.made_progress = false;
        self.is_parked = self.is_parked
            && self.state == ForwarderState::Open
            && self.sink == SinkState::Open
            && source
                .and_then(Duplex::plain)
                .is_some_and(|it| !is_readable(it))
            && !gate.pending(self.from);
        self.is_parked
    }

    /// Continues until a socket or the gate has to wait.
    pub(super) fn poll<R, W>(
        &mut self,
        cx: &mut Context<'_>,
        mut source: Option<&mut R>,
        mut sink: Option<&mut W>,
        gate: &mut dyn Gate,
        meter: &mut Meter,
        sink_shutdown: SinkShutdown,
    ) -> ForwarderHalt
    where
        R: Duplex,
        W: Duplex,
    {
        // Whether the gate may have output that it has not returned yet.
        let mut ask = !self.undecided().is_empty()
            || self.state != ForwarderState::Open
            || gate.pending(self.from);
        loop {
            // Bytes in the pipe precede all others.
            if self.splicing.holds_bytes() && self.poll_empty_pipe(cx, sink.as_deref()).is_pending()
            {
                return ForwarderHalt::Blocked;
            }
            if let Some(halt) = self.poll_carry_out(cx, sink.as_deref_mut()) {
                return halt;
            }
            if self.sink == SinkState::Failed {
                self.handle_sink_failure(gate);
            }
            match (self.state, self.run) {
                (ForwarderState::Open | ForwarderState::Settling(_), RunningStep::Idle) if ask => {
                    let start = match &self.pacer {
                        Some(pacer) if !self.undecided().is_empty() || pacer.blocks_gate() => {
                            self.paced_step(cx, source.as_deref_mut(), gate, meter)
                        }
                        _ => self.step(gate, meter),
                    };
                    match start {
                        StepStart::Taken => {}
                        StepStart::Short => ask = false,
                        StepStart::Waits => return ForwarderHalt::Waiting,
                    }
                    continue;
                }
                (ForwarderState::Settling(_), RunningStep::Idle) => {
                    return ForwarderHalt::Waiting;
                }
                (ForwarderState::Open, RunningStep::Idle) => {
                    // After a pause, the bytes are read rather than peeked at, so that the first of
                    // them are forwarded at once.
                    if let Some(source) = source.as_deref()
                        && self.made_progress
                        && self.peek_and_step(cx, source, gate, meter) == StepStart::Taken
                    {
                        continue;
                    }
                }
                (ForwarderState::Open | ForwarderState::Settling(_), _) => {
                    if let Some(source) = source.as_deref() {
                        match self.poll_splice(cx, source, sink.as_deref(), gate, meter) {
                            SpliceResult::Nothing => {}
                            SpliceResult::Done => {
                                ask = true;
                                continue;
                            }
                            SpliceResult::Halted(halt) => return halt,
                        }
                    }
                }
                (ForwarderState::Draining(_), _) => {
                    self.discard();
                    if self
                        .poll_shut(cx, sink.as_deref_mut(), sink_shutdown)
                        .is_pending()
                    {
                        return ForwarderHalt::Blocked;
                    }
                }
                (ForwarderState::Finished(_), _) => {
                    let sink_shutdown = if self.is_half_closed() {
                        SinkShutdown::Now
                    } else {
                        sink_shutdown
                    };
                    return match self.poll_shut(cx, sink, sink_shutdown) {
                        Poll::Ready(()) => ForwarderHalt::Finished,
                        Poll::Pending => ForwarderHalt::Blocked,
                    };
                }
            }
            let Some(source) = source.as_deref_mut() else {
                // Without a broker there is no further input.
                if let ForwarderState::Draining(ending) = self.state {
                    self.finish(ending);
                    continue;
                }
                return ForwarderHalt::Idle;
            };
            let discarded = match self.dropping {
                Dropping::No => Poll::Ready(None),
                _ => self.poll_discard(cx, source, sink.as_deref(), gate),
            };
            let read = match discarded {
                Poll::Ready(None) => self.poll_fill_for(cx, source, sink.as_deref()),
                Poll::Ready(Some(Ok(1..))) => {
                    (ask, self.made_progress) = (true, true);
                    continue;
                }
                Poll::Ready(Some(end)) => Poll::Ready(end),
                Poll::Pending => Poll::Pending,
            };
            match read {
                Poll::Ready(Ok(0)) => ask = self.handle_source_end(Reason::Closed, gate),
                Poll::Ready(Ok(len)) => {
                    ask = true;
                    // A shorter read may hold only the end of a frame, or a part of a head.
                    if len >= PEEK_LEN {
                        self.dropping = Dropping::No;
                    }
                    charge_time_slice(cx, len);
                    if len >= MEASURED {
                        self.measure_window(sink.as_deref());
                    }
                }
                Poll::Ready(Err(error)) if transport::fault(&error).is_some() => {
                    self.fault = Some(error);
                    ask = self.handle_source_end(Reason::Tls, gate);
                }
                Poll::Ready(Err(error)) if transport::is_websocket_fault(&error) => {
                    let (side, what) = (self.from, error.to_string());
                    meter.reports.push(Report::Malformed { side, what });
                    ask = self.handle_source_end(Reason::WebSocket, gate);
                }
                Poll::Ready(Err(_)) => ask = self.handle_source_end(Reason::Reset, gate),
                Poll::Pending => return ForwarderHalt::Idle,
            }
        }
    }

    fn record_read(&mut self, len: usize) {
        self.has_received = true;
        self.allowance.count(len);
    }

    /// Limits the held bytes to whole segments of the sink.
    fn measure_window<W: Duplex>(&mut self, sink: Option<&W>) {
        if self.window.is_none()
            && let Some(sink) = sink
        {
            // TLS splits its input into records, and these into segments.
            self.window = NonZeroU32::new(window(sink.plain().and_then(segment_len)) as u32);
        }
    }

    /// Peeks at the next bytes, where that is worthwhile, and asks the gate about them.
    fn peek_and_step<R: Duplex>(
        &mut self,
        cx: &mut Context<'_>,
        source: &R,
        gate: &mut dyn Gate,
        meter: &mut Meter,
    ) -> StepStart {
        if !self.should_peek() {
            return StepStart::Short;
        }
        let mut room = [0; PEEK_LEN];
        let Some(len) = self.peek(cx, source, &mut room) else {
            return StepStart::Short;
        };
        let input = room.get(..len).unwrap_or_default();
        let mut ask = |meter: &mut Meter| gate.step(self.from, input, meter, &mut self.inject);
        let step = match self.pacer.as_mut().map(|pacer| (pacer.tenant.now(), pacer)) {
            None => ask(meter),
            Some((now, pacer)) if pacer.tenant.safe_len(now) >= len => {
                pacer.charged(now, meter, ask)
            }
            Some(_) => return StepStart::Short,
        };
        let taken = self.take(step);
        self.update_peeks();
        taken
    }

    /// Asks the gate about all received bytes.
    fn step(&mut self, gate: &mut dyn Gate, meter: &mut Meter) -> StepStart {
        let input = self.buffer.as_ref().map_or(&[][..], ReceiveBuffer::bytes);
        let step = gate.step(self.from, input, meter, &mut self.inject);
        debug_assert!(
            !matches!(step, Step::More(bytes) if bytes <= input.len()),
            "no wait without need"
        );
        self.take(step)
    }

    /// Starts a step.
    fn take(&mut self, step: Step) -> StepStart {
        match step {
            Step::More(_) => return StepStart::Short,
            Step::Wait => return StepStart::Waits,
            Step::Forward(bytes) => {
                self.run = RunningStep::Forward(bytes);
                self.dropping = Dropping::No;
            }
            Step::Withhold(bytes) => {
                self.run = RunningStep::Withhold(bytes);
                self.dropping = self.dropping.after(bytes);
            }
            Step::Inject => {}
            Step::End(ending) => self.end_after_pipe(ending),
        }
        self.made_progress = true;
        StepStart::Taken
    }

    /// Discards the held bytes after the forwarder has ended.
    fn discard(&mut self) {
        self.discarded += self.undecided().len() as u64;
        self.buffer = None;
    }
}

/// The size of a read from which on the segment size of the sink matters.
const MEASURED: usize = 16 * 1024;
