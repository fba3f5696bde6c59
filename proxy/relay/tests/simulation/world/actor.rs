//! A simulated client or broker: a speaker on a socket, with the habits of a program.

use std::collections::VecDeque;
use std::pin::Pin;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use peers::Side;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::Instant;

use super::dice::Dice;
use super::network::SimSocket;
use super::scene::{Scene, Transport};
use super::speakers::{Speaker, speaker};
use super::stream::Io;

pub(in crate::relay::tests) struct Actor {
    pub(in crate::relay::tests) speaker: Box<dyn Speaker>,
    pub(in crate::relay::tests) socket: SimSocket,
    stream: Box<dyn Io>,
    dice: Dice,
    /// The received part of a WebSocket frame; none without WebSocket.
    frame: Option<Vec<u8>>,
    output: VecDeque<u8>,
    /// All bytes that its speaker has sent and received, without the framing of TLS and WebSocket.
    pub(in crate::relay::tests) said: Vec<u8>,
    pub(in crate::relay::tests) heard: Vec<u8>,
    /// Whether it is still to pause within its flood.
    will_pause: bool,
    /// It writes nothing before this time.
    resumes: Instant,
    /// The sizes of the messages that are still to be sent, last first.
    planned: Vec<usize>,
    /// How many of them wait for the end of the scene to begin.
    pub(super) reserved: usize,
    /// For each sent message, the bytes up to its end in the socket. Those in `output` have no entry yet.
    ends: Vec<u64>,
    /// The number of messages that its speaker has taken.
    pub(in crate::relay::tests) sent: u32,
    keep_alive: Duration,
    last_sent: Instant,
    pub(super) last_heard: Instant,
    pub(in crate::relay::tests) reads: bool,
    pub(super) sends: bool,
    /// When it closed its socket.
    pub(in crate::relay::tests) closed: Option<Instant>,
}

impl Actor {
    pub(in crate::relay::tests) fn new(
        scene: &Scene,
        side: Side,
        socket: SimSocket,
        stream: Box<dyn Io>,
    ) -> Self {
        let uses_websocket = scene.transport == Transport::WebSocket && side == Side::Client;
        let mut planned = scene.messages[side as usize].clone();
        planned.reverse();
        Self {
            speaker: speaker(scene, side),
            socket,
            stream,
            dice: Dice(scene.seed << 1 | side as u64),
            frame: uses_websocket.then(Vec::new),
            output: VecDeque::new(),
            said: Vec::new(),
            heard: Vec::new(),
            will_pause: scene.flood == Some(side as usize),
            resumes: Instant::now(),
            reserved: if scene.reserves {
                planned.len() * 2 / 3
            } else {
                0
            },
            planned,
            ends: Vec::new(),
            sent: 0,
            keep_alive: scene.keep_alive,
            last_sent: Instant::now(),
            last_heard: Instant::now(),
            reads: true,
            sends: true,
            closed: None,
        }
    }

    /// Whether all planned messages have left the socket.
    pub(super) fn has_sent_all(&self) -> bool {
        let is_flushed = self.ends.len() == self.sent as usize;
        self.planned.is_empty() && is_flushed && self.socket.with(|it| it.unsent.is_empty())
    }

    /// The number of its messages that lie whole within its first bytes.
    pub(in crate::relay::tests) fn sent_within(&self, bytes: u64) -> usize {
        self.ends.partition_point(|end| *end <= bytes)
    }

    pub(in crate::relay::tests) fn close(&mut self) {
        self.closed.get_or_insert_with(Instant::now);
        self.socket.close();
    }

    /// Ends without a FIN or a reset.
    pub(super) fn vanish(&mut self, host: Host) {
        let now = Instant::now();
        self.socket
            .with(|it| (it.vanished, it.is_forgotten) = (Some(now), host == Host::Forgets));
        self.closed = Some(now);
    }

    /// Reads and writes a little; returns whether there is more to do at once.
    pub(in crate::relay::tests) fn act(&mut self) -> bool {
        let (most, burst) = (
            self.dice.pick(&[0, 700, 1 << 17, 1 << 17]),
            self.dice.pick(&[0, 1, 50]),
        );
        if self.closed.is_some() {
            return false;
        }
        let calls = self.socket.with(|it| it.calls);
        let cx = &mut Context::from_waker(Waker::noop());
        let is_over =
            self.reads && most > 0 && self.read(cx, most) || self.sends && self.write(cx, burst);
        if is_over {
            self.close();
        }
        self.socket.with(|it| {
            // The dice may have skipped the read. An unread end must not wait for a long pause either.
            let has_input = !it.unread.is_empty() || it.fin.or(it.reset).is_some();
            it.calls > calls || self.reads && has_input
        })
    }

    /// Returns whether the stream has ended.
    fn read(&mut self, cx: &mut Context<'_>, most: usize) -> bool {
        let mut room = Box::new_uninit_slice(most);
        let mut buffer = ReadBuf::uninit(&mut room);
        match Pin::new(&mut self.stream).poll_read(cx, &mut buffer) {
            Poll::Pending => return false,
            Poll::Ready(Ok(())) if !buffer.filled().is_empty() => self.last_heard = Instant::now(),
            Poll::Ready(_) => return true,
        }
        let Some(frame) = &mut self.frame else {
            self.heard.extend_from_slice(buffer.filled());
            self.speaker.receive(buffer.filled());
            return false;
        };
        frame.extend_from_slice(buffer.filled());
        loop {
            let (head, len) = match frame[..] {
                [_, 126, a, b, ..] => (4, usize::from_be_bytes([0, 0, 0, 0, 0, 0, a, b])),
                [_, 127, 0, 0, 0, 0, a, b, c, d, ..] => {
                    (10, usize::from_be_bytes([0, 0, 0, 0, a, b, c, d]))
                }
                [_, len @ ..126, ..] => (2, len.into()),
                _ => return false,
            };
            match frame.get(head..head + len) {
                None => return false,
                Some(_) if frame[0] == 0x88 => return true,
                Some(payload) => {
                    self.heard.extend_from_slice(payload);
                    self.speaker.receive(payload);
                }
            }
            frame.drain(..head + len);
        }
    }

    /// Returns whether the connection has ended.
    fn write(&mut self, cx: &mut Context<'_>, burst: usize) -> bool {
        let now = Instant::now();
        let is_due = !self.keep_alive.is_zero() && now >= self.last_sent + self.keep_alive / 2;
        if self.output.is_empty() {
            for _ in 0..burst.min(self.planned.len().saturating_sub(self.reserved)) {
                let (speaker, number) = (&mut self.speaker, self.sent);
                self.sent += u32::from(
                    self.planned
                        .pop_if(|size| speaker.publish(number, *size))
                        .is_some(),
                );
            }
            if is_due {
                self.speaker.heartbeat();
            }
            let mut bytes = self.speaker.take();
            self.said.extend_from_slice(&bytes);
            if self.frame.is_some() && !bytes.is_empty() {
                bytes = support::websocket::frame(0x82, &bytes);
            }
            self.output = bytes.into();
        }
        while !self.output.is_empty() {
            if self.will_pause && self.socket.with(|it| it.written) >= PAUSES_AFTER {
                (self.will_pause, self.resumes) = (false, now + PAUSE);
            }
            if now < self.resumes {
                return false;
            }
            let next = self.output.make_contiguous();
            let next = &next[..next.len().min(MAX_WRITE)];
            match Pin::new(&mut self.stream).poll_write(cx, next) {
                Poll::Ready(Ok(len)) => drop(self.output.drain(..len)),
                // What has arrived is still read, also by a broker that was blocked.
                Poll::Ready(Err(_)) => {
                    (self.reads, self.last_heard) = (true, now);
                    return false;
                }
                Poll::Pending => return false,
            }
            self.last_sent = now;
        }
        let is_flushed = matches!(
            Pin::new(&mut self.stream).poll_flush(cx),
            Poll::Ready(Ok(()))
        );
        if is_flushed {
            self.ends
                .resize(self.sent as usize, self.socket.with(|it| it.written));
        }
        is_flushed && self.speaker.is_closed() && self.speaker.take().is_empty()
    }
}

/// What the host of a vanished actor does with further segments.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Host {
    IsSilent,
    /// It answers each with a reset.
    Forgets,
}

/// Late enough in a flood for batches to have begun, and early enough for another to be awaited.
const PAUSES_AFTER: u64 = 4 << 20;
const PAUSE: Duration = Duration::from_millis(300);
/// Larger than the buffer of any socket but that of a flood, which must not be written past its pause.
const MAX_WRITE: usize = 256 << 10;
