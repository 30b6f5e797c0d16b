//! The step between the start of the nodes and the first operation.

use std::collections::BTreeMap;
use std::fmt;

use notation::yaml::Spanned;
use schemars::JsonSchema;
use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer};
use serde::de::{MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};

use super::{Command, Exchange, Extraction, Text};

/// A command, or the fields of a set-up.
#[derive(Debug, JsonSchema)]
#[schemars(untagged, inline)]
pub enum Setup {
    /// Short for `command`.
    Command(Vec<Text>),
    /// The long form.
    Steps(SetupSteps),
}

/// The steps of the set-up: a command, then HTTP requests, then gRPC calls. Each step is retried until it succeeds.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Setup")]
pub struct SetupSteps {
    /// A command, which succeeds with the exit code 0.
    pub command: Option<Command>,
    /// HTTP requests. A request succeeds if the rules under `answers` classify the response as `ok`. Without rules, it succeeds if the
    /// status is from 200 to 299.
    #[serde(default)]
    pub http: Vec<Spanned<Exchange>>,
    /// gRPC calls. A call succeeds if the rules under `answers` classify the response as `ok`. Without rules, it succeeds if the status is
    /// `OK`.
    #[serde(default)]
    pub grpc: Vec<Spanned<Exchange>>,
    /// Settings that get their values from the output of the command or from the body of a response, such as a token.
    #[serde(default)]
    pub keep: BTreeMap<String, Spanned<Extraction>>,
    /// The nodes for which the set-up runs, one after the other.
    #[serde(default)]
    pub on: SetupNodes,
}

/// The nodes for which the set-up runs. For each of them, the set-up uses that node's placeholders and sends its requests to that node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum SetupNodes {
    /// The first node.
    #[default]
    First,
    /// Each node but the first.
    Others,
    /// Each node.
    All,
}

impl Setup {
    /// The command of the set-up.
    pub fn command(&self) -> Option<&[Text]> {
        match self {
            Setup::Command(command) => Some(command),
            Setup::Steps(steps) => steps.command.as_ref().map(|command| command.as_slice()),
        }
    }

    /// The requests of the set-up, in their order.
    pub fn requests(&self) -> Vec<&Spanned<Exchange>> {
        match self {
            Setup::Command(_) => Vec::new(),
            Setup::Steps(steps) => steps.http.iter().chain(&steps.grpc).collect(),
        }
    }

    /// The settings that the set-up provides, and where each is in its output.
    pub fn kept(&self) -> impl Iterator<Item = (&String, &Spanned<Extraction>)> {
        let keep = match self {
            Setup::Command(_) => None,
            Setup::Steps(steps) => Some(&steps.keep),
        };
        keep.into_iter().flatten()
    }

    /// The number of commands and requests for each node.
    pub fn parts(&self) -> usize {
        usize::from(self.command().is_some()) + self.requests().len()
    }

    /// The numbers of the nodes for which the set-up runs, in a cluster of `nodes`.
    pub fn nodes(&self, nodes: usize) -> std::ops::Range<usize> {
        match self {
            Setup::Steps(steps) if steps.on == SetupNodes::All => 0..nodes,
            Setup::Steps(steps) if steps.on == SetupNodes::Others => 1..nodes,
            _ => 0..1,
        }
    }
}

/// An untagged enum would lose the locations, and the text of numbers.
impl<'de> Deserialize<'de> for Setup {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Setup, D::Error> {
        struct Either;

        impl<'de> Visitor<'de> for Either {
            type Value = Setup;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a command as a list, or `command`, `http` and `grpc`")
            }

            fn visit_seq<A: SeqAccess<'de>>(self, words: A) -> Result<Setup, A::Error> {
                Vec::deserialize(SeqAccessDeserializer::new(words)).map(Setup::Command)
            }

            fn visit_map<A: MapAccess<'de>>(self, fields: A) -> Result<Setup, A::Error> {
                SetupSteps::deserialize(MapAccessDeserializer::new(fields)).map(Setup::Steps)
            }
        }

        deserializer.deserialize_any(Either)
    }
}
