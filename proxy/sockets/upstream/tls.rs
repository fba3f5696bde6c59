//! TLS with the broker.

use std::sync::Arc;

use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::ClientConfig;
use tokio_rustls::rustls::pki_types::ServerName;

use crate::settings::cli::server_name;
use crate::settings::config::UpstreamTls;
use crate::transport::{HandshakeError, TlsSocket};

/// Completes the TLS handshake with the broker. `host` is the broker's configured host, if there is
/// one.
pub(super) async fn connect_tls(
    tls: &UpstreamTls,
    config: Arc<ClientConfig>,
    broker: TcpStream,
    host: Option<&str>,
) -> Result<TlsSocket<TcpStream>, HandshakeError> {
    let name = match (&tls.name, host.and_then(server_name)) {
        (Some(name), _) => name.clone(),
        (None, Some(name)) => name,
        (None, None) => ServerName::from(broker.peer_addr()?.ip()),
    };
    let connector = TlsConnector::from(config);
    // Boxed, because the state of a handshake is large and only needed for a short time.
    let stream = Box::pin(connector.connect(name, broker)).await?;
    Ok(TlsSocket::client(stream))
}
