//! Placeholders that depend on settings: options that pass through, and choices.

use notation::yaml::Spanned;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{Pattern, Text};

/// A placeholder that passes on the settings of `with` that are not listed under `settings`. Each such setting becomes a line of a
/// configuration file, or command-line arguments. In the line or the arguments, you can use `{name}`, `{value}` and `{value.typed}`.
/// `{value.typed}` is the value as a quoted JSON string, except that integers and the words under `switches` are not quoted.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Options {
    /// The line for one setting, used if the placeholder is part of a text.
    pub each: Option<Text>,
    /// The arguments for one setting, used if the placeholder is a whole argument of a command. The argument `{value.words}` expands to one
    /// argument for each space-separated word of the value.
    #[serde(default)]
    pub arguments: Vec<Text>,
    /// Only the settings with these names, and those that `prefix` selects.
    #[serde(default)]
    pub names: Vec<String>,
    /// Only the settings whose names begin with this. The prefix is not part of `{name}`.
    pub prefix: Option<String>,
    /// The store's words for on and off, in this order. Any YAML word for on or off, such as `true` or `no`, is translated into the store's
    /// word.
    pub switches: Option<[String; 2]>,
    /// The settings that take any text, so that `switches` does not apply to their values.
    #[serde(default)]
    pub texts: Vec<String>,
    /// The text that replaces `{value}` in a line if the value is empty.
    #[serde(default)]
    pub empty: String,
    /// A regular expression for the log line in which a node says that it has ignored or changed a setting. Its first capture group has to
    /// match the `{name}` of the setting. If a node logs such a line about a setting that you have given, the start of the cluster fails.
    pub ignored: Option<Pattern>,
}

/// A placeholder that expands to a list of texts, depending on a condition. If the placeholder is a whole argument of a command, each text
/// becomes an argument. Elsewhere, each text becomes a line.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Choice {
    /// A text with placeholders. The condition holds if this text is not empty once they are filled in.
    #[serde(rename = "if")]
    pub condition: Text,
    /// If this field is given, the condition holds only if `if` equals this text.
    pub is: Option<Spanned<String>>,
    /// The texts if the condition holds.
    #[serde(default)]
    pub then: Vec<Text>,
    /// The texts if the condition does not hold.
    #[serde(default, rename = "else")]
    pub otherwise: Vec<Text>,
}

impl Choice {
    /// The condition, and the texts of both branches.
    pub fn texts(&self) -> impl Iterator<Item = &Text> {
        [&self.condition].into_iter().chain(&self.then).chain(&self.otherwise)
    }
}
