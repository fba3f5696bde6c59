//! Names a client in a hint that an operator may paste into a shell or a limits file.

use crate::services::names::{ConnectionFields, bounded};

/// A selector for the client's user, or else its id, or else its address.
///
/// The client chooses its names. A name is used only if it is plain, so it can add no wildcard, selector or command.
pub(crate) fn selector_for(fields: &ConnectionFields<'_>) -> String {
    let who = fields.identity;
    // A rule matches the subject of a certificate by one of its attributes.
    let user = who.user.map(|name| {
        name.split(',')
            .find(|it| it.starts_with("CN="))
            .unwrap_or(name)
    });
    let mut names = [("user", user), ("client", who.client)].into_iter();
    let named = names.find_map(|(kind, name)| Some((kind, name.filter(|it| is_plain(it))?)));
    match named.filter(|_| fields.is_accepted) {
        Some((kind, name)) => format!("{kind}:{name}"),
        None => format!("peer:{}", fields.peer.ip().to_canonical()),
    }
}

/// A selector without the client's id, for a rule that raises a limit. Any other client could claim that id.
pub(crate) fn verified_selector_for(fields: &ConnectionFields<'_>) -> String {
    let mut fields = *fields;
    fields.identity.client = None;
    selector_for(&fields)
}

fn is_plain(name: &str) -> bool {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_./@=".contains(c);
    (1..=MAX_NAME).contains(&name.len()) && name.chars().all(is_plain) && bounded(name) == name
}

/// With a longer name, `sizegate top` would cut the hint.
const MAX_NAME: usize = 100;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::services::traffic::tests::fields_of;

    #[test]
    fn a_selector_has_the_first_name_that_is_safe_to_paste() {
        for (user, client, expected) in [
            ("shop", Some("c"), "user:shop"),
            ("O=Acme,CN=cam7", None, "user:CN=cam7"),
            ("a*", Some("c"), "client:c"),
            ("", Some("c,peer:::/0"), "peer:10.0.0.1"),
            ("eyJhbGciOiJIUzI1NiJ9.e30.secret", Some("c"), "client:c"),
            ("$(id)", None, "peer:10.0.0.1"),
        ] {
            let mut fields = fields_of(user);
            fields.identity.client = client;
            assert_eq!(selector_for(&fields), expected);
        }
    }
}
