//! The kinds of selectors, and sets of kinds.
//!
//! To add a kind, add its variant here and its field to [`Identity`](crate::Identity), and follow the compiler.

use std::ops::{BitAnd, BitOr, Not};

use strum::{Display, EnumCount, EnumIter, EnumString, IntoEnumIterator};
use strum::{IntoStaticStr, VariantNames};

/// What a selector compares, from the highest rank to the lowest. Each variant is the word on the command line.
///
/// The network address ranks highest, because the client cannot choose it freely.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Display,
    EnumCount,
    EnumIter,
    EnumString,
    IntoStaticStr,
    VariantNames,
)]
#[strum(serialize_all = "lowercase")]
#[allow(missing_docs, reason = "the variants of `Selector` describe them")]
pub enum SelectorKind {
    Peer,
    Address,
    Client,
    User,
    Group,
    Vhost,
}

impl SelectorKind {
    /// The rank in the order of precedence, from 1 for the lowest.
    pub fn rank(self) -> u8 {
        Self::COUNT as u8 - self as u8
    }

    /// All kinds but these, for a sentence: `peer:, client: or user:`.
    pub fn listed(omitted: &[Self]) -> String {
        let kinds = Self::iter().filter(|kind| !omitted.contains(kind));
        let mut words = Vec::from_iter(kinds.map(|kind| format!("{kind}:")));
        let last = words.pop().unwrap_or_default();
        format!("{} or {last}", words.join(", "))
    }
}

/// Some kinds of selectors.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct KindSet(u32);

impl KindSet {
    /// These kinds.
    pub const fn of(kinds: &[SelectorKind]) -> Self {
        match kinds {
            [] => Self(0),
            [first, rest @ ..] => Self(1 << *first as u32 | Self::of(rest).0),
        }
    }

    /// The kinds for which a test is true.
    pub fn with(is_member: impl Fn(SelectorKind) -> bool) -> Self {
        let members = SelectorKind::iter().filter(|&kind| is_member(kind));
        members.fold(Self::default(), |set, kind| set | Self::of(&[kind]))
    }

    /// Whether it has this kind.
    pub fn has(self, kind: SelectorKind) -> bool {
        self.has_all(Self::of(&[kind]))
    }

    /// Whether it has each of these kinds.
    pub fn has_all(self, kinds: Self) -> bool {
        self & kinds == kinds
    }
}

impl BitAnd for KindSet {
    type Output = Self;

    fn bitand(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }
}

impl BitOr for KindSet {
    type Output = Self;

    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

impl Not for KindSet {
    type Output = Self;

    fn not(self) -> Self {
        Self::with(|kind| !self.has(kind))
    }
}
