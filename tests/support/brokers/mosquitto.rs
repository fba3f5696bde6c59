//! mosquitto as a broker.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::process::{Command, Stdio};

use tempfile::TempDir;

use super::Process;
use crate::{free_port, installed};

/// A running mosquitto. Dropping it kills the process.
#[derive(Debug)]
pub struct Mosquitto {
    command: Command,
    process: Process,
    /// The address on which it listens.
    pub address: SocketAddr,
    _folder: TempDir,
}

impl Mosquitto {
    /// Starts it on a free port, with these lines of configuration, and waits until it accepts clients.
    pub fn start(configuration: &str) -> Self {
        Self::on_a_free_port(Self::program(), configuration)
    }

    /// Like [`Mosquitto::start`], but with version 2.1 or later.
    pub fn start_newer(configuration: &str) -> Self {
        let program = installed("SIZEGATE_TEST_MOSQUITTO", "target/test-mosquitto/mosquitto");
        Self::on_a_free_port(program.into(), configuration)
    }

    fn on_a_free_port(program: PathBuf, configuration: &str) -> Self {
        let port = free_port();
        let lines = format!(
            "listener {port} 127.0.0.1\nallow_anonymous true\nmax_queued_messages 0\n\
             queue_qos0_messages true\nlog_dest stderr\n{configuration}\n"
        );
        Self::start_by(quiet(program), port, &lines)
    }

    /// Starts it with only this configuration, and waits until it accepts clients on this port.
    pub fn start_exactly(port: u16, lines: &str) -> Self {
        Self::start_by(quiet(Self::program()), port, lines)
    }

    /// Like [`Mosquitto::start_exactly`], but the command chooses the program and its environment.
    pub fn start_by(mut command: Command, port: u16, lines: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("mosquitto.conf");
        std::fs::write(&file, lines).unwrap();
        command.arg("-c").arg(file);

        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        Self {
            process: Process::start(&mut command, address),
            command,
            address,
            _folder: folder,
        }
    }

    /// Kills it.
    pub fn kill(&mut self) {
        self.process.0.kill().unwrap();
        self.process.0.wait().unwrap();
    }

    /// Starts it again on the same port.
    pub fn start_again(&mut self) {
        self.process = Process::start(&mut self.command, self.address);
    }

    /// The id of its process.
    pub fn pid(&self) -> u32 {
        self.process.0.id()
    }

    /// The path of the program.
    pub fn program() -> PathBuf {
        let path = std::env::var_os("PATH").unwrap_or_default();
        std::env::split_paths(&path)
            .chain([PathBuf::from("/usr/sbin"), PathBuf::from("/usr/local/sbin")])
            .map(|folder| folder.join("mosquitto"))
            .find(|program| program.is_file())
            .expect("mosquitto is not installed: run tests/run")
    }
}

/// The command for a mosquitto whose log is discarded.
fn quiet(program: PathBuf) -> Command {
    let mut command = Command::new(program);
    command.stderr(Stdio::null());
    command
}
