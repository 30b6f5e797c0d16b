//! Whether a rule matches a response, and the parts that the rule extracts from the response.

use std::borrow::Cow;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use serde_json::Value;
use storefile::model::{Decoding, Extraction, Meaning, Purpose, Rule};

use super::grpc;
use super::request::{Place, Values, fill};
use super::response::Response;
use crate::target::value_text;

/// Why a part of a response cannot be taken.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum PartError {
    /// The response does not have the part.
    #[error("{0}")]
    Missing(String),
    /// The rule cannot be applied to any response.
    #[error("{0}")]
    Rule(String),
}

/// Whether the status code is one that the rule is for. A timeout of gRPC has to be named: it is no answer of the store.
pub(super) fn has_status(rule: &Rule, response: &Response) -> bool {
    match &rule.status {
        Some(codes) => codes.0.contains(&response.status),
        None => !grpc::is_timeout(response.grpc_code()),
    }
}

/// Whether the conditions of the rule depend on the body. Here and below, `owner` is the purpose of the request that has the rule; a
/// shared rule has none.
pub(super) fn tests_body(rule: &Rule, owner: Option<Purpose>) -> bool {
    rule.body.is_some() || (rule.tests_value(owner) && has_value_in_body(rule))
}

/// Whether the response looks like an error in a part that the rule has not looked at. Taking it for a success would blame the store
/// wrongly.
pub(super) fn overlooks_error(rule: &Rule, owner: Option<Purpose>, response: &Response) -> bool {
    if let Some(answer_type) = &response.answer_type {
        // An unset field has its default, so a test of one field says nothing about an error in another.
        // Nor does its presence say what it holds: `success` is there even if it is false.
        let compared = rule.value.as_ref().and_then(|value| value.json.as_ref()).filter(|pointer| {
            rule.equals.is_some() || (rule.tests_value(owner) && pointer.matches('/').count() > 1)
        });
        let is_tested = |field: &str| {
            compared.is_some_and(|pointer| pointer.split('/').nth(1) == Some(field))
                || rule.body.as_ref().is_some_and(|pattern| pattern.text.contains(field))
        };
        return answer_type.has_error(
            &response.body,
            matches!(*rule.is, Meaning::Ok | Meaning::Absent),
            &is_tested,
        );
    }
    if (response.status >= 500 || response.is_grpc()) && rule.status.is_none() {
        return true;
    }
    if tests_body(rule, owner) {
        return false;
    }
    let text = response.text();
    let text = text.trim_start();
    let has_error = if text.starts_with('{') {
        serde_json::from_str::<Value>(text).is_ok_and(|json| {
            json["error"].is_object() || json["error"].as_str().is_some_and(|error| !error.is_empty())
        })
    } else {
        text.get(..5).is_some_and(|start| start.eq_ignore_ascii_case("error"))
    };
    response.status / 100 == 2 && has_error
}

/// Whether the rule's `value` comes from the body.
pub(super) fn has_value_in_body(rule: &Rule) -> bool {
    rule.value.as_ref().is_none_or(|value| value.header.is_none() && value.text.is_none())
}

/// Whether `body`, `value` and `equals` hold.
pub(super) fn holds(
    rule: &Rule,
    owner: Option<Purpose>,
    response: &Response,
    values: Values<'_>,
) -> Result<bool, PartError> {
    if let Some(pattern) = &rule.body
        && !pattern.regex().is_match(&response.text())
    {
        return Ok(false);
    }
    if !rule.tests_value(owner) {
        return Ok(true);
    }
    let expected = rule.equals.as_ref().map(|text| filled(text, Place::Text, values)).transpose()?;
    match part(rule.value.as_deref(), response, values) {
        Ok(found) => Ok(expected.is_none_or(|expected| found == expected)),
        Err(PartError::Missing(_)) => Ok(false),
        Err(error) => Err(error),
    }
}

fn filled<'a>(template: &'a str, place: Place, values: Values<'_>) -> Result<Cow<'a, str>, PartError> {
    if !template.contains('{') {
        return Ok(template.into());
    }
    fill(template, place, values).map(Cow::Owned).map_err(PartError::Rule)
}

/// A part of the response; without an extraction, the whole body.
pub(super) fn part(
    extraction: Option<&Extraction>,
    response: &Response,
    values: Values<'_>,
) -> Result<String, PartError> {
    let Some(extraction) = extraction else {
        return Ok(response.text().into_owned());
    };
    if let (Some(message), None, None, Some(pointer)) =
        (response.message(), &extraction.text, &extraction.header, &extraction.json)
    {
        let pointer = filled(pointer, Place::Pointer, values)?;
        // A message that cannot be read must not pass for one without the field.
        let found = message.at(&pointer).map_err(|malformed| PartError::Rule(malformed.to_string()))?;
        let found =
            found.ok_or_else(|| PartError::Missing(format!("the message has no value at `{pointer}`")))?;
        return refine(extraction, found);
    }
    let text = match &extraction.header {
        None => response.text().into_owned(),
        Some(name) => {
            let header = response.header(name).map(str::to_owned);
            header.ok_or_else(|| PartError::Missing(format!("there is no header {name}")))?
        }
    };
    extract(extraction, text, values)
}

/// Applies an extraction to the text of a body or a header.
pub(crate) fn extract(
    extraction: &Extraction,
    mut text: String,
    values: Values<'_>,
) -> Result<String, PartError> {
    if let Some(constant) = &extraction.text {
        text = fill(constant, Place::Text, values).map_err(PartError::Rule)?;
    }
    if let Some(pointer) = &extraction.json {
        let pointer = fill(pointer, Place::Pointer, values).map_err(PartError::Rule)?;
        text = at_pointer(&text, &pointer).map_err(PartError::Missing)?;
    }
    refine(extraction, text)
}

/// The steps `match` and `decode`.
fn refine(extraction: &Extraction, mut text: String) -> Result<String, PartError> {
    if let Some(pattern) = &extraction.pattern {
        let groups = pattern.regex().captures(&text);
        let group = groups.and_then(|groups| groups.get(1)).map(|group| group.as_str().to_owned());
        text = group.ok_or_else(|| PartError::Missing(format!("`{}` does not match", *pattern.text)))?;
    }
    match extraction.decode {
        None => Ok(text),
        Some(decoding) => decoded(text.trim(), decoding).map_err(PartError::Missing),
    }
}

/// The value at a JSON pointer: a string without its quotes, and anything else as JSON.
fn at_pointer(text: &str, pointer: &str) -> Result<String, String> {
    let mut json: Value = serde_json::from_str(text).map_err(|_| "the text is not JSON")?;
    match json.pointer_mut(pointer).map(Value::take) {
        None | Some(Value::Null) => Err(format!("the JSON has no value at `{pointer}`")),
        Some(Value::String(text)) => Ok(text),
        Some(other) => Ok(other.to_string()),
    }
}

fn decoded(text: &str, decoding: Decoding) -> Result<String, String> {
    let bytes = match decoding {
        Decoding::Base64 => {
            STANDARD_NO_PAD.decode(text.trim_end_matches('=')).map_err(|_| "the text is not base64")?
        }
        Decoding::Hex => {
            let digit = |pair: &[u8], at: usize| char::from(*pair.get(at)?).to_digit(16);
            let byte = |pair: &[u8]| u8::try_from(digit(pair, 0)? * 16 + digit(pair, 1)?).ok();
            let bytes: Option<Vec<u8>> = text.as_bytes().chunks(2).map(byte).collect();
            bytes.ok_or("the text is not hexadecimal")?
        }
    };
    Ok(value_text(bytes))
}

#[cfg(test)]
mod tests {
    use notation::yaml::parse_yaml;

    use super::super::response::tests::read;
    use super::*;

    fn response(body: &str) -> Response {
        let text = format!("HTTP/1.1 200 OK\r\nETag: \"7\"\r\n\r\n{body}");
        read("GET", &text, 999).unwrap().unwrap()
    }

    fn values(_: &str) -> Option<String> {
        Some("a/.*".to_owned())
    }

    #[test]
    fn parts_are_taken_in_steps() {
        for (extraction, body, expected) in [
            ("{ json: /0/v, decode: base64 }", r#"[{"v":"YWI="}]"#, Ok("ab")),
            ("{ json: '/{key}' }", r#"{"a/.*":18446744073709551615}"#, Ok("18446744073709551615")),
            ("{ json: '' }", r#""a\"b""#, Ok("a\"b")),
            ("{ header: etag, match: '\"(.*)\"' }", "", Ok("7")),
            ("{ match: '=(.*)', decode: hex }", "v=6162\n", Ok("ab")),
            ("{ decode: hex }", "616", Err("the text is not hexadecimal")),
            ("{ json: /v }", r#"{"v":null}"#, Err("the JSON has no value at `/v`")),
            ("{ json: /v }", r#"{"v":"#, Err("the text is not JSON")),
            ("{ header: other }", "", Err("there is no header other")),
        ] {
            let found = part(Some(&parse_yaml(extraction).unwrap()), &response(body), &values);
            let found = found.map_err(|error| error.to_string());
            assert_eq!(found.as_deref().map_err(String::as_str), expected);
        }
    }

    #[test]
    fn a_rule_that_ignores_the_body_covers_no_error_in_it() {
        for (conditions, body, expected) in [
            ("status: 200", "Error: database is locked", true),
            ("status: 200", r#"{"error":"no leader"}"#, true),
            ("status: 200", r#"{"error":null,"errors":0}"#, false),
            ("status: 200", "done", false),
            ("body: found", r#"{"error":"not found"}"#, false),
        ] {
            let rule = parse_yaml(&format!("{{ is: ok, {conditions} }}")).unwrap();
            assert_eq!(overlooks_error(&rule, None, &response(body)), expected, "{body}");
        }
    }

    #[test]
    fn a_rule_that_ignores_the_status_covers_no_error_in_it() {
        let text = "HTTP/1.1 503 Unavailable\r\n\r\nleader not found";
        let response = read("GET", text, 999).unwrap().unwrap();
        for (conditions, expected) in [("body: not found", true), ("status: 503, body: not found", false)] {
            let rule = parse_yaml(&format!("{{ is: absent, {conditions} }}")).unwrap();
            assert_eq!(overlooks_error(&rule, None, &response), expected, "{conditions}");
        }
    }

    #[test]
    fn a_value_that_nothing_else_uses_has_to_be_there() {
        use storefile::model::Operation::{Read, Write};
        for (is, owner, holds_without) in [
            ("absent", Some(Read), false),
            ("ok", Some(Write), false),
            ("fail", None, false),
            ("ok", Some(Read), true),
            ("ok", None, true),
        ] {
            let rule = parse_yaml(&format!("{{ is: {is}, value: {{ json: /v }} }}")).unwrap();
            let owner = owner.map(Purpose::Operation);
            for (body, expected) in
                [(r#"{"v":{}}"#, true), (r#"{"v":null}"#, holds_without), (r#"{"w":1}"#, holds_without)]
            {
                assert_eq!(
                    holds(&rule, owner, &response(body), &values),
                    Ok(expected),
                    "{is} {owner:?} {body}"
                );
            }
        }
    }

    #[test]
    fn all_conditions_have_to_hold() {
        for (conditions, body, expected) in [
            ("body: ^a, equals: '{expected}'", "a/.*", true),
            ("body: ^b, equals: '{expected}'", "a/.*", false),
            ("equals: '{expected}'", "a/b", false),
            ("value: { json: /v }, equals: '{expected}'", r#"{"v":"a/.*"}"#, true),
            ("value: { json: /v }, equals: '{expected}'", r#"{"v":"a/.*x"}"#, false),
            ("value: { json: /v }, equals: 1", r#"{"v":1}"#, true),
            ("value: { json: /v }, equals: ''", "{}", false),
        ] {
            let rule = parse_yaml(&format!("{{ is: ok, {conditions} }}")).unwrap();
            assert_eq!(holds(&rule, None, &response(body), &values), Ok(expected), "{conditions} {body}");
        }
    }
}
