//! The largest messages that each user has sent to each address since the start.
//!
//! A *size class* is the messages that need the same limit and have the same user, address and verdict.
//! A full table loses names, but never a size: further messages share a class with others of the same shape, user
//! or first word. Only messages that need the same limit share a class, so an outlier keeps its own class.
//!
//! The largest messages matter most, so a class that needs a higher limit displaces the smallest one to the next level
//! of detail. Refused messages have tables of their own, because anybody can make them as large as they like.

use std::collections::{BTreeMap, HashMap};
use std::hash::BuildHasher;
use std::sync::Arc;

use gate::Meter;
use policy::VerdictKind;

use super::class::{SizeClass, order};
use super::shape::{has_name, shape, words};
use crate::services::hashed::KeyedHasher;
use crate::services::names::stable_hash;
use crate::services::traffic::Note;
use crate::services::traffic::intake::sampler::Novelty;

/// All classes.
#[derive(Debug, Default)]
pub(crate) struct SizeClasses {
    /// By size band and detail, so that a flood of one kind displaces no other.
    tables: BTreeMap<(Band, Detail), ClassTable>,
    hasher: KeyedHasher,
}

/// The classes of one band and one level of detail.
#[derive(Debug, Default)]
struct ClassTable {
    /// By a keyed hash.
    classes: HashMap<u64, SizeClass, KeyedHasher>,
    /// No class of the full table needs a lower limit. It only rises, so the table is rarely searched.
    lowest_limit: u64,
}

impl ClassTable {
    /// Removes the class that needs the lowest limit, if that is below `limit`. Of several, the longest silent goes.
    fn remove_below(&mut self, limit: u64) -> Option<SizeClass> {
        if limit <= self.lowest_limit {
            return None;
        }
        let all = self.classes.iter();
        let (&key, smallest) = all
            .min_by_key(|(_, it)| (rank(it), it.last_seen, it.largest.size, &it.largest.address))?;
        self.lowest_limit = rank(smallest);
        (self.lowest_limit < limit).then(|| self.classes.remove(&key))?
    }
}

/// How much the size of a message matters to a suggestion.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Band {
    /// Only samples of these are noted.
    Small,
    /// Within the smallest default that is suggested.
    Medium,
    Large,
    /// Of any size.
    Refused,
}

impl Band {
    fn of(note: &Note) -> Self {
        let size = note.size;
        if note.verdict == VerdictKind::Denied {
            Self::Refused
        } else if size <= Meter::MAX_UNNOTED {
            Self::Small
        } else if with_room(size) <= MIN_SUGGESTED {
            Self::Medium
        } else {
            Self::Large
        }
    }
}

/// What the messages of a class have in common, besides their size and their verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Detail {
    /// The user and the address.
    Exact,
    Shape,
    User,
    FirstWord,
    /// Only whether they have a rule.
    Size,
}

impl Detail {
    /// From the finest to the coarsest. A message is classed at the first level of detail that still has room.
    const ALL: [Self; 5] = [
        Self::Exact,
        Self::Shape,
        Self::User,
        Self::FirstWord,
        Self::Size,
    ];

    /// The most classes of one band.
    fn room(self, band: Band) -> usize {
        match self {
            Self::Exact => MAX_EXACT,
            // Each tenant with large messages may need a rule.
            Self::User if band == Band::Large => MAX_EXACT,
            Self::Shape | Self::User | Self::FirstWord => MAX_SHARED,
            // There are only a few sizes.
            Self::Size => usize::MAX,
        }
    }

    /// A hash of this detail of some messages; `None` if they lack it, or differ in it.
    fn hash(self, class: &SizeClass, hasher: &KeyedHasher) -> Option<u64> {
        let note = &class.largest;
        // The default's text has no size. If it is lowered into a class, earlier messages must not hide those that still pass.
        let cuts_class = (1..with_room(note.size)).contains(&note.limit);
        let rule = (&note.rule, cuts_class.then_some(note.limit));
        let with_rule = |name: &str| hasher.hash_one((name, rule));
        match self {
            Self::Exact if class.is_shared() => None,
            Self::Shape if class.has_several_shapes => None,
            Self::User if class.has_several_users => None,
            Self::Exact => {
                Some(hasher.hash_one((note.user(), &note.client.vhost, &note.address, rule)))
            }
            Self::Shape => Some(&*shape(&note.address))
                .filter(|it| has_name(it))
                .map(with_rule),
            Self::User => note.user().map(with_rule),
            Self::FirstWord => words(&note.address)
                .map(|(word, _)| word)
                .find(|it| has_name(it))
                .map(with_rule),
            Self::Size => Some(hasher.hash_one(note.has_rule)),
        }
    }
}

impl SizeClasses {
    /// Adds a message.
    pub(crate) fn add(&mut self, note: &Arc<Note>, connection: u64) -> Novelty {
        // A client without an id is a sender of its own on each connection.
        let sender = sender_hash(note).unwrap_or_else(|| self.hasher.hash_one(connection));
        self.add_class(SizeClass::of(note, sender))
    }

    pub(super) fn add_class(&mut self, mut class: SizeClass) -> Novelty {
        let mut novelty = Novelty::Known;
        for detail in Detail::ALL {
            let Some(name) = detail.hash(&class, &self.hasher) else {
                continue;
            };
            let note = &class.largest;
            let limit = limit_for(&class);
            let key = self
                .hasher
                .hash_one((name, limit, note.verdict, note.syntax));

            let band = Band::of(note);
            let table = self.tables.entry((band, detail)).or_default();
            if let Some(known) = table.classes.get_mut(&key) {
                let has_grown = known.add(&class, detail == Detail::Shape);
                return if has_grown { Novelty::New } else { novelty };
            }
            if table.classes.len() < detail.room(band) {
                table.classes.insert(key, class);
                return Novelty::New;
            }
            if let Some(displaced) = table.remove_below(rank(&class)) {
                table.classes.insert(key, class);
                class = displaced;
                novelty = Novelty::New;
            }
        }

        unreachable!("the last detail has room for each size")
    }

    /// The largest first.
    pub(crate) fn seen(&self) -> Vec<SizeClass> {
        let mut classes = Vec::new();
        for table in self.tables.values() {
            classes.extend(table.classes.values().cloned());
        }
        classes.sort_by(|a, b| order(&a.largest).cmp(&order(&b.largest)));
        classes
    }
}

/// The classes of several sizegates, as one that saw all their messages would have them. The largest first.
pub(crate) fn unite(mut classes: Vec<SizeClass>) -> Vec<SizeClass> {
    // If the table fills up, the largest messages keep their names.
    classes.sort_by(|a, b| order(&a.largest).cmp(&order(&b.largest)));
    let mut united = SizeClasses::default();
    for class in classes {
        united.add_class(class);
    }
    united.seen()
}

/// Identifies a client with an id on every node.
pub(crate) fn sender_hash(note: &Note) -> Option<u64> {
    let id = note.client.client.as_deref()?;
    Some(stable_hash(&[note.user().unwrap_or_default(), id]))
}

/// The limit that all messages of a class need.
fn limit_for(class: &SizeClass) -> u64 {
    with_room(class.largest.size).min(LARGEST_CLASS)
}

/// That limit, even below the smallest suggestion: `plan` may be asked about a limit of a few KiB.
fn rank(class: &SizeClass) -> u64 {
    match Band::of(&class.largest) {
        Band::Small => with_room_below_floor(class.largest.size),
        _ => limit_for(class),
    }
}

/// The smallest size that can share a class with this one. Sizes are *similar* if this is the same for them.
pub(crate) fn smallest_similar(size: u64) -> u64 {
    match with_room(size).min(LARGEST_CLASS) {
        _ if size <= Meter::MAX_UNNOTED => 0,
        MIN_SUGGESTED => Meter::MAX_UNNOTED + 1,
        // This size, grown by half, needs half of the limit.
        limit => limit / 3,
    }
}

/// The limit for a size: the power of two that lets a message grow by at least half.
pub(crate) fn with_room(size: u64) -> u64 {
    with_room_below_floor(size).max(MIN_SUGGESTED)
}

/// The limit for a size, even below [`MIN_SUGGESTED`].
pub(crate) fn with_room_below_floor(size: u64) -> u64 {
    let grown = size.saturating_add(size / 2);
    grown.checked_next_power_of_two().unwrap_or(size)
}

/// An advertised limit also applies to SUBSCRIBE, so it must not be below the default of `--max-control-size`.
pub(crate) const MIN_SUGGESTED: u64 = 128 << 10;
/// The most classes of one band with a whole address, and with each lesser detail.
pub(crate) const MAX_EXACT: usize = 192;
pub(crate) const MAX_SHARED: usize = 32;
/// No broker takes larger messages, so all of them share a class.
const LARGEST_CLASS: u64 = 1 << 32;
