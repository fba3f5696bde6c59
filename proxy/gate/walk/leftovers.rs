//! Says which of the bytes that are dropped at the end of a connection are a loss.
//!
//! A loss is a part of a message that might have been forwarded. Control frames are no loss. Nor is the rest of a
//! refused message, which has its own line in the log. So the frames are still followed, although none is judged.
//! Once their boundaries cannot be found, every byte is a loss.
//!
//! ```text
//! dropped:  | rest of a refused message | ping | next message | malformed ...
//! loss:                 no                 no        yes          yes
//! ```

use std::collections::VecDeque;

use super::{FrameHandler, Halt};
use crate::contract::{Side, Step};

/// Consecutive bytes that are all a loss, or all no loss.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Leftover {
    len: u64,
    is_loss: bool,
    /// The size of their message, if their frame shows it. That is `u64::MAX` if further frames have to show it.
    message_size: Option<u64>,
}

impl Leftover {
    /// Bytes that cannot be told apart from a message.
    const UNREADABLE: Self = Self::lost(u64::MAX);

    pub(crate) const fn lost(len: u64) -> Self {
        Self {
            is_loss: true,
            ..Self::harmless(len)
        }
    }

    /// Lost bytes of a message that has this size.
    pub(crate) const fn lost_message(len: u64, message_size: u64) -> Self {
        Self {
            message_size: Some(message_size),
            ..Self::lost(len)
        }
    }

    pub(crate) const fn harmless(len: u64) -> Self {
        Self {
            len,
            is_loss: false,
            message_size: None,
        }
    }
}

/// The position in a stream whose bytes are all dropped.
#[derive(Debug, Default)]
pub(super) struct Leftovers {
    /// The next bytes, as far as they are known. A frame begins after them.
    known: VecDeque<Leftover>,
    /// The first bytes of a frame that were too few to read its head; at most [`MAX_HEAD`].
    head: Vec<u8>,
    largest_message: u64,
    messages: u64,
}

/// Begins to follow the dropped bytes of a side, unless that has begun. `unfinished` is the rest of a step that the
/// relay has given up.
#[cold]
pub(super) fn follow<P: FrameHandler>(protocol: &mut P, from: Side, unfinished: Option<Step>) {
    let stream = protocol.stream(from);
    if stream.follows_leftovers {
        return;
    }
    let mut known = VecDeque::new();
    match unfinished {
        Some(Step::Forward(len)) => known.push_back(Leftover::lost(len)),
        Some(Step::Withhold(len)) => known.push_back(Leftover::harmless(len)),
        _ => {}
    }
    if let Some(decision) = &stream.decision {
        known.push_back(Leftover::harmless(stream.dropping + decision.drop));
        known.push_back(Leftover::lost(decision.forward));
    }
    known.extend(protocol.rest_of_frame(from));
    if protocol.guard().is_unread() {
        known.push_back(Leftover::UNREADABLE);
    }

    let stream = protocol.stream_mut(from);
    stream.follows_leftovers = true;
    if !known.is_empty() {
        stream.leftovers.get_or_insert_default().known = known;
    }
}

/// See [`Gate::lost_of`](crate::contract::Gate::lost_of).
pub(super) fn lost_of<P: FrameHandler>(protocol: &mut P, from: Side, seen: &[u8], len: u64) -> u64 {
    let stream = protocol.stream_mut(from);
    if !stream.follows_leftovers {
        return 0;
    }

    let mut leftovers = stream.leftovers.take().unwrap_or_default();
    debug_assert!(seen.is_empty() || seen.len() as u64 == len);
    let undecided = len + leftovers.head.len() as u64;
    let lost = leftovers.advance(protocol, from, seen, len);
    debug_assert!(lost <= undecided, "a byte is lost once");
    protocol.stream_mut(from).leftovers = Some(leftovers);
    lost
}

impl Leftovers {
    /// The size of the largest lost message so far.
    pub(super) fn largest_message(&self) -> u64 {
        self.largest_message
    }

    /// The number of lost messages so far.
    pub(super) fn messages(&self) -> u64 {
        self.messages
    }

    /// Moves past `len` bytes that begin with `seen`, and returns the loss. The bytes of a head count once it is
    /// complete.
    fn advance<P: FrameHandler>(
        &mut self,
        protocol: &mut P,
        from: Side,
        mut seen: &[u8],
        mut len: u64,
    ) -> u64 {
        let mut lost = 0;
        while len > 0 {
            let Some(next) = self.known.front_mut() else {
                let earlier = self.head.len() as u64;
                let Some(mut frame) = self.read_head(protocol, from, seen, len) else {
                    break;
                };
                if frame.is_loss {
                    lost += earlier;
                }
                if let Some(size) = frame.message_size {
                    self.largest_message = self.largest_message.max(size);
                    self.messages += u64::from(size != u64::MAX);
                }
                frame.len = frame.len.saturating_sub(earlier);
                self.known.push_back(frame);
                continue;
            };

            let passed = next.len.min(len);
            if next.is_loss {
                lost += passed;
            }
            next.len -= passed;
            if next.len == 0 {
                self.known.pop_front();
            }

            len -= passed;
            seen = seen
                .get(usize::try_from(passed).unwrap_or(usize::MAX)..)
                .unwrap_or_default();
        }

        lost
    }

    /// The frame that continues with `len` bytes, which begin with `seen`. If they are too few, they are kept.
    fn read_head<P: FrameHandler>(
        &mut self,
        protocol: &mut P,
        from: Side,
        seen: &[u8],
        len: u64,
    ) -> Option<Leftover> {
        let can_keep = len == seen.len() as u64 && self.head.len() + seen.len() < MAX_HEAD;
        let mut head = std::mem::take(&mut self.head);
        let input = if head.is_empty() {
            seen
        } else {
            head.extend(seen.iter().take(MAX_HEAD - head.len()));
            &head
        };
        match protocol.leftover(from, input) {
            Ok(frame) => Some(frame),
            Err(Halt::NeedMore(_)) if can_keep => {
                self.head = input.to_vec();
                None
            }
            Err(_) => Some(Leftover::UNREADABLE),
        }
    }
}

/// The most bytes that are kept of an incomplete head. The heads of messages are far shorter.
const MAX_HEAD: usize = 1_024;
