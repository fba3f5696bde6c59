//! The part of a name that will be the same tomorrow: `cam/17/image` has the shape `cam/*/image`.

/// An address with `*` for each number, id and date. A character that a rule cannot contain becomes [`UNSAFE`].
pub(crate) fn shape(address: &str) -> String {
    if let Some((start, name)) = GENERATED
        .iter()
        // This search is much faster than the split.
        .filter(|it| address.contains(*it))
        .find_map(|it| Some((address.split_once(it)?.0, it)))
    {
        return format!("{}{name}*", shape(start));
    }
    if let Some(shape) = sparkplug(address) {
        return shape;
    }
    let mut shape = String::new();
    for (word, separator) in words(address) {
        match stem(word) {
            None => shape += &word.replace(|c| is_unsafe(c) || "+#>%".contains(c), UNSAFE),
            Some(_) if has_name(&shape) => shape += "*",
            Some(stem) => shape.extend([stem, "*"]),
        }
        shape += separator;
    }
    shape
}

/// The words of an address, each with the separator after it.
pub(crate) fn words(address: &str) -> impl Iterator<Item = (&str, &str)> {
    let levels = address.split_inclusive('/');
    let words = levels.flat_map(|level| {
        // The dot in a level such as `v1.2/` separates nothing.
        let is_whole = level.strip_suffix('/').is_some_and(is_version);
        level.split_inclusive(move |c| c == '.' && !is_whole)
    });
    words.map(|it| it.split_at(it.trim_end_matches(['/', '.']).len()))
}

/// Sparkplug's topics are `spBv1.0/GROUP/TYPE/NODE[/DEVICE]` (Sparkplug 3.0 §4.1), and only the type tells the size.
fn sparkplug(address: &str) -> Option<String> {
    let mut levels = address.split('/');
    let (namespace, _group, kind) = (levels.next()?, levels.next()?, levels.next()?);
    let is_type = matches!(
        kind.strip_prefix(['N', 'D']),
        Some("BIRTH" | "DATA" | "DEATH" | "CMD")
    );
    (is_type && matches!(namespace, "spAv1.0" | "spBv1.0"))
        .then(|| format!("{namespace}/*/{kind}/#"))
}

/// Whether a word is a version with a dot, such as `v1.2`, `1.0` or `spBv1.0`.
fn is_version(word: &str) -> bool {
    let number = word.trim_start_matches(|c: char| c.is_ascii_alphabetic() || "-_".contains(c));
    let name = word.strip_suffix(number).unwrap_or_default();
    let is_digit = |text: &str| matches!(text.as_bytes(), [b'0'..=b'9']);
    let has_dot = number
        .split_once('.')
        .is_some_and(|(major, minor)| is_digit(major) && is_digit(minor));
    // `dev1.2` is a device.
    let before = name.strip_suffix('v').unwrap_or(name);
    has_dot && (name.is_empty() || before != name && !before.ends_with(char::is_lowercase))
}

/// The fixed beginning of a word that varies: `reply_` of `reply_9f3a`. None for `image`, `v2` and `zigbee2mqtt`.
pub(crate) fn stem(word: &str) -> Option<&str> {
    if is_version(word) {
        return None;
    }

    let (start, rest) = word.split_at(
        word.find(|c: char| c.is_ascii_digit())
            .unwrap_or(word.len()),
    );
    let digits = rest.bytes().filter(u8::is_ascii_digit).count();
    let is_numbered = digits == rest.len() && digits > 0;

    let is_hex = |text: &str| {
        text.bytes()
            .all(|byte| byte.is_ascii_hexdigit() || byte == b'-')
    };
    let ends_in_id = word
        .rsplit(['-', '_'])
        .next()
        .is_some_and(|end| end.len() > 5 && is_hex(end));

    let capitals = word.bytes().filter(u8::is_ascii_uppercase).count();
    let is_random = word.len() > 15 && (word.len() / 4..word.len() * 3 / 4).contains(&capitals);
    let has_number =
        digits > 1 || digits > 0 && !rest.split_at(1).1.starts_with(char::is_alphabetic);

    let stem = match is_numbered && !ends_in_id && !is_random {
        true => start,
        false => start.trim_end_matches(char::is_alphabetic),
    };
    let is_name = stem.chars().all(|c| c.is_alphabetic() || "-_=".contains(c))
        && (stem.len() < 3 || !is_hex(stem));
    let varies =
        (has_number || ends_in_id || is_random) && stem != "v" && !word.contains(['…', '%']);
    varies.then_some(if is_name { stem } else { "" })
}

/// Whether a shape says more than "any queue" or "any topic".
pub(crate) fn has_name(shape: &str) -> bool {
    let common = [
        "",
        "amq",
        "queue",
        "queues",
        "exchange",
        "exchanges",
        "topic",
    ];
    shape
        .split(|c: char| !c.is_alphabetic())
        .any(|it| !common.contains(&it))
}

/// Whether a character is special in any rule, or shows that a name was not recorded unchanged.
pub(crate) fn is_unsafe(c: char) -> bool {
    c.is_control() || "*,<…\u{AD}\u{FFFD}".contains(c)
}

pub(crate) const UNSAFE: &str = "\u{FFFD}";
/// The beginnings of names that brokers make for one connection.
const GENERATED: [&str; 4] = [
    "amq.gen-",
    "amq.rabbitmq.reply-to.",
    "temp-queue://",
    "temp-topic://",
];
