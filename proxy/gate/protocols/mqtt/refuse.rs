//! Answers to the client's refused packets.
//!
//! They are sent between packets of the broker, after it has accepted the client. None may be larger than the
//! client's Maximum Packet Size.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use parsers::mqtt::{Acknowledgement, PacketType, QoS, acknowledgement};

use super::client::Client;
use super::codes::{PACKET_IDENTIFIER_NOT_FOUND, QUOTA_EXCEEDED, SUCCESS, UNSPECIFIED_ERROR};
use super::packet_ids::PacketIds;
use crate::guard::Excess;
use crate::timer::Timer;

/// An answer that sizegate sends for a packet that it dropped.
#[derive(Debug)]
pub(super) enum Answer {
    /// PUBACK for a refused PUBLISH.
    Puback { id: u16, oversize: Excess },
    /// PUBREC for a refused PUBLISH.
    ///
    /// In a resumed session, the broker may have received a repeated PUBLISH (DUP) before, and needs a PUBREL. After
    /// a PUBREC with an error, that is left to `releases`. After a success, `qos_2` decides on the client's own PUBREL.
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

impl Answer {
    /// The packet identifier, if it is certain that sizegate has to answer the client's PUBREL.
    pub(super) fn awaits_release(&self, client: &Client) -> Option<u16> {
        match *self {
            Self::Pubrec { id, dup: false, .. } => Some(id),
            _ => self.fails_repeat(client),
        }
    }

    /// The packet identifier, if this tells the client of an error in a repeated PUBLISH of QoS 2.
    pub(super) fn fails_repeat(&self, client: &Client) -> Option<u16> {
        match *self {
            Self::Pubrec { id, dup: true, .. } if client.takes_error(QoS::ExactlyOnce(id)) => {
                Some(id)
            }
            _ => None,
        }
    }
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
        debug_assert!(
            waiting
                .queue
                .back()
                .is_none_or(|(after, _)| *after <= self.forwarded),
            "the answers become due in their order"
        );
        waiting.queue.push_back((self.forwarded, answer));
    }

    /// Counts a forwarded packet that the broker has to answer.
    #[inline]
    pub(super) fn forwarded(&mut self) {
        debug_assert!(self.answered <= self.forwarded);
        self.forwarded += 1;
    }

    /// Counts an answer of the broker.
    #[inline]
    pub(super) fn answered(&mut self) {
        debug_assert!(self.answered <= self.forwarded);
        // In a resumed session, the broker also answers packets of an earlier connection.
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
        let waiting = self.waiting.as_mut();
        if waiting.is_some_and(|it| it.timer.is_over(now)) {
            self.stop_waiting();
        }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Answer> {
        let queue = self.waiting.iter().flat_map(|it| &it.queue);
        queue.map(|(_, answer)| answer)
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

    /// Writes the due answers. Returns `false` if one is larger than the client accepts. `resumed` is CONNACK's
    /// Session Present, and `refused` holds the QoS 2 messages whose PUBREL sizegate has to answer.
    pub(super) fn write(
        &mut self,
        client: &Client,
        resumed: bool,
        refused: &mut PacketIds,
        out: &mut Vec<u8>,
    ) -> bool {
        use PacketType::{Puback, Pubcomp, Pubrec};

        while self.is_due()
            && let Some(waiting) = &mut self.waiting
            && let Some((_, answer)) = waiting.queue.pop_front()
        {
            let (packet_type, packet_id, reason_code, text) = match answer {
                Answer::Close => continue,
                Answer::Puback { id, oversize } => {
                    (Puback, id, QUOTA_EXCEEDED, Some(oversize.text()))
                }
                Answer::Pubrec { id, dup, .. } if !client.takes_error(QoS::ExactlyOnce(id)) => {
                    // Only the CONNACK shows whether the broker may hold a repeat, and needs its PUBREL.
                    if dup && !resumed {
                        refused.insert(id);
                    }
                    (Pubrec, id, SUCCESS, None)
                }
                Answer::Pubcomp { id } if client.is_bridge => (Pubcomp, id, SUCCESS, None),
                Answer::Pubrec { id, dup, oversize } => {
                    let text = oversize.text();
                    waiting.await_release(id, oversize);
                    // At any other error, Paho Java 5 disconnects and repeats the message, without end.
                    let code = match dup {
                        true => UNSPECIFIED_ERROR,
                        false => QUOTA_EXCEEDED,
                    };
                    (Pubrec, id, code, Some(text))
                }
                Answer::Pubcomp { id } => {
                    let text = waiting.release(id).map(|excess| excess.text());
                    (Pubcomp, id, PACKET_IDENTIFIER_NOT_FOUND, text)
                }
            };
            let text = text.as_deref().filter(|_| client.takes_reasons);
            let ack = bare_answer(client, packet_type, packet_id, reason_code);
            if !client.write_fitting(out, text, |out, reason_string| {
                acknowledgement(
                    out,
                    &Acknowledgement {
                        reason_string,
                        ..ack
                    },
                )
            }) {
                return false;
            }
        }
        true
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
        debug_assert!(self.unreleased.len() <= Answers::CEILING);
    }

    /// Takes that refusal, if it is still kept.
    fn release(&mut self, id: u16) -> Option<Excess> {
        let at = self.unreleased.iter().position(|(its, _)| *its == id)?;
        self.unreleased.remove(at).map(|(_, oversize)| oversize)
    }
}

/// An acknowledgement without a reason string. Only MQTT 5.0 has reason codes.
pub(super) fn bare_answer(
    client: &Client,
    packet_type: PacketType,
    id: u16,
    code: u8,
) -> Acknowledgement<'static> {
    Acknowledgement {
        packet_type,
        packet_id: id,
        reason_code: if client.is_v5() { code } else { SUCCESS },
        reason_string: None,
    }
}

/// How long answers wait for a broker that acknowledges nothing.
const MAX_WAIT: Duration = Duration::from_secs(3);
