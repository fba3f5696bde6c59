//! The senders whose connections a broker keeps ending within a permitted message.
//!
//! That is all that MQTT 3 shows of the broker's own limit. A restart of the broker cuts uploads too, but all at once. So a
//! cut counts again only if its connection began after the previous one. And the cuts are forgotten when the broker's port
//! is found closed, for which it is checked after a cut.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use policy::Policy;
use tokio::sync::Notify;
use tokio::time::Instant;
use tracing::warn;

use crate::services::lock::lock;
use crate::services::names::{ClientKey, ConnectionFields};
use crate::services::traffic::{Note, ProblemKind, ProblemReport};

#[derive(Debug, Default)]
pub(crate) struct Cuts {
    /// At most [`MAX_SENDERS`], the one with the oldest cut first.
    senders: Mutex<Vec<RepeatedCut>>,
    /// The brokers that need a port check.
    to_probe: Mutex<BTreeSet<Arc<str>>>,
    probe_requests: Notify,
}

/// The cuts of one user, or of one IP address without a user. A client id may change with each connection.
#[derive(Clone, Debug)]
pub(crate) struct RepeatedCut {
    pub(crate) broker: Arc<str>,
    /// The message of the latest one.
    pub(crate) message: Note,
    count: u64,
    at: Instant,
}

impl Cuts {
    /// Records the cut of a connection that began at `connected`.
    #[cold]
    pub(crate) fn record(
        &self,
        broker: &Arc<str>,
        message: &Note,
        fields: &ConnectionFields<'_>,
        connected: Instant,
    ) {
        let mut cut = RepeatedCut::first(broker, message, fields);
        let mut cuts = self.current();

        match cuts
            .iter()
            .enumerate()
            .find(|(_, earlier)| earlier.sender() == cut.sender())
        {
            Some((_, earlier)) if connected < earlier.at => return,
            Some((position, _)) => cut.count += cuts.remove(position).count,
            // A fleet that is cut in turn must not displace each sender before its second cut.
            None if cuts.len() == MAX_SENDERS => {
                match cuts.iter().rposition(|earlier| earlier.count == 1) {
                    Some(position) => _ = cuts.remove(position),
                    None => return,
                }
            }
            None => {}
        }

        if cut.count == MIN_REPEATED
            && cuts
                .iter()
                .filter(|earlier| earlier.count >= MIN_REPEATED)
                .count()
                < MAX_SHOWN
        {
            cut.log(fields);
        }
        cuts.push(cut);
    }

    /// Asks for a check whether a broker that has just cut a message is stopping.
    #[cold]
    pub(crate) fn request_probe(
        &self,
        broker: &Arc<str>,
        message: &Note,
        fields: &ConnectionFields<'_>,
    ) {
        let cut = RepeatedCut::first(broker, message, fields);
        let cuts = self.current();
        // Senders that resend for ever must not cause checks for ever.
        let needs_check = match cuts.iter().find(|it| it.sender() == cut.sender()) {
            Some(earlier) => earlier.count < MIN_REPEATED,
            None => cuts.len() < MAX_SENDERS,
        };
        if needs_check {
            lock(&self.to_probe).insert(Arc::clone(broker));
            self.probe_requests.notify_one();
        }
    }

    /// Waits for such a request, and returns the brokers of all since the last call.
    pub(crate) async fn next_to_probe(&self) -> BTreeSet<Arc<str>> {
        self.probe_requests.notified().await;
        std::mem::take(&mut lock(&self.to_probe))
    }

    /// The newest first.
    pub(crate) fn repeated(&self) -> Vec<RepeatedCut> {
        let cuts = self.current();
        cuts.iter()
            .rev()
            .filter(|it| it.count >= MIN_REPEATED)
            .take(MAX_SHOWN)
            .cloned()
            .collect()
    }

    /// When a broker last cut a message of one of these sizes.
    pub(super) fn latest_of(&self, broker: &str, sizes: RangeInclusive<u64>) -> Option<Instant> {
        let cuts = self.current();
        let latest = cuts
            .iter()
            .rfind(|it| *it.broker == *broker && sizes.contains(&it.message.size));
        latest.map(|it| it.at)
    }

    /// Forgets the messages that new limits refuse.
    pub(crate) fn follow(&self, policy: &Arc<Policy>) {
        self.current()
            .retain(|it| it.message.limit_under(policy).allows(it.message.size));
    }

    /// Forgets the cuts of a broker that is away.
    pub(crate) fn forget(&self, broker: &str) {
        self.current().retain(|it| *it.broker != *broker);
    }

    fn current(&self) -> MutexGuard<'_, Vec<RepeatedCut>> {
        let mut cuts = lock(&self.senders);
        cuts.retain(|it| it.at.elapsed() < KEPT);
        cuts
    }
}

impl RepeatedCut {
    pub(crate) const HINT: &str = "the likely cause is the broker's own size limit, so raise that or lower the rule; \
        a duplicate client id, a keep-alive or restarts behind another proxy can do the same; it is listed until an hour after the last cut";

    fn first(broker: &Arc<str>, message: &Note, fields: &ConnectionFields<'_>) -> Self {
        let mut message = message.clone();
        // The message may be older than the login.
        message.message.client = ClientKey::new(fields);
        Self {
            broker: Arc::clone(broker),
            message,
            count: 1,
            at: Instant::now(),
        }
    }

    pub(crate) fn text(&self) -> String {
        let Self {
            broker,
            message,
            count,
            ..
        } = self;
        let sender = message
            .client_name()
            .unwrap_or_else(|| message.peer.to_string());
        format!(
            "the broker {broker} has ended {count} connections of {sender} within a permitted message, last of {} bytes to {}",
            message.size, message.address
        )
    }

    pub(crate) fn problem(&self) -> ProblemReport {
        let Self {
            broker, message, ..
        } = self;
        let text = format!(
            "{} bytes to {}; likely over the own limit of {broker}",
            message.size, message.address
        );
        ProblemReport {
            client: message.client_name(),
            vhost: message.client.vhost.clone(),
            peer: Some(message.peer),
            count: self.count,
            age_seconds: self.at.elapsed().as_secs(),
            ..ProblemReport::new(KIND, &text)
        }
    }

    fn sender(&self) -> (&str, Result<&str, IpAddr>) {
        (
            &self.broker,
            self.message.client.user.as_deref().ok_or(self.message.peer),
        )
    }

    fn log(&self, fields: &ConnectionFields<'_>) {
        let Self {
            broker, message, ..
        } = self;
        warn!(
            connection = fields.connection,
            peer = %fields.peer,
            user = message.client.user.as_deref(),
            client = message.client.client.as_deref(),
            broker = &**broker,
            address = message.address,
            size = message.size,
            hint = Self::HINT,
            "{KIND}"
        );
    }
}

const KIND: ProblemKind = ProblemKind::BrokerCutMessage;
/// A broker that stops can accept and cut one more connection.
const MIN_REPEATED: u64 = 3;
const MAX_SENDERS: usize = 128;
const MAX_SHOWN: usize = 16;
/// As long as sizegate's own refusals are listed.
const KEPT: Duration = Duration::from_hours(1);
