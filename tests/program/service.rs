//! What systemd learns from the program: its readiness, and the level of each line.

use std::fs::File;
use std::io::{BufRead, BufReader, ErrorKind};
use std::os::fd::OwnedFd;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::{SocketAddr, UnixDatagram, UnixStream};

use crate::support::{DEADLINE, FakeBroker, Sidecar, program};

const NO_BROKER: &str = "--upstream=127.0.0.1:1";

#[test]
fn readiness_needs_open_ports_but_no_broker() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("notify").display().to_string();
    for (name, address) in [
        (path.clone(), SocketAddr::from_pathname(&path)),
        (format!("@{path}"), SocketAddr::from_abstract_name(&path)),
    ] {
        let manager = UnixDatagram::bind_addr(&address.unwrap()).unwrap();
        manager.set_read_timeout(Some(DEADLINE)).unwrap();
        let service = || {
            let mut command = program();
            command.env("NOTIFY_SOCKET", &name);
            command
        };
        let _sidecar = Sidecar::start_by(service(), &[NO_BROKER]);
        let mut message = [0; 64];
        let len = manager.recv(&mut message).unwrap();
        assert_eq!(&message[..len], b"READY=1\n");

        manager.set_nonblocking(true).unwrap();
        let other = FakeBroker::start();
        for (flag, code) in [(&*format!("--admin={}", other.address), 1), ("--check", 0)] {
            let output = service()
                .args([NO_BROKER, "--listen=127.0.0.1:0", flag])
                .output();
            assert_eq!(output.unwrap().status.code(), Some(code));
            assert_eq!(
                manager.recv(&mut message).unwrap_err().kind(),
                ErrorKind::WouldBlock
            );
        }
    }
}

#[test]
fn a_missing_service_manager_stops_nothing() {
    let mut command = program();
    command.env("NOTIFY_SOCKET", tempfile::tempdir().unwrap().path());
    let sidecar = Sidecar::start_by(command, &[NO_BROKER]);
    sidecar.nth_line("readiness not reported", 1);
    assert_eq!(sidecar.get("/readyz").0, 200);
}

#[test]
fn lines_have_a_priority_only_in_the_journal() {
    let warns = ["--max-receive-size=1Ki", "--log-format=json"];
    let fails = ["--threads=x", "--linger=x"];
    for (flags, is_journal, starts) in [
        (warns, true, ["<4>{\"timestamp\"", "<6>{\"timestamp\""]),
        (warns, false, ["{\"timestamp\""; 2]),
        (fails, true, ["<3>sizegate: "; 2]),
        (fails, false, ["sizegate: "; 2]),
    ] {
        let (reader, stream) = UnixStream::pair().unwrap();
        reader.set_read_timeout(Some(DEADLINE)).unwrap();
        let stream = File::from(OwnedFd::from(stream));
        let metadata = stream.metadata().unwrap();
        let inode = metadata.ino() + u64::from(!is_journal);
        let mut child = program()
            .args([
                NO_BROKER,
                "--listen=127.0.0.1:0",
                "--admin=off",
                "--on-broker-down=wait",
            ])
            .args(flags)
            .env("JOURNAL_STREAM", format!("{}:{inode}", metadata.dev()))
            .stderr(stream)
            .spawn()
            .unwrap();
        let lines = Vec::from_iter(BufReader::new(reader).lines().take(2).map_while(Result::ok));
        child.kill().unwrap();
        child.wait().unwrap();
        assert!(
            lines[0].starts_with(starts[0]) && lines[1].starts_with(starts[1]),
            "{lines:?}"
        );
    }
}
