//! The selector that an operator copies from the details of a client or a user into a rule.
//!
//! A row gets a selector only if each name can be written, and the rule matches no other listed row.
//! The text is one word, which a shell and a limits file read alike.
//!
//! No rule can require that a name is missing, so `client:meter7` also matches a client that logs in later with this id
//! and a user. The terminal never breaks a selector into lines, because the first line alone would be a valid rule for
//! another client.

use std::collections::{HashMap, HashSet};

use policy::SelectorKind::{self, Client, User, Vhost};
use policy::{AddressSyntax, VhostSource, is_attribute};
use serde::{Deserialize, Serialize};

use crate::services::names::ClientKey;
use crate::services::selector::{common_name, selector};
use crate::services::traffic::Note;
use crate::settings::config::copied_value;
use crate::tools::shared::draft::shell_word;

/// Each variant is a key of a row.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
#[serde(rename_all = "snake_case")]
pub(crate) enum RowSelector {
    Selector(String),
    /// The reason, as a sentence.
    NoSelector(String),
}

/// Writes the selectors of the clients or the users of one report.
pub(super) struct SelectorWriter<'a> {
    mqtt_vhost: VhostSource,
    /// The listed clients that each selector would match.
    clients: HashMap<SelectedNames<'a>, HashSet<&'a ClientKey>>,
    /// The listed users that each selector would match.
    users: HashMap<&'a str, HashSet<&'a str>>,
}

/// The id, the user and the vhost in the selector of a client.
type SelectedNames<'a> = (&'a str, Option<&'a str>, Option<&'a str>);

impl<'a> SelectorWriter<'a> {
    /// `notes` has a message of each listed client, and of each listed user.
    pub(super) fn new(notes: impl Iterator<Item = &'a Note>, mqtt_vhost: VhostSource) -> Self {
        let mut clients = HashMap::<_, HashSet<_>>::new();
        let mut users = HashMap::<_, HashSet<_>>::new();
        for note in notes {
            let user = note.client.user.as_deref();
            let user_names = Vec::from_iter(user.into_iter().flat_map(user_names));
            for &name in &user_names {
                users.entry(name).or_default().extend(user);
            }

            // A selector may lack the user and the vhost.
            let Some(id) = note.client_id() else { continue };
            for user in user_names.into_iter().map(Some).chain([None]) {
                for vhost in vhost_names(note, mqtt_vhost).map(Some).chain([None]) {
                    clients
                        .entry((id, user, vhost))
                        .or_default()
                        .insert(&note.client);
                }
            }
        }
        Self {
            mqtt_vhost,
            clients,
            users,
        }
    }

    pub(super) fn of_client(&self, note: &Note) -> RowSelector {
        let Some(id) = note.client_id() else {
            return RowSelector::NoSelector(NO_ID.to_owned());
        };
        let user = note.user().map(common_name);
        let vhost = match (note.syntax, self.mqtt_vhost) {
            (AddressSyntax::Topic, VhostSource::UserName) => Some(note.vhost()),
            // A rule that names a server name would take its other clients out of `vhost:/`.
            (AddressSyntax::Topic, _) => None,
            _ => note.client.vhost.as_deref(),
        };

        let mut matched = self.clients.get(&(id, user, vhost)).into_iter().flatten();
        let is_shared = matched.any(|other| **other != note.client);
        let names = [(Vhost, vhost), (User, user), (Client, Some(id))];
        written(&names, is_shared.then_some(SHARED_ID))
    }

    /// None for the clients without a user.
    pub(super) fn of_user(&self, note: &Note) -> Option<RowSelector> {
        let whole = note.client.user.as_deref()?;
        let user = common_name(whole);
        let mut matched = self.users.get(user).into_iter().flatten();
        let objection = match note.is_verified {
            true => matched.any(|other| *other != whole).then_some(SHARED_USER),
            false => Some(UNVERIFIED),
        };
        Some(written(&[(User, Some(user))], objection))
    }
}

/// `objection` is a reason to show none although the names can be written.
fn written(names: &[(SelectorKind, Option<&str>)], objection: Option<&str>) -> RowSelector {
    let parts = names.iter().filter_map(|&(kind, name)| {
        let noun = if kind == Client { " id" } else { "" };
        let part = selector(kind, name?)
            .and_then(without_commands)
            .and_then(without_value);
        Some(part.map_err(|fault| format!("Its {kind}{noun} {fault}.")))
    });
    match (parts.collect::<Result<Vec<_>, _>>(), objection) {
        (Err(why), _) => RowSelector::NoSelector(why),
        (Ok(_), Some(why)) => RowSelector::NoSelector(why.to_owned()),
        (Ok(parts), None) => RowSelector::Selector(shell_word(&parts.join(","))),
    }
}

/// Quotes do not help if the operator pastes them between other quotes, as in `echo '--deny …'`.
fn without_commands(selector: String) -> Result<String, &'static str> {
    match selector.contains(['$', '`', ';', '&', '|', '<', '>', '(', ')', '!']) {
        true => Err("has a character that could make a shell run a command"),
        false => Ok(selector),
    }
}

/// `--deny` takes a name such as `node=1h` for a mistake.
fn without_value(selector: String) -> Result<String, &'static str> {
    let parsed = policy::selectors(&selector).unwrap_or_default();
    match parsed.iter().find_map(copied_value) {
        Some(_) => Err("ends like the size, rate or duration of a rule"),
        None => Ok(selector),
    }
}

/// The names by which a rule finds a user. It also reads `shop:alice` as `alice`, and finds an attribute such as `CN=a`
/// anywhere in a subject.
fn user_names(user: &str) -> impl Iterator<Item = &str> {
    let readings = [Some(user), user.rsplit_once(':').map(|(_, end)| end)];
    readings.into_iter().flatten().flat_map(|name| {
        let attributes = name.split([',', '+']).filter(|part| is_attribute(part));
        [name].into_iter().chain(attributes)
    })
}

/// The vhosts in which a rule finds the client of a note.
fn vhost_names(note: &Note, mqtt_vhost: VhostSource) -> impl Iterator<Item = &str> {
    // Unless the flag says where MQTT has its vhost, rules also try `/` and the start of the user name.
    let has_several = note.syntax == AddressSyntax::Topic && mqtt_vhost != VhostSource::UserName;
    let split = note.client.user.as_ref().and_then(|it| it.rsplit_once(':'));
    let further = ["/"].into_iter().chain(split.map(|(start, _)| start));
    [note.vhost()]
        .into_iter()
        .chain(further.filter(move |_| has_several))
}

/// What to do without a selector.
pub(crate) const INSTEAD: &str =
    "Use another name, a pattern with * or its IP address, and check the rule with sizegate plan.";
const NO_ID: &str =
    "It has no client id of its own, and other clients may share its user and its IP address.";
const SHARED_ID: &str =
    "Another client has the same id, and a rule for these names would match both.";
const SHARED_USER: &str = "A rule for this name would match another user too.";
const UNVERIFIED: &str = "No broker has checked this name, so any client could claim it.";
