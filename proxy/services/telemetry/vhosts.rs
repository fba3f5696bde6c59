//! The vhosts that have a label in the metrics although no rule names them.
//!
//! A vhost gets its label at its first refusal, and keeps it until sizegate stops. Only the broker knows which vhosts
//! exist, so a name counts only if the broker has looked it up. Otherwise one client could take all labels.

use std::collections::BTreeSet;
use std::sync::Mutex;

use super::labels::MAX_PAIRS;
use crate::services::lock::lock;
use crate::services::names::bounded;

/// At most [`MAX_PAIRS`] labels.
#[derive(Debug, Default)]
pub(crate) struct VhostLabels(Mutex<BTreeSet<String>>);

/// The evidence that a vhost exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum VhostEvidence {
    /// An AMQP broker has opened it.
    Opened,
    /// An MQTT broker has accepted it in a user name, and is probably RabbitMQ. MQTT names no product.
    Inferred,
}

impl VhostLabels {
    /// The label of a vhost; none if there is no room for another one.
    pub(crate) fn label(&self, vhost: &str, evidence: VhostEvidence) -> Option<String> {
        let room = match evidence {
            VhostEvidence::Opened => MAX_PAIRS,
            // If the inference is wrong, the other half is left for the vhosts that certainly exist.
            VhostEvidence::Inferred => MAX_PAIRS / 2,
        };

        let label = without_controls(&bounded(vhost));
        let mut labels = lock(&self.0);
        if labels.len() < room && !label.is_empty() {
            labels.insert(label.clone());
        }
        labels.contains(&label).then_some(label)
    }

    pub(super) fn all(&self) -> BTreeSet<String> {
        lock(&self.0).clone()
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

#[cfg(test)]
#[test]
fn a_label_has_no_control_characters() {
    let label = VhostLabels::default().label("é\"\x1b[2J\0\r\x7f\u{202E}", VhostEvidence::Opened);
    assert_eq!(label.unwrap(), r#"é"\u{1b}[2J\0\r\u{7f}<U+202E>"#);
}

#[cfg(test)]
#[test]
fn inferred_vhosts_leave_room_for_opened_ones_and_all_keep_their_labels() {
    let labels = VhostLabels::default();
    let count = |prefix, evidence| {
        let names = (0..1_000).map(|number| format!("{prefix}{number}"));
        names
            .filter_map(|name| labels.label(&name, evidence))
            .count()
    };
    for _ in 0..2 {
        assert_eq!(count("mqtt", VhostEvidence::Inferred), 128);
        assert_eq!(count("amqp", VhostEvidence::Opened), 128);
    }
}
