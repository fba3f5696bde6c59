//! The report's rows for addresses: their sizes from the classes, and their estimated load.
//!
//! A full table of classes drops the names of the smallest messages, however many these are. And the sampler may miss a rare
//! address. So the estimate alone creates a row for an address with much traffic, or for one that no shared row includes.
//! An address with several vhosts gets a part for each, which a filter shows instead.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::time::Duration;

use policy::MARK;

use super::collect::{Reporter, name};
use super::marks::{MANY_USERS, NO_USER, are_several};
use super::observed::Observed;
use super::{AddressReport, ClientName};
use crate::services::traffic::{
    AddressLoad, Load, MAX_UNSAMPLED, Note, SizeClass, sender_hash, smallest_similar,
};

/// What is known about an address, or about its part in one vhost.
#[derive(Default)]
struct Sources<'a> {
    /// The largest first.
    classes: Vec<&'a SizeClass>,
    estimates: Vec<&'a AddressLoad>,
}

/// The rows, the one with the largest message first.
pub(super) fn address_rows(reporter: &Reporter<'_>) -> Vec<AddressReport> {
    let observed = reporter.observed;
    let estimates = estimates(observed).into_iter().flatten();
    let mut by_address = BTreeMap::<_, Sources<'_>>::new();
    for class in &observed.classes {
        let name = row_name(&class.largest.address, class.prefix.as_deref());
        by_address.entry(name).or_default().classes.push(class);
    }
    for estimate in estimates.clone() {
        let name = row_name(&estimate.note.address, None);
        by_address.entry(name).or_default().estimates.push(estimate);
    }

    let writer = RowWriter::new(reporter);
    let all = sum(estimates);
    let mut rows = Vec::new();
    for (address, sources) in &by_address {
        if (!sources.classes.is_empty() || sources.is_busy(all) || !writer.may_be_shared(address))
            && let Some(mut row) = writer.row(address, sources)
        {
            let parts = sources.by_vhost();
            if are_several(parts.keys().copied()) {
                let row_of = |part| writer.row(address, part);
                row.by_vhost = parts.values().filter_map(row_of).collect();
            }
            rows.push(row);
        }
    }
    rows.sort_by_key(|row| Reverse(row.largest));
    rows
}

impl<'a> Sources<'a> {
    fn is_busy(&self, all: Load) -> bool {
        let own = sum(self.estimates.iter().copied());
        own.messages > all.messages / BUSY_PART || own.bytes > all.bytes / BUSY_PART
    }

    fn by_vhost(&self) -> BTreeMap<Option<&'a str>, Self> {
        let mut parts = BTreeMap::<_, Self>::new();
        for &class in &self.classes {
            let vhost = class.largest.client.vhost.as_deref();
            parts.entry(vhost).or_default().classes.push(class);
        }
        for &estimate in &self.estimates {
            let vhost = estimate.note.client.vhost.as_deref();
            parts.entry(vhost).or_default().estimates.push(estimate);
        }
        parts
    }

    /// The estimate, but at least one message for each class that has had one in this time.
    fn load(&self, covered: Duration) -> Load {
        let estimate = sum(self.estimates.iter().copied());
        let seen = self
            .classes
            .iter()
            .filter(|class| class.last_seen.elapsed() <= covered);
        let least_bytes = seen
            .clone()
            .map(|class| match class.largest.at.elapsed() <= covered {
                true => class.largest.size,
                false => class.smallest_sample,
            });
        Load {
            messages: estimate.messages.max(seen.count() as u64),
            bytes: estimate.bytes.max(least_bytes.fold(0, u64::saturating_add)),
        }
    }
}

struct RowWriter<'a> {
    reporter: &'a Reporter<'a>,
    /// The classes of several addresses.
    shared: Vec<&'a SizeClass>,
    /// A message of each listed client, by the hash that it has in a class and by its vhost.
    clients: HashMap<(u64, &'a str), &'a Note>,
}

impl<'a> RowWriter<'a> {
    fn new(reporter: &'a Reporter<'a>) -> Self {
        let observed = reporter.observed;
        let sightings = observed
            .clients
            .iter()
            .filter_map(|row| row.peaks.sightings().next());
        let notes = sightings.map(|sighting| &*sighting.note);
        Self {
            reporter,
            shared: observed
                .classes
                .iter()
                .filter(|it| it.prefix.is_some())
                .collect(),
            clients: notes
                .filter_map(|note| Some(((sender_hash(note)?, note.vhost()), note)))
                .collect(),
        }
    }

    fn may_be_shared(&self, address: &str) -> bool {
        self.shared
            .iter()
            .any(|class| class.may_have_address(address))
    }

    fn row(&self, address: &str, sources: &Sources<'_>) -> Option<AddressReport> {
        let reporter = self.reporter;
        let mut row = match sources.classes[..] {
            [] => {
                let drawn = sources
                    .estimates
                    .iter()
                    .max_by_key(|estimate| estimate.largest)?;
                AddressReport {
                    largest: drawn.largest,
                    largest_age_seconds: None,
                    is_lower_bound: self.may_be_shared(address),
                    ..of_classes(reporter, address, &[&SizeClass::of(&drawn.note, 0)])?
                }
            }
            _ => of_classes(reporter, address, &sources.classes)?,
        };
        for estimate in &sources.estimates {
            row.vhosts.extend(estimate.note.client.vhost.clone());
        }
        row.senders = self.senders(sources);
        row.is_shared = sources.classes.iter().any(|class| class.is_shared());
        row.largest_is_lower_bound = row.is_lower_bound || row.largest < MAX_UNSAMPLED.sent;

        // Rare addresses lose their counters, so the sum for many of them would be far too low.
        let has_several = sources.classes.iter().any(|class| class.prefix.is_some());
        row.is_estimate = estimates(reporter.observed).is_some() && !has_several;
        row.load = row
            .is_estimate
            .then(|| sources.load(reporter.observed.covered.hour));

        let all = &reporter.observed.all.sent.hour;
        let is_quiet = |own: Load| {
            own.messages < all.messages() / QUIET_PART && own.bytes < all.bytes / QUIET_PART
        };
        row.is_quiet = all.messages() > MIN_SAMPLED && row.load.is_some_and(is_quiet);
        Some(row)
    }

    /// Up to [`MAX_SENDERS`] clients, by their names. The senders of the largest messages are chosen first.
    fn senders(&self, sources: &Sources<'_>) -> Vec<ClientName> {
        let largest = sources.classes.iter().map(|class| &*class.largest);
        let drawn = sources.estimates.iter().map(|estimate| &*estimate.note);
        let hashed = sources.classes.iter().flat_map(|class| {
            let find = |hash: &u64| self.clients.get(&(*hash, class.largest.vhost())).copied();
            class.senders.iter().filter_map(find)
        });

        let mut seen = HashSet::new();
        let notes = largest.chain(drawn).chain(hashed);
        let notes = notes
            .filter(|note| seen.insert(&note.client))
            .take(MAX_SENDERS);
        let mut senders = Vec::from_iter(notes.map(|note| name(note.client.clone(), note.peer)));
        senders.sort_by(|one, other| one.name.cmp(&other.name));
        senders
    }
}

/// The row for the classes of one address, of which the largest comes first.
fn of_classes(
    reporter: &Reporter<'_>,
    address: &str,
    classes: &[&SizeClass],
) -> Option<AddressReport> {
    let mut users = Vec::new();
    for class in classes {
        let user = String::from(match class.largest.client.user {
            _ if class.has_several_users => MANY_USERS,
            Some(_) => class.largest.user().unwrap_or("(unverified user)"),
            None => NO_USER,
        });
        if !users.contains(&user) {
            users.push(user);
        }
    }

    let largest = &classes.first()?.largest;
    let limit = reporter.limit(largest);
    let similar = classes
        .iter()
        .filter(|class| smallest_similar(class.largest.size) == smallest_similar(largest.size));
    Some(AddressReport {
        address: address.to_owned(),
        users,
        vhosts: classes
            .iter()
            .filter_map(|class| class.largest.client.vhost.clone())
            .collect(),
        largest: largest.size,
        largest_age_seconds: similar
            .map(|class| class.last_seen.elapsed().as_secs())
            .min(),
        limit: limit.size.0,
        rule: limit.rule,
        over_limit: classes.iter().map(|class| class.over_limit).sum(),
        ..AddressReport::default()
    })
}

fn estimates(observed: &Observed) -> Option<&[AddressLoad]> {
    observed.live.as_ref()?.addresses.as_deref()
}

/// `prefix` is the beginning of all addresses, if there are several.
fn row_name(address: &str, prefix: Option<&str>) -> String {
    match prefix {
        None if !address.is_empty() => address.to_owned(),
        _ => format!("{}{MARK}", prefix.unwrap_or_default()),
    }
}

fn sum<'a>(estimates: impl Iterator<Item = &'a AddressLoad>) -> Load {
    estimates.fold(Load::default(), |sum, estimate| sum.plus(estimate.load))
}

/// An address with more than this part of the messages or the bytes always has a row. It is well below a tenth, so that
/// the error of an estimate hides no such address.
const BUSY_PART: u64 = 32;
/// About five messages are drawn from this part of the traffic, which is too few for a figure.
const QUIET_PART: u64 = 100;
/// Of fewer messages, nearly all are drawn.
const MIN_SAMPLED: u64 = 512;
/// More names would not fit a row.
const MAX_SENDERS: usize = 5;
