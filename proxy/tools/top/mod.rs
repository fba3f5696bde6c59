//! `sizegate top`: the facts in a terminal. [`page`] shows them in a browser.

mod columns;
pub mod page;
mod tables;
#[cfg(test)]
pub(super) mod tests;
pub(super) mod view;

use std::env::var_os;
use std::io::{self, IsTerminal, Write, stdin, stdout};
use std::time::Duration;

use argh::FromArgs;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::termios::{LocalModes, OptionalActions, Termios, tcgetattr, tcgetwinsize, tcsetattr};

use self::view::{View, everything};
use crate::cli::EarlyExit;
pub use crate::cli::subcommands::TopArgs;
use crate::cli::subcommands::{for_argh, refuse_address_beside_snapshots};
use crate::tools::live::ask::Instance;
use crate::tools::live::facts::Question;
use crate::tools::shared::collect::Suggestion;
use crate::tools::shared::report::FullReport;
use crate::tools::snapshot::Snapshots;

/// Runs `sizegate top` with the words after `top`.
pub fn run(words: &[&str]) -> Result<(), EarlyExit> {
    let args = TopArgs::from_args(&["sizegate", "top"], &for_argh("top", words))
        .map_err(EarlyExit::of_argh)?;
    show(&args)
}

/// Runs `sizegate top` with parsed flags.
pub(crate) fn show(args: &TopArgs) -> Result<(), EarlyExit> {
    refuse_address_beside_snapshots(args.listen.as_deref(), &args.from)?;
    if !args.from.is_empty() {
        if args.json {
            return Err(EarlyExit::done(
                Snapshots::read(&args.from)?
                    .report(Suggestion::Included, None)?
                    .json(),
            ));
        }
        return present(
            args,
            Snapshots::read(&args.from)?.report(Suggestion::Omitted, None)?,
            None,
        );
    }
    let instance = Instance::find("top", args.listen.as_deref())?;
    if args.json {
        return Err(EarlyExit::done(
            instance.json(Question::Report(Suggestion::Included))?,
        ));
    }
    present(args, instance.report(Suggestion::Omitted)?, Some(&instance))
}

/// Prints a report, or draws it until the user quits. A running sizegate is asked again and again meanwhile.
fn present(
    args: &TopArgs,
    mut report: FullReport,
    instance: Option<&Instance>,
) -> Result<(), EarlyExit> {
    if args.once || !stdin().is_terminal() || !stdout().is_terminal() {
        return Err(EarlyExit::done(everything(&report).join("\n")));
    }
    let _terminal = KeyMode::enter().map_err(failed)?;
    // See no-color.org.
    let has_no_color = var_os("NO_COLOR").is_some_and(|it| !it.is_empty());
    let mut view = match has_no_color || var_os("TERM").is_some_and(|it| it == "dumb") {
        true => View::default(),
        false => View::with_styles(),
    };
    loop {
        let size = tcgetwinsize(stdout()).map_err(failed)?;
        // A terminal over a network may not know its size.
        let [width, height] = match (size.ws_col, size.ws_row) {
            (0, _) | (_, 0) => [80, 24],
            (width, height) => [width, height],
        };
        let lines = view.draw(&report, width.into(), height.into());
        // Erasing after a full line would remove its last character.
        let screen = format!("\x1b[H\x1b[K{}", lines.join("\r\n\x1b[K"));
        let mut out = stdout();
        let written = out.write_all(screen.as_bytes());
        written.and_then(|()| out.flush()).map_err(failed)?;
        match keys().map_err(failed)? {
            None => {
                if let Some(instance) = instance {
                    report = instance.report(Suggestion::Omitted)?;
                }
            }
            // The end of the input, Ctrl+C and Ctrl+D.
            Some(keys) if keys.is_empty() || keys.contains(['q', '\x03', '\x04']) => return Ok(()),
            Some(keys) => view.press(&keys),
        }
    }
}

/// The next keys; none if the facts are due for a refresh.
fn keys() -> io::Result<Option<String>> {
    let stdin = stdin();
    let mut keys = [PollFd::new(&stdin, PollFlags::IN)];
    let refresh = Timespec::try_from(REFRESH).map_err(io::Error::other)?;
    if poll(&mut keys, Some(&refresh))? == 0 {
        return Ok(None);
    }
    let mut bytes = [0; 1024];
    let read = rustix::io::read(&stdin, &mut bytes)?;
    Ok(bytes
        .get(..read)
        .map(|it| String::from_utf8_lossy(it).into_owned()))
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

const REFRESH: Duration = Duration::from_secs(2);
