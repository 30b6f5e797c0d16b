//! Asks for confirmation before a run is repeated: its folder may come from anybody, and name commands, hosts and a shared cluster.

use std::io::{self, BufRead, Write};

use clap::Args;
use hunt::recorded_run::RecordedRun;
use record::format::printable;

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
        let actions = recorded.unchosen_actions();
        if self.trust || actions.is_empty() {
            return Ok(recorded);
        }
        let actions = String::from_iter(actions.iter().map(|action| format!("  - {}\n", printable(action))));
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
