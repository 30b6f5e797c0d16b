//! `chaos list`.

use std::path::PathBuf;
use std::process::ExitCode;

use reports::count;

use super::selection::{ScenarioSource, checkout_folder, scenario_files};
use super::{print_stdout, usage_error};
use crate::gallery;
use crate::scenario::{INCLUDED, Overrides, ScenarioError};

/// Lists the scenarios in a directory, or else all that `chaos run` knows by name. The JSON leaves out the gallery: programs may run all
/// that is in it, and the gallery needs other stores.
pub(super) fn main(folder: Option<PathBuf>, json: bool) -> ExitCode {
    let lists_gallery = folder.is_none();
    let sources: Vec<ScenarioSource> = match folder.or_else(checkout_folder) {
        None => INCLUDED.iter().map(ScenarioSource::BuiltIn).collect(),
        Some(folder) => match scenario_files(&folder) {
            Ok(files) => files.into_iter().map(ScenarioSource::File).collect(),
            Err(error) => {
                return usage_error(format!(
                    "error: cannot list {}: {error}; name a directory of scenarios",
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
    let text = if json {
        format!("{}\n", serde_json::Value::Array(rows))
    } else {
        let gallery = lists_gallery.then(format_gallery);
        rows.iter().map(format_scenario).chain(gallery).collect()
    };
    print_stdout(text);
    code
}

fn describe(source: &ScenarioSource) -> Result<serde_json::Value, ScenarioError> {
    let scenario = source.load(Overrides::default())?;
    Ok(serde_json::json!({
        "file": source.to_string(),
        "name": scenario.name.value,
        "about": scenario.about,
        "nodes": scenario.cluster.nodes.value,
        "seconds": scenario.duration.0.as_secs_f64(),
        "faults": scenario.expand().len() + scenario.steps().count(),
    }))
}

fn format_gallery() -> String {
    let rows = gallery::scenarios().filter_map(|included| describe(&ScenarioSource::BuiltIn(included)).ok());
    let rows: String = rows.map(|row| format_scenario(&row)).collect();
    format!("\nGallery, known problems of other stores:\n\n{rows}")
}

fn format_scenario(row: &serde_json::Value) -> String {
    let text = |field: &str| row[field].as_str().unwrap_or_default();
    format!(
        "{:40} {:8} {:>3} s, {}\n    {}\n",
        text("file"),
        count(&row["nodes"], "node") + ",",
        row["seconds"],
        count(&row["faults"], "fault"),
        text("about")
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_node_and_one_fault_are_singular() {
        let row = |number: u32| {
            format_scenario(&serde_json::json!({ "nodes": number, "seconds": 30, "faults": number }))
        };
        let (one, three) = (row(1), row(3));
        assert!(one.contains(" 1 node, ") && one.contains(" 1 fault\n"), "{one}");
        assert!(
            three.contains(" 3 nodes, ") && three.contains(" 3 faults\n"),
            "{three}"
        );
    }
}
