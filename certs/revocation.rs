//! Certificate revocation lists. rustls applies them; this module reads only their dates.

use std::time::SystemTime;

use der::asn1::AnyRef;
use der::{Decode, SliceReader, Tag};
use rustls::pki_types::CertificateRevocationListDer;

use crate::error::TlsFileError;
use crate::pem_file::PemFile;
use crate::x509::{contents, time};

/// The lists in a file, the oldest first; at least one.
pub(crate) struct RevocationLists(Vec<DatedList>);

struct DatedList {
    this_update: SystemTime,
    next_update: SystemTime,
    list: CertificateRevocationListDer<'static>,
}

impl RevocationLists {
    pub(crate) fn load(file: &PemFile) -> Result<Self, TlsFileError> {
        let lists: der::Result<Vec<_>> = file.revocation_lists()?.into_iter().map(dated).collect();
        let mut lists = lists.map_err(|_| Self::unusable(file))?;
        lists.sort_by_key(|it| it.this_update);
        Ok(Self(lists))
    }

    /// rustls applies only the first list of each CA.
    pub(crate) fn newest_first(
        &self,
    ) -> impl Iterator<Item = CertificateRevocationListDer<'static>> {
        self.0.iter().rev().map(|it| it.list.clone())
    }

    pub(crate) fn is_overdue(&self, now: SystemTime) -> bool {
        self.0.iter().any(|it| it.next_update < now)
    }

    pub(crate) fn unusable(file: &PemFile) -> TlsFileError {
        TlsFileError::unsuitable(
            file.path(),
            "a revocation list is damaged, has version 1, or is a delta or indirect list; use a \
             complete list of version 2, for which `openssl ca` needs the setting crlnumber",
        )
    }
}

/// Reads the beginning of a list (RFC 5280 §5.1).
fn dated(list: CertificateRevocationListDer<'static>) -> der::Result<DatedList> {
    let mut signed = contents(&mut SliceReader::new(&list)?, Tag::Sequence)?;
    let mut fields = contents(&mut signed, Tag::Sequence)?;
    let _version = contents(&mut fields, Tag::Integer)?;
    let _signature = contents(&mut fields, Tag::Sequence)?;
    let _issuer = contents(&mut fields, Tag::Sequence)?;
    Ok(DatedList {
        this_update: time(AnyRef::decode(&mut fields)?)?,
        next_update: time(AnyRef::decode(&mut fields)?)?,
        list,
    })
}
