//! The client libraries of the yardstick. `tests/clients/drivers/driver.py` describes their commands.

use std::io::Write;
use std::net::SocketAddr;
use std::process::{ChildStdin, Command};

use serde_json::{Value, json};

use super::program::interpreted;
use super::{JAVA, Running};

/// A running library.
#[derive(Debug)]
pub struct Driver {
    process: Running,
    commands: ChildStdin,
    is_cut: bool,
}

impl Driver {
    /// Starts a library of `tests/clients/java`.
    pub fn java(library: &str) -> Self {
        Self::start(Command::new(JAVA), &["Driver", library])
    }

    /// Starts a library of `tests/clients/go`.
    pub fn go(library: &str) -> Self {
        Self::start(Command::new(GO), &[library])
    }

    /// Starts a library of `tests/clients/drivers`, with options for its connections.
    pub fn interpreted(library: &str, options: &Value) -> Self {
        let is_node = ["mqttjs", "amqplib", "rhea"].contains(&library);
        let program = if is_node { "driver.js" } else { "driver.py" };
        let command = interpreted(&format!("drivers/{program}"));
        Self::start(command, &[library, &options.to_string()])
    }

    fn start(mut command: Command, arguments: &[&str]) -> Self {
        command.args(arguments);
        let (process, commands) = Running::with_input(command);
        Self {
            process,
            commands,
            is_cut: false,
        }
    }

    /// Connects, so that each message gets a confirm, an acknowledgement or an outcome.
    #[track_caller]
    pub fn connect(&mut self, to: SocketAddr) {
        self.ok(json!(["connect", "127.0.0.1", to.port(), null, true]));
    }

    /// Runs a command. Returns its value, and the errors that the application has seen.
    #[track_caller]
    #[expect(clippy::needless_pass_by_value, reason = "commands are literals")]
    pub fn call(&mut self, command: Value) -> (Value, String) {
        // driver.js needs each command in one write.
        let line = format!("{command}\n");
        self.commands.write_all(line.as_bytes()).unwrap();
        let mut answer: Value = serde_json::from_str(&self.process.line_with("}")).unwrap();
        self.is_cut = answer["cut"] == true;
        let errors = answer["errors"].as_array().unwrap().iter();
        let errors = errors.map(|error| error.as_str().unwrap()).collect();
        (answer["value"].take(), errors)
    }

    /// Whether the connection, channel, session or link was closed after the last command.
    pub fn is_cut(&self) -> bool {
        self.is_cut
    }

    /// Runs a command that causes no error, and returns its value.
    #[track_caller]
    pub fn ok(&mut self, command: Value) -> Value {
        let (value, errors) = self.call(command);
        assert_eq!(errors, "");
        value
    }

    /// Runs a command that causes an error with this text.
    #[track_caller]
    pub fn fails(&mut self, command: Value, text: &str) {
        let (_, errors) = self.call(command);
        assert!(errors.contains(text), "{errors:?} lacks {text:?}");
    }

    /// The labels of the next messages, such as `small` for a body that begins with `<small>`.
    #[track_caller]
    pub fn receive(&mut self, count: usize) -> Vec<String> {
        let (starts, _) = self.call(json!(["receive", count, 15]));
        let starts = starts.as_array().unwrap().iter();
        let label = |start: &Value| {
            start
                .as_str()
                .unwrap()
                .split(['<', '>'])
                .nth(1)
                .unwrap()
                .into()
        };
        starts.map(label).collect()
    }
}

const GO: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/target/test-go/driver");
