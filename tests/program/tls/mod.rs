//! TLS with clients and with the broker.

mod broker;
mod check;
mod clients;
mod identity;
mod key_exchange;
mod listeners;
mod old_go;
mod reload;

use std::io;

use crate::support::mqtt::{Connect, Version};
use crate::support::{AsClient, Certificates, Conversation, Peer};

/// TLS with clients.
pub const SERVER: [&str; 4] = ["--tls-cert", "@server.crt", "--tls-key", "@server.key"];
/// TLS with the broker.
const BROKER: [&str; 3] = ["--upstream-tls", "--upstream-tls-ca", "@ca.crt"];

/// A sizegate with these flags, in which `@` stands for the folder of the certificates.
fn start(certificates: &Certificates, flags: &[&'static str]) -> Conversation {
    Conversation::start(&certificates.flags(flags))
}

/// A client after the TLS handshake with a server of this name.
fn connect(conversation: &Conversation, client: &AsClient, server: &str) -> io::Result<Peer> {
    conversation.connect().secure(client.config(), server)
}

/// Sends a CONNECT, and returns the broker's end after its CONNACK.
fn greet(conversation: &Conversation, client: &mut Peer, connect: &Connect<'_>) -> Peer {
    client.send(connect.encode());
    let mut broker = conversation.broker.accept();
    broker.expect(connect.encode(), "CONNECT");
    broker.send(Version::V5.connack());
    client.expect(Version::V5.connack(), "CONNACK");
    broker
}
