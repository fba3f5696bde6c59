//! Standard error that nobody reads.

use std::io::{BufRead, BufReader, Lines, PipeReader, Read, Write, pipe};
use std::net::SocketAddr;
use std::process::Child;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use crate::support::mqtt::{Connect, Version, sized_publish};
use crate::support::{FakeBroker, Metrics, Peer, field, pass, program, wait_for};

/// A sizegate whose output is read only on request.
struct Unread {
    child: Child,
    log: Lines<BufReader<PipeReader>>,
    admin: SocketAddr,
}

impl Unread {
    /// Starts it, and serves clients that each cause 50 refusal lines of more than 1 KiB.
    fn after_clients(clients: usize) -> Self {
        let broker = FakeBroker::start();
        let (reader, writer) = pipe().unwrap();
        let child = program()
            .args(["--listen=127.0.0.1:0", "--admin=127.0.0.1:0"])
            .args([
                "--max-message-size=300",
                "--no-advertise",
                "--log-format=json",
            ])
            .args([
                "--drain-timeout=0s",
                &format!("--upstream={}", broker.address),
            ])
            .stdout(writer.try_clone().unwrap())
            .stderr(writer)
            .spawn()
            .unwrap();
        let log = BufReader::new(reader).lines();
        let mut sidecar = Self {
            child,
            log,
            admin: broker.address,
        };
        let listening = sidecar.lines("listening").next().unwrap();
        sidecar.admin = field(&listening, "admin").parse().unwrap();
        for number in 0..clients {
            let name = format!("{number:0250}");
            let mut connect = Connect::new(Version::V5, &name);
            connect.user = Some(&name);
            connect.password = Some("unused");
            let mut client = Peer::connect(field(&listening, "listen").parse().unwrap());
            client.send(connect.encode());
            let mut broker = broker.accept();
            broker.expect(connect.encode(), "CONNECT");
            pass(&mut broker, &mut client, Version::V5.connack(), "CONNACK");
            for topic in 0..50 {
                client.send(sized_publish(Version::V5, 1, &format!("{topic:0250}"), 400));
                assert_eq!(client.read_packet()[4], 0x97);
            }
        }
        sidecar
    }

    /// Reads the log, and returns the lines with this message.
    fn lines(&mut self, message: &str) -> impl Iterator<Item = Value> {
        let lines = self
            .log
            .by_ref()
            .map(|line| serde_json::from_str(&line.unwrap()).unwrap());
        lines.filter(move |line| field(line, "message") == message)
    }

    fn metric(&self, name: &str) -> f64 {
        let admin = Peer::connect(self.admin);
        write!(admin.socket(), "GET /metrics HTTP/1.0\r\n\r\n").unwrap();
        let mut answer = String::new();
        admin.socket().read_to_string(&mut answer).unwrap();
        Metrics::parse(answer.split_once("\r\n\r\n").unwrap().1).value(name, &[])
    }

    fn terminate(&self) {
        kill_process(Pid::from_child(&self.child), Signal::TERM).unwrap();
    }
}

impl Drop for Unread {
    fn drop(&mut self) {
        // An error means that the process has already ended.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

#[test]
fn a_full_log_stops_no_traffic_and_reports_its_dropped_lines() {
    let mut sidecar = Unread::after_clients(60);
    assert!(sidecar.metric(DROPPED) > 0.0);
    let line = sidecar.lines("log lines dropped").next().unwrap();
    assert_eq!(line["lines"].as_f64(), Some(sidecar.metric(DROPPED)));
}

#[test]
fn an_unread_log_does_not_prevent_the_exit() {
    let mut sidecar = Unread::after_clients(4);
    sidecar.terminate();
    assert!(wait_for("the exit", || sidecar.child.try_wait().unwrap()).success());
}

#[test]
fn queued_lines_are_written_before_the_exit() {
    let mut sidecar = Unread::after_clients(10);
    sidecar.terminate();
    assert_eq!(sidecar.lines("message refused").count(), 500);
}

const DROPPED: &str = "sizegate_log_lines_dropped_total";
