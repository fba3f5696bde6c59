//! A publisher with confirms and a broker for AMQP 0-9-1, written frame by frame.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};

use support::amqp091::{self as wire, Frame};

use crate::{Done, PATIENCE, PAYLOADS, report};

/// RabbitMQ's default.
pub(crate) const FRAME_MAX: u32 = 131_072;

/// Publishes messages through sizegate on one channel.
pub(crate) fn publish(sidecar: SocketAddr) -> Done<()> {
    let mut stream = connect(sidecar, "demo", "demo", "/")?;
    for size in PAYLOADS {
        stream.write_all(&wire::publish(
            "demo",
            &vec![b'x'; size],
            FRAME_MAX as usize,
        ))?;
        match read_frame(&mut stream)?.payload[..] {
            [0, 60, 0, 80, ..] => report(size, None)?,
            [0, 60, 0, 120, ..] => report(size, Some("basic.nack, and the channel stays open"))?,
            _ => return Err("a confirm was expected".into()),
        }
    }
    Ok(())
}

/// Logs in, and opens a channel with confirms.
pub(crate) fn connect(
    sidecar: SocketAddr,
    user: &str,
    name: &str,
    vhost: &str,
) -> io::Result<TcpStream> {
    let mut stream = TcpStream::connect(sidecar)?;
    stream.set_read_timeout(Some(PATIENCE))?;
    for (request, mut answer) in [
        (wire::HEADER.to_vec(), wire::start()),
        (wire::start_ok(user, "demo", name), wire::tune(FRAME_MAX)),
        (
            [wire::tune_ok(FRAME_MAX), wire::open(vhost)].concat(),
            wire::open_ok(),
        ),
        (wire::open_channel(), wire::open_channel_ok()),
    ] {
        stream.write_all(&request)?;
        stream.read_exact(&mut answer)?;
    }
    Ok(stream)
}

/// Starts a broker that confirms all messages and drops them.
pub(crate) fn start_broker() -> io::Result<SocketAddr> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let address = listener.local_addr();
    std::thread::spawn(move || {
        for stream in listener.incoming().map_while(Result::ok) {
            std::thread::spawn(move || serve(stream));
        }
    });
    address
}

fn serve(mut stream: TcpStream) -> io::Result<()> {
    const METHOD: u8 = 1;
    const HEADER: u8 = 2;
    const BODY: u8 = 3;
    stream.read_exact(&mut [0; wire::HEADER.len()])?;
    stream.write_all(&wire::start())?;
    let (mut tag, mut missing) = (0, 0);
    loop {
        let frame = read_frame(&mut stream)?;
        match (frame.kind, &frame.payload[..]) {
            // connection.start-ok, connection.open, confirm.select and connection.close.
            (METHOD, [0, 10, 0, 11, ..]) => stream.write_all(&wire::tune(FRAME_MAX))?,
            (METHOD, [0, 10, 0, 40, ..]) => stream.write_all(&wire::open_ok())?,
            (METHOD, [0, 85, 0, 10, ..]) => stream.write_all(&wire::open_channel_ok())?,
            (METHOD, [0, 10, 0, 50, ..]) => {
                return stream.write_all(&wire::method(0, (10, 51), &[]));
            }
            (HEADER, [_, _, _, _, size @ ..]) => {
                missing = size.first_chunk().copied().map_or(0, u64::from_be_bytes);
            }
            (BODY, body) => {
                missing = missing.saturating_sub(body.len() as u64);
                if missing == 0 {
                    tag += 1;
                    stream.write_all(&wire::ack(tag, false))?;
                }
            }
            _ => {}
        }
    }
}

/// Unlike `Frame::read`, it does not panic when the peer leaves.
pub(crate) fn read_frame(stream: &mut TcpStream) -> io::Result<Frame> {
    let mut head = [0; 7];
    stream.read_exact(&mut head)?;
    let [kind, _, _, size @ ..] = head;
    let mut payload = vec![0; u32::from_be_bytes(size) as usize];
    stream.read_exact(&mut payload)?;
    let mut frame_end = [0];
    stream.read_exact(&mut frame_end)?;
    Ok(Frame { kind, payload })
}
