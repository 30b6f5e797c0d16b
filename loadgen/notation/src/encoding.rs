//! The encodings with which a placeholder in an HTTP request or rule may end, as in `{value.base64}` or `{value.sql.json}`.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

/// All but the unreserved characters of RFC 3986.
const ESCAPED_IN_URL: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// How the value of a placeholder is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Encoding {
    /// Base64 with padding.
    Base64,
    /// Two hexadecimal digits for each byte.
    Hex,
    /// Percent-encoding of everything but letters, digits and `-._~`.
    Url,
    /// For the inside of a JSON string.
    Json,
    /// For the inside of an SQL string in single quotes.
    Sql,
    /// Unchanged, without the encoding that its position in the request would add.
    Raw,
}

/// Each encoding with its suffix.
pub const ENCODINGS: [(&str, Encoding); 6] = [
    (".base64", Encoding::Base64),
    (".hex", Encoding::Hex),
    (".url", Encoding::Url),
    (".json", Encoding::Json),
    (".sql", Encoding::Sql),
    (".raw", Encoding::Raw),
];

/// The name of a placeholder without its encodings, and the encodings in the order in which they apply.
pub fn split(placeholder: &str) -> (&str, Vec<Encoding>) {
    let (mut name, mut encodings) = (placeholder, Vec::new());
    while let Some((rest, encoding)) = ENCODINGS
        .iter()
        .find_map(|(suffix, encoding)| Some((name.strip_suffix(suffix)?, *encoding)))
        // A setting or a kept part may have the name of an encoding.
        .filter(|(rest, _)| !["with", "kept"].contains(rest))
    {
        name = rest;
        encodings.insert(0, encoding);
    }
    (name, encodings)
}

/// The text with these encodings, applied from left to right.
pub fn encode(text: String, encodings: &[Encoding]) -> String {
    encodings.iter().fold(text, |text, encoding| encoding.apply(&text))
}

impl Encoding {
    /// The encoded text.
    pub fn apply(self, text: &str) -> String {
        match self {
            Encoding::Base64 => STANDARD.encode(text),
            Encoding::Hex => text.bytes().flat_map(hex_digits).collect(),
            Encoding::Url => utf8_percent_encode(text, ESCAPED_IN_URL).collect(),
            Encoding::Json => {
                let quoted = serde_json::Value::from(text).to_string();
                quoted[1..quoted.len() - 1].to_owned()
            }
            Encoding::Sql => text.replace('\'', "''"),
            Encoding::Raw => text.to_owned(),
        }
    }
}

fn hex_digits(byte: u8) -> [char; 2] {
    [byte >> 4, byte & 15].map(|half| char::from(b"0123456789abcdef"[usize::from(half)]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn encodings_apply_from_left_to_right() {
        for (placeholder, base, expected) in [
            ("value", "value", "a'\"é\n"),
            ("value.base64", "value", "YSciw6kK"),
            ("value.hex", "value", "612722c3a90a"),
            ("kept.rev.url", "kept.rev", "a%27%22%C3%A9%0A"),
            ("value.sql.json", "value", "a''\\\"é\\n"),
            ("with.json", "with.json", "a'\"é\n"),
        ] {
            let (name, encodings) = split(placeholder);
            let encoded = encode("a'\"é\n".to_owned(), &encodings);
            assert_eq!((name, &*encoded), (base, expected));
        }
    }
}
