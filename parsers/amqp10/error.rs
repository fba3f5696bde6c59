//! Errors: the reason why a delivery was rejected, or why a link, session or connection ended.

use std::fmt;

use super::fields::{Field, mandatory, optional, text};
use super::list::{ListWriter, described_list};
use super::scalar;

/// An error (AMQP 1.0 §2.8.14).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AmqpError<'a> {
    /// The error condition, a symbol; empty if it is missing or malformed.
    pub condition: &'a str,
    /// A human-readable description.
    pub description: Option<&'a str>,
    /// More information, as a map with symbols as keys. It is written, but never read.
    pub info: &'a [(&'a str, InfoValue<'a>)],
}

/// A value in the info map of an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InfoValue<'a> {
    /// A string.
    Text(&'a str),
    /// A ulong.
    Number(u64),
}

/// The error conditions that sizegate uses (AMQP 1.0 §2.8.15 to §2.8.18).
pub mod condition {
    /// An operator intervened to close the connection.
    pub const CONNECTION_FORCED: &str = "amqp:connection:forced";
    /// The received bytes do not form a valid frame header.
    pub const FRAMING_ERROR: &str = "amqp:connection:framing-error";
    /// A message exceeds the maximum size of the link.
    pub const MESSAGE_SIZE_EXCEEDED: &str = "amqp:link:message-size-exceeded";
    /// Received data cannot be decoded.
    pub const DECODE_ERROR: &str = "amqp:decode-error";
    /// The peer attempted something that is not allowed.
    pub const NOT_ALLOWED: &str = "amqp:not-allowed";
    /// A limit, such as the maximum number of links, is reached.
    pub const RESOURCE_LIMIT_EXCEEDED: &str = "amqp:resource-limit-exceeded";
}

impl fmt::Display for AmqpError<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.description {
            Some(description) => write!(f, "{}: {description}", self.condition),
            None => f.write_str(self.condition),
        }
    }
}

impl<'a> AmqpError<'a> {
    /// Reads an error from its complete encoding. Malformed fields are left empty: an unreadable
    /// text must not hide the error itself.
    pub(super) fn read(raw: &'a [u8]) -> Self {
        match described_list(raw) {
            Ok(Some((0x1D, fields))) => error(fields).map(|(_, error)| error).unwrap_or_default(),
            _ => Self::default(),
        }
    }

    /// Appends the condition, the description and the info map.
    pub(super) fn write(&self, out: &mut Vec<u8>) {
        ListWriter::described(out, 0x1D, |list| {
            list.field(|out| scalar::symbol(out, self.condition))
                .optional(self.description, scalar::string)
                .field(|out| self.write_info(out));
        });
    }

    /// The map is written even if it is empty: Azure's Python clients fail to check whether it is
    /// present, and then wait forever.
    ///
    /// ```text
    /// +------+---------+----------------+---------------------------+
    /// | 0xD1 | size, 4 | count, 4       | key, value, key, value... |   map32, AMQP 1.0 §1.6.23
    /// +------+---------+----------------+---------------------------+
    ///                   keys and values
    /// ```
    fn write_info(&self, out: &mut Vec<u8>) {
        let mut entries = Vec::new();
        for (key, value) in self.info {
            scalar::symbol(&mut entries, key);
            match value {
                InfoValue::Text(text) => scalar::string(&mut entries, text),
                InfoValue::Number(number) => entries.extend_from_slice(&scalar::ulong(*number)),
            }
        }
        out.push(0xD1);
        out.extend_from_slice(&(entries.len() as u32 + 4).to_be_bytes());
        out.extend_from_slice(&(self.info.len() as u32 * 2).to_be_bytes());
        out.append(&mut entries);
    }
}

fn error(fields: &[u8]) -> Field<'_, AmqpError<'_>> {
    let (rest, condition) = mandatory(text)(fields)?;
    let (rest, description) = optional(text)(rest)?;
    let error = AmqpError {
        condition,
        description,
        info: &[],
    };
    Ok((rest, error))
}
