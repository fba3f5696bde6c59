//! The receiving side of a direction. It chooses the cheapest way to take the next bytes.
//!
//! | way | when | why |
//! | --- | --- | --- |
//! | read | by default | |
//! | splice | for the rest of a large payload | the kernel moves it without a copy |
//! | peek | at the heads after a large payload | bytes that were read cannot be spliced |
//! | discard | for the rest of a large refused frame | the kernel drops it without a copy |
//! | read ahead | while a message waits for a rate | see `quota/read_ahead.rs` |
//!
//! Splicing, peeking and discarding need plain TCP.

use std::io::{self, ErrorKind};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use gate::{Gate, Reason, Step};
use tokio::task::coop;
use tokio::time::Instant;

use super::buffers::{Buffer, LARGE};
use super::claim::PermitClaim;
use super::gather::{Coming, FLOOD_MARK, Gathering, USUALLY_GATHERED};
use super::sink::Sink;
use super::sizing::Sizing;
use crate::relay::quota::read_ahead::{AheadFindings, ReadAhead};
use crate::relay::start::handshake::HandshakeMemory;
use crate::services::memory::{
    Budget, BufferSizes, Memory, Permits, Pressure, ReceiverKind, TurnMemory,
};
use crate::sockets::upstream::FIRST_BYTES;
use crate::transport::{self, Records, Socket};

/// The input of one direction.
#[derive(Debug, Default)]
pub(in crate::relay) struct Source {
    /// Bytes that are not processed yet.
    buffer: Buffer,
    /// Further bytes after those.
    ahead: Option<Box<ReadAhead>>,
    sizes: BufferSizes,
    claim: PermitClaim,
    /// Limits the buffer until the broker has accepted the client.
    handshake: Option<HandshakeMemory>,
    read_mode: ReadMode,
    gathering: Gathering,
    /// Whether the socket was empty at the last [`Source::poll_receive`], and will wake the task for its next bytes.
    expects_wake_up: bool,
    /// All bytes that were taken from the socket.
    received: u64,
    /// The first bytes that were received.
    first: [u8; FIRST_BYTES],
    /// Why the socket has no further bytes.
    end: Option<Reason>,
    /// The error of TLS or WebSocket, until it is reported.
    fault: Option<io::Error>,
}

/// What the last steps suggest about the next bytes.
#[derive(Debug, Default)]
struct ReadMode {
    /// How many more heads are peeked at.
    peeks: u8,
    /// Whether the buffer's bytes are still in the socket.
    has_peeked: bool,
    /// Whether the peeked bytes were not enough for a step.
    must_read: bool,
    /// Whether a large payload was spliced.
    has_spliced: bool,
    /// Whether the fleet was beyond the sizing rule, or memory was short, at the last payload or peek.
    saves_memory: bool,
    /// Whether the system has refused to splice.
    must_copy: bool,
    /// Whether large frames were dropped. The next read then takes little more than a head.
    drops: bool,
    /// The messages beyond a rate since the last read, as far as they fit.
    reports: u8,
}

impl ReadMode {
    /// The smallest payload that counts as large.
    fn min_spliced(&self) -> u64 {
        match self.saves_memory {
            true => MIN_SPLICED_TO_SAVE_MEMORY,
            false => MIN_SPLICED,
        }
    }
}

/// What the next bytes are for.
#[derive(Clone, Copy, Debug)]
pub(super) enum Need {
    /// The gate has to see them.
    Input,
    /// This many go to the sink.
    Forward(u64),
    /// This many are dropped unseen.
    Drop(u64),
}

/// The result of [`Source::poll_receive`].
#[derive(Clone, Copy, Debug)]
pub(super) enum Arrival {
    /// There may be more input.
    Input,
    /// This many bytes have been forwarded or dropped, without becoming input.
    Passed(usize),
    /// No further bytes will arrive.
    End(Reason),
}

impl Source {
    /// A broker's source.
    pub(in crate::relay) fn towards(client: ReceiverKind) -> Self {
        Self {
            sizes: BufferSizes::towards(client),
            ..Self::default()
        }
    }

    /// A client's source. Its buffer is limited until [`Source::accept`].
    pub(in crate::relay) fn with_memory(memory: HandshakeMemory) -> Self {
        Self {
            handshake: Some(memory),
            sizes: BufferSizes::towards(ReceiverKind::Broker),
            ..Self::default()
        }
    }

    /// See [`HandshakeMemory::release_for_denial`].
    pub(in crate::relay) fn release_for_denial(&mut self) -> bool {
        let memory = self.handshake.as_mut();
        memory.is_none_or(|memory| memory.release_for_denial(self.buffer.len()))
    }

    /// Removes that limit; returns whether there was one.
    pub(in crate::relay) fn accept(&mut self) -> bool {
        self.handshake.take().is_some()
    }

    /// The next unprocessed bytes.
    #[inline]
    pub(in crate::relay) fn input(&self) -> &[u8] {
        match &self.ahead {
            Some(ahead) if self.buffer.is_empty() => ahead.bytes(),
            _ => self.buffer.bytes(),
        }
    }

    #[inline]
    pub(super) fn has_input(&self) -> bool {
        !self.buffer.is_empty() || self.ahead.as_ref().is_some_and(|it| !it.bytes().is_empty())
    }

    /// Marks the first `len` bytes of the input as processed.
    #[inline]
    pub(super) fn consume(&mut self, len: usize) {
        match &mut self.ahead {
            Some(ahead) if self.buffer.is_empty() => ahead.consume(len),
            _ => self.buffer.consume(len),
        }
    }

    /// The number of all unprocessed bytes.
    pub(super) fn held(&self) -> usize {
        self.buffer.len() + self.ahead.as_ref().map_or(0, |it| it.bytes().len())
    }

    /// All unprocessed bytes, in two parts.
    pub(super) fn parts(&self) -> [&[u8]; 2] {
        let ahead = self.ahead.as_ref().map_or(&[][..], |it| it.bytes());
        [self.buffer.bytes(), ahead]
    }

    /// Drops all unprocessed bytes, and returns their number.
    pub(super) fn clear(&mut self) -> usize {
        let held = self.held();
        self.buffer.consume(self.buffer.len());
        self.claim.stop_waiting();
        self.ahead = None;
        self.read_mode.peeks = 0;
        self.read_mode.drops = false;
        held
    }

    pub(in crate::relay) fn received(&self) -> u64 {
        self.received
    }

    /// The first bytes of the stream, at most [`FIRST_BYTES`].
    pub(super) fn first_bytes(&self) -> &[u8] {
        self.first
            .get(..at_most(self.received))
            .unwrap_or(&self.first)
    }

    #[inline]
    pub(in crate::relay) fn sizes(&self) -> &BufferSizes {
        &self.sizes
    }

    #[inline]
    pub(in crate::relay) fn sizing<'a, S>(
        &'a mut self,
        source: &'a S,
        sink: &'a S,
    ) -> Sizing<'a, S> {
        let sizes = &mut self.sizes;
        Sizing {
            sizes,
            source,
            sink,
        }
    }

    /// None unless the sender is a TLS client that the broker has accepted. A login never waits for a permit, and a
    /// client without credentials cannot make others wait. Neither do deliveries wait, because they relieve the broker.
    #[inline]
    pub(super) fn claim<'a>(
        &'a mut self,
        socket: &'a mut impl Socket,
    ) -> Option<(&'a mut PermitClaim, &'a Records)> {
        let records = socket.records()?;
        let applies = self.sizes.is_to_broker() && self.handshake.is_none();
        applies.then_some((&mut self.claim, records))
    }

    pub(super) fn awaits_permit(&self) -> bool {
        self.claim.is_waiting()
    }

    /// Drops the input and the permit, and returns the input's length.
    pub(super) fn free(&mut self) -> usize {
        let held = self.clear();
        self.claim = PermitClaim::default();
        self.shrink();
        held
    }

    /// The error of TLS or WebSocket; returned once.
    #[inline]
    pub(in crate::relay) fn take_fault(&mut self) -> Option<io::Error> {
        self.fault.take()
    }

    /// Takes no further bytes from the socket, as if it had broken.
    pub(in crate::relay) fn abandon(&mut self) {
        self.end.get_or_insert(Reason::Reset);
    }

    /// Learns from the gate's answer to the input. Call this after each one.
    #[inline]
    pub(super) fn answered(&mut self, step: Step) {
        let read_mode = &mut self.read_mode;
        if std::mem::take(&mut read_mode.has_peeked) {
            self.buffer.consume(self.buffer.len());
            read_mode.must_read = matches!(step, Step::More(_));
            read_mode.peeks = match step {
                Step::Forward(len) if len >= read_mode.min_spliced() => PEEKS,
                Step::Forward(_) | Step::More(_) => read_mode.peeks - 1,
                _ => 0,
            };
        }
        match step {
            Step::Forward(_) => read_mode.drops = false,
            Step::Withhold(MIN_DISCARDED..) => read_mode.drops = true,
            _ => {}
        }
    }

    /// Charges messages beyond a rate to the time slice, so that a flood of tiny ones delays no other client.
    ///
    /// Oversized messages are not charged. A subscriber would fall behind, and its broker would drop compliant ones too.
    #[cold]
    pub(super) fn charge_reports(&mut self, cx: &mut Context<'_>, reports: usize) {
        let since_read = &mut self.read_mode.reports;
        *since_read = since_read.saturating_add(reports.try_into().unwrap_or(u8::MAX));
        // A report costs about as much as the small frames of one call.
        charge_time_slice(cx, reports.saturating_mul(BYTES_OF_A_CALL));
    }

    /// Prepares for further messages like one that has just been forwarded.
    pub(in crate::relay) fn message_forwarded(&mut self, size: usize) {
        self.sizes.message_forwarded(size, Instant::now());
        // A wide read would take the whole next message, and leave nothing to splice.
        if self.read_mode.has_spliced && size as u64 >= self.read_mode.min_spliced() {
            self.read_mode.peeks = self.read_mode.peeks.max(1);
        }
    }

    /// Whether the socket is still empty, and will still wake the task.
    #[inline]
    pub(super) fn is_still_waiting(&self, socket: &impl Socket) -> bool {
        self.expects_wake_up && !socket.may_have_input()
    }

    /// Takes further bytes from the socket, and no more than the sink has room for. While memory is short, this is
    /// pending without a wake-up.
    #[inline]
    pub(super) fn poll_receive<S: Socket>(
        &mut self,
        cx: &mut Context<'_>,
        need: Need,
        socket: &mut S,
        sink: &mut Sink<S>,
        mut receiver: Option<&mut S>,
        memory: &mut TurnMemory<'_>,
    ) -> Poll<Arrival> {
        self.expects_wake_up = false;
        if let Some(ahead) = self.ahead.take() {
            self.buffer.append(ahead.bytes());
        }
        if let Some(reason) = self.end {
            return Poll::Ready(Arrival::End(reason));
        }

        let shared = memory.shared();
        // One write for all frames that have arrived costs much less than one for each.
        if sink.held() > 0
            && !sink.is_blocked()
            && let Some(Poll::Ready(arrival)) =
                self.poll_bypass(cx, need, socket, sink, receiver.as_deref(), shared)
        {
            return Poll::Ready(arrival);
        }
        ready!(sink.poll_flush(cx, receiver.as_deref_mut()));

        // Most calls return here, without a buffer.
        if socket.poll_input(cx).is_pending() {
            // At the end of a time slice, the task runs again once, and the socket knows nothing of it.
            self.expects_wake_up = coop::has_budget_remaining();
            return Poll::Pending;
        }

        if let Some(receiver) = receiver.as_deref_mut() {
            self.sizing(socket, receiver).adjust_width(shared);
            if !receiver.is_plain() {
                receiver.divide_writes(self.sizes.record_len());
            }
        }

        if self.sizes.left() == 0 {
            ready!(self.poll_next_batch(
                cx,
                need,
                socket,
                sink,
                receiver.as_deref_mut(),
                memory.budget()
            ));
        }

        let frees_memory = || {
            // A client with a permit does not rest, because that would also delay the waiting clients.
            self.claim.has_permit(cx) && shared.pressure() < Pressure::Critical
                || socket.disconnect_reason().is_some()
        };
        // This comes after the wait for the sink, so that a stalled direction is still seen as one.
        if !memory.may_read(frees_memory) {
            return Poll::Pending;
        }

        let is_usual_head = matches!(need, Need::Input) && self.read_mode.peeks == 0;
        if !is_usual_head
            && let Some(arrival) =
                self.poll_bypass(cx, need, socket, sink, receiver.as_deref(), shared)
        {
            return arrival;
        }

        let wanted = match need {
            Need::Forward(left) if self.read_mode.peeks > 0 => at_most(left),
            _ if self.read_mode.peeks > 0 || self.read_mode.drops && socket.is_plain() => {
                HEAD_LEN.max(self.buffer.len())
            }
            // A time slice can end only between two reads, and a large one may bring thousands of reports.
            _ if self.read_mode.reports >= MANY_REPORTS => BYTES_OF_A_CALL,
            _ => LARGE,
        };
        let most = wanted.min(self.sizes.left());

        let read = if self.claim(socket).is_some() && shared.lacks_permits() {
            self.poll_read_slices(cx, socket, receiver.as_deref(), most, shared.permits())
        } else {
            self.claim.stop_waiting();
            self.poll_read(cx, socket, most)
        };
        read.map(|read| read.map_or_else(Arrival::End, |()| Arrival::Input))
    }

    /// Begins the next batch once the sink has room.
    fn poll_next_batch<S: Socket>(
        &mut self,
        cx: &mut Context<'_>,
        need: Need,
        socket: &S,
        sink: &mut Sink<S>,
        receiver: Option<&mut S>,
        budget: &Budget,
    ) -> Poll<()> {
        let Some(receiver) = receiver else {
            self.sizes.next_batch();
            return Poll::Ready(());
        };
        self.sizing(socket, receiver).fix();
        ready!(sink.poll_room(cx, receiver));

        match sink.dropped() {
            0 => self.sizing(socket, receiver).batch_taken(budget),
            // Lost bytes earn no larger buffers, which would only hold more of them.
            _ => self.sizes.next_batch(),
        }
        if let Need::Forward(rest) = need {
            self.sizes.prepare_for(at_most(rest), budget);
        }
        Poll::Ready(())
    }

    /// Reads from a TLS client while permits are lacking.
    #[cold]
    fn poll_read_slices<S: Socket>(
        &mut self,
        cx: &mut Context<'_>,
        client: &mut S,
        broker: Option<&S>,
        most: usize,
        permits: &Permits,
    ) -> Poll<Result<(), Reason>> {
        // The first read only finishes the last slice.
        let mut slice = 0;
        loop {
            client.records().expect("TLS").stop_after(Some(slice));
            let read = self.poll_read(cx, client, most);
            let records = client.records().expect("TLS");
            let is_stopped = records.is_stopped();
            records.stop_after(None);
            if read.is_ready() || !is_stopped {
                return read;
            }
            slice = ready!(self.claim.poll_slice(cx, client, broker, permits));
        }
    }

    /// Reads up to `most` bytes into the buffer.
    #[inline(always)]
    pub(in crate::relay) fn poll_read(
        &mut self,
        cx: &mut Context<'_>,
        socket: &mut impl Socket,
        most: usize,
    ) -> Poll<Result<(), Reason>> {
        if let Some(reason) = self.end {
            return Poll::Ready(Err(reason));
        }

        let held = self.buffer.len();
        let room = match &mut self.handshake {
            Some(memory) => ready!(memory.poll_capacity(cx, held)) - held,
            None => usize::MAX,
        };
        self.poll_add(cx, socket, most.min(room).min(LARGE - held % LARGE))
    }

    /// Reads what has arrived behind a login that has waited. Returns the end of the stream if that follows closely.
    #[cold]
    pub(super) fn find_end(
        &mut self,
        cx: &mut Context<'_>,
        socket: &mut impl Socket,
    ) -> Option<Reason> {
        // A denied login with a long token has returned its large buffer, so this must not wait for one.
        let most = self.buffer.len() + MAX_BEHIND_LOGIN;
        while self.end.is_none()
            && let room @ 1.. = most - self.buffer.len()
            && self.poll_add(cx, socket, room).is_ready()
        {}
        self.end
    }

    /// Reads without asking for the memory of the handshake.
    #[inline(always)]
    fn poll_add(
        &mut self,
        cx: &mut Context<'_>,
        socket: &mut impl Socket,
        most: usize,
    ) -> Poll<Result<(), Reason>> {
        self.buffer.reserve(most);
        let read = ready!(
            self.buffer
                .poll_add(most, |room| Pin::new(socket).poll_read(cx, room))
        );

        let before = self.received;
        let len = self.count(read)?;
        if before < FIRST_BYTES as u64 {
            self.keep_first(before as usize, len);
        }

        // A shorter read may hold only the end of a frame, or a part of a head.
        self.read_mode.drops &= len < HEAD_LEN;
        self.read_mode.must_read = false;
        self.read_mode.reports = 0;
        charge_time_slice(cx, len);
        Poll::Ready(Ok(()))
    }

    /// Copies from the `len` bytes that were just read, which begin at position `at` of the stream.
    #[cold]
    fn keep_first(&mut self, at: usize, len: usize) {
        let read = self.buffer.bytes().iter().skip(self.buffer.len() - len);
        for (kept, byte) in self.first.iter_mut().skip(at).zip(read) {
            *kept = *byte;
        }
    }

    /// Splices, peeks or discards; none if the bytes are to be read.
    #[inline]
    fn poll_bypass<S: Socket>(
        &mut self,
        cx: &mut Context<'_>,
        need: Need,
        socket: &S,
        sink: &mut Sink<S>,
        receiver: Option<&S>,
        memory: &Memory,
    ) -> Option<Poll<Arrival>> {
        let read_mode = &mut self.read_mode;
        let most = self.sizes.left_beside(sink.piped());
        if !socket.is_plain() || !self.buffer.is_empty() || most == 0 {
            return None;
        }

        if read_mode.peeks > 0 || matches!(need, Need::Forward(_)) {
            read_mode.saves_memory = !memory.allows_widening(&self.sizes);
        }
        let min_spliced = match read_mode.peeks {
            0 => read_mode.min_spliced(),
            // AMQP 0-9-1 ends each frame with a byte that has a step of its own.
            _ if sink.piped() > 0 => 1,
            _ => MIN_SPLICED_AFTER_PEEK,
        };

        let passed = match need {
            Need::Input if read_mode.peeks > 0 && !read_mode.must_read => {
                self.buffer.reserve(HEAD_LEN);
                let peeked = self
                    .buffer
                    .poll_add(HEAD_LEN, |room| socket.poll_peek(cx, room));
                read_mode.has_peeked = !self.buffer.is_empty();
                match peeked {
                    Poll::Ready(Ok(1..)) => return Some(Poll::Ready(Arrival::Input)),
                    end => end,
                }
            }
            Need::Forward(left) if left >= min_spliced && !read_mode.must_copy => {
                let fill = |pipe: &mut _| socket.poll_fill(cx, pipe, most.min(at_most(left)));
                let filled = sink.poll_splice(receiver?, fill)?;
                if matches!(&filled, Poll::Ready(Err(error)) if error.kind() == ErrorKind::Unsupported)
                {
                    read_mode.must_copy = true;
                    read_mode.peeks = 0;
                    return None;
                }

                if left >= read_mode.min_spliced() {
                    read_mode.peeks = PEEKS;
                    read_mode.has_spliced = true;
                }
                filled
            }
            Need::Drop(left) if left >= MIN_DISCARDED || read_mode.drops => {
                read_mode.drops = true;
                let discarded = socket.poll_discard(cx, most.min(at_most(left)));
                if let Poll::Ready(Ok(len)) = discarded {
                    charge_time_slice(cx, len / 4);
                }
                discarded
            }
            _ => return None,
        };

        Some(passed.map(|passed| {
            self.count(passed)
                .map_or_else(Arrival::End, Arrival::Passed)
        }))
    }

    /// Reads what has arrived behind a message that waits, and puts frames that may overtake it first.
    pub(super) fn read_ahead<S: Socket>(
        &mut self,
        cx: &mut Context<'_>,
        socket: &mut S,
        receiver: Option<&S>,
        gate: &dyn Gate,
        budget: &Budget,
    ) -> AheadFindings {
        let mut ahead = self.ahead.take().unwrap_or_default();
        ahead.adopt(&mut self.buffer, budget);
        while self.end.is_none()
            && let Poll::Ready(read) = ahead.poll_read(cx, socket, budget)
        {
            charge_time_slice(cx, self.count(read).unwrap_or(0));
        }

        if let Some(receiver) = receiver.filter(|_| self.sizes.left() == 0) {
            // A large window would hide the end of the client, and would stay closed for long.
            self.sizing(socket, receiver).fix();
            self.sizes.next_batch();
        }

        let mut findings = ahead.scan(gate, &mut self.buffer);
        findings.has_left |= self.end.is_some();
        self.ahead = Some(ahead);
        findings
    }

    /// Whether a fast sender has so many refused bytes to send that they may fill the socket before they are discarded.
    pub(super) fn is_flooded(&self, socket: &impl Socket, refused: impl FnOnce() -> u64) -> bool {
        self.read_mode.drops
            && socket.is_plain()
            && self.sizes.batch() >= FLOOD_MARK / 2
            && refused() >= (FLOOD_MARK + self.buffer.len()) as u64
    }

    /// What the socket has to receive before `left` more bytes of the stream, or any, can be read.
    pub(super) fn coming(&self, socket: &mut impl Socket, left: u64) -> Coming {
        if self.handshake.is_some() || self.awaits_permit() {
            return Coming::Unknown;
        }
        // Unread bytes narrow the window, which slows a distant sender whose buffer could not grow. And until its size
        // is fixed, Linux may enlarge the buffer for a mark, and clamp the window to that mark.
        if !self.sizes.may_leave_unread(USUALLY_GATHERED) {
            return Coming::Unknown;
        }

        // TLS and WebSocket only add bytes, and a part of a record cannot be decrypted.
        let (held, lacking) = socket.records().map_or((0, 0), |it| it.current());
        Coming::Rest(left.saturating_sub(held).max(lacking))
    }

    /// See [`Gathering::follow`].
    pub(super) fn gather(&mut self, socket: &mut impl Socket, coming: Coming, now: Instant) {
        let (held, _) = socket.records().map_or((0, 0), |it| it.current());
        self.gathering
            .follow(socket, self.received + held, coming, now);
    }

    /// See [`Gathering::until`].
    #[inline]
    pub(super) fn gathers_until(&self) -> Option<Instant> {
        self.gathering.until()
    }

    /// Whether large frames were dropped last.
    #[inline]
    pub(super) fn drops(&self) -> bool {
        self.read_mode.drops
    }

    /// Frees unused memory before the task sleeps.
    #[inline(always)]
    pub(in crate::relay) fn shrink(&mut self) {
        self.buffer.shrink();
        if let Some(memory) = &mut self.handshake {
            memory.release_unneeded(self.buffer.len());
        }
    }

    /// Counts the result of a call that takes bytes from the socket.
    #[inline]
    fn count(&mut self, result: io::Result<usize>) -> Result<usize, Reason> {
        let Ok(len @ 1..) = result else {
            return Err(self.record_end(result));
        };
        self.received += len as u64;
        self.sizes.count(len);
        Ok(len)
    }

    #[cold]
    fn record_end(&mut self, result: io::Result<usize>) -> Reason {
        let reason = match result {
            Ok(_) => Reason::Closed,
            Err(ref error) if transport::fault(error).is_some() => Reason::Tls,
            Err(ref error) if transport::is_websocket_fault(error) => Reason::WebSocket,
            Err(_) => Reason::Reset,
        };
        self.fault = result.err().filter(|_| reason != Reason::Reset);
        *self.end.insert(reason)
    }
}

#[inline]
pub(super) fn at_most(bytes: u64) -> usize {
    usize::try_from(bytes).unwrap_or(usize::MAX)
}

/// Charges the bytes that a gate will process to this task's time slice.
///
/// The runtime counts only socket calls, and one call may return a hundred thousand frames. It allows 128 calls, so
/// after half a MiB the sockets report that they are not ready, and other connections can run.
#[inline]
fn charge_time_slice(cx: &mut Context<'_>, bytes: usize) {
    for _ in 0..bytes / BYTES_OF_A_CALL {
        match coop::poll_proceed(cx) {
            Poll::Ready(call) => call.made_progress(),
            Poll::Pending => return,
        }
    }
}

/// The bytes that count as one socket call in a time slice.
const BYTES_OF_A_CALL: usize = 4 << 10;
/// A short read brings as many if the messages are under 1 KiB. Of larger ones, even a long read has few.
const MANY_REPORTS: u8 = 4;
/// Room for the pings of a client whose login waits. More bytes are taken for messages.
const MAX_BEHIND_LOGIN: usize = 2 << 10;
/// The smallest payload that is worth splicing.
const MIN_SPLICED: u64 = 20 << 10;
/// Splicing saves little in small batches, and a pipe and its pages count against the memory limit.
const MIN_SPLICED_TO_SAVE_MEMORY: u64 = 32 << 10;
/// A frame whose head was only peeked at needs a further call in any case.
const MIN_SPLICED_AFTER_PEEK: u64 = 4 << 10;
/// How many heads are peeked at after a large payload. A large message in several frames ends with a small frame.
const PEEKS: u8 = 4;
/// The heads of most messages are shorter.
const HEAD_LEN: usize = 512;
/// Fewer bytes are cheaper to read together with the next head.
const MIN_DISCARDED: u64 = 24 << 10;
