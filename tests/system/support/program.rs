//! Client libraries and command line tools as processes.

use std::io::{BufRead, BufReader, Read};
use std::path::Path;
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};

use super::{DEADLINE, installed, wait_for};

/// A running program whose standard output is read line by line.
#[derive(Debug)]
pub struct Running {
    child: Child,
    lines: Receiver<String>,
    errors: Receiver<String>,
    name: String,
}

/// The result of a program.
#[derive(Clone, Debug)]
pub struct Output {
    /// The exit code.
    pub code: Option<i32>,
    /// The lines of its standard output that the test had not read.
    pub lines: Vec<String>,
    /// Its standard error.
    pub errors: String,
}

impl Running {
    /// Starts a program with these arguments.
    pub fn start(program: &str, arguments: &[&str]) -> Self {
        let mut command = stock_client(program);
        command.args(arguments);
        Self::start_by(command)
    }

    /// Starts a program of `tests/clients/scripts` with these arguments.
    pub fn client(script: &str, arguments: &[&str]) -> Self {
        let mut command = interpreted(&format!("scripts/{script}"));
        command.args(arguments);
        Self::start_by(command)
    }

    /// Starts a command.
    pub fn start_by(command: Command) -> Self {
        Self::spawn(command, Stdio::null())
    }

    /// Starts a command that reads its standard input.
    pub fn with_input(command: Command) -> (Self, ChildStdin) {
        let mut running = Self::spawn(command, Stdio::piped());
        let input = running.child.stdin.take().unwrap();
        (running, input)
    }

    fn spawn(mut command: Command, input: Stdio) -> Self {
        let name = format!("{command:?}");
        let mut child = command
            .stdin(input)
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap_or_else(|error| panic!("{name}: {error}; tests/run installs all programs"));
        let (sender, lines) = channel();
        let stdout = BufReader::new(child.stdout.take().unwrap());
        std::thread::spawn(move || {
            let mut lines = stdout.lines().map_while(Result::ok);
            lines.all(|line| sender.send(line).is_ok())
        });
        let (sender, errors) = channel();
        let mut stderr = child.stderr.take().unwrap();
        std::thread::spawn(move || {
            let mut bytes = Vec::new();
            let _ = stderr.read_to_end(&mut bytes);
            sender.send(String::from_utf8_lossy(&bytes).into_owned())
        });
        Self {
            child,
            lines,
            errors,
            name,
        }
    }

    /// Waits for the next line; none if the program ends or prints nothing in time.
    pub fn next_line(&mut self) -> Option<String> {
        self.lines.recv_timeout(DEADLINE).ok()
    }

    /// Waits for the next line that ends with this text.
    pub fn line_with(&mut self, end: &str) -> String {
        while let Some(line) = self.next_line() {
            if line.ends_with(end) {
                return line;
            }
        }
        let _ = self.child.kill();
        let errors = self.errors.recv_timeout(DEADLINE).unwrap_or_default();
        panic!("{} did not print {end:?}: {errors}", self.name)
    }

    /// Waits until the program has succeeded, and returns the JSON that it printed.
    pub fn json(self) -> serde_json::Value {
        let name = self.name.clone();
        let output = self.finish();
        assert_eq!(output.code, Some(0), "{name}: {output:?}");
        serde_json::from_str(&output.lines.join("\n")).unwrap()
    }

    /// Waits for the end of the program.
    pub fn finish(mut self) -> Output {
        let child = &mut self.child;
        let status = wait_for(&self.name, || child.try_wait().unwrap());
        Output {
            code: status.code(),
            lines: self.lines.iter().collect(),
            errors: self.errors.recv_timeout(DEADLINE).unwrap(),
        }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        // An error means that the program has already ended.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// The command for a client whose OpenSSL has its built-in defaults.
///
/// A host's `openssl.cnf` may put P-384 first, which hides the further round trip that most real clients get.
pub fn stock_client(program: &str) -> Command {
    let mut command = Command::new(program);
    command.env("OPENSSL_CONF", "/dev/null");
    command
}

/// The command that runs a Python or Node.js program of `tests/clients`.
pub fn interpreted(program: &str) -> Command {
    let mut command;
    if program.ends_with(".py") {
        command = stock_client(&python());
        command.env("PYTHONDONTWRITEBYTECODE", "1");
    } else {
        let modules = installed("SIZEGATE_TEST_NODE", "target/test-node/node_modules");
        command = stock_client("node");
        command.env("NODE_PATH", modules);
    }
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/clients");
    command.arg(folder.join(program));
    command
}

/// The Python interpreter with the client libraries.
pub fn python() -> String {
    installed("SIZEGATE_TEST_PYTHON", "target/test-venv/bin/python")
}
