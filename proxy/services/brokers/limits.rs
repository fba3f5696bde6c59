//! The brokers' own size limits, and the rules that permit more.
//!
//! A broker may have another limit for each client, so its limit is compared only with the rules of the client that has
//! met it. Each [`Conflict`] is logged once. It ends when the rule is lowered, when the broker advertises another limit, or
//! when the broker is away, because it may return with other settings. A refusal also ends after an hour.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::hash::{BuildHasher, RandomState};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use gate::{BrokerLimit, LimitSign};
use policy::{AddressSyntax, Direction, Limit, Limits, Mode, PROTOCOL_SYNTAXES, Policy, RuleLabel};
use tracing::warn;

use super::cuts::Cuts;
use crate::services::lock::lock;
use crate::services::names::{ConnectionFields, without_signatures};
use crate::services::traffic::{Note, ProblemKind, ProblemReport, SizeClass};

/// What all brokers have shown.
#[derive(Debug, Default)]
pub(crate) struct BrokerLimits(Mutex<EvidenceTable>);

#[derive(Debug, Default)]
struct EvidenceTable {
    /// At most twice [`MAX_BY_USER`].
    evidence: HashMap<u64, LimitEvidence>,
    /// The conflicts of that evidence.
    logged: BTreeSet<Conflict>,
    hasher: RandomState,
}

/// A limit that one client has met.
#[derive(Debug)]
struct LimitEvidence {
    broker: Arc<str>,
    sign: LimitSign,
    size: Option<u64>,
    /// The client, the address of its link or else an empty one, and the time.
    sender: Note,
    /// Its rules with a size, the largest first; at most [`MAX_RULES`].
    rules: Vec<Limit>,
    /// The largest of these sizes at that time.
    permitted: u64,
}

/// A rule that permits messages that a broker does not take.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Conflict {
    pub(crate) sign: LimitSign,
    pub(super) broker: Arc<str>,
    pub(super) protocol: &'static str,
    pub(super) size: Option<u64>,
    pub(super) rule: String,
}

impl BrokerLimits {
    /// Records what a broker has shown to a client with these limits.
    #[cold]
    pub(crate) fn record(
        &self,
        broker: &Arc<str>,
        shown: &BrokerLimit,
        fields: &ConnectionFields<'_>,
        limits: &Limits,
    ) {
        let address = shown.address.as_deref().unwrap_or_default();
        let says_nothing = shown.size.is_none()
            && match shown.sign {
                LimitSign::Advertised => lock(&self.0).evidence.is_empty(),
                // The message may have been over its rule too.
                LimitSign::Refused => limits.policy().mode() == Mode::DryRun,
            };
        if says_nothing || limits.is_management(address.as_bytes()) {
            return;
        }

        let rules = rules_of(limits, address);
        let evidence = LimitEvidence {
            broker: Arc::clone(broker),
            sign: shown.sign,
            size: shown.size,
            sender: Note::of_sender(fields, limits, address),
            permitted: rules.first().map_or(0, |it| it.size.0),
            rules,
        };

        let mut table = lock(&self.0);
        table.forget_outdated_by(&evidence);
        if evidence.size.is_some() || evidence.sign == LimitSign::Refused {
            table.add(evidence);
        }
    }

    /// Compares all evidence with new rules. That can take long, so the clients' threads do not wait for it.
    pub(crate) fn follow(&self, policy: &Arc<Policy>) {
        let mut all = std::mem::take(&mut lock(&self.0).evidence);
        all.retain(|_, evidence| evidence.is_recent());
        for evidence in all.values_mut() {
            evidence.rules = rules_of(&evidence.sender.limits(policy), &evidence.sender.address);
        }
        let mut table = lock(&self.0);
        all.into_values().for_each(|evidence| table.add(evidence));
        table.forget_ended_conflicts();
    }

    /// Forgets the limits of a broker that is away.
    pub(super) fn forget(&self, broker: &str) {
        lock(&self.0).retain(|evidence| *evidence.broker != *broker);
    }

    /// The current conflicts, each with the time since a client last met it.
    pub(crate) fn conflicts(&self) -> BTreeMap<Conflict, Duration> {
        let mut table = lock(&self.0);
        table.retain(LimitEvidence::is_recent);
        let mut conflicts = BTreeMap::new();
        for evidence in table.evidence.values() {
            for conflict in evidence.conflicts() {
                let age = conflicts.entry(conflict).or_insert(Duration::MAX);
                *age = evidence.sender.at.elapsed().min(*age);
            }
        }
        conflicts
    }

    /// Completes the limits of some classes. MQTT 3, for example, is named no limit, but has that of MQTT 5.0.
    pub(super) fn shared_with(&self, mut classes: Vec<SizeClass>, cuts: &Cuts) -> Vec<SizeClass> {
        let mut highest = HashMap::new();
        for evidence in lock(&self.0).evidence.values().filter(|it| it.is_recent()) {
            if let Some(size) = evidence.size.filter(|size| *size > 0) {
                let shown = (size, evidence.sender.at);
                let known = highest
                    .entry((Arc::clone(&evidence.broker), evidence.sender.syntax))
                    .or_insert(shown);
                *known = shown.max(*known);
            }
        }

        for class in &mut classes {
            let syntax = class.largest.syntax;
            let size = class.largest.size;
            class.share_limit(|upstream| {
                let &(limit, named_at) = highest.get(&(Arc::clone(upstream), syntax))?;
                // In MQTT 3, only a cut shows the limit. That of a larger message says nothing about this one.
                let may_be_cut = syntax == AddressSyntax::Topic && size > limit;
                let cut_at = may_be_cut
                    .then(|| cuts.latest_of(upstream, limit + 1..=size))
                    .flatten();
                Some((limit, cut_at.map_or(named_at, |at| at.max(named_at))))
            });
        }

        classes
    }

    /// The lowest limit that a broker has named in any way to clients of one protocol.
    pub(crate) fn lowest_of(&self, broker: &str, syntax: AddressSyntax) -> Option<u64> {
        let table = lock(&self.0);
        let own = table
            .evidence
            .values()
            .filter(|it| it.is_of(broker, syntax) && it.is_recent());
        own.filter_map(|it| it.size).min()
    }

    /// The lowest limit that a broker has advertised in a protocol, and the rules that were compared with any of its limits.
    pub(crate) fn advertised_by(
        &self,
        broker: &str,
        syntax: AddressSyntax,
    ) -> Option<(u64, BTreeSet<RuleLabel>)> {
        let table = lock(&self.0);
        let own = table
            .evidence
            .values()
            .filter(|it| it.sign == LimitSign::Advertised && it.is_of(broker, syntax));
        let lowest = own.clone().filter_map(|it| it.size).min()?;
        let rules = own.flat_map(|it| &it.rules).map(|it| it.rule.clone());
        Some((lowest, rules.collect()))
    }
}

impl EvidenceTable {
    /// Clients with the same user, address and largest rule share an entry. In a full table, the rule is enough.
    fn key(&self, evidence: &LimitEvidence) -> u64 {
        let LimitEvidence {
            broker,
            sign,
            sender,
            rules,
            ..
        } = evidence;

        let by_rule = self.hasher.hash_one((
            broker,
            sign,
            sender.syntax,
            rules.first().map(|it| &it.rule),
        ));
        let by_user = self.hasher.hash_one((
            by_rule,
            &sender.client.vhost,
            &sender.client.user,
            &sender.address,
        ));

        if self.evidence.len() < MAX_BY_USER || self.evidence.contains_key(&by_user) {
            by_user
        } else {
            by_rule
        }
    }

    /// If the same user meets another limit than before, the broker has been changed. What other clients have shown of
    /// the earlier limit is then outdated too.
    fn forget_outdated_by(&mut self, new: &LimitEvidence) {
        if new.sign == LimitSign::Refused {
            return self.retain(LimitEvidence::is_recent);
        }
        if let Some(old) = self.evidence.get(&self.key(new))
            && old.size != new.size
            && (&old.sender.client.user, &old.sender.address)
                == (&new.sender.client.user, &new.sender.address)
        {
            let outdated = [old.size, None];
            self.retain(|it| {
                !it.is_of(&new.broker, new.sender.syntax) || !outdated.contains(&it.size)
            });
        }
    }

    fn add(&mut self, evidence: LimitEvidence) {
        let key = self.key(&evidence);
        match self.evidence.get(&key) {
            None if self.evidence.len() >= 2 * MAX_BY_USER => return,
            // Of the limits in a shared entry, the lowest matters.
            Some(known) if evidence.sign == LimitSign::Advertised && known.size < evidence.size => {
                return;
            }
            _ => {}
        }

        for conflict in evidence.conflicts() {
            if !self.logged.contains(&conflict) {
                conflict.log(&evidence.sender);
                self.logged.insert(conflict);
            }
        }

        let size = evidence.size;
        let replaced = self.evidence.insert(key, evidence);
        if replaced.is_some_and(|old| old.size != size) {
            self.forget_ended_conflicts();
        }
    }

    fn retain(&mut self, keep: impl Fn(&LimitEvidence) -> bool) {
        let before = self.evidence.len();
        self.evidence.retain(|_, evidence| keep(evidence));
        if self.evidence.len() < before {
            self.forget_ended_conflicts();
        }
    }

    /// Lets a conflict that has ended be logged again if it returns.
    fn forget_ended_conflicts(&mut self) {
        self.logged = self
            .evidence
            .values()
            .flat_map(LimitEvidence::conflicts)
            .collect();
    }
}

impl LimitEvidence {
    fn is_of(&self, broker: &str, syntax: AddressSyntax) -> bool {
        *self.broker == *broker && self.sender.syntax == syntax
    }

    fn is_recent(&self) -> bool {
        self.sign == LimitSign::Advertised || self.sender.at.elapsed() < REFUSAL_KEPT
    }

    fn conflicts(&self) -> impl Iterator<Item = Conflict> {
        let permits_more = |rule: &&Limit| match self.size {
            Some(size) => rule.size.0 > size,
            // The broker's limit is only known to be below the largest rule of that time.
            None => self.permitted > 0 && rule.size.0 >= self.permitted,
        };
        self.rules.iter().filter(permits_more).map(|rule| Conflict {
            sign: self.sign,
            broker: Arc::clone(&self.broker),
            protocol: protocol_of(self.sender.syntax),
            size: self.size,
            rule: without_signatures(&rule.rule),
        })
    }
}

impl Conflict {
    /// What to do, and when the conflict then ends.
    pub(crate) fn remedy(sign: LimitSign) -> &'static str {
        match sign {
            LimitSign::Advertised => {
                "Lower the rule, or raise the broker's limit. A raised limit ends this finding when a user that \
                has met the old one reconnects, or when sizegate restarts."
            }
            LimitSign::Refused => {
                "Lower the rule, or raise the broker's limit. With a raised limit, this finding ends an hour after the last refusal."
            }
        }
    }

    pub(crate) fn is_about(&self, broker: &str) -> bool {
        *self.broker == *broker
    }

    pub(crate) fn text(&self) -> String {
        let Self {
            broker,
            rule,
            protocol,
            ..
        } = self;
        let size = self
            .size
            .map_or(String::new(), |size| format!(" of {size} bytes"));
        match self.sign {
            LimitSign::Advertised => {
                format!(
                    "{rule} permits more than the limit{size} of the broker {broker} for {protocol}"
                )
            }
            LimitSign::Refused => format!(
                "{rule} has permitted a message that the broker {broker} refused for its own size limit{size} in {protocol}"
            ),
        }
    }

    /// The conflict as `sizegate top` shows it.
    pub(crate) fn problem(&self, age: Duration) -> ProblemReport {
        ProblemReport {
            age_seconds: age.as_secs(),
            ..ProblemReport::new(self.kind(), &self.text())
        }
    }

    /// The message of its log line.
    fn kind(&self) -> ProblemKind {
        match self.sign {
            LimitSign::Advertised => ProblemKind::BrokerLimitBelowRule,
            LimitSign::Refused => ProblemKind::BrokerRefusedMessage,
        }
    }

    fn log(&self, sender: &Note) {
        warn!(
            broker = &*self.broker,
            broker_limit = self.size,
            rule = self.rule,
            user = sender.client.user.as_deref(),
            client = sender.client.client.as_deref(),
            hint = Self::remedy(self.sign),
            "{}",
            self.kind()
        );
    }
}

pub(crate) fn protocol_of(syntax: AddressSyntax) -> &'static str {
    let found = PROTOCOL_SYNTAXES.into_iter().find(|(_, it)| *it == syntax);
    found.expect("each syntax belongs to a protocol").0
}

/// See [`LimitEvidence::rules`]. A rule without a size leaves the decision to the broker.
fn rules_of(limits: &Limits, address: &str) -> Vec<Limit> {
    let mut rules = match address {
        "" => Vec::from_iter(limits.all(Direction::ToBroker)),
        _ => vec![limits.limit(Direction::ToBroker, address.as_bytes())],
    };
    rules.retain(|rule| rule.size.0 > 0);
    if rules.len() > MAX_RULES {
        rules.select_nth_unstable_by_key(MAX_RULES, |rule| Reverse(rule.size.0));
        rules.truncate(MAX_RULES);
    }
    rules.sort_by_key(|rule| Reverse(rule.size.0));
    rules.into_iter().cloned().collect()
}

const MAX_BY_USER: usize = 128;
/// An operator who has mended these learns of the others then.
const MAX_RULES: usize = 8;
/// As long as sizegate's own refusals are listed.
const REFUSAL_KEPT: Duration = Duration::from_hours(1);
