//! Turns the bytes from a terminal into keys and pasted text.
//!
//! crossterm's reader is not used, because it spins after a failed read, and falls behind after more than 1 KiB at once.

use ratatui::crossterm::event::{KeyCode, KeyEvent, KeyModifiers};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Typed {
    Key(KeyEvent),
    Pasted(char),
}

#[derive(Debug, Default)]
pub(super) struct KeyDecoder {
    /// The beginning of a character or an escape sequence; at most [`MAX_SEQUENCE`] bytes.
    pending: Vec<u8>,
    is_pasting: bool,
}

impl KeyDecoder {
    pub(super) fn decode(&mut self, bytes: &[u8]) -> Vec<Typed> {
        let mut typed = Vec::new();
        for &byte in bytes {
            let continues = match self.pending[..] {
                [ESCAPE] => matches!(byte, b'[' | b'O'),
                [ESCAPE, ..] => matches!(byte, b' '..=b'~') && self.pending.len() < MAX_SEQUENCE,
                _ => matches!(byte, 0x80..=0xBF),
            };
            if !continues {
                typed.extend(self.end_sequence());
            }
            self.pending.push(byte);
            typed.extend(self.complete());
        }
        typed
    }

    /// Whether a pause would change the meaning of the last bytes.
    pub(super) fn is_within_sequence(&self) -> bool {
        !self.pending.is_empty()
    }

    /// Gives up an unfinished sequence. A lone escape is the key Esc.
    pub(super) fn end_sequence(&mut self) -> Option<Typed> {
        let is_key = self.pending == [ESCAPE] && !self.is_pasting;
        self.pending.clear();
        is_key.then(|| Typed::Key(KeyCode::Esc.into()))
    }

    /// Ends a paste whose last mark is missing.
    pub(super) fn end_paste(&mut self) {
        self.is_pasting = false;
    }

    /// Takes the pending bytes if they are complete.
    fn complete(&mut self) -> Option<Typed> {
        let typed = match &self.pending[..] {
            [ESCAPE, b'[', b'2', b'0', mark @ (b'0' | b'1'), b'~'] => {
                self.is_pasting = *mark == b'0';
                None
            }
            [ESCAPE, _, parameters @ .., last @ b'@'..=b'~'] => special_key(parameters, *last)
                .filter(|_| !self.is_pasting)
                .map(|code| Typed::Key(code.into())),
            [ESCAPE, ..] => return None,
            bytes => match std::str::from_utf8(bytes) {
                Ok(text) => self.character(text.chars().next()?),
                Err(error) if error.error_len().is_none() => return None,
                Err(_) => None,
            },
        };
        self.pending.clear();
        typed
    }

    fn character(&self, character: char) -> Option<Typed> {
        if self.is_pasting && character != CTRL_C {
            return (!character.is_control()).then_some(Typed::Pasted(character));
        }

        Some(Typed::Key(match character {
            '\r' => KeyCode::Enter.into(),
            '\t' => KeyCode::Tab.into(),
            '\x7F' => KeyCode::Backspace.into(),
            ..' ' => KeyEvent::new(
                KeyCode::Char(char::from(character as u8 | 0x60)),
                KeyModifiers::CONTROL,
            ),
            _ => KeyCode::Char(character).into(),
        }))
    }
}

/// The key of an escape sequence, as xterm and its relatives send it.
fn special_key(parameters: &[u8], last: u8) -> Option<KeyCode> {
    Some(match (parameters, last) {
        (_, b'A') => KeyCode::Up,
        (_, b'B') => KeyCode::Down,
        (_, b'C') => KeyCode::Right,
        (_, b'D') => KeyCode::Left,
        (_, b'Z') => KeyCode::BackTab,
        (_, b'H') | (b"1" | b"7", b'~') => KeyCode::Home,
        (_, b'F') | (b"4" | b"8", b'~') => KeyCode::End,
        (b"5", b'~') => KeyCode::PageUp,
        (b"6", b'~') => KeyCode::PageDown,
        _ => return None,
    })
}

const ESCAPE: u8 = 0x1B;
const CTRL_C: char = '\x03';
const MAX_SEQUENCE: usize = 32;

#[cfg(test)]
#[test]
fn keys_do_not_depend_on_how_the_bytes_are_cut() {
    let bytes =
        b"\x1b[B\x1bOH\x1b[6~\x1bq\xFF\xC3\xBC\x1b[200~q\r\x1b[A\x1b[201~\r\x1b[200~\x1b[1\x03";
    let codes = [
        KeyCode::Down,
        KeyCode::Home,
        KeyCode::PageDown,
        KeyCode::Esc,
        KeyCode::Char('q'),
        KeyCode::Char('ü'),
    ];
    let mut expected = Vec::from(codes.map(|code| Typed::Key(code.into())));
    expected.extend([
        Typed::Pasted('q'),
        Typed::Key(KeyCode::Enter.into()),
        Typed::Key(KeyEvent::new(KeyCode::Char('c'), KeyModifiers::CONTROL)),
    ]);

    for len in [1, 2, 100] {
        let mut decoder = KeyDecoder::default();
        assert_eq!(
            Vec::from_iter(bytes.chunks(len).flat_map(|piece| decoder.decode(piece))),
            expected
        );
    }
}
