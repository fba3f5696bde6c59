//! The names of users and clients in cells, and the rows that they open on the page.

use super::{Notation, TableScope};
use crate::services::telemetry::records::Record;
use crate::tools::report::marks::NO_USER;
use crate::tools::report::timeline::BusyReport;
use crate::tools::report::{ClientName, GroupReport};
use crate::tools::shared::rich::{Named, RowKind, Run, Text, quiet};

impl TableScope<'_> {
    /// The name of a client. Without a user, it must not look like that of a user.
    pub(crate) fn name(&self, client: impl Into<Named>) -> Text {
        let client = client.into();
        let is_marked = self.report.has_users && client.user.is_empty();
        Text::of(is_marked.then(|| quiet(format!("{NO_USER} ")))) + self.link(client)
    }

    /// The name in a row of users or clients.
    pub(crate) fn row_name(&self, kind: RowKind, row: &GroupReport) -> Text {
        match kind {
            RowKind::Client if row.is_anonymous => self.name(row),
            RowKind::Client => self.link(row.into()),
            _ => kind.link(&row.name),
        }
    }

    /// A name that opens its details.
    pub(crate) fn link(&self, row: Named) -> Text {
        let parts = self.parts(&row.name, &row.user);
        let opens = Some(row.into());
        Run::Name { parts, opens }.into()
    }

    /// A name that opens nothing.
    pub(crate) fn separated(&self, name: &str, user: Option<&str>) -> Text {
        let parts = self.parts(name, user.unwrap_or_default());
        Run::Name { parts, opens: None }.into()
    }

    /// The user and the id of a client, so that one can see where the user ends. Scripts expect one name.
    fn parts(&self, name: &str, user: &str) -> Vec<String> {
        let is_split = !user.is_empty() && self.notation != Notation::Printed;
        match name.strip_prefix(user).and_then(|id| id.strip_prefix(' ')) {
            Some(id) if is_split => vec![user.to_owned(), id.to_owned()],
            _ => vec![name.to_owned()],
        }
    }
}

fn client(name: &str, [vhost, user, id]: [Option<&str>; 3]) -> Named {
    let owned = |name: Option<&str>| name.unwrap_or_default().to_owned();
    Named {
        vhost: owned(vhost),
        user: owned(user),
        id: owned(id),
        ..RowKind::Client.named(name)
    }
}

impl From<&GroupReport> for Named {
    fn from(row: &GroupReport) -> Self {
        let names = [row.vhost(), row.user.as_deref(), row.client.as_deref()];
        client(&row.name, names)
    }
}

impl From<&ClientName> for Named {
    fn from(row: &ClientName) -> Self {
        let names = [&row.vhost, &row.user, &row.client];
        client(&row.name, names.map(Option::as_deref))
    }
}

impl From<&BusyReport> for Named {
    fn from(row: &BusyReport) -> Self {
        let names = [&row.vhost, &row.user, &row.client];
        client(&row.name, names.map(Option::as_deref))
    }
}

/// The names that the client of a record has in the other tables.
impl From<&Record> for Named {
    fn from(record: &Record) -> Self {
        let sender = &record.sender;
        let parts = [&sender.user, &sender.client].into_iter().flatten();
        let mut parts = Vec::from_iter(parts.map(String::as_str).filter(|name| !name.is_empty()));
        parts.dedup();
        let name = match parts[..] {
            [] => sender.peer.ip().to_string(),
            _ => parts.join(" "),
        };
        let names = [&sender.vhost, &sender.user, &sender.client];
        client(&name, names.map(Option::as_deref))
    }
}
