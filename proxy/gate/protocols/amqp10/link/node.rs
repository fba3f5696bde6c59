//! The broker's end of a link, as far as it decides the limit. Links of one name are compared by it.

use std::sync::Arc;

use parsers::amqp10::Terminus;

use super::limit::{LinkLimit, named_address};
use crate::contract::{Direction, Limits, Side};
use crate::guard::Guard;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(in super::super) enum Node {
    /// The address is empty if the broker has still to create the node.
    Named(Arc<str>),
    /// The anonymous terminus.
    ByMessage,
    Coordinator,
}

impl Node {
    /// The node of a client's sender with this target.
    pub(in super::super) fn of(target: &Terminus<'_>) -> Self {
        match (target, named_address(target)) {
            (Terminus::Coordinator, _) => Self::Coordinator,
            (Terminus::Node { dynamic: false, .. }, None) => Self::ByMessage,
            (_, address) => Self::Named(address.unwrap_or_default().into()),
        }
    }

    /// The node of a link with this limit and this address.
    pub(super) fn with(limit: &LinkLimit, address: Option<&Arc<str>>) -> Self {
        match limit {
            LinkLimit::Control => Self::Coordinator,
            LinkLimit::One(_) => Self::Named(address.cloned().unwrap_or_default()),
            LinkLimit::BySubject(link) if !link.is_empty() => Self::Named(Arc::from(&**link)),
            LinkLimit::BySubject(_) | LinkLimit::ByMessage => Self::ByMessage,
        }
    }

    /// The limit that it sets for another link of the same name; none for the coordinator. The messages of that link are not
    /// searched for an address.
    pub(super) fn limit(&self, sender: Side, limits: &Limits) -> Option<LinkLimit> {
        match self {
            Self::Named(address) => {
                let limit = limits.limit(sender.direction(), address.as_bytes());
                Some(LinkLimit::One(limit.clone()))
            }
            Self::ByMessage => Some(LinkLimit::One(limits.smallest(sender.direction()).clone())),
            Self::Coordinator => None,
        }
    }

    /// The lowest limit that a message of this sender can have.
    pub(in super::super) fn lowest(&self, sender: Side, limits: &Limits) -> u64 {
        match self {
            Self::Named(address) => limits
                .limit(sender.direction(), address.as_bytes())
                .ceiling(),
            Self::ByMessage => limits.floor(sender.direction()),
            Self::Coordinator => u64::MAX,
        }
    }

    /// Whether it may allow the client more than a node does whose limit is `lowest`: larger messages, or messages that no
    /// rate refuses.
    pub(in super::super) fn may_allow_more(&self, lowest: u64, guard: &Guard) -> bool {
        let may_be_exempt = match self {
            Self::Named(address) => LinkLimit::is_management(Some(address), guard),
            Self::ByMessage | Self::Coordinator => true,
        };
        may_be_exempt && guard.has_refusing_rate(Side::Client)
            || (guard.limits()).is_some_and(|limits| self.highest(limits) > lowest)
    }

    /// A size that no allowed message of the client exceeds.
    pub(in super::super) fn highest(&self, limits: &Limits) -> u64 {
        match self {
            Self::Named(address) => limits
                .limit(Direction::ToBroker, address.as_bytes())
                .ceiling(),
            Self::ByMessage | Self::Coordinator => u64::MAX,
        }
    }
}
