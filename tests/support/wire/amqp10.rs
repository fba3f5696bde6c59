//! AMQP 1.0 as bytes, written from the specification and without the product's own encoders.
//!
//! All peers use session 0 on channel 0, and the same handle for both sides of a link.

use std::io::Read;

/// The protocol header (§2.2).
pub const HEADER: &[u8] = b"AMQP\x00\x01\x00\x00";
/// The protocol header of the SASL layer (§5.3.1).
pub const SASL_HEADER: &[u8] = b"AMQP\x03\x01\x00\x00";
/// The empty frame, which is a sign of life (§2.4.5).
pub const EMPTY: &[u8] = &[0, 0, 0, 8, 2, 0, 0, 0];

/// A link.
#[derive(Clone, Copy, Debug)]
pub struct Link {
    /// The handle on both sides.
    pub handle: u32,
    /// The address of the source and the target.
    pub address: &'static str,
}

/// A received frame.
#[derive(Clone, Debug)]
pub struct Frame {
    /// The descriptor of the performative; none in an empty frame.
    pub code: Option<u8>,
    /// The complete frame.
    pub bytes: Vec<u8>,
}

impl Frame {
    /// Reads a frame.
    pub fn read(peer: &mut impl Read) -> Self {
        let mut bytes = vec![0; 8];
        peer.read_exact(&mut bytes).expect("a frame header");
        let len = u32::from_be_bytes([bytes[0], bytes[1], bytes[2], bytes[3]]);
        bytes.resize(len as usize, 0);
        peer.read_exact(&mut bytes[8..]).expect("a whole frame");
        // The descriptor follows 0x00 and 0x53.
        let code = bytes.get(usize::from(bytes[4]) * 4 + 2).copied();
        Self { code, bytes }
    }

    /// Reads frames until one has this performative.
    pub fn read_until(peer: &mut impl Read, code: u8) -> Self {
        loop {
            let frame = Self::read(peer);
            if frame.code == Some(code) {
                return frame;
            }
        }
    }

    /// Whether these bytes are in the frame.
    pub fn contains(&self, bytes: &[u8]) -> bool {
        self.bytes.windows(bytes.len()).any(|it| it == bytes)
    }
}

/// open with a container-id and a max-frame-size.
pub fn open(container: &str, max_frame_size: u32) -> Vec<u8> {
    let fields = [text(container), NULL.to_vec(), uint(max_frame_size)];
    performative(OPEN, &fields)
}

/// open of a client with a container-id and a hostname.
pub fn open_at(container: &str, hostname: &str) -> Vec<u8> {
    performative(OPEN, &[text(container), text(hostname)])
}

/// open of a client with a container-id, a hostname, and a token of any length among its properties.
pub fn open_with(container: &str, hostname: &str, token: &str) -> Vec<u8> {
    let value = [
        &[0xB1][..],
        &(token.len() as u32).to_be_bytes(),
        token.as_bytes(),
    ]
    .concat();
    let mut properties = list(&[symbol("token"), value]);
    // A map is written like a list.
    properties[0] = 0xD1;
    let mut fields = vec![NULL.to_vec(); 10];
    fields[0] = text(container);
    fields[1] = text(hostname);
    fields[9] = properties;
    performative(OPEN, &fields)
}

/// open of a broker that names its product in its properties.
pub fn open_of(product: &str) -> Vec<u8> {
    let entry = [symbol("product"), text(product)].concat();
    let properties = [&[0xC1, 1 + entry.len() as u8, 2][..], &entry].concat();
    let mut fields = vec![NULL.to_vec(); 10];
    fields[0] = text("broker");
    fields[9] = properties;
    performative(OPEN, &fields)
}

/// sasl-mechanisms that offers PLAIN.
pub fn sasl_mechanisms() -> Vec<u8> {
    sasl(0x40, &[symbol("PLAIN")])
}

/// sasl-init with the mechanism ANONYMOUS.
pub fn sasl_init() -> Vec<u8> {
    sasl(SASL_INIT, &[symbol("ANONYMOUS")])
}

/// sasl-init with the mechanism PLAIN.
pub fn sasl_plain(user: &str, password: &str) -> Vec<u8> {
    let mut response = text(&format!("\0{user}\0{password}"));
    response[0] = 0xA0;
    sasl(SASL_INIT, &[symbol("PLAIN"), response])
}

/// sasl-outcome that refuses the credentials.
pub fn sasl_refusal() -> Vec<u8> {
    sasl(0x44, &[vec![0x50, 1]])
}

fn sasl(code: u8, fields: &[Vec<u8>]) -> Vec<u8> {
    let mut frame = performative(code, fields);
    frame[5] = 1;
    frame
}

/// begin with windows that never close.
pub fn begin(remote_channel: Option<u16>) -> Vec<u8> {
    let remote = remote_channel.map_or(NULL.to_vec(), |channel| {
        [&[0x60][..], &channel.to_be_bytes()].concat()
    });
    performative(BEGIN, &[remote, uint(0), uint(WINDOW), uint(WINDOW)])
}

/// attach of the sender.
pub fn attach_sender(link: Link) -> Vec<u8> {
    attach(link, false)
}

/// attach of the receiver.
pub fn attach_receiver(link: Link) -> Vec<u8> {
    attach(link, true)
}

/// detach that closes the link.
pub fn detach(link: Link) -> Vec<u8> {
    performative(DETACH, &[uint(link.handle), boolean(true)])
}

/// end without an error.
pub fn end() -> Vec<u8> {
    performative(END, &[])
}

/// flow with credit for the first deliveries of a link.
pub fn flow(link: Link, credit: u32) -> Vec<u8> {
    let session = [uint(0), uint(WINDOW), uint(0), uint(WINDOW)];
    let link = [uint(link.handle), uint(0), uint(credit)];
    performative(FLOW, &[&session[..], &link].concat())
}

/// A delivery in one transfer.
pub fn transfer(link: Link, id: u32, settled: bool, payload: &[u8]) -> Vec<u8> {
    delivery(link, id, settled, payload, u32::MAX)
}

/// The delivery-id in each frame of a [`delivery`]: after the frame header, the descriptor, the list header, the handle
/// and a constructor.
pub const DELIVERY_ID: std::ops::Range<usize> = 26..30;

/// A delivery in as few transfers as `max_frame_size` allows.
pub fn delivery(
    link: Link,
    id: u32,
    settled: bool,
    payload: &[u8],
    max_frame_size: u32,
) -> Vec<u8> {
    let head = |more| {
        let tag = [&[0xA0, 4][..], &id.to_be_bytes()].concat();
        let (settled, more) = (boolean(settled), boolean(more));
        let fields = [uint(link.handle), uint(id), tag, uint(0), settled, more];
        performative(TRANSFER, &fields)
    };
    let mut pieces = payload
        .chunks(max_frame_size as usize - head(true).len())
        .peekable();
    let mut bytes = Vec::with_capacity(payload.len() + payload.len() / 32 + 64);
    while let Some(piece) = pieces.next() {
        let head = head(pieces.peek().is_some());
        bytes.extend(((head.len() + piece.len()) as u32).to_be_bytes());
        bytes.extend([&head[4..], piece].concat());
    }
    bytes
}

/// disposition of the receiver that settles a delivery in the state with this descriptor.
pub fn settled(id: u32, state: u8) -> Vec<u8> {
    let state = vec![0x00, 0x53, state, 0x45];
    let fields = [boolean(true), uint(id), uint(id), boolean(true), state];
    performative(DISPOSITION, &fields)
}

/// A message of `size` bytes: one data section (§3.2.6).
pub fn message(size: usize) -> Vec<u8> {
    data(&vec![b'm'; size - 8])
}

/// A message with this body.
pub fn data(body: &[u8]) -> Vec<u8> {
    let len = (body.len() as u32).to_be_bytes();
    [&[0x00, 0x53, 0x75, 0xB0][..], &len, body].concat()
}

fn attach(link: Link, is_receiver: bool) -> Vec<u8> {
    let terminus = |code| described(code, &[text(link.address)]);
    let initial_delivery_count = if is_receiver { NULL.to_vec() } else { uint(0) };
    // snd-settle-mode mixed and rcv-settle-mode first.
    let fields = [
        text(&format!("{}-{}", link.address, link.handle)),
        uint(link.handle),
        boolean(is_receiver),
        vec![0x50, 2],
        vec![0x50, 0],
        terminus(0x28),
        terminus(0x29),
        NULL.to_vec(),
        NULL.to_vec(),
        initial_delivery_count,
    ];
    performative(ATTACH, &fields)
}

/// A frame: size, doff, type, channel, descriptor, list.
pub fn described(code: u8, fields: &[Vec<u8>]) -> Vec<u8> {
    [&[0x00, 0x53, code][..], &list(fields)].concat()
}

pub fn performative(code: u8, fields: &[Vec<u8>]) -> Vec<u8> {
    let fields = list(fields);
    let size = (11 + fields.len() as u32).to_be_bytes();
    [&size[..], &[2, 0, 0, 0, 0x00, 0x53, code], &fields].concat()
}

fn list(fields: &[Vec<u8>]) -> Vec<u8> {
    let (count, fields) = (fields.len() as u32, fields.concat());
    let size = (4 + fields.len() as u32).to_be_bytes();
    [&[0xD0][..], &size, &count.to_be_bytes(), &fields].concat()
}

fn text(text: &str) -> Vec<u8> {
    [&[0xA1, text.len() as u8][..], text.as_bytes()].concat()
}

fn symbol(name: &str) -> Vec<u8> {
    [&[0xA3, name.len() as u8][..], name.as_bytes()].concat()
}

fn uint(number: u32) -> Vec<u8> {
    [&[0x70][..], &number.to_be_bytes()].concat()
}

fn boolean(value: bool) -> Vec<u8> {
    vec![if value { 0x41 } else { 0x42 }]
}

const NULL: &[u8] = &[0x40];
/// More frames than any test sends.
const WINDOW: u32 = 1 << 30;

/// Descriptors of the performatives (§2.7).
pub const OPEN: u8 = 0x10;
/// See [`OPEN`].
pub const BEGIN: u8 = 0x11;
/// See [`OPEN`].
pub const ATTACH: u8 = 0x12;
/// See [`OPEN`].
pub const FLOW: u8 = 0x13;
/// See [`OPEN`].
pub const TRANSFER: u8 = 0x14;
/// See [`OPEN`].
pub const DISPOSITION: u8 = 0x15;
/// See [`OPEN`].
pub const DETACH: u8 = 0x16;
/// See [`OPEN`].
pub const END: u8 = 0x17;
/// See [`OPEN`].
pub const CLOSE: u8 = 0x18;
/// Descriptor of a SASL frame (§5.3.3).
const SASL_INIT: u8 = 0x41;
/// Descriptors of delivery states (§3.4).
pub const ACCEPTED: u8 = 0x24;
/// See [`ACCEPTED`].
pub const REJECTED: u8 = 0x25;
