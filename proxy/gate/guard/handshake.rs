//! The progress of the handshake, and `--max-control-size`.
//!
//! The ceiling applies to each frame that is not a message, and to all bytes that a client sends before
//! the broker accepts it. With `auto`, frames that no protocol has to read may be as large as messages,
//! and at least [`MIN_STREAMED`].

use super::{Breach, Guard};
use crate::contract::{ControlExcess, Notice, Phase, Recorder, Side, VerdictKind};

/// The handshake of a connection.
#[derive(Debug, Default)]
pub(super) struct HandshakeProgress {
    state: HandshakeStage,
    /// Bytes of the client that were forwarded during the handshake.
    passed: usize,
    /// Whether the broker has refused the login, or has left without an answer to it.
    is_refused: bool,
}

/// ```text
///               login             the broker accepts
/// Unidentified -------> Claimed ----------------------> Accepted
///       |                  |                               ^
///       +------------------+---> Ended --------------------+
///         a close, or unreadable bytes
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum HandshakeStage {
    #[default]
    Unidentified,
    Claimed,
    Ended,
    Accepted,
}

/// Why a frame may not be forwarded during the handshake.
#[derive(Debug)]
pub(crate) enum Unadmitted {
    /// It has to wait until the broker has accepted the client.
    Wait,
    Breach(Breach),
}

impl HandshakeProgress {
    /// Records that the client has sent a name.
    pub(super) fn claim(&mut self) {
        self.state = self.state.max(HandshakeStage::Claimed);
    }

    pub(super) fn is_accepted(&self) -> bool {
        self.state == HandshakeStage::Accepted
    }
}

impl Guard {
    /// Records that the broker has refused the login, for this reason.
    #[cold]
    pub(crate) fn refused_by_broker(&mut self, why: Box<str>) {
        self.handshake.is_refused = true;
        self.notify(Notice::LoginRefused(why));
    }

    /// Records the end of the broker's stream. RabbitMQ refuses some libraries in this way.
    pub(crate) fn broker_left(&mut self) {
        self.handshake.is_refused |= self.handshake.state == HandshakeStage::Claimed;
    }

    /// See [`GateInfo::is_refused`](crate::contract::GateInfo::is_refused).
    pub(super) fn is_refused(&self) -> bool {
        self.handshake.is_refused
    }

    /// Records that the broker has accepted the client.
    pub(crate) fn accept(&mut self) {
        self.handshake.state = HandshakeStage::Accepted;
    }

    /// Whether the broker has accepted the client, and not merely ended the handshake.
    pub(crate) fn is_accepted(&self) -> bool {
        self.handshake.is_accepted()
    }

    /// Records that no answer of the broker is awaited any more.
    pub(crate) fn end_handshake(&mut self) {
        self.handshake.state = self.handshake.state.max(HandshakeStage::Ended);
    }

    /// The progress of the handshake.
    #[inline]
    pub(crate) fn phase(&self) -> Phase {
        match self.handshake.state {
            HandshakeStage::Unidentified => Phase::Unidentified,
            HandshakeStage::Claimed => Phase::Claimed,
            HandshakeStage::Ended | HandshakeStage::Accepted => Phase::Accepted,
        }
    }

    /// Whether the bytes of a side count towards the ceiling of the handshake.
    #[inline]
    fn is_unaccepted(&self, from: Side) -> bool {
        self.handshake.state < HandshakeStage::Ended && from == Side::Client
    }

    /// Checks whether a frame may be forwarded before the broker has accepted the client.
    #[inline]
    pub(crate) fn admit(&self, from: Side, len: usize) -> Result<(), Unadmitted> {
        if !self.is_unaccepted(from) {
            return Ok(());
        }
        let total = self.handshake.passed.saturating_add(len);
        if total > self.max_control_size() && self.limits.is_some() {
            return Err(Unadmitted::Wait);
        }
        // The broker waits for the rest of the client's names, so waiting for the broker would never end.
        self.check_control(from, total, self.max_control_size())
            .map_err(Unadmitted::Breach)
    }

    /// Counts a forwarded frame.
    #[inline]
    pub(crate) fn admitted(&mut self, from: Side, len: usize, recorder: &mut Recorder<'_>) {
        if self.is_unaccepted(from) {
            let before = self.handshake.passed;
            self.handshake.passed = before.saturating_add(len);
            // The total is reported once. A frame that is too long by itself has its own report.
            if before.max(len) <= self.max_control_size() {
                observe_control(
                    from,
                    self.handshake.passed,
                    self.max_control_size(),
                    recorder,
                );
            }
        }
    }

    /// Makes all further frames of an identified client wait for the broker's answer.
    pub(crate) fn admit_no_more(&mut self) {
        self.handshake.passed = self.max_control_size();
    }

    /// `--max-control-size`: the most bytes of a frame that a protocol may wait for.
    #[inline]
    pub(crate) fn max_control_size(&self) -> usize {
        usize::try_from(self.settings.max_control_size.0).unwrap_or(usize::MAX)
    }

    /// The ceiling for a frame of this length that is not a message, and that is forwarded unread as it arrives.
    #[inline]
    pub(crate) fn streamed_ceiling(&self, len: usize) -> usize {
        let is_auto = len > self.max_control_size()
            && self.settings.policy.options().has_auto_control_size
            && self.handshake.is_accepted();
        let limits = self.limits().filter(|_| is_auto);
        let largest = limits.map(|it| it.largest(Side::Client.direction()).ceiling());
        let largest = largest.map_or(0, |largest| largest.max(MIN_STREAMED));
        self.max_control_size()
            .max(largest.try_into().unwrap_or(usize::MAX))
    }

    /// Checks and observes the length of a frame that is not a message.
    #[inline]
    pub(crate) fn control(
        &self,
        from: Side,
        len: usize,
        limit: usize,
        recorder: &mut Recorder<'_>,
    ) -> Result<(), Breach> {
        self.check_control(from, len, limit)?;
        observe_control(from, len, limit, recorder);
        Ok(())
    }

    /// Refuses control data over a ceiling, unless the ceiling is only observed.
    #[inline]
    pub(crate) fn check_control(
        &self,
        from: Side,
        size: usize,
        limit: usize,
    ) -> Result<(), Breach> {
        if size <= limit {
            return Ok(());
        }
        self.check_unreadable(from)?;
        let may_hide_login =
            (self.checks_login() || self.may_hide_guest()) && !self.handshake.is_accepted();
        if self.settings.policy.only_observes() && !may_hide_login {
            return Ok(());
        }
        let (size, limit) = (size as u64, limit as u64);
        Err(Breach::ControlSize { size, limit })
    }
}

/// Reports forwarded control data if it is over its ceiling. Call this once the frame cannot be read again.
#[inline]
pub(crate) fn observe_control(side: Side, size: usize, limit: usize, recorder: &mut Recorder<'_>) {
    if size > limit {
        recorder.control_over_limit(ControlExcess {
            side,
            verdict: VerdictKind::WouldDeny,
            size: size as u64,
            limit: limit as u64,
        });
    }
}

/// A gateway subscribes to thousands of topics in one packet, however small its messages are.
const MIN_STREAMED: u64 = 1 << 20;
