//! TLS with clients.
//!
//! A client begins with a ClientHello, or with AMQP's protocol header for TLS, which is echoed in plain
//! text (AMQP 1.0 §5.2.1). All other clients are rejected. An AMQP client is sent the header that would
//! have been right.

use std::io;
use std::io::ErrorKind::{BrokenPipe, ConnectionReset};

use certs::{ListenerTls, SubjectError};
use parsers::proxy_protocol::{ClientCertificate, TlsFields};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::rustls::ProtocolVersion;
use tokio_rustls::server::{StartHandshake, TlsStream};

use super::client_hello::{HANDSHAKE_RECORD, RECORD_HEADER, read_hello};
use super::health_check::is_hello_check;
use super::{Rejection, looks_like};
use crate::transport::{ClientTls, HandshakeError, SocketStream, TlsSocket};

/// A client after the TLS handshake.
#[derive(Debug)]
pub(super) struct NegotiatedTls {
    /// The stream, which begins with the first byte of the client's protocol.
    pub(super) stream: SocketStream,
    /// The server name that the client requested (RFC 6066 §3), in lower case.
    pub(super) server_name: Option<Box<str>>,
    /// The subject of the client's certificate; none without a certificate, or if it names its owner
    /// elsewhere.
    pub(super) subject: Option<Box<str>>,
}

impl NegotiatedTls {
    /// A client without TLS.
    pub(super) fn plain(client: TcpStream) -> Self {
        Self {
            stream: SocketStream::Plain(client),
            server_name: None,
            subject: None,
        }
    }
}

/// The most bytes of data in a record, by the part that enforces the limit.
#[derive(Clone, Copy, Debug)]
enum RecordLimit {
    Ours(usize),
    OfRustls(usize),
}

/// Completes the TLS handshake with a client, and describes it in `tls`.
pub(super) async fn accept_tls(
    server: &ListenerTls,
    client: TcpStream,
    tls: &mut ClientTls,
) -> Result<NegotiatedTls, Rejection> {
    let mut first = [0; FIRST_LEN];
    let len = client.peek(&mut first).await?;
    let first = first.get(..len).unwrap_or_default();
    let client = expect_client_hello(client, first).await?;
    match handshake(server, client).await {
        Ok((stream, limit)) => client_from_handshake(stream, limit, tls),
        Err(_) if is_hello_check(first) => Err(Rejection::Left),
        Err((error, client)) => Err(match error.into() {
            // Health checks leave as soon as they have seen the server's part of the handshake.
            HandshakeError::Left => Rejection::Left,
            HandshakeError::Broke(error)
                if matches!(error.kind(), ConnectionReset | BrokenPipe) =>
            {
                Rejection::Reset(error)
            }
            error => Rejection::Tls { error, client },
        }),
    }
}

/// Completes a handshake that suits the client. Also returns the limit for further records, if there is one. An
/// error returns the client.
async fn handshake(
    server: &ListenerTls,
    mut client: TcpStream,
) -> Result<(TlsStream<TcpStream>, Option<RecordLimit>), (io::Error, TcpStream)> {
    let (hello, device) = match read_hello(&mut client).await {
        Ok(read) => read,
        Err(error) => return Err((error, client)),
    };
    let mut config = server.current();
    let curves = hello.client_hello().named_groups().unwrap_or_default();
    let ours = device.adapt(&mut config, curves).map(RecordLimit::Ours);
    let of_rustls = config
        .max_fragment_size
        .map(|len| RecordLimit::OfRustls(len - RECORD_HEADER));
    let accept = StartHandshake::from_parts(hello, client).into_stream(config);
    Ok((accept.into_fallible().await?, ours.or(of_rustls)))
}

/// Removes an AMQP header before the ClientHello, and reads no further.
async fn expect_client_hello(client: TcpStream, first: &[u8]) -> Result<TcpStream, Rejection> {
    match first {
        [] => Err(Rejection::Left),
        [HANDSHAKE_RECORD, ..] => Ok(client),
        [b'A', ..] => exchange_amqp_header(client).await,
        _ => Err(Rejection::NotTls {
            looks_like: looks_like(first),
            client,
        }),
    }
}

/// Reads and echoes AMQP's protocol header for TLS. A ClientHello cannot begin with the same bytes, so
/// they need no peeking.
async fn exchange_amqp_header(mut client: TcpStream) -> Result<TcpStream, Rejection> {
    let mut header = [0; AMQP_TLS.len()];
    let mut len = 0;
    while len < header.len() {
        let room = header.get_mut(len..).unwrap_or_default();
        match client.read(room).await? {
            0 => return Err(Rejection::Left),
            more => len += more,
        }
        let read = header.get(..len).unwrap_or_default();
        if !AMQP_TLS.starts_with(read) {
            let looks_like = looks_like(read);
            if read.starts_with(b"AMQP") {
                // The answer to a wrong header is the right one (AMQP 1.0 §2.2). A write error is of no
                // interest here, because the client is rejected anyway.
                let _ = client.write_all(AMQP_TLS).await;
            }
            return Err(Rejection::NotTls { looks_like, client });
        }
    }
    client.write_all(AMQP_TLS).await?;
    Ok(client)
}

/// Collects what the handshake revealed about the client.
fn client_from_handshake(
    stream: TlsStream<TcpStream>,
    limit: Option<RecordLimit>,
    tls: &mut ClientTls,
) -> Result<NegotiatedTls, Rejection> {
    let (_, connection) = stream.get_ref();
    let server_name = connection.server_name().map(Into::into);
    let certificate = connection.peer_certificates().and_then(<[_]>::first);
    let subject = match certificate.map(certs::subject) {
        None => None,
        Some(Ok(subject)) if subject.is_empty() => None,
        Some(Ok(subject)) => Some(subject.into()),
        Some(Err(SubjectError)) => {
            let (client, _) = stream.into_inner();
            return Err(Rejection::Subject { client });
        }
    };

    tls.certificate = certificate.cloned();
    // A load balancer that encrypts again has seen the real client.
    if !tls.fields.has_handshake() {
        let version = match connection.protocol_version() {
            Some(ProtocolVersion::TLSv1_2) => "TLSv1.2",
            _ => "TLSv1.3",
        };
        let name = certificate.and_then(certs::common_name);
        let certificate = match certificate {
            Some(_) => ClientCertificate::Verified(name.as_deref()),
            None => ClientCertificate::Absent,
        };
        let cipher = connection
            .negotiated_cipher_suite()
            .and_then(|it| it.suite().as_str());
        tls.fields = TlsFields::new(version, connection.server_name(), certificate)
            .with_cipher(&openssl_name(cipher.unwrap_or_default()));
    }

    let mut socket = TlsSocket::server(stream);
    match limit {
        Some(RecordLimit::Ours(bytes)) => socket.limit_records(bytes),
        Some(RecordLimit::OfRustls(bytes)) => socket.set_fragment_len(bytes),
        None => {}
    }
    Ok(NegotiatedTls {
        stream: SocketStream::Tls(socket),
        server_name,
        subject,
    })
}

/// Translates rustls's name of a cipher suite into OpenSSL's, which the PROXY protocol uses.
fn openssl_name(suite: &str) -> String {
    match suite.strip_prefix("TLS_") {
        None => suite.replace("TLS13_", "TLS_"),
        Some(tls12) => tls12
            .replace("WITH_", "")
            .replace("AES_", "AES")
            .replace("POLY1305_SHA256", "POLY1305")
            .replace('_', "-"),
    }
}

/// AMQP's protocol header for TLS: protocol id 2, version 1.0.0 (AMQP 1.0 §5.2).
const AMQP_TLS: &[u8; 8] = b"AMQP\x02\x01\x00\x00";
/// Enough bytes to guess the protocol, and to recognize a health check.
const FIRST_LEN: usize = 32;
