//! Chooses the selectors of a new rule.
//!
//! Names come from clients. A selector is used only if the real parser reads it back unchanged and without a
//! warning, so no name can add a wildcard, a selector or a flag.

use std::collections::BTreeSet;

use policy::{AddressSyntax, Selector, SelectorKind, all_syntaxes, mistake, selectors};

use super::outliers::{FAR, MIN_OUTLIER, is_large, is_lone, senders};
use crate::services::selector::{name_in_rule, selector};
use crate::services::traffic::SizeClass;
use crate::services::traffic::sizes::shape::{UNSAFE, is_unsafe, stem, words};

/// The selectors of a rule, from the highest rank to the lowest. Without any, the default is meant.
pub(super) type Selectors = Vec<Selector>;

/// One rule for all classes of a pattern, if they come from a fleet whose devices are users of their own, or have no
/// user. The classes are sorted, the largest first.
pub(super) fn for_fleet(classes: &[&SizeClass], pattern: &str) -> Option<Selectors> {
    let large = Vec::from_iter(classes.iter().copied().filter(|it| is_large(it)));
    let first = large.first()?;
    let median = large.get(large.len() / 2)?;
    let Some(name) = user(first) else {
        return for_pattern(first, pattern).filter(|it| !it.is_empty());
    };

    // A node of a cluster may see too few devices to recognize an outlier.
    let is_near = |class: &&SizeClass| {
        user(class) != Some(name) && class.largest.size >= first.largest.size / FAR
    };
    if first.largest.size > MIN_OUTLIER && !large.iter().any(is_near) {
        return None;
    }

    let users = BTreeSet::from_iter(large.iter().map(|class| user(class)));
    let is_in_address = first.largest.address.contains(name) && !pattern.contains(name);
    // Users such as `cam1` and `cam2` are siblings.
    if let Some(start) = stem(name) {
        let is_sibling = |other: Option<&str>| other.and_then(stem) == Some(start);
        let has_siblings = classes
            .iter()
            .any(|class| user(class) != Some(name) && is_sibling(user(class)));
        let share_an_address = !pattern.contains('*') && users.iter().all(|&user| is_sibling(user));
        if has_siblings && share_an_address && start.len() >= MIN_STEM {
            return Some(vec![checked(&format!("user:{start}*"))?]);
        }
        if !pattern.is_empty() && (has_siblings || is_in_address) {
            return for_pattern(first, pattern);
        }
    }

    let are_alike = first.largest.size / MAX_SPREAD <= median.largest.size;
    let least = if is_in_address {
        MIN_FLEET_IN_ADDRESS
    } else {
        MIN_FLEET
    };
    for_pattern(first, pattern).filter(|_| are_alike && users.len() >= least)
}

/// A rule for the user of a class. One device must not raise all limits of a user that its fleet shares, so its
/// rule also has the address.
pub(super) fn for_user(class: &SizeClass, pattern: &str, all: &[SizeClass]) -> Option<Selectors> {
    let name = user_selector(class)?;
    let of_user = Vec::from_iter(all.iter().filter(|it| user(it) == user(class)));
    let is_one_of_many = is_lone(class, &of_user) && senders(&of_user).len() >= MIN_FLEET;
    let address = for_pattern(class, pattern).filter(|_| is_one_of_many);
    Some(address.into_iter().flatten().chain([name]).collect())
}

/// A rule for a pattern, with the wildcards of its protocol. Without a pattern, only the default is left.
pub(super) fn for_pattern(class: &SizeClass, pattern: &str) -> Option<Selectors> {
    if pattern.is_empty() {
        return Some(Vec::new());
    }
    let (glob, filter) = (pattern.replace('#', "*"), pattern.replace('*', "+"));
    let forms = match class.largest.syntax {
        AddressSyntax::Topic => [filter, glob],
        AddressSyntax::Name | AddressSyntax::Node => [glob, filter],
    };
    let mut forms = forms.iter().filter(|it| !it.contains(UNSAFE));
    Some(vec![
        forms.find_map(|it| checked(&format!("address:{it}")))?,
    ])
}

/// The narrowest rule for a class that will still match tomorrow; empty if there is none. It never names a client id,
/// because many libraries choose a new one for each connection.
pub(super) fn for_exception(class: &SizeClass, pattern: &str) -> Selectors {
    let (exact, id) = (&class.largest.address, class.largest.client_id());
    let lasts = |word: &str| {
        Some(word) == id
            || stem(word).is_none_or(|stem| word.len() - stem.len() <= MAX_DEVICE_NUMBER)
    };
    let is_exact = class.prefix.is_none()
        && words(exact).all(|(word, _)| lasts(word))
        && !exact.contains(|c| is_unsafe(c) || "+#>%".contains(c));
    let address = for_pattern(class, if is_exact { exact } else { pattern });
    address
        .into_iter()
        .flatten()
        .chain(user_selector(class))
        .collect()
}

/// A rule narrowed to the vhost of a class. The vhost of an MQTT client may be a mere server name, and a rule that
/// named it would take the client out of `vhost:/`.
pub(super) fn in_vhost(rule: &[Selector], class: &SizeClass) -> Option<Selectors> {
    let vhost = class.largest.client.vhost.as_deref()?;
    if class.largest.syntax == AddressSyntax::Topic {
        return None;
    }
    let vhost = selector(SelectorKind::Vhost, vhost).ok()?;
    Some([rule, &[checked(&vhost)?]].concat())
}

/// The user of a class, if a rule can name it. Of a certificate's subject, that is the common name.
pub(super) fn user(class: &SizeClass) -> Option<&str> {
    let name = class.largest.user().filter(|_| !class.has_several_users)?;
    name_in_rule(SelectorKind::User, name).ok()
}

fn user_selector(class: &SizeClass) -> Option<Selector> {
    checked(&selector(SelectorKind::User, user(class)?).ok()?)
}

fn checked(text: &str) -> Option<Selector> {
    let mut parsed = selectors(text)
        .ok()
        .filter(|it| mistake(it, &all_syntaxes()).is_none())?;
    parsed.pop().filter(|it| it.to_string() == text)
}

/// Fewer users or clients are few enough for a rule each.
const MIN_FLEET: usize = 5;
/// A user name within an address is a sign of a device. So fewer such users are enough to count as a fleet.
const MIN_FLEET_IN_ADDRESS: usize = 3;
/// The most that the largest message of a fleet may exceed the median, as a factor.
const MAX_SPREAD: u64 = 4;
/// A shorter beginning, as in `user:d*`, would match unrelated users.
const MIN_STEM: usize = 3;
/// The characters of a device's number. Longer ones are dates or random ids.
const MAX_DEVICE_NUMBER: usize = 6;
