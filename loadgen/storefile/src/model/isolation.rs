//! `isolation`: what the manual of a store promises of transactions.

use std::borrow::Cow;
use std::collections::BTreeMap;

use notation::yaml::Spanned;
use record::transaction::Isolation;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};

/// The isolation model that the store promises with certain settings. The first entry whose `when` matches the settings applies.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct IsolationPromise {
    /// The entry applies only if the settings have these values. By default, it always applies.
    #[serde(default)]
    pub when: BTreeMap<String, Spanned<String>>,
    /// The model.
    pub holds: IsolationModel,
    /// What the manual says, in one sentence, for reports.
    pub says: Option<String>,
    /// The URL of the page of the manual that says so.
    pub source: Spanned<String>,
}

/// A model of isolation in a YAML file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct IsolationModel(pub Isolation);

impl JsonSchema for IsolationModel {
    fn schema_name() -> Cow<'static, str> {
        "IsolationModel".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        let models = Isolation::ALL.iter().map(|model| {
            let description = format!("In this model, {}.", model.demand());
            json_schema!({ "description": description, "type": "string", "const": model })
        });
        json_schema!({
            "description": "A model of isolation, by its name in Elle.",
            "oneOf": Vec::from_iter(models),
        })
    }
}
