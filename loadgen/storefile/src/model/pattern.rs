//! Regular expressions, compiled when the file is read.

use std::borrow::Cow;

use notation::yaml::Spanned;
use regex::Regex;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Deserializer};

/// A regular expression. It has no placeholders.
#[derive(Debug)]
pub struct Pattern {
    /// The expression as it was written.
    pub text: Spanned<String>,
    pub(crate) compiled: Result<Regex, regex::Error>,
}

impl Pattern {
    /// The compiled expression.
    pub fn regex(&self) -> &Regex {
        let compiled = self.compiled.as_ref();
        compiled.expect("a file with an invalid pattern is refused")
    }
}

impl<'de> Deserialize<'de> for Pattern {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Pattern, D::Error> {
        let text = Spanned::<String>::deserialize(deserializer)?;
        let compiled = Regex::new(&text);
        Ok(Pattern { text, compiled })
    }
}

impl JsonSchema for Pattern {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        String::schema_name()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        String::json_schema(generator)
    }
}
