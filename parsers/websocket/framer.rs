//! From a stream of bytes to a server's frames.
//!
//! The caller may send only some of the offered bytes, and reports how many it sent. Control frames
//! are offered only between two binary frames, and nothing follows a Close (RFC 6455 §5.5.1).

use super::End;
use super::header::{BINARY, CLOSE, HeaderBytes, PONG};

/// Writes the frames of a server.
#[derive(Debug, Default)]
pub struct Framer {
    /// The unsent part of the current binary frame's header.
    header: HeaderBytes,
    /// The number of unsent bytes in its payload.
    left: usize,
    /// Unsent control frames; at most [`MAX_CONTROL`] bytes, one more Pong and a Close.
    control: Vec<u8>,
    /// The length of the latest control frame; `latest_len < MAX_CONTROL`.
    latest_len: usize,
    /// Whether a Close was queued.
    is_closing: bool,
}

impl Framer {
    /// The header and the payload with which to send `bytes`; `None` after a Close. A frame that was
    /// sent in part continues with these bytes. [`Self::control`] must have been sent before.
    pub fn data<'a>(&'a mut self, bytes: &'a [u8]) -> Option<[&'a [u8]; 2]> {
        if self.left == 0 {
            if self.is_closing {
                return None;
            }
            self.header = HeaderBytes::encode(BINARY, bytes.len());
            self.left = bytes.len();
        }
        Some([self.header.bytes(), bytes.get(..self.left).unwrap_or(bytes)])
    }

    /// Records that `len` bytes of [`Self::data`] were sent; returns how many of them were payload.
    pub fn sent_data(&mut self, len: usize) -> usize {
        let payload = len - self.header.consume(len);
        self.left -= payload;
        payload
    }

    /// The control frames that can be sent now.
    #[inline]
    pub fn control(&self) -> &[u8] {
        if self.left == 0 { &self.control } else { &[] }
    }

    /// Records that `len` bytes of [`Self::control`] were sent.
    pub fn sent_control(&mut self, len: usize) {
        self.control = self.control.split_off(len);
    }

    /// Whether another Pong would replace the latest one, as RFC 6455 §5.5.3 allows.
    pub fn is_full(&self) -> bool {
        self.control.len() >= MAX_CONTROL
    }

    /// Queues the answer to a Ping.
    pub fn pong(&mut self, payload: &[u8]) {
        if self.is_closing {
            return;
        }
        if self.is_full() {
            self.control.truncate(self.control.len() - self.latest_len);
        }
        self.queue(PONG, payload);
    }

    /// Queues a Close, unless one was queued before.
    pub fn close(&mut self, end: End) {
        if !std::mem::replace(&mut self.is_closing, true) {
            let code = end.code().map(u16::to_be_bytes);
            self.queue(CLOSE, code.as_slice().as_flattened());
        }
    }

    /// Whether the Close has been sent.
    #[inline]
    pub fn is_closed(&self) -> bool {
        self.is_closing && self.control.is_empty()
    }

    fn queue(&mut self, opcode: u8, payload: &[u8]) {
        let header = HeaderBytes::encode(opcode, payload.len());
        self.control.extend_from_slice(header.bytes());
        self.control.extend_from_slice(payload);
        self.latest_len = header.bytes().len() + payload.len();
    }
}

/// With this many bytes of control frames waiting, only the latest further Ping is answered.
const MAX_CONTROL: usize = 256;
