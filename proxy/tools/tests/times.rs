//! The views say when something happened, and which time their figures cover.

use super::site::TestSite;
use crate::tools::top::once::everything;
use crate::tools::top::screen::tests::{Desk, expect};

const LIMITS: &str = "--max-message-size 1Ki";

fn at(hour: u64, minute: u64, second: u64) -> u64 {
    (hour * 60 + minute) * 60 + second
}

#[track_caller]
fn prints(site: &TestSite, parts: &[&str]) {
    expect(&everything(&site.report(), "").join("\n"), parts);
}

#[tokio::test(start_paused = true)]
async fn a_refusal_is_listed_under_its_minute() {
    let mut site = TestSite::new(LIMITS);
    site.set_time(at(10, 28, 28));
    site.skip(104).await;
    site.send("u", "c", "t", 2_000);
    Desk::new(site.report()).expect(
        "8",
        &["12s 10:30 0 0 1", "1m 10:29 0 0 0", "1m 10:28 0 0 0"],
    );
}

#[tokio::test(start_paused = true)]
async fn a_period_that_the_start_has_cut_names_the_start() {
    let mut site = TestSite::new(LIMITS);
    site.set_time(at(10, 30, 0));
    site.send("u", "c", "t", 2_000);
    prints(
        &site,
        &[
            "OVER THE LIMIT, since 10:30 UTC",
            "LARGEST MESSAGES, since 10:30 UTC",
            "!, last ",
        ],
    );

    site.restart(LIMITS, at(10, 37, 59));
    site.skip(3_599).await;
    prints(
        &site,
        &[
            "USERS by bytes sent, since 10:37 UTC",
            "REFUSE, since 10:37 UTC",
            "LARGEST MESSAGES, last day",
            "!last hour",
        ],
    );
    Desk::new(site.report()).expect(
        "3\n",
        &[
            "In all nothing",
            "since 10:37 UTC",
            "!Last hour",
            "!Last day",
        ],
    );

    site.skip(1).await;
    prints(
        &site,
        &[
            "USERS by bytes sent, last hour",
            "REFUSE, DAY since 10:37 UTC",
        ],
    );
    Desk::new(site.report()).expect("3d", &["sums: since 10:37 UTC"]);

    site.skip(at(23, 0, 0)).await;
    prints(&site, &["!since 10:37"]);
}

#[tokio::test(start_paused = true)]
async fn a_refused_size_stays_the_largest_after_a_restart_and_gets_its_age() {
    let mut site = TestSite::new(LIMITS);
    site.send("u", "c", "t", 2_048);
    site.restart(LIMITS, 0);
    site.send("u", "c", "t", 100);
    prints(&site, &["USER FROM 2Ki 1Ki 0 1", "LOGINS 2Ki 1Ki 0 1"]);
    Desk::new(site.report()).expect("3%", &["2Ki 1Ki 200%"]);

    site.skip(at(48, 1, 0)).await;
    Desk::new(site.report()).expect("3%", &["2Ki (2d) 1Ki -", "!200%"]);
}
