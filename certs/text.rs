//! Text files as editors save them and as web pages deliver them. PEM files and the limits file share this.

/// Decodes UTF-8, or UTF-16 with a byte order mark, which Windows writes. The error is the first invalid line.
pub fn decode(bytes: &[u8]) -> Result<String, usize> {
    let line_after = |good: &str| 1 + clean(good).matches('\n').count();
    let unit = match bytes {
        [0xFF, 0xFE, ..] => u16::from_le_bytes,
        [0xFE, 0xFF, ..] => u16::from_be_bytes,
        _ => {
            return match bytes.utf8_chunks().next() {
                Some(chunk) if !chunk.invalid().is_empty() => Err(line_after(chunk.valid())),
                chunk => Ok(chunk.map_or("", |it| it.valid()).to_owned()),
            };
        }
    };
    let (pairs, odd) = bytes.as_chunks();
    let mut text = String::new();
    for c in char::decode_utf16(pairs.iter().copied().map(unit)) {
        text.push(c.map_err(|_| line_after(&text))?);
    }
    match odd {
        [] => Ok(text),
        _ => Err(line_after(&text)),
    }
}

/// Ends all lines with a line feed, and removes byte order marks and other invisible characters.
pub fn clean(text: &str) -> String {
    let text = text.replace("\r\n", "\n");
    let cleaned = text.chars().filter_map(|c| match c {
        '\r' | '\u{85}' | '\u{2028}' | '\u{2029}' => Some('\n'),
        '\u{1A}' | '\u{AD}' | '\u{200B}' | '\u{200E}' | '\u{200F}' | '\u{2060}' | '\u{FEFF}' => {
            None
        }
        c => Some(c),
    });
    cleaned.collect()
}

/// Whether a character is a hyphen, or a dash that a word processor has made of hyphens.
pub fn is_dash(c: char) -> bool {
    matches!(c, '-' | '\u{2010}'..='\u{2015}' | '\u{2212}')
}

/// PEM without indentation and with plain spaces and dashes. Anything else is returned as it is.
pub(crate) fn plain_pem(bytes: Vec<u8>) -> Vec<u8> {
    let Ok(text) = decode(&bytes) else {
        return bytes;
    };
    let plain = |line: &str| {
        let line = line.trim().replace(char::is_whitespace, " ");
        let label = line.trim_matches(is_dash);
        let is_boundary = label.starts_with("BEGIN ") || label.starts_with("END ");
        match is_boundary && !line.is_ascii() {
            true => format!("-----{label}-----\n"),
            false => line + "\n",
        }
    };
    clean(&text).lines().map(plain).collect::<String>().into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pem_is_the_same_however_it_was_saved_or_pasted() {
        let pem = "-----BEGIN PRIVATE KEY-----\nQUJD\n-----END PRIVATE KEY-----\n";
        let marked = format!("\u{FEFF}{pem}");
        for bytes in [
            marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
            marked.replace('\n', "\r").into_bytes(),
            pem.replace('\n', " \r\n\u{A0}\t").trim_end().into(),
            pem.replace(' ', "\u{A0}")
                .replace("QU", "Q\u{200B}U")
                .into(),
            pem.replace("-----", "—–").into(),
        ] {
            assert_eq!(String::from_utf8(plain_pem(bytes)).as_deref(), Ok(pem));
        }
    }
}
