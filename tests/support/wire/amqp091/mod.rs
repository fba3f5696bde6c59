//! AMQP 0-9-1 as bytes, written from the specification and without the product's own encoders.

mod channel;
mod connection;
mod message;

use std::io::Read;

pub use channel::*;
pub use connection::*;
pub use message::*;

/// The protocol header (§4.2.2).
pub const HEADER: &[u8] = b"AMQP\x00\x00\x09\x01";

/// A received frame.
#[derive(Clone, Debug)]
pub struct Frame {
    /// Method, header, body or heartbeat.
    pub kind: u8,
    /// The bytes between the frame header and the frame-end.
    pub payload: Vec<u8>,
}

impl Frame {
    /// Reads a frame.
    pub fn read(peer: &mut impl Read) -> Self {
        let mut head = [0; 7];
        peer.read_exact(&mut head).expect("a frame header");
        let size = u32::from_be_bytes([head[3], head[4], head[5], head[6]]);
        let mut payload = vec![0; size as usize + 1];
        peer.read_exact(&mut payload).expect("a whole frame");
        assert_eq!(payload.pop(), Some(0xCE), "the frame-end");
        let kind = head[0];
        Self { kind, payload }
    }

    /// Reads a frame with this method.
    pub fn expect(peer: &mut impl Read, (class, method): (u16, u16)) -> Self {
        let frame = Self::read(peer);
        let expected = [class.to_be_bytes(), method.to_be_bytes()].concat();
        let text = frame.payload.escape_ascii();
        assert!(
            frame.kind == 1 && frame.payload.starts_with(&expected),
            "{text}"
        );
        frame
    }
}

/// A method frame (§4.2.4).
pub fn method(channel: u16, (class, method): (u16, u16), arguments: &[&[u8]]) -> Vec<u8> {
    let id = [class.to_be_bytes(), method.to_be_bytes()].concat();
    frame(1, channel, &[&id, &arguments.concat()[..]].concat())
}

/// A frame: type, channel, size, payload, frame-end (§4.2.3).
pub fn frame(kind: u8, channel: u16, payload: &[u8]) -> Vec<u8> {
    let mut frame = vec![kind];
    frame.extend(channel.to_be_bytes());
    frame.extend((payload.len() as u32).to_be_bytes());
    frame.extend_from_slice(payload);
    frame.push(0xCE);
    frame
}

/// A short string (§4.2.5.3).
pub fn short(text: &str) -> Vec<u8> {
    [&[text.len() as u8][..], text.as_bytes()].concat()
}

/// A long string (§4.2.5.3).
pub fn long(bytes: &[u8]) -> Vec<u8> {
    [&(bytes.len() as u32).to_be_bytes()[..], bytes].concat()
}

/// Classes and methods.
pub const START: (u16, u16) = (10, 10);
/// connection.tune.
pub const TUNE: (u16, u16) = (10, 30);
/// connection.close.
pub const CLOSE: (u16, u16) = (10, 50);
/// queue.declare-ok.
pub const DECLARE_OK: (u16, u16) = (50, 11);
