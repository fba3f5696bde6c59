//! The flags that a new limits file changes, however each is spelt.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use policy::{PolicySpec, QuotaKind, RuleLabel};
use serde::Serialize;

use super::change::{CompiledLimits, PlannedChange};
use crate::tools::shared::draft::{selectors_text, size_text};

/// One flag that is added, removed or given another value.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(super) struct FlagEdit {
    #[serde(rename = "flag")]
    pub(super) setting: Setting,
    now: Option<SettingValue>,
    then: Option<SettingValue>,
}

/// A flag without selectors, a rule or a group, each without its value.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(transparent)]
pub(super) struct Setting {
    /// Flags for everybody come first, so that no long list of rules hides them.
    #[serde(skip)]
    is_rule: bool,
    /// The flag with its selectors or its group.
    pub(super) text: String,
    #[serde(skip)]
    flag: String,
}

/// All values of one setting. A client can have several rates, and a group several lines.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct SettingValue {
    texts: BTreeSet<String>,
    effect: Effect,
}

/// What a value does to the limit of its clients.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Effect {
    #[default]
    Sets,
    /// It lifts the rate of messages or that of bytes, and the other one stays.
    LiftsOneRate,
    Lifts,
}

type Settings = BTreeMap<Setting, SettingValue>;

impl FlagEdit {
    /// The order decides between rules of equal precedence.
    pub(super) fn of_order() -> Self {
        Self {
            setting: Setting::new("the order of the rules", None),
            now: None,
            then: None,
        }
    }

    /// Whether it adds this flag, or gives it another value.
    pub(super) fn sets(&self, flag: &str) -> bool {
        self.then.is_some() && self.setting.flag == flag
    }

    pub(super) fn text(&self) -> String {
        match [&self.now, &self.then].map(|value| value.as_ref().map(SettingValue::meaning)) {
            [Some(now), Some(then)] => format!("{now} -> {then}"),
            [None, Some(then)] => format!("new: {then}"),
            [Some(now), None] => format!("removed: {now}"),
            [None, None] => "changed".to_owned(),
        }
    }
}

impl Setting {
    fn new(flag: &str, subject: Option<&str>) -> Self {
        Self {
            is_rule: subject.is_some(),
            text: subject.map_or_else(|| flag.to_owned(), |subject| format!("{flag} {subject}")),
            flag: flag.to_owned(),
        }
    }

    fn of(rule: &RuleLabel) -> Self {
        Self::new(rule.flag(), rule.typed())
    }
}

impl SettingValue {
    fn text(&self) -> String {
        Vec::from_iter(self.texts.iter().map(String::as_str)).join(", ")
    }

    fn meaning(&self) -> String {
        match self.effect {
            Effect::Sets => self.text(),
            Effect::LiftsOneRate => format!("no limit ({})", self.text()),
            Effect::Lifts => "no limit".to_owned(),
        }
    }
}

impl Serialize for SettingValue {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.text())
    }
}

pub(super) fn edits(change: &PlannedChange) -> Vec<FlagEdit> {
    let [now, then] = [&change.now, &change.then].map(settings);
    let all = BTreeSet::from_iter(now.keys().chain(then.keys()));
    let changed = all.into_iter().filter(|it| now.get(it) != then.get(it));
    Vec::from_iter(changed.map(|setting| FlagEdit {
        setting: setting.clone(),
        now: now.get(setting).cloned(),
        then: then.get(setting).cloned(),
    }))
}

fn settings(limits: &CompiledLimits) -> Settings {
    let mut all = Settings::new();
    add_sizes(&mut all, limits);
    add_quotas(&mut all, &limits.spec);

    let spec = &limits.spec;
    let actions = spec.actions.iter().map(|it| &it.rule);
    for rule in actions.chain(spec.on_excess.iter().map(|it| &it.rule)) {
        add(
            &mut all,
            Setting::of(rule),
            rule.value().unwrap_or_default(),
        );
    }
    for rule in &spec.denied {
        add(&mut all, Setting::of(&rule.rule), "denied");
    }
    for rule in spec.unadvertised.iter().chain(&spec.debugged) {
        let rule = &rule.rule;
        let clients = rule.typed().unwrap_or_default();
        add(&mut all, Setting::new(rule.flag(), None), clients);
    }
    for group in &spec.groups {
        let setting = Setting::new("--group", Some(&group.name.to_string()));
        let users = Vec::from_iter(group.users.iter().map(ToString::to_string));
        add(&mut all, setting, &users.join(","));
    }

    let listed = HashSet::<_>::from_iter(all.keys().map(|setting| setting.flag.clone()));
    let typed = limits.line.typed.iter();
    for typed in typed.filter(|typed| !listed.contains(typed.flag)) {
        let value = typed.value.as_deref().unwrap_or("on");
        add(&mut all, Setting::new(typed.flag, None), value);
    }
    all
}

fn add(all: &mut Settings, setting: Setting, value: &str) {
    let texts = &mut all.entry(setting).or_default().texts;
    texts.insert(value.to_owned());
}

fn add_sizes(all: &mut Settings, limits: &CompiledLimits) {
    for rule in limits.rules.sent.iter().chain(&limits.rules.received) {
        let limit = rule.limit();
        let selectors = limit.rule.typed().map(|_| selectors_text(rule.selectors()));
        let setting = Setting::new(limit.rule.flag(), selectors.as_deref());
        // Of two rules with the same selectors, the first one applies.
        all.entry(setting).or_insert_with(|| SettingValue {
            texts: [size_text(limit.size.0)].into(),
            effect: match limit.is_exemption() {
                true => Effect::Lifts,
                false => Effect::Sets,
            },
        });
    }
}

fn add_quotas(all: &mut Settings, spec: &PolicySpec) {
    let mut by_setting = BTreeMap::<_, Vec<_>>::new();
    for quota in &spec.quotas {
        let setting = Setting::of(&quota.rule);
        by_setting.entry(setting).or_default().push(quota);
    }

    for (setting, quotas) in by_setting {
        let has = |kind| quotas.iter().any(|quota| quota.kind == kind);
        let effect = match quotas.iter().all(|quota| quota.amount == 0) {
            false => Effect::Sets,
            true if has(QuotaKind::Messages) != has(QuotaKind::Bytes) => Effect::LiftsOneRate,
            true => Effect::Lifts,
        };
        let values = quotas.iter().filter_map(|quota| quota.rule.value());
        let texts = values.map(str::to_owned).collect();
        all.insert(setting, SettingValue { texts, effect });
    }
}
