//! The other addresses that a broker names to a client: for a failover, or in a redirect.

use super::annotations::{text_in, value_in};
use super::connection::OPEN_PROPERTIES;
use super::descriptor::Descriptor;
use super::fields::{any, optional, text};
use super::list::{described_list, fields_of};
use super::performative::Performative;

/// The addresses in an open, a detach or a close, as `HOST:PORT`. Whatever cannot be read is left out.
pub fn other_addresses(body: &Performative<'_>) -> Vec<String> {
    let addresses = match body.descriptor {
        Descriptor::Open => failover_list(body),
        Descriptor::Detach => body.field(DETACH_ERROR).and_then(redirect),
        Descriptor::Close => body.field(CLOSE_ERROR).and_then(redirect),
        _ => None,
    };
    addresses.unwrap_or_default()
}

/// The property that Qpid JMS reads: a list of maps like those of a redirect.
fn failover_list(open: &Performative<'_>) -> Option<Vec<String>> {
    let properties = open.field(OPEN_PROPERTIES)?;
    let mut rest = fields_of(value_in(properties, "failover-server-list")?).ok()?;
    let servers = std::iter::from_fn(|| {
        let server;
        (rest, server) = any(rest).ok()?;
        Some(server)
    });
    Some(servers.filter_map(address).take(MAX_ADDRESSES).collect())
}

/// The address in the info of `amqp:connection:redirect` or `amqp:link:redirect` (AMQP 1.0 §2.8.16, §2.8.18).
fn redirect(error: &[u8]) -> Option<Vec<String>> {
    let (_, fields) = described_list(error).ok()??;
    let (rest, condition) = text(fields).ok()?;
    let (rest, _description) = optional(any)(rest).ok()?;
    let (_, info) = any(rest).ok()?;
    let is_redirect = matches!(condition, "amqp:connection:redirect" | "amqp:link:redirect");
    Some(vec![address(info).filter(|_| is_redirect)?])
}

fn address(map: &[u8]) -> Option<String> {
    let host = text_in(map, "network-host").or_else(|| text_in(map, "hostname"))?;
    let host = match host.contains(':') && !host.starts_with('[') {
        true => format!("[{host}]"),
        false => host.to_owned(),
    };
    Some(match value_in(map, "port").and_then(port) {
        Some(port) => format!("{host}:{port}"),
        None => host,
    })
}

/// Artemis writes a port as text in its list, and as an int in a redirect. Others write a ushort or a uint.
fn port(value: &[u8]) -> Option<u32> {
    match *value {
        [0x52 | 0x54, port] => Some(port.into()),
        [0x60, a, b] => Some(u16::from_be_bytes([a, b]).into()),
        [0x70 | 0x71, a, b, c, d] => Some(u32::from_be_bytes([a, b, c, d])),
        _ => text(value).ok()?.1.parse().ok(),
    }
}

const MAX_ADDRESSES: usize = 16;
/// The index of the field `error` in a detach (AMQP 1.0 §2.7.7).
const DETACH_ERROR: usize = 2;
/// The index of the field `error` in a close (AMQP 1.0 §2.7.9).
const CLOSE_ERROR: usize = 0;
