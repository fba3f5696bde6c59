//! The real terminal: its modes, its keys and signals, and the regular question to sizegate.
//!
//! Each of these sources may block, so each has a thread. A sizegate that hangs thus delays no key, and no key delays a signal.

use std::env::var_os;
use std::io::{self, IsTerminal, Stdout, stdin, stdout};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::{sleep, spawn};
use std::time::{Duration, SystemTime};

use ratatui::backend::CrosstermBackend;
use ratatui::crossterm::cursor::Show;
use ratatui::crossterm::event::{self, Event};
use ratatui::crossterm::execute;
use ratatui::crossterm::terminal::{
    Clear, ClearType, DisableLineWrap, EnableLineWrap, EnterAlternateScreen, LeaveAlternateScreen,
    disable_raw_mode, enable_raw_mode,
};
use ratatui::layout::Rect;
use ratatui::style::Style;
use ratatui::{Terminal, TerminalOptions, Viewport};
use rustix::termios::tcgetwinsize;
use signal_hook::consts::{SIGHUP, SIGINT, SIGQUIT, SIGTERM};
use signal_hook::flag::register_conditional_default;
use signal_hook::iterator::Signals;
use signal_hook::low_level::emulate_default_handler;

use super::screen::Screen;
use crate::tools::live::ask::Instance;
use crate::tools::shared::collect::Suggestion;
use crate::tools::shared::report::FullReport;

enum Input {
    Terminal(io::Result<Event>),
    /// None if sizegate has not answered.
    Answer(Option<Box<FullReport>>),
    Signal(i32),
}

/// Draws a screen until the user quits. A running sizegate is asked again and again meanwhile.
pub(super) fn run(screen: Screen, instance: Option<Instance>) -> io::Result<()> {
    // Reports must not pile up while the terminal is stalled.
    let (sender, inputs) = sync_channel(1);
    let has_ended = Arc::new(AtomicBool::new(false));
    watch_signals(sender.clone(), &has_ended)?;
    let outcome = FullScreen::enter().and_then(|mut terminal| {
        read_keys(sender.clone(), Arc::clone(&has_ended));
        if let Some(instance) = instance {
            keep_asking(instance, sender.clone());
        }
        interact(&mut terminal, screen, &inputs)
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
) -> io::Result<Option<i32>> {
    loop {
        terminal.draw(&mut screen)?;
        match inputs.recv_timeout(REDRAW) {
            Ok(Input::Terminal(event)) => {
                if let Event::Key(key) = event?
                    && screen.press(key).is_break()
                {
                    return Ok(None);
                }
            }
            Ok(Input::Answer(report)) => screen.update(report.map(|it| *it), SystemTime::now()),
            Ok(Input::Signal(signal)) => return Ok(Some(signal)),
            Err(_timeout) => {}
        }
    }
}

fn watch_signals(sender: SyncSender<Input>, has_ended: &Arc<AtomicBool>) -> io::Result<()> {
    let ending = [SIGHUP, SIGINT, SIGQUIT, SIGTERM];
    for signal in ending {
        register_conditional_default(signal, Arc::clone(has_ended))?;
    }
    let (mut signals, has_ended) = (Signals::new(ending)?, Arc::clone(has_ended));
    spawn(move || {
        if let Some(signal) = signals.forever().next() {
            // A second signal ends the process even if its terminal takes no more output.
            has_ended.store(true, Relaxed);
            _ = sender.send(Input::Signal(signal));
        }
    });
    Ok(())
}

fn read_keys(sender: SyncSender<Input>, has_ended: Arc<AtomicBool>) {
    spawn(move || {
        while !has_ended.load(Relaxed) {
            match event::poll(REDRAW) {
                Ok(false) => {}
                ready => _ = sender.send(Input::Terminal(ready.and_then(|_| event::read()))),
            }
        }
    });
}

fn keep_asking(instance: Instance, sender: SyncSender<Input>) {
    spawn(move || {
        loop {
            sleep(REFRESH);
            let report = instance.report(Suggestion::Omitted).ok().map(Box::new);
            if sender.send(Input::Answer(report)).is_err() {
                return;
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
            is_plain: has_no_color || var_os("TERM").is_some_and(|it| it == "dumb"),
        };
        execute!(stdout(), EnterAlternateScreen, DisableLineWrap)?;
        Ok(entered)
    }

    fn draw(&mut self, screen: &mut Screen) -> io::Result<()> {
        let size = tcgetwinsize(stdout())?;
        // A terminal over a network may not know its size, and ratatui would then draw nothing.
        let area = match (size.ws_col, size.ws_row) {
            (0, _) | (_, 0) => Rect::new(0, 0, 80, 24),
            (width, height) => Rect::new(0, 0, width, height),
        };
        self.terminal.take_if(|it| it.get_frame().area() != area);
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
        if execute!(stdout(), EnableLineWrap, Show, LeaveAlternateScreen).is_err() {
            // The terminal is gone. ratatui would report that on the same terminal, and panic.
            std::mem::forget(self.terminal.take());
        }
        _ = disable_raw_mode();
    }
}

const REFRESH: Duration = Duration::from_secs(2);
/// The age of old figures counts in seconds.
const REDRAW: Duration = Duration::from_secs(1);
