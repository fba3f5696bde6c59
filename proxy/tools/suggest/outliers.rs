//! Finds the senders that are far above all others. A faulty device must not raise the limit of its fleet.
//!
//! All lists of size classes are sorted, the largest first.

use std::collections::BTreeSet;

use crate::services::traffic::sizes::shape::{has_name, shape, words};
use crate::services::traffic::{MIN_SUGGESTED, Note, SizeClass, with_room};

/// The classes of one pattern without those of its outliers.
///
/// One after the other, each huge class adds its senders to the suspects. They are outliers if all others are far below them, and
/// if the others are enough to show what is usual.
pub(super) fn usual<'a, 'f>(classes: &'a [&'f SizeClass]) -> &'a [&'f SizeClass] {
    let all = senders(classes).len();
    let mut suspects = BTreeSet::<u64>::new();
    let mut outliers = 0;

    for class in classes
        .iter()
        .take_while(|class| class.largest.size > MIN_OUTLIER && !is_crowd(class))
    {
        suspects.extend(&class.senders);
        let is_suspect =
            |class: &&&SizeClass| class.senders.iter().all(|sender| suspects.contains(sender));
        let (above, others) = classes.split_at(classes.iter().take_while(is_suspect).count());
        let Some(next) = others.first().map(|it| &it.largest) else {
            continue;
        };

        // A sender that reconnects may have many ids, and a fleet may share one user and one address.
        let few = suspects.len().min(sources(above));
        let many = all - suspects.len();
        let is_far = class.largest.size / FAR > next.size;
        let is_few = few <= MAX_LONE + many / FLEET_PER_OUTLIER;
        let is_minority =
            many >= MAJORITY * suspects.len() || many.min(sources(others)) >= MAJORITY * few;
        let is_comparable = sources(others) >= MIN_UNRELATED || kind(next) == kind(&class.largest);
        if is_far && is_few && is_minority && is_comparable {
            // The ordinary messages of a suspect still count.
            outliers =
                above.partition_point(|class| with_room(class.largest.size) > with_room(next.size));
        }
    }

    classes.split_at(outliers).1
}

/// Whether a class is huge, and hardly any sender comes near it.
pub(super) fn is_lone(class: &SizeClass, all: &[&SizeClass]) -> bool {
    let near = all.partition_point(|it| it.largest.size >= class.largest.size / FAR);
    class.largest.size > MIN_OUTLIER
        && !class.has_several_users
        && senders(all.split_at(near).0).len() <= MAX_LONE
}

/// Whether a full table has merged so many users into a class that it cannot count them.
fn is_crowd(class: &SizeClass) -> bool {
    class.has_several_users && class.senders.len() > MAX_LONE
}

/// Whether a class needs more than the smallest rule.
pub(super) fn is_large(class: &SizeClass) -> bool {
    with_room(class.largest.size) > MIN_SUGGESTED
}

/// The clients of some classes, as hashes.
pub(super) fn senders(classes: &[&SizeClass]) -> BTreeSet<u64> {
    BTreeSet::from_iter(classes.iter().flat_map(|it| it.senders.iter().copied()))
}

/// The number of pairs of user and address. A class that has lost these names counts each of its senders.
fn sources(classes: &[&SizeClass]) -> usize {
    let named = classes
        .iter()
        .map(|it| (it.largest.user(), &it.largest.address));
    let shared = classes.iter().filter(|it| it.is_shared());
    BTreeSet::from_iter(named).len() + shared.map(|it| it.senders.len() - 1).sum::<usize>()
}

/// The last name in the address of a message, such as `image`.
fn kind(note: &Note) -> Option<String> {
    let shape = shape(&note.address);
    let names = words(&shape)
        .map(|(word, _)| word)
        .filter(|it| has_name(it));
    names.last().map(str::to_owned)
}

/// The factor between an outlier and the largest message of the others. Healthy devices of one kind differ by less.
pub(super) const FAR: u64 = 8;
/// Below this size, a sender is not far above even the smallest rule.
pub(super) const MIN_OUTLIER: u64 = FAR * MIN_SUGGESTED;
/// Two devices can be faulty at once. Three that agree show a need.
const MAX_LONE: usize = 2;
/// A large fleet has more faulty devices: one more for each this many.
const FLEET_PER_OUTLIER: usize = 25;
/// The others must outnumber the suspects by this factor, or either side could be the usual one.
const MAJORITY: usize = 2;
/// Fewer others count only if they send the same kind of message.
const MIN_UNRELATED: usize = 3;
