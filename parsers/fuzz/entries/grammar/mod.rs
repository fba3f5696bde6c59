//! The laws of the parsers, which hold for any input.
//!
//! For each beginning of an input, a parser returns the same result or asks for more bytes. Encoded
//! values are read back unchanged. A fast path returns the same result as the general parser. The
//! fuzz targets check these laws on any input, and the tests of the parsers on each row of their
//! tables.

mod amqp091;
pub mod amqp10;
mod mqtt;
mod proxy_protocol;
mod websocket;

use std::fmt::Debug;

use parsers::Parsed;

pub use amqp10::amqp10;
pub use amqp091::amqp091;
pub use mqtt::mqtt;
pub use proxy_protocol::proxy_protocol;
pub use websocket::websocket;

/// Checks that for each beginning of the input, the parser returns the same result or asks for more
/// bytes, but never for more than `most` in total.
fn cuts_do_not_matter<'a, T: PartialEq + Debug, E: PartialEq + Debug>(
    input: &'a [u8],
    most: usize,
    read: impl Fn(&'a [u8]) -> Result<Parsed<T>, E>,
) -> Option<T> {
    let whole = read(input);
    for cut in 0..=input.len().min(LONGEST_CUT) {
        match read(&input[..cut]) {
            Ok(Parsed::NeedMore(more)) => {
                assert!(more > cut, "{more} bytes needed, {cut} given");
                assert!(more <= most, "{more} bytes needed, {most} possible");
            }
            answer => assert_eq!(answer, whole, "{cut} bytes given"),
        }
    }
    match whole {
        Ok(Parsed::Value(value)) => Some(value),
        _ => None,
    }
}

/// Converts the result of a fast path, which does not report how many bytes it needs.
fn fast<T>(answer: Option<T>) -> Result<Parsed<T>, ()> {
    Ok(answer.map_or(Parsed::NeedMore(usize::MAX), Parsed::Value))
}

/// Reads a stream frame by frame; `read` returns the length of the first frame.
fn stream<'a>(input: &'a [u8], read: impl Fn(&'a [u8]) -> Option<usize>) {
    let mut rest = input;
    for _ in 0..MOST_FRAMES {
        let Some(len) = read(rest).filter(|&len| len > 0) else {
            break;
        };
        match rest.get(len..) {
            Some(next) if !next.is_empty() => rest = next,
            _ => break,
        }
    }
}

/// Returns the value that was read from the whole input.
fn value<T, E: Debug>(answer: Result<Parsed<T>, E>, input: &[u8]) -> T {
    match answer {
        Ok(Parsed::Value(value)) => value,
        Ok(Parsed::NeedMore(more)) => panic!("{more} bytes needed: {}", input.escape_ascii()),
        Err(fault) => panic!("{fault:?}: {}", input.escape_ascii()),
    }
}

/// The length of the longest beginning to test. Longer ones reveal nothing new.
const LONGEST_CUT: usize = 300;
const MOST_FRAMES: usize = 64;
