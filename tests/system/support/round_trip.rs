//! A client library that sends messages on one connection and receives them on another.

use std::net::SocketAddr;

use serde_json::{Value, json};

use super::Driver;

/// Two processes of one library, which can play several scenes in turn.
#[derive(Debug)]
pub struct RoundTrip {
    sender: Driver,
    receiver: Driver,
    /// The file of the CA, if the connections use TLS.
    pub ca: Option<String>,
    /// Whether each message gets a confirm, an acknowledgement or an outcome.
    pub is_acknowledged: bool,
    pub after_refusal: AfterRefusal,
}

/// What the sender has to do before its next message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AfterRefusal {
    Continue,
    /// Opens a new channel or link on the same connection.
    Reopen,
    Reconnect,
}

impl RoundTrip {
    /// Starts a library of `tests/clients/drivers`, with options for its connections.
    pub fn start(library: &str, options: &Value) -> Self {
        Self {
            sender: Driver::interpreted(library, options),
            receiver: Driver::interpreted(library, options),
            ca: None,
            is_acknowledged: true,
            after_refusal: AfterRefusal::Continue,
        }
    }

    /// Sends payloads of these sizes to a topic or an existing queue, and receives them again. The last one
    /// must arrive and have a unique size.
    ///
    /// Returns the sender's errors for each message, and the received sizes.
    pub fn play(
        &mut self,
        [send, receive]: [SocketAddr; 2],
        address: &str,
        sizes: &[usize],
    ) -> (Vec<String>, Vec<usize>) {
        let (sender, receiver) = (&mut self.sender, &mut self.receiver);
        let (ca, is_acknowledged) = (&self.ca, self.is_acknowledged);
        let connect =
            |to: SocketAddr| json!(["connect", "127.0.0.1", to.port(), ca, is_acknowledged]);
        receiver.ok(connect(receive));
        receiver.ok(json!(["subscribe", address, 2]));
        sender.ok(connect(send));
        let mut errors = Vec::new();
        for size in sizes {
            let (_, error) = sender.call(json!(["send", address, "", size]));
            let must_be_cut = !error.is_empty() && self.after_refusal != AfterRefusal::Continue;
            assert_eq!(sender.is_cut(), must_be_cut, "{address}: {size}: {error}");
            if must_be_cut && self.after_refusal == AfterRefusal::Reopen {
                sender.ok(json!(["reopen"]));
            } else if must_be_cut {
                // This fails if sizegate has closed the whole connection.
                sender.call(json!(["close"]));
                sender.ok(connect(send));
            }
            errors.push(error);
        }
        sender.ok(json!(["close"]));
        let mut received = Vec::new();
        while received.last() != sizes.last() {
            let size = receiver.ok(json!(["take"]));
            assert!(!receiver.is_cut(), "{address}: cut after {received:?}");
            received.push(size.as_u64().unwrap() as usize);
        }
        receiver.ok(json!(["close"]));
        (errors, received)
    }
}
