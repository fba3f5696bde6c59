//! TLS streams that behave like plain TCP streams.
//!
//! If a peer closes the connection without close_notify, the stream ends normally, as it would over
//! plain TCP. The amount of data waiting to be sent is limited. Written data may wait until
//! [`AsyncWrite::poll_flush`] has finished.

use std::io::{self, IoSlice};
use std::num::NonZeroUsize;
use std::pin::Pin;
use std::task::{Context, Poll};

use parsers::proxy_protocol::TlsFields;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::{self, InvalidMessage};
use tokio_rustls::{TlsStream, client, server};

/// A TLS stream after the handshake.
///
/// Boxed, because it is much larger than a socket, and most connections do not use TLS.
#[derive(Debug)]
pub struct TlsSocket<S>(Box<TlsStream<S>>, MaxWrite);

/// The most bytes that rustls gets at once, if there is a maximum. Each write begins a new record.
type MaxWrite = Option<NonZeroUsize>;

impl<S> TlsSocket<S> {
    /// The server's side of a connection.
    pub fn server(mut stream: server::TlsStream<S>) -> Self {
        stream.get_mut().1.set_buffer_limit(Some(UNSENT));
        Self(Box::new(stream.into()), None)
    }

    /// The client's side of a connection.
    pub fn client(mut stream: client::TlsStream<S>) -> Self {
        stream.get_mut().1.set_buffer_limit(Some(UNSENT));
        Self(Box::new(stream.into()), None)
    }

    /// Sends at most this many bytes of data in each further record. rustls can only limit all records of a
    /// connection, those of the handshake included.
    pub(crate) fn limit_records(&mut self, bytes: usize) {
        self.1 = NonZeroUsize::new(bytes);
    }

    pub(super) fn is_version_1_3(&self) -> bool {
        self.0.get_ref().1.protocol_version() == Some(rustls::ProtocolVersion::TLSv1_3)
    }

    /// The stream that carries the TLS records.
    pub fn inner(&self) -> &S {
        self.0.get_ref().0
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for TlsSocket<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let read = Pin::new(&mut *self.0).poll_read(cx, buffer);
        read.map(|read| match read {
            // Each protocol here has its own message lengths, so it detects truncation itself (RFC 8446
            // §6.1).
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(()),
            read => read,
        })
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for TlsSocket<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let bytes = self.1.and_then(|it| bytes.get(..it.get())).unwrap_or(bytes);
        Pin::new(&mut *self.0).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        if self.1.is_some() {
            let first = slices.iter().find(|it| !it.is_empty());
            return self.poll_write(cx, first.map_or(&[], |it| it));
        }
        Pin::new(&mut *self.0).poll_write_vectored(cx, slices)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.0).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.0).poll_shutdown(cx)
    }
}

/// What the broker may learn about the TLS of a client.
#[derive(Debug, Default)]
pub(crate) struct ClientTls {
    /// The certificate that sizegate itself has verified.
    pub(crate) certificate: Option<CertificateDer<'static>>,
    /// The fields for a PROXY header.
    pub(crate) fields: TlsFields,
}

/// The reason why a TLS handshake failed.
#[derive(Debug, thiserror::Error)]
pub enum HandshakeError {
    /// The peer closed the connection, often because it does not support what it received.
    #[error("the peer closed the connection during the handshake")]
    Left,
    /// The peer's answer is not TLS.
    #[error("the peer does not use TLS")]
    NotTls,
    /// The peers do not accept each other's version, ciphers or certificate.
    #[error("{}", certs::explain(.0))]
    Fault(rustls::Error),
    /// The connection broke.
    #[error("{0}")]
    Broke(io::Error),
}

impl From<io::Error> for HandshakeError {
    fn from(error: io::Error) -> Self {
        match fault(&error) {
            Some(rustls::Error::InvalidMessage(InvalidMessage::InvalidContentType)) => Self::NotTls,
            Some(fault) => Self::Fault(fault.clone()),
            None if error.kind() == io::ErrorKind::UnexpectedEof => Self::Left,
            None => Self::Broke(error),
        }
    }
}

/// The TLS error inside an I/O error, if there is one.
pub fn fault(error: &io::Error) -> Option<&rustls::Error> {
    error.get_ref()?.downcast_ref()
}

/// The maximum number of encrypted bytes that wait to be sent: four full records.
const UNSENT: usize = 64 * 1024;
