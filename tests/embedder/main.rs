//! What a program that embeds sizegate may build by hand, and change before the start.
//!
//! These tests have a process to themselves, because a running sidecar takes over its signals.

#![allow(
    clippy::indexing_slicing,
    clippy::unwrap_used,
    reason = "a test must fail on unexpected results"
)]

mod command_line;
mod config;
mod listeners;
mod relay;
mod reload;

use std::net::SocketAddr;

use sizegate::cli::{self, CommandLine};
use sizegate::config::Config;
use sizegate::run::Sidecar;
use support::Peer;
use support::mqtt::{Connect, Version};

fn parse(flags: &str) -> CommandLine {
    let words = ["sizegate", "--admin=off"]
        .into_iter()
        .chain(flags.split_whitespace());
    cli::parse(words.map(Into::into)).unwrap()
}

fn configure(flags: &str) -> Config {
    Config::new(&parse(flags)).unwrap()
}

/// Serves clients until the process ends. Returns the addresses of the listeners.
fn run(config: Config) -> Vec<SocketAddr> {
    let sidecar = Sidecar::start(config).unwrap();
    let listen = sidecar.listen.clone();
    std::thread::spawn(move || sidecar.run());
    listen
}

fn login() -> Vec<u8> {
    Connect::new(Version::V5, "c").encode()
}

fn client(address: SocketAddr, first_bytes: impl AsRef<[u8]>) -> Peer {
    let mut client = Peer::connect(address);
    client.send(first_bytes);
    client
}

/// How the first record of a TLS client begins.
const TLS_HANDSHAKE: [u8; 2] = [0x16, 3];
