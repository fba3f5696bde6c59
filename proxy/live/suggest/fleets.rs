//! Finds the addresses that belong together, and the senders that are far above the others there.

use std::collections::{BTreeSet, HashMap};

use gate::policy::AddressSyntax;

use crate::telemetry::traffic::shape::{UNSAFE, has_name, shape, words};
use crate::telemetry::traffic::{MIN_SUGGESTED, Note, SizeClass, with_room};

/// The pattern of each flow: its shape, with `*` also where names such as `kitchen` and `garage` alternate, and `#`
/// for any rest. It is empty if nothing in the address will last.
pub(super) fn patterns(flows: &[SizeClass]) -> Vec<String> {
    let mut patterns = Vec::from_iter(flows.iter().map(|flow| match &flow.prefix {
        Some(prefix) if flow.has_several_shapes => shape(prefix) + "#",
        _ => shape(&without_id(&flow.largest)),
    }));
    // A step applies if it unites this many patterns with large messages, or this many of any size unless 0.
    // It also applies if its result is one of those patterns.
    let mut widen = |least_large, least, step: &dyn Fn((&String, &SizeClass)) -> Option<String>| {
        let wider = patterns
            .iter()
            .zip(flows)
            .map(|it| step(it).filter(|wide| has_name(wide) && !it.0.contains(UNSAFE)));
        let wider = Vec::from_iter(wider);
        let mut united = HashMap::<_, [BTreeSet<String>; 2]>::new();
        for ((flow, own), wide) in flows.iter().zip(&patterns).zip(&wider) {
            let [large, all] = united.entry(wide).or_default();
            large.extend(is_large(flow).then(|| own.clone()));
            all.insert(own.clone());
        }
        for (own, wide) in patterns.iter_mut().zip(&wider) {
            if let (Some([large, all]), Some(wide)) = (united.get(wide), wide)
                && (large.len() >= least_large
                    || large.contains(wide)
                    || least > 0 && (all.len() >= least || all.contains(wide)))
            {
                own.clone_from(wide);
            }
        }
    };
    // The last word of `cam/*/image` names a kind of message, and that of `cam/yard` a device.
    let has_kind = |it: &String| !it.ends_with('*');
    let has_one_star = |it: &String| it.matches('*').count() == 1;
    for at in 1..MAX_WORDS {
        let is_chosen = |word, last| word == at && at < last;
        widen(2, 5, &|it| starred(it, is_chosen).filter(has_kind));
    }
    let is_inner = |word, last| word > 0 && word < last;
    widen(3, 0, &|it| starred(it, is_inner));
    widen(3, 0, &|it| {
        starred(it, |word, last| word == last).filter(has_one_star)
    });
    // `*/*/image` keeps a kind of message, but `plant/*.*` would be the whole exchange.
    let is_narrow = |it: &String| has_one_star(it) || it.split('*').skip(1).any(has_name);
    widen(3, 0, &|it| {
        starred(it, |word, _| word == 0).filter(is_narrow)
    });
    widen(9, 0, &|(it, flow)| {
        let mut starts = it
            .match_indices(['/', '.'])
            .map(|(at, _)| it.split_at(at + 1).0);
        let is_nameless = flow.largest.user().is_none();
        Some(format!(
            "{}#",
            starts.find(|it| is_nameless && has_name(it))?
        ))
    });
    patterns
        .iter_mut()
        .filter(|it| !has_name(it) && !it.contains(UNSAFE))
        .for_each(String::clear);
    patterns
}

/// An address with a number in place of its sender's id, which need not look like an id.
fn without_id(note: &Note) -> String {
    let levels = note.address.split('/').enumerate();
    let is_id = |at, it| {
        at > 0 && note.syntax == AddressSyntax::Topic && note.client.client.as_deref() == Some(it)
    };
    Vec::from_iter(levels.map(|(at, it)| if is_id(at, it) { "0" } else { it })).join("/")
}

/// A pattern with `*` for some words, counted from the first one that is a name, but not of an exchange.
fn starred(
    (pattern, flow): (&String, &SizeClass),
    is_chosen: impl Fn(usize, usize) -> bool,
) -> Option<String> {
    let mut first = words(pattern).position(|it| has_name(it.0))?;
    if flow.largest.syntax != AddressSyntax::Topic {
        first += words(pattern)
            .skip(first)
            .position(|it| it.1 == "/")
            .map_or(0, |at| at + 1);
    }
    let last = words(pattern).count().checked_sub(first + 1)?;
    (0..=last).find(|&at| is_chosen(at, last) && !pattern.ends_with('#'))?;
    let is_chosen = |at| at >= first && is_chosen(at - first, last);
    let words = words(pattern).enumerate();
    Some(
        words
            .flat_map(|(at, it)| [if is_chosen(at) { "*" } else { it.0 }, it.1])
            .collect(),
    )
}

/// How many of the flows of a pattern, the largest first, are from a few senders far above all others.
pub(super) fn outliers(flows: &[&SizeClass]) -> usize {
    let sources = |flows: &[&SizeClass]| {
        let names = flows
            .iter()
            .map(|it| (it.largest.user(), &it.largest.address));
        let shared = flows
            .iter()
            .filter(|it| it.prefix.is_some() || it.has_several_users);
        BTreeSet::from_iter(names).len() + shared.map(|it| it.senders.len() - 1).sum::<usize>()
    };
    let (all, mut suspects, mut found) = (senders(flows).len(), BTreeSet::<u64>::new(), 0);
    for flow in flows.iter().take_while(|it| it.largest.size > MIN_OUTLIER) {
        suspects.extend(&flow.senders);
        let is_suspect = |it: &&&SizeClass| it.senders.iter().all(|it| suspects.contains(it));
        let (above, others) = flows.split_at(flows.iter().take_while(is_suspect).count());
        let Some(next) = others
            .first()
            .map(|it| &it.largest)
            .filter(|it| flow.largest.size / FAR > it.size)
        else {
            continue;
        };
        // A sender that reconnects may have many ids, and a fleet may share one user and one address.
        let (few, many) = (suspects.len().min(sources(above)), all - suspects.len());
        let is_minority = many >= 2 * suspects.len() || many.min(sources(others)) >= 2 * few;
        let [theirs, own] = [next, &flow.largest].map(|it| shape(&it.address));
        let kind = |it| words(it).map(|it| it.0).filter(|it| has_name(it)).last();
        let is_alike = sources(others) >= 3 || kind(&theirs) == kind(&own);
        if few <= 2 + many / 25 && is_minority && is_alike {
            found = above.partition_point(|it| with_room(it.largest.size) > with_room(next.size));
        }
    }
    found
}

/// Whether a flow is huge, and at most two senders come near it.
pub(super) fn is_lone(flow: &SizeClass, all: &[&SizeClass]) -> bool {
    let near = all.partition_point(|it| it.largest.size >= flow.largest.size / FAR);
    flow.largest.size > MIN_OUTLIER && senders(all.split_at(near).0).len() <= 2
}

pub(super) fn senders(flows: &[&SizeClass]) -> BTreeSet<u64> {
    BTreeSet::from_iter(flows.iter().flat_map(|it| it.senders.clone()))
}

/// Whether a flow needs more than the smallest default.
pub(super) fn is_large(flow: &SizeClass) -> bool {
    with_room(flow.largest.size) > MIN_SUGGESTED
}

/// The factor between an outlier and the largest message of the others.
pub(super) const FAR: u64 = 8;
pub(super) const MIN_OUTLIER: u64 = FAR * MIN_SUGGESTED;
const MAX_WORDS: usize = 8;
