//! TLS configurations from PEM files, reloaded when the files change.
//!
//! [`ListenerTls`] and [`BrokerTls`] provide the configuration for each new connection. This crate has no
//! sockets, tasks or timers: the caller decides when to reload. An expired certificate is loaded as
//! well, because a running proxy with a warning is more useful than one that does not start.
//! [`Lifetime`] tells the caller when a certificate expires.
//!
//! The crate serves only sizegate, so any release may change its interface.

mod ca_file;
mod caveat;
mod chain;
mod client;
mod curves;
mod error;
mod explain;
mod identity;
mod issuer;
mod lifetime;
mod name_constraints;
mod pem_file;
mod provider;
mod purpose;
mod reload;
mod revocation;
mod sections;
mod server;
mod skipped;
mod subject;
pub mod text;
mod trust;
mod verifier;
mod version_1;
mod x509;

pub use caveat::Caveat;
pub use client::{BrokerTls, BrokerTlsFiles};
pub use curves::{Curves, UnknownCurve};
pub use error::TlsFileError;
pub use explain::explain;
pub use identity::IdentityPaths;
pub use lifetime::{CertificateRole, CertificateValidity, Lifetime};
pub use reload::Reload;
pub use sections::{SectionFault, UnexpectedContents};
pub use server::{ENCRYPTION, ListenerTls, ListenerTlsFiles, Tickets};
pub use skipped::SkippedSection;
pub use subject::{SubjectError, common_name, subject};
pub use trust::TrustedCas;
pub use verifier::ClientAuth;

/// The oldest TLS version that is allowed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum MinVersion {
    /// TLS 1.2 and TLS 1.3.
    #[default]
    Tls12,
    /// Only TLS 1.3.
    Tls13,
}
