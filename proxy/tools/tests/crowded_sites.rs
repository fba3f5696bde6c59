//! A site with 3,000 clients, beside a plain list of what has happened.
//!
//! Each figure of each view equals that of the list, or has a mark that is true. A new feature needs a new kind of
//! [`Outcome`] or a further step in [`Stage::play`], and no test for each screen.

use std::collections::{BTreeMap, BTreeSet};

use policy::Direction::{self, ToBroker, ToClient};
use serde_json::json;

use super::random_sites::Dice;
use super::site::TestSite;
use crate::services::traffic::{Count, Latest, Load, MAX_LISTED, ProblemKind};
use crate::tools::report::timeline::BusyReport;
use crate::tools::report::{GroupReport, Report};
use crate::tools::top::once::everything;
use crate::tools::top::page::made_up::answer;

/// The vhost, the user and the client id.
type Names = [String; 3];

struct Message {
    names: Names,
    direction: Direction,
    size: u64,
    /// Since the start.
    second: u64,
    outcome: Outcome,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Forwarded,
    TooLarge,
    TooLargeInDryRun,
    BeyondRate,
}

struct Stage {
    site: TestSite,
    dice: Dice,
    users: u64,
    limit: u64,
    is_dry_run: bool,
    second: u64,
    messages: Vec<Message>,
    logins: Vec<(Names, u64)>,
    connected: BTreeSet<Names>,
    /// The largest sent message of each client, also before a restart.
    largest: BTreeMap<Names, u64>,
}

impl Stage {
    fn new(users: u64) -> Self {
        let mut stage = Self {
            site: TestSite::new(""),
            dice: Dice(users),
            users,
            limit: 1 << 16,
            is_dry_run: false,
            second: 0,
            messages: Vec::new(),
            logins: Vec::new(),
            connected: BTreeSet::new(),
            largest: BTreeMap::new(),
        };
        stage.site = TestSite::new(&stage.limits());
        stage
    }

    fn limits(&self) -> String {
        let dry_run = if self.is_dry_run { "--dry-run" } else { "" };
        format!(
            "--max-message-size {}\n--limit user:u0=1Mi\n--rate client:dev-7*=5msg/s\n--on-excess client:dev-77*=refuse\n\
             --deny user:banned\n{dry_run}",
            self.limit
        )
    }

    async fn play(&mut self) {
        (0..DEVICES).for_each(|device| self.act(device, true));
        self.run(12, 1, 0).await;
        self.check();
        assert!(
            self.site
                .report()
                .by_client
                .iter()
                .all(|it| !it.is_lower_bound.day)
        );

        // Scripts with random ids fill the table of departed clients.
        self.run(75, 60, 20).await;
        self.check();

        (self.limit, self.is_dry_run) = (1 << 14, true);
        self.site.node.reload(&self.limits());
        self.run(90, 1_200, 5).await;
        self.run(12, 1, 5).await;
        self.check();

        self.is_dry_run = false;
        self.site.restart(&self.limits(), 0);
        (self.second, self.messages, self.logins) = Default::default();
        self.connected.clear();
        (0..DEVICES).for_each(|device| self.act(device, true));
        self.run(12, 1, 5).await;
        self.check();
    }

    /// In each step, some devices and some `scripts` act.
    async fn run(&mut self, steps: u64, seconds: u64, scripts: u64) {
        for _ in 0..steps {
            self.site.skip(seconds).await;
            self.second += seconds;
            for _ in 0..40 {
                let (device, stays) = (self.dice.below(DEVICES), self.dice.below(20) > 0);
                self.act(device, stays);
            }
            for _ in 0..scripts {
                let script = DEVICES + self.dice.below(1 << 40);
                self.act(script, false);
            }

            // Neither a delay nor a denial changes a count.
            self.site.add_problem(ProblemKind::Delayed, "u7", "--rate");
            self.site
                .add_problem(ProblemKind::Denied, "banned", "--deny");
        }
    }

    fn act(&mut self, client: u64, stays: bool) {
        let kind = if client < DEVICES { "dev" } else { "job" };
        let names = [
            format!("v{}", client % 2),
            format!("u{}", client % self.users),
            format!("{kind}-{client}"),
        ];
        let own = names.each_ref().map(String::as_str);
        self.site.syntax = policy::all_syntaxes()[client as usize % 3];
        self.site.pass(own, ToBroker, "", &[]);
        if self.connected.insert(names.clone()) {
            self.logins.push((names.clone(), self.second));
        }

        for _ in 0..self.dice.below(4) {
            let end = self.dice.pick(&[200, 200, 2_000, 2_000, 2_000, 100_000]);
            let (size, direction) = (
                1 + self.dice.below(end),
                self.dice.pick(&[ToBroker, ToBroker, ToClient]),
            );
            let is_too_large = size > self.limit && names[1] != "u0";
            let outcome = match (direction, is_too_large, self.is_dry_run) {
                (ToBroker, true, true) => Outcome::TooLargeInDryRun,
                (ToBroker, true, false) => Outcome::TooLarge,
                (ToBroker, false, false) if names[2].starts_with("dev-77") => Outcome::BeyondRate,
                _ => Outcome::Forwarded,
            };
            match outcome {
                Outcome::BeyondRate => self.site.exceed_rate(own, size),
                _ => self.site.pass(own, direction, "t", &[size]),
            }
            if direction == ToBroker && outcome != Outcome::BeyondRate {
                let largest = self.largest.entry(names.clone()).or_default();
                *largest = size.max(*largest);
            }
            let (names, second) = (names.clone(), self.second);
            self.messages.push(Message {
                names,
                direction,
                size,
                second,
                outcome,
            });
        }

        if !stays {
            self.site.disconnect(own);
            self.connected.remove(&names);
        }
    }

    fn check(&mut self) {
        let facts = &self.site.node.0;
        let report = self.site.report();
        assert_eq!(report.by_client.len(), MAX_LISTED);
        assert_eq!(report.connections, self.connected.len() as u64);
        self.check_totals(&report);
        self.check_slots(&report);
        self.check_other_limits(&report);
        self.check_rows(&report);

        let all = facts.all_matches("client:*");
        assert_eq!(all.by_client.len(), MAX_LISTED + report.unlisted_clients);
        let listed = BTreeSet::from_iter(all.by_client.iter().map(names_of));
        assert!(self.connected.is_subset(&listed));
        self.check_rows(&all);
        self.check_screens(&report, &all);

        for [_, _, id] in self.connected.iter().step_by(400) {
            let found = facts.report_for(&[&format!("client:{id}")]);
            assert!(
                found
                    .by_client
                    .iter()
                    .any(|it| it.client.as_ref() == Some(id))
            );
        }
    }

    /// The messages in one direction of the last so many seconds.
    fn within<'a>(
        &self,
        all: impl IntoIterator<Item = &'a Message, IntoIter: Clone>,
        direction: Direction,
        seconds: u64,
    ) -> impl Iterator<Item = &'a Message> + Clone {
        let now = self.second;
        (all.into_iter()).filter(move |it| it.direction == direction && it.second + seconds >= now)
    }

    fn check_totals(&self, report: &Report) {
        for (direction, shown) in [(ToBroker, &report.sent), (ToClient, &report.received)] {
            let real = report
                .covered_seconds
                .map(|it| self.within(&self.messages, direction, it));
            assert_eq!(shown.latest, real.clone().map(count));
            let denied = real.map(|all| load(all.filter(|it| !it.is_forwarded())));
            assert_eq!(*report.denied.unwrap().of(direction), denied);
        }
    }

    fn check_rows(&self, report: &Report) {
        let mut messages = BTreeMap::<_, Vec<_>>::new();
        for message in &self.messages {
            for name in &message.names[1..] {
                messages.entry(name).or_default().push(message);
            }
        }
        let mut logins = BTreeMap::<_, [u64; 2]>::new();
        let recent = self
            .logins
            .iter()
            .filter(|(_, at)| at + report.covered_seconds.hour >= self.second);
        let all = recent
            .map(|(names, _)| (names, 0))
            .chain(self.connected.iter().map(|names| (names, 1)));
        for (names, kind) in all {
            names[1..]
                .iter()
                .for_each(|name| logins.entry(name).or_default()[kind] += 1);
        }

        for row in report.by_client.iter().chain(&report.by_user) {
            let name = row.client.as_ref().unwrap_or(&row.name);
            let own = messages.get(name).cloned().unwrap_or_default();
            self.check_figures(report, row, &own);
            let [logins, connections] = logins.get(name).copied().unwrap_or_default();
            assert_eq!(row.connections, Some(connections), "{row:?}");
            assert_true(row.logins.unwrap(), logins, row.logins_is_lower_bound, row);

            for part in &row.by_vhost {
                let own = own.iter().filter(|it| part.vhosts.contains(&it.names[0]));
                self.check_figures(report, part, &Vec::from_iter(own.copied()));
            }
        }

        for row in &report.by_client {
            // Only the heaviest rows outlast a restart or a full table, and each row begins with this start.
            let own = messages
                .get(row.client.as_ref().unwrap())
                .into_iter()
                .flatten();
            let sized =
                own.filter(|it| it.direction == ToBroker && it.outcome != Outcome::BeyondRate);
            let counted = sized.filter(|it| it.second + report.covered_seconds.day >= self.second);
            let least = counted
                .map(|it| it.size)
                .max()
                .filter(|_| !row.is_lower_bound.day);
            let most = self.largest.get(&names_of(row)).copied();
            assert!(
                (least.unwrap_or(0)..=most.unwrap_or(0)).contains(&row.sent.largest),
                "{row:?}"
            );
        }
    }

    fn check_figures(&self, report: &Report, row: &GroupReport, own: &[&Message]) {
        for direction in Direction::ALL {
            let way = row.way(direction);
            for span in [0, 1] {
                let real = self.within(
                    own.iter().copied(),
                    direction,
                    spans(report.covered_seconds)[span],
                );
                let (shown, is_marked) = (
                    spans(way.traffic.latest)[span],
                    spans(row.is_lower_bound)[span],
                );
                let denied = load(real.clone().filter(|it| !it.is_forwarded()));
                let real = count(real);
                assert_true(shown.messages, real.messages, is_marked, row);
                assert_true(shown.bytes, real.bytes, is_marked, row);
                assert_true(shown.refused, real.refused, is_marked, row);
                assert_true(shown.over_rate, real.over_rate, is_marked, row);
                assert_true(
                    spans(way.denied.unwrap())[span].bytes,
                    denied.bytes,
                    is_marked,
                    row,
                );
            }

            if let Some(seconds) = self.seconds_of_rates() {
                let recent = self.within(own.iter().copied(), direction, seconds);
                let shown = (way.now.unwrap().bytes_per_second * seconds as f64).round() as u64;
                let real = load(recent.filter(|it| it.is_forwarded()));
                assert_true(shown, real.bytes, row.is_lower_bound.hour, row);
            }
        }
    }

    /// None if the last steps were longer than a second.
    fn seconds_of_rates(&self) -> Option<u64> {
        let has_second = |age| {
            self.messages
                .iter()
                .rev()
                .take(500)
                .any(|it| it.second + age == self.second)
        };
        has_second(1).then_some(9)
    }

    fn check_slots(&self, report: &Report) {
        let Latest { hour, day } = report.timeline.as_ref().unwrap();
        let slots = hour
            .iter()
            .map(|it| (it, 60))
            .chain(day.iter().map(|it| (it, 1_200)));
        for (slot, length) in slots {
            let began = self.second - slot.age_seconds;
            for direction in Direction::ALL {
                let (shown, lists) = slot.way(direction);
                let own = self.within(&self.messages, direction, slot.age_seconds);
                let own = own.filter(|it| it.second < began + length);
                assert_eq!(*shown, count(own.clone()), "{slot:?}");

                let forwarded = Vec::from_iter(own.filter(|it| it.is_forwarded()));
                assert_eq!(lists.forwarded, load(forwarded.iter().copied()));
                check_busiest(&lists.users, &forwarded, |[_, user, _]| user.clone());
                check_busiest(&lists.clients, &forwarded, |[_, user, id]| {
                    format!("{user} {id}")
                });
            }
        }
    }

    fn check_other_limits(&self, report: &Report) {
        let sent = self.within(&self.messages, ToBroker, report.covered_seconds.hour);
        for other in &report.sent.other_limits {
            let real = load(
                sent.clone()
                    .filter(|it| it.size > other.limit && it.names[1] != "u0"),
            )
            .messages;
            let shown = &other.refused.hour;
            assert!(shown.messages >= shown.clients.iter().map(|it| it.messages).sum());
            match report.reload_age_seconds {
                _ if other.limit < report.exact_from[0] => assert!(shown.messages >= real),
                Some(_) => assert!(shown.messages <= real),
                None => assert_eq!(shown.messages, real),
            }
        }
    }

    /// The words of the page and of the terminal. `all` has each row.
    fn check_screens(&self, report: &Report, all: &Report) {
        let text = everything(report, "").join("\n");
        assert!(
            text.contains(&format!("(1-20 of {})", all.by_client.len())),
            "{text}"
        );
        assert!(text.lines().count() < 220, "{text}");

        let sent = count(self.within(&self.messages, ToBroker, report.covered_seconds.hour));
        let tile = &answer(&json!(["/", report]).to_string())["overview"]["state"][3];
        assert_eq!(
            tile["value"].as_str().unwrap().replace(',', ""),
            sent.refused.to_string()
        );
        let has_rates = tile["remark"]
            .to_string()
            .contains(&format!("{} for a rate", sent.over_rate));
        assert_eq!(has_rates, sent.over_rate > 0, "{tile}");

        // The sums of a search are those of all matches, although it lists only the heaviest.
        let searched = self.site.node.0.report_for(&["dev-*"]);
        let page = answer(&json!(["/?filter=dev-*", searched]).to_string());
        let words = page["overview"]["busiest"].to_string().replace(',', "");
        let devices = all.by_client.iter().filter(|it| it.name.contains(" dev-"));
        let messages: u64 = devices
            .clone()
            .map(|it| it.sent.traffic.latest.hour.messages)
            .sum();
        assert!(
            words.contains(&format!("{messages} messages")),
            "{messages}: {words:.900}"
        );
        assert!(
            words.contains(&format!("heaviest of {} clients", devices.count())),
            "{words:.900}"
        );
    }
}

impl Message {
    fn is_forwarded(&self) -> bool {
        matches!(self.outcome, Outcome::Forwarded | Outcome::TooLargeInDryRun)
    }
}

fn names_of(row: &GroupReport) -> Names {
    [row.vhost(), row.user.as_deref(), row.client.as_deref()].map(|it| it.unwrap().to_owned())
}

fn spans<T>(Latest { hour, day }: Latest<T>) -> [T; 2] {
    [hour, day]
}

fn load<'a>(messages: impl Iterator<Item = &'a Message>) -> Load {
    let Count {
        messages, bytes, ..
    } = count(messages);
    Load { messages, bytes }
}

fn count<'a>(messages: impl Iterator<Item = &'a Message>) -> Count {
    let counts = messages.map(|it| Count {
        messages: 1,
        bytes: it.size,
        refused: (it.outcome != Outcome::Forwarded).into(),
        over_rate: (it.outcome == Outcome::BeyondRate).into(),
    });
    counts.fold(Count::default(), Count::plus)
}

#[track_caller]
fn assert_true(shown: u64, real: u64, is_lower_bound: bool, row: &impl std::fmt::Debug) {
    assert!(
        shown == real || is_lower_bound && shown < real,
        "{shown} for {real}: {row:?}"
    );
}

/// Each name has its bytes, and no other has more than the fifth.
fn check_busiest(list: &[BusyReport], messages: &[&Message], name: fn(&Names) -> String) {
    let mut real = BTreeMap::<_, u64>::new();
    for message in messages {
        *real.entry(name(&message.names)).or_default() += message.size;
    }

    for busy in list {
        assert_true(
            busy.bytes,
            real.remove(&busy.name).unwrap(),
            busy.is_lower_bound,
            busy,
        );
    }
    let fifth = list.get(4).map_or(0, |busy| busy.bytes);
    assert!(real.values().all(|bytes| *bytes <= fifth));
}

#[tokio::test(start_paused = true)]
async fn each_figure_of_a_fleet_with_few_users_is_right_or_has_a_true_mark() {
    Stage::new(11).play().await;
}

#[tokio::test(start_paused = true)]
async fn each_figure_of_a_fleet_with_many_users_is_right_or_has_a_true_mark() {
    Stage::new(2_501).play().await;
}

#[tokio::test(start_paused = true)]
async fn the_first_screen_names_a_flooder_among_two_thousand_clients_at_once() {
    let mut site = TestSite::new("");
    for second in 0..16 {
        for device in (0..2_000).skip(second % 5).step_by(5) {
            site.send("fleet", &format!("dev-{device}"), "t", 100);
        }
        if second == 15 {
            site.pass(["", "fleet", "dev-1234"], ToBroker, "t", &[100; 300]);
        }
        site.skip(1).await;
    }
    let tile = &answer(&json!(["/", site.report()]).to_string())["overview"]["state"][2];
    assert!(tile.to_string().contains("dev-1234"), "{tile}");
}

const DEVICES: u64 = 3_000;
