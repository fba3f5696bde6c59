//! Short-lived certificates that carry the names of verified clients to the broker.
//!
//! The subject and the alternative names are copied as encoded, because a broker may compare their
//! bytes. All certificates share one key, which exists only in memory.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use der::asn1::{AnyRef, BitStringRef, GeneralizedTime, ObjectIdentifier, UintRef, UtcTime};
use der::{Decode, Encode, ErrorKind, Tag, TagNumber};
use rustls::SignatureScheme;
use rustls::pki_types::{AlgorithmIdentifier, CertificateDer, alg_id};
use rustls::sign::{CertifiedKey, Signer, SigningKey};

use crate::error::TlsFileError;
use crate::identity::IdentityFiles;
use crate::lifetime::{CertificateRole, Lifetime};
use crate::provider::{Fingerprint, generate_key, random};
use crate::reload::locked;
use crate::x509::{self, ParsedCertificate, explicit};

/// A CA that the broker trusts.
#[derive(Debug)]
pub(crate) struct Issuer {
    /// The contents of the CA's subject.
    name: Vec<u8>,
    /// The encoded extensions that all certificates share.
    extensions: Vec<u8>,
    /// The CA's certificate and those of its issuers, without a root.
    intermediates: Vec<CertificateDer<'static>>,
    signer: Box<dyn Signer>,
    algorithm: AlgorithmIdentifier,
    /// The key of all issued certificates.
    key: Arc<dyn SigningKey>,
    /// Issued certificates and their time, by the client's certificate: `len <= MAX_CACHED`.
    cache: Mutex<HashMap<Fingerprint, (SystemTime, Vec<u8>)>>,
}

impl Issuer {
    pub(crate) fn load(files: &IdentityFiles) -> Result<(Self, Lifetime), TlsFileError> {
        let (pair, lifetime) = files.load(CertificateRole::UpstreamClient)?;
        let unsuitable = |why| TlsFileError::unsuitable(&lifetime.file, why);

        let own = pair
            .cert
            .first()
            .and_then(|der| ParsedCertificate::from_der(der).ok());
        let own = own.filter(ParsedCertificate::signs_certificates).ok_or_else(|| {
            unsuitable("the first certificate is not a CA; it needs basicConstraints=CA:TRUE, and keyCertSign in its keyUsage")
        })?;

        let (signer, algorithm) = ALGORITHMS
            .into_iter()
            .find_map(|(scheme, algorithm)| Some((pair.key.choose_scheme(&[scheme])?, algorithm)))
            .ok_or_else(|| unsuitable("its key cannot sign certificates; use ECDSA P-384"))?;

        let intermediates = pair.cert.iter().filter(|der| {
            !ParsedCertificate::from_der(der).is_ok_and(|parsed| parsed.is_self_signed())
        });
        let issuer = Self {
            name: own.subject.to_vec(),
            extensions: shared_extensions(&own)
                .map_err(|_| unsuitable("its key identifier is damaged"))?,
            intermediates: intermediates.cloned().collect(),
            signer,
            algorithm,
            key: generate_key().ok_or_else(|| unsuitable("the system provides no randomness"))?,
            cache: Mutex::default(),
        };
        Ok((issuer, lifetime))
    }

    /// A certificate with the names in a client's verified certificate, and its key.
    pub(crate) fn issue(&self, client: &[u8], now: SystemTime) -> der::Result<CertifiedKey> {
        let id = Fingerprint::of([client]);
        let cached = locked(&self.cache).get(&id).cloned();
        let certificate = match cached {
            Some((at, cached)) if now.duration_since(at).is_ok_and(|age| age < REUSE) => cached,
            _ => {
                let signed = self.sign(&ParsedCertificate::from_der(client)?, now)?;
                let mut cache = locked(&self.cache);
                if cache.len() >= MAX_CACHED {
                    cache.clear();
                }
                if signed.len() <= MAX_CACHED_LEN {
                    cache.insert(id, (now, signed.clone()));
                }
                signed
            }
        };
        let mut chain = vec![certificate.into()];
        chain.extend_from_slice(&self.intermediates);
        Ok(CertifiedKey::new(chain, Arc::clone(&self.key)))
    }

    /// Encodes and signs a certificate (RFC 5280 §4.1).
    fn sign(&self, client: &ParsedCertificate<'_>, now: SystemTime) -> der::Result<Vec<u8>> {
        let serial: [u8; 16] = random().ok_or(ErrorKind::Failed)?;
        let algorithm = sequence(&[&self.algorithm])?;
        let (_, expiry) = client.validity()?;
        let names = client.extension(x509::ALTERNATIVE_NAMES);
        let names = names.map(|it| sequence(&[it.fields])).transpose()?;
        let extensions = sequence(&[&self.extensions, &names.unwrap_or_default()])?;
        let unsigned = sequence(&[
            &AnyRef::new(explicit(0), &VERSION_3.to_der()?)?.to_der()?,
            &UintRef::new(&serial)?.to_der()?,
            &algorithm,
            &sequence(&[&self.name])?,
            &sequence(&[&time(now - CLOCK_SKEW)?, &time(expiry.min(now + VALIDITY))?])?,
            &sequence(&[client.subject])?,
            &self.key.public_key().ok_or(ErrorKind::Failed)?,
            &AnyRef::new(explicit(3), &extensions)?.to_der()?,
        ])?;
        let signature = self.signer.sign(&unsigned).map_err(|_| ErrorKind::Failed)?;
        sequence(&[
            &unsigned,
            &algorithm,
            &BitStringRef::from_bytes(&signature)?.to_der()?,
        ])
    }
}

/// Extensions that allow only client authentication, and name the key of the CA.
fn shared_extensions(ca: &ParsedCertificate<'_>) -> der::Result<Vec<u8>> {
    let extension = |id: ObjectIdentifier, value: Vec<u8>| {
        sequence(&[
            &id.to_der()?,
            &AnyRef::new(Tag::OctetString, &value)?.to_der()?,
        ])
    };
    let digital_signature = BitStringRef::new(7, &[0x80])?;
    let mut extensions = vec![
        extension(x509::BASIC_CONSTRAINTS, sequence(&[])?)?,
        extension(x509::KEY_USAGE, digital_signature.to_der()?)?,
        extension(x509::PURPOSES, sequence(&[&x509::CLIENT_AUTH.to_der()?])?)?,
    ];
    if let Some(id) = ca.extension(x509::SUBJECT_KEY_ID) {
        let tag = TagNumber(0).context_specific(false);
        let id = AnyRef::new(tag, AnyRef::from_der(id.value)?.value())?;
        extensions.push(extension(
            x509::AUTHORITY_KEY_ID,
            sequence(&[&id.to_der()?])?,
        )?);
    }
    Ok(extensions.concat())
}

fn sequence(fields: &[&[u8]]) -> der::Result<Vec<u8>> {
    AnyRef::new(Tag::Sequence, &fields.concat())?.to_der()
}

/// UTCTime through the year 2049, GeneralizedTime after it (RFC 5280 §4.1.2.5).
fn time(time: SystemTime) -> der::Result<Vec<u8>> {
    let time = time.duration_since(UNIX_EPOCH).unwrap_or_default();
    match UtcTime::from_unix_duration(time) {
        Ok(time) => time.to_der(),
        Err(_) => GeneralizedTime::from_unix_duration(time)?.to_der(),
    }
}

/// The signature for each kind of key.
const ALGORITHMS: [(SignatureScheme, AlgorithmIdentifier); 5] = [
    (SignatureScheme::ECDSA_NISTP256_SHA256, alg_id::ECDSA_SHA256),
    (SignatureScheme::ECDSA_NISTP384_SHA384, alg_id::ECDSA_SHA384),
    (SignatureScheme::ECDSA_NISTP521_SHA512, alg_id::ECDSA_SHA512),
    (SignatureScheme::ED25519, alg_id::ED25519),
    (SignatureScheme::RSA_PKCS1_SHA256, alg_id::RSA_PKCS1_SHA256),
];
const VERSION_3: u8 = 2;
/// How far the clock of the broker may be behind.
const CLOCK_SKEW: Duration = Duration::from_mins(5);
/// How long a certificate is valid after it is issued.
const VALIDITY: Duration = Duration::from_mins(55);
/// How long it is presented.
const REUSE: Duration = Duration::from_mins(30);
/// The number of certificates that are kept, and the length of each.
const MAX_CACHED: usize = 1024;
const MAX_CACHED_LEN: usize = 2048;

#[cfg(test)]
mod tests {
    use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair};

    use super::*;
    use crate::IdentityPaths;

    #[test]
    fn certificates_last_an_hour_and_the_cache_is_bounded_in_time_and_size() {
        let (mut params, key) = (CertificateParams::default(), KeyPair::generate().unwrap());
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let ca = params.self_signed(&key).unwrap();
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, ca.pem() + &key.serialize_pem()).unwrap();
        let paths = IdentityPaths {
            cert: file.path().into(),
            key: file.path().into(),
        };
        let (issuer, _) = Issuer::load(&paths.read()).unwrap();
        let issue = |at| issuer.issue(ca.der(), at).unwrap().cert.remove(0);
        // The last second of 2049, so that the two dates have different forms.
        let now = UNIX_EPOCH + Duration::from_secs(2_524_607_999);
        let first = issue(now);
        let validity = ParsedCertificate::from_der(&first).unwrap().validity();
        assert_eq!(validity, Ok((now - CLOCK_SKEW, now + VALIDITY)));
        assert_eq!(issue(now + REUSE / 2), first);
        let others = (1..MAX_CACHED).map(|it| Fingerprint::of([&it.to_be_bytes()[..]]));
        locked(&issuer.cache).extend(others.map(|id| (id, (now, Vec::new()))));
        assert_ne!(issue(now + REUSE), first);
        assert_eq!(locked(&issuer.cache).len(), 1);
    }
}
