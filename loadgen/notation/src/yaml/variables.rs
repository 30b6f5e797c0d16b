//! Finds `{env.NAME}` in the fields of a file that would take it for text.

use std::fmt;

use serde::de::{self, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};

use super::{EXTENSION_PREFIX, Location, Problem, Spanned, parse_yaml};
use crate::variables;

/// What a field does with `{env.NAME}`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Variables {
    /// It is replaced, and the variable has to be set.
    Required,
    /// It is replaced even if the variable is not set.
    Allowed,
    /// Nothing would replace it.
    Refused,
}

/// The rule of a field, from the keys that lead to it and its location.
type Rule<'a> = &'a dyn Fn(&[&str], Option<Location>) -> Variables;

/// The mistakes with variables in a file. `advice` says where it takes them. A file that is not YAML has none.
pub fn misplaced_variables(text: &str, rule: Rule<'_>, advice: &str) -> Vec<Problem> {
    let mut search = Search { rule, advice, problems: Vec::new() };
    if text.contains("{env.")
        && let Ok(root) = parse_yaml::<Spanned<Value>>(text)
    {
        search.visit(&root, &[]);
    }
    search.problems
}

struct Search<'a> {
    rule: Rule<'a>,
    advice: &'a str,
    problems: Vec<Problem>,
}

impl Search<'_> {
    fn visit(&mut self, value: &Spanned<Value>, path: &[&str]) {
        let place = value.location();
        match &value.value {
            Value::Text(text) => match (self.rule)(path, place) {
                Variables::Required => self.require(text, place),
                Variables::Allowed => {}
                Variables::Refused => self.refuse(text, place, &format!("`{}`", path.join("."))),
            },
            Value::List(items) => items.iter().for_each(|item| self.visit(item, path)),
            Value::Map(entries) => {
                // An extension counts where an alias uses it.
                let is_field = |key: &str| !(path.is_empty() && key.starts_with(EXTENSION_PREFIX));
                for (key, inner) in entries.iter().filter(|(key, _)| is_field(key)) {
                    self.refuse(key, inner.location(), "a key");
                    self.visit(inner, &[path, &[key.as_str()]].concat());
                }
            }
            Value::Other => {}
        }
    }

    fn require(&mut self, text: &str, place: Option<Location>) {
        if let Some(name) = variables::first_unset(text) {
            let problem = Problem::error(place, format!("the environment variable {name} is not set"));
            self.problems
                .push(problem.note(format!("export it, or write `\\{{env.{name}}}` for the text itself")));
        }
    }

    fn refuse(&mut self, text: &str, place: Option<Location>, field: &str) {
        if let Some(name) = variables::names(text).next() {
            let problem = Problem::error(place, format!("`{{env.{name}}}` is not replaced in {field}"));
            self.problems.push(problem.note(self.advice));
        }
    }
}

/// Any YAML value, with the locations of its parts.
enum Value {
    Text(String),
    List(Vec<Spanned<Value>>),
    Map(Vec<(String, Spanned<Value>)>),
    Other,
}

impl<'de> Deserialize<'de> for Value {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Value, D::Error> {
        deserializer.deserialize_any(AnyValue)
    }
}

struct AnyValue;

macro_rules! without_text {
    ($($method:ident($($type:ty)?),)*) => {$(
        fn $method<E: de::Error>(self $(, _: $type)?) -> Result<Value, E> {
            Ok(Value::Other)
        }
    )*};
}

impl<'de> Visitor<'de> for AnyValue {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any value")
    }

    without_text! { visit_bool(bool), visit_i64(i64), visit_u64(u64), visit_f64(f64), visit_unit(), visit_none(), }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Value, E> {
        Ok(Value::Text(text.to_owned()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Value, A::Error> {
        let items = std::iter::from_fn(|| list.next_element().transpose());
        items.collect::<Result<_, _>>().map(Value::List)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Value, A::Error> {
        let entries = std::iter::from_fn(|| map.next_entry().transpose());
        entries.collect::<Result<_, _>>().map(Value::Map)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_field_has_its_rule() {
        let text = "x-shared: &a '{env.A}'\nfree: [*a]\nneeded: { b: '{env.NOBODY_SETS_THIS}', 3: 4 }\nplain:\n  - c: *a\n'{env.D}': ~\n";
        let rule = |path: &[&str], _| match path[0] {
            "free" => Variables::Allowed,
            "needed" => Variables::Required,
            _ => Variables::Refused,
        };
        let found = misplaced_variables(text, &rule, "");
        let found =
            Vec::from_iter(found.iter().map(|one| (one.place.map(|at| at.line), one.message.as_str())));
        let expected = [
            (Some(3), "the environment variable NOBODY_SETS_THIS is not set"),
            (Some(5), "`{env.A}` is not replaced in `plain.c`"),
            (Some(6), "`{env.D}` is not replaced in a key"),
        ];
        assert_eq!(found, expected);
    }
}
