//! Finds fields in field tables.

use super::fields::{Field, longstr, octet, shortstr};

/// A field table (AMQP 0-9-1 §4.2.5.5) without its length field.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Table<'a>(pub &'a [u8]);

impl<'a> Table<'a> {
    /// Returns the long string with this name, if there is one before any unknown field.
    ///
    /// The search ends at a field of an unknown type, because its length is unknown. A table that
    /// cannot be read is not an error: it may still be valid for its receiver.
    pub fn longstr(&self, name: &[u8]) -> Option<&'a [u8]> {
        let mut value = self.find(|its, kind| kind == LONGSTR && its == name)?;
        (_, value) = longstr(value).ok()?;
        Some(value)
    }

    /// Returns the value of each field with this name; `None` unless it is a long string or a byte array.
    pub fn texts(self, name: &'static [u8]) -> impl Iterator<Item = Option<&'a [u8]>> {
        let named = self.fields().filter(move |(its, ..)| *its == name);
        named.map(|(_, kind, value)| match kind {
            LONGSTR | b'x' => longstr(value).ok().map(|(_, text)| text),
            _ => None,
        })
    }

    /// Whether the table consists of one or more complete fields of known types.
    pub fn is_readable(&self) -> bool {
        let last = self.fields().last();
        last.and_then(|(_, kind, value)| skip(kind, value)) == Some(&[])
    }

    /// Checks whether there is a field with this name before any unknown field.
    pub fn has(&self, name: &[u8]) -> bool {
        self.find(|its, _| its == name).is_some()
    }

    /// Returns the long strings in all arrays with these names.
    pub fn strings_in(self, names: &'static [&[u8]]) -> impl Iterator<Item = &'a [u8]> {
        self.arrays(names).flat_map(strings)
    }

    /// Whether an array with one of these names may have a string that [`Table::strings_in`] does not return, because that
    /// string is behind a value of an unknown type.
    pub fn may_hide_strings_in(self, names: &'static [&[u8]]) -> bool {
        let read_len: usize = self.whole_fields().map(|(_, field)| field.len()).sum();
        let unread = self.0.get(read_len..).unwrap_or_default();
        let is_in_unread = |name: &&[u8]| {
            let mut short_strings = unread
                .windows(1 + name.len())
                .filter_map(<[u8]>::split_first);
            short_strings.any(|(&len, text)| usize::from(len) == name.len() && text == *name)
        };
        names.iter().any(is_in_unread) || !self.arrays(names).all(is_readable_array)
    }

    /// The elements of each array with one of these names.
    fn arrays(self, names: &'static [&[u8]]) -> impl Iterator<Item = &'a [u8]> {
        self.fields()
            .filter(move |(name, kind, _)| *kind == ARRAY && names.contains(name))
            .filter_map(|(_, _, value)| Some(longstr(value).ok()?.1))
    }

    /// The name and all bytes of each field, up to the first one of an unknown type.
    pub(super) fn whole_fields(self) -> impl Iterator<Item = (&'a [u8], &'a [u8])> {
        let mut rest = self.0;
        std::iter::from_fn(move || {
            let (value, (name, kind)) = field_head(rest).ok()?;
            let field;
            (field, rest) = rest.split_at(rest.len() - skip(kind, value)?.len());
            Some((name, field))
        })
    }

    /// Finds a field by its name and type. Returns the rest of the table, starting with the value.
    fn find(&self, is_it: impl Fn(&[u8], u8) -> bool) -> Option<&'a [u8]> {
        let mut found = self.fields().filter(|(name, kind, _)| is_it(name, *kind));
        found.next().map(|(_, _, value)| value)
    }

    /// Iterates over the fields up to the first unknown one: name, type, and the rest of the table,
    /// starting with the value.
    fn fields(&self) -> impl Iterator<Item = (&'a [u8], u8, &'a [u8])> + use<'a> {
        let mut rest = self.0;
        std::iter::from_fn(move || {
            let (value, (name, kind)) = field_head(rest).ok()?;
            rest = skip(kind, value).unwrap_or_default();
            Some((name, kind, value))
        })
    }
}

/// The long strings in an array. Each element of the array starts with its type.
fn strings(elements: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut rest = elements;
    let values = std::iter::from_fn(move || {
        let (value, kind) = octet(rest).ok()?;
        rest = skip(kind, value).unwrap_or_default();
        Some((kind, value))
    });
    values
        .filter(|(kind, _)| *kind == LONGSTR)
        .filter_map(|(_, value)| longstr(value).ok())
        .map(|(_, text)| text)
}

fn is_readable_array(mut elements: &[u8]) -> bool {
    while let [kind, value @ ..] = elements {
        match skip(*kind, value) {
            Some(rest) => elements = rest,
            None => return false,
        }
    }
    true
}

/// ```text
/// +----------+------+-------+
/// | name     | type | value |   AMQP 0-9-1 §4.2.1, §4.2.5.5
/// | shortstr | 1    |       |
/// +----------+------+-------+
/// ```
fn field_head(input: &[u8]) -> Field<'_, (&[u8], u8)> {
    let (rest, name) = shortstr(input)?;
    let (rest, kind) = octet(rest)?;
    Ok((rest, (name, kind)))
}

/// Skips a value of this type and returns the bytes after it.
///
/// These are the types that clients and brokers actually use, as listed in RabbitMQ's errata: `s`
/// and `l` differ from the specification, and `x` is an addition.
fn skip(kind: u8, input: &[u8]) -> Option<&[u8]> {
    let len = match kind {
        b'V' => 0,
        b't' | b'b' | b'B' => 1,
        b'U' | b'u' | b's' => 2,
        b'I' | b'i' | b'f' => 4,
        b'D' => 5,
        b'L' | b'l' | b'd' | b'T' => 8,
        LONGSTR | ARRAY | b'F' | b'x' => return longstr(input).ok().map(|(rest, _)| rest),
        _ => return None,
    };
    input.get(len..)
}

const LONGSTR: u8 = b'S';
const ARRAY: u8 = b'A';
