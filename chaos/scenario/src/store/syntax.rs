//! How a store is written in scenarios, on the command line, and for agents.

use std::borrow::Cow;
use std::fmt;
use std::path::Path;
use std::str::FromStr;
use std::sync::LazyLock;

use notation::yaml::nearest;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::{self, EnumAccess, VariantAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::json;
use storefile::StoreFile;

use super::Store;
use super::file::Reference;

const COMMAND: &str = "command";
const RECORDED: &str = "recorded";
/// Stands for any store file in messages.
const SOME_FILE: &str = "my-store.yaml";

/// What a user may write.
static CHOICES: LazyLock<Vec<&str>> = LazyLock::new(|| [Store::names(), vec![COMMAND, SOME_FILE]].concat());

/// A store file as it was at some time.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(inline)]
struct Recorded {
    /// Where the file was. Its directory is `{here}`.
    path: String,
    /// A copy of the file, by its path from the scenario.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    copy: Option<String>,
    /// The text of the file, instead of a copy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    text: Option<String>,
}

impl Store {
    /// A store by its name, or by the path of its file, which is not [read](Store::resolved) yet.
    pub fn named(word: &str) -> Result<Store, String> {
        if let Some(store) = Store::built_in(word.strip_suffix("://").unwrap_or(word)) {
            return Ok(store);
        }
        let lower = word.to_ascii_lowercase();
        if lower.ends_with(".yaml")
            || lower.ends_with(".yml")
            || (word.contains('/') && !word.contains("://"))
        {
            return Ok(Store::Unread(Reference { path: word.to_owned(), copy: None }));
        }
        if let Some((scheme, rest)) =
            word.split_once("://").filter(|(scheme, _)| Store::names().contains(scheme))
        {
            if rest.starts_with('?') {
                return Err(format!(
                    "write `{scheme}`, and give its size with `--nodes N` and its settings with `--with NAME=VALUE`"
                ));
            }
            return Err(format!(
                "this command starts the nodes itself, and takes no address: write `{scheme}`. A running cluster is tested by `chaos drill` \
                 and `chaos run`; see chaos/docs/drills.md"
            ));
        }
        let file = format!("{word}.yaml");
        let meant = Some(file.as_str()).filter(|file| Path::new(file).is_file());
        let meant = meant.or_else(|| nearest(word, Store::names()));
        Err(format!(
            "`{}` is not a known store: {}use {}, or the file of your own store, such as {SOME_FILE}",
            edges::secrets::mask_argument(word),
            meant.map_or_else(String::new, |meant| format!("did you mean `{meant}`? Otherwise, ")),
            Store::names().join(", ")
        ))
    }
}

impl fmt::Display for Store {
    /// The store's name, or the path of a file that is not read yet.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Store::Unread(file) => &file.path,
            _ => self.info().name,
        })
    }
}

impl FromStr for Store {
    type Err = String;

    /// Parses the name of a store, or reads the store file at this path.
    fn from_str(word: &str) -> Result<Store, String> {
        let store = Store::named(word)?.resolved(Path::new(""));
        store.map_err(|error| error.to_string())
    }
}

impl Serialize for Store {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let index = Store::names().len() as u32;
        let recorded = match self {
            Store::File(file) if self.has_user_file() => Recorded {
                path: file.path.to_string_lossy().into_owned(),
                copy: None,
                text: Some(file.text.clone()),
            },
            Store::Unread(Reference { path, copy: Some(copy) }) => {
                Recorded { path: path.to_owned(), copy: Some(copy.to_owned()), text: None }
            }
            Store::Command(words) => {
                return serializer.serialize_newtype_variant("Store", index, COMMAND, words);
            }
            _ => return serializer.collect_str(self),
        };
        serializer.serialize_newtype_variant("Store", index + 1, RECORDED, &recorded)
    }
}

impl<'de> Deserialize<'de> for Store {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Store, D::Error> {
        deserializer.deserialize_enum("Store", &CHOICES, StoreVisitor)
    }
}

struct StoreVisitor;

impl<'de> Visitor<'de> for StoreVisitor {
    type Value = Store;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the name of a store, the path of a store file, or `{ command: […] }`")
    }

    fn visit_enum<A: EnumAccess<'de>>(self, choice: A) -> Result<Store, A::Error> {
        let (word, rest): (Word, _) = choice.variant()?;
        match word {
            Word::Whole(store) => rest.unit_variant().map(|()| store),
            Word::Command => {
                let words: Vec<String> = rest.newtype_variant()?;
                if words.iter().any(|word| word.contains('\0')) {
                    return Err(de::Error::custom("no argument of a command can have a NUL"));
                }
                Ok(Store::Command(words))
            }
            Word::Recorded => match rest.newtype_variant()? {
                Recorded { path, copy, text: None } => Ok(Store::Unread(Reference { path, copy })),
                Recorded { path, copy: None, text: Some(text) } => {
                    let file = StoreFile::parse(Path::new(&path), &text);
                    file.map(Store::File).map_err(de::Error::custom)
                }
                _ => Err(de::Error::custom("give either `copy` or `text`")),
            },
        }
    }
}

/// The first word of a store.
enum Word {
    Whole(Store),
    Command,
    Recorded,
}

impl<'de> Deserialize<'de> for Word {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Word, D::Error> {
        match String::deserialize(deserializer)?.as_str() {
            COMMAND => Ok(Word::Command),
            RECORDED => Ok(Word::Recorded),
            // The record of a drill may name a variant, which no command line does.
            word => match stores::builtin::variants::named(word)
                .map_or_else(|| Store::named(word), |file| Ok(Store::File(file)))
            {
                Ok(store) => Ok(Word::Whole(store)),
                Err(_) => Err(de::Error::unknown_variant(word, &CHOICES)),
            },
        }
    }
}

impl JsonSchema for Store {
    fn schema_name() -> Cow<'static, str> {
        "Store".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let named = Store::names().into_iter().map(|name| {
            let about = match stores::builtin::title(name) {
                Some(title) => format!("{title}, which must be installed."),
                None => "The reference store of this suite.".to_owned(),
            };
            json!({ "type": "string", "const": name, "description": about })
        });
        let entry = |key: &str, value: Schema, description: &str| {
            json!({
                "type": "object",
                "properties": { key: value },
                "required": [key],
                "additionalProperties": false,
                "description": description,
            })
        };
        let others = [
            entry(
                COMMAND,
                generator.subschema_for::<Vec<String>>(),
                "Any program that implements the suite's protocol, with its arguments. The placeholders `{id}`, `{port}`, `{data}`, \
                 `{peers}` and `{members}` are replaced for each node.",
            ),
            json!({
                "type": "string",
                "pattern": r"/|\.[yY][aA]?[mM][lL]$",
                "examples": [SOME_FILE],
                "description": "The path of a store file, relative to the scenario. That file describes the store.",
            }),
            entry(
                RECORDED,
                generator.subschema_for::<Recorded>(),
                "A store file as a run has recorded it: its `path`, and either a `copy` or its `text`.",
            ),
        ];
        json_schema!({ "description": "The store under test.", "oneOf": named.chain(others).collect::<Vec<_>>() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::file::Scenario;

    const TINY: &str = include_str!("../../../tests/cluster/own_store/tiny.yaml");

    fn scenario(target: &str) -> String {
        format!("name: a\nduration: 5s\ncluster: {{ target: {target} }}\n")
    }

    #[test]
    fn a_store_file_stays_the_same_in_yaml_and_json_after_it_is_gone() {
        let folder = tempfile::tempdir().unwrap();
        let (file, path) = (folder.path().join("tiny.yaml"), folder.path().join("a.yaml"));
        std::fs::write(&file, TINY).unwrap();
        std::fs::write(&path, scenario("tiny.yaml")).unwrap();
        let scenario = Scenario::load(&path).unwrap();
        let store = &scenario.cluster.target.value;
        assert_eq!(file.to_str().unwrap().parse().as_ref(), Ok(store));
        folder.close().unwrap();
        assert_eq!((store.to_string().as_str(), &store.file().unwrap().path), ("tiny", &file));
        assert_eq!(Scenario::parse("again.yaml", &scenario.to_yaml()).unwrap(), scenario);
        let json = serde_json::to_string(store).unwrap();
        assert_eq!(serde_json::from_str::<Store>(&json).unwrap(), *store);
    }

    #[test]
    fn an_address_is_refused_with_the_name_to_write() {
        let error = Store::named("etcd://127.0.0.1:2379").unwrap_err();
        assert!(error.contains("takes no address: write `etcd`"), "{error}");
    }

    #[test]
    fn a_command_with_a_nul_is_refused() {
        let text = scenario(r#"{ command: ["my\0store", tiny.yaml] }"#);
        let error = Scenario::parse("a.yaml", &text).unwrap_err().to_string();
        assert!(error.contains("can have a NUL"), "{error}");
    }

    #[test]
    fn a_mistake_in_a_store_file_is_shown_with_its_own_line() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("a.yaml");
        std::fs::write(&path, scenario("tiny.yaml")).unwrap();
        let error = || Scenario::load(&path).unwrap_err().to_string();
        assert!(
            error().contains("cannot read the store file") && error().contains("a.yaml:3:20"),
            "{}",
            error()
        );
        std::fs::write(folder.path().join("tiny.yaml"), TINY.replace("ports:", "prots:")).unwrap();
        assert!(error().contains("tiny.yaml:5:1") && error().contains("a.yaml:3 names"), "{}", error());
        // A store file is not read if another store replaces it.
        assert!(Scenario::load_for(&path, Some(&Store::built_in("etcd").unwrap())).is_ok());
    }
}
