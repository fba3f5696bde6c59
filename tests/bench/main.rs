//! Measures what sizegate costs, beside other proxies.
//!
//! `sizegate-bench [TEXT]` prints the table of tests/bench/README.md, or the rows that contain the text.
//! `EARLIER` names another build of sizegate, to which each row is compared too.
//! `sizegate-bench flood` prints the table for a flood of oversized messages. `ROUNDS` sets the number of rounds.
//! `sizegate-bench brokers` compares real brokers with and without sizegate.
//! `sizegate-bench everyday [TEXT]` measures paced messages of 3 to 300 kB in front of real brokers.
//! `sizegate-bench telemetry [TEXT]` measures the CPU and the memory for 5,000 devices.
//! `sizegate-bench links [TEXT]` measures uploads over a link of 20 Mbit/s.
//! `sizegate-bench storm [TEXT]` prints the table for storms of TLS handshakes.
//! `sizegate-bench instructions [TEXT|--renew|--peers]` counts the instructions of the whole program.
//! `sizegate-bench issuing` measures what issued certificates add to a connection.
//! `sizegate-bench rate` measures a rate that ten connections share.
//! `sizegate-bench start` measures the start of the program.

#![allow(
    clippy::indexing_slicing,
    clippy::print_stderr,
    clippy::print_stdout,
    clippy::unwrap_used,
    reason = "a measurement must fail on unexpected results, and prints its figures"
)]

mod brokers;
mod ceilings;
mod cost;
mod deliver;
mod everyday;
mod flood;
mod floor;
mod issuing;
mod load;
mod network;
mod overhead;
mod process;
mod proxies;
mod rate;
mod sink;
mod start;
mod storm;
mod table;
mod tls;
mod traffic;
mod turns;
mod usage;

fn main() {
    let words: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    match words[..] {
        ["start"] => start::measure(),
        ["issuing"] => issuing::print(),
        ["storm"] => storm::print(""),
        ["storm", text] => storm::print(text),
        ["everyday"] => everyday::print(""),
        ["everyday", text] => everyday::print(text),
        ["links"] => everyday::links::print(""),
        ["links", text] => everyday::links::print(text),
        ["telemetry"] => everyday::telemetry::print(""),
        ["telemetry", text] => everyday::telemetry::print(text),
        ["brokers"] => overhead::print(),
        ["instructions"] => process::CEILINGS.compare(&process::counts("")),
        ["instructions", "--renew"] => process::CEILINGS.renew(&process::counts("")),
        ["instructions", "--peers"] => process::print_beside_peers(),
        ["instructions", text] => process::CEILINGS.compare(&process::counts(text)),
        ["flood"] => flood::print(),
        ["rate"] => rate::measure(),
        ["discard", address] => floor::discard(address),
        ["relay", address, broker] => floor::relay(address, broker.parse().unwrap()),
        [] => table::print(""),
        [text] => table::print(text),
        _ => panic!(
            "expected a text, `brokers`, `everyday`, `links`, `telemetry`, `storm`, `instructions`, `flood`, `rate`, `issuing` or `start`"
        ),
    }
}
