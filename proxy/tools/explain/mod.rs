//! `sizegate explain`: the limit of one message, and why the other rules do not apply.

use std::collections::BTreeMap;
use std::ffi::OsString;

use gate::protocols::{ProtocolChoice, syntaxes_of};
use policy::{
    AddressSyntax, AnyRule, Choice, ClientAction, ClientNames, Direction, Explanation, Identity,
    Limit, Mode, Question, QuotaKind, SelectorKind, VhostSource, WhyNot, explain_action,
    explain_excess, explain_quotas,
};

use super::live::ask_for_snapshot;
use super::shared::server_names::about_server_name;
use super::snapshot::{NodeLimits, Snapshots};
use crate::services::names::without_signatures;
use crate::settings::cli::subcommands::{RUNNING, wanted_address};
use crate::settings::cli::{self, EarlyExit, Flag, counted, is_keyword};
use crate::settings::config::lookalikes::odd_character;
use crate::settings::config::report::LIMITS;
use crate::settings::config::selectors::corrected;
use crate::settings::config::{Config, limits_file};

/// The output for the words after `explain`.
pub(crate) fn explain(words: &[OsString]) -> Result<String, EarlyExit> {
    let known = cli::flags();
    let mut flags = Vec::<OsString>::new();
    let mut selectors = Vec::new();
    let mut is_running = false;
    let mut listen = None;
    let mut faults = Vec::new();

    for word in words {
        let is_value = |word: &str| continues_flag(&known, &flags, word);
        match word.to_str().filter(|word| !is_value(word)) {
            Some(word) if ["-h", "help"].contains(&word) || is_keyword(word, "--help") => {
                return Ok(EXPLAIN_HELP.to_owned());
            }
            Some(word) if is_keyword(word, RUNNING.name) => is_running = true,
            Some(word) if listen.is_none() && wanted_address(word).is_ok() => listen = Some(word),
            Some(word)
                if word.starts_with(RUNNING.name)
                    || cli::meant(word, &[RUNNING.name]).is_some() =>
            {
                faults.push(format!("unknown flag {word:?}: did you mean --running?"));
            }
            Some(word) if !word.starts_with('-') && word.contains(':') => selectors.push(word),
            _ => flags.push(word.clone()),
        }
    }

    let (line, of_flags) = cli::read(flags.into_iter());
    faults.extend(of_flags);
    let mut text = cli::usual_selectors(&selectors.join(","));
    if is_running {
        // The rules of a snapshot have no signatures either.
        text = without_signatures(&text);
        let others = line.typed.iter().filter(|it| it.flag != "--protocol");
        faults.extend(others.map(|it| format!("explain: use either --running or {}", it.flag)));
    } else if let Some(address) = listen {
        faults.push(format!(
            "explain: add --running to ask the sizegate on {address}"
        ));
    }

    let message = MessageNames::parse(&text).map_err(|fault| {
        let meant = corrected(&text, "KEY");
        faults.push(
            match meant.map(|text| MessageNames::parse(&text).map(|_| text)) {
                Some(Err(other)) => format!("explain: {other}; {}", example()),
                Some(Ok(meant)) => format!("explain: {fault}; write {}", cli::quoted(&meant)),
                None => format!("explain: {fault}; {}", example()),
            },
        );
    });
    let (Ok(message), []) = (message, &faults[..]) else {
        return Err(EarlyExit::usage(faults));
    };

    if is_running {
        let protocol = line.has("--protocol").then_some(line.flags.protocol);
        return explain_running(listen, protocol, &message);
    }

    let setup = Config::new(&line)?;
    let mut limits = LIMITS.into_iter().chain([cli::ON_OVERSIZE_FOR]);
    Ok(match limits.any(|flag| setup.declaration.line.has(flag)) {
        true => setup.explain(&message),
        false => MISSING_LIMITS.to_owned(),
    })
}

/// Whether a word belongs to the flag before it, although it may look like a selector or a port.
fn continues_flag(known: &[Flag], earlier: &[OsString], word: &str) -> bool {
    let mut earlier = earlier
        .iter()
        .rev()
        .map(|it| it.to_str().unwrap_or_default());
    let value_of = |name: &str| known.iter().find(|it| is_keyword(name, it.name))?.value;
    let Some(previous) = earlier.next() else {
        return false;
    };
    if value_of(previous.strip_suffix('=').unwrap_or(previous)).is_some() || word.starts_with('=') {
        return true;
    }

    // A name may end with `=`, and a file may be called so. The message may follow either.
    let may_be_name = previous != "="
        || earlier
            .next()
            .and_then(value_of)
            .is_some_and(cli::is_free_text);
    let is_own_word = may_be_name && word.contains(':') || ["-h", "help"].contains(&word);
    previous.ends_with('=') && !is_own_word
}

/// The answer under the limits that are in force in a running sizegate.
fn explain_running(
    listen: Option<&str>,
    protocol: Option<ProtocolChoice>,
    message: &MessageNames,
) -> Result<String, EarlyExit> {
    let (json, unloaded_edit) = ask_for_snapshot("explain --running", listen)?;
    let snapshots = Snapshots::of_answer(&json)?;
    let protocol = protocol.or(snapshots.protocol()).unwrap_or_default();
    let process = snapshots.processes(None).pop();
    let NodeLimits { flags, file } = process.expect("one snapshot has one process").limits;
    let mut line = limits_file::line_of(&flags, file.as_deref())
        .map_err(|fault| EarlyExit::failed(format!("another version is running: {fault}")))?;
    line.flags.protocol = protocol;
    Ok(Config::new(&line)?.explain(message) + unloaded_edit.map_or("", |_| NOT_RELOADED))
}

/// The names of a message and its client, by selector.
struct MessageNames(BTreeMap<SelectorKind, String>);

impl MessageNames {
    fn parse(text: &str) -> Result<Self, String> {
        let mut names = BTreeMap::<_, String>::new();
        let mut last = None;
        for part in text.split(',') {
            let (kind, name) = part.split_once(':').unwrap_or_default();
            // A client's groups follow from its user.
            let kind = kind.trim().parse().ok();
            if let Some(kind) = kind.filter(|&kind| kind != SelectorKind::Group) {
                if names.insert(kind, name.trim().to_owned()).is_some() {
                    return Err(format!("`{kind}:` appears twice"));
                }
                last = Some(kind);
            } else if let Some(subject) = names
                .get_mut(&SelectorKind::User)
                .filter(|_| last == Some(SelectorKind::User) && part.contains('='))
            {
                // The subject of a certificate contains commas.
                subject.extend([",", part]);
            } else if text.is_empty() {
                return Err("the message is missing".to_owned());
            } else if part.contains("://") {
                // The part may end inside a password, where it could not be recognized as one.
                return Err("a URL does not describe a message".to_owned());
            } else {
                return Err(format!("`{part}` does not describe a message"));
            }
        }

        if let Some(vhost) = names.get_mut(&SelectorKind::Vhost) {
            *vhost = vhost.replace("%2F", "/").replace("%2f", "/");
        }
        let message = Self(names);
        match (message.name(SelectorKind::Peer), message.identity().peer) {
            (Some(peer), None) => Err(format!("`{peer}` is not an IP address")),
            _ => Ok(message),
        }
    }

    fn name(&self, kind: SelectorKind) -> Option<&str> {
        self.0.get(&kind).map(String::as_str)
    }

    /// The names that may look like those in a rule without being equal to them.
    fn warnings(&self) -> impl Iterator<Item = String> {
        self.0.iter().filter_map(|(kind, name)| {
            let selector = format!("{kind}:{name}");
            Some(format!(
                "warning: {selector}: {}",
                odd_character(&selector)?
            ))
        })
    }

    fn identity(&self) -> Identity<'_> {
        Identity {
            peer: self.name(SelectorKind::Peer).and_then(|it| it.parse().ok()),
            vhost: self.name(SelectorKind::Vhost),
            user: self.name(SelectorKind::User),
            client: self.name(SelectorKind::Client),
        }
    }
}

impl Config {
    /// One paragraph for each direction with limits, and for each protocol if their limits differ.
    fn explain(&self, message: &MessageNames) -> String {
        let spec = &self.declaration.limits;
        let receives = spec.receive.size.0 > 0 || !spec.receive_rules.is_empty();
        let sends = spec.send.size.0 > 0 || !spec.send_rules.is_empty() || !receives;
        let directions = [
            sends.then_some((Direction::ToBroker, &spec.send_rules)),
            receives.then_some((Direction::ToClient, &spec.receive_rules)),
        ];

        let mut paragraphs = Vec::new();
        for (direction, rules) in directions.into_iter().flatten() {
            let mut answers = self.answers(message, direction);
            let names_address = |limit: &Limit| {
                rules
                    .iter()
                    .any(|it| it.limit() == limit && it.address().is_some())
            };
            // A rule that matches the address shows which protocol is meant.
            answers.sort_by_key(|(answer, _)| !names_address(answer.limit));
            for (answer, protocol) in &answers {
                paragraphs.push(paragraph(answer, protocol));
            }
        }

        let syntax = syntaxes_of(self.flags.protocol)
            .first()
            .copied()
            .unwrap_or(AddressSyntax::Topic);
        let question = self.question(message, Direction::ToBroker, syntax);
        for (kind, choice) in explain_quotas(&self.settings.policy, &question) {
            let rule = match choice.rule {
                Some(rule) if rule.is_default() => {
                    format!("{}, the default for each IP address", rule.text())
                }
                Some(rule) => rule.text().to_owned(),
                None => "no limit".to_owned(),
            };
            paragraphs.push(format!("{}: {rule}{}", kind.name(), other_rules(&choice)));
        }

        if let Some(choice) = explain_excess(&self.settings.policy, &question) {
            let mode = choice.rule.map_or_default(|it| it.value).as_str();
            let rule = choice.rule.map_or(cli::ON_EXCESS, AnyRule::text);
            let others = other_rules(&choice);
            paragraphs.push(format!("over the rate: {mode}, set by {rule}{others}"));
        } else if spec
            .quotas
            .iter()
            .any(|it| it.kind != QuotaKind::Connections)
        {
            paragraphs.push("over the rate: delay, the default of --on-excess".to_owned());
        }

        if let Some(choice) = explain_action(&self.settings.policy, &question) {
            let action = choice.rule.map_or(spec.on_oversize.into(), |it| it.value);
            let effect = match action {
                ClientAction::Warn => ", so larger messages are logged and forwarded",
                ClientAction::Refuse(_) => "",
            };
            let (action, others) = (action.as_str(), other_rules(&choice));
            let rule = choice.rule.map_or("--on-oversize", AnyRule::text);
            paragraphs.push(format!(
                "over the limit: {action}, set by {rule}{effect}{others}"
            ));
        }

        // A denial comes first, because no other rule then matters.
        paragraphs.splice(..0, self.denial(message));

        if spec.mode == Mode::DryRun {
            paragraphs.push("--dry-run: larger messages are logged and forwarded".to_owned());
        }
        let limits = self.settings.policy.identify(&question.who, syntax);
        paragraphs.extend(about_server_name(&limits, question.who.vhost));
        paragraphs.extend(message.warnings());
        paragraphs.extend(self.first_warnings(&paragraphs.join("\n")));
        paragraphs.join("\n\n")
    }

    /// Whether `--deny` matches the client in any protocol; none without such a rule.
    fn denial(&self, message: &MessageNames) -> Option<String> {
        let policy = &self.settings.policy;
        policy.denials()?;
        let mut syntaxes = syntaxes_of(self.flags.protocol).into_iter();
        let rule = syntaxes.find_map(|syntax| {
            let question = self.question(message, Direction::ToBroker, syntax);
            policy.denying_rule(&ClientNames::new(question.who, question.known_as, syntax))
        });

        Some(match rule {
            Some(rule) => format!("login: denied by {rule}"),
            None => "login: no rule of --deny matches these names".to_owned(),
        })
    }

    /// A few warnings about rules. Those about a rule that the answer names come first.
    fn first_warnings(&self, answer: &str) -> Vec<String> {
        let mut warnings = Vec::from_iter(
            self.declaration
                .warnings
                .iter()
                .filter(|it| it.is_about_rule()),
        );
        warnings.sort_by_cached_key(|it| !answer.contains(it.flag()));
        let more = warnings.len().saturating_sub(MAX_WARNINGS);
        let first = warnings.iter().take(MAX_WARNINGS).map(ToString::to_string);
        let rest = (more > 0).then(|| format!("--check lists {}.", counted(more, "more warning")));
        first.chain(rest).collect()
    }

    /// The answer for each protocol with its label. Protocols with the same limit share one.
    fn answers(
        &self,
        message: &MessageNames,
        direction: Direction,
    ) -> Vec<(Explanation<'_>, &'static str)> {
        let policy = &self.settings.policy;
        let mut answers = Vec::new();
        for syntax in syntaxes_of(self.flags.protocol) {
            let label = match syntax {
                AddressSyntax::Topic => " (MQTT)",
                AddressSyntax::Name => " (AMQP 0-9-1)",
                AddressSyntax::Node => " (AMQP 1.0)",
            };
            let question = self.question(message, direction, syntax);
            answers.push((policy.explain(&self.declaration.limits, &question), label));
        }

        if let [_, (amqp091, _), (amqp10, label)] = &mut answers[..]
            && amqp091.limit == amqp10.limit
        {
            *label = " (AMQP)";
            answers.remove(1);
        }
        if matches!(&answers[..], [(mqtt, _), (amqp, _)] if mqtt.limit == amqp.limit) {
            answers.remove(0);
        }
        if let [(_, label)] = &mut answers[..] {
            *label = "";
        }
        answers
    }

    fn question<'a>(
        &self,
        message: &'a MessageNames,
        direction: Direction,
        syntax: AddressSyntax,
    ) -> Question<'a> {
        let who = message.identity();
        let split = policy::split_user(&who, syntax);
        let (who, known_as) = match self.settings.mqtt.vhost {
            VhostSource::UserName => (split.unwrap_or(who), None),
            VhostSource::ServerName | VhostSource::Nowhere => (who, split),
        };
        Question {
            who,
            known_as,
            direction,
            address: message.name(SelectorKind::Address),
            syntax,
        }
    }
}

fn paragraph(Explanation { limit, others }: &Explanation<'_>, protocol: &str) -> String {
    let text = match limit.size.0 {
        0 => format!("no limit, set by {}{protocol}", limit.rule),
        size => format!("{size} bytes, set by {}{protocol}", limit.rule),
    };
    let rules = others.iter();
    text + &other_lines(rules.map(|(other, reason)| (&*other.rule, reason)))
}

/// The lines for the rules of a rate, of connections or of an action that do not apply.
fn other_rules(choice: &Choice<'_, impl AnyRule>) -> String {
    let rules = choice.others.iter();
    other_lines(rules.map(|(other, reason)| (other.text(), reason)))
}

/// One line for each rule that matches, with the reason why it has lost. The others are counted if they are many.
fn other_lines<'a>(rules: impl Iterator<Item = (&'a str, &'a WhyNot)> + Clone) -> String {
    let is_unmatched = |(_, reason): &(&str, &WhyNot)| !matches!(reason, WhyNot::Matching(_));
    let are_few = rules.clone().filter(is_unmatched).count() <= MAX_UNMATCHED;

    let mut lines = Vec::new();
    let mut undecided = BTreeMap::<_, usize>::new();
    let mut mismatches = 0;
    for (rule, reason) in rules {
        match reason {
            WhyNot::Undecided(_) if !are_few => {
                *undecided.entry(reason.to_string()).or_default() += 1
            }
            WhyNot::Mismatch(_) if !are_few => mismatches += 1,
            _ => lines.push(format!("{rule}: {reason}")),
        }
    }

    for (reason, count) in undecided {
        lines.push(format!("{} {reason}", counted(count, "other rule")));
    }
    match mismatches {
        0 => {}
        1 => lines.push("1 other rule does not match".to_owned()),
        count => lines.push(format!("{count} other rules do not match")),
    }
    lines.iter().map(|line| format!("\n  {line}")).collect()
}

/// So few rules that do not match are worth a line each, because that reveals a misspelt name.
const MAX_UNMATCHED: usize = 3;
/// More warnings would push the answer off the screen.
const MAX_WARNINGS: usize = 3;
const MISSING_LIMITS: &str = "The limits are missing. Add --running to use those of a running sizegate, or add flags \
                              such as --max-message-size, --limit, or a --limits-file that contains them.";
const NOT_RELOADED: &str = "\n\nwarning: the limits file has an edit that is not in force";

fn example() -> String {
    let kinds = SelectorKind::listed(&[SelectorKind::Group]);
    format!("use {kinds}, such as user:cam,address:events/yard")
}

/// The output of `sizegate explain --help`.
pub(crate) const EXPLAIN_HELP: &str = "\
Usage: sizegate explain [FLAG [VALUE]]... SELECTOR[,SELECTOR...]
       sizegate explain --running SELECTOR[,SELECTOR...] [ADDR:PORT]

Print the limit of a message and its rule, then why other rules that match do not
apply. Rules that do not match are counted.

The flags are those of sizegate itself; no listener is needed. The selectors
peer:, address:, client:, user: and vhost: describe the message:

  sizegate explain --limits-file limits user:cam,address:events/yard

With --running, the limits are those in force in a running sizegate. If several
are running, add the address or the port of a listener.";

#[cfg(test)]
#[test]
fn the_help_texts_name_each_kind_of_selector() {
    use strum::IntoEnumIterator;

    let mut flags = cli::flags().into_iter();
    let limit = flags.find(|flag| flag.name == "--limit").unwrap();
    for kind in SelectorKind::iter() {
        let word = format!(" {kind}:");
        assert!(limit.meaning.contains(&word), "--limit lacks{word}");
        // A group follows from the other names.
        let is_explained = EXPLAIN_HELP.replace('\n', " ").contains(&word);
        assert_eq!(is_explained, kind != SelectorKind::Group, "{kind}");
    }
}
