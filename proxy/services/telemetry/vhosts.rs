//! The vhosts that have a label in the metrics although no rule names them.
//!
//! A vhost gets its label at its first refusal, and keeps it until sizegate stops. Only the broker knows which vhosts
//! exist, so a name counts only if the broker has looked it up. Otherwise one client could take all labels.

use std::collections::BTreeSet;
use std::sync::Mutex;

use super::labels::MAX_PAIRS;
use crate::services::lock::lock;
use crate::services::names::bounded;

#[derive(Debug, Default)]
pub(crate) struct VhostLabels {
    /// At most [`MAX_PAIRS`].
    labels: Mutex<BTreeSet<String>>,
    /// The first [`MAX_OPENED`] vhosts that AMQP clients have opened. They get no label without a refusal.
    opened: Mutex<BTreeSet<Box<str>>>,
}

/// The evidence that a vhost exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum VhostEvidence {
    /// An AMQP broker has opened it.
    Opened,
    /// An MQTT broker has accepted it in a user name, and the operator says that user names contain vhosts.
    Declared,
}

impl VhostLabels {
    /// Records that an AMQP broker has opened a vhost.
    pub(crate) fn open(&self, vhost: &str) {
        let mut opened = lock(&self.opened);
        if !opened.contains(vhost) && opened.len() < MAX_OPENED && vhost.len() <= MAX_NAME {
            opened.insert(vhost.into());
        }
    }

    pub(crate) fn was_opened(&self, vhost: &str) -> bool {
        lock(&self.opened).contains(vhost)
    }

    /// The label of a vhost; none if there is no room for another one.
    pub(crate) fn label(&self, vhost: &str, evidence: VhostEvidence) -> Option<String> {
        let room = match evidence {
            VhostEvidence::Opened => MAX_PAIRS,
            // If the operator is wrong, the other half is left for the vhosts that certainly exist.
            VhostEvidence::Declared => MAX_PAIRS / 2,
        };

        let label = without_controls(&bounded(vhost));
        let mut labels = lock(&self.labels);
        if labels.len() < room && !label.is_empty() {
            labels.insert(label.clone());
        }
        labels.contains(&label).then_some(label)
    }

    pub(super) fn all(&self) -> BTreeSet<String> {
        lock(&self.labels).clone()
    }
}

/// Escapes control characters as the log does. The format of the metrics escapes only the line feed.
fn without_controls(text: &str) -> String {
    let mut escaped = String::new();
    for character in text.chars() {
        match character.is_control() {
            true => escaped.extend(character.escape_debug()),
            false => escaped.push(character),
        }
    }
    escaped
}

const MAX_OPENED: usize = 4_096;
/// The longest name that AMQP 0-9-1 can carry.
const MAX_NAME: usize = 255;

#[cfg(test)]
#[test]
fn opened_vhosts_are_bounded_and_take_no_label() {
    let labels = VhostLabels::default();
    let long = "x".repeat(MAX_NAME + 1);
    labels.open(&long);
    (0..=MAX_OPENED).for_each(|number| labels.open(&number.to_string()));
    let known = ["0", "4095", "4096", &long].map(|it| labels.was_opened(it));
    assert_eq!(known, [true, true, false, false]);
    assert!(labels.all().is_empty());
}

#[cfg(test)]
#[test]
fn a_label_has_no_control_characters() {
    let label = VhostLabels::default().label("é\"\x1b[2J\0\r\x7f\u{202E}", VhostEvidence::Opened);
    assert_eq!(label.unwrap(), r#"é"\u{1b}[2J\0\r\u{7f}<U+202E>"#);
}

#[cfg(test)]
#[test]
fn declared_vhosts_leave_room_for_opened_ones_and_all_keep_their_labels() {
    let labels = VhostLabels::default();
    let count = |prefix, evidence| {
        let names = (0..1_000).map(|number| format!("{prefix}{number}"));
        names
            .filter_map(|name| labels.label(&name, evidence))
            .count()
    };
    for _ in 0..2 {
        assert_eq!(count("mqtt", VhostEvidence::Declared), 128);
        assert_eq!(count("amqp", VhostEvidence::Opened), 128);
    }
}
