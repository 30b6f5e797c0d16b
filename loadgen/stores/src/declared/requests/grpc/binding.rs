//! Binds the calls of a store file to their types, and refuses what these do not have.

use std::sync::Arc;

use notation::template;
use notation::yaml::{Location, nearest};
use percent_encoding::{CONTROLS, utf8_percent_encode};
use protox::prost_reflect::{FieldDescriptor, Kind, MessageDescriptor};
use serde_json::Value;
use storefile::StoreFile;
use storefile::model::{Exchange, Extraction, Operation, Purpose, Rule};

use super::super::request::{Place, fill};
use super::Values;
use super::message::{AnswerType, Message, field_named, put_scalar};
use super::types::Types;
use crate::target::protobuf::put_message;
use crate::wire::Method;

/// The calls of one conversation.
#[derive(Debug)]
pub(super) struct Binding(Vec<Bound>);

/// A call with its types.
#[derive(Debug)]
pub(super) struct Bound {
    exchange: &'static Exchange,
    pub(super) method: Method,
    input: MessageDescriptor,
    pub(super) output: Arc<AnswerType>,
    fields: Vec<Template>,
}

/// A field of a request.
#[derive(Debug)]
enum Template {
    /// Without other placeholders than settings, and so encoded already.
    Constant(Vec<u8>),
    /// The field's number and type, and its text. `whole` is the placeholder of which that consists.
    Filled {
        number: u32,
        kind: Kind,
        text: &'static str,
        whole: Option<&'static str>,
    },
    Message(u32, Vec<Template>),
}

impl Binding {
    /// `values` has the settings, for metadata and fields.
    pub(super) fn new(
        file: &StoreFile,
        purpose: Purpose,
        first: &'static Exchange,
        types: &Types,
        values: Values<'_>,
    ) -> Result<Binding, String> {
        // What `setup` keeps has no value yet when the file is checked.
        let settings = |name: &str| values(name).filter(|_| name.starts_with("with.") && !file.is_kept(name));
        let bind = |exchange: &'static Exchange| {
            let place = exchange.request.location();
            let method = types.method(exchange).map_err(cited(file, place))?;
            let (input, output) = (method.input(), method.output());
            let fields = match &exchange.json {
                Some(json) => message(&input, json, &settings).map_err(cited(file, json.location()))?,
                None => Vec::new(),
            };
            for rule in &exchange.answers {
                check_rule(rule, Some(purpose), &output).map_err(cited(file, rule.location()))?;
            }
            let path = format!("/{}/{}", method.parent_service().full_name(), method.name());
            let metadata = metadata(file, Some(exchange), values).map_err(cited(file, place))?;
            let output = Arc::new(AnswerType::of(output));
            Ok(Bound { exchange, method: Method::with_metadata(&path, metadata), input, output, fields })
        };
        first.chain().into_iter().map(bind).collect::<Result<_, _>>().map(Binding)
    }

    pub(super) fn of(&self, exchange: &Exchange) -> &Bound {
        let found = self.0.iter().find(|bound| std::ptr::eq(bound.exchange, exchange));
        found.expect("a conversation stays within the chain of its first call")
    }

    pub(super) fn only_call(&self) -> Option<&Bound> {
        self.0.first().filter(|_| self.0.len() == 1)
    }
}

impl Bound {
    /// The message of the request.
    pub(super) fn encode(&self, values: Values<'_>) -> Result<Vec<u8>, String> {
        let mut out = Vec::with_capacity(256);
        encode(&self.fields, values, &mut out)?;
        Ok(out)
    }

    /// The request with this message, for people.
    pub(super) fn shown(&self, bytes: &[u8]) -> String {
        let json = Message { descriptor: &self.input, bytes }.json().unwrap_or_default();
        format!("{} {json}", self.exchange.request.trim())
    }
}

fn cited(file: &StoreFile, place: Option<Location>) -> impl Fn(String) -> String {
    move |error| format!("{}: {error}", file.cite(place))
}

/// The error for a name that is not among the `known` ones.
pub(super) fn no_such(owner: &str, what: &str, name: &str, known: impl Iterator<Item = String>) -> String {
    let known = Vec::from_iter(known);
    let meant = nearest(name, known.iter().map(String::as_str));
    let meant = meant.map(|meant| format!(" (did you mean `{meant}`?)")).unwrap_or_default();
    let known = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
    format!("{owner} has no {what} `{name}`{meant}; it has {known}")
}

/// The metadata of the client, and of one call.
pub(super) fn metadata(
    file: &StoreFile,
    exchange: Option<&Exchange>,
    values: Values<'_>,
) -> Result<Vec<(String, String)>, String> {
    let common = file.client.grpc.iter().flat_map(|grpc| &grpc.headers);
    let mut metadata: Vec<(String, String)> = Vec::new();
    for (name, text) in common.chain(exchange.into_iter().flat_map(|exchange| &exchange.headers)) {
        let (name, value) = (name.to_lowercase(), fill(text.trim(), Place::Text, values)?);
        metadata.retain(|(earlier, _)| *earlier != name);
        metadata.push((name, utf8_percent_encode(value.trim(), CONTROLS).collect()));
    }
    Ok(metadata)
}

fn field(of: &MessageDescriptor, name: &str) -> Result<FieldDescriptor, String> {
    let known = of.fields().map(|field| field.name().to_owned());
    field_named(of, name).ok_or_else(|| no_such(of.full_name(), "field", name, known))
}

fn message(
    of: &MessageDescriptor,
    json: &'static Value,
    settings: Values<'_>,
) -> Result<Vec<Template>, String> {
    let fields = json
        .as_object()
        .ok_or_else(|| format!("{} is a message: write its fields in braces, not {json}", of.full_name()))?;
    let (mut templates, mut oneofs) = (Vec::new(), Vec::new());
    for (name, value) in fields.iter().filter(|(_, value)| !value.is_null()) {
        let field = field(of, name)?;
        if let Some(oneof) = field.containing_oneof() {
            if oneofs.contains(&oneof) {
                return Err(format!("only one field of {} may be set", oneof.full_name()));
            }
            oneofs.push(oneof);
        }
        match (value, field.kind()) {
            (Value::Object(entries), Kind::Message(entry)) if field.is_map() => {
                for (key, value) in entries {
                    let pair = vec![
                        text(&entry.map_entry_key_field(), key, settings)?,
                        single(&entry.map_entry_value_field(), value, settings)?,
                    ];
                    templates.push(Template::Message(field.number(), pair));
                }
            }
            (Value::Array(items), _) if field.is_list() => {
                for item in items {
                    templates.push(single(&field, item, settings)?);
                }
            }
            _ if field.is_list() => return Err(format!("{} is repeated: write a list", field.full_name())),
            _ => templates.push(single(&field, value, settings)?),
        }
    }
    Ok(templates)
}

fn single(field: &FieldDescriptor, json: &'static Value, settings: Values<'_>) -> Result<Template, String> {
    match (field.kind(), json) {
        (Kind::Message(of), _) => Ok(Template::Message(field.number(), message(&of, json, settings)?)),
        (_, Value::String(template)) => text(field, template, settings),
        (_, Value::Bool(_) | Value::Number(_)) => constant(field, &json.to_string()),
        _ => Err(format!("{} is a single value, not {json}", field.full_name())),
    }
}

fn text(field: &FieldDescriptor, text: &'static str, settings: Values<'_>) -> Result<Template, String> {
    if let Ok(plain) = fill(text, Place::Text, settings) {
        return constant(field, &plain);
    }
    let kind = field.kind();
    let is_operand = |name: &str| ["key", "value", "expected"].contains(&notation::encoding::split(name).0);
    if !matches!(kind, Kind::String | Kind::Bytes) && template::names(text).any(is_operand) {
        return Err(format!(
            "{} is a {kind:?}, but keys and values are text: they need `string` or `bytes`",
            field.full_name()
        ));
    }
    let whole = template::whole(text).filter(|name| notation::encoding::split(name).1.is_empty());
    Ok(Template::Filled { number: field.number(), kind, text, whole })
}

fn constant(field: &FieldDescriptor, text: &str) -> Result<Template, String> {
    let mut out = Vec::new();
    put_scalar(field.number(), &field.kind(), text, &mut out)
        .map_err(|error| format!("{}: {}", field.full_name(), edges::secrets::mask_known(&error)))?;
    Ok(Template::Constant(out))
}

fn encode(fields: &[Template], values: Values<'_>, out: &mut Vec<u8>) -> Result<(), String> {
    for field in fields {
        match field {
            Template::Constant(bytes) => out.extend_from_slice(bytes),
            Template::Filled { number, kind, text, whole } => {
                let text = whole.and_then(values).map_or_else(|| fill(text, Place::Text, values), Ok)?;
                put_scalar(*number, kind, &text, out)?;
            }
            Template::Message(number, fields) => {
                let mut encoded = Ok(());
                put_message(*number, out, |out| encoded = encode(fields, values, out));
                encoded?;
            }
        }
    }
    Ok(())
}

/// Checks that a rule for all operations fits the answer of at least one.
pub(super) fn check_shared_rules(file: &StoreFile, types: &Types) -> Result<(), String> {
    let Some(grpc) = &file.client.grpc else { return Ok(()) };
    let calls = Operation::ALL
        .into_iter()
        .filter_map(|operation| grpc.exchange(operation))
        .flat_map(|first| first.chain());
    let outputs = Vec::from_iter(calls.filter_map(|call| Some(types.method(call).ok()?.output())));
    for rule in &grpc.answers {
        let checked = outputs
            .iter()
            .map(|output| check_rule(rule, None, output))
            .reduce(|first, other| other.or(first));
        checked.unwrap_or(Ok(())).map_err(cited(file, rule.location()))?;
    }
    Ok(())
}

/// Checks the fields that a rule takes from an answer, and the constant with which it compares one. A shared rule has no `owner`.
fn check_rule(rule: &Rule, owner: Option<Purpose>, output: &MessageDescriptor) -> Result<(), String> {
    if rule.status.as_ref().is_some_and(|codes| !codes.0.contains(&0)) {
        return Ok(());
    }
    for part in rule.parts() {
        kind_at(part, output)?;
    }
    let compared = rule.value.as_ref().filter(|value| value.pattern.is_none() && value.decode.is_none());
    if let Some(tested) = compared.filter(|_| rule.equals.is_none() && rule.tests_value(owner)) {
        check_may_be_unset(tested, output)?;
    }
    let expected = rule.equals.as_ref().and_then(|text| fill(text, Place::Text, &|_| None).ok());
    let (Some(compared), Some(expected)) = (compared, expected) else { return Ok(()) };
    let (owner, known): (String, Vec<String>) = match kind_at(compared, output)? {
        Some(Kind::Bool) => ("a bool".to_owned(), vec!["true".to_owned(), "false".to_owned()]),
        Some(Kind::Enum(of)) => {
            (of.full_name().to_owned(), of.values().map(|value| value.name().to_owned()).collect())
        }
        _ => return Ok(()),
    };
    if known.contains(&expected) {
        Ok(())
    } else {
        Err(no_such(&owner, "value", &expected, known.into_iter()))
    }
}

/// Refuses the test for a field that is in every answer: its rule would match them all.
fn check_may_be_unset(tested: &Extraction, output: &MessageDescriptor) -> Result<(), String> {
    let name = pointer_of(tested).and_then(|pointer| pointer.strip_prefix('/'));
    match name.and_then(|name| field_named(output, name)) {
        Some(field) if !field.supports_presence() => Err(format!(
            "{} has a value even if it is unset, so this rule would match every answer; add `equals` or `match`, or test an element of a list",
            field.full_name()
        )),
        _ => Ok(()),
    }
}

/// The pointer of an extraction that takes a part of the message.
fn pointer_of(part: &Extraction) -> Option<&str> {
    part.json
        .as_ref()
        .filter(|_| part.header.is_none() && part.text.is_none())
        .map(|pointer| pointer.as_str())
}

/// The type at the pointer of an extraction, if that is a single value of the message.
fn kind_at(part: &Extraction, output: &MessageDescriptor) -> Result<Option<Kind>, String> {
    let Some(pointer) = pointer_of(part) else { return Ok(None) };
    let (mut kind, mut steps) = (Kind::Message(output.clone()), pointer.split('/').skip(1));
    while let Some(step) = steps.next() {
        let Kind::Message(of) = &kind else {
            return Err(format!("`{pointer}` goes on with `{step}` after a {kind:?}, which has no fields"));
        };
        let field = field(of, step)?;
        kind = field.kind();
        if field.is_list() || field.is_map() {
            let Some(element) = steps.next() else { return Ok(None) };
            if let (Kind::Message(entry), true) = (&kind, field.is_map()) {
                kind = entry.map_entry_value_field().kind();
            } else if element.parse::<usize>().is_err() && !element.contains('{') {
                return Err(format!(
                    "{} is repeated: name an element, as in /{step}/0/{element}",
                    field.full_name()
                ));
            }
        }
    }
    Ok(Some(kind))
}
