//! Version 1: a line of text.

use super::*;

#[test]
fn a_line_has_two_addresses() {
    let longest = "2001:db8:ffff:ffff:ffff:ffff:ffff:ffff";
    for (line, source, destination) in [
        (
            "TCP4 192.168.0.1 192.168.0.11 56324 443",
            "192.168.0.1:56324",
            "192.168.0.11:443",
        ),
        ("TCP4 0.0.0.0 0.0.0.0 0 0", "0.0.0.0:0", "0.0.0.0:0"),
        ("TCP6 :: :: 0 0", "[::]:0", "[::]:0"),
        (
            &format!("TCP6 {longest} {longest} 65535 65535"),
            &format!("[{longest}]:65535"),
            &format!("[{longest}]:65535"),
        ),
        // nginx behind another proxy names the family of the source.
        ("TCP4 0.0.0.0 :: 0 0", "0.0.0.0:0", "[::]:0"),
        (
            "TCP6 2001:db8::7 127.0.0.1 5000 1883",
            "[2001:db8::7]:5000",
            "127.0.0.1:1883",
        ),
        // An IPv4-mapped address, in both notations.
        (
            "TCP6 ::FFFF:C000:0201 ::ffff:192.0.2.9 4711 1883",
            "[::ffff:192.0.2.1]:4711",
            "[::ffff:192.0.2.9]:1883",
        ),
    ] {
        let header = read(format!("PROXY {line}\r\n").as_bytes());
        assert_eq!(header.version, Version::V1);
        assert_eq!(header.addresses, Some(addresses(source, destination)));
    }
    // §2.1: a line has at most 107 bytes.
    let longest = format!("PROXY UNKNOWN {}\r\n", "x".repeat(91));
    assert_eq!(longest.len(), 107);
    for line in [
        "PROXY UNKNOWN\r\n",
        "PROXY UNKNOWN 192.0.2.1 192.0.2.2 1 2\r\n",
        "PROXY UNKNOWN what\never\rthis is\r\n",
        "PROXY UNKNOWN \r\r\n",
        &longest,
    ] {
        assert_eq!(read(line.as_bytes()).addresses, None, "{line:?}");
    }
}

#[test]
fn a_line_longer_than_107_bytes_is_refused() {
    // After 106 bytes, only a line feed that follows a carriage return can still end the line.
    let open = format!("PROXY UNKNOWN {}\r", "x".repeat(91));
    assert_eq!(header(open.as_bytes()), Ok(Parsed::NeedMore(107)));
    let long = format!("PROXY UNKNOWN {}\r\n", "x".repeat(92));
    expect_fault(long.as_bytes(), 106, 107, Fault::LineTooLong);
}

#[test]
fn an_unknown_protocol_is_refused_before_the_line_is_complete() {
    let line = b"PROXY UDP4 192.0.2.1 192.0.2.2 1 2\r\n";
    expect_fault(line, 8, 6, Fault::UnknownProtocol);
    expect_fault(b"PROXY UNKNOWNS\r\n", 14, 13, Fault::TrailingOctets);
}

#[test]
fn a_malformed_line_is_reported_with_its_position() {
    use Fault::{BadAddress, BadPort, FieldMissing, TrailingOctets};
    for (line, at, what) in [
        ("TCP4 ", 11, FieldMissing),
        ("TCP4 192.0.2.1", 20, FieldMissing),
        ("TCP4 192.0.2.1 192.0.2.2 1", 32, FieldMissing),
        ("TCP4 192.0.2.1 192.0.2.2 1 2 ", 34, TrailingOctets),
        ("TCP4  192.0.2.1 192.0.2.2 1 2", 11, BadAddress),
        ("TCP4 192.0.2.1  192.0.2.2 1 2", 21, BadAddress),
        ("TCP4 192.0.2.256 192.0.2.2 1 2", 11, BadAddress),
        ("TCP4 192.0.2.01 192.0.2.2 1 2", 11, BadAddress),
        ("TCP4 192.0.2.1 broker 1 2", 21, BadAddress),
        ("TCP4 ::1 ::1 1 2", 11, BadAddress),
        ("TCP4 192.0.2.\u{661} 192.0.2.2 1 2", 11, BadAddress),
        ("TCP6 192.0.2.1 192.0.2.2 1 2", 11, BadAddress),
        ("TCP6 ::1 ::1::1 1 2", 15, BadAddress),
        ("TCP6 fe80::1%eth0 ::1 1 2", 11, BadAddress),
        ("TCP4 192.0.2.1 192.0.2.2 65536 2", 31, BadPort),
        ("TCP4 192.0.2.1 192.0.2.2 01 2", 31, BadPort),
        ("TCP4 192.0.2.1 192.0.2.2 +1 2", 31, BadPort),
        ("TCP4 192.0.2.1 192.0.2.2 1 00", 33, BadPort),
        // Only a carriage return and a line feed end a line.
        ("TCP4 192.0.2.1 192.0.2.2 1 2\n", 33, BadPort),
        ("TCP4 192.0.2.1 192.0.2.2 1 2\r", 33, BadPort),
        ("TCP4 192.0.2.1\t192.0.2.2 1 2 3", 11, BadAddress),
    ] {
        let line = format!("PROXY {line}\r\n");
        expect_fault(line.as_bytes(), line.len(), at, what);
    }
}

#[test]
fn a_line_is_written_for_either_family() {
    for (source, destination, line) in [
        (
            "192.0.2.1:4711",
            "198.51.100.2:1883",
            "PROXY TCP4 192.0.2.1 198.51.100.2 4711 1883\r\n",
        ),
        // The address families differ: both addresses are written as IPv6, in hexadecimal.
        (
            "[2001:db8::1]:65535",
            "192.0.2.1:0",
            "PROXY TCP6 2001:db8::1 ::ffff:c000:201 65535 0\r\n",
        ),
    ] {
        let bytes = written(|out| encode(out, Version::V1, &addresses(source, destination)));
        assert_eq!(bytes, line.as_bytes());
    }
}
