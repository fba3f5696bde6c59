//! The program as a process: its addresses, log, metrics, memory and exit.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Arc, Condvar, Mutex, MutexGuard};
use std::time::Instant;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use super::{DEADLINE, wait_for};

/// A running sizegate. Dropping it kills the process, and fails the test if it panicked.
#[derive(Debug)]
pub struct Sidecar {
    child: Child,
    log: Arc<Log>,
    /// The addresses of the listeners.
    pub listeners: Vec<SocketAddr>,
    admin: Option<SocketAddr>,
    /// Whether the test expects a panic.
    pub may_panic: bool,
}

impl Sidecar {
    /// Starts it in front of this broker, on free ports and with these flags.
    pub fn start(upstream: SocketAddr, flags: &[&str]) -> Self {
        let upstream = upstream.to_string();
        // Listeners that differ in their client certificates share an upstream only if it is repeated.
        let has_own = flags
            .iter()
            .any(|it| it.starts_with("--upstream=") || *it == "--upstream");
        let listeners = flags.iter().filter(|it| **it == "--listen").count();
        let is_repeated = flags.contains(&"--tls-client-ca") && !has_own;
        let upstreams =
            ["--upstream", &upstream].repeat(if is_repeated { listeners.max(1) } else { 1 });
        Self::start_by(program(), &[&upstreams, flags].concat())
    }

    /// Starts it with a command that runs the program.
    pub fn start_by(mut command: Command, flags: &[&str]) -> Self {
        let mut arguments = Vec::new();
        let listen = match flags.contains(&"--tls-cert") {
            true => "tls://127.0.0.1:0",
            false => "127.0.0.1:0",
        };
        for default in [
            ["--listen", listen],
            ["--admin", "127.0.0.1:0"],
            ["--log-format", "json"],
        ] {
            if !flags.contains(&default[0]) {
                arguments.extend(default);
            }
        }
        arguments.extend(flags);
        let mut child = command
            .args(&arguments)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()
            .expect("sizegate starts");
        let log = Arc::new(Log::default());
        let stderr = child.stderr.take().unwrap();
        let writer = Arc::clone(&log);
        std::thread::spawn(move || writer.collect(BufReader::new(stderr)));
        let mut sidecar = Self {
            child,
            log,
            listeners: Vec::new(),
            admin: None,
            may_panic: false,
        };
        let line = sidecar.log_line(|line| field(line, "message") == "listening");
        let listen = field(&line, "listen");
        let listeners = listen.split(',').map(|address| address.parse().unwrap());
        sidecar.listeners = listeners.collect();
        sidecar.admin = field(&line, "admin").parse().ok();
        sidecar
    }

    /// The address of the first listener.
    pub fn listen(&self) -> SocketAddr {
        self.listeners[0]
    }

    /// The id of its process.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// The address of the admin port.
    pub fn admin(&self) -> SocketAddr {
        self.admin.expect("an admin port")
    }

    /// Waits for a matching log line, including earlier ones.
    pub fn log_line(&self, matches: impl Fn(&Value) -> bool) -> Value {
        let state = self.log.wait(|state| !state.lines.iter().any(&matches));
        let line = state.lines.iter().find(|line| matches(line)).cloned();
        let lines = state.lines.clone();
        // Dropping the sidecar locks the log again.
        drop(state);
        line.unwrap_or_else(|| panic!("no such line in the log: {lines:#?}"))
    }

    /// Waits for the `count`th log line with this message.
    pub fn nth_line(&self, message: &str, count: usize) -> Value {
        wait_for(&format!("{count} lines {message}"), || {
            let lines = self.log_lines().into_iter();
            let mut lines = lines.filter(|line| field(line, "message") == message);
            lines.nth(count - 1)
        })
    }

    /// All log lines until now.
    pub fn log_lines(&self) -> Vec<Value> {
        self.log.state.lock().unwrap().lines.clone()
    }

    /// Waits until the program has closed its log, and returns all lines.
    pub fn log_to_its_end(&self) -> Vec<Value> {
        self.log.wait(|_| true).lines.clone()
    }

    /// The status and the body of the admin port's answer to GET.
    pub fn get(&self, path: &str) -> (u16, String) {
        let mut stream = TcpStream::connect_timeout(&self.admin(), DEADLINE).unwrap();
        stream.set_read_timeout(Some(DEADLINE)).unwrap();
        write!(stream, "GET {path} HTTP/1.0\r\n\r\n").unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).unwrap();
        let (head, body) = answer.split_once("\r\n\r\n").expect("an HTTP answer");
        let status = head.split(' ').nth(1).unwrap().parse().unwrap();
        (status, body.to_owned())
    }

    /// The current metrics.
    pub fn metrics(&self) -> Metrics {
        Metrics::parse(&self.get("/metrics").1)
    }

    /// Waits until the series with this name and these labels add up to a value.
    pub fn metric_becomes(&self, name: &str, labels: &[(&str, &str)], value: f64) {
        let start = Instant::now();
        loop {
            let last = self.metrics().sum(name, labels);
            if last == Some(value) {
                return;
            }
            let late = start.elapsed() > DEADLINE;
            assert!(
                !late,
                "{name}{labels:?} is {last:?}, not {value}\n{}",
                self.sockets()
            );
            // Leaves the processor to the other processes.
            std::thread::park_timeout(std::time::Duration::from_millis(2));
        }
    }

    /// Waits until no connection is left and at most this number of descriptors is open.
    pub fn expect_nothing_left(&mut self, descriptors: usize) {
        self.metric_becomes("sizegate_connections_active", &[], 0.0);
        self.metric_becomes("sizegate_presettled_unsettled", &[], 0.0);
        wait_for("as few descriptors as before", || {
            (self.descriptors() <= descriptors).then_some(())
        });
        assert_eq!(self.child.try_wait().unwrap(), None, "it has ended");
    }

    /// The resident memory in KiB.
    pub fn rss_kib(&self) -> u64 {
        self.status("VmRSS:")
    }

    /// The maximum of the resident memory in KiB.
    pub fn peak_rss_kib(&self) -> u64 {
        self.status("VmHWM:")
    }

    /// Lets its address space grow by at most so many bytes, or by any number.
    #[cfg(target_os = "linux")]
    pub fn limit_address_space(&self, growth: Option<u64>) {
        use rustix::process::{Resource, Rlimit, prlimit};
        let limit = Rlimit {
            current: growth.map(|bytes| (self.status("VmSize:") << 10) + bytes),
            maximum: None,
        };
        prlimit(Some(Pid::from_child(&self.child)), Resource::As, limit).unwrap();
    }

    /// Whether the kernel may give it transparent huge pages.
    pub fn may_get_huge_pages(&self) -> bool {
        self.status("THP_enabled:") != 0
    }

    /// The number of open files and sockets.
    pub fn descriptors(&self) -> usize {
        let folder = format!("/proc/{}/fd", self.child.id());
        std::fs::read_dir(folder).unwrap().count()
    }

    /// The used processor time in hundredths of a second.
    pub fn processor_ticks(&self) -> u64 {
        let path = format!("/proc/{}/stat", self.child.id());
        let stat = std::fs::read_to_string(path).unwrap();
        // Fields 14 and 15 of proc(5). The second field, in brackets, may contain spaces.
        let (_, fields) = stat.rsplit_once(") ").unwrap();
        let times = fields.split(' ').skip(11).take(2);
        times.map(|ticks| ticks.parse::<u64>().unwrap()).sum()
    }

    /// Sends a signal, such as `TERM`.
    pub fn signal(&self, name: &str) {
        let signal = match name {
            "HUP" => Signal::HUP,
            "INT" => Signal::INT,
            "TERM" => Signal::TERM,
            "KILL" => Signal::KILL,
            "STOP" => Signal::STOP,
            "CONT" => Signal::CONT,
            _ => panic!("unknown signal {name}"),
        };
        kill_process(Pid::from_child(&self.child), signal).unwrap();
    }

    /// Waits for the exit of the process.
    pub fn wait(&mut self) -> ExitStatus {
        let child = &mut self.child;
        wait_for("the end of sizegate", || child.try_wait().unwrap())
    }

    /// Both ends of the clients' connections, on Linux. Their queues show whether a stall is in sizegate or in the kernel.
    fn sockets(&self) -> String {
        let table = std::fs::read_to_string(format!("/proc/{}/net/tcp", self.child.id()));
        let table = table.unwrap_or_default();
        let ports = self.listeners.iter().map(SocketAddr::port);
        let ports = Vec::from_iter(ports.map(|port| format!(":{port:04X} ")));
        let is_shown =
            |row: &&str| row.contains("rx_queue") || ports.iter().any(|it| row.contains(it));
        Vec::from_iter(table.lines().filter(is_shown).take(20)).join("\n")
    }

    fn status(&self, key: &str) -> u64 {
        let path = format!("/proc/{}/status", self.child.id());
        let status = std::fs::read_to_string(path).unwrap();
        let line = status.lines().find(|line| line.starts_with(key)).unwrap();
        line.split_whitespace().nth(1).unwrap().parse().unwrap()
    }
}

impl Drop for Sidecar {
    fn drop(&mut self) {
        // A killed process writes no coverage. The second signal ends its drain.
        if std::env::var_os("LLVM_PROFILE_FILE").is_some()
            && matches!(self.child.try_wait(), Ok(None))
        {
            for name in ["CONT", "TERM", "INT"] {
                self.signal(name);
            }
            let _ = self.child.wait();
        }
        // An error means that the process has already ended.
        let _ = self.child.kill();
        let _ = self.child.wait();
        let lines = self.log_to_its_end();
        if std::thread::panicking() {
            // CI shows only the first lines of a failure.
            eprintln!("the log of sizegate:");
            lines.iter().for_each(|line| eprintln!("{line}"));
        } else if !self.may_panic {
            let panicked = |line: &Value| line.to_string().contains("panicked");
            assert!(!lines.iter().any(panicked), "{lines:#?}");
        }
    }
}

/// The program under test. `SIZEGATE_TEST_PROGRAM` names another build than that of cargo.
pub fn program() -> Command {
    let names = ["SIZEGATE_TEST_PROGRAM", "CARGO_BIN_EXE_sizegate"];
    let path = names.iter().find_map(std::env::var_os);
    Command::new(path.expect("run this test through cargo"))
}

/// A field of a log line as text; empty if there is none.
pub fn field(line: &Value, name: &str) -> String {
    match line.get(name) {
        Some(Value::String(text)) => text.clone(),
        Some(other) => other.to_string(),
        None => String::new(),
    }
}

/// The series of `/metrics`: name, labels and value.
#[derive(Clone, Debug)]
pub struct Metrics(Vec<(String, BTreeMap<String, String>, f64)>);

impl Metrics {
    /// Reads the Prometheus text format.
    pub fn parse(text: &str) -> Self {
        let lines = text.lines().filter(|line| !line.starts_with('#'));
        let series = lines.map(|line| {
            let (series, value) = line.rsplit_once(' ').expect("a series and its value");
            let (name, labels) = series.split_once('{').unwrap_or((series, ""));
            let labels = labels.trim_end_matches('}').split(',');
            let labels = labels.filter_map(|label| label.split_once('='));
            let labels = labels.map(|(key, it)| (key.to_owned(), it.trim_matches('"').to_owned()));
            (name.to_owned(), labels.collect(), value.parse().unwrap())
        });
        Self(series.collect())
    }

    /// The sum of all series with this name and these labels; `None` if there is none.
    pub fn sum(&self, name: &str, labels: &[(&str, &str)]) -> Option<f64> {
        let matching = self.0.iter().filter(|(its_name, its_labels, _)| {
            let has =
                |(key, value): &(&str, &str)| its_labels.get(*key).is_some_and(|it| it == value);
            its_name == name && labels.iter().all(has)
        });
        let values: Vec<f64> = matching.map(|(_, _, value)| *value).collect();
        (!values.is_empty()).then(|| values.iter().sum())
    }

    /// The sum of all series with this name and these labels, which must exist.
    pub fn value(&self, name: &str, labels: &[(&str, &str)]) -> f64 {
        let sum = self.sum(name, labels);
        sum.unwrap_or_else(|| panic!("no metric {name}{labels:?}"))
    }
}

/// The lines of standard error.
#[derive(Debug, Default)]
struct Log {
    state: Mutex<LogState>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct LogState {
    lines: Vec<Value>,
    has_ended: bool,
}

impl Log {
    fn collect(&self, from: impl BufRead) {
        for line in from.lines().map_while(Result::ok) {
            // A parser would hide a double key. Such a line stays a text, so that the test misses it.
            let is_unique = |key: &String| line.matches(&format!("\"{key}\":")).count() == 1;
            let parsed = serde_json::from_str(&line).ok();
            let fields = parsed.filter(|it: &serde_json::Map<_, _>| it.keys().all(is_unique));
            let line = fields.map_or(Value::String(line), Value::Object);
            self.state.lock().unwrap().lines.push(line);
            self.changed.notify_all();
        }
        self.state.lock().unwrap().has_ended = true;
        self.changed.notify_all();
    }

    /// Waits while this holds and the log has not ended.
    fn wait(&self, holds: impl Fn(&LogState) -> bool) -> MutexGuard<'_, LogState> {
        let waits = |state: &mut LogState| !state.has_ended && holds(state);
        let state = self.state.lock().unwrap();
        let (state, _) = self
            .changed
            .wait_timeout_while(state, DEADLINE, waits)
            .unwrap();
        state
    }
}
