//! Parses rules and groups from the command line: `SELECTOR[,SELECTOR...]=SIZE` and
//! `VHOST/NAME=USER[,USER...]`.
//!
//! The size of a rule follows the last `=`, because addresses and certificate subjects can contain `=`.
//! The users of a group follow the first `=`. A comma is always a separator, so a name that contains a
//! comma needs a pattern. Spaces around names are ignored.
//! Whether the group of a rule exists is checked later.

use std::net::IpAddr;

use ipnet::IpNet;

use super::rule::narrow;
use super::size::SizeError;
use crate::{
    AddressPattern, ByteSize, Glob, Group, GroupName, GroupNameError, PatternError, Rule,
    RuleLabel, Selector, SelectorKind, VhostPattern,
};

/// Parses the value of `--limit` or `--receive-limit`; `flag` is the name of the flag.
pub fn limit_spec(flag: &'static str, text: &str) -> Result<Rule, LimitSpecError> {
    rule(flag, text).map_err(|fault| LimitSpecError::new(flag, text, fault))
}

/// Parses the value of a flag that only selects clients.
pub fn clients_spec(flag: &'static str, text: &str) -> Result<RuleLabel, LimitSpecError> {
    let selectors = selectors(text).map_err(|fault| LimitSpecError::new(flag, text, fault))?;
    Ok(RuleLabel::new(flag, Some(text), None, selectors))
}

/// Parses the selectors of any kind of rule. They are sorted from the highest rank to the lowest.
pub fn selectors(text: &str) -> Result<Vec<Selector>, Fault> {
    let (mut selectors, mut before) = (Vec::new(), None);
    for part in text.split(',') {
        let repeated = |again: Selector| Fault::Repeated(again.name());
        narrow(&mut selectors, selector(part, before)?).map_err(repeated)?;
        before = Some(part);
    }
    Ok(selectors)
}

const NO_ADVERTISE_TO: &str = "--no-advertise-to";

/// Parses the value of `--group`.
pub fn group_spec(text: &str) -> Result<Group, LimitSpecError> {
    group(text).map_err(|fault| LimitSpecError::new("--group", text, fault))
}

/// An invalid value of `--limit`, `--receive-limit` or `--group`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{flag} {text}: {}{}", self.cause(), self.example())]
pub struct LimitSpecError {
    /// The flag.
    pub flag: &'static str,
    /// Its value, as the user typed it.
    pub text: String,
    /// The fault in the value.
    pub fault: Fault,
}

/// A fault in a rule or a group.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Fault {
    /// The size is missing.
    #[error("`=SIZE` is missing")]
    NoSize,
    /// The size is invalid.
    #[error(transparent)]
    Size(SizeError),
    /// The limit is smaller than any message.
    #[error("{0} bytes is too small; use 0 for no limit, or at least {least}", least = ByteSize::LEAST_LIMIT)]
    TooSmall(ByteSize),
    /// The rule does not begin with a selector.
    #[error("`{0}` is not a selector; use {kinds}", kinds = SelectorKind::listed(&[]))]
    NoSelector(String),
    /// The text after a comma is not a selector.
    #[error("{}", after_comma(part, &format!("match a name that contains a comma with a pattern, such as {pattern}")))]
    Comma {
        /// The text after the comma.
        part: String,
        /// A selector that avoids the comma by using a pattern.
        pattern: String,
    },
    /// The rule has two selectors of the same kind.
    #[error("`{0}:` appears twice; use it only once")]
    Repeated(&'static str),
    /// A pattern is invalid.
    #[error("`{part}`: {error}")]
    Pattern {
        /// The selector or the user that contains the pattern.
        part: String,
        /// The fault in the pattern.
        error: PatternError,
    },
    /// The name of a group is invalid.
    #[error(transparent)]
    Group(GroupNameError),
    /// A network is invalid.
    #[error("`{0}` is not an IP address or a network")]
    Network(String),
    /// The address of a network has host bits set.
    #[error("`{given}` has host bits set; use {network} for the network, or {host} for the host")]
    HostBits {
        /// The value, as the user typed it.
        given: String,
        /// The network that contains the address.
        network: IpNet,
        /// The address without the prefix length.
        host: IpAddr,
    },
    /// The group has no users.
    #[error("`=USER` is missing")]
    NoUsers,
}

impl LimitSpecError {
    fn new(flag: &'static str, text: &str, fault: Fault) -> Self {
        Self {
            flag,
            text: text.to_owned(),
            fault,
        }
    }

    fn cause(&self) -> String {
        match ["--deny", NO_ADVERTISE_TO, "--debug-for"].contains(&self.flag) {
            true => in_client_rule(&self.fault),
            false => self.fault.to_string(),
        }
    }

    /// A valid example that resembles the invalid value. It is empty if the fault already contains one.
    fn example(&self) -> String {
        let error = match &self.fault {
            Fault::Size(_) | Fault::TooSmall(_) | Fault::Comma { .. } => return String::new(),
            Fault::Pattern { error, .. } => Some(error),
            _ => None,
        };
        let value = match (&self.fault, error) {
            _ if self.flag == "--deny" => "client:meter7",
            _ if [NO_ADVERTISE_TO, "--debug-for"].contains(&self.flag) => {
                "user:shovel,peer:10.8.0.0/16"
            }
            (Fault::Network(_) | Fault::HostBits { .. }, _) => "peer:10.8.0.0/16=0",
            _ if self.flag == "--group" => "prod/devs=alice,bob",
            (Fault::Group(_), _) => "group:prod/devs=64Ki",
            (_, Some(PatternError::PartOfToken { .. })) => "vhost:*.example.com=64Ki",
            (_, Some(PatternError::SharedSubscription { .. })) => "address:sensors/#=64Ki",
            _ => "user:alice,address:sensors/#=64Ki",
        };
        format!("; a valid example is {} {value}", self.flag)
    }
}

/// The text of a fault in a rule about whole clients. Such a rule has no `address:`, and a pattern in place of one name
/// could deny a whole fleet.
pub fn in_client_rule(fault: &Fault) -> String {
    match fault {
        Fault::NoSelector(part) if network(part.trim()).is_ok() => {
            format!("`{part}` is not a selector; write peer:{}", part.trim())
        }
        Fault::NoSelector(part) => {
            let kinds = SelectorKind::listed(&[SelectorKind::Address]);
            format!("`{part}` is not a selector; use {kinds}")
        }
        Fault::Comma { part, .. } if part.contains('=') => after_comma(
            part,
            "write only one attribute of a subject, such as its CN",
        ),
        Fault::Comma { part, .. } => after_comma(part, "write a rule for each name"),
        Fault::Repeated(kind) => format!("`{kind}:` appears twice; write a rule for each name"),
        _ => fault.to_string(),
    }
}

fn after_comma(part: &str, advice: &str) -> String {
    match part.trim() {
        "" => "a selector is missing after a comma; add one, or remove that comma".to_owned(),
        _ => format!("`{part}` is not a selector, and a comma separates selectors; {advice}"),
    }
}

fn rule(flag: &str, text: &str) -> Result<Rule, Fault> {
    let (typed, value) = text.rsplit_once('=').ok_or(Fault::NoSize)?;
    let size = value.parse::<ByteSize>().map_err(Fault::Size)?;
    if size.0 != 0 && size < ByteSize::LEAST_LIMIT {
        return Err(Fault::TooSmall(size));
    }
    let label = RuleLabel::new(flag, Some(typed), Some(value), selectors(typed)?);
    Ok(Rule::new(size, label))
}

fn group(text: &str) -> Result<Group, Fault> {
    let (name, users) = text.split_once('=').ok_or(Fault::NoUsers)?;
    let name = trimmed(name, group_name).map_err(Fault::Group)?;
    let users = users.split(',').map(|user| {
        trimmed(user, Glob::new).map_err(|error| Fault::Pattern {
            part: user.to_owned(),
            error,
        })
    });
    Ok(Group {
        name,
        users: users.collect::<Result<_, _>>()?,
    })
}

/// Parses one selector. `before` is the selector before the comma, if there is one.
fn selector(part: &str, before: Option<&str>) -> Result<Selector, Fault> {
    let Some((name, value)) = part.split_once(':') else {
        return Err(unknown(part, before));
    };
    let kind = name.trim().parse().map_err(|_| unknown(part, before))?;
    let pattern = match kind {
        SelectorKind::Peer => return network(value.trim()).map(Selector::Peer),
        SelectorKind::Group => {
            let name = trimmed(value, group_name).map_err(Fault::Group)?;
            return Ok(Selector::Group(name));
        }
        SelectorKind::Address => trimmed(value, AddressPattern::new).map(Selector::Address),
        SelectorKind::Client => trimmed(value, Glob::new).map(Selector::Client),
        SelectorKind::User => trimmed(value, Glob::new).map(Selector::User),
        SelectorKind::Vhost => {
            trimmed(value, |it| VhostPattern::new(with_slashes(it))).map(Selector::Vhost)
        }
    };
    pattern.map_err(|error| Fault::Pattern {
        part: part.to_owned(),
        error,
    })
}

/// Parses a name without the spaces around it, unless it is valid only with them.
fn trimmed<'a, T, E>(text: &'a str, parse: impl Fn(&'a str) -> Result<T, E>) -> Result<T, E> {
    parse(text.trim()).or_else(|_| parse(text))
}

fn group_name(text: &str) -> Result<GroupName, GroupNameError> {
    match text.rsplit_once('/') {
        Some((vhost, name)) => GroupName::new(format!("{}/{name}", with_slashes(vhost))),
        None => Err(GroupNameError::NoSlash),
    }
}

/// Decodes the slashes of a vhost that was copied from a URL.
fn with_slashes(vhost: &str) -> String {
    vhost.replace("%2F", "/").replace("%2f", "/")
}

/// The fault in a text that is not a selector.
fn unknown(part: &str, before: Option<&str>) -> Fault {
    let part = part.to_owned();
    match before {
        None => Fault::NoSelector(part),
        Some(before) => Fault::Comma {
            part,
            pattern: format!("{}*", before.trim_end_matches('*')),
        },
    }
}

/// Parses a network or a single address.
///
/// Host bits are an error and are not cleared. With `10.8.3.1/16=0`, the operator may want to exempt
/// one host, and would exempt 65,536.
pub fn network(text: &str) -> Result<IpNet, Fault> {
    let address = text.parse::<IpAddr>().map(IpNet::from).ok();
    let network = address.or_else(|| without_padding(text).parse::<IpNet>().ok());
    let network = network.ok_or_else(|| Fault::Network(text.to_owned()))?;
    if network != network.trunc() {
        return Err(Fault::HostBits {
            given: text.to_owned(),
            network: network.trunc(),
            host: network.addr(),
        });
    }
    Ok(network)
}

/// A network without the leading zeros of its numbers. Limits files may have `192.168.001.000/24`, which is decimal.
fn without_padding(network: &str) -> String {
    let numbers = network.split_inclusive(['.', ':', '/']).map(|mut number| {
        while let Some(rest) = number.strip_prefix('0')
            && rest.starts_with(|next: char| next.is_ascii_digit())
        {
            number = rest;
        }
        number
    });
    numbers.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Limit;

    #[test]
    fn a_rule_has_its_selectors_by_rank_and_its_text_as_typed() {
        let text =
            "vhost:*.example.com,group://devs,user:CN=a*,client:c:1,address:a=b/+,peer:::1=1Ki";
        let rule = limit_spec("--receive-limit", text).unwrap();
        assert_eq!(
            rule.limit(),
            &Limit::new(
                ByteSize(1024),
                RuleLabel::of_stored(&format!("--receive-limit {text}"))
            )
        );
        let selectors: Vec<String> = rule.selectors().iter().map(ToString::to_string).collect();
        let expected = [
            "peer:::1/128",
            "address:a=b/+",
            "client:c:1",
            "user:CN=a*",
            "group://devs",
            "vhost:*.example.com",
        ];
        assert_eq!(selectors, expected);
    }

    #[test]
    fn leading_zeros_in_a_network_are_decimal() {
        for (text, expected) in [
            ("192.168.001.000/24", "192.168.1.0/24"),
            ("010.100.000.000/16", "10.100.0.0/16"),
            ("::ffff:010.0.0.0/104", "::ffff:10.0.0.0/104"),
            ("2001:0db8:00a0::/48", "2001:db8:a0::/48"),
            ("0.0.0.0/0", "0.0.0.0/0"),
        ] {
            assert_eq!(network(text).unwrap().to_string(), expected);
        }
    }

    #[test]
    fn the_users_of_a_group_follow_the_first_equals_sign() {
        let group = group_spec("*/devs=alice,CN=b*").unwrap();
        assert_eq!(group.name.as_str(), "*/devs");
        assert_eq!(
            group.users,
            ["alice", "CN=b*"].map(|user| Glob::new(user).unwrap())
        );
    }

    #[test]
    fn an_error_names_the_flag_the_value_the_fault_and_a_valid_example() {
        for (flag, text, words) in [
            ("--limit", "user:alice", "`=SIZE` is missing"),
            ("--limit", "user:alice=", "the size is empty"),
            ("--limit", "user:CN=alice", "does not begin with a digit"),
            (
                "--limit",
                "a:b=15",
                ": 15 bytes is too small; use 0 for no limit, or at least 16",
            ),
            ("--limit", "alice=1Ki", "`alice` is not a selector"),
            (
                "--limit",
                "User:alice=1Ki",
                "`User:alice` is not a selector",
            ),
            (
                "--limit",
                "user:CN=älice,O=Acme=1Ki",
                "such as user:CN=älice*",
            ),
            ("--limit", "user:CN=a*,O=b:c=1Ki", "such as user:CN=a*"),
            ("--limit", "user:a,host:b=1Ki", "`host:b` is not a selector"),
            (
                "--limit",
                "vhost:a,user:=1Ki",
                "`user:`: the pattern is empty",
            ),
            (
                "--limit",
                "vhost:tenant-*=1Ki",
                "`tenant-*` mixes a wildcard with other characters",
            ),
            (
                "--limit",
                "address:$share/g/a/#=1Ki",
                "use the topic filter `a/#`",
            ),
            ("--limit", "group:devs=1Ki", "VHOST/NAME"),
            ("--limit", "group:v/=1Ki", "NAME is missing"),
            (
                "--limit",
                "user:a,vhost:v,user:b=1Ki",
                "`user:` appears twice",
            ),
            (
                "--limit",
                "peer:10.8.0.0/33=0",
                "not an IP address or a network",
            ),
            (
                "--limit",
                "peer:10.8.3.1/16=0",
                "use 10.8.0.0/16 for the network, or 10.8.3.1 for",
            ),
            ("--group", "prod/devs", "`=USER` is missing"),
            ("--group", "prod/devs=alice,,bob", "the pattern is empty"),
            ("--group", "devs=alice", "VHOST/NAME"),
            (
                "--group",
                "a.b*/devs=alice",
                "`b*` mixes a wildcard with other characters",
            ),
        ] {
            let read = |text| match flag {
                "--group" => group_spec(text).err(),
                _ => limit_spec(flag, text).err(),
            };
            let error = read(text).unwrap().to_string();
            assert!(error.starts_with(&format!("{flag} {text}: ")), "{error}");
            assert!(error.contains(words), "{error}");
            match error.split_once(&format!("; a valid example is {flag} ")) {
                Some((_, example)) => assert_eq!(read(example), None),
                None => assert!(
                    error.contains("such as") || error.contains("at least"),
                    "{error}"
                ),
            }
        }
    }
}
