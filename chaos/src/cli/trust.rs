//! Asks for confirmation before a run is repeated: its folder may come from anybody, and name commands, hosts and a shared cluster.

use std::io::{self, BufRead, Write};

use clap::Args;
use record::format::printable;
use runner::{Engine, hazards, is_sealed};
use scenario::{STORE_FILE, masked_url};

use super::recorded_run::RecordedRun;

#[derive(Debug, Args)]
pub(super) struct TrustArgs {
    /// Use the hosts, commands and programs that the run folder names, without asking.
    ///
    /// Without this, they are shown first. In the foreground of a terminal, a question follows; elsewhere, the run is refused.
    #[arg(long)]
    trust: bool,
}

impl TrustArgs {
    /// Returns the run if it may be repeated, after asking the user if necessary. Otherwise, returns an error message.
    pub(super) fn confirm(&self, recorded: RecordedRun) -> Result<RecordedRun, String> {
        let Some(actions) = unchosen_actions(&recorded).filter(|_| !self.trust) else {
            return Ok(recorded);
        };
        let folder = recorded.folder.path().display();
        if edges::terminal::can_ask() {
            let question = format!("repeating {folder} would\n{actions}go on? [y/N] ");
            return if agrees(&question, io::stdin().lock()) {
                Ok(recorded)
            } else {
                Err("error: not confirmed; nothing was started".to_owned())
            };
        }
        let other_place = if recorded.names_place { ", or name your own file with --on" } else { "" };
        Err(format!(
            "error: repeating {folder} would\n{actions}nothing was started; if you want all this, add --trust{other_place}"
        ))
    }
}

/// Lists the actions that come from the run folder, and that the user has not chosen. Other machines are listed even if the folder is
/// sealed: their users may have agreed to one run, and not to the next.
fn unchosen_actions(recorded: &RecordedRun) -> Option<String> {
    let arguments = &recorded.arguments;
    let mut actions =
        hazards(&recorded.scenario.scenario, &arguments.node_arguments, arguments.toxiproxy.as_deref());
    // The simulator starts nothing.
    if arguments.engine == Engine::Sim || is_sealed(&recorded.folder, &actions) {
        actions.clear();
    } else if recorded.scenario.scenario.cluster.target.user_file().is_some() {
        let copy = recorded.folder.file(STORE_FILE);
        actions.push(format!("replace the placeholders as its store file says: read {}", copy.display()));
    }
    // A seal shows who has written a command, and not that it may run again.
    let scenario = &recorded.scenario.scenario;
    for command in scenario.commands().map(|words| format!("run the command `{words}`")) {
        if !actions.contains(&command) {
            actions.push(command);
        }
    }
    if let Some(url) = &scenario.cluster.url {
        let files = record::format::command(&arguments.access.words());
        actions.push(
            format!("write to the running cluster at {} {files}", masked_url(url)).trim_end().to_owned(),
        );
    }
    if let Some(place) = recorded.place.as_ref().filter(|_| recorded.names_place) {
        let preview = place.preview(recorded.scenario.scenario.cluster.nodes.value as usize);
        actions
            .extend(place.running().map(|_| "inject faults into a cluster that others may use".to_owned()));
        actions.push(format!("use {}", preview.hosts.join(", ")));
        actions.extend(preview.steps);
    }
    for action in &mut actions {
        for secret in &recorded.given_secrets {
            *action = action.replace(secret, edges::secrets::MASK);
        }
    }
    let lines = actions.iter().map(|action| format!("  - {}\n", printable(action)));
    (!actions.is_empty()).then(|| lines.collect())
}

fn agrees(question: &str, mut input: impl BufRead) -> bool {
    let mut answer = String::new();
    let asked = write!(io::stderr(), "{question}").and_then(|()| input.read_line(&mut answer));
    asked.is_ok() && matches!(answer.trim().to_lowercase().as_str(), "y" | "yes")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_yes_is_consent() {
        for (answer, expected) in
            [("y\n", true), ("Yes\n", true), ("\n", false), ("", false), ("no\n", false)]
        {
            assert_eq!(agrees("", answer.as_bytes()), expected, "{answer:?}");
        }
    }
}
