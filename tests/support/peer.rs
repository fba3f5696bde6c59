//! The two peers of sizegate, a client and a fake broker, with or without TLS.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::ops::{Deref, DerefMut};
use std::sync::mpsc::{Receiver, channel};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rustls::pki_types::ServerName;
use rustls::{
    ClientConfig, ClientConnection, ConnectionCommon, ServerConfig, ServerConnection, SideData,
    StreamOwned,
};
use socket2::{Domain, SockRef, Socket, Type};

use super::DEADLINE;

/// One end of a connection. The test writes and reads every byte.
pub struct Peer {
    stream: Box<dyn Stream>,
    /// The name of this end in failure messages.
    name: &'static str,
}

/// A TCP connection with or without TLS.
trait Stream: Read + Write + Send {
    fn socket(&self) -> &TcpStream;

    /// Ends the stream to the other side, which may still send.
    fn end(&mut self) -> io::Result<()>;

    /// The certificate of the other side, in DER.
    fn certificate(&self) -> Option<Vec<u8>> {
        None
    }
}

impl Stream for TcpStream {
    fn socket(&self) -> &TcpStream {
        self
    }

    fn end(&mut self) -> io::Result<()> {
        self.shutdown(Shutdown::Write)
    }
}

impl<C, S> Stream for StreamOwned<C, TcpStream>
where
    C: DerefMut + Deref<Target = ConnectionCommon<S>> + Send,
    S: SideData,
{
    fn socket(&self) -> &TcpStream {
        &self.sock
    }

    fn end(&mut self) -> io::Result<()> {
        self.conn.send_close_notify();
        self.flush()
    }

    fn certificate(&self) -> Option<Vec<u8>> {
        let certificates = self.conn.peer_certificates()?;
        Some(certificates.first()?.to_vec())
    }
}

impl Peer {
    /// Connects as a client.
    pub fn connect(to: SocketAddr) -> Self {
        let stream = TcpStream::connect_timeout(&to, DEADLINE)
            .unwrap_or_else(|error| panic!("cannot connect to {to}: {error}"));
        Self::new(stream, "client")
    }

    /// Wraps a connection. Reads and writes fail after [`DEADLINE`].
    pub fn new(stream: TcpStream, name: &'static str) -> Self {
        stream.set_read_timeout(Some(DEADLINE)).unwrap();
        stream.set_write_timeout(Some(DEADLINE)).unwrap();
        stream.set_nodelay(true).unwrap();
        let stream = Box::new(stream);
        Self { stream, name }
    }

    /// Completes a TLS handshake with a server of this name.
    pub fn secure(self, config: Arc<ClientConfig>, server: &str) -> io::Result<Self> {
        let server = ServerName::try_from(server.to_owned()).unwrap();
        self.handshake(ClientConnection::new(config, server).unwrap())
    }

    /// Completes a TLS handshake with a client.
    pub fn secure_client(self, config: Arc<ServerConfig>) -> io::Result<Self> {
        self.handshake(ServerConnection::new(config).unwrap())
    }

    fn handshake<C, S>(self, mut connection: C) -> io::Result<Self>
    where
        C: DerefMut + Deref<Target = ConnectionCommon<S>> + Send + 'static,
        S: SideData + 'static,
    {
        let mut socket = self.stream.socket().try_clone()?;
        while connection.is_handshaking() {
            connection.complete_io(&mut socket)?;
        }
        let stream = Box::new(StreamOwned::new(connection, socket));
        Ok(Self { stream, ..self })
    }

    /// The TCP socket.
    pub fn socket(&self) -> &TcpStream {
        self.stream.socket()
    }

    /// The certificate of the other side, in DER.
    pub fn certificate(&self) -> Option<Vec<u8>> {
        self.stream.certificate()
    }

    /// The address of this end.
    pub fn local_addr(&self) -> SocketAddr {
        self.socket().local_addr().unwrap()
    }

    /// Writes all of these bytes.
    pub fn send(&mut self, bytes: impl AsRef<[u8]>) {
        let sent = self.stream.write_all(bytes.as_ref());
        sent.and_then(|()| self.stream.flush())
            .unwrap_or_else(|error| panic!("{} cannot write: {error}", self.name));
    }

    /// Reads this number of bytes.
    pub fn read(&mut self, count: usize) -> Vec<u8> {
        let mut bytes = Vec::new();
        let read = (&mut self.stream)
            .take(count as u64)
            .read_to_end(&mut bytes);
        let seen = hex(&bytes);
        assert!(
            read.is_ok() && bytes.len() == count,
            "{}: {read:?} after {} of {count} bytes: {seen}",
            self.name,
            bytes.len(),
        );
        bytes
    }

    /// Reads one MQTT control packet.
    pub fn read_packet(&mut self) -> Vec<u8> {
        let mut packet = self.read(1);
        let (mut remaining, mut shift) = (0, 0);
        while packet.len() == 1 || packet[packet.len() - 1] & 0x80 != 0 {
            packet.extend(self.read(1));
            remaining |= usize::from(packet[packet.len() - 1] & 0x7F) << shift;
            shift += 7;
        }
        packet.extend(self.read(remaining));
        packet
    }

    /// Reads exactly these bytes. Everything after them stays unread, so the next expectation fails if
    /// other bytes come first.
    pub fn expect(&mut self, expected: impl AsRef<[u8]>, what: &str) {
        let expected = expected.as_ref();
        let seen = self.read(expected.len());
        if let Some(at) = seen.iter().zip(expected).position(|(a, b)| a != b) {
            let from = at.saturating_sub(8);
            let [expected, seen] = [&expected[from..], &seen[from..]].map(hex);
            panic!(
                "{}: {what}: byte {at} differs: expected {expected}, seen {seen}",
                self.name
            );
        }
    }

    /// Reads the regular end of the stream. Further bytes, a reset, or a missing close_notify fail.
    pub fn expect_eof(&mut self, what: &str) {
        let end = self.read_to_the_end();
        assert!(matches!(end, (0, None)), "{}: {what}: {end:?}", self.name);
    }

    /// Reads the end of the connection, which may be a reset. Further bytes fail.
    pub fn expect_gone(&mut self, what: &str) {
        let (count, _) = self.read_to_the_end();
        assert_eq!(count, 0, "{}: {what}", self.name);
    }

    /// Reads until the connection ends, and returns the number of bytes and the error, if any.
    pub fn read_to_the_end(&mut self) -> (usize, Option<io::Error>) {
        let mut bytes = Vec::new();
        let error = self.stream.read_to_end(&mut bytes).err();
        let timeouts = [ErrorKind::WouldBlock, ErrorKind::TimedOut];
        assert!(
            error
                .as_ref()
                .is_none_or(|it| !timeouts.contains(&it.kind())),
            "{}: the connection does not end",
            self.name
        );
        (bytes.len(), error)
    }

    /// Closes the connection with a reset.
    pub fn reset(self) {
        let socket = SockRef::from(self.socket());
        socket.set_linger(Some(Duration::ZERO)).unwrap();
    }

    /// Ends the stream to the other side.
    pub fn end(&mut self) {
        self.stream.end().unwrap();
    }

    /// A second handle to a connection without TLS, to write with while the first one reads.
    pub fn writer(&self) -> Self {
        Self::new(self.socket().try_clone().unwrap(), self.name)
    }
}

impl Read for Peer {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        self.stream.read(into)
    }
}

/// Sends bytes from one peer and reads exactly these at the other, also if no buffer holds them all.
pub fn pass(from: &mut Peer, to: &mut Peer, bytes: &[u8], what: &str) {
    std::thread::scope(|scope| {
        scope.spawn(|| from.send(bytes));
        to.expect(bytes, what);
    });
}

/// A broker that sends nothing by itself.
#[derive(Debug)]
pub struct FakeBroker {
    /// The address on which it listens.
    pub address: SocketAddr,
    accepted: Receiver<TcpStream>,
}

impl FakeBroker {
    /// Listens on a free port of the loopback address.
    pub fn start() -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let address = listener.local_addr().unwrap();
        let (sender, accepted) = channel();
        std::thread::spawn(move || {
            let mut streams = listener.incoming().flatten();
            streams.all(|stream| sender.send(stream).is_ok())
        });
        Self { address, accepted }
    }

    /// Waits for the next connection.
    pub fn accept(&self) -> Peer {
        let stream = self.accepted.recv_timeout(DEADLINE);
        Peer::new(stream.expect("a connection to the broker"), "broker")
    }
}

/// A port of the loopback address on which nothing listens.
///
/// On Linux it is reserved until this process ends: a bound socket that does not listen keeps the
/// system from choosing the port for others, while a server can still listen on it.
pub fn free_port() -> u16 {
    static RESERVED: Mutex<Vec<Socket>> = Mutex::new(Vec::new());
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
    socket.set_reuse_address(true).unwrap();
    let any = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
    socket.bind(&any.into()).unwrap();
    let address = socket.local_addr().unwrap().as_socket().unwrap();
    if cfg!(target_os = "linux") {
        RESERVED.lock().unwrap().push(socket);
    }
    address.port()
}

fn hex(bytes: &[u8]) -> String {
    let shown = bytes.iter().take(48).map(|byte| format!("{byte:02x}"));
    shown.collect::<Vec<_>>().join(" ")
}
