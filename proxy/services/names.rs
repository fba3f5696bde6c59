//! How the log and the traffic tables name a connection and its client.
//!
//! Names from peers are limited in length and logged as strings, which the formatter escapes, so that a client cannot
//! forge a log line. A token in a name loses its signature, so that a reader cannot log in with it.

use std::borrow::Cow;
use std::net::{IpAddr, SocketAddr};

use gate::find_signature;
use policy::{Identity, KindSet, MARK, SelectorKind};

/// The fields that identify a connection.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ConnectionFields<'a> {
    /// The connection number, unique while the program runs.
    pub connection: u64,
    /// The client's address.
    pub peer: SocketAddr,
    /// The protocol, once it is known.
    pub protocol: Option<&'static str>,
    /// The names that the client gave.
    pub identity: Identity<'a>,
    /// Whether the broker has accepted it.
    pub is_accepted: bool,
    /// The configured group of the client's user.
    pub group: Option<&'a str>,
}

/// Identifies a client: by vhost, user and client id, or by its IP address if it has neither user nor
/// client id. Several connections can belong to one client.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct ClientKey {
    /// The virtual host.
    pub vhost: Option<String>,
    /// The user name.
    pub user: Option<String>,
    /// The MQTT client id, AMQP container-id or connection name.
    pub client: Option<String>,
    /// The IP address of a client without names.
    ip: Option<IpAddr>,
}

impl ClientKey {
    /// The kinds of names that all connections of a client share. Of any other kind, it may have several.
    pub(crate) const KINDS: KindSet = KindSet::of(&[
        SelectorKind::Vhost,
        SelectorKind::User,
        SelectorKind::Client,
    ]);

    /// The client of a connection.
    pub(crate) fn new(fields: &ConnectionFields<'_>) -> Self {
        let [vhost, user, _, client, _] = names(fields);
        Self::of([vhost, user, client], fields.peer.ip())
    }

    /// The client with this vhost, user and client id, which are [`bounded`].
    pub(crate) fn of(names: [Option<Cow<'_, str>>; 3], peer: IpAddr) -> Self {
        let [vhost, user, client] =
            names.map(|name| name.filter(|it| !it.is_empty()).map(Cow::into_owned));
        let has_name = user.is_some() || client.is_some();
        Self {
            vhost,
            user,
            client,
            ip: (!has_name).then_some(peer),
        }
    }

    /// Whether both have the same user. A client without a user name counts as a user of its own.
    pub(crate) fn has_user_of(&self, other: &Self) -> bool {
        self == other
            || self.user.is_some() && (&self.user, &self.vhost) == (&other.user, &other.vhost)
    }
}

/// The virtual host, user, group and client id for the log. Until the broker has accepted the client,
/// there is only a fifth value: an unconfirmed name, which anybody could use.
pub(crate) fn names<'a>(fields: &ConnectionFields<'a>) -> [Option<Cow<'a, str>>; 5] {
    let Identity {
        vhost,
        user,
        client,
        ..
    } = fields.identity;
    if fields.is_accepted {
        [vhost, user, fields.group, client, None].map(|name| name.map(bounded))
    } else {
        let claimed = user.or(client).map(|name| cut(name, LONGEST_CLAIM));
        [None, None, None, None, claimed]
    }
}

/// The client id of a client that the broker has not accepted, if the unconfirmed name in [`names`] is its user.
pub(crate) fn claimed_client<'a>(fields: &ConnectionFields<'a>) -> Option<Cow<'a, str>> {
    let Identity { user, client, .. } = fields.identity;
    let id = client.filter(|id| !fields.is_accepted && user.is_some() && !id.is_empty())?;
    Some(cut(id, LONGEST_CLAIM))
}

/// A peer's text for the log, limited to [`LONGEST`] bytes.
pub(crate) fn bounded(text: &str) -> Cow<'_, str> {
    cut(text, LONGEST)
}

/// The [`bounded`] text. Most texts stay as they are, without a copy.
pub(crate) fn into_bounded(text: String) -> String {
    match bounded(&text) {
        Cow::Borrowed(_) => text,
        Cow::Owned(changed) => changed,
    }
}

/// A hash of some names that is the same on every node. Snapshots contain these hashes, so the function must never
/// change: it is FNV-1a.
pub(crate) fn stable_hash(names: &[&str]) -> u64 {
    // No text contains the byte that separates them.
    let bytes = names
        .iter()
        .flat_map(|name| [0xFF].into_iter().chain(name.bytes()));
    bytes.skip(1).fold(0xCBF2_9CE4_8422_2325, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01B3)
    })
}

/// A [`bounded`] text with the characters that the log has replaced with their numbers.
pub(crate) fn as_sent(text: &str) -> Cow<'_, str> {
    let mut pieces = text.split("<U+");
    let mut sent = Cow::Borrowed(pieces.next().unwrap_or_default());
    for piece in pieces {
        let replaced = piece.split_once('>').and_then(|(number, rest)| {
            let character = char::from_u32(u32::from_str_radix(number, 16).ok()?)?;
            is_deceptive(character).then(|| format!("{character}{rest}"))
        });
        sent.to_mut()
            .push_str(&replaced.unwrap_or_else(|| format!("<U+{piece}")));
    }
    sent
}

/// Whether a [`bounded`] text may differ from the peer's own.
pub(crate) fn is_altered(text: &str) -> bool {
    (!text.is_ascii() && (text.contains(MARK) || text.contains(char::REPLACEMENT_CHARACTER)))
        || text.contains("<U+")
}

/// A flag whose tokens look as they do in the names of clients, so that it still matches these.
pub(crate) fn without_signatures(flag: &str) -> String {
    let mut flag = flag.to_owned();
    while let Some(mut signature) = find_signature(&flag) {
        // The size after the name of a user would pass for a part of the signature.
        let found = flag.get(signature.clone()).unwrap_or_default();
        if let Some((own, size)) = found.rsplit_once('=')
            && !size.is_empty()
        {
            signature.end = signature.start + own.len();
        }
        flag.replace_range(signature, MARK);
    }
    flag
}

/// A peer's text as the operator may see it.
fn cut(text: &str, longest: usize) -> Cow<'_, str> {
    let mut shown = printable_start(text, longest);
    while let Some(signature) = find_signature(&shown) {
        shown.to_mut().replace_range(signature, MARK);
    }
    shown
}

/// Limits the length of a text and replaces characters that change how a line looks.
fn printable_start(text: &str, longest: usize) -> Cow<'_, str> {
    if text.len() <= longest && (text.is_ascii() || !text.contains(is_deceptive)) {
        return Cow::Borrowed(text);
    }
    let mut shown = String::new();
    for character in text.chars() {
        let end = shown.len();
        if is_deceptive(character) {
            shown.push_str(&format!("<U+{:04X}>", u32::from(character)));
        } else {
            shown.push(character);
        }
        if shown.len() > longest {
            shown.truncate(end);
            shown.push_str(MARK);
            break;
        }
    }
    Cow::Owned(shown)
}

/// Whether a character ends a line, moves the cursor, or changes the direction of text. The formatter
/// already escapes those below U+0080.
pub(crate) fn is_deceptive(character: char) -> bool {
    matches!(character,
        '\u{80}'..='\u{9F}'
        | '\u{61C}'
        | '\u{200B}'..='\u{200F}'
        | '\u{2028}'..='\u{202E}'
        | '\u{2060}'..='\u{206F}'
        | '\u{FEFF}')
}

/// The maximum length of a peer's text, in bytes.
pub(crate) const LONGEST: usize = 256;
/// The maximum length of an unconfirmed name, in bytes.
const LONGEST_CLAIM: usize = 64;
