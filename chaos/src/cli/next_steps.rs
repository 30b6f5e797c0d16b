//! Suggestions after a failed run.

use reports::record::{Outcome, RunFolder, Verdict};

/// Commands and files for further analysis, one per line. Empty for a run that found nothing.
pub(super) fn describe(folder: &RunFolder, verdict: &Verdict) -> String {
    if !matches!(verdict.outcome, Outcome::Violation | Outcome::Liveness) {
        return String::new();
    }
    let path = folder.path().display().to_string();
    let manifest = folder.read_manifest().ok().flatten();
    // Without the user's own file, these commands would ask whether to trust the copy in the folder.
    let recorded = manifest.iter().flat_map(|manifest| &manifest.command);
    let on: Vec<&str> = recorded
        .map(String::as_str)
        .skip_while(|word| *word != "--on")
        .take(2)
        .collect();
    let command = |words: &[&str]| {
        let program = super::program();
        let words = [&[program.as_str()], words, &on].concat();
        reports::shell_command(&words.into_iter().map(str::to_owned).collect::<Vec<_>>())
    };
    let timeline = folder.read_timeline().ok().flatten();
    let ran_before = manifest.as_ref().is_some_and(|manifest| manifest.is_external());
    let is_paused = !ran_before && timeline.is_some_and(|timeline| timeline.halt.is_some());
    let nodes = match is_paused {
        true => "data and logs of the paused nodes:",
        false => "data and logs of the nodes:",
    };
    let place = match ran_before {
        true => "on their hosts".to_owned(),
        false => format!("{path}/nodes"),
    };
    let lines = [
        (
            "measure how often it fails again:",
            command(&["replay", &path, "--times", "5"]),
        ),
        (
            "find the smallest scenario that fails:",
            command(&["shrink", &path]),
        ),
        (nodes, place),
    ];
    let lines = lines.map(|(what, how)| format!("  {what:<46}{how}\n"));
    format!("next steps\n{}", lines.concat())
}
