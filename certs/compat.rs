//! Names from earlier releases, so that programs that use them still compile.

#![allow(missing_docs, reason = "each item names its successor")]

#[deprecated = "use `BrokerTls`"]
pub type Client = crate::BrokerTls;
#[deprecated = "use `BrokerTlsFiles`"]
pub type ClientFiles = crate::BrokerTlsFiles;
#[deprecated = "use `TlsFileError`"]
pub type Error = crate::TlsFileError;
#[deprecated = "use `SectionFault`"]
pub type Fault = crate::SectionFault;
#[deprecated = "use `UnexpectedContents`"]
pub type Found = crate::UnexpectedContents;
#[deprecated = "use `IdentityPaths`"]
pub type Identity = crate::IdentityPaths;
#[deprecated = "use `CertificateValidity`"]
pub type Phase = crate::CertificateValidity;
#[deprecated = "use `CertificateRole`"]
pub type Role = crate::CertificateRole;
#[deprecated = "use `ListenerTls`"]
pub type Server = crate::ListenerTls;
#[deprecated = "use `ListenerTlsFiles`"]
pub type ServerFiles = crate::ListenerTlsFiles;
#[deprecated = "use `TrustedCas`"]
pub type Trust = crate::TrustedCas;

impl crate::Reload {
    #[deprecated = "use `Reloaded`"]
    #[allow(non_upper_case_globals, reason = "it stands for a renamed variant")]
    pub const Renewed: Self = Self::Reloaded;
}
