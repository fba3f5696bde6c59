//! What a ClientHello shows about a device: the record size that it requests, and its TLS library.
//!
//! Devices with small buffers request a size, and rustls neither honours nor exposes the request. So the hello is
//! copied while rustls reads it. rustls alone decides whether the hello is valid.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use certs::ENCRYPTION;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio_rustls::LazyConfigAcceptor;
use tokio_rustls::rustls::server::{Accepted, Acceptor};
use tokio_rustls::rustls::{NamedGroup, ServerConfig};

use super::old_go::avoid_ticket_in_retry;

/// What a client needs from its server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Device {
    /// The largest record that it accepts, in bytes.
    max_record: Option<usize>,
    /// The length of the binder of its first ticket for TLS 1.3.
    binder_len: Option<usize>,
    library: TlsLibrary,
}

/// The libraries that fail on something that rustls does and OpenSSL does not. They are known by the order of their
/// extensions. A client that is mistaken for one of them only gets a handshake in larger records, or no ticket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TlsLibrary {
    /// Its versions 2 and early 3, which fail if a handshake message is split over two records. Later ones order their
    /// extensions otherwise. From 3.6.3 they join such messages, and may need small records for the handshake too.
    MbedTls,
    /// It fails if the header of a handshake message is split over two records. Some builds also fail on a ticket
    /// of TLS 1.3 whose nonce has more than 8 bytes, and that of rustls has 32.
    WolfSsl,
    /// Go up to 1.20 with a session cache. Some of these versions fail if they offer a ticket after a HelloRetryRequest.
    OldGo,
    Other,
}

impl Device {
    /// Adapts the listener's configuration to the client, which offers these curves. Returns the most bytes of data in
    /// a record, if rustls cannot be given that limit: it would also split its part of the handshake, at any byte.
    pub(super) fn adapt(
        self,
        config: &mut Arc<ServerConfig>,
        curves: &[NamedGroup],
    ) -> Option<usize> {
        let requested = self.max_record.map(|it| it - ENCRYPTION);
        let smallest = requested.into_iter().chain(config.max_fragment_size).min();
        let (for_all, after_handshake) = match self.library {
            TlsLibrary::MbedTls | TlsLibrary::WolfSsl => (None, smallest),
            TlsLibrary::OldGo | TlsLibrary::Other => (smallest, None),
        };
        if config.max_fragment_size != for_all {
            Arc::make_mut(config).max_fragment_size = for_all;
        }
        if self.library == TlsLibrary::WolfSsl {
            Arc::make_mut(config).send_tls13_tickets = 0;
        }
        if self.library == TlsLibrary::OldGo {
            avoid_ticket_in_retry(config, curves, self.binder_len);
        }
        after_handshake.map(|it| it.saturating_sub(RECORD_HEADER))
    }

    /// Reads the first records of a client, which may be incomplete.
    fn of(records: &[u8]) -> Self {
        let hello = join_records(records);
        let mut rest = extensions(&hello).unwrap_or_default();
        let (mut sizes, mut kinds) = (Vec::new(), Vec::new());
        let mut binder_len = None;
        while let Some((kind, body)) = take::<2>(&mut rest).zip(take_vector::<2>(&mut rest)) {
            match (kind, body) {
                // The codes 1 to 4 stand for 512 to 4,096 bytes (RFC 6066 §4).
                (MAX_FRAGMENT_LENGTH, &[code @ 1..=4]) => sizes.push(256 << code),
                (RECORD_SIZE_LIMIT, &[high, low]) => {
                    sizes.push(u16::from_be_bytes([high, low]).into())
                }
                (PRE_SHARED_KEY, offer) => binder_len = first_binder(offer).map(<[u8]>::len),
                _ => {}
            }
            kinds.push(kind);
        }
        let small = sizes.into_iter().filter(|it| SMALL_RECORDS.contains(it));
        Self {
            max_record: small.min(),
            binder_len,
            library: TlsLibrary::of(&kinds),
        }
    }
}

impl TlsLibrary {
    /// OpenSSL, BearSSL, GnuTLS and Java write none of these sequences.
    fn of(mut extensions: &[[u8; 2]]) -> Self {
        loop {
            match extensions {
                [
                    SUPPORTED_GROUPS,
                    EC_POINT_FORMATS,
                    MAX_FRAGMENT_LENGTH | ENCRYPT_THEN_MAC | EXTENDED_MASTER_SECRET,
                    ..,
                ] => return Self::MbedTls,
                // wolfSSL's client for TLS 1.3 only sends no point formats. Its fourth extension tells it from picotls.
                [SIGNATURE_ALGORITHMS, EC_POINT_FORMATS, SUPPORTED_GROUPS, ..]
                | [
                    SUPPORTED_VERSIONS,
                    SIGNATURE_ALGORITHMS,
                    SUPPORTED_GROUPS,
                    ENCRYPT_THEN_MAC | MAX_FRAGMENT_LENGTH,
                    ..,
                ] => {
                    return Self::WolfSsl;
                }
                // From 1.21, Go sends the extended master secret behind the renegotiation info.
                [
                    STATUS_REQUEST,
                    SUPPORTED_GROUPS,
                    EC_POINT_FORMATS,
                    SESSION_TICKET,
                    SIGNATURE_ALGORITHMS,
                    RENEGOTIATION_INFO,
                    ALPN | SIGNED_CERTIFICATE_TIMESTAMP,
                    ..,
                ] => return Self::OldGo,
                [_, rest @ ..] => extensions = rest,
                [] => return Self::Other,
            }
        }
    }
}

/// Reads the ClientHello. If it is invalid, the client has been sent an alert.
pub(super) async fn read_hello(client: &mut TcpStream) -> io::Result<(Accepted, Device)> {
    let copying = CopyingStream {
        client,
        copy: Vec::new(),
    };
    let start = LazyConfigAcceptor::new(Acceptor::default(), copying).await?;
    Ok((start.accepted, Device::of(&start.io.copy)))
}

/// The contents of the first handshake records (RFC 8446 §5.1).
fn join_records(mut records: &[u8]) -> Vec<u8> {
    let mut joined = Vec::new();
    while let Some([HANDSHAKE_RECORD, _, _, high, low]) = take(&mut records) {
        let len = usize::from(u16::from_be_bytes([high, low]));
        let contents;
        (contents, records) = records.split_at(len.min(records.len()));
        joined.extend_from_slice(contents);
    }
    joined
}

/// The extensions of a ClientHello, as far as they are present (RFC 8446 §4.1.2).
fn extensions(mut hello: &[u8]) -> Option<&[u8]> {
    let _type_and_length = take::<4>(&mut hello)?;
    let _version_and_random = take::<34>(&mut hello)?;
    let _session_id = take_vector::<1>(&mut hello)?;
    let _cipher_suites = take_vector::<2>(&mut hello)?;
    let _compression_methods = take_vector::<1>(&mut hello)?;
    let len = usize::from(u16::from_be_bytes(take(&mut hello)?));
    hello.get(..len.min(hello.len()))
}

/// The binder of the first ticket in the extension `pre_shared_key` (RFC 8446 §4.2.11).
fn first_binder(mut offer: &[u8]) -> Option<&[u8]> {
    let _identities = take_vector::<2>(&mut offer)?;
    let mut binders = take_vector::<2>(&mut offer)?;
    take_vector::<1>(&mut binders)
}

fn take<const LEN: usize>(input: &mut &[u8]) -> Option<[u8; LEN]> {
    let (taken, rest) = input.split_first_chunk()?;
    *input = rest;
    Some(*taken)
}

/// Takes a length of `PREFIX` bytes, and as many bytes as it announces.
fn take_vector<'a, const PREFIX: usize>(input: &mut &'a [u8]) -> Option<&'a [u8]> {
    let prefix = take::<PREFIX>(input)?.into_iter();
    let len = prefix.fold(0, |len, byte| len << 8 | usize::from(byte));
    input.split_off(..len)
}

/// A client's stream that keeps a copy of the first [`MAX_COPIED`] bytes.
struct CopyingStream<'a> {
    client: &'a mut TcpStream,
    copy: Vec<u8>,
}

impl AsyncRead for CopyingStream<'_> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        ready!(Pin::new(&mut *self.client).poll_read(cx, buffer))?;
        let read = buffer.filled().get(before..).unwrap_or_default();
        let room = MAX_COPIED - self.copy.len();
        self.copy.extend(read.get(..room).unwrap_or(read));
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for CopyingStream<'_> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut *self.client).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.client).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.client).poll_shutdown(cx)
    }
}

/// The content type of a handshake record, with which a ClientHello begins (RFC 8446 §5.1).
pub(super) const HANDSHAKE_RECORD: u8 = 0x16;
pub(super) const RECORD_HEADER: usize = 5;
const MAX_FRAGMENT_LENGTH: [u8; 2] = [0, 1];
const STATUS_REQUEST: [u8; 2] = [0, 5];
const SUPPORTED_GROUPS: [u8; 2] = [0, 10];
const EC_POINT_FORMATS: [u8; 2] = [0, 11];
const SIGNATURE_ALGORITHMS: [u8; 2] = [0, 13];
const ALPN: [u8; 2] = [0, 16];
const SIGNED_CERTIFICATE_TIMESTAMP: [u8; 2] = [0, 18];
const ENCRYPT_THEN_MAC: [u8; 2] = [0, 22];
const EXTENDED_MASTER_SECRET: [u8; 2] = [0, 23];
const RECORD_SIZE_LIMIT: [u8; 2] = [0, 28];
const SESSION_TICKET: [u8; 2] = [0, 35];
const PRE_SHARED_KEY: [u8; 2] = [0, 41];
const SUPPORTED_VERSIONS: [u8; 2] = [0, 43];
const RENEGOTIATION_INFO: [u8; 2] = [0xFF, 1];
/// Less is invalid (RFC 8449 §4). GnuTLS and Firefox always send a limit, but that of a full record.
const SMALL_RECORDS: std::ops::Range<usize> = 64..16_384;
/// A hello with a post-quantum key share and a ticket has about half of this.
const MAX_COPIED: usize = 4_096;

#[cfg(test)]
mod tests {
    use super::*;

    const FRAGMENTS_OF_512: &[u8] = &[0, 1, 0, 1, 1];
    const POINT_FORMATS: &[u8] = &[0, 11, 0, 2, 1, 0];

    /// A hello with these extensions, in records of at most `record` bytes.
    fn hello(extensions: &[&[u8]], record: usize) -> Vec<u8> {
        let sized = |bytes: &[u8]| [&(bytes.len() as u16).to_be_bytes(), bytes].concat();
        let fields = [&[3; 34][..], &[1, 7], &[0, 2, 0x13, 1], &[1, 0]].concat();
        let body = [fields, sized(&extensions.concat())].concat();
        let message = [vec![1, 0], sized(&body)].concat();
        let records = message.chunks(record);
        Vec::from_iter(records.flat_map(|it| [vec![0x16, 3, 1], sized(it)].concat()))
    }

    #[test]
    fn the_smallest_valid_request_applies_however_the_hello_is_split() {
        let cases: [(&[&[u8]], _); 10] = [
            (&[POINT_FORMATS], None),
            (&[FRAGMENTS_OF_512, POINT_FORMATS], Some(512)),
            (&[POINT_FORMATS, FRAGMENTS_OF_512], Some(512)),
            (&[&[0, 1, 0, 1, 4]], Some(4_096)),
            (&[&[0, 1, 0, 1, 5]], None),
            (&[&[0, 28, 0, 2, 0, 64]], Some(64)),
            (&[&[0, 28, 0, 2, 0, 63]], None),
            (&[&[0, 28, 0, 2, 0x40, 0]], None),
            (&[&[0, 28, 0, 2, 0x40, 1], FRAGMENTS_OF_512], Some(512)),
            (&[&[0, 28, 0, 2, 1, 0], FRAGMENTS_OF_512], Some(256)),
        ];
        for (extensions, expected) in cases {
            for record in [1, 7, 16_384] {
                let found = Device::of(&hello(extensions, record)).max_record;
                assert_eq!(found, expected, "{extensions:?} in records of {record}");
            }
        }
    }

    #[test]
    fn a_library_is_known_by_the_order_of_its_extensions() {
        for (extensions, expected) in [
            (&[13, 10, 11, 22, 23, 35][..], TlsLibrary::MbedTls),
            (&[13, 10, 11, 1, 22, 23, 35], TlsLibrary::MbedTls),
            (&[13, 11, 10, 22, 23], TlsLibrary::WolfSsl),
            (&[45, 51, 43, 13, 11, 10, 22, 1, 23], TlsLibrary::WolfSsl),
            (&[45, 51, 43, 13, 10, 22], TlsLibrary::WolfSsl),
            (&[65_037, 45, 43, 13, 10, 22, 51], TlsLibrary::WolfSsl),
            (&[0, 5, 10, 11, 35, 13, 65_281, 18, 43], TlsLibrary::OldGo),
            (&[5, 10, 11, 35, 13, 65_281, 16, 18, 43], TlsLibrary::OldGo),
            // Go 1.19 without a session cache, Go 1.21, Go 1.27 and Java 25.
            (&[0, 5, 10, 11, 13, 65_281, 18, 43], TlsLibrary::Other),
            (&[5, 10, 11, 35, 13, 65_281, 23, 18], TlsLibrary::Other),
            (&[11, 35, 65_281, 23, 18, 5, 10, 13], TlsLibrary::Other),
            (&[5, 10, 11, 17, 23, 35, 13, 43, 45], TlsLibrary::Other),
            // picotls, Mbed TLS 3.6, BearSSL and OpenSSL.
            (&[51, 0, 43, 13, 10, 45], TlsLibrary::Other),
            (&[10, 13, 11, 22, 23, 35], TlsLibrary::Other),
            (&[65_281, 0, 1, 13, 10, 11], TlsLibrary::Other),
            (&[1, 11, 10, 35, 22, 23, 13, 43, 45, 51], TlsLibrary::Other),
        ] {
            let kinds = Vec::from_iter(extensions.iter().copied().map(u16::to_be_bytes));
            assert_eq!(TlsLibrary::of(&kinds), expected, "{extensions:?}");
        }
    }

    #[test]
    fn a_request_counts_as_soon_as_it_is_complete() {
        let hello = hello(&[FRAGMENTS_OF_512, POINT_FORMATS], 16_384);
        for len in 0..hello.len() {
            let is_complete = len >= hello.len() - POINT_FORMATS.len();
            assert_eq!(
                Device::of(&hello[..len]).max_record == Some(512),
                is_complete
            );
        }
    }
}
