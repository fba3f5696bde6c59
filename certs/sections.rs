//! The sections of a PEM file, for error messages.
//!
//! If a file lacks the expected contents, it is usually the wrong file. The labels of its sections show
//! which one it is.

use std::fmt;

use rustls::pki_types::pem;

/// The contents of a file that lacks the expected section. The text completes the error message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UnexpectedContents {
    /// The file is empty.
    Nothing,
    /// The file is not PEM.
    NoPem,
    /// The file is DER, or PKCS #12, which begins in the same way.
    Der,
    /// There is other text before each BEGIN.
    Displaced,
    /// The file has sections with these labels; each label is listed once.
    Sections(Vec<String>),
}

impl UnexpectedContents {
    pub(crate) fn among(bytes: &[u8]) -> Self {
        match bytes {
            [] => return Self::Nothing,
            // A SEQUENCE with a length of two bytes, which is how certificates and keys begin.
            [0x30, 0x82, ..] => return Self::Der,
            _ => {}
        }

        let mut labels: Vec<String> = Vec::new();
        for label in labels_of(bytes) {
            if labels.len() < MOST_LABELS && !labels.iter().any(|known| known == label) {
                labels.push(label.to_owned());
            }
        }
        if !labels.is_empty() {
            return Self::Sections(labels);
        }

        let displaced = lines_of(bytes)
            .filter(|line| !line.starts_with(BEGIN))
            .any(|line| line.windows(BEGIN.len()).any(|window| window == BEGIN));
        if displaced {
            Self::Displaced
        } else {
            Self::NoPem
        }
    }
}

impl fmt::Display for UnexpectedContents {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Nothing => f.write_str(": the file is empty"),
            Self::NoPem => f.write_str(": the file is not PEM"),
            Self::Der => f.write_str(": the file is DER or PKCS #12; convert it to PEM"),
            Self::Displaced => f.write_str(": there is text before BEGIN on its line"),
            Self::Sections(labels) => write!(f, ", only {}", labels.join(", ")),
        }
    }
}

/// The damage to a section.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SectionFault {
    /// The END line is missing. The file may be incomplete.
    NoEnd,
    /// The BEGIN line is incomplete.
    Begin,
    /// The contents are not base64.
    Base64,
    /// The line ends are written as `\n`, as in JSON.
    EscapedLineEnds,
    /// A whole section is on one line.
    OneLine,
    /// The PEM itself is encoded in Base64.
    Encoded,
}

impl SectionFault {
    /// What has happened to an unusable file on its way, if a line shows that.
    pub(crate) fn of_copying(bytes: &[u8]) -> Option<Self> {
        String::from_utf8_lossy(bytes).lines().find_map(|line| {
            let has_section = line.contains("-BEGIN ") && line.contains("-END ");
            let has_wrong_dashes = line.trim_start_matches('-').starts_with("BEGIN ")
                && !line.as_bytes().starts_with(BEGIN);
            if has_section && line.contains("\\n") {
                Some(Self::EscapedLineEnds)
            } else if has_section {
                Some(Self::OneLine)
            } else if line.contains(ENCODED_BEGIN) {
                Some(Self::Encoded)
            } else {
                has_wrong_dashes.then_some(Self::Begin)
            }
        })
    }
}

impl fmt::Display for SectionFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NoEnd => "a section has no END line",
            Self::Begin => "a BEGIN line is incomplete",
            Self::Base64 => "a section is not base64",
            Self::EscapedLineEnds => {
                "its line ends are written as \\n; replace each with a real one"
            }
            Self::OneLine => {
                "a section is on one line; restore its line ends, and in YAML write | before it"
            }
            Self::Encoded => {
                "the PEM is encoded in Base64, as in a Secret; decode it with base64 -d"
            }
        })
    }
}

impl From<&pem::Error> for SectionFault {
    fn from(error: &pem::Error) -> Self {
        match error {
            pem::Error::MissingSectionEnd { .. } => Self::NoEnd,
            pem::Error::IllegalSectionStart { .. } => Self::Begin,
            _ => Self::Base64,
        }
    }
}

/// Whether the file contains an encrypted private key. PKCS #8 marks it by the label of the section,
/// and older formats by a header (RFC 1421 §4.6.1.1).
pub(crate) fn has_encrypted_key(bytes: &[u8]) -> bool {
    lines_of(bytes).any(|line| line.starts_with(b"Proc-Type: 4,ENCRYPTED"))
        || labels_of(bytes).any(|label| label == "ENCRYPTED PRIVATE KEY")
}

/// The labels of all sections.
fn labels_of(bytes: &[u8]) -> impl Iterator<Item = &str> {
    lines_of(bytes).filter_map(label_of)
}

/// The label in a BEGIN line. Labels consist of capital letters, digits and spaces.
pub(crate) fn label_of(line: &[u8]) -> Option<&str> {
    let rest = str::from_utf8(line.strip_prefix(BEGIN)?).ok()?;
    let label = rest.trim_end().strip_suffix("-----")?;
    let is_known = |byte: u8| byte == b' ' || byte.is_ascii_uppercase() || byte.is_ascii_digit();
    (label.len() <= LONGEST_LABEL && label.bytes().all(is_known)).then_some(label)
}

fn lines_of(bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    bytes.split(|&byte| byte == b'\n' || byte == b'\r')
}

pub(crate) const BEGIN: &[u8] = b"-----BEGIN ";
/// The start of [`BEGIN`] in Base64.
const ENCODED_BEGIN: &str = "LS0tLS1CRUdJ";
/// The maximum number of labels in a message.
const MOST_LABELS: usize = 4;
/// The maximum length of a label in a message. No common label is as long.
const LONGEST_LABEL: usize = 40;
