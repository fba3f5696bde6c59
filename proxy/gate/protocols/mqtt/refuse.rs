//! Answers to refused packets, and the last packet to a client.
//!
//! Both are sent between packets of the broker, and answers only after the broker has accepted the
//! client. None may be larger than the client's Maximum Packet Size.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use parsers::mqtt::{Acknowledgement, PacketType, acknowledgement, connack, disconnect};

use super::client::{Client, ReasonStrings};
use super::packet_ids::PacketIds;
use crate::contract::Ending;
use crate::guard::Excess;
use crate::timer::Timer;

/// An answer that sizegate sends for a packet that it dropped.
#[derive(Debug)]
pub(super) enum Answer {
    /// PUBACK for a refused PUBLISH.
    Puback { id: u16, oversize: Excess },
    /// PUBREC for a refused PUBLISH.
    ///
    /// In a resumed session, the broker may have received a repeated PUBLISH (DUP) before. Then the
    /// PUBREC is a success, and the broker answers the PUBREL that follows.
    Pubrec {
        id: u16,
        dup: bool,
        oversize: Excess,
    },
    /// PUBCOMP for the PUBREL of a refused PUBLISH.
    Pubcomp { id: u16 },
    /// Nothing. It keeps the last packet waiting until all earlier packets are answered.
    Close,
}

/// The answers that wait to be sent, in order.
///
/// An answer waits for the broker's answers to earlier packets. If PUBLISH 1 and 3 are forwarded and 2 is
/// refused, the answer to 2 is due once `answered` is 1.
#[derive(Debug, Default)]
pub(super) struct Answers {
    /// None before the first refusal.
    waiting: Option<Box<WaitingAnswers>>,
    /// Forwarded packets that the broker answers with PUBACK, PUBREC or PUBCOMP.
    forwarded: u64,
    /// These answers of the broker; `answered <= forwarded`.
    answered: u64,
}

#[derive(Debug, Default)]
struct WaitingAnswers {
    /// Each answer, with the value of `forwarded` when its packet was dropped.
    queue: VecDeque<(u64, Answer)>,
    /// Ends the wait for a broker that leaves a packet unanswered.
    timer: Timer,
    /// The latest refusals in a PUBREC, at most [`Answers::CEILING`]. paho ignores the error, sends PUBREL, and
    /// shows only the PUBCOMP.
    unreleased: VecDeque<(u16, Excess)>,
}

impl Answers {
    /// With this many answers, no more input is read from the client. A client that never reads its
    /// answers costs no more memory.
    pub(super) const CEILING: usize = 128;

    pub(super) fn push(&mut self, answer: Answer) {
        let waiting = self.waiting.get_or_insert_default();
        waiting.queue.push_back((self.forwarded, answer));
    }

    /// Counts a forwarded packet that the broker has to answer.
    #[inline]
    pub(super) fn forwarded(&mut self) {
        self.forwarded += 1;
    }

    /// Counts an answer of the broker.
    #[inline]
    pub(super) fn answered(&mut self) {
        self.answered = self.forwarded.min(self.answered + 1);
        if let Some(waiting) = &mut self.waiting {
            waiting.timer = Timer::default();
        }
    }

    /// Whether the first answer may be sent.
    #[inline]
    pub(super) fn is_due(&self) -> bool {
        let first = self.waiting.as_ref().and_then(|it| it.queue.front());
        first.is_some_and(|(after, _)| *after <= self.answered)
    }

    /// Makes all answers due.
    pub(super) fn stop_waiting(&mut self) {
        self.answered = self.forwarded;
    }

    /// When the wait for the broker ends.
    pub(super) fn next_tick(&mut self, now: Instant) -> Option<Instant> {
        let is_due = self.is_due();
        let waiting = self.waiting.as_mut()?;
        let waits = !waiting.queue.is_empty() && !is_due;
        waiting.timer.set(waits.then_some(MAX_WAIT), now)
    }

    /// Ends the wait for the broker if its time is over.
    pub(super) fn tick(&mut self, now: Instant) {
        if self
            .waiting
            .as_mut()
            .is_some_and(|it| it.timer.is_over(now))
        {
            self.stop_waiting();
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.waiting.as_ref().is_none_or(|it| it.queue.is_empty())
    }

    pub(super) fn is_full(&self) -> bool {
        self.waiting
            .as_ref()
            .is_some_and(|it| it.queue.len() >= Self::CEILING)
    }

    /// Drops all answers, because the client has disconnected.
    pub(super) fn clear(&mut self) {
        self.waiting = None;
    }

    /// Appends the due answers to `out`. Fails if one is larger than the client accepts.
    ///
    /// `resumed` is CONNACK's Session Present. `refused` records which PUBRELs sizegate has to answer.
    pub(super) fn write(
        &mut self,
        client: &Client,
        resumed: bool,
        refused: &mut PacketIds,
        out: &mut Vec<u8>,
    ) -> Result<(), DoesNotFit> {
        while self.is_due()
            && let Some(waiting) = &mut self.waiting
            && let Some((_, answer)) = waiting.queue.pop_front()
        {
            let (packet_type, packet_id, reason_code, text) = match answer {
                Answer::Close => continue,
                Answer::Puback { id, oversize } => (
                    PacketType::Puback,
                    id,
                    QUOTA_EXCEEDED,
                    Some(oversize.text()),
                ),
                Answer::Pubrec { id, dup: true, .. } if resumed => {
                    refused.remove(id);
                    (PacketType::Pubrec, id, SUCCESS, None)
                }
                // mosquitto 2.0 does not return its send quota after a PUBREC with an error.
                Answer::Pubrec { id, .. } if client.is_bridge => {
                    refused.insert(id);
                    (PacketType::Pubrec, id, SUCCESS, None)
                }
                Answer::Pubcomp { id } if client.is_bridge => {
                    (PacketType::Pubcomp, id, SUCCESS, None)
                }
                Answer::Pubrec { id, oversize, .. } => {
                    refused.insert(id);
                    let text = oversize.text();
                    waiting.await_release(id, oversize);
                    (PacketType::Pubrec, id, QUOTA_EXCEEDED, Some(text))
                }
                Answer::Pubcomp { id } => {
                    let text = waiting.release(id).map(|it| it.text());
                    (PacketType::Pubcomp, id, PACKET_IDENTIFIER_NOT_FOUND, text)
                }
            };
            let text = text.filter(|_| client.reason_strings == ReasonStrings::Welcome);
            let reason_code = if client.is_v5() { reason_code } else { SUCCESS };
            fitting(client, out, text.as_deref(), |out, reason_string| {
                acknowledgement(
                    out,
                    &Acknowledgement {
                        packet_type,
                        packet_id,
                        reason_code,
                        reason_string,
                    },
                );
            })?;
        }
        Ok(())
    }
}

impl WaitingAnswers {
    /// Keeps the refusal of a PUBLISH for its PUBCOMP.
    fn await_release(&mut self, id: u16, oversize: Excess) {
        self.release(id);
        if self.unreleased.len() == Answers::CEILING {
            self.unreleased.pop_front();
        }
        self.unreleased.push_back((id, oversize));
    }

    /// Takes that refusal, if it is still kept.
    fn release(&mut self, id: u16) -> Option<Excess> {
        let at = self.unreleased.iter().position(|(its, _)| *its == id)?;
        self.unreleased.remove(at).map(|(_, oversize)| oversize)
    }
}

/// A decision to end the connection, with the last packet to the client.
#[derive(Debug)]
pub(super) struct PendingClose {
    /// Which side ended the connection, and why.
    pub(super) ending: Ending,
    /// When the packet may be sent.
    pub(super) when: SendClose,
    /// The last packet.
    pub(super) packet: ClosePacket,
}

/// When the last packet may be sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SendClose {
    /// At the next packet boundary.
    Now,
    /// After the broker has accepted the client and answered its earlier packets; never, if it does not accept it.
    /// RabbitMQ drops the messages that it has not acknowledged when a connection ends.
    OnceAnswered,
}

/// The last packet to a client.
#[derive(Debug)]
pub(super) enum ClosePacket {
    /// None: the connection just ends.
    None,
    /// A CONNACK with return code 5 (MQTT 3.1.1 §3.2.2.3).
    NotAuthorized,
    /// A CONNACK or a DISCONNECT with a reason code (MQTT 5.0).
    WithReason { code: u8, text: String },
}

impl PendingClose {
    /// Appends the last packet to `out`, unless the client accepts no packet of that size.
    pub(super) fn write(&self, client: Option<&Client>, connack_state: Connack, out: &mut Vec<u8>) {
        let (code, text) = match &self.packet {
            ClosePacket::None => return,
            ClosePacket::NotAuthorized => return out.extend_from_slice(&[0x20, 2, 0, 5]),
            ClosePacket::WithReason { code, text } => (code, text),
        };
        let say = |out: &mut Vec<u8>, text: Option<&str>| match connack_state {
            Connack::Awaited => connack(out, *code, text),
            Connack::Sent => disconnect(out, *code, text),
        };
        if let Some(client) = client {
            // If even the bare reason code is too large for the client, the connection ends without it.
            let _ = fitting(client, out, Some(text), say);
        }
    }
}

/// Whether the client still waits for its CONNACK.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Connack {
    /// The CONNACK can carry the reason.
    Awaited,
    /// The CONNACK was sent.
    Sent,
}

/// An answer that is larger than the client's Maximum Packet Size.
#[derive(Debug)]
pub(super) struct DoesNotFit;

/// Appends a packet with its reason string, or without it if the packet would be too large for the
/// client.
fn fitting(
    client: &Client,
    out: &mut Vec<u8>,
    text: Option<&str>,
    write: impl Fn(&mut Vec<u8>, Option<&str>),
) -> Result<(), DoesNotFit> {
    let start = out.len();
    for text in [text, None] {
        write(out, text);
        if client.takes(out.len() - start) {
            return Ok(());
        }
        out.truncate(start);
    }
    Err(DoesNotFit)
}

/// How long answers wait for a broker that acknowledges nothing.
const MAX_WAIT: Duration = Duration::from_secs(3);

pub(super) const SUCCESS: u8 = 0x00;
pub(super) const PACKET_IDENTIFIER_NOT_FOUND: u8 = 0x92;
/// "An implementation or administrative imposed limit has been exceeded": the best of the codes that are
/// allowed in PUBACK and PUBREC (MQTT 5.0 §3.4.2.1). 0x95 is not allowed there.
pub(super) const QUOTA_EXCEEDED: u8 = 0x97;
