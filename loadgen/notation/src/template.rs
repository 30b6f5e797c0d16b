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

/// Splits a template into text and placeholders.
pub fn pieces(template: &str) -> Vec<Piece<'_>> {
    let is_in_name = |byte: &u8| byte.is_ascii_alphanumeric() || b"_-.".contains(byte);
    let mut pieces = Vec::new();
    let (mut text_from, mut from) = (0, 0);
    while let Some(open) = template[from..].find('{').map(|at| from + at) {
        from = open + 1;
        let end = from + template[from..].bytes().take_while(is_in_name).count();
        let is_name = template[from..].starts_with(|first: char| first.is_ascii_lowercase());
        if !is_name || !template[end..].starts_with('}') || template[..open].ends_with('$') {
            continue;
        }
        if let Some(before) = template[text_from..open].strip_suffix('\\') {
            pieces.push(Piece::Text(before));
            text_from = open;
        } else {
            pieces.push(Piece::Text(&template[text_from..open]));
            pieces.push(Piece::Placeholder(&template[from..end]));
            (text_from, from) = (end + 1, end + 1);
        }
    }
    pieces.push(Piece::Text(&template[text_from..]));
    pieces
}

/// The names of the placeholders in a template.
pub fn names(template: &str) -> impl Iterator<Item = &str> {
    pieces(template).into_iter().filter_map(|piece| match piece {
        Piece::Text(_) => None,
        Piece::Placeholder(name) => Some(name),
    })
}

/// The name of the placeholder of which a template consists.
pub fn whole(template: &str) -> Option<&str> {
    match pieces(template)[..] {
        [Piece::Text(""), Piece::Placeholder(name), Piece::Text("")] => Some(name),
        _ => None,
    }
}

/// Replaces each placeholder with its value. One without a value stays as it is.
pub fn fill(template: &str, value: &dyn Fn(&str) -> Option<String>) -> String {
    let filled = pieces(template).into_iter().map(|piece| match piece {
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
