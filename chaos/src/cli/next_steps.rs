//! Suggestions after a failed run.

use edges::secrets::{mask_options, mask_setting};
use hunt::flags::RunFlags;
use hunt::program;
use record::Outcome;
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

/// Commands and files for further analysis, one per line. Empty for a run that found nothing.
pub(super) fn describe(finished: &Finished, given: &RunFlags, scenario: &Scenario) -> String {
    if !matches!(finished.verdict().outcome, Outcome::Violation | Outcome::Liveness) {
        return String::new();
    }
    if scenario.is_drill() {
        // A drill has neither logs nor faults to leave out.
        return String::new();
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
    let nodes = if is_paused { "data and logs of the paused nodes:" } else { "data and logs of the nodes:" };
    let place = if is_external { "on their hosts".to_owned() } else { format!("{path}/nodes") };
    let lines = [
        ("measure how often it fails again:", command(&["replay", &path, "--repeat", "5"])),
        ("find the smallest scenario that fails:", command(&["shrink", &path])),
        (nodes, place),
    ];
    // A crash state has its own command, and needs no other run.
    let skipped =
        if judge::symptom::Symptom::of(finished.verdict()).is_of_crash_state() { lines.len() - 1 } else { 0 };
    let lines =
        Vec::from_iter(lines.iter().skip(skipped).map(|(what, how)| format!("  {what}\n    {how}\n")));
    format!("next steps\n{}", lines.concat())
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
