//! Compares a filter with the terms that [`search`](crate::tools::report::search) has given to each row.
//!
//! `page/terms.js` and `page/filter.js` do that in a browser. `tests/page/filter.mjs` requires the same rows of both.

use std::net::IpAddr;

use ipnet::IpNet;
use policy::Direction;

use crate::tools::report::attention::Attention;
use crate::tools::report::search::{FoundBy, selectors, split_selector};
use crate::tools::report::timeline::{BusyLists, BusyReport};
use crate::tools::report::{AddressReport, GroupReport, OtherRefusal, Report};
use crate::tools::shared::text::AFTER_USER;

/// A filter, applied to one report. An empty one keeps all rows.
#[derive(Debug)]
pub(super) struct Filter<'a> {
    report: &'a Report,
    /// In capitals, which unlike small letters do not depend on their place in a word.
    selectors: Vec<String>,
    /// For each selector, whether it matches each list of terms.
    hits: Vec<Vec<bool>>,
}

impl<'a> Filter<'a> {
    pub(super) fn new(report: &'a Report, text: &str) -> Self {
        // A name may be copied from the screen.
        let text = text.replace(AFTER_USER, " ");
        let selectors = match &*unquoted(text.trim()) {
            "" => Vec::new(),
            text => selectors(&text.to_uppercase()),
        };
        let hits = selectors.iter().map(|selector| {
            let lists = report.search.terms.iter();
            lists
                .map(|terms| terms.iter().any(|term| matches(selector, term)))
                .collect()
        });
        Self {
            report,
            hits: hits.collect(),
            selectors,
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.selectors.is_empty()
    }

    /// Whether a part of the filter asks for this text.
    pub(super) fn names(&self, text: &str) -> bool {
        let term = format!("text:{text}");
        self.selectors
            .iter()
            .any(|selector| matches(selector, &term))
    }

    pub(super) fn keeps(&self, found_by: &[usize]) -> bool {
        self.hits
            .iter()
            .all(|hits| found_by.iter().any(|&at| hits.get(at) == Some(&true)))
    }

    /// The kept rows of a table whose terms are listed beside it.
    pub(super) fn rows<T>(&self, rows: &'a [T], found_by: &[FoundBy]) -> Vec<&'a T> {
        let is_kept = |at| self.keeps(found_by.get(at).map_or(&[], Vec::as_slice));
        rows.iter()
            .enumerate()
            .filter(|(at, _)| is_kept(*at))
            .map(|(_, row)| row)
            .collect()
    }

    /// The kept users or clients. Of the others, the parts for single vhosts may be kept.
    pub(super) fn groups(&self, rows: &'a [GroupReport]) -> Vec<&'a GroupReport> {
        let kept = rows.iter().flat_map(|row| match self.keeps(&row.found_by) {
            true => vec![row],
            false => self.groups(&row.by_vhost),
        });
        kept.collect()
    }

    pub(super) fn addresses(&self, rows: &'a [AddressReport]) -> Vec<&'a AddressReport> {
        let kept = rows.iter().flat_map(|row| match self.keeps(&row.found_by) {
            true => vec![row],
            false => self.addresses(&row.by_vhost),
        });
        kept.collect()
    }

    pub(super) fn attention(&self, rows: &'a [Attention]) -> Vec<&'a Attention> {
        let kept = rows.iter().flat_map(|row| match self.keeps(&row.found_by) {
            true => vec![row],
            false => self.attention(&row.by_vhost),
        });
        kept.collect()
    }

    /// The users and the clients of a slot.
    pub(super) fn busy<'b>(&self, lists: &'b BusyLists) -> [Vec<&'b BusyReport>; 2] {
        [&lists.users, &lists.clients].map(|list| {
            list.iter()
                .filter(|busy| self.keeps(&busy.found_by))
                .collect()
        })
    }

    /// The kept part of a sender's messages of the last day over another default. `position` is that of the default in `other_limits`.
    pub(super) fn over_other_limit(
        &self,
        sender: &OtherRefusal,
        direction: Direction,
        position: usize,
    ) -> u64 {
        if self.is_empty() {
            return sender.messages;
        }

        // The name is that of a user, or of its only client with such messages.
        let rows = self.report.by_user.iter().chain(&self.report.by_client);
        let named = Vec::from_iter(rows.filter(|row| row.name == sender.name));
        let is_found = self.finds("user", &sender.name) && self.selectors.len() == 1
            || named.iter().any(|row| self.keeps(&row.found_by));

        match named
            .iter()
            .find(|row| !row.by_vhost.is_empty() && !self.keeps(&row.found_by))
        {
            Some(user) => {
                let parts = self.groups(&user.by_vhost).into_iter();
                parts
                    .filter_map(|part| {
                        part.way(direction)
                            .over_other_limits
                            .as_ref()?
                            .day
                            .get(position)
                    })
                    .sum()
            }
            None if is_found => sender.messages,
            None => 0,
        }
    }

    /// The kept addresses that it finds by their own name, and not by that of a sender.
    pub(super) fn named_addresses(&self) -> Vec<&'a AddressReport> {
        let mut kept = self.addresses(&self.report.by_address);
        kept.retain(|row| self.finds("address", &row.address));
        kept
    }

    /// Whether it finds the id or the IP address of a client.
    pub(super) fn names_client(&self) -> bool {
        self.report.by_client.iter().any(|row| {
            self.finds("text", &row.name)
                || self.finds("peer", &row.from)
                || row.client.iter().any(|id| self.finds("client", id))
        })
    }

    /// Whether it finds the name or a vhost of a user.
    pub(super) fn names_user(&self) -> bool {
        self.report.by_user.iter().any(|row| {
            self.finds("user", &row.name)
                || row.vhosts.iter().any(|vhost| self.finds("vhost", vhost))
        })
    }

    fn finds(&self, kind: &str, value: &str) -> bool {
        self.selectors
            .iter()
            .any(|selector| matches(selector, &format!("{kind}:{value}")))
    }
}

/// The details show a selector as a shell's word, and it is copied with its quotation marks.
fn unquoted(text: &str) -> String {
    let between = |mark| text.strip_circumfix(mark, mark);
    match between('\'').or(between('"')) {
        None | Some("") => text.to_owned(),
        Some(inner) => inner.replace(r"'\''", "'"),
    }
}

/// Plain text matches any part of a term. A selector or a pattern has to match all of it, as in a rule.
fn matches(selector: &str, term: &str) -> bool {
    // A name may contain the separator that a filter has lost.
    let term = term.replace(AFTER_USER, " ").to_uppercase();
    let (kind, value) = term.split_once(':').unwrap_or_default();
    let pattern = match split_selector(selector) {
        None if value.contains(selector) => return true,
        None => selector,
        // A name such as `user:7`, or the start of a pasted rule.
        Some(_) if value.contains(selector) && (kind != "TEXT" || selector.contains('=')) => {
            return true;
        }
        Some((wanted, pattern)) if wanted == kind => pattern,
        // It may be a pasted rule with its size.
        Some(_) => return value.ends_with(selector),
    };

    match kind {
        "PEER" if pattern.contains('/') => {
            match (pattern.parse::<IpNet>(), value.parse::<IpAddr>()) {
                (Ok(network), Ok(address)) => network.contains(&address),
                _ => pattern == value,
            }
        }
        "ADDRESS" | "VHOST" => {
            let pattern = pattern.replace("%2F", "/");
            let parent = pattern.strip_suffix("/#").or(pattern.strip_suffix(".#"));
            let fits = |pattern: &str| {
                fits(
                    &pattern.replace(['#', '+'], "*"),
                    &value.replace("%2F", "/"),
                )
            };
            fits(&pattern) || parent.is_some_and(fits)
        }
        _ => fits(pattern, value),
    }
}

/// Whether a pattern matches a whole text. `*` stands for any characters.
fn fits(pattern: &str, text: &str) -> bool {
    let mut pieces = pattern.split('*');
    let rest = pieces.next().and_then(|start| text.strip_prefix(start));
    let Some(end) = pieces.next_back() else {
        return rest == Some("");
    };

    let rest =
        rest.and_then(|rest| pieces.try_fold(rest, |rest, piece| Some(rest.split_once(piece)?.1)));
    rest.is_some_and(|rest| rest.ends_with(end))
}
