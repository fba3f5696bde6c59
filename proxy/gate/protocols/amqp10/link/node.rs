//! The broker's end of a link, as far as it decides the limit. Links of one name are compared by it.

use std::sync::Arc;

use parsers::amqp10::Terminus;

use super::limit::{LinkLimit, named_address};
use crate::contract::{Direction, Limits, Side};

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

    /// The limit of its messages; none for requests to the coordinator.
    pub(super) fn limit(&self, sender: Side, limits: &Limits) -> Option<LinkLimit> {
        match self {
            Self::Named(address) => {
                let limit = limits.limit(sender.direction(), address.as_bytes());
                Some(LinkLimit::One(limit.clone()))
            }
            Self::ByMessage => Some(LinkLimit::ByMessage),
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
