//! The real terminal: its modes, its keys and signals, and the regular question to sizegate.
//!
//! Each of these sources may block, so each has a thread. A sizegate that hangs thus delays no key, and no key delays a signal.

use std::env::var_os;
use std::io::{self, IsTerminal, Stdout, stdin, stdout};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, SyncSender, channel, sync_channel};
use std::thread::spawn;
use std::time::{Duration, SystemTime};

use ratatui::backend::CrosstermBackend;
use ratatui::crossterm::cursor::Show;
use ratatui::crossterm::event::{DisableBracketedPaste, EnableBracketedPaste};
use ratatui::crossterm::execute;
use ratatui::crossterm::terminal::{
    Clear, ClearType, DisableLineWrap, EnableLineWrap, EnterAlternateScreen, LeaveAlternateScreen,
    disable_raw_mode, enable_raw_mode,
};
use ratatui::layout::Rect;
use ratatui::style::Style;
use ratatui::{Terminal, TerminalOptions, Viewport};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::{read, retry_on_intr};
use rustix::process::{getpgrp, getppid};
use rustix::termios::{tcgetpgrp, tcgetwinsize};
use signal_hook::consts::{SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGWINCH};
use signal_hook::flag::register_conditional_default;
use signal_hook::iterator::Signals;
use signal_hook::low_level::emulate_default_handler;

use super::keys::{KeyDecoder, Typed};
use super::screen::Screen;
use crate::tools::live::ask::Instance;
use crate::tools::live::facts::LiveSearch;
use crate::tools::report::Report;
use crate::tools::report::records::FoundRecords;

enum Input {
    Typed(Vec<Typed>),
    Resized,
    /// No key can arrive any more.
    Closed,
    /// None if sizegate has not answered.
    Answer(Option<Box<Report>>),
    Found(Box<FoundRecords>),
    Signal(i32),
}

/// Draws a screen until the user quits. A running sizegate is asked again and again meanwhile.
pub(super) fn run(screen: Screen, instance: Option<Instance>) -> io::Result<()> {
    // Reports must not pile up while the terminal is stalled.
    let (sender, inputs) = sync_channel(1);
    let has_ended = Arc::new(AtomicBool::new(false));
    watch_signals(sender.clone(), &has_ended)?;

    let outcome = FullScreen::enter().and_then(|mut terminal| {
        let keys = sender.clone();
        let has_ended = Arc::clone(&has_ended);
        spawn(move || {
            _ = read_keys(&keys, &has_ended);
            // After a signal, that has to end the process.
            if !has_ended.load(Relaxed) {
                _ = keys.send(Input::Closed);
            }
        });
        let [(for_records, searches), (for_rows, filters)] = [channel(), channel()];
        if let Some(instance) = instance {
            keep_searching(instance.clone(), searches, sender.clone());
            keep_asking(
                instance,
                screen.filter().to_owned(),
                filters,
                sender.clone(),
            );
        }
        interact(&mut terminal, screen, &inputs, [&for_records, &for_rows])
    });
    has_ended.store(true, Relaxed);

    match outcome {
        // The terminal is restored, and the shell still learns of the signal.
        Ok(Some(signal)) => emulate_default_handler(signal),
        Err(error) if stdin().is_terminal() => Err(error),
        // Closing the terminal is a way to quit.
        Ok(None) | Err(_) => Ok(()),
    }
}

/// Returns the signal that has ended it, if any.
fn interact(
    terminal: &mut FullScreen,
    mut screen: Screen,
    inputs: &Receiver<Input>,
    [for_records, for_rows]: [&Sender<String>; 2],
) -> io::Result<Option<i32>> {
    let parent = getppid();
    let mut asked_for = screen.filter().to_owned();
    loop {
        // The script that has started `top` was killed, and a shell may have taken the terminal back.
        if getppid() != parent || tcgetpgrp(stdin()).is_ok_and(|owner| owner != getpgrp()) {
            return Ok(None);
        }

        terminal.draw(&mut screen)?;
        if let Some(filter) = screen.next_search() {
            _ = for_records.send(filter);
        }
        if screen.filter() != asked_for {
            screen.filter().clone_into(&mut asked_for);
            _ = for_rows.send(asked_for.clone());
        }

        match inputs.recv_timeout(REDRAW) {
            Ok(Input::Typed(all)) => {
                for typed in &all {
                    match *typed {
                        Typed::Pasted(character) => screen.paste(character),
                        Typed::Key(key) if screen.press(key).is_break() => return Ok(None),
                        // The next key applies to what this one shows.
                        Typed::Key(_) if all.len() <= MAX_DRAWN_KEYS => {
                            terminal.draw(&mut screen)?
                        }
                        Typed::Key(_) => {}
                    }
                }
            }
            Ok(Input::Closed) => return Ok(None),
            Ok(Input::Answer(report)) => {
                screen.update(report.map(|boxed| *boxed), SystemTime::now())
            }
            Ok(Input::Found(found)) => screen.show_found(*found),
            Ok(Input::Signal(signal)) => return Ok(Some(signal)),
            Ok(Input::Resized) | Err(_) => {}
        }
    }
}

fn watch_signals(sender: SyncSender<Input>, has_ended: &Arc<AtomicBool>) -> io::Result<()> {
    let ending = [SIGHUP, SIGINT, SIGQUIT, SIGTERM];
    for signal in ending {
        register_conditional_default(signal, Arc::clone(has_ended))?;
    }
    let (mut signals, has_ended) = (Signals::new(ending)?, Arc::clone(has_ended));
    signals.add_signal(SIGWINCH)?;

    spawn(move || {
        for signal in signals.forever() {
            if signal == SIGWINCH {
                _ = sender.try_send(Input::Resized);
                continue;
            }
            // A second signal ends the process even if its terminal takes no more output.
            has_ended.store(true, Relaxed);
            _ = sender.send(Input::Signal(signal));
            return;
        }
    });
    Ok(())
}

/// Returns when the terminal is gone, or `top` has ended.
fn read_keys(sender: &SyncSender<Input>, has_ended: &AtomicBool) -> io::Result<()> {
    let input = stdin();
    let mut decoder = KeyDecoder::default();
    let mut buffer = [0; 4_096];

    loop {
        let patience = if decoder.is_within_sequence() {
            SEQUENCE_PAUSE
        } else {
            REDRAW
        };
        let patience = Timespec::try_from(patience).ok();
        let ready =
            retry_on_intr(|| poll(&mut [PollFd::new(&input, PollFlags::IN)], patience.as_ref()))?;
        if has_ended.load(Relaxed) {
            return Ok(());
        }

        let typed = if ready > 0 {
            match retry_on_intr(|| read(&input, &mut buffer))? {
                0 => return Ok(()),
                len => decoder.decode(buffer.split_at(len).0),
            }
        } else if decoder.is_within_sequence() {
            Vec::from_iter(decoder.end_sequence())
        } else {
            decoder.end_paste();
            continue;
        };
        _ = sender.send(Input::Typed(typed));
    }
}

/// Asks regularly, and at once for a new filter, because a report has only the heaviest rows and the matches.
fn keep_asking(
    instance: Instance,
    mut filter: String,
    filters: Receiver<String>,
    sender: SyncSender<Input>,
) {
    spawn(move || {
        loop {
            match filters.recv_timeout(REFRESH) {
                Ok(new) => filter = filters.try_iter().last().unwrap_or(new),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return,
            }
            let report = instance
                .report_for(LiveSearch::Report, &filter)
                .ok()
                .map(Box::new);
            if sender.send(Input::Answer(report)).is_err() {
                return;
            }
        }
    });
}

fn keep_searching(instance: Instance, filters: Receiver<String>, sender: SyncSender<Input>) {
    spawn(move || {
        while let Ok(filter) = filters.recv() {
            // The user may have typed on during the last search.
            let filter = filters.try_iter().last().unwrap_or(filter);
            if let Some(found) = instance.search(&filter) {
                _ = sender.send(Input::Found(Box::new(found)));
            }
        }
    });
}

/// A terminal that sends each key at once, and shows its former content afterwards.
struct FullScreen {
    /// None before the first frame.
    terminal: Option<Terminal<CrosstermBackend<Stdout>>>,
    is_plain: bool,
}

impl FullScreen {
    fn enter() -> io::Result<Self> {
        // See no-color.org.
        let has_no_color = var_os("NO_COLOR").is_some_and(|it| !it.is_empty());
        enable_raw_mode()?;
        let entered = Self {
            terminal: None,
            is_plain: has_no_color,
        };
        execute!(
            stdout(),
            EnterAlternateScreen,
            DisableLineWrap,
            EnableBracketedPaste
        )?;
        Ok(entered)
    }

    fn draw(&mut self, screen: &mut Screen) -> io::Result<()> {
        let size = tcgetwinsize(stdout())?;
        // A terminal over a network may not know its size, and ratatui would then draw nothing.
        let area = match (size.ws_col, size.ws_row) {
            (0, _) | (_, 0) => Rect::new(0, 0, 80, 24),
            (width, height) => Rect::new(0, 0, width, height),
        };

        self.terminal
            .take_if(|terminal| terminal.get_frame().area() != area);
        let terminal = match &mut self.terminal {
            Some(terminal) => terminal,
            none => {
                execute!(stdout(), Clear(ClearType::All))?;
                let options = TerminalOptions {
                    viewport: Viewport::Fixed(area),
                };
                none.insert(Terminal::with_options(
                    CrosstermBackend::new(stdout()),
                    options,
                )?)
            }
        };

        terminal.draw(|frame| {
            screen.draw(frame.buffer_mut(), SystemTime::now());
            if self.is_plain {
                frame.buffer_mut().set_style(area, Style::reset());
            }
        })?;
        Ok(())
    }
}

impl Drop for FullScreen {
    fn drop(&mut self) {
        if execute!(
            stdout(),
            DisableBracketedPaste,
            EnableLineWrap,
            Show,
            LeaveAlternateScreen
        )
        .is_err()
        {
            // The terminal is gone. ratatui would report that on the same terminal, and panic.
            std::mem::forget(self.terminal.take());
        }
        _ = disable_raw_mode();
    }
}

const REFRESH: Duration = Duration::from_secs(2);
/// The age of old figures counts in seconds.
const REDRAW: Duration = Duration::from_secs(1);
/// After this time, an escape is the key Esc, and not the beginning of a sequence.
const SEQUENCE_PAUSE: Duration = Duration::from_millis(25);
/// More keys at once are pasted text, and a frame for each would delay the next real key.
const MAX_DRAWN_KEYS: usize = 32;
