//! One size class: what is known about its messages, and what is lost when two classes merge.

use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Duration;

use policy::{AddressSyntax, Direction, KindSet, SelectorKind, VerdictKind};
use tokio::time::Instant;

use super::shape::{shape, words};
use crate::services::traffic::intake::sampler::{MAX_UNSAMPLED, RENEWAL};
use crate::services::traffic::{COPY_FACTOR, ClientRoute, Note, smallest_similar};

/// Messages of similar size.
#[derive(Clone, Debug)]
pub(crate) struct SizeClass {
    pub(crate) largest: Arc<Note>,
    /// The largest of its latest messages, if that is another one. The metrics cover only an hour, so a reload needs it.
    pub(crate) recent: Option<Arc<Note>>,
    /// When its latest message came, however small.
    pub(crate) last_seen: Instant,
    /// None of its messages is smaller; `smallest <= largest.size`.
    pub(crate) smallest: u64,
    /// The smallest message that it was given; `smallest <= smallest_sample`.
    pub(crate) smallest_sample: u64,
    /// The upstreams of its clients; empty if they are unknown, or more than [`MAX_ROUTES`].
    pub(crate) routes: Vec<ClientRoute>,
    /// The reloads of the limits before its first message.
    pub(crate) first_reloads: u32,
    /// The highest limit that the broker has named to its clients; none unless it has named one to each.
    pub(crate) broker_limit: Option<u64>,
    /// The kinds of names that all its messages have in common with the largest.
    pub(crate) known: KindSet,
    /// Whether rules may have seen any of its clients under further names.
    pub(crate) has_aliases: bool,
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
        self.largest.is_job_copy
    }

    /// The size of the message that sizegate has really seen. For a copy, that is the job.
    pub(crate) fn seen_size(&self) -> u64 {
        match self.is_job_copy() {
            true => self.largest.size / COPY_FACTOR,
            false => self.largest.size,
        }
    }

    /// Gives it the limit that its upstreams have named to other clients of its protocol, unless it has its own.
    /// `named_by` returns that limit, and when the upstream last showed it.
    pub(crate) fn share_limit(&mut self, named_by: impl Fn(&Arc<str>) -> Option<(u64, Instant)>) {
        let limits = self
            .routes
            .iter()
            .map(|it| named_by(&it.upstream).filter(|_| !it.is_unlimited));
        if self.broker_limit.is_none()
            && let Some(limits) = limits.collect::<Option<Vec<_>>>()
            && let Some((limit, shown_at)) = limits.into_iter().max()
        {
            self.broker_limit = Some(limit);
            // The broker has not refused this later message, so its limit may have been raised.
            let was_forwarded = self.largest.verdict != VerdictKind::Denied && !self.is_job_copy();
            if was_forwarded && shown_at < self.last_seen && self.accepted_size() < self.seen_size()
            {
                self.broker_limit = None;
            }
        }
        // A broker ends the connection, channel or link at such a message, so no smaller one hides behind its sample.
        if self.largest.direction == Direction::ToBroker
            && self.is_over_broker_limit(self.smallest_sample)
        {
            self.smallest = self.smallest_sample;
        }
    }

    /// Whether the broker refuses a message of this size from its clients.
    pub(crate) fn is_over_broker_limit(&self, size: u64) -> bool {
        let uncounted = match self.largest.syntax {
            AddressSyntax::Topic => MAX_LENGTH_BYTES,
            AddressSyntax::Name => USUAL_PROPERTIES,
            AddressSyntax::Node => 0,
        };
        self.broker_limit
            .is_some_and(|limit| size.saturating_sub(uncounted) > limit)
    }

    /// The largest of its sizes that the broker may have taken; 0 if it has refused all of them.
    pub(crate) fn accepted_size(&self) -> u64 {
        let size = self.seen_size();
        let is_refused =
            self.largest.direction == Direction::ToBroker && self.is_over_broker_limit(size);
        match self.broker_limit.filter(|_| is_refused) {
            None => size,
            Some(_) if self.is_over_broker_limit(self.smallest) => 0,
            Some(limit) => limit,
        }
    }

    /// Whether one of its messages may have come within this time.
    pub(crate) fn is_within(&self, time: Duration) -> bool {
        let direction = self.largest.direction;
        is_within(self.last_seen, direction, self.seen_size(), time)
    }

    /// Whether one of its messages may have had this address.
    pub(crate) fn may_have_address(&self, address: &str) -> bool {
        match &self.prefix {
            Some(prefix) => {
                address.starts_with(prefix)
                    && (self.has_several_shapes || shape(address) == shape(&self.largest.address))
            }
            None => self.largest.address == address,
        }
    }

    /// A class with one message.
    pub(crate) fn of(note: &Arc<Note>, sender: u64) -> Self {
        Self {
            largest: Arc::clone(note),
            recent: None,
            last_seen: note.at,
            // A sample stands for the smaller messages that the sampler has left out.
            smallest: match (note.verdict, note.direction) {
                (VerdictKind::Denied | VerdictKind::WouldDeny, _) => note.size,
                (VerdictKind::Allowed, Direction::ToBroker) => smallest_similar(note.size),
                (VerdictKind::Allowed, Direction::ToClient) => 0,
            },
            smallest_sample: note.size,
            routes: Vec::from_iter(note.route.clone()),
            first_reloads: note.reloads,
            broker_limit: note.broker_limit,
            known: note.known(),
            has_aliases: note.has_aliases(),
            prefix: None,
            has_several_shapes: false,
            has_several_users: false,
            senders: vec![sender],
            over_limit: u64::from(note.verdict != VerdictKind::Allowed),
            samples: 1,
        }
    }

    /// Adds the messages of another class. Returns whether one of them is the largest so far.
    ///
    /// A shape takes longer to find than a message to forward, so the caller says if it knows the shapes to be equal.
    pub(crate) fn add(&mut self, other: &Self, is_same_shape: bool) -> bool {
        let known = &self.largest.address;
        let address = &other.largest.address;
        if known != address || other.prefix.is_some() {
            let [own, theirs] = [(&self.prefix, known), (&other.prefix, address)]
                .map(|(prefix, address)| words(prefix.as_ref().unwrap_or(address)));
            let common = own.zip(theirs).take_while(|(a, b)| a == b);
            self.prefix = Some(common.flat_map(|(pair, _)| [pair.0, pair.1]).collect());
            self.has_several_shapes = self.has_several_shapes
                || other.has_several_shapes
                || !is_same_shape && shape(known) != shape(address);
        }

        self.has_several_users |=
            other.has_several_users || self.largest.user() != other.largest.user();
        self.known = self.known & other.known & self.largest.kinds_like(&other.largest);
        self.has_aliases |= other.has_aliases;

        self.add_routes(&other.routes);
        let names = KindSet::of(&[SelectorKind::User, SelectorKind::Client]);
        let is_one_client = self.known.has_all(names) && self.routes.len() <= 1;
        self.broker_limit = match self.broker_limit.zip(other.broker_limit) {
            // The broker may have been changed.
            _ if is_one_client && other.last_seen > self.last_seen => other.broker_limit,
            both => both.map(|(own, theirs)| own.max(theirs)),
        };

        self.last_seen = self.last_seen.max(other.last_seen);
        self.smallest = self.smallest.min(other.smallest);
        self.smallest_sample = self.smallest_sample.min(other.smallest_sample);
        self.first_reloads = self.first_reloads.min(other.first_reloads);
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
            self.recent.clone_from(&other.recent);
        } else if other.largest.size >= recent.size || other.largest.at >= recent.at + RECENT {
            self.recent = Some(Arc::clone(&other.largest));
        }
        has_grown
    }

    fn add_routes(&mut self, routes: &[ClientRoute]) {
        let is_unknown = self.routes.is_empty() || routes.is_empty();
        for route in routes {
            match self
                .routes
                .iter_mut()
                .find(|it| it.upstream == route.upstream)
            {
                Some(known) => known.is_unlimited |= route.is_unlimited,
                None => self.routes.push(route.clone()),
            }
        }
        if is_unknown || self.routes.len() > MAX_ROUTES {
            self.routes = Vec::new();
        }
    }
}

/// Whether the sampler may leave out messages of the class of this size.
pub(crate) fn is_sampled(direction: Direction, size: u64) -> bool {
    smallest_similar(size) <= *MAX_UNSAMPLED.of(direction)
}

/// Whether a message of this size may have come within some time, if its latest sample is from `last_seen`.
pub(crate) fn is_within(
    last_seen: Instant,
    direction: Direction,
    size: u64,
    time: Duration,
) -> bool {
    let unseen = match is_sampled(direction, size) {
        true => Duration::from_secs(RENEWAL.into()),
        false => Duration::ZERO,
    };
    last_seen.elapsed() <= time.saturating_add(unseen)
}

/// The largest first. The other fields make the order independent of the time at which a message came.
pub(super) fn order(note: &Note) -> impl Ord {
    (
        Reverse(note.size),
        &note.address,
        note.user(),
        Reverse(note.reloads),
        (&note.client.vhost, &note.client.client, note.peer),
        (note.verdict as u8, note.syntax as u8),
    )
}

/// A steady sender then always has a note within the hour of the metrics.
const RECENT: Duration = Duration::from_mins(30);
/// Enough to tell a fleet from a few faulty devices.
const MAX_SENDERS: usize = 8;
/// Clients choose their original destinations, so these need a ceiling.
const MAX_ROUTES: usize = 8;
/// mosquitto 2.0 does not count the bytes that encode the length of a packet.
const MAX_LENGTH_BYTES: u64 = 4;
/// In AMQP 0-9-1, RabbitMQ counts only the body.
const USUAL_PROPERTIES: u64 = 1_024;
