//! Plays large fleets against a real memory limit: `fleet SIZEGATE SCENE...`, as root on Linux with cgroup v2.
//!
//! `tests/fleet` runs this in an emulated machine. A scene reads `NAME:MEBIBYTES[:COUNT][:tls]`. This program is both
//! the devices and their broker. It prints one line for each scene. It fails if sizegate is killed, or if a message to a
//! reading peer is lost. The scene `crowd` has further conditions, and prints a line for each of its steps.

#![allow(
    clippy::indexing_slicing,
    clippy::print_stdout,
    clippy::unwrap_used,
    reason = "a measurement must fail on unexpected results"
)]

mod crowd;
mod memory;
mod site;

use std::process::ExitCode;
use std::time::Instant;

use crate::site::{Sender, Site};

fn main() -> ExitCode {
    let mut words = std::env::args().skip(1);
    let program = words.next().expect("the program");
    let mut code = ExitCode::SUCCESS;
    for scene in words {
        let parts: Vec<&str> = scene.split(':').collect();
        let chosen_count = parts.get(2).and_then(|it| it.parse().ok());
        let count = chosen_count.unwrap_or(usize::MAX);
        let (flags, limits) = match parts[0] {
            "crowd" => (crowd::FLAGS, crowd::LIMITS),
            _ => (&[][..], ""),
        };
        let mut site = Site::start(
            &program,
            parts[1].parse().unwrap(),
            parts.contains(&"tls"),
            flags,
            limits,
        );
        let began = Instant::now();
        let result = match parts[0] {
            "idle" => site.idle(count),
            "late" => site.late_readers(chosen_count),
            "fast" => site.formerly_fast(count),
            "widened" => site.widened(Sender::Broker, chosen_count),
            "widened-burst" => site.widened(Sender::Device, chosen_count),
            "upload" => site.uploads(count),
            "storm" => site.storm(count),
            "burst" => site.burst(chosen_count),
            "paced" => site.paced(count),
            "resize" => site.resize(),
            "crowd" => crowd::play(&mut site, count),
            other => panic!("no scene is named {other}"),
        };
        let exit = site.sizegate.try_wait().unwrap();
        let is_killed = exit.is_some_and(|status| !status.success());
        let peak = site.number("memory.peak") >> 20;
        let state = if is_killed { "KILLED" } else { "ends well" };
        println!(
            "{scene}: {result}; peak {peak} MiB; {state} after {} s",
            began.elapsed().as_secs()
        );
        if is_killed || site.has_failed {
            code = ExitCode::FAILURE;
        }
    }
    code
}
