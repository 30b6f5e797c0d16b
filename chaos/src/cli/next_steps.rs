//! Suggestions after a failed run.

use edges::secrets::{mask_options, mask_setting};
use hunt::flags::RunFlags;
use hunt::program;
use record::Outcome;
use reports::document::{Cell, Fact};
use runner::Finished;
use scenario::Scenario;

/// The flags that `replay` and `shrink` need beside the run folder, with `***` for what the user has to fill in.
fn unrecorded_flags(given: &RunFlags, scenario: &Scenario) -> Vec<String> {
    let mut flags = Vec::new();
    // Without the user's own file, these commands would ask whether to trust the copy in the directory.
    if let Some(file) = &given.on {
        flags.extend(["--on".to_owned(), file.display().to_string()]);
    }
    for (name, value) in scenario.cluster.settings() {
        let shown = mask_setting(&name, &value);
        if shown != value {
            flags.extend(["--with".to_owned(), format!("{name}={shown}")]);
        }
    }
    let shown = mask_options(&given.node_arguments);
    if shown != given.node_arguments {
        flags.extend(shown.iter().map(|argument| format!("--node-arg={argument}")));
    }
    flags
}

/// Commands and files for further analysis. Empty for a run that found nothing.
pub(super) fn facts(finished: &Finished, given: &RunFlags, scenario: &Scenario) -> Vec<Fact> {
    if !matches!(finished.verdict().outcome, Outcome::Violation | Outcome::Liveness) {
        return Vec::new();
    }
    if scenario.is_drill() {
        // A drill has neither logs nor faults to leave out.
        return Vec::new();
    }
    let path = finished.folder.path().display().to_string();
    let flags = unrecorded_flags(given, scenario);
    let flags = Vec::from_iter(flags.iter().map(String::as_str));
    let command = |words: &[&str]| {
        let name = program::name();
        let words = [&[name.as_str()], words, &flags].concat();
        let words = words.into_iter().map(str::to_owned).collect();
        record::format::command(&program::with_planted_bugs(words))
    };
    let is_external = finished.manifest().is_external();
    let is_paused = !is_external && finished.halt().is_some();
    let nodes = if is_external { Cell::from("on their hosts") } else { Cell::code(format!("{path}/nodes")) };
    let nodes = Fact::new(
        "logs",
        nodes.aside(if is_paused {
            "(with the data of the paused nodes)"
        } else {
            "(with the data of the nodes)"
        }),
    );
    // A crash state has its own command, and needs no other run.
    if judge::symptom::Symptom::of(finished.verdict()).is_of_crash_state() {
        return vec![nodes];
    }
    let replay = Fact::code("replay", command(&["replay", &path, "--repeat", "5"]));
    vec![replay, Fact::code("shrink", command(&["shrink", &path])), nodes]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hints_name_the_secrets_that_the_record_lacks() {
        let text = "{ name: a, duration: 5s, cluster: { with: { password: word, save: 1 } } }";
        let (mut given, scenario) = (RunFlags::default(), Scenario::unchecked(text).unwrap());
        given.node_arguments = vec!["--verbose".to_owned()];
        assert_eq!(unrecorded_flags(&given, &scenario), ["--with", "password=***"]);
        given.node_arguments.push("--token=word".to_owned());
        assert_eq!(
            unrecorded_flags(&given, &scenario)[2..],
            ["--node-arg=--verbose", "--node-arg=--token=***"]
        );
    }
}
