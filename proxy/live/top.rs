//! `sizegate top`: the facts in a terminal.

use std::io::{self, IsTerminal, Write, stdin, stdout};
use std::time::Duration;

use argh::FromArgs;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::termios::{LocalModes, OptionalActions, Termios, tcgetattr, tcgetwinsize, tcsetattr};

use super::report::FullReport;
use super::socket;
use super::view::{Span, View};
use crate::cli::EarlyExit;

/// Show who sends what through a running sizegate.
#[derive(Clone, Debug, Default, PartialEq, Eq, FromArgs)]
#[argh(subcommand, name = "top", help_triggers("-h", "--help", "help"))]
pub struct TopArgs {
    /// print everything once and exit
    #[argh(switch)]
    once: bool,

    /// print the facts as JSON and exit
    #[argh(switch)]
    json: bool,

    /// the address of the first listener, if several sizegates are running
    #[argh(positional, arg_name = "ADDR:PORT")]
    listen: Option<String>,
}

/// Runs `sizegate top` with the words after `top`.
pub fn run(words: &[&str]) -> Result<(), EarlyExit> {
    TopArgs::from_args(&["sizegate", "top"], words)
        .map_err(EarlyExit::of_argh)?
        .run()
}

impl TopArgs {
    pub(crate) fn run(self) -> Result<(), EarlyExit> {
        let listen = match self.listen {
            Some(listen) => listen,
            None => only_one(socket::find().map_err(failed)?)?,
        };
        if self.json {
            return Err(EarlyExit::done(ask(&listen)?));
        }
        if self.once || !stdin().is_terminal() || !stdout().is_terminal() {
            let text = View::default().draw(&report(&listen)?);
            return Err(EarlyExit::done(text.join("\n")));
        }
        let _terminal = KeyMode::enter().map_err(failed)?;
        watch(&listen)
    }
}

/// Draws the facts again and again until the user quits.
fn watch(listen: &str) -> Result<(), EarlyExit> {
    let mut view = View::default();
    let mut report = report(listen)?;
    loop {
        let size = tcgetwinsize(stdout()).map_err(failed)?;
        // A terminal over a network may not know its size.
        let [width, height] = match (size.ws_col, size.ws_row) {
            (0, _) | (_, 0) => [80, 24],
            (width, height) => [width, height],
        };
        view.fit(width.into(), height.into());
        let lines = view.draw(&report).join("\x1b[K\r\n");
        let screen = format!("\x1b[H{lines}\x1b[K\x1b[J\x1b[{height}H{KEYS}");
        let mut out = stdout();
        let written = out.write_all(screen.as_bytes());
        written.and_then(|()| out.flush()).map_err(failed)?;
        match key().map_err(failed)? {
            None => report = self::report(listen)?,
            // Ctrl+C and Ctrl+D.
            Some(b'q' | 0x03 | 0x04) => return Ok(()),
            Some(b'h') => view.span = Span::Hour,
            Some(b'd') => view.span = Span::Day,
            Some(key) => view.sort(key),
        }
    }
}

/// The next key; none if the facts are due for a refresh.
fn key() -> io::Result<Option<u8>> {
    let stdin = stdin();
    let mut keys = [PollFd::new(&stdin, PollFlags::IN)];
    let refresh = Timespec::try_from(REFRESH).map_err(io::Error::other)?;
    if poll(&mut keys, Some(&refresh))? == 0 {
        return Ok(None);
    }
    // The arrow keys and others send several bytes, which mean nothing here.
    let mut bytes = [0; 16];
    let read = rustix::io::read(&stdin, &mut bytes)?;
    Ok(match bytes.get(..read) {
        Some([key]) => Some(*key),
        Some([]) => Some(b'q'),
        _ => Some(0),
    })
}

fn report(listen: &str) -> Result<FullReport, EarlyExit> {
    serde_json::from_str(&ask(listen)?)
        .map_err(|error| EarlyExit::failed(format!("{listen} runs another version: {error}")))
}

fn ask(listen: &str) -> Result<String, EarlyExit> {
    let json = socket::ask(listen).map_err(|error| {
        let running = socket::find().unwrap_or_default();
        EarlyExit::failed(match error.kind() {
            io::ErrorKind::ConnectionRefused if !running.is_empty() => format!(
                "no sizegate has {listen} as its first listener; running: {}",
                running.join(" | ")
            ),
            _ => format!("no answer from sizegate on {listen}: {error}"),
        })
    })?;
    if json.is_empty() {
        let why = format!(
            "sizegate on {listen} answers only its own user: run sizegate top as the same user"
        );
        return Err(EarlyExit::failed(why));
    }
    Ok(json)
}

fn only_one(found: Vec<String>) -> Result<String, EarlyExit> {
    match <[String; 1]>::try_from(found) {
        Ok([listen]) => Ok(listen),
        Err(none) if none.is_empty() => Err(EarlyExit::failed(
            "no sizegate is running in this container or on this host",
        )),
        Err(several) => Err(EarlyExit::failed(format!(
            "several sizegates are running; add the address of one: sizegate top {}",
            several.join(" | ")
        ))),
    }
}

fn failed(error: impl Into<io::Error>) -> EarlyExit {
    EarlyExit::failed(format!("sizegate top: {}", error.into()))
}

/// A terminal that sends each key at once, and shows its former content afterwards.
#[derive(Debug)]
struct KeyMode {
    before: Termios,
}

impl KeyMode {
    fn enter() -> io::Result<Self> {
        let before = tcgetattr(stdin())?;
        let mut keys = before.clone();
        keys.local_modes -= LocalModes::ICANON | LocalModes::ECHO | LocalModes::ISIG;
        tcsetattr(stdin(), OptionalActions::Now, &keys)?;
        let mode = Self { before };
        // The second screen, without a cursor, and with long lines cut instead of wrapped.
        stdout().write_all(b"\x1b[?1049h\x1b[?25l\x1b[?7l")?;
        Ok(mode)
    }
}

impl Drop for KeyMode {
    fn drop(&mut self) {
        // There is nothing else to try if the terminal is gone.
        let _ = stdout().write_all(b"\x1b[?7h\x1b[?25h\x1b[?1049l");
        let _ = stdout().flush();
        let _ = tcsetattr(stdin(), OptionalActions::Now, &self.before);
    }
}

const KEYS: &str = "sort: s sent, r received, m messages, x refused   show: h hour, d day   q quit";
const REFRESH: Duration = Duration::from_secs(2);
