//! Names a client in a hint that an operator may paste into a shell or a limits file.

use policy::SelectorKind;

use crate::services::names::{ConnectionFields, bounded};
use crate::services::selector::selector;

/// A selector for the client's user, or else its id, or else its address.
///
/// A name is used only if it needs no quotes, so it can add no command.
pub(crate) fn selector_for(fields: &ConnectionFields<'_>) -> String {
    let who = fields.identity;
    let names = [
        (SelectorKind::User, who.user),
        (SelectorKind::Client, who.client),
    ];
    let mut written = names
        .into_iter()
        .filter_map(|(kind, name)| selector(kind, &bounded(name?)).ok());
    let named = written
        .find(|it| is_plain(it))
        .filter(|_| fields.is_accepted);
    named.unwrap_or_else(|| format!("peer:{}", fields.peer.ip().to_canonical()))
}

/// A selector without the client's id, for a rule that raises a limit. Any other client could claim that id.
pub(crate) fn verified_selector_for(fields: &ConnectionFields<'_>) -> String {
    let mut fields = *fields;
    fields.identity.client = None;
    selector_for(&fields)
}

/// A selector without the user, for a rule that must not hit the fleet that shares it.
pub(crate) fn narrow_selector_for(fields: &ConnectionFields<'_>) -> String {
    let mut fields = *fields;
    if fields.identity.client.is_some() {
        fields.identity.user = None;
    }
    selector_for(&fields)
}

fn is_plain(selector: &str) -> bool {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_./@=".contains(c);
    let (_, name) = selector.split_once(':').unwrap_or_default();
    name.len() <= MAX_NAME && name.chars().all(is_plain)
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
