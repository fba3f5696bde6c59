//! Damaged and wrong files, and their error messages.

use std::fs;

use certs::{BrokerTls, BrokerTlsFiles, IdentityPaths, ListenerTls};

use crate::folder::{self, Folder, authority};
use crate::tlv::{SEQUENCE, certificate, pem, tlv, validity, version};

/// A listener that verifies clients; its files are replaced one by one.
struct Files(Folder);

impl Files {
    fn new() -> Self {
        Self(Folder::of(&authority("here")))
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.0.file(name)).unwrap()
    }

    /// The error after the path of this file, if the file has these contents.
    fn error(&self, name: &str, contents: impl AsRef<[u8]>) -> String {
        let before = self.read(name);
        self.0.write(name, contents);
        let error = ListenerTls::load(self.0.mutual_files()).unwrap_err();
        self.0.write(name, before);
        let path = format!("{}: ", self.0.file(name).display());
        let error = error.to_string();
        error.strip_prefix(&path).expect(&error).to_owned()
    }
}

#[test]
fn the_contents_of_a_file_without_a_certificate_are_reported() {
    let files = Files::new();
    let (cert, key) = (files.read("server.crt"), files.read("server.key"));
    let trusted = cert.replace("CERTIFICATE", "TRUSTED CERTIFICATE");
    let mixed = (pem("X509 CRL", b"") + &key + &key).replace('\n', "\r");
    // Invalid and long labels are left out, and so are the labels after the fourth.
    let labels = ["x\u{1B}[2J", &"F".repeat(41), "A", "B", "C", "D", "E"];
    let many = labels.map(|label| pem(label, b"")).concat();
    for (contents, found) in [
        ("", ": the file is empty"),
        ("hello\n", ": the file is not PEM"),
        (&pem("certificate", b""), ": the file is not PEM"),
        (
            &format!("# {cert}"),
            ": there is text before BEGIN on its line",
        ),
        (&key, ", only PRIVATE KEY"),
        (&trusted, ", only TRUSTED CERTIFICATE"),
        (&mixed, ", only X509 CRL, PRIVATE KEY"),
        (&many, ", only A, B, C, D"),
    ] {
        for name in ["server.crt", "ca.crt"] {
            let error = files.error(name, contents);
            assert_eq!(error, format!("no certificate found{found}"));
        }
    }
    let der = files.error("server.crt", tlv(SEQUENCE, &[&[0; 300]]));
    let expected = "no certificate found: the file is DER or PKCS #12; convert it to PEM";
    assert_eq!(der, expected);
}

#[test]
fn an_unusable_private_key_is_reported_with_the_reason() {
    let files = Files::new();
    let (cert, key) = (files.read("server.crt"), files.read("server.key"));
    let encrypted = "the private key is encrypted; store it without a password";
    let old = "-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\n\
               DEK-Info: AES-128-CBC,00112233445566778899AABBCCDDEEFF\n\nAAAA\n\
               -----END RSA PRIVATE KEY-----\n";
    let unusable = "the private key is damaged or of an unsupported kind; \
                    use RSA with at least 2048 bits, ECDSA (P-256, P-384, P-521) or Ed25519";
    for (contents, expected) in [
        ("", "no private key found: the file is empty"),
        (&*cert, "no private key found, only CERTIFICATE"),
        (&pem("ENCRYPTED PRIVATE KEY", &[0x30, 0]), encrypted),
        (old, encrypted),
        (&pem("PRIVATE KEY", &[0x30, 0]), unusable),
        (&pem("EC PRIVATE KEY", &[0x30, 0]), unusable),
        (
            &key[..key.len() / 2],
            "damaged PEM: a section has no END line",
        ),
    ] {
        assert_eq!(files.error("server.key", contents), expected);
    }
}

#[test]
fn a_damaged_certificate_is_named_by_its_position() {
    let files = Files::new();
    let cert = files.read("server.crt");
    let end = cert.find("-----END").unwrap();
    for (contents, fault) in [
        (&cert[..end], "a section has no END line"),
        (&cert[..end + 12], "a section has no END line"),
        (
            &cert.replacen("E-----", "E--", 1),
            "a BEGIN line is incomplete",
        ),
        (
            &cert.replacen("\nMII", "\n?II", 1),
            "a section is not base64",
        ),
    ] {
        let error = files.error("server.crt", contents);
        assert_eq!(error, format!("damaged PEM: {fault}"));
    }
    let broken = pem("CERTIFICATE", &[0x30, 0x03, 0x02, 0x01, 0x00]);
    let error = files.error("server.crt", &broken);
    assert_eq!(error, "certificate 1 is damaged: bad encoding");
    let ca = files.read("ca.crt");
    let error = files.error("ca.crt", ca.clone() + &broken + &ca);
    assert_eq!(error, "certificate 2 is damaged: bad encoding");
    // A certificate with a validity and a name, but no usable extensions.
    let empty = tlv(SEQUENCE, &[]);
    let odd = certificate(&version(2), &validity(), &[&*empty, &*empty].concat());
    let error = files.error("ca.crt", ca + &pem("CERTIFICATE", &odd));
    assert!(error.starts_with("certificate 2 is damaged"), "{error}");
}

#[test]
fn version_2_is_refused_and_a_ca_may_have_version_1() {
    let files = Files::new();
    let old = |version: &[u8]| {
        let certificate = certificate(version, &validity(), &tlv(SEQUENCE, &[]));
        pem("CERTIFICATE", &certificate)
    };
    assert_eq!(
        files.error("server.crt", old(&version(1))),
        "the first certificate has X.509 version 2, but TLS needs version 3; \
         issue it with extensions, such as subjectAltName"
    );
    files.0.write("ca.crt", old(&[]));
    ListenerTls::load(files.0.mutual_files()).unwrap();
    BrokerTls::load(files.0.client_files()).unwrap();
}

#[test]
fn a_key_must_match_the_first_certificate() {
    let here = authority("here");
    let folder = Folder::of(&here);
    let expected = |cert: &str, key: &str| {
        format!(
            "{}: the private key does not match the first certificate in {}; \
             its own certificate must come first, before those of the issuers",
            folder.file(key).display(),
            folder.file(cert).display()
        )
    };
    let right = folder::server(&here);
    folder.write("server.key", &right.key);
    for first in [here.own().cert, folder::server(&here).cert] {
        folder.write("server.crt", first + &right.cert);
        let error = ListenerTls::load(folder.server_files()).unwrap_err();
        assert_eq!(error.to_string(), expected("server.crt", "server.key"));
    }
    folder.write("server.crt", right.cert + &here.own().cert);
    ListenerTls::load(folder.server_files()).unwrap();

    // The client certificate for the broker is checked in the same way.
    let identity = IdentityPaths {
        cert: folder.file("client.crt"),
        key: folder.file("server.key"),
    };
    let client = BrokerTls::load(BrokerTlsFiles {
        identity: Some(identity),
        ..folder.client_files()
    });
    let error = client.unwrap_err().to_string();
    assert_eq!(error, expected("client.crt", "server.key"));
}

#[test]
fn a_missing_file_is_distinguished_from_an_unreadable_one() {
    for name in ["server.crt", "server.key", "ca.crt"] {
        let folder = Folder::of(&authority("here"));
        let file = folder.file(name);
        let error = || {
            ListenerTls::load(folder.mutual_files())
                .unwrap_err()
                .to_string()
        };
        fs::remove_file(&file).unwrap();
        assert_eq!(error(), format!("{}: no such file", file.display()));
        fs::create_dir(&file).unwrap();
        assert_eq!(error(), format!("{}: is a directory", file.display()));
    }
}

#[test]
fn a_file_that_was_copied_in_a_wrong_form_is_reported_with_that_form() {
    let files = Files::new();
    for name in ["server.crt", "server.key", "ca.crt"] {
        let text = files.read(name);
        let encoded = pem("X", text.as_bytes());
        let encoded = String::from_iter(encoded.lines().filter(|line| !line.starts_with('-')));
        for (contents, cause) in [
            (text.replace('\n', " "), "on one line"),
            (text.replace('\n', ""), "on one line"),
            (text.replace('\n', "\\n"), "written as \\n"),
            (format!("{text:?}"), "written as \\n"),
            (encoded, "base64 -d"),
            (text[1..].to_owned(), "a BEGIN line is incomplete"),
        ] {
            let error = files.error(name, contents);
            assert!(error.contains(cause), "{name}: {error}");
        }
    }
}

#[test]
fn a_skipped_section_beside_an_intact_one_is_reported_but_other_text_is_not() {
    let files = Files::new();
    let (ca, key) = (files.read("ca.crt"), files.read("server.key"));
    let labelled = |label| ca.replace("CERTIFICATE", label);
    let commented = String::from_iter(ca.lines().map(|line| format!("# {line}\n")));
    let remarks = format!("Our CA\n======\nSHA256 {}\n", "0aF9".repeat(16));
    let second = ca.lines().count() + 2;

    for (further, cause) in [
        (ca[1..].to_owned(), Some(&*format!("line {second} is"))),
        (format!("CA:{ca}"), Some("BEGIN line is damaged")),
        (ca.replacen("BEGIN", "BEGN", 1), Some("BEGIN line")),
        (format!("{ca:?}"), Some("BEGIN line")),
        (ca.trim_end().to_owned() + &ca, Some("BEGIN line")),
        (labelled("TRUSTED CERTIFICATE"), Some("openssl x509")),
        (labelled("PKCS7"), Some("openssl pkcs7")),
        (labelled("certificate"), Some("label is unknown")),
        (commented, None),
        (remarks + &ca, None),
        (key + &pem("DH PARAMETERS", &[7; 99]), None),
    ] {
        files.0.write("ca.crt", ca.clone() + &further);
        let listener = ListenerTls::load(files.0.mutual_files()).unwrap();
        let broker = BrokerTls::load(files.0.client_files()).unwrap();
        for skipped in [listener.skipped(), broker.skipped()] {
            match (cause, &skipped[..]) {
                (None, []) => {}
                (Some(cause), [found]) if found.hint.contains(cause) => {}
                _ => panic!("{further}: {skipped:?}"),
            }
        }
    }

    files
        .0
        .write("server.crt", files.read("server.crt") + &ca[1..]);
    let skipped = ListenerTls::load(files.0.server_files()).unwrap().skipped();
    assert_eq!(skipped[0].file, files.0.file("server.crt"));
}
