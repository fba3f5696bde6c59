//! The client's side of MQTT over WebSocket, as a stream of bytes.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::TcpStream;

pub(super) struct WebSocket {
    socket: BufReader<TcpStream>,
    /// The unread bytes of the current frame.
    left: u64,
}

impl WebSocket {
    pub(super) fn open(mut socket: TcpStream) -> Self {
        let request = "GET /mqtt HTTP/1.1\r\nHost: broker\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\
            Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Protocol: mqtt\r\n\r\n";
        socket.write_all(request.as_bytes()).unwrap();
        let mut socket = BufReader::new(socket);
        let mut lines = (&mut socket).lines().map(Result::unwrap);
        assert!(lines.next().unwrap().contains(" 101 "));
        lines.find(String::is_empty).unwrap();
        Self { socket, left: 0 }
    }

    /// Reads a big-endian number of `len` bytes.
    fn number(&mut self, len: usize) -> io::Result<u64> {
        let mut bytes = [0; 8];
        self.socket.read_exact(&mut bytes[8 - len..])?;
        Ok(u64::from_be_bytes(bytes))
    }
}

impl Read for WebSocket {
    fn read(&mut self, room: &mut [u8]) -> io::Result<usize> {
        while self.left == 0 {
            self.left = match self.number(2)? & 0x7F {
                126 => self.number(2)?,
                127 => self.number(8)?,
                len => len,
            };
        }
        let len = (&mut self.socket).take(self.left).read(room)?;
        self.left -= len as u64;
        Ok(len)
    }
}

impl Write for WebSocket {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        const WHOLE_BINARY: u8 = 0x82;
        self.socket
            .get_mut()
            .write_all(&wire::websocket::frame(WHOLE_BINARY, bytes))?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
