//! This program, as a run starts it and as a recorded command names it.
//!
//! The bugs that the environment plants are part of such a command, which would not repeat its run without them.

use std::path::PathBuf;
use std::sync::OnceLock;
use std::{env, io};

use record::format::printable;

pub const MUTANT_VARIABLE: &str = "WHITEWATER_MUTANT";

static EXECUTABLE: OnceLock<PathBuf> = OnceLock::new();

/// Declares that this executable is `chaos`. That of a test lacks the hidden commands, so it must not be tried as a tracer or as the
/// keeper of namespaces.
pub fn declare() {
    EXECUTABLE.get_or_init(|| env::current_exe().unwrap_or_default());
}

/// An empty path without [`declare`], or if the system does not tell it.
pub fn executable() -> PathBuf {
    EXECUTABLE.get().cloned().unwrap_or_default()
}

/// The name of the program on the command line.
pub fn name() -> String {
    record::format::command_line().into_iter().next().unwrap_or_else(|| "chaos".to_owned())
}

/// The command that runs this executable as a node.
pub fn node_command() -> io::Result<Vec<String>> {
    Ok(vec![env::current_exe()?.display().to_string(), "node".to_owned()])
}

/// `WHITEWATER_MUTANT=M01`, if that is set.
pub(crate) fn planted_bugs() -> Option<String> {
    let bugs = env::var(MUTANT_VARIABLE).ok().filter(|bugs| !bugs.is_empty())?;
    Some(format!("{MUTANT_VARIABLE}={bugs}"))
}

/// Prefixes a command with `env` and the variable that plants bugs, if that is set.
pub fn with_planted_bugs(command: Vec<String>) -> Vec<String> {
    let prefix = planted_bugs().map(|assignment| ["env".to_owned(), assignment]);
    prefix.into_iter().flatten().chain(command).collect()
}

/// The assignment that plants bugs in a recorded command, and the command without it.
pub(crate) fn split_planted_bugs(command: &[String]) -> (Option<&String>, &[String]) {
    match command {
        [env, assignment, rest @ ..] if env == "env" && assignment.starts_with(MUTANT_VARIABLE) => {
            (Some(assignment), rest)
        }
        command => (None, command),
    }
}

/// What to do if a recorded command has planted other bugs than the environment does now.
pub(crate) fn planting_advice(command: &[String]) -> Option<String> {
    let recorded =
        split_planted_bugs(command).0.filter(|recorded| planted_bugs().as_ref() != Some(*recorded))?;
    Some(format!("the run was recorded with {}; set that to plant the same bugs", printable(recorded)))
}
