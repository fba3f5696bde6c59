//! Finds the parts of a usable PEM file that look like a certificate or a list, but are not read.
//!
//! Any text may stand between sections (RFC 7468 §2). So a section with a damaged BEGIN line is no error, and its
//! certificate would be missing in silence. The same holds for a section with an unknown label.

use std::path::{Path, PathBuf};

use crate::sections::{BEGIN, label_of};

/// The first part of a file that is skipped.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SkippedSection {
    /// The file.
    pub file: PathBuf,
    /// A sentence with the line, the cause and the remedy.
    pub hint: String,
}

impl SkippedSection {
    pub(crate) fn find(file: &Path, bytes: &[u8]) -> Option<Self> {
        let mut is_in_section = false;
        for (line, number) in String::from_utf8_lossy(bytes).lines().zip(1..) {
            let cause = if line.as_bytes().starts_with(BEGIN) {
                is_in_section = true;
                label_fault(line)
            } else if line.starts_with("-----END ") {
                is_in_section = false;
                None
            } else {
                // A `#` is the usual way to take a certificate out of a bundle.
                (!is_in_section && !line.starts_with('#') && has_base64(line)).then_some(NO_BEGIN)
            };

            if let Some(cause) = cause {
                return Some(Self {
                    file: file.to_owned(),
                    hint: format!("the section at line {number} is skipped, because {cause}"),
                });
            }
        }
        None
    }
}

/// Why a section with this BEGIN line is skipped. One file may serve several flags, so keys and the like are no fault.
fn label_fault(line: &str) -> Option<&'static str> {
    match label_of(line.as_bytes()).unwrap_or_default() {
        "CERTIFICATE" | "X509 CRL" => None,
        label if OTHER_CONTENTS.iter().any(|end| label.ends_with(end)) => None,
        "TRUSTED CERTIFICATE" => Some(
            "it is a TRUSTED CERTIFICATE; convert it with openssl x509 -in FILE, which drops its trust settings",
        ),
        "PKCS7" => Some("it is PKCS #7; convert it with openssl pkcs7 -print_certs -in FILE"),
        _ => Some("its label is unknown; a certificate begins with -----BEGIN CERTIFICATE-----"),
    }
}

/// Whether a line has a row of a section. A fingerprint is as long, but has only hexadecimal digits.
fn has_base64(line: &str) -> bool {
    // A part of a URL can look the same, so the row has to be a whole word.
    let is_row = |word: &str| {
        word.len() >= MIN_ROW
            && word
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || "+/=".contains(c))
            && !word.chars().all(|c| c.is_ascii_hexdigit())
    };
    line.split([' ', '\t', '\\', '"', '\'']).any(is_row)
}

const NO_BEGIN: &str = "its BEGIN line is damaged or missing; the line before its Base64 must be exactly \
                        -----BEGIN CERTIFICATE----- or the like";
/// The ends of the labels of sections that hold no certificate and no list.
const OTHER_CONTENTS: [&str; 3] = [" KEY", " PARAMETERS", " REQUEST"];
/// Rows have 64 characters, but some programs write 60.
const MIN_ROW: usize = 60;

#[cfg(test)]
#[test]
fn a_long_url_is_no_row_of_a_section() {
    let row = "MIIB/zk+".repeat(8);
    for (line, is_row) in [
        ("{}", true),
        ("  > {} ", true),
        ("URI:http://ca.example/{}.crl", false),
    ] {
        assert_eq!(has_base64(&line.replace("{}", &row)), is_row, "{line}");
    }
}
