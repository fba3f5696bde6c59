//! A relay between TLS peers: all bytes arrive, memory is limited, and streams end as usual.

mod ends;

use std::sync::LazyLock;

use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::time::{sleep, timeout};
use tokio_rustls::rustls::crypto::aws_lc_rs::default_provider;
use tokio_rustls::rustls::pki_types::{PrivateKeyDer, ServerName};
use tokio_rustls::rustls::server::WebPkiClientVerifier;
use tokio_rustls::rustls::{ClientConfig, RootCertStore, ServerConfig};
use tokio_rustls::{TlsAcceptor, TlsConnector, client, server};

use super::*;
use crate::transport::TlsSocket;

/// The client's end of a TLS connection.
type ClientEnd = client::TlsStream<DuplexStream>;
/// The broker's end of a TLS connection.
type BrokerEnd = server::TlsStream<DuplexStream>;

/// A relay with TLS on both sides.
struct TlsBench {
    client: ClientEnd,
    /// The broker's ends of new connections, before the TLS handshake.
    brokers: UnboundedReceiver<DuplexStream>,
    relay: JoinHandle<()>,
    shared: Arc<Relay>,
}

impl TlsBench {
    /// A relay with one client. The test accepts the broker connection.
    async fn start(setting: Setting) -> Self {
        let shared = setting.shared();
        let (client, near_client) = duplex(setting.pipe);
        let (sender, brokers) = unbounded_channel();
        let acceptor = TlsAcceptor::from(Arc::clone(&CONFIGS.server));
        let (client, near_client) = tokio::join!(connect(client), acceptor.accept(near_client));
        let near_client = TestStream::new(TlsSocket::server(near_client.unwrap()));
        let relay = spawn_relay(&shared, near_client, move || {
            let (broker, near_broker) = duplex(setting.pipe);
            sender.send(broker).expect("the bench exists");
            async {
                Ok(TestStream::new(TlsSocket::client(
                    connect(near_broker).await,
                )))
            }
        });
        Self {
            client,
            brokers,
            relay,
            shared,
        }
    }

    /// A relay whose client the broker has accepted.
    async fn connected(setting: Setting) -> (Self, BrokerEnd) {
        let mut bench = Self::start(setting).await;
        let broker = accept(&mut bench.brokers);
        let broker = log_in(&mut bench.client, broker, CONNECT_V5, CONNACK_V5).await;
        (bench, broker)
    }

    fn counts(&self, text: &str) -> bool {
        self.shared.services.render().contains(text)
    }
}

/// The broker's end of the next connection.
async fn accept(brokers: &mut UnboundedReceiver<DuplexStream>) -> BrokerEnd {
    let broker = brokers.recv().await.unwrap();
    let acceptor = TlsAcceptor::from(Arc::clone(&CONFIGS.server));
    acceptor.accept(broker).await.unwrap()
}

async fn connect(stream: DuplexStream) -> ClientEnd {
    let connector = TlsConnector::from(Arc::clone(&CONFIGS.client));
    let name = ServerName::try_from("localhost").unwrap();
    connector.connect(name, stream).await.unwrap()
}

/// Writes and flushes; fails after an hour.
async fn write_all_flushed(to: &mut (impl AsyncWrite + Unpin), bytes: &[u8]) {
    let said = async {
        to.write_all(bytes).await.unwrap();
        to.flush().await.unwrap();
    };
    timeout(HOUR, said).await.expect("the transfer stalled");
}

/// Reads exactly these bytes; fails after an hour.
async fn expect_bytes(from: &mut (impl AsyncRead + Unpin), bytes: &[u8]) {
    let mut read = vec![0; bytes.len()];
    let heard = timeout(HOUR, from.read_exact(&mut read));
    heard.await.expect("the transfer stalled").unwrap();
    assert!(read == bytes, "other bytes than were sent");
}

/// Reads until close_notify.
async fn to_the_end(from: &mut (impl AsyncRead + Unpin)) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    let read = timeout(HOUR, from.read_to_end(&mut bytes));
    read.await.expect("the stream did not end")?;
    Ok(bytes)
}

#[tokio::test(start_paused = true)]
async fn a_slow_broker_slows_its_client_with_tls() {
    let (mut bench, mut broker) = TlsBench::connected(Setting::default()).await;
    let written = fill(&mut bench.client, SMALL, 64 << 20).await;
    // Two pipes, one buffer, and the data waiting inside TLS on both sides.
    let most = 2 * 64 * 1024 + LARGE + 3 * 64 * 1024;
    assert!(written <= most, "{written} bytes were taken");
    // TLS keeps some bytes until the client flushes.
    let read = async {
        // The last message is incomplete.
        let mut read = vec![0; written - written % SMALL.len()];
        broker.read_exact(&mut read).await.unwrap();
        assert!(
            read.chunks(SMALL.len())
                .all(|piece| SMALL.starts_with(piece))
        );
    };
    let played = async { tokio::join!(bench.client.flush(), read) };
    let (flushed, ()) = timeout(HOUR, played).await.expect("the transfer stalled");
    flushed.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_client_that_does_not_read_its_answers_is_slowed_down_with_tls() {
    let (mut bench, _broker) = TlsBench::connected(Setting::default()).await;
    let written = fill(&mut bench.client, &large(), 1 << 30).await;
    assert!(written < 8 << 20, "{written} bytes were taken");
}

/// Configurations for both ends, with one certificate.
pub(super) struct Configs {
    pub(super) server: Arc<ServerConfig>,
    /// Requests a client certificate.
    demanding: Arc<ServerConfig>,
    pub(super) client: Arc<ClientConfig>,
}

pub(super) static CONFIGS: LazyLock<Configs> = LazyLock::new(|| {
    let own = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    let chain = vec![own.cert.der().clone()];
    let key = || PrivateKeyDer::try_from(own.signing_key.serialize_der()).unwrap();
    let provider = Arc::new(default_provider());
    let mut roots = RootCertStore::empty();
    roots.add(own.cert.der().clone()).unwrap();
    let roots = Arc::new(roots);
    let verifier =
        WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(&provider))
            .build()
            .unwrap();
    let server = || {
        ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_safe_default_protocol_versions()
            .unwrap()
    };
    let mut plain = server()
        .with_no_client_auth()
        .with_single_cert(chain.clone(), key())
        .unwrap();
    // Session tickets would stay unread in most of these tests.
    plain.send_tls13_tickets = 0;
    let client = ClientConfig::builder_with_provider(Arc::clone(&provider))
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth();
    Configs {
        server: Arc::new(plain),
        demanding: Arc::new(
            server()
                .with_client_cert_verifier(verifier)
                .with_single_cert(chain.clone(), key())
                .unwrap(),
        ),
        client: Arc::new(client),
    }
});

/// More than any test needs. The paused clock skips idle time.
const HOUR: Duration = Duration::from_hours(1);
