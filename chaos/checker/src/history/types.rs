//! The types of the keys and values in a history from a file.
//!
//! The checks compare and print strings. So in a history that has more than texts, every value gets a *name* that no other value has: a
//! literal its spelling, and a text its characters, in quotes if they could be taken for something else. The same goes for keys. A history
//! of texts alone, such as that of a run, stays as it is.

use std::borrow::Cow;

use record::Witness;

use super::read::{self, Format, Syntax};
use super::scalar::{self, MARK, Scalar};
use super::{ABSENT, Function, History, Interner, NOT_REPORTED, ValueId};

/// The marked strings behind the names of keys or values, with the same numbers. Empty if all are texts and their own names.
#[derive(Debug, Default)]
pub(super) struct Types {
    marked: Interner,
    has_literals: bool,
    /// Whether a text is named in quotes.
    has_quotes: bool,
}

impl Types {
    /// Replaces marked strings with their names.
    pub(super) fn take_from(strings: &mut Interner) -> Types {
        if !strings.contains(MARK) {
            return Types::default();
        }
        let marked = std::mem::take(strings);
        let all = || (0..marked.len() as u32).map(|number| Scalar::of(marked.get(number)));
        let has_literals = all().any(|one| matches!(one, Scalar::Literal(_)));
        let mut types = Types { marked, has_literals, has_quotes: false };
        let mut has_quotes = false;
        *strings = Interner::of_distinct((0..types.marked.len() as u32).map(|number| {
            let one = Scalar::of(types.marked.get(number));
            let name = types.name(one);
            has_quotes |= name.len() != one.untyped().len();
            name
        }));
        types.has_quotes = has_quotes;
        debug_assert!(
            (0..strings.len() as u32).all(|number| strings.find(strings.get(number)) == Some(number)),
            "two values have the same name"
        );
        types
    }

    fn name<'a>(&self, one: Scalar<'a>) -> Cow<'a, str> {
        match one {
            Scalar::Text(text) if self.has_literals && self.is_misleading(text) => {
                scalar::quoted(text).into()
            }
            _ => one.untyped().into(),
        }
    }

    /// Whether a text without quotes would look like another value.
    fn is_misleading(&self, text: &str) -> bool {
        text.starts_with([':', '"'])
            || matches!(text, "true" | "false")
            || scalar::is_number(text)
            || self.marked.find(&scalar::literal(text)).is_some()
    }

    fn get<'a>(&'a self, names: &'a Interner, number: u32) -> Scalar<'a> {
        match self.marked.len() {
            0 => Scalar::Text(names.get(number)),
            _ => Scalar::of(self.marked.get(number)),
        }
    }

    /// The marked string behind a name.
    pub(super) fn marked<'a>(&'a self, names: &Interner, name: Cow<'a, str>) -> Cow<'a, str> {
        match self.marked.len() {
            0 => name,
            _ => names.find(&name).map_or(name, |number| self.marked.get(number).into()),
        }
    }
}

impl History {
    /// Whether any key or value is not a text.
    pub(super) fn has_literals(&self) -> bool {
        self.key_types.has_literals || self.value_types.has_literals
    }

    /// Whether keys or values might be confused if all were written as texts.
    pub(super) fn needs_types(&self) -> bool {
        self.key_types.has_quotes || self.value_types.has_quotes
    }

    fn scalar(&self, value: ValueId) -> Option<Scalar<'_>> {
        let number = value.checked_sub(1).filter(|_| value != NOT_REPORTED)?;
        Some(self.value_types.get(&self.values, number))
    }

    /// Whether a value is a number, a keyword or anything else but a text.
    pub(crate) fn is_literal(&self, value: ValueId) -> bool {
        matches!(self.scalar(value), Some(Scalar::Literal(_)))
    }

    /// The characters of a value, without the quotes that its name may have.
    pub(crate) fn characters(&self, value: ValueId) -> Option<&str> {
        self.scalar(value).map(Scalar::untyped)
    }

    /// The strings that stand for values in the model of a data type, for the operations on one key.
    ///
    /// The strings are the values' names, unless a text is put together from pieces. Pieces count with their characters. If some of them
    /// are numbers, the history itself takes numbers for texts; otherwise no read may return one.
    pub(crate) fn operands<'a>(
        &'a self,
        data_type: &str,
        operations: &[u32],
    ) -> impl Fn(ValueId) -> Option<&'a str> + use<'a> {
        let all = || operations.iter().map(|number| &self.operations[*number as usize]);
        let has_pieces = self.value_types.has_literals
            && data_type == "text"
            && all().any(|one| one.f == Function::Append);
        let is_strict = has_pieces && !all().any(|one| self.is_literal(one.argument));
        move |value| match has_pieces {
            true if is_strict && self.is_literal(value) => Some(self.value_types.marked.get(value - 1)),
            true => self.characters(value),
            false => self.value(value),
        }
    }

    /// The name of the value that a user gave as the initial one; `None` if it stands for an absent key.
    ///
    /// `given` is parsed like a value in the file. Where all values are texts, it needs no quotes.
    pub(crate) fn initial_value(&self, given: &str) -> Option<String> {
        let types = &self.value_types;
        let is_known_text = !types.has_literals && self.values.find(given).is_some();
        let Some(format) = self.format.filter(|_| !is_known_text) else {
            return Some(given.to_owned());
        };
        let syntax = match format {
            Format::Jsonl => Syntax::Json,
            Format::Edn | Format::Log | Format::Porcupine => Syntax::Edn,
        };
        let marked = read::given_value(syntax, given)?;
        Some(match Scalar::of(&marked) {
            Scalar::Literal(_) if !types.has_literals => given.to_owned(),
            one => types.name(one).into_owned(),
        })
    }

    /// The end of the sentence of a violation, if one of its values differs only in its type from the initial value or another value of
    /// the key.
    pub(crate) fn type_hint(&self, witness: &Witness, operations: &[u32], initial: Option<&str>) -> String {
        if !self.value_types.has_literals {
            return String::new();
        }
        let mut on_key = hashbrown::HashSet::<&str>::from_iter(initial);
        for operation in operations.iter().map(|number| &self.operations[*number as usize]) {
            let written = [operation.argument, operation.new_value].into_iter();
            let written = written.filter(|value| ![ABSENT, NOT_REPORTED].contains(value));
            on_key.extend(written.filter_map(|value| self.value(value)));
        }
        let hint = |name: &str| {
            let one = self.value_types.get(&self.values, self.values.find(name)?);
            let (spelling, text) = (one.untyped(), scalar::quoted(one.untyped()));
            let other = if name == text { spelling } else { &text };
            let is_confused = (name == text || matches!(one, Scalar::Literal(_))) && on_key.contains(other);
            is_confused.then(|| format!("; the text {text} is not the {} {spelling}", type_name(spelling)))
        };
        let events = witness.operations.iter();
        let events =
            events.flat_map(|(invocation, completion)| std::iter::once(invocation).chain(completion));
        events.flat_map(|event| names(&event.value)).find_map(hint).unwrap_or_default()
    }
}

fn names(value: &record::Value) -> Vec<&str> {
    match value {
        record::Value::Absent => Vec::new(),
        record::Value::One(one) => vec![one],
        record::Value::Pair(expected, new) => expected.iter().chain(new).map(String::as_str).collect(),
        record::Value::List(all) => all.iter().map(String::as_str).collect(),
    }
}

fn type_name(spelling: &str) -> &'static str {
    match spelling {
        "true" | "false" => "boolean",
        _ if spelling.starts_with(':') => "keyword",
        _ if scalar::is_number(spelling) => "number",
        _ => "value",
    }
}
