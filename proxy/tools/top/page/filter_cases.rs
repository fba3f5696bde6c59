//! For tests: one report, many filters, and the rows that `top` keeps for each filter.
//!
//! `tests/page/filter.mjs` asks for these cases as a file, and requires the same rows of the page.
//! Most filters are made from the terms of the report, so a new kind of term is compared without a change here.
//! A row is named by its path in the report, such as `by_user/2/by_vhost/0`.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::{env, fs, ptr};

use policy::Direction::{self, ToBroker, ToClient};
use policy::Selector;
use serde_json::json;

use crate::services::traffic::ProblemKind;
use crate::services::traffic::tests::fields_of;
use crate::tools::report::Report;
use crate::tools::report::records::matching;
use crate::tools::report::wanted::Match;
use crate::tools::shared::text::exact_limit;
use crate::tools::tests::site::TestSite;
use crate::tools::top::filter::Filter;
use crate::tools::top::query::{Query, Sort};
use crate::tools::top::tables::{Listing, Subject, TableScope, limits, problems, traffic};
use crate::tools::top::tests::refusal;

/// The kept rows of each table.
type Kept = BTreeMap<&'static str, BTreeSet<String>>;

#[tokio::test(start_paused = true)]
async fn the_filters_for_the_page_tell_the_rows_of_each_table_apart() {
    let report = varied_report().await;
    let paths = RowPaths::of(&report);
    let kept = |filter: String| (kept(&report, &paths, &filter), filter);
    let (kept, filters): (Vec<_>, Vec<_>) = filters(&report).into_iter().map(kept).unzip();

    for table in kept[0].keys() {
        let results = BTreeSet::from_iter(kept.iter().map(|tables| &tables[table]));
        assert!(results.len() > 2, "{table} has only {results:?}");
    }
    for table in ["users", "addresses", "attention"] {
        let mut rows = kept.iter().flat_map(|tables| &tables[table]);
        assert!(rows.any(|path| path.contains("by_vhost")), "{table}");
    }
    for kind in Selector::KINDS {
        let mut terms = report.search.terms.iter().flatten();
        assert!(terms.any(|term| term.starts_with(kind)), "{kind}");
    }

    if let Some(file) = env::var_os("SIZEGATE_TEST_FILTER_CASES") {
        let cases = json!({ "report": report, "filters": filters, "kept": kept });
        fs::write(file, cases.to_string()).unwrap();
    }
}

fn kept(report: &Report, paths: &RowPaths, text: &str) -> Kept {
    let scope = &TableScope {
        report,
        query: &Query::new(text, Sort::Bytes),
        filter: Filter::new(report, text),
        found: None,
        limit: exact_limit,
        is_printed: false,
    };
    let filter = &scope.filter;

    let oversized = problems::oversized(scope);
    let newest = &report.records.as_ref().unwrap().records;
    let found = matching(newest, text).into_iter().enumerate();
    let records = found.map(|(rank, record)| format!("{rank} {}", paths.of_row(&**record)));

    let groups = report.by_user.iter().chain(&report.by_client);
    let own = groups.map(|row| (paths.of_row(row), filter.own_match(row)));
    let addresses = report.by_address.iter();
    let own = own.chain(addresses.map(|row| (paths.of_row(row), filter.address_match(row))));
    let exact = own.filter_map(|(path, quality)| (quality == Match::Exact).then_some(path));

    let slots = report.timeline.iter().flat_map(|spans| &spans.hour);
    let lists = slots.flat_map(|slot| [&slot.senders, &slot.receivers]);
    let busy = lists.flat_map(|lists| filter.busy(lists)).flatten();
    let problem_rows = filter.rows(&report.problems, &report.search.problems);

    let listed = |listing: Listing<'_>| paths.in_listing(&listing);
    Kept::from([
        ("users", listed(traffic::users(scope))),
        ("clients", listed(traffic::clients(scope))),
        ("addresses", listed(traffic::addresses(scope, Sort::Bytes))),
        ("largest", listed(limits::largest(scope))),
        ("rules", listed(limits::rules(scope))),
        ("attention", listed(problems::attention(scope))),
        ("oversized", paths.in_listing(&oversized)),
        ("problems", paths.of_rows(problem_rows)),
        ("timeline", paths.of_rows(busy)),
        ("records", records.collect()),
        ("exact", exact.collect()),
        ("best_table", [filter.best_table().name().to_owned()].into()),
        ("over_sent", over_other_limits(scope, ToBroker)),
        ("over_received", over_other_limits(scope, ToClient)),
    ])
}

/// The position of another default, a sender, and its kept messages over that default.
fn over_other_limits(scope: &TableScope<'_>, direction: Direction) -> BTreeSet<String> {
    let totals = match direction {
        ToBroker => &scope.report.sent,
        ToClient => &scope.report.received,
    };
    let mut kept = BTreeSet::new();
    for (position, other) in totals.other_limits.iter().enumerate() {
        for sender in &other.refused.day.clients {
            let messages = scope.filter.over_other_limit(sender, direction, position);
            kept.extend((messages > 0).then(|| format!("{position} {} {messages}", sender.name)));
        }
    }
    kept
}

/// The path of each row of a report, by its place in memory.
#[derive(Default)]
struct RowPaths(HashMap<usize, String>);

impl RowPaths {
    fn of(report: &Report) -> Self {
        let mut paths = Self::default();
        paths.add("by_user", &report.by_user, |row| &row.by_vhost);
        paths.add("by_client", &report.by_client, |row| &row.by_vhost);
        paths.add("by_address", &report.by_address, |row| &row.by_vhost);
        paths.add("attention", &report.attention, |row| &row.by_vhost);
        paths.add("largest", &report.largest, |_| &[]);
        paths.add("rules", &report.rules, |_| &[]);
        paths.add("problems", &report.problems, |_| &[]);
        let messages = report.oversized.iter().map(|entry| &entry.message);
        paths.add("oversized", messages, |_| &[]);
        let records = report.records.iter().flat_map(|found| &found.records);
        paths.add("records/records", records.map(|it| &**it), |_| &[]);

        let slots = report.timeline.iter().flat_map(|spans| &spans.hour);
        for (at, slot) in slots.enumerate() {
            for (side, lists) in [("senders", &slot.senders), ("receivers", &slot.receivers)] {
                let path = format!("timeline/hour/{at}/{side}");
                paths.add(&format!("{path}/users"), &lists.users, |_| &[]);
                paths.add(&format!("{path}/clients"), &lists.clients, |_| &[]);
            }
        }
        paths
    }

    fn add<'a, T: 'a>(
        &mut self,
        table: &str,
        rows: impl IntoIterator<Item = &'a T>,
        parts: fn(&T) -> &[T],
    ) {
        for (at, row) in rows.into_iter().enumerate() {
            let path = format!("{table}/{at}");
            self.add(&format!("{path}/by_vhost"), parts(row), parts);
            self.0.insert(ptr::from_ref(row).addr(), path);
        }
    }

    fn of_row<T>(&self, row: &T) -> String {
        self.0[&ptr::from_ref(row).addr()].clone()
    }

    fn of_rows<'a, T: 'a>(&self, rows: impl IntoIterator<Item = &'a T>) -> BTreeSet<String> {
        rows.into_iter().map(|row| self.of_row(row)).collect()
    }

    fn in_listing(&self, listing: &Listing<'_>) -> BTreeSet<String> {
        let paths = listing.rows.iter().map(|row| match row.subject {
            Subject::User(group) | Subject::Client(group) => self.of_row(group),
            Subject::Address(address) => self.of_row(address),
            Subject::Message(message) => self.of_row(message),
            Subject::Rule(rule) => self.of_row(rule),
            Subject::Attention(entry) => self.of_row(entry),
            Subject::Record(_) | Subject::Slot(_) | Subject::Cells => {
                unreachable!("{} has no paths", listing.title)
            }
        });
        paths.collect()
    }
}

async fn varied_report() -> Report {
    let mut site = TestSite::new(LIMITS);
    for (host, &(names, direction, address, size)) in (1..).zip(MESSAGES) {
        site.host = host;
        site.pass(names, direction, address, &[size, size]);
        site.skip(20).await;
    }
    site.add_problem(ProblemKind::Tls, "sensor", "unknown authority");

    let traffic = &site.node.0.services.traffic;
    let mut fields = fields_of("worker");
    fields.peer.set_ip("2001:db8::7".parse().unwrap());
    for id in ["order-4711", "order-47110", "Job:9"] {
        let mut refusal = refusal("jobs");
        refusal.ids.message_id = Some(id.to_owned());
        refusal.ids.correlation_id = Some(format!("task-{}", id.len()));
        site.refuse(&fields, refusal);
    }

    fields.peer.set_ip("::1".parse().unwrap());
    let problems = traffic.problems();
    problems.add(ProblemKind::Malformed, &fields, "frame too long");
    site.report()
}

fn filters(report: &Report) -> BTreeSet<String> {
    let terms = BTreeSet::from_iter(report.search.terms.iter().flatten());
    let mut all = BTreeSet::from_iter(ODD_FILTERS.iter().map(|&text| text.to_owned()));
    all.extend(NETWORKS.split_whitespace().map(str::to_owned));
    all.extend(NETWORKS.split_whitespace().map(|it| format!("peer:{it}")));

    for (at, term) in terms.iter().enumerate() {
        let (kind, value) = term.split_once(':').unwrap();
        let (start, end) = value.split_at(value.floor_char_boundary(value.len() / 2));
        let patterns = [
            value.to_owned(),
            start.to_owned(),
            end.to_uppercase(),
            format!("{start}*"),
            format!("*{end}"),
            format!("*{start}*{end}*"),
            format!("{start}+"),
            format!("{value}/#"),
        ];
        all.extend(patterns.iter().map(|it| format!("{kind}:{it}")));
        all.extend(patterns);
        all.extend(Selector::KINDS.iter().map(|it| format!("{it}:{value}")));
        all.extend([
            format!(" {}: {value} ", kind.to_uppercase()),
            format!("'{}'", term.replace('\'', r"'\''")),
            format!("\"{value}\""),
            value.replacen(' ', " › ", 1),
        ]);

        // Each term meets some of the others, because all pairs would be too many.
        for other in terms.iter().skip(at % PAIR_STEP).step_by(PAIR_STEP) {
            all.extend([format!("{term},{other}"), format!("{start}, {other}")]);
        }
    }
    all
}

const PAIR_STEP: usize = 13;

const LIMITS: &str = "--max-message-size 64Ki
--max-receive-size 128Ki
--mqtt-vhost username
--limit vhost:shop=8Ki
--limit user:camera,address:video/#=1Mi
--limit peer:10.0.0.0/30,user:never=2Ki
--group shop2/pumps=one
--limit group:shop2/pumps=4Ki
--rate user:one=900msg/s
--rate user:app=0";

/// The vhost, the user and the id of a client, and its message.
const MESSAGES: &[([&str; 3], Direction, &str, u64)] = &[
    (["shop", "app", "till"], ToBroker, "orders/new", 9_000),
    (["media", "app", "Tür"], ToBroker, "orders/new", 70_000),
    (["media", "app", "Tür"], ToClient, "Straße/ΟΔΟΣ", 200_000),
    (["shop", "app", "till"], ToClient, "prices", 10_000),
    (["shop2", "one", "pump"], ToBroker, "flow.large", 3_900),
    (["/", "sensor", "sensor-0701"], ToBroker, "dump", 70_000),
    (["/", "sensor", "sensor-0702"], ToBroker, "dump", 70_000),
    (["/", "sensor", "it's"], ToBroker, "state/user:75", 9_000),
    (["a/b", "camera", "cam*"], ToBroker, "video/a%2Fb", 999_000),
    (["", "CN=a,O=b", ""], ToClient, "clients/2", 20_000),
    (["lab", "", "meter"], ToBroker, "clients/2", 20_000),
    (["", "", ""], ToBroker, "lab", 30_000),
];

/// Networks and near misses. Each is tried with and without `peer:`.
const NETWORKS: &str = "10.0.0.0/8 10.0.0.4/30 10.0.0.5/30 10.0.0.1/32 0.0.0.0/0 10.0.0.0/33 10.0.0.0/ /8 10/8 10.0.0/8
    10.0.0.0.0/8 10.0.0.256/8 266.0.0.0/0 010.0.0.0/8 0010.0.0.0/8 10.0.0.0/08 10.0.0.0/008 10.0.0.0/+8 10.0.0.0/8/8 10.0.*/8
    ::/0 ::1/128 ::1/129 ::/127 ::/0000 2001:db8::/32 2001:0DB8:0:0:0:0:0:7/128 2001:db9::/32 2001:db8:/32 2001:db8:::/32
    2001:db8::1::/32 02001:db8::/32 2001:db8:0:0:0:0:0::/32 2001:db8:0:0:0:0::0/32 2001:db8:0:0::0:0:0:0/32 :2001:db8::/0
    2001:db8::0.0.0.7/128 2001:db8:0:0:0:0:0.0.0.7/128 ::ffff:10.0.0.0/104 0.0.0.0::/0 [::1]/128 ::1%1/128";

#[rustfmt::skip]
const ODD_FILTERS: &[&str] = &[
    // Nothing but spaces, punctuation or a kind.
    "", " ", "\t", ",", ":", "*", "**", "#", "+", "/#", ".#", "user:", "client:", "vhost:", "peer:", "user:*", "client:*",
    "user:,", ",user:app", "user:app,", "user:app,,vhost:shop", "user :app", "client", "clients", "*client*",
    // Quotation marks, and spaces that come with a pasted name.
    "'", "''", "\"\"", "' '", "'app\"", "''app''", "' app '", "\u{a0}app\u{3000}", "\u{feff}app", "app\u{85}",
    "user:\u{feff}app", "user:\u{85}app", "user:app,\u{85}vhost:shop", "user:app,\u{feff}vhost:shop", "user:app\n", "app\ntill",
    // Names as the views show them.
    "app › till", "app › ", "app ›", " › till", " › ", "'app › till'", "app › t*", "(no user)", "(no user) meter",
    // Letters whose capitals are irregular.
    "straße", "STRASSE", "οδος", "οδοσ", "tür", "tu\u{308}r", "uſer:app", "clıent:till",
    // Patterns for addresses and vhosts.
    "address:+/new", "address:#", "address:flow.#", "address:flow.large.#", "address:video/a/b", "address:video%2fa%2fb",
    "vhost:%2F", "vhost:a%2fb", "vhost:+", "user:+", "user:#", "s*s*r", "sensor*sensor", "du*ump", "sensor-07?1", ".*",
    // Sizes and marks are only text, which a rule may contain.
    "8Ki", "=8ki", "vhost:shop=", "vhost:shop=8Ki", "vhost:shop=9Ki", "user:one=900msg/s", ">1Mi", "70000", "near", "too low",
    // The ids of records, and several words.
    "order-4711", "ORDER-471", "task-10", "order-4711 worker", "user:worker,order-4711", "order-4711 user:worker", "4711,jobs",
    "till shop", "till,media", "till\u{85}shop", "till\u{feff}shop", "peer:2001:db8::7", "2001:db8::7 task-5",
    "refused", "dry run", "user:7", "user:75", "job:9", "user:app,vhost:shop,client:till", "user:app,vhost:shop,client:pump",
];
