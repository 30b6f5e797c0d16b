//! Finds the fields of an event in a map of EDN or an object of JSON.

use super::error::ParseError;
use super::form::{Form, Kind};
use super::syntax::Syntax;

/// The fields of an event that have a meaning. All others are skipped, whatever they hold.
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
}

impl<'a> Fields<'a> {
    /// The fields of a map.
    ///
    /// Go capitalises names by default, and a program may name only some of its fields itself. Those that every history has are therefore
    /// read in either spelling, each by itself. The others are not, because programs use the same words for something else: an `Index` may
    /// number the events.
    pub(super) fn of(map: &Form<'a>) -> Result<Fields<'a>, ParseError> {
        let mut fields = Fields {
            at: map.at,
            ..Fields::default()
        };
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
            let field = match name.name() {
                "process" => &mut fields.process,
                "type" => &mut fields.kind,
                "f" => &mut fields.f,
                "key" => &mut fields.key,
                "value" => &mut fields.value,
                "time" => &mut fields.time,
                "error" => &mut fields.error,
                "exception" | "reason" | "cause" => {
                    fields.exception = fields.exception.or(form.present());
                    continue;
                }
                "index" => &mut fields.index,
                "raft-index" => &mut fields.raft_index,
                "term" => &mut fields.term,
                "node" => &mut fields.node,
                "found" => &mut fields.found,
                "delete" => &mut fields.delete,
                "Process" => &mut process,
                "Type" => &mut kind,
                "F" => &mut f,
                "Key" => &mut key,
                "Value" => &mut value,
                "Time" => &mut time,
                _ => continue,
            };
            if field.replace(form).is_some() {
                let problem = format!("duplicate field {}", name.source);
                return Err(ParseError::new(name.at, problem));
            }
        }
        // Beside the usual names, a date is what some programs add to each line.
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

    /// A field without which there is no event.
    pub(super) fn required(&self, name: &str, field: Option<Form<'a>>) -> Result<Form<'a>, ParseError> {
        field.ok_or_else(|| ParseError::new(self.at, format!("this event has no field `{name}`")))
    }

    /// Whether the event is written in JSON.
    pub(super) fn is_json(&self) -> bool {
        self.process.is_some_and(|process| process.syntax == Syntax::Json)
    }
}
