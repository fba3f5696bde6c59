//! What the reader of the page has chosen. The page sends the fields of its own URL.

use policy::Direction;

use crate::tools::live::facts::filter_in;
use crate::tools::shared::rich::{Named, RowKind};
use crate::tools::top::query::{Measure, Query, Sort, Span};
use crate::tools::top::tables::records::filter_for;

#[derive(Clone, Debug)]
pub(super) struct PageQuestion {
    /// Its order is that of the overview.
    pub(super) query: Query,
    pub(super) details: Option<Named>,
}

impl PageQuestion {
    /// An unknown value counts as the default.
    pub(super) fn of(uri: &hyper::Uri) -> Result<Self, &'static str> {
        let field = |name: &str| {
            let mut fields = form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes());
            let (_, value) = fields.find(|(key, _)| key == name).unwrap_or_default();
            value.into_owned()
        };

        let measure = match &*field("measure") {
            "messages" => Measure::Messages,
            _ => Measure::Bytes,
        };
        let mut query = Query::new(&filter_in(uri)?, Sort::Now(measure));
        if field("way") == "received" {
            query.direction = Direction::ToClient;
        }
        if field("span") == Span::Day.name() {
            query.span = Span::Day;
        }

        let kind = field("details");
        let kind = RowKind::ALL.into_iter().find(|it| it.name() == kind);
        let details = kind.map(|details| Named {
            details,
            name: field("name"),
            vhost: field("vhost"),
            user: field("user"),
            id: field("id"),
        });
        Ok(Self { query, details })
    }

    /// A filter that finds the client or the user in the open details, which need not be among the heaviest.
    pub(super) fn row_in_details(&self) -> String {
        match &self.details {
            Some(row) if row.details == RowKind::Client => filter_for(row),
            Some(row) if row.details == RowKind::User => {
                format!("user:{}", row.name.replace(',', "*"))
            }
            _ => String::new(),
        }
    }

    /// The searches in the records: for the filter, and for the client in the open details.
    pub(super) fn searches(&self) -> [Option<String>; 2] {
        let client = self.details.as_ref();
        let client = client.filter(|row| row.details == RowKind::Client);
        let filter = self.query.filter.trim().to_owned();
        [Some(filter), client.map(filter_for)].map(|it| it.filter(|filter| !filter.is_empty()))
    }
}
