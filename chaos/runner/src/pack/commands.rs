//! Takes the arguments and the output of a run's commands out of its files.
//!
//! The scenario has the arguments for a replay. Earlier releases also wrote them into the manifest, the plan, labels and sentences.

use std::cmp::Reverse;
use std::io;

use record::{MANIFEST_FILE, RunFolder};
use scenario::fault::Words;
use scenario::{SCENARIO_FILE, Scenario};
use serde_yaml::Value;

use crate::folder::FACTS_FILE;

/// What precedes the output of a command in the sentences of earlier releases. The output ends with the line.
const PRINTED: &str = ", and printed";
const LABEL: &str = "command ";

/// The commands of one run.
pub(super) struct Commands {
    /// How a sentence begins to quote each program.
    quotes: Vec<String>,
    /// The labels that have arguments, with their replacements, the longest first.
    labels: Vec<(String, String)>,
}

impl Commands {
    pub(super) fn of(scenario: &Scenario, folder: &RunFolder) -> Commands {
        let programs = scenario.commands().filter_map(Words::written_program);
        let quotes = programs.map(|program| format!("`{}", record::format::command(&[program.to_owned()])));
        let timeline = scenario.commands().next().and_then(|_| folder.read_timeline().ok()?);
        let labels = timeline.into_iter().flat_map(|timeline| timeline.faults).filter_map(|fault| {
            let label = fault.label.trim_end_matches(" (not run)");
            let (program, _) = label.strip_prefix(LABEL)?.split_once([' ', '…'])?;
            Some((label.to_owned(), format!("{LABEL}{program}")))
        });
        let mut labels = Vec::from_iter(labels);
        labels.sort_by_key(|(label, _)| Reverse(label.len()));
        labels.dedup();
        Commands { quotes: quotes.collect(), labels }
    }

    /// A file of the run without the arguments, if it lists commands.
    pub(super) fn file(&self, folder: &RunFolder, name: &str) -> io::Result<Option<String>> {
        if self.quotes.is_empty() || ![SCENARIO_FILE, MANIFEST_FILE, FACTS_FILE].contains(&name) {
            return Ok(None);
        }
        let text = record::text_file::read(&folder.file(name))?;
        let mut document: Value = match name {
            SCENARIO_FILE => serde_yaml::from_str(&text).map_err(io::Error::other)?,
            _ => serde_json::from_str(&text)?,
        };
        hide_arguments(&mut document);
        Ok(Some(match name {
            SCENARIO_FILE => serde_yaml::to_string(&document).map_err(io::Error::other)?,
            _ => serde_json::to_string_pretty(&document)? + "\n",
        }))
    }

    /// A text without the arguments and the output that it quotes.
    pub(super) fn text(&self, text: &str) -> String {
        let mut text = text.to_owned();
        for (label, replacement) in &self.labels {
            text = text.replace(label, replacement);
        }
        for quote in &self.quotes {
            let mut from = 0;
            while let Some(at) = text[from..].find(quote) {
                from += at + quote.len();
                let rest = &text[from..];
                let printed = rest.find(PRINTED).filter(|_| rest.starts_with([' ', '`']));
                if let Some(last) = printed.or(rest.starts_with(' ').then_some(0)) {
                    let end = rest[last..].find('\n').map_or(rest.len(), |end| last + end);
                    text.replace_range(from..from + end, "` …");
                }
            }
        }
        text
    }
}

fn hide_arguments(value: &mut Value) {
    match value {
        Value::Sequence(entries) => entries.iter_mut().for_each(hide_arguments),
        Value::Mapping(fields) => {
            for (name, value) in fields {
                let is_command = matches!(name.as_str(), Some("run" | "heal"));
                match is_command.then(|| serde_yaml::from_value::<Vec<String>>(value.clone())) {
                    Some(Ok(words)) => *value = Words::without_arguments(&words).into(),
                    _ => hide_arguments(value),
                }
            }
        }
        _ => {}
    }
}
