//! What a change may do to the messages that the tables do not list.
//!
//! Each observed message belongs to a size class, which knows its largest message and the names in which the others may
//! differ. So a change is certain if it can lower the limit of no class below that size. While no sender lacks
//! a row, the clients also tell which clients exist, and the largest message of each.

use std::cell::LazyCell;
use std::collections::{BTreeMap, HashSet};
use std::time::Duration;

use policy::{
    AddressPattern, AddressSyntax, Comparison, Direction, Identity, KindSet, Limit, Lowering,
    PartlyKnown, Rule, RuleLabel, RuleReach, Selector, SelectorKind, VerdictKind, selectors,
};

use super::change::{CompiledLimits, PlannedChange};
use crate::services::names::ClientKey;
use crate::services::traffic::sizes::shape::{is_unsafe, shape};
use crate::services::traffic::{MAX_UNSAMPLED, Note, Peak, SizeClass, is_sampled};
use crate::tools::report::observed::Observed;

/// The messages of one process in one direction.
pub(super) struct HiddenMessages<'a> {
    observed: &'a Observed,
    direction: Direction,
    change: &'a PlannedChange,
    /// Whether each small message has been a sample, as on a young and quiet site.
    has_all_samples: bool,
}

/// What is known about a new rule that decides on no listed message. Of several nodes, the last variant counts.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Reach {
    Unmatched,
    Unknown,
    /// By this rule.
    Outranked(RuleLabel),
}

/// The reason for each new limit that may refuse a hidden message, by its rule.
pub(super) type Doubts = BTreeMap<RuleLabel, String>;

pub(super) fn compare<'a>(
    now: &'a CompiledLimits,
    then: &'a CompiledLimits,
    direction: Direction,
) -> Comparison<'a> {
    let [now, then] = [now, then].map(|it| (&**it.judge.policy(), &it.rules.of(direction)[..]));
    Comparison::new(direction, now, then)
}

impl<'a> HiddenMessages<'a> {
    pub(super) fn new(
        observed: &'a Observed,
        direction: Direction,
        change: &'a PlannedChange,
    ) -> Self {
        let (day, most) = (observed.all.of(direction).day, *MAX_UNSAMPLED.of(direction));
        let small = observed
            .classes_of(direction)
            .iter()
            .filter(|it| it.largest.size <= most);
        let samples: u64 = small.map(|it| it.samples).sum();
        let counts_all = observed.uptime < COUNTED && observed.earlier_starts.is_none();
        let has_all_samples = counts_all && day.messages() == samples + day.above(most);
        Self {
            observed,
            direction,
            change,
            has_all_samples,
        }
    }

    /// Adds the doubts about the limits for which `is_open` is true.
    pub(super) fn doubt(
        &self,
        comparison: &Comparison<'_>,
        is_open: impl Fn(&Limit) -> bool,
        doubts: &mut Doubts,
    ) {
        let PlannedChange { now, then, .. } = self.change;
        // A message that has passed only because of a dry run or of `warn` has had no limit.
        let had_no_limit = |class: &&SizeClass| {
            class.largest.verdict != VerdictKind::Allowed
                || class.first_reloads != self.observed.reloads
        };

        let classes = Vec::from_iter(self.classes());
        self.doubt_classes(comparison, &classes, &is_open, doubts);

        if now.is_dry_run() || self.change.may_end_warning() {
            // If the dry run continues, only its new rules can cause a doubt.
            let tried = now
                .rules
                .of(self.direction)
                .iter()
                .take_while(|_| then.is_dry_run());
            let tried = HashSet::<_>::from_iter(tried.map(|rule| rule.limit().rule.name()));
            let is_open = |limit: &Limit| is_open(limit) && !tried.contains(&limit.rule.name());
            let classes = Vec::from_iter(self.classes().filter(had_no_limit));
            let no_limits = CompiledLimits::none();
            let from_none = compare(&no_limits, then, self.direction);
            self.doubt_classes(&from_none, &classes, &is_open, doubts);
        }
    }

    fn doubt_classes(
        &self,
        comparison: &Comparison<'_>,
        classes: &[&SizeClass],
        is_open: &dyn Fn(&Limit) -> bool,
        doubts: &mut Doubts,
    ) {
        // Few clients are affected at all, so only those are tried with each class.
        let suspects = LazyCell::new(|| {
            let is_affected = |peak: &&Peak| {
                let note = &peak.largest.note;
                self.anything_of(note).any(|messages| {
                    !comparison
                        .lowerings(&messages, [0, note.size], is_open)
                        .is_empty()
                })
            };
            self.all_clients()
                .map(|clients| Vec::from_iter(clients.filter(is_affected)))
        });

        for class in classes {
            if doubts.len() >= MAX_DOUBTS {
                return;
            }
            let lowerings = |messages: &PartlyKnown<'_>, largest, doubts: &Doubts| {
                let is_new = |limit: &Limit| {
                    doubts.len() < MAX_DOUBTS && is_open(limit) && !doubts.contains_key(&limit.rule)
                };
                comparison.lowerings(messages, [class.smallest, largest], is_new)
            };
            let messages = self.messages_of(class);
            let largest = if self.lacks_receivers() {
                self.largest_delivery()
            } else {
                class.accepted_size()
            };
            if lowerings(&messages, largest, doubts).is_empty() {
                continue;
            }

            let hides_clients = !class.known.has_all(ClientKey::KINDS);
            let parts = match &*suspects {
                Some(clients) if hides_clients && !messages.has_aliases => {
                    let part = |client: &&'a Peak| self.part_of(class, &messages, client);
                    clients.iter().filter_map(part).collect()
                }
                _ => vec![(messages, largest)],
            };

            for (messages, largest) in parts {
                for lowering in lowerings(&messages, largest, doubts) {
                    let rule = lowering.limit.rule.clone();
                    doubts.insert(rule, reason(&lowering, class, &messages));
                }
            }
        }
    }

    /// What is known about each of these rules. A generated file may have too many to try, and the others stay unknown.
    pub(super) fn reach(&self, comparison: &Comparison<'_>, rules: &[&Rule]) -> Vec<Reach> {
        let rows = 1 + self.observed.classes_of(self.direction).len() + self.observed.clients.len();
        let Some(first) = rules.chunks(1 + MAX_TRIES / rows).next() else {
            return Vec::new();
        };

        let mut found = self.try_rules(comparison, first);
        found.resize_with(rules.len(), || Reach::Unknown);
        found
    }

    fn try_rules(&self, comparison: &Comparison<'_>, rules: &[&Rule]) -> Vec<Reach> {
        let matching = |all: &mut dyn Iterator<Item = PartlyKnown<'_>>| {
            let mut matches = vec![false; rules.len()];
            for messages in all {
                let (open, flags): (Vec<&Rule>, Vec<_>) = rules
                    .iter()
                    .copied()
                    .zip(&mut matches)
                    .filter(|(_, is_matched)| !**is_matched)
                    .unzip();
                let reaches = comparison.reach(open.into_iter(), &messages);
                for (reach, flag) in reaches.into_iter().zip(flags) {
                    *flag = !matches!(reach, RuleReach::Unmatched);
                }
            }
            matches
        };

        let in_class = matching(&mut self.classes().map(|class| self.messages_of(class)));
        let of_client = match self.all_clients() {
            Some(clients) if in_class.contains(&true) => {
                matching(&mut clients.flat_map(|peak| self.anything_of(&peak.largest.note)))
            }
            _ => in_class.clone(),
        };
        let both = in_class.into_iter().zip(of_client);
        let mut found = Vec::from_iter(both.map(|pair| match pair {
            (true, true) => Reach::Unknown,
            _ => Reach::Unmatched,
        }));

        let of_classes = self.classes().map(|class| &class.largest);
        let notes = self.observed.notes().chain(of_classes);
        for note in notes.filter(|note| note.direction == self.direction) {
            let open = rules
                .iter()
                .copied()
                .zip(&mut found)
                .take(MAX_RANKED)
                .filter(|(_, reach)| **reach == Reach::Unknown);
            let (open, results): (Vec<&Rule>, Vec<_>) = open.unzip();
            let reaches = comparison.reach(open.into_iter(), &noted(note));
            for (reach, result) in reaches.into_iter().zip(results) {
                if let RuleReach::Outranked(winner) = reach {
                    *result = Reach::Outranked(winner.rule.clone());
                }
            }
        }

        found
    }

    /// The classes, without those of a management address, which has a limit of its own.
    fn classes(&self) -> impl Iterator<Item = &'a SizeClass> {
        self.observed
            .classes_of(self.direction)
            .iter()
            .filter(|class| {
                let (note, policy) = (&class.largest, self.change.then.judge.policy());
                class.is_shared()
                    || self.is_sample(class)
                    || !note.limits(policy).is_management(note.address.as_bytes())
            })
    }

    /// Whether a class also stands for smaller messages to any address.
    fn is_sample(&self, class: &SizeClass) -> bool {
        let note = &class.largest;
        let is_small =
            note.verdict == VerdictKind::Allowed && is_sampled(self.direction, note.size);
        is_small && !self.has_all_samples
            || self.direction == Direction::ToClient && self.observed.has_only_peaks
    }

    fn messages_of<'c>(&self, class: &'c SizeClass) -> PartlyKnown<'c> {
        let note = &class.largest;
        let knows_address = !self.is_sample(class)
            && !note.lacks_address()
            && class.known.has(SelectorKind::Address);
        PartlyKnown {
            known: match self.lacks_receivers() {
                true => KindSet::default(),
                false => class.known,
            },
            has_aliases: class.has_aliases || note.may_lack_alias(),
            address: (knows_address && class.prefix.is_none()).then_some(&*note.address),
            pattern: pattern_of(class).filter(|_| knows_address),
            ..noted(note)
        }
    }

    /// The messages of a class that may be from one client, and their largest size.
    fn part_of<'c>(
        &self,
        class: &SizeClass,
        all: &PartlyKnown<'c>,
        client: &'c Peak,
    ) -> Option<(PartlyKnown<'c>, u64)> {
        let has_passed =
            class.largest.verdict != VerdictKind::Denied && !self.observed.has_only_peaks;
        let note = if has_passed {
            &client.passed.as_ref()?.note
        } else {
            &client.largest.note
        };
        let same = note.kinds_like(&class.largest);
        let is_member = same.has_all(all.known & ClientKey::KINDS);
        if !is_member || note.size < class.smallest {
            return None;
        }

        let own = noted(note);
        let part = PartlyKnown {
            who: Identity {
                vhost: own.who.vhost,
                user: own.who.user,
                client: own.who.client,
                ..all.who
            },
            known: own.known & ClientKey::KINDS | all.known & !ClientKey::KINDS,
            has_aliases: own.has_aliases,
            ..all.clone()
        };
        Some((part, note.size.min(class.accepted_size())))
    }

    /// Any message of the client of a note, in each protocol of the site.
    fn anything_of<'n>(&self, note: &'n Note) -> impl Iterator<Item = PartlyKnown<'n>> {
        let classes = self.observed.classes_of(self.direction);
        let syntaxes = policy::all_syntaxes()
            .into_iter()
            .filter(|syntax| classes.iter().any(|it| it.largest.syntax == *syntax));
        syntaxes.map(move |syntax| PartlyKnown {
            syntax,
            known: note.known() & ClientKey::KINDS,
            address: None,
            ..noted(note)
        })
    }

    /// The largest messages of each client; none if the table may have lost a client.
    fn all_clients(&self) -> Option<impl Iterator<Item = &'a Peak>> {
        let clients = &self.observed.clients;
        let peaks = clients.iter().filter_map(|it| it.peaks.of(self.direction));
        (!self.observed.omitted_clients.lacks_sizes).then_some(peaks)
    }

    /// Whether an older snapshot knows nothing of some deliveries.
    fn lacks_receivers(&self) -> bool {
        self.direction == Direction::ToClient
            && self.observed.has_only_peaks
            && self.all_clients().is_none()
    }

    fn largest_delivery(&self) -> u64 {
        let rules = self
            .observed
            .rules
            .iter()
            .filter(|it| it.direction == self.direction.as_str());
        let listed = self.observed.deliveries.iter().map(|it| it.largest.size);
        rules.map(|it| it.largest).chain(listed).max().unwrap_or(0)
    }
}

/// The one message that a note describes.
pub(super) fn noted(note: &Note) -> PartlyKnown<'_> {
    PartlyKnown {
        syntax: note.syntax,
        who: note.identity(),
        known: note.known(),
        has_aliases: note.has_aliases() || note.may_lack_alias(),
        address: (!note.lacks_address()).then_some(&*note.address),
        pattern: None,
    }
}

/// A pattern for all addresses of a class that has several.
fn pattern_of(class: &SizeClass) -> Option<AddressPattern> {
    let (prefix, note) = (class.prefix.as_deref()?, &class.largest);
    // Rules see an AMQP address in further spellings, such as the queue of `address::queue`.
    let has_one_spelling = note.syntax == AddressSyntax::Topic
        || !class.has_several_shapes
            && !note.address.starts_with('/')
            && !note.address.contains(':');
    let text = match class.has_several_shapes {
        true => format!("{prefix}*"),
        false => shape(&note.address).replace("/#", "*"),
    };
    let is_plain = !text.starts_with('*')
        && !text.contains(|c| c != '*' && is_unsafe(c) || "+#>% ".contains(c));
    match selectors(&format!("address:{text}")).ok()?.pop()? {
        Selector::Address(pattern) if has_one_spelling && is_plain => Some(pattern),
        _ => None,
    }
}

/// Why it is unknown whether a lower limit refuses one of these messages.
fn reason(lowering: &Lowering<'_>, class: &SizeClass, messages: &PartlyKnown<'_>) -> String {
    let cause = &lowering.cause.rule;
    let name = cause.typed().unwrap_or(cause);

    let why = cause
        .selectors()
        .iter()
        .find_map(|selector| match selector {
            Selector::Address(_) if messages.address.is_some() => None,
            Selector::Address(_) if class.largest.lacks_address() => {
                Some("may match a queue or the end of a very long address, which are not recorded")
            }
            Selector::Address(_) if !class.known.has(SelectorKind::Address) => {
                Some("may match a routing key in CC or BCC, which is not recorded")
            }
            Selector::Address(_) if class.prefix.is_some() => {
                Some("may be among the addresses that a full table has merged")
            }
            Selector::Address(_) => {
                Some("may match smaller messages, whose addresses are only sampled")
            }
            _ if !messages.hides(selector) => {
                let name = match selector.kind() {
                    SelectorKind::Client => messages.who.client,
                    SelectorKind::Peer => None,
                    _ => messages.who.user,
                };
                name.is_some_and(policy::is_masked).then_some(MASKED)
            }
            Selector::Peer(_) => {
                Some("may be among a sender's further IP addresses, which are not recorded")
            }
            Selector::User(_) | Selector::Group(_) | Selector::Vhost(_) if messages.has_aliases => {
                Some("may match a further name of a client, such as the subject of a token")
            }
            _ if !class.largest.known().has(selector.kind()) => Some(UNRECORDED),
            _ => Some(MERGED),
        });

    format!(
        "{name} {}.",
        why.unwrap_or("may refuse messages that a larger one hides in the tables")
    )
}

pub(super) const MASKED: &str = "may match the hidden part of a masked name";
pub(super) const UNRECORDED: &str = "may match a name that is not recorded";
const MERGED: &str = "may be among the senders that a full table has merged";
/// Up to this uptime, the sums of the last day count all messages.
const COUNTED: Duration = Duration::from_hours(23);
/// One doubt decides the verdict, and each further one costs a search of all rules.
const MAX_DOUBTS: usize = 64;
/// The most new rules for which an outranking one is searched.
const MAX_RANKED: usize = 200;
/// The most pairs of a new rule and a row of a table that are compared.
const MAX_TRIES: usize = 400_000;
