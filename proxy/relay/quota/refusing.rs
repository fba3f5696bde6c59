//! The rates of a client under `--on-excess refuse`. The gate asks them about each message, and carries out the refusal.
//!
//! A message passes only if each allowance has room for all of it, and only then is it charged. So nothing waits, and
//! no message is paid for by later ones.
//!
//! ```text
//! With --rate 1Ki/s, a client sends at once:
//!     600 bytes pass, 600 are refused, 300 pass, and 2,000 can never pass
//! ```
//!
//! A transaction or a job is repeated as a whole after a refusal. Each attempt would use up the new allowance with its
//! first messages, so none would ever finish, and a quorum queue would drop the job. Such a client is therefore *spared*
//! after its first refusal: its rates delay it instead.

use std::time::Duration;

use gate::Retry;
use policy::{Load, RuleLabel};
use tokio::time::Instant;

use super::rate::Rate;
use super::rates::Amount;
use crate::services::quotas::nanos_since;

#[derive(Debug)]
pub(in crate::relay) struct RefusingRates {
    /// The time from which buckets count.
    start: Instant,
    /// At least one.
    rates: Vec<Rate>,
    is_spared: bool,
}

impl RefusingRates {
    /// None without a rate.
    pub(in crate::relay) fn new(rates: Vec<Rate>, start: Instant) -> Option<Box<Self>> {
        (!rates.is_empty()).then(|| {
            Box::new(Self {
                start,
                rates,
                is_spared: false,
            })
        })
    }

    /// The rule of any of them.
    pub(in crate::relay) fn rule(&self) -> Option<RuleLabel> {
        self.rates.first().map(|rate| rate.rule.clone())
    }

    /// Of the rates without room for a message of so many bytes, the one that needs the longest.
    pub(in crate::relay) fn exceeded(&self, bytes: u64) -> Option<(RuleLabel, Retry)> {
        let (now, message) = (nanos_since(self.start), Amount { messages: 1, bytes });
        let exceeded = self.rates.iter().filter_map(|rate| {
            let wait = rate.bucket.wait_for(now, message.of(rate.kind));
            let retry = match wait.map(Duration::from_nanos) {
                Some(Duration::ZERO) => return None,
                Some(wait) if wait <= SOON => Retry::Soon,
                Some(_) => Retry::Late,
                None => Retry::Never,
            };
            Some((&rate.rule, retry))
        });
        let (rule, retry) = exceeded.max_by_key(|&(_, retry)| retry)?;
        Some((rule.clone(), retry))
    }

    /// Makes the client's next request for admission find rates that delay.
    pub(in crate::relay) fn spare(&mut self) {
        self.rates.iter().for_each(Rate::spare);
        self.is_spared = true;
    }

    /// Whether that request is due.
    pub(in crate::relay) fn is_spared(&self) -> bool {
        self.is_spared
    }

    pub(in crate::relay) fn charge(&self, Load { messages, bytes }: Load) {
        let (now, amount) = (nanos_since(self.start), Amount { messages, bytes });
        for rate in &self.rates {
            rate.bucket.charge(now, amount.of(rate.kind));
        }
    }
}

/// The longest time for which a sender may resend one message without being taken for a loop.
const SOON: Duration = Duration::from_secs(10);
