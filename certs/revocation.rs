//! Certificate revocation lists. A list belongs to the key that signed it, because a renewed CA keeps its name.

use std::cmp::Reverse;
use std::collections::HashSet;

use rustls::CertificateError;
use rustls::pki_types::CertificateRevocationListDer;
use webpki::{CertRevocationList, OwnedCertRevocationList};

use crate::ca_file::{CaFile, Entry};
use crate::error::TlsFileError;
use crate::lifetime::{CertificateRole, Lifetime};
use crate::pem_file::PemFile;
use crate::provider::{check_signed, may_have_signed};
use crate::purpose::CaFault;
use crate::x509::{CRL_SIGN, KEY_USAGE, ParsedCertificate, ParsedList};

/// The lists in a file, the newest first; none without a file.
#[derive(Debug, Default)]
pub(crate) struct RevocationLists(Vec<RevocationList>);

#[derive(Debug)]
struct RevocationList {
    der: CertificateRevocationListDer<'static>,
    serials: CertRevocationList<'static>,
}

impl RevocationList {
    fn new(der: CertificateRevocationListDer<'static>) -> Option<Self> {
        ParsedList::from_der(&der).ok()?;
        let serials = OwnedCertRevocationList::from_der(&der).ok()?.into();
        Some(Self { der, serials })
    }

    fn parsed(&self) -> ParsedList<'_> {
        ParsedList::from_der(&self.der).expect("the list was read before")
    }

    fn is_from(&self, ca: &ParsedCertificate<'_>) -> bool {
        self.serials.issuer() == ca.subject && may_have_signed(ca, &self.parsed().signed)
    }
}

impl RevocationLists {
    pub(crate) fn load(file: &PemFile) -> Result<Self, TlsFileError> {
        let lists: Option<Vec<_>> = file
            .revocation_lists()?
            .into_iter()
            .rev()
            .map(RevocationList::new)
            .collect();
        let mut lists = lists.ok_or_else(|| {
            TlsFileError::unsuitable(
                file.path(),
                "a revocation list is damaged, has version 1, or is a delta or indirect list; use a \
                 complete list of version 2, for which `openssl ca` needs the setting crlnumber",
            )
        })?;
        lists.sort_by_cached_key(|it| {
            Reverse((it.parsed().this_update, it.parsed().number().to_vec()))
        });
        Ok(Self(lists))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The lists in force of a CA: the newest for each distribution point.
    pub(crate) fn of(&self, ca: &ParsedCertificate<'_>) -> Vec<&CertRevocationList<'static>> {
        let mut points = HashSet::new();
        let lists = self.0.iter().filter(|it| {
            let point = it.serials.issuing_distribution_point();
            !points.contains(&point) && it.is_from(ca) && points.insert(point)
        });
        lists.map(|it| &it.serials).collect()
    }

    /// Whether `issuer` has revoked a certificate.
    pub(crate) fn contain(
        &self,
        certificate: &ParsedCertificate<'_>,
        issuer: &ParsedCertificate<'_>,
    ) -> bool {
        let lists = self.of(issuer);
        lists
            .iter()
            .any(|it| !matches!(it.find_serial(certificate.serial), Ok(None)))
    }

    /// Checks that `issuer` has not revoked a peer's certificate.
    pub(crate) fn check(
        &self,
        own: &ParsedCertificate<'_>,
        issuer: &ParsedCertificate<'_>,
    ) -> Result<(), CertificateError> {
        match self.contain(own, issuer) {
            true => Err(CertificateError::Revoked),
            false => Ok(()),
        }
    }

    /// Checks a certificate without extensions. If there are lists, one for all certificates of `issuer` must be
    /// among them, because it names no distribution point.
    pub(crate) fn check_covered(
        &self,
        own: &ParsedCertificate<'_>,
        issuer: &ParsedCertificate<'_>,
    ) -> Result<(), CertificateError> {
        if self.is_empty() {
            return Ok(());
        }
        self.check_signer(issuer)?;
        self.check(own, issuer)?;
        let mut complete = self
            .0
            .iter()
            .filter(|it| it.serials.issuing_distribution_point().is_none());
        let newest = complete
            .find(|it| it.is_from(issuer))
            .ok_or(CertificateError::UnknownRevocationStatus)?;
        check_signed(issuer, &newest.parsed().signed)
    }

    /// Checks that a CA with a list was allowed to sign it.
    pub(crate) fn check_signer(&self, ca: &ParsedCertificate<'_>) -> Result<(), CaFault> {
        if ca.has_any(KEY_USAGE, CRL_SIGN) == Some(false) && !self.of(ca).is_empty() {
            return Err(CaFault::KeyUsage("cRLSign"));
        }
        Ok(())
    }

    /// The dates of the lists that no newer list replaces.
    pub(crate) fn lifetimes(&self, file: &PemFile, cas: &CaFile) -> Vec<Lifetime> {
        let mut seen = HashSet::new();
        let in_force = self.0.iter().filter(|list| {
            let name = list.serials.issuer();
            let ca = cas
                .named(name)
                .map(Entry::parsed)
                .find(|ca| list.is_from(ca));
            let key = ca
                .map(|it| it.public_key())
                .or(list.parsed().signed.authority_key_id());
            seen.insert((name, key, list.serials.issuing_distribution_point()))
        });
        let lifetimes = in_force.map(RevocationList::parsed).map(|it| Lifetime {
            role: CertificateRole::ClientCa,
            file: file.path().to_owned(),
            not_before: it.this_update,
            not_after: it.next_update,
        });
        lifetimes.collect()
    }
}
