//! Keeps Paho Java 3 connected while a rate keeps its PINGREQs from being read.
//!
//! Other libraries then get a PINGRESP four times in each keep-alive, and paho for Python needs that: it pings by the
//! clock, whatever else it receives. Paho Java 3 disconnects at a PINGRESP for which it has no ping outstanding. No
//! schedule suits both, so sizegate has to recognize this library. MQTT names no library, but this one sleeps for
//! 300 ms between connecting and its CONNECT, and its generated client ids begin with `paho`.
//!
//! It checks its silence about once in each keep-alive. So after one to two keep-alives of silence it has sent a ping,
//! and one keep-alive later it gives up. Only shortly before two keep-alives is it almost sure to await an answer.

use std::time::{Duration, Instant};

use parsers::mqtt::{Connect, Version};

/// The pings of one such client.
#[derive(Debug, Default)]
pub(crate) struct PahoJava {
    /// When it was last sent anything.
    silent_since: Option<Instant>,
    /// Whether it may have sent a PINGREQ that has no answer.
    is_owed: bool,
    /// Whether it was sent a PINGRESP for a PINGREQ that has not been read.
    is_answered_ahead: bool,
}

impl PahoJava {
    /// Whether a client seems to be this library. Paho Java 5 ignores a needless PINGRESP.
    pub(crate) fn has_sent(version: Version, connect: &Connect<'_>, has_paused: bool) -> bool {
        let id = connect.client_id;
        let is_generated = id
            .strip_prefix(b"paho")
            .is_some_and(|rest| rest.len() >= MIN_DIGITS && rest.iter().all(u8::is_ascii_digit));
        let is_of_another = id.is_empty() || id.starts_with(b"mqttjs_");
        version != Version::V5 && (is_generated || has_paused && !is_of_another)
    }

    /// Records that its PINGREQ may be among bytes that are not read.
    pub(crate) fn may_be_unread(&mut self) {
        self.is_owed = true;
    }

    /// Records its PINGREQ. Returns whether it has had the answer already.
    pub(crate) fn requested(&mut self) -> bool {
        // If that answer was for another ping after all, the silence that follows leads to a further one.
        self.is_owed = std::mem::take(&mut self.is_answered_ahead);
        self.is_owed
    }

    /// Records that it was sent bytes.
    pub(crate) fn sent(&mut self, now: Instant) {
        self.silent_since = Some(now);
    }

    /// When it is to be sent a PINGRESP.
    pub(crate) fn next_tick(&self, keep_alive: Duration) -> Option<Instant> {
        let since = self.silent_since.filter(|_| self.is_owed)?;
        Some(since + keep_alive * 39 / 20)
    }

    /// Whether a PINGRESP is due. If so, it counts as sent.
    pub(crate) fn take_due(&mut self, keep_alive: Duration, now: Instant) -> bool {
        let is_due = self.next_tick(keep_alive).is_some_and(|due| due <= now);
        if is_due {
            (self.is_owed, self.is_answered_ahead) = (false, true);
        }
        is_due
    }
}

/// A generated id ends with the nanoseconds of a clock.
const MIN_DIGITS: usize = 10;
