//! The parts that the strict client and the strict broker have in common.
//!
//! Each sends only frames that are allowed, and fails at the first frame that it may not be sent.

pub mod broker;
pub mod client;

use std::collections::{BTreeMap, VecDeque};

use parsers::Parsed;
use parsers::amqp091::{
    FrameHeader, FrameType, Method, Version, content_header, frame_header, method,
};
use wire::amqp091::*;

/// What a client learns about a publish.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    Returned(u16),
    Nacked,
    Acked,
}

/// A message that a peer has sent.
#[derive(Clone, Debug)]
pub struct Sent {
    pub channel: u16,
    /// How often the channel had been opened.
    pub life: u32,
    /// Whether the channel has confirms.
    pub is_confirmed: bool,
    pub size: usize,
    /// Whether no acknowledgement is expected; for deliveries only.
    pub no_ack: bool,
}

/// The frames that a peer sends. Between the frames of a content there may be frames of other channels.
#[derive(Debug, Default)]
pub struct Wire {
    pub output: Vec<u8>,
    /// The rest of the content that each channel is sending.
    rest: BTreeMap<u16, VecDeque<Vec<u8>>>,
}

impl Wire {
    /// Sends a method, after the rest of the content on its channel.
    pub fn send(&mut self, channel: u16, method: Vec<u8>) {
        self.push(channel, usize::MAX);
        self.output.extend(method);
    }

    /// Sends a method, and keeps its content for [`Wire::push`].
    pub fn begin(&mut self, method: Vec<u8>, number: u32, sent: &Sent, pieces: usize) {
        self.send(sent.channel, method);
        let body = body(number, sent.size - PROPERTIES);
        let header = Message::on(sent.channel, body.len()).header_with(&properties(number));
        let mut rest = VecDeque::from([header]);
        let each = body.len().div_ceil(pieces).max(1);
        for piece in body.chunks(each) {
            rest.push_back(frame(3, sent.channel, piece));
            // An empty frame is allowed while a part of the body is missing.
            rest.push_back(frame(3, sent.channel, b""));
        }
        rest.truncate(rest.len().max(2) - 1);
        self.rest.insert(sent.channel, rest);
    }

    /// Sends up to so many frames of the content on a channel.
    pub fn push(&mut self, channel: u16, frames: usize) {
        let rest = self.rest.entry(channel).or_default();
        let frames = frames.min(rest.len());
        for frame in rest.drain(..frames) {
            self.output.extend(frame);
        }
    }
}

/// Puts frames together to methods and complete contents.
#[derive(Debug)]
pub struct Assembler {
    /// The largest frame that it accepts.
    pub frame_max: usize,
    input: Vec<u8>,
    contents: BTreeMap<u16, Item>,
}

/// A method, with its content if it has one.
#[derive(Debug)]
pub struct Item {
    pub channel: u16,
    frame: Vec<u8>,
    /// The property flags and properties, once the content header has arrived.
    pub properties: Option<Vec<u8>>,
    body_size: usize,
    pub body: Vec<u8>,
}

impl Item {
    pub fn method(&self) -> Method<'_> {
        let Ok(Parsed::Value(header)) = frame_header(&self.frame) else {
            panic!("not a frame: {self}");
        };
        method(Version::V091, &header, &self.frame).expect("a method")
    }

    /// The numbers of the class and the method.
    pub fn id(&self) -> (u16, u16) {
        let number = |at: usize| u16::from_be_bytes([self.frame[at], self.frame[at + 1]]);
        (number(7), number(9))
    }
}

impl std::fmt::Display for Item {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}", self.frame.escape_ascii())
    }
}

impl Default for Assembler {
    fn default() -> Self {
        Self {
            frame_max: FRAME_MAX,
            input: Vec::new(),
            contents: BTreeMap::new(),
        }
    }
}

impl Assembler {
    /// Adds input and returns everything that is complete.
    pub fn take(&mut self, bytes: &[u8]) -> Vec<Item> {
        self.input.extend_from_slice(bytes);
        let mut items = Vec::new();
        loop {
            let header = match frame_header(&self.input).expect("a frame header") {
                Parsed::Value(header) if header.frame_len() <= self.input.len() => header,
                _ => return items,
            };
            assert!(
                header.frame_len() <= self.frame_max,
                "a frame that is too long: {header:?}"
            );
            let frame: Vec<u8> = self.input.drain(..header.frame_len()).collect();
            assert_eq!(frame.last(), Some(&0xCE), "{}", frame.escape_ascii());
            items.extend(self.frame(&header, frame));
        }
    }

    /// Whether no frame and no content is incomplete.
    pub fn is_empty(&self) -> bool {
        self.input.is_empty() && self.contents.is_empty()
    }

    fn frame(&mut self, header: &FrameHeader, frame: Vec<u8>) -> Option<Item> {
        let channel = header.channel.0;
        let payload = &frame[7..frame.len() - 1];
        let open = self.contents.get_mut(&channel);
        match (header.frame_type, open) {
            (FrameType::Heartbeat, _) => return None,
            (FrameType::Method, None) => {
                let item = Item {
                    channel,
                    frame,
                    properties: None,
                    body_size: 0,
                    body: Vec::new(),
                };
                // publish, return, deliver and get-ok
                if !matches!(item.id(), (60, 40 | 50 | 60 | 71)) {
                    return Some(item);
                }
                self.contents.insert(channel, item);
                return None;
            }
            (FrameType::Header, Some(item)) if item.properties.is_none() => {
                let Ok(Parsed::Value(content)) = content_header(header, &frame) else {
                    panic!("not a content header: {}", frame.escape_ascii());
                };
                item.properties = Some(payload[12..].to_vec());
                item.body_size = content.body_size as usize;
            }
            (FrameType::Body, Some(item)) if item.properties.is_some() => {
                item.body.extend_from_slice(payload);
                assert!(item.body.len() <= item.body_size, "too much of a body");
            }
            _ => panic!("not allowed here: {}", frame.escape_ascii()),
        }
        let is_complete = |item: &Item| item.body.len() == item.body_size;
        let item = self.contents.remove(&channel)?;
        if is_complete(&item) {
            return Some(item);
        }
        self.contents.insert(channel, item);
        None
    }
}

/// The largest frame that both sides accept, unless a test chooses another.
pub const FRAME_MAX: usize = 4_096;
/// The size of the properties of each message.
pub const PROPERTIES: usize = 5;

/// The body of a message; no part of it can be mistaken for another.
pub fn body(number: u32, size: usize) -> Vec<u8> {
    crate::payload(&number.to_be_bytes(), size)
}

/// The properties of a message: its number as correlation-id.
pub fn properties(number: u32) -> Vec<u8> {
    [b"\x04\0\x04", format!("{number:04}").as_bytes()].concat()
}

/// The number of a message, which is its routing key.
pub fn number(routing_key: &[u8]) -> u32 {
    String::from_utf8_lossy(routing_key)
        .parse()
        .expect("a number")
}
