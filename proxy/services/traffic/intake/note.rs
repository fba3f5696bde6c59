//! The copy of a judged message: first a [`SampledMessage`], and with its client a [`Note`] that all tables share.

use std::ops::Deref;
use std::sync::Arc;

use policy::{
    AddressSyntax, Alias, ByteSize, ClientNames, Direction, Identity, JudgedMessage, KindSet,
    Limit, Limits, Policy, RuleLabel, SelectorKind, SetBy, VerdictKind,
};

use crate::services::names::{ConnectionFields, LONGEST, bounded, is_altered};
use crate::services::traffic::NotedMessage;

/// A message with the gate's verdict on it.
#[derive(Debug)]
pub(crate) struct SampledMessage {
    pub(crate) direction: Direction,
    pub(crate) size: u64,
    pub(crate) set_by: SetBy,
    pub(crate) address: String,
    pub(crate) limit: Limit,
    pub(crate) verdict: VerdictKind,
    pub(crate) syntax: AddressSyntax,
    pub(crate) is_verified: bool,
    pub(crate) has_own_id: bool,
    pub(crate) aliases: Box<[Alias]>,
    pub(crate) has_copies: bool,
}

impl SampledMessage {
    pub(crate) fn new(message: &JudgedMessage<'_>) -> Self {
        let address = message.address.get(..MAX_COPIED);
        Self {
            direction: message.direction,
            size: message.size,
            set_by: message.set_by,
            address: String::from_utf8_lossy(address.unwrap_or(message.address)).into_owned(),
            limit: message.limit.clone(),
            verdict: message.verdict,
            syntax: message.limits.syntax(),
            is_verified: !message.limits.has_unverified_user(),
            has_own_id: message.limits.has_client_id(),
            aliases: message.limits.aliases().cloned().collect(),
            has_copies: message.has_copies,
        }
    }
}

/// The aliases as they may be shown beside a user name; none if they would reveal a hidden part of that name.
fn shown_aliases(aliases: &[Alias], user: &str) -> Option<Box<[Alias]>> {
    let shown = |name: &Option<Box<str>>| {
        let name = name.as_deref()?;
        // The subject of a token may be a key.
        let masked = policy::masked_name(name).filter(|_| !user.contains(name));
        Some(bounded(masked.as_deref().unwrap_or(name)).into())
    };
    let shown = aliases.iter().map(|alias| Alias {
        vhost: alias.vhost.as_deref().map(|name| bounded(name).into()),
        user: shown(&alias.user),
    });
    (aliases.is_empty() || !is_altered(&bounded(user))).then(|| shown.collect())
}

/// More than a note keeps of an address, so that it can mark the cut.
const MAX_COPIED: usize = 2 * LONGEST;

/// How much larger than a failed job its copy for an error queue may be. EasyNetQ's was 2.2 times as large.
pub(crate) const COPY_FACTOR: u64 = 3;

/// The way of a client to its broker.
#[derive(Clone, Debug)]
pub(crate) struct ClientRoute {
    pub(crate) upstream: Arc<str>,
    /// Whether the broker could have named a limit to the client, and has named none.
    pub(crate) is_unlimited: bool,
}

/// A sample with its client.
#[derive(Clone, Debug)]
pub(crate) struct Note {
    pub(crate) message: NotedMessage,
    pub(crate) verdict: VerdictKind,
    pub(crate) syntax: AddressSyntax,
    /// Whether a rule set the limit, and not the default.
    pub(crate) has_rule: bool,
    /// Whether a rule for the user can raise the limit.
    pub(crate) is_verified: bool,
    /// Whether the client has chosen its id itself. Rules do not match one that the broker has assigned.
    pub(crate) has_own_id: bool,
    /// The other names by which the gate has judged. None in an older snapshot, and if they would reveal a masked user.
    pub(crate) aliases: Option<Box<[Alias]>>,
    /// The reloads of the limits before the verdict.
    pub(crate) reloads: u32,
    /// The limit that the broker has named to its client.
    pub(crate) broker_limit: Option<u64>,
    /// None in a snapshot, and until the broker has accepted the client.
    pub(crate) route: Option<ClientRoute>,
    /// See [`Note::copy_of_job`].
    pub(crate) is_job_copy: bool,
    /// See [`JudgedMessage::has_copies`].
    pub(crate) has_copies: bool,
}

impl Note {
    /// The kinds of selectors that can be tried on a note. Add a kind only once notes and snapshots have its name.
    const KINDS: KindSet = {
        use SelectorKind::*;
        KindSet::of(&[Peer, Address, Client, User, Group, Vhost])
    };

    pub(crate) fn new(sample: SampledMessage, fields: &ConnectionFields<'_>, reloads: u32) -> Self {
        let (direction, size) = (sample.direction, sample.size);
        Self {
            message: NotedMessage::new(fields, direction, &sample.address, size, sample.limit),
            verdict: sample.verdict,
            syntax: sample.syntax,
            has_rule: matches!(sample.set_by, SetBy::Rule(_)),
            is_verified: sample.is_verified,
            has_own_id: sample.has_own_id,
            aliases: shown_aliases(&sample.aliases, fields.identity.user.unwrap_or_default()),
            reloads,
            broker_limit: None,
            route: None,
            is_job_copy: false,
            has_copies: sample.has_copies,
        }
    }

    /// A note without a message, which lets later rules be applied to a client and an address.
    pub(crate) fn of_sender(fields: &ConnectionFields<'_>, limits: &Limits, address: &str) -> Self {
        let sample = SampledMessage::new(&JudgedMessage {
            has_copies: false,
            direction: Direction::ToBroker,
            size: 0,
            address: address.as_bytes(),
            set_by: SetBy::Other,
            verdict: VerdictKind::Allowed,
            limit: limits.largest(Direction::ToBroker),
            limits,
        });
        Self::new(sample, fields, 0)
    }

    /// For a delivery to an AMQP consumer: the copy that the consumer may send if this job fails. Its address is unknown.
    pub(super) fn copy_of_job(&self) -> Option<Self> {
        let is_job = self.direction == Direction::ToClient
            && self.syntax != AddressSyntax::Topic
            && self.verdict != VerdictKind::Denied;
        is_job.then(|| {
            let mut copy = self.clone();
            copy.message.size = self.size.saturating_mul(COPY_FACTOR);
            copy.message.address = String::new();
            copy.verdict = VerdictKind::Allowed;
            copy.is_job_copy = true;
            copy
        })
    }

    /// The user, if a rule for it can raise the limit.
    pub(crate) fn user(&self) -> Option<&str> {
        self.client.user.as_deref().filter(|_| self.is_verified)
    }

    /// The vhost of its client. A client without one is in `/`.
    pub(crate) fn vhost(&self) -> &str {
        self.client.vhost.as_deref().unwrap_or("/")
    }

    /// The name of its client in a sentence: the user, or else the client id.
    pub(crate) fn client_name(&self) -> Option<String> {
        self.client
            .user
            .clone()
            .or_else(|| self.client.client.clone())
    }

    /// The client id, if rules match it.
    pub(crate) fn client_id(&self) -> Option<&str> {
        self.client.client.as_deref().filter(|_| self.has_own_id)
    }

    /// The names of its client that rules see as its own.
    pub(crate) fn identity(&self) -> Identity<'_> {
        Identity {
            peer: Some(self.peer),
            vhost: self.client.vhost.as_deref(),
            user: self.user(),
            client: self.client_id(),
        }
    }

    /// These names of its client, with its aliases. Unknown ones are replaced by those that its user name suggests.
    pub(crate) fn names_with<'a>(&'a self, own: Identity<'a>) -> ClientNames<'a> {
        let syntax = self.syntax;
        let Some(aliases) = &self.aliases else {
            let user = self.client.user.as_deref();
            let claimed = (!self.is_verified).then_some(Identity { user, ..own });
            return ClientNames::new(own, policy::split_user(&own, syntax).or(claimed), syntax);
        };
        let others = Vec::from_iter(aliases.iter().map(|it| it.within(&own)));
        ClientNames {
            own,
            others,
            syntax,
        }
    }

    /// Whether a rule has a kind of selector for which notes have no name. The tools cannot tell whom it matches.
    pub(crate) fn lacks_kind_of(rule: &RuleLabel) -> bool {
        let mut selectors = rule.selectors().iter();
        selectors.any(|selector| !Self::KINDS.has(selector.kind()))
    }

    /// The kinds of names that [`Note::identity`] has as rules have seen them.
    pub(crate) fn known(&self) -> KindSet {
        let who = self.identity();
        // The policy itself knows which rules may match a masked name.
        let is_hidden = |name: &str| is_altered(name) && !policy::is_masked(name);
        let altered = KindSet::with(|kind| match kind {
            SelectorKind::Client => who.client.is_some_and(is_hidden),
            SelectorKind::User => who.user.is_some_and(is_hidden),
            SelectorKind::Vhost => who.vhost.is_some_and(is_altered),
            SelectorKind::Address => self.has_copies,
            _ => false,
        });
        Self::KINDS & !altered
    }

    /// The kinds of names that it has in common with another note.
    pub(crate) fn kinds_like(&self, other: &Self) -> KindSet {
        KindSet::with(|kind| match kind {
            SelectorKind::Peer => self.peer == other.peer,
            SelectorKind::Client => self.client_id() == other.client_id(),
            SelectorKind::User => self.client.user == other.client.user,
            SelectorKind::Vhost => self.client.vhost == other.client.vhost,
            // A class compares its addresses by itself, and groups follow from the other names.
            SelectorKind::Address | SelectorKind::Group => true,
        })
    }

    /// Whether rules have seen its client under further names, as far as that is known.
    pub(crate) fn has_aliases(&self) -> bool {
        !self.names_with(self.identity()).others.is_empty()
    }

    /// Whether the subject of a token may be missing. A token beside another user name needs no test here, because that
    /// name is noted as unverified.
    pub(crate) fn may_lack_alias(&self) -> bool {
        let is_of_certificate = |user: &String| user.contains('=');
        self.aliases.is_none() && self.client.user.as_ref().is_none_or(is_of_certificate)
    }

    /// Whether rules have seen more than its address: the end of a very long one, or the queue of an AMQP 0-9-1 delivery.
    pub(crate) fn lacks_address(&self) -> bool {
        is_altered(&self.address)
            || self.direction == Direction::ToClient && self.syntax == AddressSyntax::Name
    }

    /// The size that a limit counts. A broker may have added properties to an allowed message, which do not count.
    pub(crate) fn counted_size(&self) -> u64 {
        match (self.verdict, self.limit) {
            (VerdictKind::Allowed, 1..) => self.size.min(self.limit),
            _ => self.size,
        }
    }

    /// The limit that the gate applied.
    pub(crate) fn applied(&self) -> Limit {
        Limit::new(ByteSize(self.limit), self.rule.clone())
    }

    /// The limit under a policy that the gate has not applied to the message.
    pub(crate) fn limit_under(&self, policy: &Arc<Policy>) -> Limit {
        let limits = self.limits(policy);
        limits
            .limit(self.direction, self.address.as_bytes())
            .clone()
    }

    /// The limits of its client under another policy.
    pub(crate) fn limits(&self, policy: &Arc<Policy>) -> Limits {
        let mut who = self.identity();
        let [user, client] = policy.stand_ins(&who, &self.rule);
        who.user = user.as_deref().or(who.user);
        who.client = client.as_deref().or(who.client);
        policy.limits(&self.names_with(who))
    }
}

impl Deref for Note {
    type Target = NotedMessage;

    fn deref(&self) -> &NotedMessage {
        &self.message
    }
}
