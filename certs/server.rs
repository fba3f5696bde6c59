//! TLS with clients.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::SystemTime;

use rustls::ServerConfig;
use rustls::client::verify_server_name;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::{self, NoServerSessionStorage};
use rustls::sign::SingleCertAndKey;

use crate::ca_file::CaFile;
use crate::caveat::{Caveat, has_old_root, has_version_1};
use crate::curves::Curves;
use crate::error::TlsFileError;
use crate::identity::{IdentityFiles, IdentityPaths};
use crate::lifetime::{CertificateRole, Lifetime};
use crate::pem_file::{FileState, PemFile};
use crate::provider::{provider, provider_with, ticketer, versions};
use crate::purpose::Purpose;
use crate::reload::{ConfigSource, LastChange, Reload, ReloadableConfig};
use crate::revocation::RevocationLists;
use crate::skipped::SkippedSection;
use crate::verifier::{ClientAuth, ClientVerifier};
use crate::x509::{ALTERNATIVE_NAMES, ParsedCertificate};
use crate::{MinVersion, trust};

/// The files and settings for TLS with clients.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListenerTlsFiles {
    /// The certificate for clients.
    pub identity: IdentityPaths,
    /// The CAs for client certificates; none requests no certificate.
    pub client_ca: Option<PathBuf>,
    /// Whether a client must have a certificate from one of these CAs.
    pub client_auth: ClientAuth,
    /// The revocation lists for client certificates.
    pub client_crl: Option<PathBuf>,
    /// The oldest TLS version that clients may use.
    pub min_version: MinVersion,
    /// The key exchanges that clients may use; none permits those of rustls.
    pub curves: Option<Curves>,
    /// The largest record that is sent, with its header and encryption; from 64 to 16,384 bytes.
    pub max_record: Option<usize>,
    /// Whether clients can resume their sessions.
    pub tickets: Tickets,
}

impl ListenerTlsFiles {
    /// The usual settings for this certificate. Clients need none of their own.
    pub fn new(identity: IdentityPaths) -> Self {
        Self {
            identity,
            client_ca: None,
            client_auth: ClientAuth::Required,
            client_crl: None,
            min_version: MinVersion::default(),
            curves: None,
            max_record: None,
            tickets: Tickets::Sent,
        }
    }
}

/// TLS with clients, reloaded when the files change.
///
/// Clients can resume a session only if no client certificate is requested. Otherwise each connection
/// verifies the certificate again, so that expired certificates and removed CAs take effect at once.
/// Tickets are valid for 12 hours at most, and only until the files change.
#[derive(Debug)]
pub struct ListenerTls(ReloadableConfig<ListenerSource>);

#[derive(Debug)]
struct ListenerSource {
    files: ListenerTlsFiles,
    ca_change: LastChange,
}

/// Whether clients get session tickets, where no client certificate is requested.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tickets {
    /// Clients can resume their sessions.
    Sent,
    /// Each connection needs a full handshake.
    Withheld,
}

#[derive(Debug)]
struct LoadedListener {
    tls: Arc<ServerConfig>,
    certificate: CertificateDer<'static>,
    caveats: Vec<Caveat>,
    skipped: Vec<SkippedSection>,
    cas: Option<Arc<CaFile>>,
    /// When the CA file last changed.
    cas_loaded: Option<SystemTime>,
    lists: Vec<Lifetime>,
    lifetimes: Vec<Lifetime>,
    issuer_lifetime: Option<Lifetime>,
}

impl ListenerTls {
    /// Loads the files for the first time.
    pub fn load(files: ListenerTlsFiles) -> Result<Self, TlsFileError> {
        let ca_change = LastChange::default();
        ReloadableConfig::load(ListenerSource { files, ca_change }).map(Self)
    }

    /// Whether the certificate for clients contains a name.
    pub fn is_valid_for(&self, name: &ServerName<'_>) -> bool {
        server::ParsedCertificate::try_from(&self.0.current_config().certificate)
            .is_ok_and(|it| verify_server_name(&it, name).is_ok())
    }

    /// The reasons for warnings about the files in use.
    pub fn caveats(&self) -> Vec<Caveat> {
        self.0.current_config().caveats.clone()
    }

    /// The first skipped section of each file in use.
    pub fn skipped(&self) -> Vec<SkippedSection> {
        self.0.current_config().skipped.clone()
    }

    /// The configuration for a new connection.
    pub fn current(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.0.current_config().tls)
    }

    /// Reloads the files if they have changed. Call this where waiting for the disk is acceptable.
    pub fn reload(&self) -> Reload {
        self.0.reload()
    }

    /// Whether the certificate for clients has X.509 version 1.
    pub fn presents_version_1(&self) -> bool {
        has_version_1(&self.0.current_config().certificate)
    }

    /// A sentence for each entry of the CA file that is not trusted to sign.
    pub fn distrusted_cas(&self) -> Vec<String> {
        match &self.0.current_config().cas {
            Some(cas) => cas.distrusted(UnixTime::now()),
            None => Vec::new(),
        }
    }

    /// The dates of a listener's files. A CA file has those of the valid CA that expires next, and of one that has
    /// expired since the file changed.
    pub fn lifetimes(&self, now: SystemTime) -> Vec<Lifetime> {
        let current = self.0.current_config();
        let mut lifetimes = match (&current.cas, current.cas_loaded) {
            (Some(cas), Some(loaded)) => cas.narrowed(&current.lifetimes, loaded, now),
            _ => current.lifetimes.clone(),
        };
        lifetimes.extend(current.issuer_lifetime.clone());
        lifetimes
    }

    /// The dates of each revocation list in force.
    pub fn revocation_lists(&self) -> Vec<Lifetime> {
        self.0.current_config().lists.clone()
    }

    /// Why a listener's files, as they are on the disk, cannot be loaded.
    pub fn fault(&self) -> Option<TlsFileError> {
        self.0.fault()
    }
}

impl ConfigSource for ListenerSource {
    type Contents = (IdentityFiles, [Option<PemFile>; 2]);
    type TlsConfig = LoadedListener;

    fn read(&self) -> Self::Contents {
        let paths = [&self.files.client_ca, &self.files.client_crl];
        (
            self.files.identity.read(),
            paths.map(|it| it.as_deref().map(PemFile::read)),
        )
    }

    fn states(&self, (identity, others): &Self::Contents) -> Vec<FileState> {
        let mut states = identity.states().to_vec();
        states.extend(others.iter().flatten().map(PemFile::state));
        states
    }

    fn make(
        &self,
        (identity, [client_ca, client_crl]): &Self::Contents,
    ) -> Result<LoadedListener, TlsFileError> {
        let (pair, lifetime) = identity.load(CertificateRole::Server)?;
        let mut lifetimes = vec![lifetime];
        let certificate = identity.certificates()?.swap_remove(0);

        // Version 1 has a warning of its own.
        let has_no_name = ParsedCertificate::from_der(&certificate).is_ok_and(|parsed| {
            parsed.version > 1 && parsed.extension(ALTERNATIVE_NAMES).is_none()
        });
        let mut caveats = Vec::from_iter(has_no_name.then_some(Caveat::NoAlternativeName));

        let curves = self.files.curves.as_ref();
        let builder =
            ServerConfig::builder_with_provider(curves.map_or_else(provider, provider_with))
                .with_protocol_versions(versions(self.files.min_version))
                .expect("the provider has cipher suites for each version");

        let mut cas = None;
        let mut lists = Vec::new();
        let builder = match client_ca {
            None => builder.with_no_client_auth(),
            Some(file) => {
                let (entries, lifetime) = trust::from_file(file, CertificateRole::ClientCa)?;
                lifetimes.push(lifetime);

                let revoked = client_crl.as_ref().map(RevocationLists::load).transpose()?;
                let cas = cas.insert(Arc::new(CaFile::new(
                    Purpose::Client,
                    &entries,
                    revoked.unwrap_or_default(),
                )));
                lists.extend(
                    client_crl
                        .iter()
                        .flat_map(|file| cas.revoked().lifetimes(file, cas)),
                );

                let verifier = ClientVerifier::new(Arc::clone(cas), self.files.client_auth);

                let is_overdue = lists.iter().any(|it| it.not_after < SystemTime::now());
                caveats.extend(is_overdue.then_some(Caveat::OverdueRevocationList));
                caveats.extend(has_old_root(&entries).then_some(Caveat::OldClientCa));
                builder.with_client_cert_verifier(Arc::new(verifier))
            }
        };

        let mut config = builder.with_cert_resolver(Arc::new(SingleCertAndKey::from(pair)));
        config.max_fragment_size = self
            .files
            .max_record
            .map(|it| it.saturating_sub(ENCRYPTION));

        // Sessions are stored in tickets, which take no memory here. The ticket keys are part of this
        // configuration, so a reload invalidates the tickets.
        config.session_storage = Arc::new(NoServerSessionStorage {});
        let ticketer = match (client_ca, self.files.tickets) {
            (None, Tickets::Sent) => ticketer(),
            _ => None,
        };
        match ticketer {
            Some(ticketer) => config.ticketer = ticketer,
            None => config.send_tls13_tickets = 0,
        }

        let others = client_ca.iter().chain(client_crl);
        let mut skipped = Vec::from_iter(identity.skipped());
        skipped.extend(others.filter_map(PemFile::skipped));

        Ok(LoadedListener {
            tls: Arc::new(config),
            certificate,
            caveats,
            skipped,
            cas,
            cas_loaded: client_ca
                .as_ref()
                .map(|file| self.ca_change.of(file.state())),
            lists,
            lifetimes,
            issuer_lifetime: identity.issuer_lifetime(CertificateRole::Server),
        })
    }
}

/// The most that encryption adds to a record: the nonce and the tag of AES-GCM in TLS 1.2.
pub const ENCRYPTION: usize = 8 + 16;
