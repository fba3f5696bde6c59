//! `sizegate top` in a real terminal, and its filter on the command line.

use std::fs::File;
use std::io::{Read, Write};
use std::os::unix::process::ExitStatusExt;
use std::process::{Child, Command, ExitStatus};

use rustix::process::{Pid, Signal, kill_process};
use rustix::pty::{OpenptFlags, ioctl_tiocgptpeer, openpt, unlockpt};
use rustix::termios::{LocalModes, Winsize, tcgetattr, tcsetwinsize};

use crate::support::mqtt::{Version, sized_publish};
use crate::support::{Conversation, expect_quiet, free_port, pass, program, wait_for};

/// `top` on a pseudo-terminal that does not know its size.
struct Terminal {
    top: Top,
    master: File,
    emulator: vt100::Parser,
}

struct Top(Child);

impl Top {
    fn wait(&mut self) -> ExitStatus {
        wait_for("the end of top", || self.0.try_wait().unwrap())
    }
}

impl Drop for Top {
    fn drop(&mut self) {
        _ = self.0.kill();
        _ = self.0.wait();
    }
}

impl Terminal {
    fn open(words: &[&str], no_color: &str) -> Self {
        let mut terminal = Self::start(
            program()
                .arg("top")
                .args(words)
                .env("TERM", "xterm")
                .env("NO_COLOR", no_color),
        );
        terminal.expect("", "q quit");
        terminal
    }

    fn start(command: &mut Command) -> Self {
        let flags = OpenptFlags::RDWR | OpenptFlags::NOCTTY | OpenptFlags::CLOEXEC;
        let master = File::from(openpt(flags).unwrap());
        unlockpt(&master).unwrap();
        rustix::io::ioctl_fionbio(&master, true).unwrap();
        let peer = || ioctl_tiocgptpeer(&master, flags).unwrap();
        let top = Top(command
            .stdin(peer())
            .stdout(peer())
            .stderr(peer())
            .spawn()
            .unwrap());
        Self {
            top,
            master,
            emulator: vt100::Parser::new(50.try_into().unwrap(), 160.try_into().unwrap(), 0),
        }
    }

    fn wait_until(&mut self, what: &str, is_shown: impl Fn(&vt100::Screen) -> bool) {
        wait_for(what, || {
            let mut output = Vec::new();
            // The read fails when there is no further output.
            _ = self.master.read_to_end(&mut output);
            self.emulator.process(&output);
            is_shown(self.emulator.screen()).then_some(())
        });
    }

    fn expect(&mut self, keys: &str, text: &str) {
        self.master.write_all(keys.as_bytes()).unwrap();
        self.wait_until(text, |screen| screen.contents().contains(text));
    }

    fn edits_lines(&self) -> bool {
        let modes = tcgetattr(&self.master).unwrap().local_modes;
        modes.contains(LocalModes::ICANON | LocalModes::ECHO | LocalModes::ISIG)
    }

    fn restored(mut self) -> ExitStatus {
        self.wait_until("the former screen", |it| {
            !it.alternate_screen() && !it.hide_cursor()
        });
        let status = self.top.wait();
        assert!(self.edits_lines());
        status
    }
}

/// A sizegate through which each of these clients has sent a message, and its address.
fn site(flags: &[&str], ids: &[&str]) -> (Conversation, String) {
    let conversation = Conversation::start(flags);
    for id in ids {
        let (mut client, mut broker) = conversation.client(Version::V5, id);
        pass(
            &mut client,
            &mut broker,
            &sized_publish(Version::V5, 0, "t", 100),
            "a message",
        );
        expect_quiet(&mut client, &mut broker);
    }
    let listen = conversation.sidecar.listen().to_string();
    (conversation, listen)
}

#[test]
fn the_terminal_is_restored_after_a_signal_or_a_key() {
    let (_site, listen) = site(&[], &[]);
    for signal in [Signal::TERM, Signal::INT, Signal::HUP] {
        let terminal = Terminal::open(&[&listen], "");
        assert!(terminal.emulator.screen().alternate_screen() && !terminal.edits_lines());
        kill_process(Pid::from_child(&terminal.top.0), signal).unwrap();
        assert_eq!(terminal.restored().signal(), Some(signal.as_raw()));
    }
    for keys in ["q", "/\x03", "\x04"] {
        let mut terminal = Terminal::open(&[&listen], "");
        terminal.master.write_all(keys.as_bytes()).unwrap();
        assert!(terminal.restored().success());
    }
}

#[test]
fn top_heeds_no_color_and_ends_with_its_terminal() {
    let (_site, listen) = site(&[], &[]);
    for no_color in ["", "1"] {
        let Terminal {
            mut top,
            master,
            emulator,
        } = Terminal::open(&[&listen], no_color);
        assert_eq!(
            emulator.screen().cell(0, 0).unwrap().bold(),
            no_color.is_empty()
        );
        drop(master);
        assert!(top.wait().success());
    }
}

#[test]
fn top_follows_keys_a_new_size_and_a_restart() {
    let flags = ["--listen", &format!("127.0.0.1:{}", free_port())];
    let (first, listen) = site(&flags, &["pump-1", "pump-2", "meter"]);
    let mut terminal = Terminal::open(&["--filter", "PUMP", &listen], "");
    terminal.expect("c\x1b[B", "> pump-2");
    terminal.expect("\r", "Client id     pump-2");
    terminal.expect("\x1b", "> pump-2");
    let size = Winsize {
        ws_row: 50,
        ws_col: 160,
        ws_xpixel: 0,
        ws_ypixel: 0,
    };
    tcsetwinsize(&terminal.master, size).unwrap();
    terminal.expect("", "--max-message-size");
    drop(first);
    terminal.expect("", "s old");
    let _second = site(&flags, &["pump-3"]);
    terminal.expect("", "> pump-3");
}

#[test]
fn a_filter_works_with_once_and_with_a_snapshot_but_not_with_json() {
    let (_site, listen) = site(&[], &["pump", "meter"]);
    let run = |words: &[&str]| program().args(words).output().unwrap();
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, run(&["snapshot", &listen]).stdout).unwrap();
    let from = format!("--from={}", file.path().display());
    for source in [&listen, &from] {
        let text =
            String::from_utf8(run(&["top", "--once", source, "--filter=Pump"]).stdout).unwrap();
        assert!(text.contains("pump") && !text.contains("meter"), "{text}");
        assert_eq!(
            text.contains("unavailable in a snapshot"),
            *source == from,
            "{text}"
        );
    }
}

#[test]
fn a_filter_in_the_terminal_finds_a_client_that_is_not_among_the_heaviest() {
    let (site, _listener) = crate::fleet::site();
    let mut terminal = Terminal::open(&[&site.sidecar.listen().to_string()], "");
    terminal.expect("5", "the heaviest of 601 clients");
    terminal.expect(
        "/client:dev-000\n",
        "Total of these rows: 200 sent in 1 message",
    );
}

#[test]
fn top_obeys_its_keys_after_pasted_text() {
    let (_site, listen) = site(&[], &[]);
    let text = "z".repeat(3_000);
    for keys in [
        format!("{text}q"),
        format!("/{text}\x03"),
        "\x1b[200~a/b\x1b[201~q".into(),
        "\x1b[200~a\x03".into(),
    ] {
        let mut terminal = Terminal::open(&[&listen], "");
        terminal.expect("/\x1b[200~quay\r\x1b[201~\r", "Filter: quay   Esc");
        terminal.master.write_all(keys.as_bytes()).unwrap();
        assert!(terminal.restored().success());
    }
}

#[test]
fn a_dumb_terminal_gets_the_tables_once() {
    let (_site, listen) = site(&[], &[]);
    let mut terminal = Terminal::start(program().args(["top", &listen]).env("TERM", "dumb"));
    terminal.expect("", "LEGEND");
    assert!(terminal.restored().success());
}

#[test]
fn top_ends_when_its_parent_script_is_killed() {
    let (_site, listen) = site(&[], &[]);
    let top = program();
    let mut terminal = Terminal::start(
        Command::new("sh")
            .args(["-c", "\"$@\"; exit", "sh"])
            .arg(top.get_program())
            .args(top.get_args())
            .args(["top", &listen])
            .env("TERM", "xterm"),
    );
    terminal.expect("", "q quit");

    terminal.top.0.kill().unwrap();
    terminal.wait_until("the former screen", |screen| !screen.alternate_screen());
}
