//! Version 2: a binary header.

use std::net::{IpAddr, SocketAddr};

use super::fault::{Fault, Malformed};
use super::{Addresses, CEILING, Header, Version, checksum, signed};
use crate::Parsed;

/// Reads a binary header.
///
/// ```text
///  byte 0      12        13                 14       16
/// +-----------+---------+------------------+--------+-----------+------+
/// | signature | version | family transport | length | addresses | TLVs |   §2.2
/// | 12        | command | 4 bits    4 bits | 2      | 0 to 216  |      |
/// |           | 4, 4    |                  |        |           |      |
/// +-----------+---------+------------------+--------+-----------+------+
///
/// command   0 LOCAL, 1 PROXY
/// family    0 UNSPEC, 1 INET (4 + 4 + 2 + 2 bytes), 2 INET6 (16 + 16 + 2 + 2), 3 UNIX (108 + 108)
/// transport 0 UNSPEC, 1 STREAM, 2 DGRAM
/// ```
///
/// An error in the first 16 bytes, such as a length above the ceiling, is reported as soon as the
/// wrong byte arrives: the caller need not wait for a header that will be refused. The address
/// block is skipped if the command is LOCAL or the transport is not TCP.
pub(super) fn header(input: &[u8]) -> Result<Parsed<Header>, Malformed> {
    signed(input, SIGNATURE)?;
    let command = input.get(12).map(|&byte| command(byte)).transpose()?;
    let family = match (command, input.get(13)) {
        (Some(HeaderCommand::Proxy), Some(&byte)) => family(byte)?,
        // The specification tells receivers to discard the block, "including the family which is
        // ignored".
        (Some(HeaderCommand::Local), Some(_)) => Family::Skipped,
        _ => return Ok(Parsed::NeedMore(FIXED)),
    };

    let &[len_0, len_1] = input.get(14..FIXED).unwrap_or_default() else {
        return Ok(Parsed::NeedMore(FIXED));
    };
    let len = FIXED + usize::from(u16::from_be_bytes([len_0, len_1]));
    let fault = |what| Err(Malformed { at: 14, what });
    if len > CEILING {
        return fault(Fault::TooLong);
    }
    if len < FIXED + family.len() {
        return fault(Fault::TooShort);
    }
    let Some(whole) = input.get(..len) else {
        return Ok(Parsed::NeedMore(len));
    };

    // The length was checked above, so the addresses are complete.
    let (_, block) = whole.split_at(FIXED);
    let addresses = match family {
        Family::Inet => addresses::<4>(block),
        Family::Inet6 => addresses::<16>(block),
        Family::Skipped => None,
    };
    if addresses.is_some() {
        checksum::verify(whole, FIXED + family.len())?;
    }

    Ok(Parsed::Value(Header {
        version: Version::V2,
        len,
        addresses,
    }))
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum HeaderCommand {
    Local,
    Proxy,
}

/// The kind of addresses before the TLVs.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Family {
    Inet,
    Inet6,
    /// Addresses that do not describe a TCP connection.
    Skipped,
}

impl Family {
    /// The length of the addresses in bytes.
    fn len(self) -> usize {
        match self {
            Self::Inet => 12,
            Self::Inet6 => 36,
            Self::Skipped => 0,
        }
    }
}

fn command(byte: u8) -> Result<HeaderCommand, Malformed> {
    let fault = |what| Err(Malformed { at: 12, what });
    match (byte >> 4, byte & 0x0F) {
        (VERSION, LOCAL) => Ok(HeaderCommand::Local),
        (VERSION, PROXY) => Ok(HeaderCommand::Proxy),
        (VERSION, _) => fault(Fault::UnknownCommand),
        _ => fault(Fault::UnknownVersion),
    }
}

fn family(byte: u8) -> Result<Family, Malformed> {
    let fault = |what| Err(Malformed { at: 13, what });
    match (byte >> 4, byte & 0x0F) {
        (0x4.., _) => fault(Fault::UnknownFamily),
        (_, 0x3..) => fault(Fault::UnknownTransport),
        (INET, STREAM) => Ok(Family::Inet),
        (INET6, STREAM) => Ok(Family::Inet6),
        _ => Ok(Family::Skipped),
    }
}

/// Reads both addresses, which have `LEN` bytes each, then both ports.
fn addresses<const LEN: usize>(block: &[u8]) -> Option<Addresses>
where
    IpAddr: From<[u8; LEN]>,
{
    let (&source, rest) = block.split_first_chunk::<LEN>()?;
    let (&destination, rest) = rest.split_first_chunk::<LEN>()?;
    let (&source_port, rest) = rest.split_first_chunk()?;
    let &destination_port = rest.first_chunk()?;
    Some(Addresses {
        source: SocketAddr::new(source.into(), u16::from_be_bytes(source_port)),
        destination: SocketAddr::new(destination.into(), u16::from_be_bytes(destination_port)),
    })
}

/// The first bytes of every binary header.
pub(super) const SIGNATURE: &[u8] = b"\r\n\r\n\0\r\nQUIT\n";
/// The length of the fields before the addresses, in bytes.
pub(super) const FIXED: usize = 16;

pub(super) const VERSION: u8 = 0x2;
const LOCAL: u8 = 0x0;
pub(super) const PROXY: u8 = 0x1;
pub(super) const INET: u8 = 0x1;
pub(super) const INET6: u8 = 0x2;
pub(super) const STREAM: u8 = 0x1;
