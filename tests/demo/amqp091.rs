//! A publisher with confirms and a broker for AMQP 0-9-1, written frame by frame.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};

use support::amqp091::{self as wire, Frame};

use crate::{Done, PATIENCE, PAYLOADS, report};

/// Larger than all payloads, so that each message has three frames: method, header and body.
const FRAME_MAX: u32 = 131_072;

/// Publishes messages through sizegate on one channel.
pub(crate) fn publish(sidecar: SocketAddr) -> Done<()> {
    let mut stream = TcpStream::connect(sidecar)?;
    stream.set_read_timeout(Some(PATIENCE))?;
    for (request, mut answer) in handshake() {
        stream.write_all(&request)?;
        stream.read_exact(&mut answer)?;
    }
    for size in PAYLOADS {
        stream.write_all(&wire::publish(
            "demo",
            &vec![b'x'; size],
            FRAME_MAX as usize,
        ))?;
        match Frame::read(&mut stream).payload[..] {
            [0, 60, 0, 80, ..] => report(size, None)?,
            [0, 60, 0, 120, ..] => report(size, Some("basic.nack, and the channel stays open"))?,
            _ => return Err("a confirm was expected".into()),
        }
    }
    Ok(())
}

/// Starts a broker that confirms all messages of one client and drops them.
pub(crate) fn start_broker() -> io::Result<SocketAddr> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let address = listener.local_addr();
    std::thread::spawn(move || serve(listener.accept()?.0));
    address
}

fn serve(mut stream: TcpStream) -> io::Result<()> {
    const BODY: u8 = 3;
    for (mut request, answer) in handshake() {
        stream.read_exact(&mut request)?;
        stream.write_all(&answer)?;
    }
    let mut tag = 0;
    while stream.peek(&mut [0])? > 0 {
        if Frame::read(&mut stream).kind == BODY {
            tag += 1;
            stream.write_all(&wire::ack(tag, false))?;
        }
    }
    Ok(())
}

/// The client's requests with the broker's answers.
fn handshake() -> [(Vec<u8>, Vec<u8>); 4] {
    [
        (wire::HEADER.to_vec(), wire::start()),
        (
            wire::start_ok("demo", "demo", "demo"),
            wire::tune(FRAME_MAX),
        ),
        (
            [wire::tune_ok(FRAME_MAX), wire::open("/")].concat(),
            wire::open_ok(),
        ),
        (wire::open_channel(), wire::open_channel_ok()),
    ]
}
