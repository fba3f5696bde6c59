//! TLS connections in memory.

use std::sync::Arc;

use certs::{BrokerTls, ListenerTls, subject};
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{
    ClientConfig, ClientConnection, ConnectionCommon, Error, HandshakeKind, RootCertStore,
    ServerConfig, ServerConnection, SupportedProtocolVersion,
};

use crate::folder::Folder;

/// A connection after its handshake.
#[derive(Debug)]
pub(crate) struct TlsConnection {
    pub(crate) client: ClientConnection,
    pub(crate) server: ServerConnection,
}

/// Completes a handshake for `localhost` with the current configurations. An error names the side that
/// refused it.
pub(crate) fn connect(client: &BrokerTls, server: &ListenerTls) -> Result<TlsConnection, String> {
    connect_as("localhost", client.current(), server.current())
}

pub(crate) fn connect_as(
    name: &'static str,
    client: Arc<ClientConfig>,
    server: Arc<ServerConfig>,
) -> Result<TlsConnection, String> {
    let mut client = ClientConnection::new(client, name.try_into().unwrap()).unwrap();
    let mut server = ServerConnection::new(server).unwrap();
    // Until both sides have sent everything, including tickets.
    while client.wants_write() || server.wants_write() {
        pass(&mut client, &mut server).map_err(|it| format!("server: {it:?}"))?;
        pass(&mut server, &mut client).map_err(|it| format!("client: {it:?}"))?;
    }
    assert!(!client.is_handshaking() && !server.is_handshaking());
    Ok(TlsConnection { client, server })
}

impl TlsConnection {
    /// The server's certificate as the client received it, in DER.
    pub(crate) fn server_certificate(&self) -> CertificateDer<'static> {
        self.client.peer_certificates().unwrap()[0].clone()
    }

    /// The client's subject as the server sees it.
    pub(crate) fn client_subject(&self) -> String {
        subject(&self.server.peer_certificates().unwrap()[0]).unwrap()
    }

    pub(crate) fn was_resumed(&self) -> bool {
        self.server.handshake_kind() == Some(HandshakeKind::Resumed)
    }
}

pub(crate) fn pass<A, B>(
    from: &mut impl std::ops::DerefMut<Target = ConnectionCommon<A>>,
    to: &mut impl std::ops::DerefMut<Target = ConnectionCommon<B>>,
) -> Result<(), Error> {
    let mut bytes = Vec::new();
    while from.wants_write() {
        from.write_tls(&mut bytes).unwrap();
    }
    let mut bytes = &bytes[..];
    while !bytes.is_empty() {
        to.read_tls(&mut bytes).unwrap();
        to.process_new_packets()?;
    }
    Ok(())
}

/// A foreign client, which resumes sessions although it has a certificate.
pub(crate) fn foreign_client(
    folder: &Folder,
    version: &'static SupportedProtocolVersion,
    identity: Option<&str>,
) -> Arc<ClientConfig> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(chain(folder, "ca"));
    let builder = ClientConfig::builder_with_provider(default_provider().into())
        .with_protocol_versions(&[version])
        .unwrap()
        .with_root_certificates(roots);
    Arc::new(match identity {
        None => builder.with_no_client_auth(),
        Some(name) => builder
            .with_client_auth_cert(chain(folder, name), key(folder, name))
            .unwrap(),
    })
}

/// A foreign server, which allows clients to resume sessions.
pub(crate) fn foreign_server(
    folder: &Folder,
    version: &'static SupportedProtocolVersion,
) -> Arc<ServerConfig> {
    let config = ServerConfig::builder_with_provider(default_provider().into())
        .with_protocol_versions(&[version])
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(chain(folder, "server"), key(folder, "server"));
    Arc::new(config.unwrap())
}

pub(crate) fn chain(folder: &Folder, name: &str) -> Vec<CertificateDer<'static>> {
    let file = folder.file(&format!("{name}.crt"));
    let certificates = CertificateDer::pem_file_iter(file).unwrap();
    certificates.collect::<Result<_, _>>().unwrap()
}

pub(crate) fn key(folder: &Folder, name: &str) -> PrivateKeyDer<'static> {
    PrivateKeyDer::from_pem_file(folder.file(&format!("{name}.key"))).unwrap()
}
