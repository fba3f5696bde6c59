//! A client and a broker that do only what a test tells them, with the relay between them or on one socket.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use peers::Side::{Broker, Client};
use support::From;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, sleep};

use super::dial::BrokerPort;
use super::network::{SimEnd, SimSocket};
use super::scene::{Dial, Scene, Transport};
use super::seeds;
use super::stream::Io;
use super::transports::streams;
use crate::relay::Relay;
use crate::relay::tests::harness::runner::spawn_relay;

pub(in crate::relay::tests) struct Line {
    pub(in crate::relay::tests) client: Puppet,
    pub(in crate::relay::tests) broker: Puppet,
}

/// One peer.
pub(in crate::relay::tests) struct Puppet {
    pub(in crate::relay::tests) socket: SimSocket,
    stream: Box<dyn Io>,
    uses_websocket: bool,
    /// What its socket has not taken yet.
    output: Vec<u8>,
    /// What it has read, with the framing of WebSocket.
    pub(in crate::relay::tests) heard: Vec<u8>,
    pub(in crate::relay::tests) reads: bool,
    pub(in crate::relay::tests) has_failed_to_write: bool,
}

impl Line {
    pub(in crate::relay::tests) fn direct() -> Self {
        let [client, broker] = SimSocket::pair([WINDOW; 2])
            .map(|socket| Puppet::new(Box::new(socket.clone()), socket));
        Self { client, broker }
    }

    pub(in crate::relay::tests) async fn relayed(
        shared: &Arc<Relay>,
        transport: Transport,
        dial: Dial,
    ) -> Self {
        let scene = &Scene {
            transport,
            ..seeds::ordinary(0)
        };
        let [client, near_client] = SimSocket::pair([WINDOW; 2]);
        let [near_broker, broker] = SimSocket::pair([WINDOW; 2]);
        let (client_io, to_client) = streams(scene, Client, &client, &near_client).await;
        let (broker_io, to_broker) = streams(scene, Broker, &broker, &near_broker).await;

        let port = Arc::new(BrokerPort::new(dial, to_broker));
        spawn_relay(shared, to_client, move || {
            let port = Arc::clone(&port);
            async move { port.connect().await }
        });

        let mut client = Puppet::new(client_io, client);
        client.uses_websocket = transport == Transport::WebSocket;
        let broker = Puppet::new(broker_io, broker);
        Self { client, broker }
    }

    /// Lets the peers send these bytes one after the other.
    pub(in crate::relay::tests) async fn play(&mut self, steps: &[(From, Vec<u8>)]) {
        for (from, bytes) in steps {
            match from {
                From::Client => self.client.send(bytes),
                From::Broker => self.broker.send(bytes),
            }
            self.run(3 * TICK).await;
        }
    }

    /// Lets the network and the relay work for this time.
    pub(in crate::relay::tests) async fn run(&mut self, time: Duration) {
        let end = Instant::now() + time;
        while Instant::now() < end {
            self.act();
            sleep(TICK).await;
        }
    }

    pub(in crate::relay::tests) fn act(&mut self) {
        for peer in [&mut self.client, &mut self.broker] {
            peer.write();
            peer.socket.carry(usize::MAX);
            peer.read();
        }
    }
}

impl Puppet {
    fn new(stream: Box<dyn Io>, socket: SimSocket) -> Self {
        Self {
            socket,
            stream,
            uses_websocket: false,
            output: Vec::new(),
            heard: Vec::new(),
            reads: true,
            has_failed_to_write: false,
        }
    }

    pub(in crate::relay::tests) fn send(&mut self, bytes: &[u8]) {
        match self.uses_websocket {
            true => self.output.extend(support::websocket::frame(0x82, bytes)),
            false => self.output.extend_from_slice(bytes),
        }
        self.write();
    }

    /// Whether its socket has taken all that it has sent.
    pub(in crate::relay::tests) fn may_send(&self) -> bool {
        self.output.is_empty() && !self.has_failed_to_write
    }

    pub(in crate::relay::tests) fn has_heard(&self, bytes: &[u8]) -> bool {
        self.heard.windows(bytes.len()).any(|heard| heard == bytes)
    }

    pub(in crate::relay::tests) fn reset(&mut self) {
        self.socket.with(|end| end.aborts = true);
        self.socket.close();
    }

    pub(in crate::relay::tests) fn is_reset(&self) -> bool {
        self.socket.with(|end| end.reset.is_some())
    }

    /// Whether a write has failed, or it has read up to the end of the stream.
    pub(in crate::relay::tests) fn has_seen_the_end(&self) -> bool {
        let is_at_end = |end: &mut SimEnd| end.unread.is_empty() && end.fin.or(end.reset).is_some();
        self.has_failed_to_write || self.reads && self.socket.with(is_at_end)
    }

    fn write(&mut self) {
        let cx = &mut Context::from_waker(Waker::noop());
        while !self.output.is_empty() && !self.has_failed_to_write {
            match Pin::new(&mut self.stream).poll_write(cx, &self.output) {
                Poll::Ready(Ok(len)) => drop(self.output.drain(..len)),
                Poll::Ready(Err(_)) => self.has_failed_to_write = true,
                Poll::Pending => return,
            }
        }
        let flushed = Pin::new(&mut self.stream).poll_flush(cx);
        self.has_failed_to_write |= matches!(flushed, Poll::Ready(Err(_)));
    }

    fn read(&mut self) {
        let cx = &mut Context::from_waker(Waker::noop());
        let mut room = Box::new_uninit_slice(WINDOW);
        let mut buffer = ReadBuf::uninit(&mut room);
        if self.reads
            && Pin::new(&mut self.stream)
                .poll_read(cx, &mut buffer)
                .is_ready()
        {
            self.heard.extend_from_slice(buffer.filled());
        }
    }
}

/// The time in which bytes cross one connection.
pub(in crate::relay::tests) const TICK: Duration = Duration::from_millis(5);
pub(in crate::relay::tests) const WINDOW: usize = 32_000;
pub(in crate::relay::tests) const BROKER_IS_UP: Dial = Dial::WorksAfter(Duration::ZERO);
