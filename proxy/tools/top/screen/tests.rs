use std::time::{Duration, UNIX_EPOCH};

use policy::Direction::{ToBroker, ToClient};
use ratatui::crossterm::event::KeyCode;
use ratatui::layout::Rect;
use ratatui::style::Color;
use unicode_width::UnicodeWidthStr;

use super::*;
use crate::services::traffic::ProblemKind;
use crate::tools::live::facts::Facts;
use crate::tools::report::collect::Suggestion;
use crate::tools::snapshot::Snapshots;
use crate::tools::tests::site::{TestSite, on_paused_clock};
use crate::tools::top::once::everything;

/// A screen in a terminal of some size.
pub(crate) struct Desk {
    screen: Screen,
    pub(crate) size: (u16, u16),
    buffer: Buffer,
    /// Answers the searches in the records.
    pub(crate) sizegate: Option<Facts>,
}

impl Desk {
    pub(crate) fn new(report: Report) -> Self {
        // `top` gets the report of a running sizegate as JSON.
        let received = serde_json::from_str(&report.json()).unwrap();
        let mut screen = Screen::new(report, "", UNIX_EPOCH);
        screen.update(Some(received), UNIX_EPOCH);

        let mut desk = Self {
            screen,
            size: (80, 24),
            buffer: Buffer::default(),
            sizegate: None,
        };
        desk.draw();
        desk
    }

    /// Returns the screen after the last key.
    pub(crate) fn press(&mut self, keys: &str) -> String {
        let screens = keys.chars().map(|key| {
            let code = match key {
                '\n' => KeyCode::Enter,
                '\t' => KeyCode::Tab,
                '\x1b' => KeyCode::Esc,
                '⌫' => KeyCode::Backspace,
                '↓' => KeyCode::Down,
                '←' => KeyCode::Left,
                '→' => KeyCode::Right,
                '⇟' => KeyCode::PageDown,
                '⇲' => KeyCode::End,
                key => KeyCode::Char(key),
            };
            assert!(self.screen.press(code.into()).is_continue());
            self.draw()
        });
        Vec::from_iter(screens).pop().unwrap_or_else(|| self.draw())
    }

    fn draw(&mut self) -> String {
        let (width, height) = self.size;
        self.buffer = Buffer::empty(Rect::new(0, 0, width, height));
        self.screen
            .draw(&mut self.buffer, UNIX_EPOCH + Duration::from_secs(7));
        if let (Some(filter), Some(facts)) = (self.screen.next_search(), &self.sizegate) {
            self.screen.show_found(facts.search(&filter));
            return self.draw();
        }

        let mut text = String::new();
        for y in 0..height {
            let mut x = 0;
            while x < width {
                let symbol = self.buffer[(x, y)].symbol();
                assert!(!symbol.contains(char::is_control), "{symbol:?}");
                text += symbol;
                x += symbol.width().max(1) as u16;
            }
            assert_eq!(x, width);
            text.push('\n');
        }
        text
    }

    /// After these keys, the screen has each part, apart from spacing. A part that begins with `!` is absent.
    #[track_caller]
    pub(crate) fn expect(&mut self, keys: &str, parts: &[&str]) {
        expect(&self.press(keys), parts);
    }
}

#[track_caller]
pub(crate) fn expect(screen: &str, parts: &[&str]) {
    let words = Vec::from_iter(screen.split_whitespace()).join(" ");
    for part in parts {
        let is_right = part
            .strip_prefix('!')
            .map_or(words.contains(part), |it| !words.contains(it));
        assert!(is_right, "{part:?}:\n{screen}");
    }
}

/// A site whose broker was busy ten minutes ago.
fn shop() -> Report {
    on_paused_clock(async {
        let mut site = TestSite::new(
            "--max-message-size 1Mi\n--limit vhost:shop=20MB\n--limit user:uploader=8Mi\n--advertise-mqtt",
        );
        site.pass(
            ["shop", "search", "search-reindex"],
            ToBroker,
            "index",
            &[6 << 20; 40],
        );
        for _ in 0..10 {
            site.skip(60).await;
        }
        site.pass(["media", "uploader", "web"], ToBroker, "videos", &[7 << 20]);
        for id in ["sensor-0776", "sensor-0777"] {
            site.pass(["iot", "sensor", id], ToBroker, "dump", &[2 << 20]);
        }
        for _ in 0..20 {
            site.pass(["iot", "camera", "Tür-1"], ToBroker, "images", &[600 << 10]);
            site.pass(
                ["iot", "sensor", "sensor-0001"],
                ToBroker,
                "state",
                &[10; 50],
            );
            site.pass(["shop", "archive", "a"], ToClient, "all", &[2_048]);
            site.skip(1).await;
        }
        site.report()
    })
}

/// A site with this many users, and with `text` wherever a peer chooses it.
fn crowd(users: u64, text: &str) -> Report {
    let mut site = TestSite::new("--max-message-size 89960");
    for at in 0..users {
        let name = format!("n{at:03}{text}");
        site.pass([&name; 3], ToBroker, &name, &[90_000 - at]);
        site.add_problem(ProblemKind::ClientRejected, &name, text);
    }
    site.report()
}

#[test]
fn the_overview_has_the_state_the_peak_what_needs_attention_and_who_is_busy_now() {
    let mut desk = Desk::new(shop());
    desk.expect(
        "",
        &[
            "limits enforced",
            "8 timeline",
            "All sent 600.5Ki/s, 51 msg/s",
            "peak 4Mi/s (1m average), 10m ago, by search",
            "█",
            "─!",
            "sensor (several clients) 2 refused 20s 2Mi > 1Mi (default)",
            "uploader › web near its limit 20s 7Mi of 8Mi (user:uploader=8Mi)",
            "OVER camera iot 600Ki/s 1 ",
            "q quit",
        ],
    );
    for (start, colour) in [
        ("> sensor", Color::Red),
        ("  uploader", Color::Yellow),
        ("  camera", Color::Reset),
    ] {
        let y = desk
            .draw()
            .lines()
            .position(|it| it.starts_with(start))
            .unwrap();
        assert_eq!(desk.buffer[(3, y as u16)].fg, colour);
    }
    Desk::new(TestSite::new("").report()).expect(
        "\n",
        &["no limits", "Nothing needs attention", "no message yet"],
    );
}

#[test]
fn each_order_puts_its_leader_first_and_shows_its_column() {
    let mut desk = Desk::new(shop());
    for (keys, parts) in [
        ("u", ["> camera", " NOW▾"]),
        ("n", ["> sensor", "MSG NOW▾"]),
        ("s", ["> search", "SENT▾"]),
        ("m", ["> sensor", "MESSAGES▾"]),
        ("l", ["> uploader", "LARGEST▾"]),
        ("f", ["> sensor", "MSG/S▾"]),
        ("r", ["> archive", "RECEIVED▾"]),
        ("nn", ["> archive shop 2Ki/s", "bytes received now"]),
        ("sx", ["> sensor", "OVER▾"]),
        ("%d↓", ["> uploader", "OF LIMIT▾"]),
        ("n", ["MSG NOW▾", "h hour"]),
    ] {
        desk.expect(keys, &parts);
    }
}

#[test]
fn the_first_n_in_a_view_sorts_by_messages() {
    for keys in ["5n", "5rn", "5mn", "3n5n", "5nnn"] {
        Desk::new(shop()).expect(keys, &["CLIENTS by messages", "n by bytes"]);
    }
    Desk::new(shop()).expect("5n4n", &["ADDRESSES by estimated messages"]);
    Desk::new(shop()).expect("5n4nn", &["ADDRESSES by estimated bytes"]);
}

#[test]
fn a_screen_counts_the_refusals_of_both_directions() {
    let mut site = TestSite::new("--max-message-size 1Ki\n--max-receive-size 2Ki");
    site.pass(["", "u", "c"], ToBroker, "t", &[4_096; 3]);
    site.pass(["", "u", "c"], ToClient, "t", &[4_096; 5]);
    let mut desk = Desk::new(site.report());
    desk.expect("3", &["1Ki 400% 8 "]);
    desk.expect("rx", &["2Ki 200% 8 "]);
    expect(
        &everything(&site.report(), "").join("\n"),
        &["4Ki 1Ki 8 8 "],
    );
}

#[test]
fn the_timeline_keeps_the_time_of_day_beside_long_names() {
    let mut site = TestSite::new("");
    site.send("user", &"x".repeat(30), "t", 100);
    let report = site.report();
    let printed = everything(&report, "").join("\n");
    expect(&printed, &["MOST MESSAGES UTC"]);
    let mut desk = Desk::new(report);
    desk.expect("8", &["AGO UTC", "00:00", "OVER MOST BYTES"]);
    desk.expect("n", &["AGO UTC", "OVER MOST MESSAGES"]);
}

#[test]
fn the_timeline_names_who_was_busy_in_each_slot() {
    let mut desk = Desk::new(shop());
    desk.expect(
        "8",
        &["> 20s", "camera › Tür-1", "sensor › sensor-0001", "─▲"],
    );
    desk.expect(
        &"←".repeat(10),
        &[
            "> 10m",
            "BUSIEST CLIENTS, 10m ago",
            "search 4Mi/s",
            "!camera",
        ],
    );
    desk.expect(
        "\n",
        &[
            "SENT: 240Mi in 40 messages",
            "search › search-reindex: 4Mi/s, 0.7 msg/s, in shop, from 10.0.0.1",
        ],
    );
    desk.expect("8dr", &["5h ago", "archive › a", "!camera"]);
}

#[test]
fn a_filtered_timeline_says_that_it_names_only_matches() {
    let mut desk = Desk::new(shop());
    desk.expect("8", &["!among matches"]);
    desk.expect("/camera\n", &["MOST among matches", "!sensor"]);
}

#[tokio::test(start_paused = true)]
async fn steady_traffic_has_level_bars_in_a_young_slot() {
    let mut site = TestSite::new("");
    for seconds in [60, 3] {
        site.send("u", "c", "t", seconds * 100);
        site.skip(seconds).await;
    }
    Desk::new(site.report()).expect("", &["█████████ █████████ █████████ ─", "peak 100"]);
}

#[test]
fn a_filter_finds_each_kind_of_name_in_each_view_and_in_any_case() {
    let mut desk = Desk::new(shop());
    for filter in ["UPLOAD", "wEb", "Mediq⌫a"] {
        desk.press(&format!("/{filter}\n"));
        for _ in 0..8 {
            desk.expect(
                "\t",
                &[
                    "uploader",
                    "!camera",
                    "!sensor",
                    "!shop",
                    "!Nothing matches",
                ],
            );
        }
    }
    desk.expect("4/VIDEOS\n", &["> videos uploader"]);
    desk.expect("3/TÜR", &["> camera", "!sensor"]);
    desk.expect("\x1b", &["camera", "sensor", "!Filter"]);
    desk.expect("/10.0.0.1\n", &["camera", "sensor"]);
    desk.expect(
        "/10.0.0.2\n",
        &["Nothing matches \"10.0.0.2\"", "--no-advertise", "!full"],
    );
    desk.expect("/shop\n6", &["--limit vhost:shop=20MB 20MB", "!uploader"]);
    desk.expect(
        "2",
        &[
            "2 hidden by the filter",
            "Other views have matches: 1 overview, 3 users",
        ],
    );
    expect(
        &everything(&shop(), "MEDIA").join("\n"),
        &[
            "uploader web",
            "videos",
            "none for this filter",
            "!camera",
            "!sensor",
            "!search",
            "!Nothing matches",
        ],
    );
}

#[test]
fn a_client_id_finds_its_addresses_and_the_rates_of_its_user() {
    let mut site = TestSite::new("--rate user:one=9msg/s\n--rate user:two=9msg/s");
    site.send("one", "pump", "large", 900);
    site.send("one", "pump", "small", 100);
    site.send("two", "valve", "flow", 100);
    site.send("two", "meter", "power", 100);
    let mut desk = Desk::new(site.report());
    desk.expect("/pump\n4", &["> large", "small", "!flow"]);
    desk.expect("6", &["--rate user:one", "!user:two"]);
    desk.expect("/valve\n4", &["flow", "!power"]);
}

#[test]
fn the_details_of_a_client_explain_its_vanished_message() {
    let mut desk = Desk::new(shop());
    desk.expect(
        "/0777\n",
        &[
            "> sensor (several clients) 2 refused",
            "sensor › sensor-0777",
        ],
    );
    desk.expect(
        "↓\n",
        &[
            "Client id sensor-0777",
            "SENT: limit 1Mi, set by --max-message-size",
            "2Mi, 200% of the limit, 20s ago, to dump",
            "With MQTT 5.0 or AMQP 1.0",
            "may hold back",
            "PROBLEMS: none",
        ],
    );
    desk.expect(
        "⇲",
        &[
            "PROBLEMS: none",
            "1 refused, 2Mi, to dump, limit 1Mi",
            "!several",
        ],
    );
    desk.expect("\x1b", &["Filter: 0777"]);
    desk.expect("/0001\n", &["!refused"]);
    desk.expect("\n", &["Client id sensor-0001"]);
    desk.expect("⇲", &["or lost: none"]);
}

#[test]
fn the_details_of_users_addresses_and_rules_list_their_own_refusals_and_clients() {
    let refusal = "20s ago 2 refused: 2Mi to dump; sensor (several clients); limit 1Mi, set by --max-message-size";
    let details = |keys: &str, parts: &[&str]| {
        let mut desk = Desk::new(shop());
        desk.size = (100, 50);
        desk.expect(keys, parts);
    };

    // The filter finds only one client, but the details of its user list all.
    let clients = "CLIENTS by bytes sent now; sums: since 00:00 UTC \
        sensor › sensor-0001 from 10.0.0.1, 500B/s now, 9.8Ki sent sensor › sensor-0776 from 10.0.0.1, 2Mi sent";
    details("3/0777\n\n", &[refusal, clients, "!camera"]);
    details(
        "4/dump\n\n",
        &[
            refusal,
            "Address dump Users sensor",
            "Over 2",
            "are estimates",
        ],
    );

    // A rule has its own direction. `archive` has its limit too, but only receives.
    let shares = "of each 200% sensor in iot, 2Mi 58% camera in iot, 600Ki";
    details("r6\n", &[refusal, shares, "!search"]);
    details(
        "6↓\n",
        &[
            "Rule --limit vhost:shop=20MB",
            "31% search",
            "!archive",
            "!sensor",
            "none listed",
        ],
    );
}

#[test]
fn a_rule_lists_the_largest_share_first_even_if_that_message_is_old() {
    let report = on_paused_clock(async {
        let mut site = TestSite::new("--max-message-size 1Ki");
        site.send("culprit", "a", "t", 3_072);
        site.skip(2 * 3_600).await;
        site.send("harmless", "b", "t", 5);
        site.report()
    });
    Desk::new(report).expect("6\n", &["of each 300% culprit, 3Ki (2h) 0% harmless, 5"]);
}

#[test]
fn an_entry_for_several_refusals_says_that_its_size_is_the_largest() {
    let mut site = TestSite::new("--max-message-size 1Ki");
    site.send("camera", "a", "first", 9_216);
    site.send("camera", "a", "second", 2_048);
    let mut desk = Desk::new(site.report());
    desk.size = (120, 24);
    desk.expect(
        "",
        &["9Ki > 1Ki (default) was the largest; the latest to second"],
    );
}

#[test]
fn details_say_before_their_refusals_that_the_list_lacks_some() {
    let mut site = TestSite::new("--max-message-size 1Ki");
    (0..350).for_each(|at| site.send("camera", "a", &format!("t{at}"), 2_048));
    let mut desk = Desk::new(site.report());
    desk.expect("3\n", &["Its row counts 350, of which the list still has"]);
}

#[test]
fn each_view_shows_full_tables_with_wide_and_control_characters() {
    let report = crowd(540, "工場\x1b[2J\r\n\u{9b}e\u{301}");
    let notes = [
        "Nothing matches",
        "addresses and refusals are full",
        "--debug-for",
    ];
    expect(&everything(&report, "nobody").join("\n"), &notes);
    let mut desk = Desk::new(report);
    for size in [(80, 24), (160, 50)] {
        desk.size = size;
        for view in ["1", "2", "3", "4l", "5n", "6\n", "7", "8"] {
            desk.expect(view, &["0工場�[2J��<U+009B>e\u{301}", "q quit"]);
            desk.press("\n⇲\x1b⇲→\n");
        }
        desk.expect("5/?\n", &notes);
        desk.press("\x1b");
    }
}

#[test]
fn the_longest_names_fit_a_screen_of_any_size() {
    let mut desk = Desk::new(crowd(3, &"場👩‍🔧".repeat(30)));
    for size in [(1, 1), (3, 30), (9, 9), (31, 5), (80, 24), (301, 70)] {
        desk.size = size;
        for _ in 0..8 {
            assert_eq!(
                desk.press("\t→\n⇲\x1b⇲\n?").lines().count(),
                usize::from(size.1)
            );
        }
    }
}

#[test]
fn a_narrow_screen_shortens_a_long_name_to_keep_the_sizes() {
    Desk::new(shop()).expect("3→→→→→→", &["> camera", "--limit user:uploader=8Mi"]);
    for length in [5, 59, 74, 200] {
        let text = "x".repeat(length) + "z";
        let mut desk = Desk::new(crowd(2, &text));
        for view in ["1", "2", "3", "4", "5", "7"] {
            desk.expect(
                view,
                &[
                    "n001xxx",
                    "xxxz ",
                    "87.9Ki 89960",
                    if length > 5 { "x…x" } else { "!x…x" },
                ],
            );
        }
    }
}

#[test]
fn keys_reach_each_row_and_the_whole_of_a_long_name() {
    let text = format!("{0}middle{0}end", "x".repeat(45));
    let mut desk = Desk::new(crowd(40, &text));
    desk.expect("u", &["> n000", "x…x", "xend 0 0 87.9Ki", "!middle"]);
    desk.expect("↓j", &["> n002"]);
    desk.expect("⇟k", &["> n019"]);
    desk.expect("⇲", &["> n039", "(23-40 of 40)"]);
    desk.expect("→→", &[&text[40..]]);
    desk.expect(&"→".repeat(20), &["--max-message-size"]);
    assert!(
        String::from_iter(desk.press("\n").split_whitespace()).contains(&format!("Usern039{text}"))
    );
    desk.expect("⇲", &["client rejected"]);
}

#[test]
fn the_selection_follows_its_row_through_a_pause_and_a_restart() {
    let mut site = TestSite::new("");
    site.send("first", "c", "t", 900);
    site.send("second", "c", "t", 800);
    let mut desk = Desk::new(site.report());
    desk.press("3↓p");
    site.send("newcomer", "c", "t", 5_000);
    desk.screen.update(Some(site.report()), UNIX_EPOCH);
    desk.expect("", &["PAUSED for 7s", "!newcomer"]);
    desk.expect("p", &["newcomer", "> second", "!PAUSED"]);
    desk.screen.update(None, UNIX_EPOCH);
    desk.expect("\n", &["figures are 7s old", "User second"]);
    desk.screen.update(Some(shop()), UNIX_EPOCH);
    desk.expect("", &["no longer listed", "!7s old"]);
}

#[test]
fn a_snapshot_has_neither_rates_nor_a_timeline() {
    let mut site = TestSite::new("--max-message-size 1Mi");
    site.send("search", "reindex", "index", 2 << 20);
    let snapshot = Snapshots::of_answer(&site.node.0.snapshot()).unwrap();
    let mut desk = Desk::new(snapshot.report(Suggestion::Omitted, None).unwrap());
    desk.expect(
        "",
        &[
            "timeline are unavailable in a snapshot",
            "search › reindex 1 refused",
        ],
    );
    desk.expect("3", &["rates are unavailable", "> search", "!NOW"]);
    desk.expect("\n", &["Now unavailable"]);
    desk.expect("8", &["TIMELINE: unavailable"]);
}

#[test]
fn the_help_explains_each_column_of_numbers() {
    let mut desk = Desk::new(shop());
    desk.size = (160, 50);
    let help = desk.press("?");
    let names = "WHO WHAT DETAIL USER USERS CLIENT VHOST ADDRESS RULE RULES RESULT SIZE DIRECTION NEEDS ATTENTION PEAK PROTOCOL";
    for _ in 0..8 {
        let screen = desk.press("\t");
        let headings = screen
            .lines()
            .filter(|it| !it.contains(|c: char| c.is_lowercase() || c.is_numeric()));
        for word in headings.flat_map(|it| it.split(|c: char| !c.is_ascii_uppercase())) {
            assert!(help.contains(word) || names.contains(word), "{word}");
        }
    }
}
