//! The entries of a CA file: which of them may sign, and under which other entries.
//!
//! webpki verifies a chain up to an entry, but knows only that entry's name, key and name constraints.
//! This module adds what OpenSSL requires of the entry, and of the entries above it.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::time::SystemTime;

use rustls::DistinguishedName;
use rustls::pki_types::{CertificateDer, UnixTime};

use crate::lifetime::{CertificateRole, Lifetime};
use crate::provider::{Fingerprint, is_root, may_have_signed};
use crate::purpose::{CaFault, Purpose};
use crate::revocation::RevocationLists;
use crate::subject::subject;
use crate::x509::ParsedCertificate;

/// The trusted certificates for one kind of peer.
#[derive(Debug)]
pub(crate) struct CaFile {
    purpose: Purpose,
    entries: Vec<Entry>,
    /// Indices into `entries`. CAs come first, because webpki tries only 100 signatures.
    by_subject: HashMap<Vec<u8>, Vec<usize>>,
    /// The self-signed entries, which a peer may present itself.
    listed: HashSet<Fingerprint>,
    revoked: RevocationLists,
}

/// A certificate in the file.
#[derive(Debug)]
pub(crate) struct Entry {
    pub(crate) der: CertificateDer<'static>,
    /// Its position in the file, from 1.
    position: usize,
    /// The entries that have issued it; none for a root. A renewed CA has several entries.
    parents: Vec<Parent>,
}

#[derive(Debug)]
struct Parent {
    index: usize,
    has_revoked: bool,
}

/// The part of a chain below an entry.
#[derive(Clone, Copy)]
pub(crate) struct Below<'a> {
    /// The number of its CAs that count for a path length.
    pub(crate) cas: usize,
    /// Whether it is within the name constraints of an entry.
    pub(crate) obeys: &'a dyn Fn(&Entry) -> bool,
}

impl Entry {
    pub(crate) fn parsed(&self) -> ParsedCertificate<'_> {
        ParsedCertificate::from_der(&self.der).expect("only readable certificates are entries")
    }
}

impl CaFile {
    pub(crate) fn new(
        purpose: Purpose,
        certificates: &[CertificateDer<'static>],
        revoked: RevocationLists,
    ) -> Self {
        let mut file = Self {
            purpose,
            entries: Vec::new(),
            by_subject: HashMap::new(),
            listed: HashSet::new(),
            revoked,
        };

        let mut seen = HashSet::new();
        for (der, position) in certificates.iter().zip(1..) {
            let fingerprint = Fingerprint::of([&der[..]]);
            let (Ok(parsed), true) = (ParsedCertificate::from_der(der), seen.insert(fingerprint))
            else {
                continue;
            };

            file.listed.extend(is_root(&parsed).then_some(fingerprint));
            let namesakes = file.by_subject.entry(parsed.subject.to_vec()).or_default();
            match purpose.check_ca(&parsed) {
                Ok(()) => namesakes.insert(0, file.entries.len()),
                Err(_) => namesakes.push(file.entries.len()),
            }
            file.entries.push(Entry {
                der: der.clone(),
                position,
                parents: Vec::new(),
            });
        }

        let parents = Vec::from_iter(file.entries.iter().map(|it| file.parents(&it.parsed())));
        for (entry, parents) in file.entries.iter_mut().zip(parents) {
            entry.parents = parents;
        }
        file
    }

    fn parents(&self, child: &ParsedCertificate<'_>) -> Vec<Parent> {
        let namesakes = self
            .by_subject
            .get(child.issuer)
            .filter(|_| !child.is_self_signed());
        let parents = namesakes.into_iter().flatten().filter_map(|&index| {
            let parent = self.entries.get(index)?.parsed();
            may_have_signed(&parent, &child.signed).then(|| Parent {
                index,
                has_revoked: self.revoked.contain(child, &parent),
            })
        });
        parents.collect()
    }

    pub(crate) fn purpose(&self) -> Purpose {
        self.purpose
    }

    pub(crate) fn revoked(&self) -> &RevocationLists {
        &self.revoked
    }

    /// Whether a certificate is a self-signed entry.
    pub(crate) fn lists(&self, certificate: &[u8]) -> bool {
        self.listed.contains(&Fingerprint::of([certificate]))
    }

    /// The entries with a subject.
    pub(crate) fn named(&self, subject: &[u8]) -> impl Iterator<Item = &Entry> {
        let indices = self.by_subject.get(subject).into_iter().flatten();
        indices.filter_map(|&index| self.entries.get(index))
    }

    /// Checks that an entry may sign a chain, and so may the entries above it, up to any root. `visited` are
    /// the positions of the entries below it.
    pub(crate) fn check(
        &self,
        entry: &Entry,
        mut below: Below<'_>,
        visited: &[usize],
        now: UnixTime,
    ) -> Result<(), CaFault> {
        let ca = entry.parsed();
        self.purpose.check_ca(&ca)?;
        CaFault::check_dates(&ca, now)?;
        if ca.max_path_len().is_some_and(|max| below.cas > max) {
            return Err(CaFault::PathLength);
        } else if !(below.obeys)(entry) || !self.allows_entries(&ca, visited) {
            return Err(CaFault::NameConstraints);
        } else if visited.contains(&entry.position) || visited.len() > MAX_DEPTH {
            return Err(CaFault::NoRoot);
        }

        below.cas += usize::from(!ca.is_self_issued());
        let visited = [visited, &[entry.position]].concat();

        let mut result = Ok(());
        for parent in &entry.parents {
            result = match self
                .entries
                .get(parent.index)
                .filter(|_| !parent.has_revoked)
            {
                Some(parent) => self
                    .check(parent, below, &visited, now)
                    .map_err(CaFault::above),
                None => Err(CaFault::Revoked),
            };
            if result.is_ok() {
                break;
            }
        }
        result
    }

    /// Whether the name constraints of a CA allow the entries at these positions.
    fn allows_entries(&self, ca: &ParsedCertificate<'_>, positions: &[usize]) -> bool {
        let entries = self.entries.iter();
        entries
            .filter(|entry| positions.contains(&entry.position))
            .map(Entry::parsed)
            .all(|below| below.is_self_issued() || crate::name_constraints::allow(ca, &below))
    }

    /// A sentence for each entry that signs nothing, unless that is intended: it has `CA:FALSE`, or is a broker's own
    /// certificate of version 1.
    pub(crate) fn distrusted(&self, now: UnixTime) -> Vec<String> {
        let below = Below {
            cas: 0,
            obeys: &|_| true,
        };
        let is_peer = |it: ParsedCertificate<'_>| {
            it.is_ca() == Some(false)
                || self.purpose == Purpose::Server && it.version == 1 && !is_root(&it)
        };
        let entries = self.entries.iter().filter(|it| !is_peer(it.parsed()));
        let sentences = entries.filter_map(|entry| {
            let checked = self.check(entry, below, &[], now);
            let fault = checked
                .and_then(|()| self.revoked.check_signer(&entry.parsed()))
                .err()?;
            let (position, name) = (entry.position, subject(&entry.der).unwrap_or_default());
            Some(format!(
                "certificate {position} ({name}) is not trusted to sign: it {fault}"
            ))
        });
        sentences.collect()
    }

    /// The lifetimes of some files, with that of this whole file narrowed to the chains that matter: one that has
    /// expired since `loaded`, and the one that matters at `now`.
    pub(crate) fn narrowed(
        &self,
        files: &[Lifetime],
        loaded: SystemTime,
        now: SystemTime,
    ) -> Vec<Lifetime> {
        let mut lifetimes = Vec::new();
        for file in files {
            let [first, current] = [loaded, now].map(|time| {
                let mut lifetime = file.clone();
                self.narrow(&mut lifetime, time);
                lifetime
            });
            // Its peers are locked out now, unless the operator knows better and changes the file.
            if first != current && (loaded..now).contains(&first.not_after) {
                lifetimes.push(first);
            }
            lifetimes.push(current);
        }
        lifetimes
    }

    /// Narrows the lifetime of this whole file to that of the chain that matters at `now`: the valid one that expires
    /// first. A bundle keeps expired entries that no peer uses, so those count only if no chain is valid. The lifetimes
    /// of other files stay as they are.
    fn narrow(&self, lifetime: &mut Lifetime, now: SystemTime) {
        if !matches!(
            lifetime.role,
            CertificateRole::ClientCa | CertificateRole::UpstreamCa
        ) {
            return;
        }

        // A root is of no use without the intermediate CA below it, so a chain begins at its lowest entry.
        let cas = self
            .entries
            .iter()
            .filter(|entry| entry.parsed().is_ca() == Some(true));
        let issuers: HashSet<_> = cas
            .flat_map(|ca| &ca.parents)
            .map(|parent| parent.index)
            .collect();
        let lowest = self
            .entries
            .iter()
            .enumerate()
            .filter(|(index, _)| !issuers.contains(index));

        let mut chains = Vec::from_iter(lowest.filter_map(|(_, entry)| self.chain_dates(entry)));
        chains.sort_by_key(|&(_, not_after)| not_after);
        let valid = chains
            .iter()
            .find(|&&(not_before, not_after)| (not_before..=not_after).contains(&now));
        let expired = chains.iter().rfind(|&&(_, not_after)| not_after < now);
        if let Some(&dates) = valid.or(expired) {
            (lifetime.not_before, lifetime.not_after) = dates;
        }
    }

    /// The time in which an entry and those above it are all valid. Of a renewed CA, the latest entry counts.
    fn chain_dates(&self, lowest: &Entry) -> Option<(SystemTime, SystemTime)> {
        let dates = |entry: &Entry| entry.parsed().validity().ok();
        let chain = std::iter::successors(Some(lowest), |entry| {
            let parents = entry
                .parents
                .iter()
                .filter_map(|parent| self.entries.get(parent.index));
            parents.max_by_key(|parent| dates(parent).map(|(_, not_after)| not_after))
        });
        let all = chain.take(MAX_DEPTH + 1).filter_map(dates);
        all.reduce(|(from, to), (not_before, not_after)| (from.max(not_before), to.min(not_after)))
    }

    /// The names by which a client chooses its certificate; none for a file with devices, whose names any
    /// caller would see. A partial list would not do: Java and Go send no certificate that is not on it.
    pub(crate) fn hints(&self) -> Vec<DistinguishedName> {
        let (cas, others): (Vec<_>, Vec<_>) = self
            .entries
            .iter()
            .map(Entry::parsed)
            .partition(|it| self.purpose.check_ca(it).is_ok());
        let names = BTreeSet::from_iter(cas.iter().map(|it| it.subject));
        let len: usize = names.iter().map(|it| it.len()).sum();
        if others.iter().any(|it| it.is_self_signed())
            || names.len() > MAX_HINTS
            || len > MAX_HINTS_LEN
        {
            return Vec::new();
        }
        names
            .into_iter()
            .map(DistinguishedName::in_sequence)
            .collect()
    }
}

/// The most entries above another one.
const MAX_DEPTH: usize = 8;
/// More CAs are taken for devices, because `openssl req -x509` marks each certificate as a CA.
const MAX_HINTS: usize = 16;
const MAX_HINTS_LEN: usize = 8192;
