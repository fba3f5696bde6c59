//! The comments that mark each merged rule whose limit may differ from that of the most generous file.

use gate::internal::{AnyRule, Difference, Effect, RuleId, Surplus};
use gate::policy::AddressSyntax;

use crate::config::draft::REMARK;

/// The comments above the rule with this id. `surplus` is what the union itself knows about that rule.
pub(super) fn for_rule(
    id: RuleId,
    surplus: Option<Surplus<'_>>,
    differences: Option<&[Difference]>,
) -> Vec<String> {
    let applies = |effect| {
        let examples = examples(differences?, Some(id), effect)?;
        Some(format!("It also applies to {examples}."))
    };
    let permits = surplus.map(reason).or_else(|| applies(Effect::Permits));
    comments(applies(Effect::Refuses), permits)
}

/// The comments that are about no single rule. `differences` is `None` if the union could not be tried.
pub(super) fn for_file(differences: Option<&[Difference]>) -> Vec<String> {
    let Some(differences) = differences else {
        return vec![format!("{REMARK} {UNTRIED}")];
    };
    let applies = |effect| {
        let examples = examples(differences, None, effect)?;
        Some(format!("The default applies to {examples}."))
    };
    comments(applies(Effect::Refuses), applies(Effect::Permits))
}

fn comments(refuses: Option<String>, permits: Option<String>) -> Vec<String> {
    let refuses = refuses.map(|why| format!("# May refuse what one file permits. {why}"));
    let permits = permits.map(|why| format!("# May permit what all files refuse. {why}"));
    refuses.into_iter().chain(permits).collect()
}

fn reason(surplus: Surplus<'_>) -> String {
    let (change, other) = match surplus {
        Surplus::RaisedFor(other) => ("Raised", other.text()),
        Surplus::NotLoweredFor(other) => ("Not lowered", other.text()),
    };
    format!("{change} for {other}, because no rule names just what both match.")
}

/// Names an example for each protocol, so that an operator can ignore the protocols that nobody uses.
fn examples(differences: &[Difference], rule: Option<RuleId>, effect: Effect) -> Option<String> {
    let example = |syntax| {
        let mut all = differences.iter();
        let found = all.find(|it| (it.rule, it.effect, it.syntax) == (rule, effect, syntax))?;
        // A rule can spell a line break as `%0A`, which must not end the comment.
        Some(found.message.replace(char::is_control, "\u{FFFD}"))
    };
    let mut all = vec![(example(AddressSyntax::Topic), "MQTT")];
    match [AddressSyntax::Name, AddressSyntax::Node].map(example) {
        [name, node] if name == node => all.push((name, "AMQP")),
        [name, node] => all.extend([(name, "AMQP 0-9-1"), (node, "AMQP 1.0")]),
    }
    let named =
        |(example, protocol): (Option<String>, _)| Some(format!("{} in {protocol}", example?));
    let examples = Vec::from_iter(all.into_iter().filter_map(named));
    (!examples.is_empty()).then(|| examples.join(", and to "))
}

const UNTRIED: &str = "These rules are too many to try. If your addresses have dots, or go to amq.topic, \
                       check their limits with `sizegate explain`.";
