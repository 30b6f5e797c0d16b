//! The file of `--config`: options in YAML.

use std::collections::BTreeMap;
use std::error::Error as _;
use std::path::Path;
use std::slice;

use clap::{Arg, ArgAction, Command};
use edges::secrets::MASK;
use notation::yaml::{EXTENSION_PREFIX, Problem, Spanned, nearest, parse_yaml, read_yaml};
use serde::Deserialize;
use serde_json::Value;

use super::{Given, PROGRAM, Setting, named, variables};

/// A value as it is written, so that `007` or `no` stays that text.
#[derive(Deserialize)]
#[serde(transparent)]
struct Written(String);

/// Returns an error message.
pub(super) fn read(path: &Path, given: &Given<'_>) -> Result<Vec<Setting>, String> {
    let file = path.display().to_string();
    let parse = |text: &str| {
        settings(&file, text, given).map_err(|problem| problem.describe(&file, text).trim_end().to_owned())
    };
    read_yaml(path, parse).map_err(|error| format!("cannot read {file}: {error}"))?
}

/// Whether each use of an option adds to the others. A list of nodes is replaced as a whole.
pub(super) fn is_repeatable(option: &Arg) -> bool {
    matches!(option.get_action(), ArgAction::Append) && option.get_value_delimiter().is_none()
}

fn settings(file: &str, text: &str, given: &Given<'_>) -> Result<Vec<Setting>, Problem> {
    let mut entries = parse_yaml::<BTreeMap<String, Spanned<Value>>>(text)?;
    entries.retain(|key, _| !key.starts_with(EXTENSION_PREFIX));
    let preloads = ["preset", "ycsb"].iter().any(|name| given.has(name) || entries.contains_key(*name));
    let mut settings = Vec::new();
    for (key, value) in entries {
        let refuse = |message: String| Problem::error(value.location(), message);
        let name = key.replace('_', "-");
        let name = if name == "thresholds" { "threshold" } else { &name };
        // The file of a run also serves the commands that prepare it.
        let option = named(given.command, name).or_else(|| named(PROGRAM.find_subcommand("run")?, name));
        let Some(option) = option.filter(|_| !["config", "help"].contains(&name)) else {
            let problem = refuse(format!(
                "`{key}` is not an option of `loadgen {}` in a file",
                given.command.get_name()
            ));
            let longs = given.command.get_arguments().filter_map(Arg::get_long);
            return Err(match nearest(name, longs).filter(|meant| *meant != name) {
                Some(meant) => problem.note(format!("did you mean `{meant}`?")),
                None => problem,
            });
        };
        // An alias stands for its option.
        let name = option.get_long().unwrap_or(name);
        if value.as_object().is_some_and(|map| map.keys().any(|key| key.starts_with("env."))) {
            return Err(refuse(format!(
                "put the value of `{key}` in quotes, or YAML takes its braces for a map"
            )));
        }
        let fill = |texts: &[String]| variables::fill(name, texts, file).map_err(refuse);
        if option.get_action().takes_values() {
            let texts = texts(option, &value, || as_written(text, &key));
            let texts =
                texts.map_err(|shape| refuse(format!("`{key}` takes {shape} on the command line")))?;
            for text in fill(&texts)? {
                // A value with a secret is left to the parser of the whole command line, whose errors mask it.
                if !variables::shown(name, slice::from_ref(&text))[0].to_string_lossy().contains(MASK) {
                    check(option, &text).map_err(|why| refuse(format!("`{key}` is not valid: {why}")))?;
                }
                settings.push((name.to_owned(), Some(text)));
            }
        } else if fill(scalar(&value).as_slice())?
            .first()
            .and_then(|text| text.parse().ok())
            .ok_or_else(|| refuse(format!("`{key}` takes true or false")))?
        {
            settings.push((name.to_owned(), None));
        } else if name == "preload" && preloads {
            settings.push(("no-preload".to_owned(), None));
        }
    }
    Ok(settings)
}

/// The value of each use of an option, or the shape that the option takes.
fn texts(
    option: &Arg,
    value: &Value,
    as_written: impl Fn() -> Option<String>,
) -> Result<Vec<String>, &'static str> {
    const LIST: &str = "a list of texts, each in quotes and as";
    let is_list = matches!(option.get_action(), ArgAction::Append);
    let has_commas = matches!(option.get_long(), Some("mix" | "stages" | "rates"));
    let parts: Option<Vec<String>> = match value {
        // All entries are commented out.
        Value::Null if is_list || has_commas => return Ok(Vec::new()),
        Value::Array(entries) if is_list || has_commas => entries.iter().map(scalar).collect(),
        Value::Object(weights) if option.get_long() == Some("mix") => weights
            .iter()
            .map(|(operation, weight)| Some(format!("{operation}={}", scalar(weight)?)))
            .collect(),
        Value::String(text) => Some(vec![text.clone()]),
        single => scalar(single).map(|single| vec![as_written().unwrap_or(single)]),
    };
    let parts = parts.ok_or(if is_list || has_commas { LIST } else { "a single value, as" })?;
    Ok(if has_commas { vec![parts.join(",")] } else { parts })
}

fn scalar(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Number(_) | Value::Bool(_) => Some(value.to_string()),
        Value::Null | Value::Array(_) | Value::Object(_) => None,
    }
}

/// The spelling of a number or a switch that has a line of its own.
fn as_written(text: &str, key: &str) -> Option<String> {
    let line = text.lines().find(|line| line.strip_prefix(key).is_some_and(|rest| rest.starts_with(':')))?;
    let mut parsed = parse_yaml::<BTreeMap<String, Option<Written>>>(line).ok()?;
    let Written(written) = parsed.remove(key)??;
    Some(written)
}

/// Parses a value alone, so that an error can name its line.
fn check(option: &Arg, text: &str) -> Result<(), String> {
    let alone = Arg::new("value").long("value").value_parser(option.get_value_parser().clone());
    let command =
        Command::new("file").no_binary_name(true).arg(alone.value_delimiter(option.get_value_delimiter()));
    command.try_get_matches_from([format!("--value={text}")]).map(drop).map_err(|error| {
        let words = option.get_possible_values();
        let words = Vec::from_iter(words.iter().map(|word| word.get_name()));
        error.source().map_or_else(|| format!("use one of {}", words.join(", ")), ToString::to_string)
    })
}
