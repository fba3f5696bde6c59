//! The names of clients, in field tables and in security mechanisms.

use super::*;

/// One field of each type, named by the letter of that type. The last two are an array and a
/// nested table.
const FIELDS: &[u8] = b"\x01VV\x01tt\x01\x01bb\xFF\x01BB\xFF\
    \x01UU\xFF\xFF\x01uu\xFF\xFF\x01ss\xFF\xFF\
    \x01II\xFF\xFF\xFF\xFF\x01ii\xFF\xFF\xFF\xFF\x01ff\xFF\xFF\xFF\xFF\x01DD\x02\0\0\0\x07\
    \x01LL\0\0\0\0\0\0\0\x01\x01ll\0\0\0\0\0\0\0\x01\x01dd\0\0\0\0\0\0\0\x01\x01TT\0\0\0\0\0\0\0\x01\
    \x01xx\0\0\0\x02\0\0\x01AA\0\0\0\x02t\x01\x01FF\0\0\0\x0B\x04nameS\0\0\0\x01?";

#[test]
fn a_string_is_found_after_fields_of_any_type() {
    let table = [FIELDS, b"\x04nameS\0\0\0\x03abc"].concat();
    for len in 0..table.len() {
        assert_eq!(Table(&table[..len]).longstr(b"name"), None, "{len}");
    }
    let table = [&table[..], b"\x01zS\0\0\0\0"].concat();
    let table = Table(&table);
    assert_eq!(table.longstr(b"name"), Some(&b"abc"[..]));
    assert_eq!(table.longstr(b"z"), Some(&b""[..]));
    assert_eq!(table.longstr(b"nam"), None);
    assert_eq!(table.longstr(b"t"), None, "a boolean");
}

#[test]
fn a_field_of_unknown_type_hides_the_fields_after_it() {
    for kind in (0..=u8::MAX).filter(|kind| !b"tbBUusIifDLldTVxAFS".contains(kind)) {
        let table = [&[1, b'k', kind][..], b"\0\0\0\0\x04nameS\0\0\0\x03abc"].concat();
        assert_eq!(Table(&table).longstr(b"name"), None, "{kind}");
    }
}

#[test]
fn a_client_name_is_read_from_each_mechanism() {
    for (mechanism, response, name) in [
        (&b"PLAIN"[..], &b"\0alice\0secret"[..], Some("alice")),
        (b"PLAIN", b"bob\0alice\0secret", Some("alice")),
        (b"PLAIN", b"\0alice\0", Some("alice")),
        (b"PLAIN", b"\0alice", None),
        (b"PLAIN", b"\0\0secret", None),
        (b"PLAIN", b"", None),
        (b"PLAIN", b"\0\xFF\0secret", None),
        (b"AMQPLAIN", b"\x05LOGINS\0\0\0\x05alice", Some("alice")),
        (b"AMQPLAIN", b"\x01tt\x01\x05LOGINS\0\0\0\x02al", Some("al")),
        (b"AMQPLAIN", b"\x08PASSWORDS\0\0\0\x01x", None),
        (b"AMQPLAIN", b"\x05LOGINS\0\0\0\x06alice", None),
        (b"EXTERNAL", b"alice", Some("alice")),
        (b"EXTERNAL", b"", None),
        (b"RABBIT-CR-DEMO", b"alice", None),
        (b"ANONYMOUS", b"alice", None),
        (b"plain", b"\0alice\0secret", None),
    ] {
        let read = identity(Mechanism::named(mechanism), response);
        assert_eq!(read, name, "{mechanism:?} {response:?}");
    }
}
