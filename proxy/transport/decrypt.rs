//! Passes the records of a socket to rustls.
//!
//! tokio-rustls does this for the handshake, and it does all writing. But its reads cannot stop between two
//! [`Records`].

use std::io::{self, ErrorKind, Read, Write};
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_rustls::rustls::ConnectionCommon;

use super::Records;

/// A socket as rustls calls it: `WouldBlock` stands for pending.
pub(super) struct RecordSocket<'a, 'b, S> {
    socket: Pin<&'a mut S>,
    records: &'a mut Records,
    cx: &'a mut Context<'b>,
}

impl<'a, 'b, S: AsyncRead + AsyncWrite + Unpin> RecordSocket<'a, 'b, S> {
    pub(super) fn new(
        socket: &'a mut S,
        records: &'a mut Records,
        cx: &'a mut Context<'b>,
    ) -> Self {
        Self {
            socket: Pin::new(socket),
            records,
            cx,
        }
    }

    /// Reads until rustls has bytes for `room`. Returns their number, which is 0 at the end of the stream.
    pub(super) fn decrypt<Side>(
        mut self,
        connection: &mut ConnectionCommon<Side>,
        room: &mut [u8],
    ) -> Poll<io::Result<usize>> {
        loop {
            match connection.reader().read(room) {
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                // Each protocol here has its own message lengths, so it detects truncation itself (RFC 8446 §6.1).
                Err(error) if error.kind() == ErrorKind::UnexpectedEof => {
                    return Poll::Ready(Ok(0));
                }
                read => return Poll::Ready(read),
            }

            match connection.read_tls(&mut self) {
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Poll::Pending,
                read => read?,
            };
            if let Err(fault) = connection.process_new_packets() {
                // An alert tells the peer what was wrong. After a fault, a flush would no longer send it.
                while let Ok(1..) = connection.write_tls(&mut self) {}
                return Poll::Ready(Err(io::Error::new(ErrorKind::InvalidData, fault)));
            }
        }
    }
}

impl<S: AsyncRead> Read for RecordSocket<'_, '_, S> {
    fn read(&mut self, room: &mut [u8]) -> io::Result<usize> {
        let most = room.len().min(self.records.readable());
        let mut room = ReadBuf::new(room.split_at_mut(most).0);
        let socket = self.socket.as_mut();
        if most == 0 || socket.poll_read(self.cx, &mut room)?.is_pending() {
            self.records.pause();
            return Err(ErrorKind::WouldBlock.into());
        }
        self.records.advance(room.filled());
        Ok(room.filled().len())
    }
}

impl<S: AsyncWrite> Write for RecordSocket<'_, '_, S> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self.socket.as_mut().poll_write(self.cx, bytes) {
            Poll::Ready(written) => written,
            Poll::Pending => Err(ErrorKind::WouldBlock.into()),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
