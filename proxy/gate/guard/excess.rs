//! A message over its size limit or beyond a rate: its report, and the text for its sender.

use std::fmt::Display;

use policy::{Action, ByteSize, Limit, Mode, RuleLabel, Verdict};

use crate::contract::{Refusal, RefusalReason, RefusedIds, Retry, Side, VerdictKind};
use crate::text::cut;

/// A message over its limit.
#[derive(Clone, Debug)]
pub(crate) struct Excess {
    pub(crate) reason: RefusalReason,
    /// Denied, or would-deny in a dry run.
    pub(crate) verdict: VerdictKind,
    /// Its size in bytes.
    pub(crate) size: u64,
    /// For a rate, only its rule has a meaning.
    pub(crate) limit: Limit,
}

impl Excess {
    /// The excess of a message of `size` bytes; `None` if the message is allowed.
    #[inline]
    pub(crate) fn of(verdict: Verdict<'_>, size: u64) -> Option<Self> {
        let (verdict, limit) = match verdict {
            Verdict::Allowed => return None,
            Verdict::WouldDeny(limit) => (VerdictKind::WouldDeny, limit.clone()),
            Verdict::Denied(limit) => (VerdictKind::Denied, limit.clone()),
        };
        Some(Self {
            reason: RefusalReason::Size,
            verdict,
            size,
            limit,
        })
    }

    /// The excess of a message of `size` bytes for which the rate of this rule has no room.
    pub(crate) fn of_rate(mode: Mode, size: u64, rule: RuleLabel, retry: Retry) -> Self {
        Self {
            reason: RefusalReason::Rate(retry),
            verdict: match mode {
                Mode::Enforce => VerdictKind::Denied,
                Mode::DryRun => VerdictKind::WouldDeny,
            },
            size,
            limit: Limit::new(ByteSize(0), rule),
        }
    }

    pub(crate) fn is_by_rate(&self) -> bool {
        self.reason != RefusalReason::Size
    }

    /// Whether the message counts against the rates of its sender, because it passes and they have room for it.
    pub(crate) fn is_charged(&self) -> bool {
        !self.is_denied() && !self.is_by_rate()
    }

    /// Whether the message is refused. If not, it is only reported.
    pub(crate) fn is_denied(&self) -> bool {
        self.verdict == VerdictKind::Denied
    }

    /// The description for [`Guard::over_limit`](super::Guard::over_limit).
    #[cold]
    pub(crate) fn to_refusal(&self, from: Side, action: Action, address: Option<&[u8]>) -> Refusal {
        Refusal {
            reason: self.reason,
            direction: from.direction(),
            verdict: self.verdict,
            action,
            address: address.map(|address| String::from_utf8_lossy(address).into_owned()),
            size: self.size,
            limit: self.limit.size.0,
            rule: self.limit.rule.clone(),
            ids: RefusedIds::default(),
        }
    }

    /// The reason as text.
    pub(crate) fn text(&self) -> String {
        let Limit { size: most, rule } = &self.limit;
        let RefusalReason::Rate(retry) = self.reason else {
            return size_exceeded("Message", self.size, most.0, rule);
        };

        // The text has to fit a short string of AMQP 0-9-1.
        let (rate, rule) = (
            cut(rule.value().unwrap_or_default().trim(), 32),
            cut(rule, 128),
        );
        match retry {
            Retry::Soon | Retry::Late => format!("Rate exceeded: limit {rate}, set by {rule}"),
            Retry::Never => {
                format!("Rate exceeded: message larger than the burst, limit {rate}, set by {rule}")
            }
        }
    }
}

/// The reason for the refusal of a message, a packet or a frame.
pub(crate) fn size_exceeded(what: &str, size: impl Display, limit: u64, rule: &str) -> String {
    format!("{what} size exceeded: {size} bytes, limit {limit}, set by {rule}")
}
