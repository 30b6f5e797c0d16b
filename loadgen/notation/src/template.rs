//! Texts with placeholders, such as `--listen={api}`.
//!
//! A placeholder is a name in braces: a lower-case letter, then letters, digits, `_`, `-` and `.`. Other braces are text, so JSON and Lua
//! need no escapes, and so is `${name}` of a shell. `\{name}` stands for the text `{name}`. What replaces a placeholder is never searched
//! for further ones.

/// A part of a template.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Piece<'a> {
    /// Text that stays as it is.
    Text(&'a str),
    /// The name in a pair of braces.
    Placeholder(&'a str),
}

/// Splits a template into text and placeholders. No piece is empty.
pub fn pieces(template: &str) -> impl Iterator<Item = Piece<'_>> {
    let mut rest = template;
    std::iter::from_fn(move || {
        let (piece, length) = first_piece(rest)?;
        rest = &rest[length..];
        Some(piece)
    })
}

/// The piece with which a text begins, and the bytes that it takes there.
fn first_piece(text: &str) -> Option<(Piece<'_>, usize)> {
    let is_in_name = |byte: &u8| byte.is_ascii_alphanumeric() || b"_-.".contains(byte);
    let in_braces = text.match_indices('{').find_map(|(open, _)| {
        let name = &text[open + 1..];
        let length = name.bytes().take_while(is_in_name).count();
        let is_name = name.starts_with(|first: char| first.is_ascii_lowercase());
        (is_name && name[length..].starts_with('}') && !text[..open].ends_with('$'))
            .then_some((&text[..open], open + length + 2))
    });
    match in_braces {
        None => (!text.is_empty()).then_some((Piece::Text(text), text.len())),
        Some(("", end)) => Some((Piece::Placeholder(&text[1..end - 1]), end)),
        Some(("\\", end)) => Some((Piece::Text(&text[1..end]), end)),
        Some((before, _)) => {
            let before = before.strip_suffix('\\').unwrap_or(before);
            Some((Piece::Text(before), before.len()))
        }
    }
}

/// The names of the placeholders in a template.
pub fn names(template: &str) -> impl Iterator<Item = &str> {
    pieces(template).filter_map(|piece| match piece {
        Piece::Text(_) => None,
        Piece::Placeholder(name) => Some(name),
    })
}

/// The name of the placeholder of which a template consists.
pub fn whole(template: &str) -> Option<&str> {
    match first_piece(template)? {
        (Piece::Placeholder(name), length) if length == template.len() => Some(name),
        _ => None,
    }
}

/// Replaces each placeholder with its value. One without a value stays as it is.
pub fn fill(template: &str, value: &dyn Fn(&str) -> Option<String>) -> String {
    let filled = pieces(template).map(|piece| match piece {
        Piece::Text(text) => text.to_owned(),
        Piece::Placeholder(name) => value(name).unwrap_or_else(|| format!("{{{name}}}")),
    });
    filled.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn placeholders_are_replaced_once_and_other_text_is_kept() {
        let value = |name: &str| match name {
            "id" => Some("{api}".to_owned()),
            "api" | "api.port" => Some(name.to_uppercase()),
            _ => None,
        };
        for (template, filled) in [
            ("", ""),
            ("--listen={api}{api.port}", "--listen=APIAPI.PORT"),
            ("{id}", "{api}"),
            (r#"{"port":{api.port}}"#, r#"{"port":API.PORT}"#),
            ("{{api}} { api } {API} {} {api", "{API} { api } {API} {} {api"),
            ("${api} naïve {other}", "${api} naïve {other}"),
            (r"\{api} {api}\{id} \{1} \n", r"{api} API{id} \{1} \n"),
        ] {
            assert_eq!(fill(template, &value), filled, "{template}");
        }
    }
}
