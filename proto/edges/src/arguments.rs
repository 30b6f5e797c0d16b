//! The command line, from the first argument to the exit code.

use std::path::Path;
use std::process::ExitCode;
use std::sync::OnceLock;

use clap::error::ContextValue;
use clap::{ArgMatches, Command, Parser};

use crate::secrets::mask_argument;
use crate::streams;

/// The exit code of all programs for wrong arguments.
const USAGE: u8 = 2;

/// The names of values that are directories.
const DIRECTORIES: [&str; 2] = ["DIR", "FOLDER"];

/// What `--version` prints after the name of the program.
static VERSION: OnceLock<String> = OnceLock::new();

/// Lets `--version` print the commit that the program was built from. Only `main.rs` knows it, so that a commit rebuilds no library.
pub fn set_commit(commit: &str) {
    VERSION.get_or_init(|| format!("{} (commit {commit})", env!("CARGO_PKG_VERSION")));
}

/// The `main` of a program: parses its arguments, runs its command, and accounts for [lost results](streams::finish).
pub fn main<C: Parser>(run: impl FnOnce(C) -> ExitCode) -> ExitCode {
    streams::finish(parse().map_or_else(|error| show(&error), run))
}

fn parse<C: Parser>() -> Result<C, clap::Error> {
    let mut command = C::command();
    if let Some(version) = VERSION.get() {
        command = command.version(version.as_str());
    }
    let mut matches = command
        .try_get_matches_from_mut(std::env::args_os())
        .map_err(|error| without_secrets(error, &mut command))?;
    if let Some(problem) = misread_path(&command, &matches) {
        return Err(clap::Error::raw(clap::error::ErrorKind::InvalidValue, problem + "\n"));
    }
    C::from_arg_matches_mut(&mut matches).map_err(|error| error.format(&mut command))
}

/// Replaces an error about an argument with a secret by the error for the masked argument: a parser may quote any piece of its input.
fn without_secrets(error: clap::Error, command: &mut Command) -> clap::Error {
    let is_quoted = |argument: &str| {
        error
            .context()
            .any(|(_, value)| matches!(value, ContextValue::String(piece) if argument.contains(piece)))
    };
    let given = Vec::from_iter(std::env::args_os().map(|argument| argument.to_string_lossy().into_owned()));
    let masked = given
        .iter()
        .map(|argument| if is_quoted(argument) { mask_argument(argument) } else { argument.clone() });
    let masked: Vec<String> = masked.collect();
    if masked == given {
        return error;
    }
    let of_masked = command.try_get_matches_from_mut(masked).err();
    of_masked.filter(clap::Error::use_stderr).unwrap_or(error)
}

/// Prints an error, the help or the version.
fn show(error: &clap::Error) -> ExitCode {
    if !error.use_stderr() {
        streams::remember(error.print());
        return ExitCode::SUCCESS;
    }
    let text = error.to_string();
    if streams::fitted(&streams::brief(&text), std::io::stderr()) == text {
        // clap prints the error with colours.
        let _ = error.print();
    } else {
        streams::say(text.trim_end());
    }
    ExitCode::from(USAGE)
}

/// Finds a path that would create a directory named `-` or `~`.
fn misread_path(command: &Command, matches: &ArgMatches) -> Option<String> {
    for argument in command.get_arguments() {
        let names = argument.get_value_names().unwrap_or_default();
        let is_directory = names.iter().any(|name| DIRECTORIES.contains(&name.as_str()));
        if !is_directory && !names.iter().any(|name| name.as_str() == "FILE") {
            continue;
        }
        let name = argument.get_long().map_or_else(|| names[0].to_string(), |long| format!("--{long}"));
        let values = matches.try_get_raw(argument.get_id().as_str()).ok().flatten();
        for path in values.into_iter().flatten().map(Path::new) {
            if is_directory && path == Path::new("-") {
                return Some(format!(
                    "{name} names a directory, so it cannot be `-`; for that name, write ./-"
                ));
            }
            if path.starts_with("~") && !Path::new("~").exists() {
                return Some(format!(
                    "the shell has not expanded `~` in {name} {}; write $HOME instead",
                    path.display()
                ));
            }
        }
    }
    let (name, matches) = matches.subcommand()?;
    // Hidden commands are called by our own programs.
    let command = command.find_subcommand(name).filter(|command| !command.is_hide_set())?;
    misread_path(command, matches)
}
