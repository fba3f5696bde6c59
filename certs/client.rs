//! TLS with the broker.

use std::sync::Arc;
use std::time::SystemTime;

use rustls::ClientConfig;
use rustls::client::Resumption;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::sign::SingleCertAndKey;

use crate::MinVersion;
use crate::ca_file::CaFile;
use crate::caveat::{Caveat, has_old_root};
use crate::error::TlsFileError;
use crate::identity::{IdentityFiles, IdentityPaths};
use crate::issuer::Issuer;
use crate::lifetime::{CertificateRole, Lifetime};
use crate::pem_file::FileState;
use crate::provider::{provider, versions};
use crate::purpose::Purpose;
use crate::reload::{ConfigSource, LastChange, Reload, ReloadableConfig};
use crate::revocation::RevocationLists;
use crate::skipped::SkippedSection;
use crate::trust::{CaCertificates, TrustedCas};
use crate::verifier::BrokerVerifier;

/// The files and settings for TLS with the broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerTlsFiles {
    /// The CAs for the broker's certificate.
    pub trust: TrustedCas,
    /// The client certificate for the broker, if it requests one.
    pub identity: Option<IdentityPaths>,
    /// A CA that issues certificates in the names of clients.
    pub issuer: Option<IdentityPaths>,
    /// The oldest TLS version that the broker may use.
    pub min_version: MinVersion,
}

/// TLS with the broker, reloaded when the files change. The broker's name is verified, unless its certificate
/// has version 1 and is itself among the trusted ones.
///
/// With a client certificate, sessions are not resumed. Some brokers take the user from the certificate
/// and do not support this, and OpenSSL rejects it by default.
#[derive(Debug)]
pub struct BrokerTls(ReloadableConfig<BrokerSource>);

#[derive(Debug)]
struct BrokerSource {
    files: BrokerTlsFiles,
    ca_change: LastChange,
}

#[derive(Debug)]
struct LoadedBroker {
    tls: Arc<ClientConfig>,
    issuer: Option<Issuer>,
    caveat: Option<Caveat>,
    skipped: Vec<SkippedSection>,
    presents_version_1: bool,
    cas: Arc<CaFile>,
    /// When the CA file last changed.
    cas_loaded: SystemTime,
    lifetimes: Vec<Lifetime>,
    issuer_lifetimes: Vec<Lifetime>,
}

impl BrokerTls {
    /// Loads the files for the first time.
    pub fn load(files: BrokerTlsFiles) -> Result<Self, TlsFileError> {
        let ca_change = LastChange::default();
        ReloadableConfig::load(BrokerSource { files, ca_change }).map(Self)
    }

    /// Whether there is a CA that issues certificates in the names of clients.
    pub fn has_issuer(&self) -> bool {
        self.0.current_config().issuer.is_some()
    }

    /// The configuration for the connection of a client with this verified certificate.
    pub fn for_client(
        &self,
        verified: Option<&CertificateDer<'_>>,
    ) -> Result<Arc<ClientConfig>, rustls::Error> {
        let loaded = self.0.current_config();
        let (Some(issuer), Some(verified)) = (&loaded.issuer, verified) else {
            return Ok(Arc::clone(&loaded.tls));
        };
        let issued = issuer.issue(verified, SystemTime::now()).map_err(|error| {
            rustls::Error::General(format!("cannot issue a certificate: {error}"))
        })?;
        let mut config = ClientConfig::clone(&loaded.tls);
        config.client_auth_cert_resolver = Arc::new(SingleCertAndKey::from(issued));
        config.resumption = Resumption::disabled();
        Ok(Arc::new(config))
    }

    /// The reason for a warning about the files in use.
    pub fn caveat(&self) -> Option<Caveat> {
        self.0.current_config().caveat
    }

    /// The first skipped section of each file in use.
    pub fn skipped(&self) -> Vec<SkippedSection> {
        self.0.current_config().skipped.clone()
    }

    /// The configuration for a new connection.
    pub fn current(&self) -> Arc<ClientConfig> {
        Arc::clone(&self.0.current_config().tls)
    }

    /// Reloads the files if they have changed. Call this where waiting for the disk is acceptable.
    pub fn reload(&self) -> Reload {
        self.0.reload()
    }

    /// Whether the client certificate for the broker has X.509 version 1.
    pub fn presents_version_1(&self) -> bool {
        self.0.current_config().presents_version_1
    }

    /// A sentence for each CA that is not trusted to sign.
    pub fn distrusted_cas(&self) -> Vec<String> {
        self.0.current_config().cas.distrusted(UnixTime::now())
    }

    /// The dates of the files for the broker. A CA file has those of the valid CA that expires next, and of one that has
    /// expired since the file changed.
    pub fn lifetimes(&self, now: SystemTime) -> Vec<Lifetime> {
        let loaded = self.0.current_config();
        let mut lifetimes = loaded
            .cas
            .narrowed(&loaded.lifetimes, loaded.cas_loaded, now);
        lifetimes.extend_from_slice(&loaded.issuer_lifetimes);
        lifetimes
    }

    /// Why the files for the broker, as they are on the disk, cannot be loaded.
    pub fn fault(&self) -> Option<TlsFileError> {
        self.0.fault()
    }
}

impl ConfigSource for BrokerSource {
    type Contents = (CaCertificates, [Option<IdentityFiles>; 2]);
    type TlsConfig = LoadedBroker;

    fn read(&self) -> Self::Contents {
        let pairs = [&self.files.identity, &self.files.issuer];
        (
            self.files.trust.read(),
            pairs.map(|it| it.as_ref().map(IdentityPaths::read)),
        )
    }

    fn states(&self, (anchors, pairs): &Self::Contents) -> Vec<FileState> {
        let mut states = vec![anchors.state()];
        states.extend(pairs.iter().flatten().flat_map(IdentityFiles::states));
        states
    }

    fn make(
        &self,
        (anchors, [identity, issuer]): &Self::Contents,
    ) -> Result<LoadedBroker, TlsFileError> {
        let (entries, lifetime) = anchors.load()?;
        let mut lifetimes = Vec::from_iter(lifetime);
        let cas = Arc::new(CaFile::new(
            Purpose::Server,
            &entries,
            RevocationLists::default(),
        ));
        let is_old = self.files.trust != TrustedCas::System && has_old_root(&entries);

        let builder = ClientConfig::builder_with_provider(provider())
            .with_protocol_versions(versions(self.files.min_version))
            .expect("the provider has cipher suites for each version")
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(BrokerVerifier(Arc::clone(&cas))));
        let config = match identity {
            None => builder.with_no_client_auth(),
            Some(identity) => {
                let (pair, lifetime) = identity.load(CertificateRole::UpstreamClient)?;
                lifetimes.push(lifetime);
                let resolver = Arc::new(SingleCertAndKey::from(pair));
                let mut config = builder.with_client_cert_resolver(resolver);
                config.resumption = Resumption::disabled();
                config
            }
        };

        let chains = identity.iter().chain(issuer);
        let mut skipped = Vec::from_iter(anchors.skipped());
        skipped.extend(chains.clone().filter_map(IdentityFiles::skipped));

        let issuer_lifetimes = Vec::from_iter(
            chains.filter_map(|it| it.issuer_lifetime(CertificateRole::UpstreamClient)),
        );
        let (issuer, lifetime) = issuer.as_ref().map(Issuer::load).transpose()?.unzip();
        lifetimes.extend(lifetime);

        Ok(LoadedBroker {
            tls: Arc::new(config),
            issuer,
            caveat: is_old.then_some(Caveat::OldBrokerCa),
            skipped,
            presents_version_1: identity.as_ref().is_some_and(IdentityFiles::has_version_1),
            cas,
            cas_loaded: self.ca_change.of(anchors.state()),
            lifetimes,
            issuer_lifetimes,
        })
    }
}
