//! Placeholders that depend on settings: options that pass through, and choices.

use notation::yaml::Spanned;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{Pattern, Text};

/// A placeholder that expands for each setting of `with` that is not under `settings`: a line of a configuration file, or arguments. Their
/// placeholders are `{name}`, `{value}` and `{value.typed}`, which is a JSON string unless it is a whole number or one of `switches`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Options {
    /// The line, for use in a text.
    pub each: Option<Text>,
    /// The arguments, for use as a whole argument of a command. `{value.words}` among them is the value, split at its blanks.
    #[serde(default)]
    pub arguments: Vec<Text>,
    /// Only the settings with these names.
    #[serde(default)]
    pub names: Vec<String>,
    /// Only the settings whose names begin with this. The prefix is not part of `{name}`.
    pub prefix: Option<String>,
    /// The two words of the store for on and off. YAML's other words for them are translated.
    pub switches: Option<[String; 2]>,
    /// The settings that take any text, and are never translated.
    #[serde(default)]
    pub texts: Vec<String>,
    /// What `{value}` is in a line if the value is empty.
    #[serde(default)]
    pub empty: String,
    /// A regular expression for the line of a node's log that says that the node has ignored or changed a setting, with `{name}` as its
    /// first group. Such a line about a given setting ends the start of the cluster.
    pub ignored: Option<Pattern>,
}

/// Texts that depend on a condition. As a whole argument of a command, each is an argument; elsewhere, each is a line.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Choice {
    /// A text with placeholders. The condition is that it is not empty.
    #[serde(rename = "if")]
    pub condition: Text,
    /// The condition is instead that `if` equals this text.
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
