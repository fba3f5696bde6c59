//! The broker's port, which answers the relay's attempts to connect as the scene has planned.

use std::future::pending;
use std::io::ErrorKind;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};

use tokio::time::Instant;

use super::scene::Dial;
use super::stream::TestStream;
use crate::sockets::upstream::ConnectError;

pub(in crate::relay::tests) struct BrokerPort {
    dial: Dial,
    start: Instant,
    /// The relay's end of the only connection, until the relay has it.
    stream: Mutex<Option<TestStream>>,
    attempts: AtomicUsize,
    is_connected: AtomicBool,
}

impl BrokerPort {
    pub(in crate::relay::tests) fn new(dial: Dial, stream: TestStream) -> Self {
        Self {
            dial,
            start: Instant::now(),
            stream: Mutex::new(Some(stream)),
            attempts: AtomicUsize::new(0),
            is_connected: AtomicBool::new(false),
        }
    }

    pub(in crate::relay::tests) async fn connect(&self) -> Result<TestStream, ConnectError> {
        self.attempts.fetch_add(1, Relaxed);
        match self.dial {
            Dial::WorksAfter(outage) if self.start.elapsed() >= outage => {
                self.is_connected.store(true, Relaxed);
                let stream = self.stream.lock().unwrap().take();
                Ok(stream.expect("one connection is needed"))
            }
            Dial::WorksAfter(_) | Dial::Refused => {
                Err(ConnectError::Refused(ErrorKind::ConnectionRefused.into()))
            }
            Dial::Unanswered => pending().await,
            Dial::Hopeless => Err(ConnectError::Loop),
        }
    }

    /// Closes the connection if the relay has never taken it.
    pub(in crate::relay::tests) fn close(&self) {
        self.stream.lock().unwrap().take();
    }

    pub(in crate::relay::tests) fn attempts(&self) -> usize {
        self.attempts.load(Relaxed)
    }

    pub(in crate::relay::tests) fn is_connected(&self) -> bool {
        self.is_connected.load(Relaxed)
    }
}
