//! Finds the new denials that may match the hidden part of a masked name. `hidden` does that for sizes.

use std::collections::HashSet;

use policy::is_masked;

use super::edits::FlagEdit;
use crate::services::names::MARK;
use crate::tools::snapshot::Process;

/// The starts of the masked names of the observed clients, each with its kind of selector.
pub(super) struct MaskedNames<'a>(HashSet<(&'static str, &'a str)>);

impl<'a> MaskedNames<'a> {
    pub(super) fn of(processes: &'a [Process]) -> Self {
        let clients = processes
            .iter()
            .map(|it| &it.observed)
            .flat_map(|observed| {
                let rows = observed.clients.iter().map(|row| &row.sums.client);
                rows.chain(observed.notes().map(|note| &note.client))
            });
        let names = clients.flat_map(|it| [("user", &it.user), ("client", &it.client)]);
        let starts = names.filter_map(|(kind, name)| {
            let name = name.as_deref().filter(|it| is_masked(it))?;
            Some((kind, name.rsplit_once(MARK)?.0))
        });
        Self(starts.collect())
    }

    /// The doubt about a new denial with a pattern that may match the hidden part of a name.
    pub(super) fn doubt(&self, edit: &FlagEdit) -> Option<String> {
        let words = edit.flag.split(is_separator);
        let mut patterns = words.filter_map(|word| {
            let (kind, pattern) = word.split_once(':')?;
            Some((kind, pattern.split_once('*')?))
        });
        let may_match = |(kind, (start, rest)): (&str, (&str, &str))| {
            let mut shown = self.0.iter().filter(|it| it.0 == kind).map(|it| it.1);
            shown.any(|it| match it.starts_with(start) {
                true => !rest.is_empty(),
                false => start.starts_with(it),
            })
        };
        (edit.sets("--deny") && patterns.any(may_match)).then(|| format!("{} {MASKED}.", edit.flag))
    }
}

fn is_separator(character: char) -> bool {
    character.is_whitespace() || [',', '=', '"', '\''].contains(&character)
}

pub(super) const MASKED: &str = "may match a client whose name is shown only in part";
