//! Adds a header to the properties of a message.

use super::fields::{short, shortstr, table};
use super::table::Table;

/// The property flags and properties with one more header, a long string. A header of that name is replaced.
///
/// The result has at most `max_len` bytes: other headers are left out if they do not fit. So are all properties if they
/// cannot be read.
pub fn with_header(properties: &[u8], name: &str, value: &str, max_len: usize) -> Vec<u8> {
    let mut fields = vec![name.len() as u8];
    fields.extend_from_slice(name.as_bytes());
    fields.push(b'S');
    fields.extend_from_slice(&(value.len() as u32).to_be_bytes());
    fields.extend_from_slice(value.as_bytes());
    let parts = split(properties).filter(|parts| parts.len_with(&fields) <= max_len);
    let parts = parts.unwrap_or_default();
    for (its_name, field) in parts.headers.whole_fields() {
        if its_name != name.as_bytes() && parts.len_with(&fields) + field.len() <= max_len {
            fields.extend_from_slice(field);
        }
    }
    let (flags, len) = (parts.flags | HEADERS, fields.len() as u32);
    [
        &flags.to_be_bytes(),
        parts.before,
        &len.to_be_bytes(),
        &fields,
        parts.behind,
    ]
    .concat()
}

/// The properties around the headers.
#[derive(Default)]
struct Parts<'a> {
    flags: u16,
    before: &'a [u8],
    headers: Table<'a>,
    behind: &'a [u8],
}

impl Parts<'_> {
    /// The length with these fields as the headers.
    fn len_with(&self, fields: &[u8]) -> usize {
        size_of::<u16>() + self.before.len() + size_of::<u32>() + fields.len() + self.behind.len()
    }
}

/// [`headers`](super::headers) shows the layout.
fn split(properties: &[u8]) -> Option<Parts<'_>> {
    let (list, flags) = short(properties).ok()?;
    let mut rest = list;
    for bit in [CONTENT_TYPE, CONTENT_ENCODING] {
        if flags & bit != 0 {
            (rest, _) = shortstr(rest).ok()?;
        }
    }
    let before = list.get(..list.len() - rest.len())?;
    let (behind, headers) = match flags & HEADERS {
        0 => (rest, Table::default()),
        _ => table(rest).ok()?,
    };
    (flags & FURTHER_FLAGS == 0).then_some(Parts {
        flags,
        before,
        headers,
        behind,
    })
}

const CONTENT_TYPE: u16 = 1 << 15;
const CONTENT_ENCODING: u16 = 1 << 14;
const HEADERS: u16 = 1 << 13;
const FURTHER_FLAGS: u16 = 1;
