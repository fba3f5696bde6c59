//! Starts real brokers for the system tests and the benchmarks. `tests/run tools` installs them.
//!
//! Each broker has a temporary folder, and ends when its value is dropped. The usual constructors choose
//! settings that suit tests. A benchmark passes its whole configuration instead.

mod mosquitto;
mod others;
mod rabbitmq;

use std::net::{SocketAddr, TcpStream};
use std::process::{Child, Command, Stdio};

pub use self::mosquitto::Mosquitto;
pub use self::others::OtherBroker;
pub use self::rabbitmq::{RabbitMq, Release};
use crate::wait_for;

/// The process of a broker. Dropping it kills the process.
#[derive(Debug)]
struct Process(Child);

impl Process {
    /// Runs the command, and waits until the broker accepts clients on this address.
    fn start(command: &mut Command, address: SocketAddr) -> Self {
        let name = format!("{command:?}");
        let child = command.stdin(Stdio::null()).stdout(Stdio::null()).spawn();
        let child = child
            .unwrap_or_else(|error| panic!("{name}: {error}; tests/run installs all programs"));
        let mut process = Self(child);

        wait_for(&format!("{name} accepts connections"), || {
            let status = process.0.try_wait().unwrap();
            assert_eq!(status, None, "{name} ended at its start");
            TcpStream::connect(address).ok()
        });
        process
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // An error means that the process has already ended.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
