//! Finds the fields of an event in a map of EDN or an object of JSON.

use super::error::ParseError;
use super::form::{Form, Kind};
use super::syntax::Syntax;

/// A field name that the reader recognises.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Field {
    Process,
    Kind,
    F,
    Key,
    Value,
    Time,
    Error,
    Exception,
    Index,
    RaftIndex,
    Term,
    Node,
    Found,
    Delete,
    Steps,
    Final,
    Schema,
    CapitalProcess,
    CapitalKind,
    CapitalF,
    CapitalKey,
    CapitalValue,
    CapitalTime,
}

impl Field {
    #[inline(always)]
    pub(super) fn named(name: &str) -> Option<Field> {
        Some(match name {
            "process" => Field::Process,
            "type" => Field::Kind,
            "f" => Field::F,
            "key" => Field::Key,
            "value" => Field::Value,
            "time" => Field::Time,
            "error" => Field::Error,
            "exception" | "reason" | "cause" => Field::Exception,
            "index" => Field::Index,
            "raft-index" => Field::RaftIndex,
            "term" => Field::Term,
            "node" => Field::Node,
            "found" => Field::Found,
            "delete" => Field::Delete,
            "steps" => Field::Steps,
            "final" => Field::Final,
            "schema" => Field::Schema,
            "Process" => Field::CapitalProcess,
            "Type" => Field::CapitalKind,
            "F" => Field::CapitalF,
            "Key" => Field::CapitalKey,
            "Value" => Field::CapitalValue,
            "Time" => Field::CapitalTime,
            _ => return None,
        })
    }

    /// The field's bit in a set of fields.
    #[inline]
    pub(super) fn bit(self) -> u32 {
        1 << self as u32
    }
}

/// The recognised fields of an event. All others are skipped, whatever they hold.
#[derive(Default)]
pub(super) struct Fields<'a> {
    /// The offset of the event.
    pub(super) at: usize,
    pub(super) process: Option<Form<'a>>,
    pub(super) kind: Option<Form<'a>>,
    pub(super) f: Option<Form<'a>>,
    pub(super) key: Option<Form<'a>>,
    pub(super) value: Option<Form<'a>>,
    pub(super) time: Option<Form<'a>>,
    pub(super) error: Option<Form<'a>>,
    /// What clients write in place of an error.
    pub(super) exception: Option<Form<'a>>,
    /// The number of the event for Jepsen, and the Raft index in our own JSON.
    pub(super) index: Option<Form<'a>>,
    pub(super) raft_index: Option<Form<'a>>,
    pub(super) term: Option<Form<'a>>,
    pub(super) node: Option<Form<'a>>,
    /// In our exports, the value that a failed compare-and-swap found.
    pub(super) found: Option<Form<'a>>,
    /// In our exports, marks a write as a delete.
    pub(super) delete: Option<Form<'a>>,
    /// In our histories of transactions: the steps, the mark of a final read, and the version of the format.
    pub(super) steps: Option<Form<'a>>,
    pub(super) is_final: Option<Form<'a>>,
    pub(super) schema: Option<Form<'a>>,
}

impl<'a> Fields<'a> {
    /// The fields of a map.
    ///
    /// Go capitalises names by default, and a program may name only some of its fields itself. The fields that every history has are
    /// therefore read in either spelling, each by itself. The others are not, because programs use the same words for something else: an
    /// `Index` may number the events.
    pub(super) fn of(map: &Form<'a>) -> Result<Fields<'a>, ParseError> {
        let mut fields = Fields { at: map.at, ..Fields::default() };
        let [mut process, mut kind, mut f, mut key, mut value, mut time] = [None; 6];
        let mut forms = map.forms();
        while let Some(name) = forms.next()? {
            // Anything else shows that a name or value before it is missing.
            if !matches!(name.kind, Kind::Keyword | Kind::Text) {
                return Err(name.unexpected("a keyword such as :type"));
            }
            let Some(form) = forms.next()? else {
                return Err(ParseError::new(name.at, format!("{} has no value", name.source)));
            };
            let field = match Field::named(name.name()) {
                Some(Field::Process) => &mut fields.process,
                Some(Field::Kind) => &mut fields.kind,
                Some(Field::F) => &mut fields.f,
                Some(Field::Key) => &mut fields.key,
                Some(Field::Value) => &mut fields.value,
                Some(Field::Time) => &mut fields.time,
                Some(Field::Error) => &mut fields.error,
                Some(Field::Exception) => {
                    fields.exception = fields.exception.or(form.present());
                    continue;
                }
                Some(Field::Index) => &mut fields.index,
                Some(Field::RaftIndex) => &mut fields.raft_index,
                Some(Field::Term) => &mut fields.term,
                Some(Field::Node) => &mut fields.node,
                Some(Field::Found) => &mut fields.found,
                Some(Field::Delete) => &mut fields.delete,
                Some(Field::Steps) => &mut fields.steps,
                Some(Field::Final) => &mut fields.is_final,
                Some(Field::Schema) => &mut fields.schema,
                Some(Field::CapitalProcess) => &mut process,
                Some(Field::CapitalKind) => &mut kind,
                Some(Field::CapitalF) => &mut f,
                Some(Field::CapitalKey) => &mut key,
                Some(Field::CapitalValue) => &mut value,
                Some(Field::CapitalTime) => &mut time,
                None => continue,
            };
            if field.replace(form).is_some() {
                let problem = format!("duplicate field {}", name.source);
                return Err(ParseError::new(name.at, problem));
            }
        }
        // If the required fields are in lower case, a string in `Time` is a date that the program adds to each line, and is ignored.
        let is_usual = fields.process.is_some() && fields.kind.is_some() && fields.f.is_some();
        let time = time.filter(|time| !is_usual || time.kind != Kind::Text);
        Ok(Fields {
            process: fields.process.or(process),
            kind: fields.kind.or(kind),
            f: fields.f.or(f),
            key: fields.key.or(key).and_then(Form::present),
            value: fields.value.or(value),
            time: fields.time.or(time).and_then(Form::present),
            ..fields
        })
    }

    /// Returns a required field, or an error that names it.
    pub(super) fn required(&self, name: &str, field: Option<Form<'a>>) -> Result<Form<'a>, ParseError> {
        field.ok_or_else(|| ParseError::new(self.at, format!("this event has no field `{name}`")))
    }

    /// Whether the event is written in JSON.
    pub(super) fn is_json(&self) -> bool {
        self.process.is_some_and(|process| process.syntax == Syntax::Json)
    }
}
