//! The largest messages that each user has sent to each address since the start.
//!
//! A *size class* is the messages that need the same limit and have the same user, address and verdict.
//! A full table loses names, but never a size: further messages share a class with others of the same shape, user
//! or first word. Only messages that need the same limit share a class, so an outlier keeps its own class.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::time::Duration;

use gate::{Direction, Meter, VerdictKind};

use super::sampler::Novelty;
use super::shape::{has_name, shape, words};
use super::{COPY_FACTOR, Note};

/// Messages of similar size.
#[derive(Clone, Debug)]
pub(crate) struct SizeClass {
    pub(crate) largest: Arc<Note>,
    /// The largest of its latest messages, if that is another one. The metrics cover only an hour, so a reload needs it.
    pub(crate) recent: Option<Arc<Note>>,
    /// The beginning of all addresses, if there are several.
    pub(crate) prefix: Option<String>,
    pub(crate) has_several_shapes: bool,
    pub(crate) has_several_users: bool,
    /// Hashes of its clients, in ascending order; at least one. Of more than [`MAX_SENDERS`], the smallest are kept, so
    /// that the result does not depend on the order in which they came, nor on the node that saw them.
    pub(crate) senders: Vec<u64>,
    /// The number of messages over their limit.
    pub(crate) over_limit: u64,
    /// The number of messages that it was given. These are not all, because repeats are not sampled.
    pub(crate) samples: u64,
}

impl SizeClass {
    /// Whether it has lost the names of some of its users or addresses.
    pub(crate) fn is_shared(&self) -> bool {
        self.prefix.is_some() || self.has_several_users
    }

    /// Whether it stands for no sent message, but for the copy that a consumer may make of a failed job.
    pub(crate) fn is_job_copy(&self) -> bool {
        self.largest.direction == Direction::ToClient
    }

    /// The size of the message that sizegate has really seen. For a copy, that is the job.
    pub(crate) fn seen_size(&self) -> u64 {
        match self.is_job_copy() {
            true => self.largest.size / COPY_FACTOR,
            false => self.largest.size,
        }
    }

    /// A class with one message.
    fn of(note: &Arc<Note>, sender: u64) -> Self {
        Self {
            largest: Arc::clone(note),
            recent: None,
            prefix: None,
            has_several_shapes: false,
            has_several_users: false,
            senders: vec![sender],
            over_limit: u64::from(note.verdict != VerdictKind::Allowed),
            samples: 1,
        }
    }

    /// Adds the messages of another class. Returns whether one of them is the largest so far.
    fn add(&mut self, other: &Self) -> bool {
        let (known, address) = (&self.largest.address, &other.largest.address);
        if known != address || other.prefix.is_some() {
            let [own, theirs] = [(&self.prefix, known), (&other.prefix, address)]
                .map(|(prefix, address)| words(prefix.as_ref().unwrap_or(address)));
            let common = own.zip(theirs).take_while(|(a, b)| a == b);
            self.prefix = Some(common.flat_map(|(it, _)| [it.0, it.1]).collect());
            self.has_several_shapes = self.has_several_shapes
                || other.has_several_shapes
                || shape(known) != shape(address);
        }
        self.has_several_users |=
            other.has_several_users || self.largest.user() != other.largest.user();
        self.samples = self.samples.saturating_add(other.samples);
        self.over_limit = self.over_limit.saturating_add(other.over_limit);
        for sender in &other.senders {
            if let Err(at) = self.senders.binary_search(sender) {
                self.senders.insert(at, *sender);
                self.senders.truncate(MAX_SENDERS);
            }
        }
        let recent = self.recent.as_ref().unwrap_or(&self.largest);
        let has_grown = other.largest.size > self.largest.size;
        if order(&other.largest) <= order(&self.largest) {
            self.largest = Arc::clone(&other.largest);
            self.recent = None;
        } else if other.largest.size >= recent.size || other.largest.at >= recent.at + RECENT {
            self.recent = Some(Arc::clone(&other.largest));
        }
        has_grown
    }
}

/// All classes.
#[derive(Debug, Default)]
pub(super) struct SizeClasses {
    /// By size band and detail, so that a flood of one kind displaces no other, and then by a keyed hash.
    classes: HashMap<(Band, Detail), HashMap<u64, SizeClass>>,
    hasher: RandomState,
}

/// How much the size of a message matters to a suggestion.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Band {
    /// Only samples of these are noted.
    Small,
    /// Within the smallest default that is suggested.
    Medium,
    Large,
}

impl Band {
    fn of(size: u64) -> Self {
        if size <= Meter::MAX_UNNOTED {
            Self::Small
        } else if with_room(size) <= MIN_SUGGESTED {
            Self::Medium
        } else {
            Self::Large
        }
    }
}

/// What the messages of a class have in common, besides their size and their verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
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
    fn room(self) -> usize {
        match self {
            Self::Exact => MAX_EXACT,
            Self::Shape | Self::User | Self::FirstWord => MAX_SHARED,
            // There are only a few sizes.
            Self::Size => usize::MAX,
        }
    }

    /// A hash of this detail of some messages; `None` if they lack it, or differ in it.
    fn hash(self, class: &SizeClass, hasher: &RandomState) -> Option<u64> {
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
    pub(super) fn add(&mut self, note: &Arc<Note>, connection: u64) -> Novelty {
        let sender = match &note.client.client {
            Some(id) => sender_hash(note.user().unwrap_or_default(), id),
            // A client without an id is a sender of its own on each connection.
            None => self.hasher.hash_one(connection),
        };
        self.add_class(SizeClass::of(note, sender))
    }

    fn add_class(&mut self, class: SizeClass) -> Novelty {
        let note = &class.largest;
        let limit = with_room(note.size).min(LARGEST_CLASS);
        for detail in Detail::ALL {
            let Some(name) = detail.hash(&class, &self.hasher) else {
                continue;
            };
            let key = self
                .hasher
                .hash_one((name, limit, note.verdict, note.syntax));
            let classes = self
                .classes
                .entry((Band::of(note.size), detail))
                .or_default();
            if let Some(known) = classes.get_mut(&key) {
                let has_grown = known.add(&class);
                return if has_grown {
                    Novelty::New
                } else {
                    Novelty::Known
                };
            }
            if classes.len() < detail.room() {
                classes.insert(key, class);
                return Novelty::New;
            }
        }
        unreachable!("the last detail has room for each size")
    }

    /// The largest first.
    pub(super) fn seen(&self) -> Vec<SizeClass> {
        let mut classes = Vec::from_iter(self.classes.values().flat_map(HashMap::values).cloned());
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

/// The largest first. The other fields make the order independent of the time at which a message came.
fn order(note: &Note) -> impl Ord {
    (
        Reverse(note.size),
        &note.address,
        note.user(),
        Reverse(note.reloads),
        (&note.client.vhost, &note.client.client, note.peer),
        (note.verdict as u8, note.syntax as u8),
    )
}

/// Identifies a client on every node. Snapshots contain these hashes, so the function must never change: it is FNV-1a.
fn sender_hash(user: &str, id: &str) -> u64 {
    // No text contains this byte.
    let bytes = user.bytes().chain([0xFF]).chain(id.bytes());
    bytes.fold(0xCBF2_9CE4_8422_2325, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01B3)
    })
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
pub(super) const MAX_EXACT: usize = 192;
pub(super) const MAX_SHARED: usize = 32;
/// A steady sender then always has a note within the hour of the metrics.
const RECENT: Duration = Duration::from_secs(30 * 60);
/// Enough to tell a fleet from a few faulty devices.
const MAX_SENDERS: usize = 8;
/// No broker takes larger messages, so all of them share a class.
const LARGEST_CLASS: u64 = 1 << 32;
