//! Clients that send messages through a proxy.

use std::io::{ErrorKind, Read, Write};
use std::net::{IpAddr, Shutdown, SocketAddr, TcpStream};
use std::sync::Arc;
use std::time::{Duration, Instant};

use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ClientConnection, StreamOwned};

use crate::traffic::Traffic;

/// How messages are sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Pattern {
    /// As many as possible, with this number of connections and of messages in each write.
    Flood(usize, usize),
    /// 20,000 a second over 50 connections.
    Paced,
    /// One after the other, each after the acknowledgement of the last one.
    RoundTrips,
    /// One on each new connection.
    Connections,
    /// One on each of this number of connections, which then stay idle.
    Idle(usize),
    /// As many as possible, all over the limit. Answers are not read.
    Refused,
    /// One over the limit on each new connection.
    RefusedConnections,
    /// From the broker to this number of subscribers.
    Deliver(usize),
}

impl Pattern {
    pub(crate) fn is_refused(self) -> bool {
        matches!(self, Self::Refused | Self::RefusedConnections)
    }
}

/// The clients of a measurement.
pub(crate) struct Load<'a> {
    pub(crate) pattern: Pattern,
    pub(crate) traffic: &'a Traffic,
    pub(crate) proxy: SocketAddr,
    pub(crate) tls: Option<Arc<ClientConfig>>,
}

/// A connected client.
pub(crate) struct Client<'a> {
    stream: Box<dyn Stream>,
    traffic: &'a Traffic,
    /// The messages of the next write.
    batch: Vec<u8>,
    ack_len: usize,
    /// Received bytes of an incomplete acknowledgement.
    received: Vec<u8>,
    sent: u64,
    /// At most `sent`.
    acknowledged: u64,
}

pub(crate) trait Stream: Read + Write {}

impl<S: Read + Write> Stream for S {}

impl<'a> Load<'a> {
    /// Connects the clients that the pattern needs from the beginning.
    pub(crate) fn connect(&self) -> Vec<Client<'a>> {
        let (connections, batch) = match self.pattern {
            Pattern::Flood(connections, batch) => (connections, batch),
            Pattern::Paced => (50, 1),
            Pattern::RoundTrips | Pattern::Refused => (1, 1),
            Pattern::Connections | Pattern::RefusedConnections | Pattern::Deliver(_) => (0, 1),
            Pattern::Idle(connections) => (connections, 1),
        };
        (0..connections).map(|_| self.client(batch)).collect()
    }

    /// Sends messages for this time, and returns the number of messages and the round trip times.
    pub(crate) fn run(&self, clients: &mut [Client<'a>], span: Duration) -> (u64, Vec<Duration>) {
        let (start, mut count, mut round_trips) = (Instant::now(), 0, Vec::new());
        let mut due = start;
        // Up to 16 MiB and 1,000 messages are unacknowledged.
        let in_flight = ((16 << 20) / self.traffic.message.len() as u64).min(1_000);
        while start.elapsed() < span {
            match self.pattern {
                Pattern::Connections => count += self.client(1).send(0),
                Pattern::RefusedConnections => count += self.send_on_a_new_connection(),
                _ => {}
            }
            for client in clients.iter_mut() {
                let before = Instant::now();
                if self.pattern == Pattern::Paced {
                    std::thread::sleep(due.saturating_duration_since(before));
                    due += Duration::from_micros(50);
                }
                count += client.send(match self.pattern {
                    Pattern::Flood(..) => in_flight,
                    Pattern::Refused => u64::MAX,
                    _ => 0,
                });
                if self.pattern == Pattern::RoundTrips {
                    round_trips.push(before.elapsed());
                }
            }
            if matches!(self.pattern, Pattern::Idle(_)) {
                break;
            }
        }
        (count, round_trips)
    }

    /// Sends one message, and waits until the proxy has read all of it.
    fn send_on_a_new_connection(&self) -> u64 {
        let mut socket = TcpStream::connect(self.proxy).unwrap();
        let mut client = self.greet(socket.try_clone().unwrap(), 0);
        client.stream.write_all(&self.traffic.message).unwrap();
        socket.shutdown(Shutdown::Write).unwrap();
        socket.read_to_end(&mut Vec::new()).unwrap();
        1
    }

    fn client(&self, batch: usize) -> Client<'a> {
        self.greet(TcpStream::connect(self.proxy).unwrap(), batch)
    }

    fn greet(&self, stream: TcpStream, batch: usize) -> Client<'a> {
        stream.set_nodelay(true).unwrap();
        stream
            .set_read_timeout(Some(Duration::from_secs(10)))
            .unwrap();
        let mut stream = secure(stream, self.tls.as_ref());
        for [client, broker] in &self.traffic.greeting {
            stream
                .write_all(client)
                .and_then(|()| stream.flush())
                .unwrap();
            let mut answer = vec![0; broker.len()];
            stream.read_exact(&mut answer).unwrap();
            assert_eq!(answer, *broker);
        }
        let mut ack = Vec::new();
        self.traffic.acknowledge(0..1, &mut ack);
        Client {
            stream,
            traffic: self.traffic,
            batch: self.traffic.message.repeat(batch),
            ack_len: ack.len(),
            received: Vec::new(),
            sent: 0,
            acknowledged: 0,
        }
    }
}

impl Client<'_> {
    /// Sends a batch, waits until at most `most` messages are unacknowledged, and returns their number.
    pub(crate) fn send(&mut self, most: u64) -> u64 {
        self.traffic.number(&mut self.batch, self.sent);
        self.stream
            .write_all(&self.batch)
            .and_then(|()| self.stream.flush())
            .unwrap();
        let count = (self.batch.len() / self.traffic.message.len()) as u64;
        self.sent += count;
        while self.ack_len > 0 && self.sent - self.acknowledged > most {
            let mut buffer = [0; 4_096];
            match self.stream.read(&mut buffer) {
                Ok(0) => panic!("the proxy closed the connection"),
                Ok(read) => self.received.extend_from_slice(&buffer[..read]),
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => panic!("no acknowledgement: {error}"),
            }
            let complete = self.received.len() / self.ack_len * self.ack_len;
            let acks: Vec<u8> = self.received.drain(..complete).collect();
            if !acks.is_empty() {
                self.acknowledged =
                    self.traffic
                        .acknowledged(self.acknowledged, &acks, self.ack_len);
            }
        }
        count
    }
}

/// Adds TLS to a socket if there is a configuration.
pub(crate) fn secure(stream: TcpStream, tls: Option<&Arc<ClientConfig>>) -> Box<dyn Stream> {
    match tls {
        None => Box::new(stream),
        Some(config) => {
            let name = ServerName::from(IpAddr::from([127, 0, 0, 1]));
            let connection = ClientConnection::new(Arc::clone(config), name).unwrap();
            Box::new(StreamOwned::new(connection, stream))
        }
    }
}
