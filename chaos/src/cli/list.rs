//! `chaos list`.

use std::path::PathBuf;
use std::process::ExitCode;

use hunt::gallery;
use hunt::selection::{ScenarioSource, checkout_folder, scenario_files};
use record::format::count;
use scenario::{Faults, INCLUDED, Overrides, ScenarioError};

use super::{print_stdout, usage_error};

/// The scenarios to begin with, one for each of the usual kinds of faults.
const FIRST: [&str; 5] = ["leader-kill", "leader-isolated", "leader-pauses", "slow-links", "power-loss-torn"];

/// Lists the scenarios in a directory, or else those that `chaos run` knows by name. The JSON leaves out the gallery: programs may run all
/// that is in it, and the gallery needs other stores.
pub(super) fn main(
    folder: Option<PathBuf>,
    with_gallery: bool,
    filter: Option<&str>,
    json: bool,
) -> ExitCode {
    let has_headings = folder.is_none();
    let sources: Vec<ScenarioSource> = match folder.or_else(checkout_folder) {
        None => INCLUDED.iter().map(ScenarioSource::BuiltIn).collect(),
        Some(folder) => match scenario_files(&folder) {
            Ok(files) => files.into_iter().map(ScenarioSource::File).collect(),
            Err(error) => {
                return usage_error(format!(
                    "error: cannot list {}: {error}; name a directory of scenarios, or search the built-in ones with --filter",
                    folder.display()
                ));
            }
        },
    };
    let mut code = ExitCode::SUCCESS;
    let mut rows = Vec::new();
    for source in sources {
        match describe(&source) {
            Ok(row) => rows.push(row),
            Err(error) => code = usage_error(error),
        }
    }
    rows.retain(|row| matches(row, filter));
    if json {
        print_stdout(format!("{}\n", serde_json::Value::Array(rows)));
        return code;
    }
    let text = if has_headings {
        format_all(rows, with_gallery || filter.is_some(), filter)
    } else {
        rows.iter().map(format_scenario).collect()
    };
    if let Some(filter) = filter.filter(|_| text.is_empty()) {
        edges::say!("no scenario has `{filter}` in its name or description");
    }
    edges::streams::print_wrapped(text);
    code
}

/// Whether the name or the description of a scenario has a text, in any letter case.
fn matches(row: &serde_json::Value, filter: Option<&str>) -> bool {
    let has =
        |field: &str, text: &str| row[field].as_str().is_some_and(|all| all.to_lowercase().contains(text));
    filter.map(str::to_lowercase).is_none_or(|text| has("name", &text) || has("about", &text))
}

fn describe(source: &ScenarioSource) -> Result<serde_json::Value, ScenarioError> {
    let scenario = source.load(Overrides::without_run())?;
    Ok(serde_json::json!({
        "file": source.to_string(),
        "name": scenario.name.value,
        "about": scenario.about,
        "nodes": scenario.cluster.nodes.value,
        "seconds": scenario.duration.0.as_secs_f64(),
        "faults": scenario.expand().len() + scenario.steps().count(),
        "draws": match scenario.faults {
            Faults::Listed(_) => None,
            Faults::Random | Faults::RandomOf(_) => Some("random faults"),
            Faults::Episodes(_) => Some("random episodes"),
        },
    }))
}

/// The scenarios to begin with, the other `rows`, and the gallery or the way to it, each under a heading.
fn format_all(rows: Vec<serde_json::Value>, with_gallery: bool, filter: Option<&str>) -> String {
    let rank = |row: &serde_json::Value| FIRST.iter().position(|name| row["name"] == *name);
    let (mut first, others): (Vec<_>, Vec<_>) = rows.into_iter().partition(|row| rank(row).is_some());
    first.sort_by_key(rank);
    let gallery = gallery::scenarios()
        .filter(|_| with_gallery)
        .filter_map(|included| describe(&ScenarioSource::BuiltIn(included)).ok());
    let parts = [
        ("Begin with these", first),
        ("More scenarios", others),
        ("Gallery, known problems of other stores", gallery.filter(|row| matches(row, filter)).collect()),
    ];
    let parts = parts.iter().filter(|(_, rows)| !rows.is_empty());
    let parts = parts.map(|(heading, rows)| {
        format!("{heading}:\n\n{}", String::from_iter(rows.iter().map(format_scenario)))
    });
    let hint = (!with_gallery)
        .then(|| "`chaos list --gallery` adds the known problems of other stores.\n".to_owned());
    Vec::from_iter(parts.chain(hint)).join("\n")
}

fn format_scenario(row: &serde_json::Value) -> String {
    let text = |field: &str| row[field].as_str().unwrap_or_default();
    format!(
        "{:40} {:8} {:>3} s, {}\n    {}\n",
        text("file"),
        count(&row["nodes"], "node") + ",",
        row["seconds"],
        row["draws"].as_str().map_or_else(|| count(&row["faults"], "fault"), str::to_owned),
        text("about")
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_built_in_scenario_with_drawn_faults_says_so() {
        let rows = INCLUDED.iter().flat_map(|included| describe(&ScenarioSource::BuiltIn(included)));
        let random = Vec::from_iter(rows.filter(|row| matches(row, Some("RANDOM-mix"))));
        assert!(!random.is_empty() && random.len() < INCLUDED.len());
        for row in random {
            assert!(format_scenario(&row).contains(" random faults\n"), "{row}");
        }
    }

    #[test]
    fn one_node_and_one_fault_are_singular() {
        let row = |number: u32| {
            format_scenario(&serde_json::json!({ "nodes": number, "seconds": 30, "faults": number }))
        };
        let (one, three) = (row(1), row(3));
        assert!(one.contains(" 1 node, ") && one.contains(" 1 fault\n"), "{one}");
        assert!(three.contains(" 3 nodes, ") && three.contains(" 3 faults\n"), "{three}");
    }
}
