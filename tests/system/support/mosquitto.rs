//! mosquitto as a broker.

use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use tempfile::TempDir;

use super::{free_port, installed, wait_for};

/// A running mosquitto. Dropping it kills the process.
#[derive(Debug)]
pub struct Mosquitto {
    program: PathBuf,
    child: Child,
    /// The address on which it listens.
    pub address: SocketAddr,
    folder: TempDir,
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
        Self::launch(program, port, &lines)
    }

    /// Starts it with only this configuration, and waits until it accepts clients on this port.
    pub fn start_exactly(port: u16, lines: &str) -> Self {
        Self::launch(Self::program(), port, lines)
    }

    fn launch(program: PathBuf, port: u16, lines: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("mosquitto.conf"), lines).unwrap();
        let mut broker = Self {
            child: Self::spawn(&program, &folder),
            program,
            address: SocketAddr::from((Ipv4Addr::LOCALHOST, port)),
            folder,
        };
        broker.wait_until_it_accepts();
        broker
    }

    /// Kills it.
    pub fn kill(&mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }

    /// Starts it again on the same port.
    pub fn start_again(&mut self) {
        self.child = Self::spawn(&self.program, &self.folder);
        self.wait_until_it_accepts();
    }

    fn spawn(program: &Path, folder: &TempDir) -> Child {
        Command::new(program)
            .arg("-c")
            .arg(folder.path().join("mosquitto.conf"))
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap()
    }

    fn wait_until_it_accepts(&mut self) {
        wait_for("mosquitto accepts connections", || {
            let status = self.child.try_wait().unwrap();
            assert_eq!(status, None, "mosquitto ended at its start");
            TcpStream::connect(self.address).ok()
        });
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

impl Drop for Mosquitto {
    fn drop(&mut self) {
        // An error means that the process has already ended.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
