//! Certificates in a temporary folder, and TLS configurations for the peers.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rustls::crypto::aws_lc_rs::default_provider;
use rustls::crypto::{CryptoProvider, SupportedKxGroup};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::WebPkiClientVerifier;
use rustls::version::{TLS12, TLS13};
use rustls::{ClientConfig, RootCertStore, ServerConfig, SupportedProtocolVersion};
use tempfile::TempDir;

use crate::generate::{Authority, Issued, Valid};

/// A folder with certificates, and their authority, which can issue further ones.
pub struct Certificates {
    folder: TempDir,
    authority: Authority,
}

impl Certificates {
    /// `ca.crt`, `server.crt` for this machine, and `alice.crt` for `CN=alice,O=Acme`, each with its key.
    /// `stranger.crt` and `stranger-server.crt` come from another authority.
    pub fn new() -> Self {
        let certificates = Self {
            folder: tempfile::tempdir().unwrap(),
            authority: Authority::new("test CA").unwrap(),
        };
        let stranger = Authority::new("another CA").unwrap();
        for (name, issued) in [
            ("ca", certificates.authority.own()),
            ("stranger-ca", stranger.own()),
            (
                "stranger",
                stranger.client("CN=alice,O=Acme", Valid::Now).unwrap(),
            ),
            (
                "stranger-server",
                stranger.server(&HERE, Valid::Now).unwrap(),
            ),
        ] {
            issued.write(certificates.folder.path(), name).unwrap();
        }
        certificates.server("server", &HERE, Valid::Now);
        certificates.client("alice", "CN=alice,O=Acme", Valid::Now);
        certificates
    }

    /// Writes a certificate for a server with these names.
    pub fn server(&self, name: &str, names: &[&str], valid: Valid) {
        let issued = self.issue_server(names, valid);
        issued.write(self.folder.path(), name).unwrap();
    }

    /// Issues a certificate for a server without writing it.
    pub fn issue_server(&self, names: &[&str], valid: Valid) -> Issued {
        self.authority.server(names, valid).unwrap()
    }

    /// Writes a certificate for a client with this subject.
    pub fn client(&self, name: &str, subject: &str, valid: Valid) {
        let issued = self.authority.client(subject, valid).unwrap();
        issued.write(self.folder.path(), name).unwrap();
    }

    /// Writes empty revocation lists that expire at these Unix times. The latest to expire is the newest.
    pub fn revocation_lists(&self, name: &str, ends: &[u64]) {
        let ca = rcgen::Issuer::new(Default::default(), rcgen::KeyPair::generate().unwrap());
        let date = |seconds| rcgen::date_time_ymd(1970, 1, 1) + Duration::from_secs(seconds);
        let lists = ends.iter().map(|&end| {
            let list = rcgen::CertificateRevocationListParams {
                this_update: date(0),
                next_update: date(end),
                crl_number: end.into(),
                issuing_distribution_point: None,
                revoked_certs: Vec::new(),
                key_identifier_method: rcgen::KeyIdMethod::Sha256,
            };
            list.signed_by(&ca).unwrap().pem().unwrap()
        });
        std::fs::write(self.file(name), String::from_iter(lists)).unwrap();
    }

    /// The path of a file in the folder.
    pub fn file(&self, name: &str) -> String {
        self.folder.path().join(name).to_str().unwrap().to_owned()
    }

    /// Flags in which `@` stands for the folder: `@alice.crt`.
    pub fn flags(&self, flags: &[&'static str]) -> Vec<&'static str> {
        let expand = |flag: &&'static str| match flag.strip_prefix('@') {
            Some(name) => &*self.file(name).leak(),
            None => *flag,
        };
        flags.iter().map(expand).collect()
    }
}

/// How a client uses TLS.
#[derive(Clone, Debug)]
pub struct AsClient {
    /// The file with the CAs that it trusts.
    pub trust: String,
    /// The files of its certificate and key, if it has a certificate.
    pub identity: Option<[String; 2]>,
    /// The versions that it supports.
    pub versions: &'static [&'static SupportedProtocolVersion],
    /// The key exchanges that it offers. It sends a key share for the first.
    pub curves: Vec<&'static dyn SupportedKxGroup>,
}

impl AsClient {
    /// A client that trusts the authority and has no certificate.
    pub fn of(certificates: &Certificates) -> Self {
        Self {
            trust: certificates.file("ca.crt"),
            identity: None,
            versions: BOTH_VERSIONS,
            curves: default_provider().kx_groups,
        }
    }

    /// A client with this certificate.
    pub fn with(certificates: &Certificates, name: &str) -> Self {
        let files = ["crt", "key"].map(|kind| certificates.file(&format!("{name}.{kind}")));
        Self {
            identity: Some(files),
            ..Self::of(certificates)
        }
    }

    /// This client with TLS 1.2 only. With TLS 1.3, a client learns that its certificate was
    /// rejected only when it reads.
    pub fn tls_12(mut self) -> Self {
        self.versions = TLS_12;
        self
    }

    /// This client with only these key exchanges.
    pub fn offering(mut self, curves: &[&'static dyn SupportedKxGroup]) -> Self {
        self.curves = curves.to_vec();
        self
    }

    /// The configuration for rustls.
    pub fn config(&self) -> Arc<ClientConfig> {
        let provider = CryptoProvider {
            kx_groups: self.curves.clone(),
            ..default_provider()
        };
        let builder = ClientConfig::builder_with_provider(Arc::new(provider))
            .with_protocol_versions(self.versions)
            .unwrap()
            .with_root_certificates(roots(&self.trust));
        Arc::new(match &self.identity {
            None => builder.with_no_client_auth(),
            Some([cert, key]) => builder
                .with_client_auth_cert(chain(cert), private_key(key))
                .unwrap(),
        })
    }
}

/// The configuration of a broker with this certificate. It requires a client certificate if there is a CA
/// for clients.
pub fn as_server(cert: &str, key: &str, client_ca: Option<&str>) -> Arc<ServerConfig> {
    let provider = Arc::new(default_provider());
    let builder = ServerConfig::builder_with_provider(Arc::clone(&provider))
        .with_safe_default_protocol_versions()
        .unwrap();
    let builder = match client_ca {
        None => builder.with_no_client_auth(),
        Some(file) => {
            let roots = Arc::new(roots(file));
            let verifier = WebPkiClientVerifier::builder_with_provider(roots, provider);
            builder.with_client_cert_verifier(verifier.build().unwrap())
        }
    };
    let config = builder.with_single_cert(chain(cert), private_key(key));
    Arc::new(config.unwrap())
}

/// The certificates of a file.
pub fn chain(file: &str) -> Vec<CertificateDer<'static>> {
    let certificates = CertificateDer::pem_file_iter(Path::new(file)).unwrap();
    certificates.map(Result::unwrap).collect()
}

fn private_key(file: &str) -> PrivateKeyDer<'static> {
    PrivateKeyDer::from_pem_file(Path::new(file)).unwrap()
}

fn roots(file: &str) -> RootCertStore {
    let mut roots = RootCertStore::empty();
    for certificate in chain(file) {
        roots.add(certificate).unwrap();
    }
    roots
}

const BOTH_VERSIONS: &[&SupportedProtocolVersion] = &[&TLS12, &TLS13];
const TLS_12: &[&SupportedProtocolVersion] = &[&TLS12];

/// The names of this machine.
pub const HERE: [&str; 3] = ["localhost", "127.0.0.1", "::1"];
