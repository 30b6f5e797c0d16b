//! Messages of protobuf as text, by their descriptors.
//!
//! Bytes are text, enums are their names, and numbers of 64 bits are numbers. A field that cannot be unset has its default.

use std::borrow::Cow;
use std::fmt::Write as _;

use protox::prost_reflect::{FieldDescriptor, Kind, MessageDescriptor};

use super::binding::no_such;
use crate::target::Malformed;
use crate::target::protobuf::{Fields, Value, put_bytes, put_number_always, varint};

/// A byte that is not UTF-8 becomes the private character with this offset, and a byte again in a request. So a version that a rule keeps
/// is sent as it came.
const RAW_BYTES: u32 = 0x10_FF00;
const DEPTH_MAX: usize = 64;

/// An encoded message.
#[derive(Debug, Clone, Copy)]
pub(in super::super) struct Message<'a> {
    pub(in super::super) descriptor: &'a MessageDescriptor,
    pub(in super::super) bytes: &'a [u8],
}

/// The type of an answer.
#[derive(Debug, PartialEq, Eq)]
pub(in super::super) struct AnswerType {
    pub(in super::super) descriptor: MessageDescriptor,
    /// The fields that report an error, as far as their names tell.
    errors: Vec<FieldDescriptor>,
    /// Those that report a success.
    successes: Vec<FieldDescriptor>,
}

impl AnswerType {
    pub(super) fn of(descriptor: MessageDescriptor) -> AnswerType {
        let is_any = |field: &FieldDescriptor, names: &[&str]| {
            names.iter().any(|name| name.eq_ignore_ascii_case(field.name()))
        };
        let is_code =
            |field: &FieldDescriptor| field.kind().as_enum().is_some() && is_any(field, &CODE_FIELDS);
        let errors =
            descriptor.fields().filter(|field| is_any(field, &ERROR_FIELDS) || is_code(field)).collect();
        let successes = descriptor.fields().filter(|field| is_any(field, &SUCCESS_FIELDS)).collect();
        AnswerType { descriptor, errors, successes }
    }

    /// Whether a message is malformed, or reports an error in a field that is not `tested`. For a success or an absent
    /// key, `ok: false` is one too.
    pub(in super::super) fn has_error(
        &self,
        bytes: &[u8],
        is_success: bool,
        tested: &dyn Fn(&str) -> bool,
    ) -> bool {
        let (message, mut fields) = (Message { descriptor: &self.descriptor, bytes }, Fields::of(bytes));
        let untested = |field: &FieldDescriptor| {
            let is_tested = tested(field.name()) || tested(field.json_name());
            if is_tested { None } else { message.at(&format!("/{}", field.name())).ok()? }
        };
        std::iter::from_fn(|| fields.next().transpose()).any(|field| field.is_err())
            || self
                .errors
                .iter()
                .any(|field| untested(field).is_some_and(|text| !means_no_error(&field.kind(), &text)))
            || (is_success && self.successes.iter().filter_map(untested).any(|text| text == "false"))
    }
}

/// A field by its name in the `.proto` file, or in camel case.
pub(super) fn field_named(of: &MessageDescriptor, name: &str) -> Option<FieldDescriptor> {
    of.get_field_by_name(name).or_else(|| of.get_field_by_json_name(name))
}

impl<'a> Message<'a> {
    /// The whole message as JSON.
    pub(in super::super) fn json(self) -> Result<String, Malformed> {
        let mut out = String::new();
        self.write(0, &mut out)?;
        Ok(out)
    }

    /// The value at a JSON pointer: a text without quotes, and anything else as JSON.
    pub(in super::super) fn at(self, pointer: &str) -> Result<Option<String>, Malformed> {
        let Some(pointer) = pointer.strip_prefix('/') else { return self.json().map(Some) };
        let (name, rest) = first_step(pointer);
        let Some(field) = field_named(self.descriptor, name) else { return Ok(None) };
        if !field.is_list() && !field.is_map() {
            return self.single(&field, rest);
        }
        let (kind, elements) = (field.kind(), self.elements(&field)?);
        let Some(rest) = rest.strip_prefix('/') else {
            let mut out = String::new();
            write_elements(&field, &elements, 0, &mut out)?;
            return Ok(Some(out));
        };
        let (step, rest) = first_step(rest);
        if let (Kind::Message(descriptor), true) = (&kind, field.is_map()) {
            let key = step.replace("~1", "/").replace("~0", "~");
            for entry in elements.iter().rev().map(|entry| Message { descriptor, bytes: entry.bytes() }) {
                if entry.single(&descriptor.map_entry_key_field(), "")?.as_ref() == Some(&key) {
                    return entry.single(&descriptor.map_entry_value_field(), rest);
                }
            }
            return Ok(None);
        }
        let element = step.parse().ok().and_then(|position: usize| elements.get(position));
        element.map_or(Ok(None), |element| within(&kind, *element, rest))
    }

    /// The value of a field that is not repeated, or what `rest` points to within it.
    fn single(self, field: &FieldDescriptor, rest: &str) -> Result<Option<String>, Malformed> {
        match self.last(field)? {
            Some(value) => within(&field.kind(), value, rest),
            None if field.supports_presence() && !self.descriptor.is_map_entry() => Ok(None),
            None => within(&field.kind(), Value::Number(0), rest),
        }
    }

    fn last(self, field: &FieldDescriptor) -> Result<Option<Value<'a>>, Malformed> {
        let (mut fields, wanted, mut last) = (Fields::of(self.bytes), field.number(), None);
        while let Some((number, value)) = fields.next()? {
            if number == wanted {
                last = Some(checked(field, value)?);
            }
        }
        Ok(last)
    }

    fn elements(self, field: &FieldDescriptor) -> Result<Vec<Value<'a>>, Malformed> {
        let (mut fields, mut elements) = (Fields::of(self.bytes), Vec::new());
        while let Some((number, value)) = fields.next()? {
            match value {
                _ if number != field.number() => {}
                Value::Bytes(packed) if !has_length(&field.kind()) => {
                    let mut packed = Fields::of(packed);
                    while let Some(element) = packed.next_packed(field.kind().wire_type() as u8)? {
                        elements.push(element);
                    }
                }
                _ => elements.push(checked(field, value)?),
            }
        }
        Ok(elements)
    }

    fn write(self, depth: usize, out: &mut String) -> Result<(), Malformed> {
        if depth > DEPTH_MAX {
            return Err(Malformed("the message is nested too deeply".to_owned()));
        }
        out.push('{');
        for field in self.descriptor.fields() {
            let is_repeated = field.is_list() || field.is_map();
            let value = if is_repeated { None } else { self.last(&field)? };
            if value.is_none() && !is_repeated && field.supports_presence() {
                continue;
            }
            separate(out);
            out.extend(["\"", field.name(), "\":"]);
            if is_repeated {
                write_elements(&field, &self.elements(&field)?, depth, out)?;
            } else {
                write_value(&field.kind(), value.unwrap_or(Value::Number(0)), depth, out)?;
            }
        }
        out.push('}');
        Ok(())
    }
}

/// The names of fields that report an error, of enums that do, and of fields that report its absence.
const ERROR_FIELDS: [&str; 10] = [
    "error",
    "err",
    "error_code",
    "error_message",
    "errmsg",
    "region_error",
    "not_leader",
    "notLeader",
    "wrong_leader",
    "wrongLeader",
];
const CODE_FIELDS: [&str; 3] = ["status", "code", "result"];
const SUCCESS_FIELDS: [&str; 3] = ["ok", "success", "succeeded"];

/// Whether the value of a field for errors says that there is none.
fn means_no_error(kind: &Kind, text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    // A message without fields has nothing to say but that it is there.
    if kind.as_message().is_some_and(|message| message.fields().len() == 0) && text == "{}" {
        return false;
    }
    // Only the values of an enum have a prefix. The end of a sentence may be anything, such as the name of a node.
    let is_enum = kind.as_enum().is_some();
    let word = text.rsplit('_').next().filter(|_| is_enum).unwrap_or(&text);
    ["", "0", "false", "[]", "{}", "ok", "none", "success", "unspecified", "noerror", "no_error"]
        .contains(&word)
        && !text.contains("not_")
        || is_enum && text.ends_with("no_error")
}

fn first_step(pointer: &str) -> (&str, &str) {
    pointer.split_at(pointer.find('/').unwrap_or(pointer.len()))
}

fn has_length(kind: &Kind) -> bool {
    matches!(kind, Kind::String | Kind::Bytes | Kind::Message(_))
}

/// Refuses a value of another type than the field has. It would be read as the default.
fn checked<'a>(field: &FieldDescriptor, value: Value<'a>) -> Result<Value<'a>, Malformed> {
    if has_length(&field.kind()) == matches!(value, Value::Bytes(_)) {
        return Ok(value);
    }
    Err(Malformed(format!("{} has another type in the answer than in its `.proto` file", field.full_name())))
}

fn within(kind: &Kind, value: Value<'_>, pointer: &str) -> Result<Option<String>, Malformed> {
    match kind {
        Kind::Message(descriptor) => Message { descriptor, bytes: value.bytes() }.at(pointer),
        _ => Ok(pointer.is_empty().then(|| scalar(kind, value))),
    }
}

fn scalar(kind: &Kind, value: Value<'_>) -> String {
    let number = value.number();
    match kind {
        Kind::String | Kind::Bytes | Kind::Message(_) => text_of(value.bytes()),
        Kind::Bool => if number == 0 { "false" } else { "true" }.to_owned(),
        Kind::Uint32 | Kind::Uint64 | Kind::Fixed32 | Kind::Fixed64 => number.to_string(),
        Kind::Int32 | Kind::Sfixed32 => (number as i32).to_string(),
        Kind::Int64 | Kind::Sfixed64 => (number as i64).to_string(),
        Kind::Sint32 | Kind::Sint64 => ((number >> 1) as i64 ^ -((number & 1) as i64)).to_string(),
        Kind::Float => f32::from_bits(number as u32).to_string(),
        Kind::Double => f64::from_bits(number).to_string(),
        Kind::Enum(of) => of
            .get_value(number as i32)
            .map_or_else(|| (number as i32).to_string(), |value| value.name().to_owned()),
    }
}

fn text_of(bytes: &[u8]) -> String {
    if let Ok(text) = str::from_utf8(bytes) {
        return text.to_owned();
    }
    let raw = |byte: &u8| char::from_u32(RAW_BYTES + u32::from(*byte));
    bytes
        .utf8_chunks()
        .flat_map(|chunk| chunk.valid().chars().chain(chunk.invalid().iter().filter_map(raw)))
        .collect()
}

fn bytes_of(text: &str) -> Cow<'_, [u8]> {
    if text.is_ascii() {
        return text.as_bytes().into();
    }
    let bytes = text.chars().flat_map(|letter| match u32::from(letter).checked_sub(RAW_BYTES) {
        Some(byte) => vec![byte as u8],
        None => letter.to_string().into_bytes(),
    });
    bytes.collect()
}

/// Appends a comma, unless an object or a list has just begun.
fn separate(out: &mut String) {
    if !out.ends_with(['{', '[']) {
        out.push(',');
    }
}

fn write_value(kind: &Kind, value: Value<'_>, depth: usize, out: &mut String) -> Result<(), Malformed> {
    match kind {
        Kind::Message(descriptor) => Message { descriptor, bytes: value.bytes() }.write(depth + 1, out)?,
        Kind::String | Kind::Bytes | Kind::Enum(_) => write_text(scalar(kind, value), out),
        _ => out.push_str(&scalar(kind, value)),
    }
    Ok(())
}

fn write_text(text: String, out: &mut String) {
    write!(out, "{}", serde_json::Value::String(text)).expect("a string takes any text");
}

fn write_elements(
    field: &FieldDescriptor,
    elements: &[Value<'_>],
    depth: usize,
    out: &mut String,
) -> Result<(), Malformed> {
    let kind = field.kind();
    out.push(if field.is_map() { '{' } else { '[' });
    for element in elements {
        separate(out);
        match kind.as_message().filter(|_| field.is_map()) {
            Some(descriptor) => {
                let (entry, value) =
                    (Message { descriptor, bytes: element.bytes() }, descriptor.map_entry_value_field());
                write_text(entry.single(&descriptor.map_entry_key_field(), "")?.unwrap_or_default(), out);
                out.push(':');
                write_value(&value.kind(), entry.last(&value)?.unwrap_or(Value::Number(0)), depth, out)?;
            }
            None => write_value(&kind, *element, depth, out)?,
        }
    }
    out.push(if field.is_map() { '}' } else { ']' });
    Ok(())
}

/// Appends a field that is no message, even with its default: in a `oneof`, that selects it.
pub(super) fn put_scalar(field: u32, kind: &Kind, text: &str, out: &mut Vec<u8>) -> Result<(), String> {
    let zigzag = |number: i64| ((number << 1) ^ (number >> 63)) as u64;
    let number = match kind {
        Kind::String | Kind::Bytes | Kind::Message(_) => {
            put_bytes(field, &bytes_of(text), out);
            return Ok(());
        }
        Kind::Bool => text.parse::<bool>().ok().map(u64::from),
        Kind::Uint32 | Kind::Fixed32 => text.parse::<u32>().ok().map(u64::from),
        Kind::Uint64 | Kind::Fixed64 => text.parse().ok(),
        Kind::Int32 | Kind::Sfixed32 => text.parse::<i32>().ok().map(|number| number as u64),
        Kind::Int64 | Kind::Sfixed64 => text.parse::<i64>().ok().map(|number| number as u64),
        Kind::Sint32 => text.parse::<i32>().ok().map(|number| zigzag(number.into())),
        Kind::Sint64 => text.parse().ok().map(zigzag),
        Kind::Float => text.parse::<f32>().ok().map(|number| number.to_bits().into()),
        Kind::Double => text.parse().ok().map(f64::to_bits),
        Kind::Enum(of) => {
            let number = of.get_value_by_name(text).map(|value| value.number()).or(text.parse().ok());
            let names = of.values().map(|value| value.name().to_owned());
            Some(number.ok_or_else(|| no_such(of.full_name(), "value", text, names))? as u64)
        }
    };
    let number = number.ok_or_else(|| format!("`{text}` is no {kind:?}"))?;
    let (wire_type, length) = match kind {
        Kind::Fixed32 | Kind::Sfixed32 | Kind::Float => (5, 4),
        Kind::Fixed64 | Kind::Sfixed64 | Kind::Double => (1, 8),
        _ => {
            put_number_always(field, number, out);
            return Ok(());
        }
    };
    varint(u64::from(field) << 3 | wire_type, out);
    out.extend_from_slice(&number.to_le_bytes()[..length]);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_says_that_there_is_no_error_only_as_a_whole() {
        for (text, is_none) in
            [("", true), ("OK", true), ("not leader, try node_0", false), ("lease_ok", false)]
        {
            assert_eq!(means_no_error(&Kind::String, text), is_none, "{text}");
        }
    }
}
