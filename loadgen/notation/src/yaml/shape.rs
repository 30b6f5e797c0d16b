//! A value of the wrong shape, such as a list in the place of a word: what was found, and what is allowed there.
//!
//! The parser refuses such a value before the type of its field can say what it takes. So the type is asked: a document with nothing but
//! that field, and a word in it that no type knows, is parsed too. Its error lists what is allowed. That works for every type of file.

use serde_saphyr::Error as YamlError;
use serde_saphyr::granit_parser::{Event, Parser, ScalarStyle};

use super::{Location, Problem};

/// The error of a text, if it is parsed as the same type as the file.
pub(super) type ErrorOf<'a> = &'a dyn Fn(&str) -> Option<Box<YamlError>>;

/// No field and no word has this name.
const UNKNOWN: &str = "?";
const LIST: &str = "a list";
const PAIRS: &str = "`field: value` pairs";
const NOTHING: &str = "no value";

/// The problem for a value of the wrong shape; `None` if the error is about something else.
pub(super) fn wrong_shape(
    error: &YamlError,
    location: Option<Location>,
    text: &str,
    error_of: ErrorOf<'_>,
) -> Option<Problem> {
    let wanted = match error {
        YamlError::SerdeInvalidType { unexpected, expected, .. }
        | YamlError::SerdeInvalidValue { unexpected, expected, .. } => {
            let word = location.filter(|_| unexpected == "unit variant");
            if let Some(problem) = word.and_then(|location| without_fields(location, text, error_of)) {
                return Some(problem);
            }
            let message = format!(
                "found {}, expected {}",
                translate_serde_term(unexpected),
                translate_serde_term(expected)
            );
            return Some(Problem::error(location, message));
        }
        YamlError::Unexpected { expected: "mapping start", .. } => Wanted::Pairs,
        YamlError::Unexpected { expected: "sequence start", .. } => Wanted::List,
        YamlError::Unexpected { .. }
        | YamlError::Eof { .. }
        | YamlError::InvalidScalar { .. }
        | YamlError::NullIntoString { .. }
        | YamlError::TaggedScalarCannotDeserializeIntoString { .. }
        | YamlError::ExternallyTaggedEnumExpectedScalarOrMapping { .. }
        | YamlError::ExpectedStringKeyForExternallyTaggedEnum { .. }
        | YamlError::UnexpectedValueForUnitEnumVariant { .. } => Wanted::Single,
        _ => return None,
    };
    let value = location.and_then(|location| Value::at(location, text, |_| true));
    let probe = Probe { path: value.as_ref().map(|value| &value.path[..]), error_of };
    let (expected, notes) = match wanted {
        Wanted::Pairs => probe.pairs(value.as_ref()),
        Wanted::List => list(value.as_ref()),
        Wanted::Single => probe.single(error, value.as_ref()),
    };
    let message = match &value {
        Some(value) => format!("found {}{}, expected {expected}", value.shown(), value.field()),
        None => format!("expected {expected} here"),
    };
    Some(Problem { notes, ..Problem::error(location, message) })
}

/// A word that needs fields, as in `faults: [kill]`.
fn without_fields(location: Location, text: &str, error_of: ErrorOf<'_>) -> Option<Problem> {
    let mut value = Value::at(location, text, |found| matches!(found, Found::Text(_)))?;
    let word = value.text()?.to_owned();
    value.path.push(Step::Field(word.clone()));
    let probe = Probe { path: Some(&value.path), error_of };
    let allowed = probe.allowed(format!("{{ '{UNKNOWN}': 0 }}"))?;
    let problem = Problem::error(Some(location), format!("`{word}` has no fields"));
    Some(problem.note(allowed).note(format!("write `{word}: {{ field: value, … }}`")))
}

enum Wanted {
    Pairs,
    List,
    Single,
}

/// What is expected, and the notes below the line.
type Advice = (String, Vec<String>);

/// Translates the names that `serde` has for values.
fn translate_serde_term(text: &str) -> String {
    let quoted = text.strip_prefix("string \"").and_then(|rest| rest.strip_suffix('"'));
    let kinds = ["boolean ", "integer ", "floating point "];
    match (text, quoted) {
        (_, Some("")) => "an empty text".to_owned(),
        (_, Some(quoted)) => format!("`{quoted}`"),
        ("sequence" | "a sequence", _) => LIST.to_owned(),
        ("map" | "a map" | "newtype variant" | "struct variant", _) => PAIRS.to_owned(),
        ("unit variant", _) => "a single word".to_owned(),
        ("unit value" | "Option value" | "null", _) => NOTHING.to_owned(),
        ("a string", _) => "a text".to_owned(),
        _ if text.starts_with("struct ") => PAIRS.to_owned(),
        _ => kinds.iter().find_map(|kind| text.strip_prefix(kind)).unwrap_or(text).to_owned(),
    }
}

fn list(value: Option<&Value>) -> Advice {
    let entry = |word: &str| match word.trim() {
        word if word.contains(['{', '}', '[', ']', '#']) => format!("'{}'", word.replace('\'', "''")),
        word => word.to_owned(),
    };
    let entries = match value.and_then(Value::text) {
        Some(text) if needs_shell(text) => format!("sh, -c, '{}'", text.replace('\'', "''")),
        Some(text) if text.contains(", ") || !text.contains(' ') => {
            Vec::from_iter(text.split(',').map(entry)).join(", ")
        }
        // Only a shell could split a text with quotes.
        Some(text) if !text.contains(['"', '\'']) => {
            let words = text
                .split_whitespace()
                .map(|word| if word.contains(',') { format!("'{word}'") } else { entry(word) });
            Vec::from_iter(words).join(", ")
        }
        _ => "first, second, …".to_owned(),
    };
    let note = format!("write [{entries}], or each entry on a line of its own after `- `");
    (LIST.to_owned(), vec![note])
}

/// Whether a text is a command that sets a variable, or has a pipe or a redirection.
fn needs_shell(text: &str) -> bool {
    let is_variable = |name: &str| name.chars().all(|c| c.is_ascii_uppercase() || c == '_');
    let sets_variable =
        text.split_once('=').is_some_and(|(name, rest)| is_variable(name) && rest.contains(' '));
    sets_variable || [" >", " 2>", " <", " |", " &", "; "].iter().any(|sign| text.contains(sign))
}

/// Asks the type of a field what it allows.
struct Probe<'a> {
    /// The path to the field; `None` if the field is not known.
    path: Option<&'a [Step]>,
    error_of: ErrorOf<'a>,
}

impl Probe<'_> {
    /// The error of a document that has only this value in the field.
    fn error_with(&self, value: String) -> Option<Box<YamlError>> {
        let document = self.path?.iter().rev().fold(value, |inner, step| match step {
            Step::Field(name) => format!("{{ {}: {inner} }}", serde_json::json!(name)),
            Step::Entry => format!("[{inner}]"),
        });
        (self.error_of)(&document)
    }

    /// The note that lists the allowed words or fields, if `value` is refused because it contains [`UNKNOWN`].
    fn allowed(&self, value: String) -> Option<String> {
        match *self.error_with(value)? {
            YamlError::SerdeUnknownField { field: word, expected, .. }
            | YamlError::SerdeUnknownVariant { variant: word, expected, .. }
                if word == UNKNOWN =>
            {
                Some(format!("allowed: {}", expected.join(", ")))
            }
            _ => None,
        }
    }

    fn pairs(&self, value: Option<&Value>) -> Advice {
        let unknown_field = format!("{{ '{UNKNOWN}': 0 }}");
        let form = match value.map(|value| &value.found) {
            Some(Found::Nothing) => {
                "indent them further than the line they belong to, or write { field: value, … }"
            }
            Some(Found::List) => "write { field: value, … }, or each pair on a line of its own, without `- `",
            _ => "write { field: value, … }, with a space after each colon, or {} if no field is needed",
        };
        let notes = self.allowed(unknown_field).into_iter().chain([form.to_owned()]);
        (PAIRS.to_owned(), notes.collect())
    }

    fn single(&self, error: &YamlError, value: Option<&Value>) -> Advice {
        let unknown_word = format!("'{UNKNOWN}'");
        if let Some(allowed) = self.allowed(unknown_word.clone()) {
            return ("one of the words below".to_owned(), vec![allowed]);
        }
        let probed = self.error_with(unknown_word);
        let expected = match probed
            .as_deref()
            .filter(|_| !matches!(error, YamlError::InvalidScalar { .. }))
            .unwrap_or(error)
        {
            YamlError::InvalidScalar { ty: "bool" | "boolean", .. } => "true or false".to_owned(),
            YamlError::InvalidScalar { .. } if value.and_then(Value::text).is_some_and(has_unit) => {
                "a number without a unit".to_owned()
            }
            YamlError::InvalidScalar { ty: "u8", .. } => format!("a whole number from 0 to {}", u8::MAX),
            YamlError::InvalidScalar { ty: "u16", .. } => format!("a whole number from 0 to {}", u16::MAX),
            YamlError::InvalidScalar { ty, .. } if ty.starts_with('u') => {
                "a whole number, not negative and not too large".to_owned()
            }
            YamlError::InvalidScalar { ty, .. } if ty.starts_with('i') => "a whole number".to_owned(),
            YamlError::InvalidScalar { .. } => "a number".to_owned(),
            YamlError::SerdeInvalidType { expected, .. } | YamlError::SerdeInvalidValue { expected, .. } => {
                translate_serde_term(expected)
            }
            _ => {
                let note = match value.map(|value| &value.found) {
                    Some(Found::Nothing) => "write it after the colon; `null` and `~` need quotes",
                    _ => "put it in quotes if it has `: `, or begins with `[`, `{` or `!`",
                };
                return ("a text".to_owned(), vec![note.to_owned()]);
            }
        };
        (expected, Vec::new())
    }
}

fn has_unit(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_digit()) && text.ends_with(char::is_alphabetic)
}

/// A value in a file.
struct Value {
    /// The path from the top of the file.
    path: Vec<Step>,
    found: Found,
}

enum Step {
    Field(String),
    /// An entry of a list.
    Entry,
}

enum Found {
    Nothing,
    Text(String),
    List,
    Pairs,
    Alias,
}

/// A collection that has begun.
enum Open {
    List,
    /// A map, with the key whose value comes next.
    Pairs(Option<String>),
}

impl Value {
    /// The outermost value of a wanted kind that begins at this location. A list may begin where its first entry does.
    fn at(location: Location, text: &str, is_wanted: fn(&Found) -> bool) -> Option<Value> {
        let mut open: Vec<Open> = Vec::new();
        for (event, span) in Parser::new_from_str(text).map_while(Result::ok) {
            let found = match event {
                Event::Scalar { value: text, style: ScalarStyle::Plain { .. }, .. }
                    if ["", "~", "null"].contains(&&*text) =>
                {
                    Found::Nothing
                }
                Event::Scalar { value, .. } => Found::Text(value.into_owned()),
                Event::SequenceStart { .. } => Found::List,
                Event::MappingStart { .. } => Found::Pairs,
                Event::Alias { .. } => Found::Alias,
                Event::SequenceEnd { .. } | Event::MappingEnd { .. } => {
                    open.pop();
                    end_value(&mut open);
                    continue;
                }
                _ => continue,
            };
            if let Some(Open::Pairs(key @ None)) = open.last_mut() {
                // After a key that is not a text, the path is not known.
                let Found::Text(name) = found else { return None };
                *key = Some(name);
                continue;
            }
            if is_wanted(&found)
                && (span.start.line(), span.start.col() + 1) == (location.line, location.column)
            {
                let path = open.into_iter().map(|open| match open {
                    Open::List => Step::Entry,
                    Open::Pairs(key) => Step::Field(key.unwrap_or_default()),
                });
                return Some(Value { path: path.collect(), found });
            }
            match found {
                Found::List => open.push(Open::List),
                Found::Pairs => open.push(Open::Pairs(None)),
                _ => end_value(&mut open),
            }
        }
        None
    }

    fn text(&self) -> Option<&str> {
        match &self.found {
            Found::Text(text) => Some(text),
            _ => None,
        }
    }

    fn shown(&self) -> String {
        match &self.found {
            Found::Nothing => NOTHING.to_owned(),
            Found::Text(text) if text.is_empty() => "an empty text".to_owned(),
            Found::Text(text) => format!("`{}`", text.lines().next().unwrap_or_default()),
            Found::List => LIST.to_owned(),
            Found::Pairs => PAIRS.to_owned(),
            Found::Alias => "an alias".to_owned(),
        }
    }

    /// A phrase that says where the value is, to follow [`Value::shown`].
    fn field(&self) -> String {
        match &self.path[..] {
            [] => " as the whole file".to_owned(),
            [.., Step::Field(name)] => format!(" for `{name}`"),
            [.., Step::Field(name), Step::Entry] => format!(" as an entry of `{name}`"),
            [.., Step::Entry] => " as an entry of a list".to_owned(),
        }
    }
}

/// After a value of a map, a key comes next.
fn end_value(open: &mut [Open]) {
    if let Some(Open::Pairs(key)) = open.last_mut() {
        *key = None;
    }
}
