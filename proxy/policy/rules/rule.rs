//! A rule: the messages that it applies to, and their maximum size.
//!
//! `--limit`, `--receive-limit` and `--group` configure rules and groups. `precedence` defines which of
//! several matching rules applies.

use std::fmt;
use std::sync::Arc;

use ipnet::{IpNet, Ipv4Net};

use crate::pattern::{AddressPattern, Glob, Pattern, PatternError, VhostPattern};
use crate::{ByteSize, Limit, RuleLabel, SelectorKind};

/// A limit for some of the messages. Its label has the selectors, all of which must match.
#[derive(Clone, Debug, Eq)]
pub struct Rule {
    limit: Limit,
}

impl Rule {
    /// The rule that a label describes. Without selectors, it applies to every message.
    pub fn new(size: ByteSize, label: impl Into<RuleLabel>) -> Self {
        let limit = Limit::new(size, label);
        Self { limit }
    }

    /// A rule that a tool has derived. Of two selectors of one kind, the first one counts.
    pub fn with_selectors(size: u64, text: impl Into<RuleLabel>, all: &[Selector]) -> Self {
        let mut selectors = Vec::new();
        for selector in all {
            _ = narrow(&mut selectors, selector.clone());
        }
        Self::new(ByteSize(size), text.into().with_selectors(selectors))
    }

    /// The limit.
    pub fn limit(&self) -> &Limit {
        &self.limit
    }

    /// The selectors, from the highest rank to the lowest.
    pub fn selectors(&self) -> &[Selector] {
        self.limit.rule.selectors()
    }

    /// The address selector; without one, the rule applies to any address.
    pub fn address(&self) -> Option<&AddressPattern> {
        address_of(self.selectors())
    }
}

impl PartialEq for Rule {
    fn eq(&self, other: &Self) -> bool {
        self.limit == other.limit && self.selectors() == other.selectors()
    }
}

/// Adds a selector to a list that runs from the highest rank to the lowest. Returns the selector as an error if the list
/// already has one of the same rank.
pub(super) fn narrow(selectors: &mut Vec<Selector>, selector: Selector) -> Result<(), Selector> {
    let search = |other: &Selector| selector.rank().cmp(&other.rank());
    let Err(at) = selectors.binary_search_by(search) else {
        return Err(selector);
    };
    let selector = match selector {
        Selector::Peer(network) => Selector::Peer(canonical(network)),
        selector => selector,
    };
    selectors.reserve_exact(1);
    selectors.insert(at, selector);
    Ok(())
}

/// What rules of all kinds have in common.
pub trait AnyRule {
    /// Its flag, its selectors and its value.
    fn label(&self) -> &RuleLabel;

    /// The selectors, from the highest rank to the lowest.
    fn selectors(&self) -> &[Selector] {
        self.label().selectors()
    }

    /// The flag and its value, as the user typed them.
    fn text(&self) -> &str {
        self.label()
    }

    /// Whether it has no selectors, and so applies only where no other rule matches.
    fn is_default(&self) -> bool {
        self.selectors().is_empty()
    }

    /// The group selector; without one, the rule applies to any client.
    fn group(&self) -> Option<&GroupName> {
        group_of(self.selectors())
    }
}

impl AnyRule for Rule {
    fn label(&self) -> &RuleLabel {
        &self.limit.rule
    }
}

/// The group among some selectors.
pub(crate) fn group_of(selectors: &[Selector]) -> Option<&GroupName> {
    selectors.iter().find_map(|selector| match selector {
        Selector::Group(name) => Some(name),
        _ => None,
    })
}

/// The vhost that a selector names, directly or through its group.
pub(crate) fn vhost_of(selector: &Selector) -> Option<&VhostPattern> {
    match selector {
        Selector::Vhost(vhost) => Some(vhost),
        Selector::Group(group) => group.vhost(),
        _ => None,
    }
}

/// The address among some selectors.
pub(crate) fn address_of(selectors: &[Selector]) -> Option<&AddressPattern> {
    selectors.iter().find_map(|selector| match selector {
        Selector::Address(pattern) => Some(pattern),
        _ => None,
    })
}

/// A condition on the client or the address of a message.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Selector {
    /// The client's network address is in this network. An IPv4-mapped IPv6 address counts as IPv4.
    Peer(IpNet),
    /// The address of the message matches.
    Address(AddressPattern),
    /// The MQTT client id, the AMQP container-id or the connection name matches.
    Client(Glob),
    /// The user name matches.
    User(Glob),
    /// The user is in this group.
    Group(GroupName),
    /// The virtual host matches.
    Vhost(VhostPattern),
}

impl Selector {
    /// The words of all kinds, from the highest rank to the lowest.
    pub const KINDS: &[&str] = <SelectorKind as strum::VariantNames>::VARIANTS;

    /// What it compares.
    pub fn kind(&self) -> SelectorKind {
        match self {
            Self::Peer(_) => SelectorKind::Peer,
            Self::Address(_) => SelectorKind::Address,
            Self::Client(_) => SelectorKind::Client,
            Self::User(_) => SelectorKind::User,
            Self::Group(_) => SelectorKind::Group,
            Self::Vhost(_) => SelectorKind::Vhost,
        }
    }

    /// See [`SelectorKind::rank`].
    pub fn rank(&self) -> u8 {
        self.kind().rank()
    }

    /// The word of its kind on the command line.
    pub fn name(&self) -> &'static str {
        self.kind().into()
    }
}

/// A group of users that rules can select.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Group {
    /// The name. If a name is declared several times, the group contains all of the listed users.
    pub name: GroupName,
    /// The users in the group.
    pub users: Vec<Glob>,
}

/// The name of a group: `VHOST/NAME`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct GroupName {
    /// The complete name, as the user typed it.
    text: Arc<str>,
    /// The virtual hosts of the group; `None` is `*`, which also includes clients without a virtual
    /// host.
    vhost: Option<VhostPattern>,
}

impl GroupName {
    /// Parses a name. The last slash separates the two parts, so the virtual host can be `/`.
    pub fn new(text: impl Into<Arc<str>>) -> Result<Self, GroupNameError> {
        let text = text.into();
        let (vhost, name) = text.rsplit_once('/').ok_or(GroupNameError::NoSlash)?;
        if name.is_empty() {
            return Err(GroupNameError::NoName);
        }
        let vhost = match vhost {
            "*" => None,
            vhost => Some(VhostPattern::new(vhost).map_err(GroupNameError::Vhost)?),
        };
        Ok(Self { text, vhost })
    }

    /// The pattern for the virtual host; `None` if the group applies to any virtual host or none.
    pub fn vhost(&self) -> Option<&VhostPattern> {
        self.vhost.as_ref()
    }

    /// The complete name, as the user typed it.
    pub fn as_str(&self) -> &str {
        &self.text
    }
}

impl fmt::Display for GroupName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.text.fmt(f)
    }
}

/// An invalid name of a group.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum GroupNameError {
    /// The name has no slash.
    #[error("the name of a group must be VHOST/NAME; use `*` as VHOST for any vhost")]
    NoSlash,
    /// There is no text after the slash.
    #[error("the name of a group must be VHOST/NAME; NAME is missing")]
    NoName,
    /// The text before the slash is not a valid pattern for virtual hosts.
    #[error(transparent)]
    Vhost(PatternError),
}

/// The selector as it is written on the command line.
impl fmt::Display for Selector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:", self.name())?;
        match self {
            Self::Peer(network) => network.fmt(f),
            Self::Address(pattern) => f.write_str(pattern.text()),
            Self::Client(pattern) | Self::User(pattern) => f.write_str(pattern.text()),
            Self::Group(name) => name.fmt(f),
            Self::Vhost(pattern) => f.write_str(pattern.text()),
        }
    }
}

/// The canonical form of a network: no host bits, and IPv4 instead of IPv4-mapped IPv6
/// (`::ffff:0:0/96`).
fn canonical(network: IpNet) -> IpNet {
    let mapped = || {
        let IpNet::V6(net) = network else {
            return None;
        };
        let length = net.prefix_len().checked_sub(96)?;
        Ipv4Net::new(net.addr().to_ipv4_mapped()?, length).ok()
    };
    mapped().map_or(network, IpNet::V4).trunc()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_slash_separates_the_virtual_host_of_a_group_from_its_name() {
        let vhost =
            |text| GroupName::new(text).map(|name| name.vhost().map(|v| v.text().to_owned()));
        assert_eq!(vhost("prod/devs"), Ok(Some("prod".to_owned())));
        assert_eq!(vhost("//devs"), Ok(Some("/".to_owned())));
        assert_eq!(vhost("*/devs"), Ok(None));
    }
}
