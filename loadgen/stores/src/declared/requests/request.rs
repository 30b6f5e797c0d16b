//! Writes the HTTP request of an exchange. The value of a placeholder is encoded for its place, so that it stays text there.

use std::borrow::Cow;
use std::collections::BTreeMap;

use notation::encoding::{self, Encoding};
use notation::template::{Piece, pieces};
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use serde_json::Value;
use storefile::model::{Exchange, Text};

/// The ASCII characters that are not allowed in a path or a query.
const ESCAPED_IN_PATH: &AsciiSet = &CONTROLS
    .add(b' ')
    .add(b'"')
    .add(b'#')
    .add(b'<')
    .add(b'>')
    .add(b'\\')
    .add(b'^')
    .add(b'`')
    .add(b'{')
    .add(b'|')
    .add(b'}');

/// Gives the value of a placeholder, by its name without encodings.
pub type Values<'a> = &'a (dyn Fn(&str) -> Option<String> + Sync);

/// The part of a request or rule in which a template is used.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Place {
    /// Any text may stand here, or the whole template is encoded afterwards.
    Text,
    /// The path or the query.
    Url,
    /// A JSON pointer.
    Pointer,
}

/// Replaces the placeholders of a template. Fails if one has no value.
pub(super) fn fill(template: &str, place: Place, values: Values<'_>) -> Result<String, String> {
    let mut filled = String::new();
    for piece in pieces(template) {
        match piece {
            Piece::Text(text) => filled.push_str(text),
            Piece::Placeholder(placeholder) => {
                let (name, encodings) = encoding::split(placeholder);
                let value = values(name).ok_or_else(|| format!("`{{{name}}}` has no value here"))?;
                let value = encoding::encode(value, &encodings);
                let value = match (place, encodings.last()) {
                    (Place::Text, _) | (_, Some(Encoding::Raw)) | (Place::Url, Some(Encoding::Url)) => value,
                    (Place::Url, _) => Encoding::Url.apply(&value),
                    (Place::Pointer, _) => value.replace('~', "~0").replace('/', "~1"),
                };
                if filled.is_empty() {
                    filled = value;
                } else {
                    filled += &value;
                }
            }
        }
    }
    Ok(filled)
}

/// The method of an exchange, and the template of its path and query.
pub(super) fn method_and_path(exchange: &Exchange) -> (&str, &str) {
    let line = exchange.request.trim();
    let (method, path) = line.split_once(' ').unwrap_or((line, "/"));
    (method, path.trim_start())
}

/// What all requests to a node have in common.
#[derive(Debug, Clone, Copy)]
pub(super) struct Common<'a> {
    /// The address of the node.
    pub(super) host: &'a str,
    pub(super) authorization: Option<&'a str>,
    pub(super) headers: Option<&'a BTreeMap<String, Text>>,
}

/// Appends the request. Returns whether it asks the server to close the socket.
pub(super) fn write(
    exchange: &Exchange,
    common: Common<'_>,
    values: Values<'_>,
    out: &mut Vec<u8>,
) -> Result<bool, String> {
    let (method, path) = method_and_path(exchange);
    let path = fill(path, Place::Url, values)?;
    let (body, content_type) = body(exchange, values)?;

    let mut headers = Vec::with_capacity(4);
    headers.push(("Host", Cow::from(common.host)));
    headers.extend(content_type.map(|kind| ("Content-Type", kind.into())));
    headers.extend(common.authorization.map(|token| ("Authorization", token.into())));
    for (name, value) in common.headers.into_iter().flatten().chain(&exchange.headers) {
        headers.retain(|(earlier, _)| !earlier.eq_ignore_ascii_case(name));
        headers.push((name, fill(value.trim(), Place::Text, values)?.into()));
    }

    let mut append = |text: &str| out.extend_from_slice(text.as_bytes());
    [method, " "].into_iter().chain(utf8_percent_encode(&path, ESCAPED_IN_PATH)).for_each(&mut append);
    append(" HTTP/1.1");
    for (name, value) in &headers {
        ["\r\n", name, ": "].into_iter().chain(utf8_percent_encode(value, CONTROLS)).for_each(&mut append);
    }
    if !body.is_empty() || !matches!(method, "GET" | "HEAD" | "DELETE") {
        append("\r\nContent-Length: ");
        append(itoa::Buffer::new().format(body.len()));
    }
    append("\r\n\r\n");
    append(&body);
    let closes = |(name, value): &(&str, Cow<'_, str>)| {
        name.eq_ignore_ascii_case("connection") && value.eq_ignore_ascii_case("close")
    };
    Ok(headers.iter().any(closes))
}

/// The body, and its content type if that is known.
fn body(exchange: &Exchange, values: Values<'_>) -> Result<(String, Option<&'static str>), String> {
    if let Some(json) = &exchange.json {
        return Ok((fill_json(json, values)?.to_string(), Some("application/json")));
    }
    if !exchange.form.is_empty() {
        let encoded =
            |template: &str| fill(template, Place::Text, values).map(|text| Encoding::Url.apply(&text));
        let fields = exchange.form.iter();
        let fields = fields.map(|(name, value)| Ok(format!("{}={}", encoded(name)?, encoded(value)?)));
        let fields: Vec<String> = fields.collect::<Result<_, String>>()?;
        return Ok((fields.join("&"), Some("application/x-www-form-urlencoded")));
    }
    let template = exchange.body.as_ref().map_or("", |body| body.as_str());
    Ok((fill(template, Place::Text, values)?, None))
}

fn fill_json(json: &Value, values: Values<'_>) -> Result<Value, String> {
    let text = |template: &str| fill(template, Place::Text, values);
    match json {
        Value::String(template) => text(template).map(Value::String),
        Value::Array(items) => items.iter().map(|item| fill_json(item, values)).collect(),
        Value::Object(fields) => {
            let fields = fields.iter().map(|(name, value)| Ok((text(name)?, fill_json(value, values)?)));
            fields.collect::<Result<_, String>>().map(Value::Object)
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => Ok(json.clone()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(exchange: &str) -> Result<String, String> {
        let exchange = notation::yaml::parse_yaml(exchange).unwrap();
        let common = Common { host: "h:1", authorization: None, headers: None };
        let values = |name: &str| match name {
            "key" => Some("a/b c".to_owned()),
            "value" => Some("'\"&\r\n{key}".to_owned()),
            _ => None,
        };
        let mut out = Vec::new();
        write(&exchange, common, &values, &mut out)?;
        Ok(String::from_utf8(out).unwrap())
    }

    #[test]
    fn values_stay_text_in_every_place() {
        for (exchange, expected) in [
            (
                "request: GET /{key}?v={value}",
                "GET /a%2Fb%20c?v=%27%22%26%0D%0A%7Bkey%7D HTTP/1.1\r\nHost: h:1\r\n\r\n",
            ),
            ("request: GET /{key.raw}/{key.url}?q=a b", "GET /a/b%20c/a%2Fb%20c?q=a%20b HTTP"),
            ("request: GET /{value.raw}", "GET /'%22&%0D%0A%7Bkey%7D HTTP"),
            ("{ request: GET /, headers: { X: '{value}' } }", "\r\nX: '\"&%0D%0A{key}\r\n\r\n"),
            ("{ request: PUT /, body: '{value}' }", "Content-Length: 10\r\n\r\n'\"&\r\n{key}"),
            ("{ request: PUT /, body: '[\"{value.json}\"]' }", r#"["'\"&\r\n{key}"]"#),
            (
                "{ request: PUT /, json: { '{key}': ['{value.sql}', 1] } }",
                r#"{"a/b c":["''\"&\r\n{key}",1]}"#,
            ),
            ("{ request: PUT /, form: { a: '{key}', b: x&y } }", "\r\n\r\na=a%2Fb%20c&b=x%26y"),
            ("request: POST /", "Content-Length: 0\r\n"),
        ] {
            let written = written(exchange).unwrap();
            assert!(written.contains(expected), "{written}");
        }
    }

    #[test]
    fn a_header_of_the_file_replaces_ours() {
        let written = written("{ request: PUT /, json: 1, headers: { host: x, content-type: a/b } }");
        let expected = "PUT / HTTP/1.1\r\ncontent-type: a/b\r\nhost: x\r\nContent-Length: 1\r\n\r\n1";
        assert_eq!(written.unwrap(), expected);
    }

    #[test]
    fn a_placeholder_without_a_value_is_not_sent() {
        assert_eq!(written("request: GET /{id.hex}").unwrap_err(), "`{id}` has no value here");
    }
}
