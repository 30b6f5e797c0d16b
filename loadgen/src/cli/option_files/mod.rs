//! `--config FILE` and `--ycsb FILE`: options from files.
//!
//! Each is replaced by the options that it stands for before the command line is parsed. So every command takes them alike, and the
//! recorded command repeats a run without the file.

mod config;
mod precedence;
#[cfg(test)]
mod tests;
mod variables;
mod ycsb;

use std::ffi::OsString;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::LazyLock;

use clap::{Arg, Args, Command, CommandFactory};

use self::precedence::OPEN_LOOP;
use super::args::Cli;

/// Only for the help: the parser never sees these flags with a value.
#[derive(Debug, Clone, Args)]
pub(in crate::cli) struct OptionFileArgs {
    /// YAML file with options of this command, such as `rate: 5k`.
    ///
    /// Its keys are the long options without their dashes. A switch takes true or false, and a repeatable option a list. The command line
    /// takes precedence, but adds to a list. A limit on the load holds unless you replace that limit. `{env.NAME}` is an environment
    /// variable.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Workload file of YCSB, such as workloads/workloada; other options override its parts.
    ///
    /// Repeatable, like YCSB's -P: a later file overrides the properties of an earlier one.
    #[arg(long, value_name = "FILE", hide_short_help = true)]
    ycsb: Vec<PathBuf>,
}

/// A long option without its dashes, and its value unless it is a switch.
type Setting = (String, Option<String>);

/// A command, and the options that it has been given. These take precedence over those of a file.
struct Given<'c> {
    command: &'c Command,
    options: Vec<&'c Arg>,
}

impl<'c> Given<'c> {
    /// For the command to which the word at this position belongs. The options after `--` are those of `run`.
    fn at(words: &[OsString], at: usize) -> Option<Given<'c>> {
        let (name, part) = match words.iter().position(|word| word == "--") {
            Some(dashes) if dashes < at => ("run", dashes..words.len()),
            dashes => (words[1].to_str()?, 1..dashes.unwrap_or(words.len())),
        };
        let command = PROGRAM.find_subcommand(name)?;
        let own = part.filter(|at| !is_for_nodes(words, *at)).filter_map(|at| words[at].to_str());
        // `compare` has the targets of its trials before the `--`.
        let all = own.chain((words[1] == "compare").then_some("--target"));
        let options = all.flat_map(|word| options_in(command, word)).collect();
        Some(Given { command, options })
    }

    fn has(&self, long: &str) -> bool {
        self.options.iter().any(|option| option.get_long() == Some(long))
    }

    fn chooses_loop(&self) -> bool {
        self.has("closed") || OPEN_LOOP.iter().any(|long| self.has(long))
    }

    /// The given option that leaves no room for this one from a file.
    fn overriding(&self, long: &str) -> Option<&str> {
        let option = named(self.command, long)?;
        let mut all = self.options.iter();
        all.find(|given| precedence::overrides(self.command, given, option))?.get_long()
    }

    /// Whether the command has this option, and nothing overrides it.
    fn takes(&self, long: &str) -> bool {
        named(self.command, long).is_some() && self.overriding(long).is_none()
    }
}

/// A setting as a word of a command line.
fn word(name: &str, value: Option<&str>) -> String {
    value.map_or_else(|| format!("--{name}"), |value| format!("--{name}={value}"))
}

static PROGRAM: LazyLock<Command> = LazyLock::new(|| {
    let mut program = Cli::command();
    program.build();
    program
});

/// The command line with options in place of their files. Returns an error message.
pub(in crate::cli) fn expand(words: Vec<OsString>) -> Result<Vec<OsString>, String> {
    let line = CommandLine::expanded(words)?;
    for warning in line.warnings {
        edges::say!("warning: {warning}");
    }
    Ok(line.words)
}

struct CommandLine {
    words: Vec<OsString>,
    /// What has become of the settings that do not apply as they are written.
    warnings: Vec<String>,
}

impl CommandLine {
    fn expanded(words: Vec<OsString>) -> Result<CommandLine, String> {
        let mut line = CommandLine { words, warnings: Vec::new() };
        // A command that takes no files is left to the parser, which refuses the flag.
        let given = |words: &[OsString], at| {
            Given::at(words, at).filter(|given| named(given.command, "config").is_some())
        };
        let (mut workloads, mut first) = (ycsb::Files::default(), 0);
        // From the last file, which takes precedence. It may name a file of YCSB.
        while let Some((place, path)) = last_file(&line.words, "--config")
            && let Some(given) = given(&line.words, place.start)
        {
            first = place.start;
            line.words.drain(place);
            let settings = config::read(&path, &given)?;
            let dropped = line.insert(first, &given, &path.display().to_string(), settings)?;
            let replaced = dropped.into_iter().filter(|(name, _)| name == "ycsb");
            workloads.replaced.splice(..0, replaced.filter_map(|(_, path)| path.map(PathBuf::from)));
        }
        // These are read together, because a default applies only to a property that none of them has.
        while let Some((place, path)) = last_file(&line.words, "--ycsb")
            && given(&line.words, place.start).is_some()
        {
            workloads.chosen.insert(0, path);
            first = place.start;
            line.words.drain(place);
        }
        if !(workloads.chosen.is_empty() && workloads.replaced.is_empty())
            && let Some(given) = given(&line.words, first)
        {
            line.insert(first, &given, &workloads.names(), workloads.read(&given)?)?;
        }
        Ok(line)
    }

    /// Inserts the settings of a file that apply, and returns the others.
    fn insert(
        &mut self,
        at: usize,
        given: &Given<'_>,
        file: &str,
        settings: Vec<Setting>,
    ) -> Result<Vec<Setting>, String> {
        let merged = precedence::merge(given, file, settings)?;
        if self.words[1] == "coordinate" && merged.kept.iter().any(|(name, _)| name == "operations") {
            return Err(format!(
                "{file} limits the number of operations, but agents end together at a fixed time; \
                 remove `operations` or `operationcount` there, and use --duration"
            ));
        }
        let kept = merged.kept.iter().map(|(name, value)| word(name, value.as_deref()));
        self.words.splice(at..at, kept.map(OsString::from));
        if merged.renames_clients {
            self.rename_clients(given.command);
        }
        self.warnings.extend(merged.warnings);
        Ok(merged.dropped)
    }

    /// Replaces `--clients` with `--max-in-flight`, however it is spelt. No word changes its position.
    fn rename_clients(&mut self, command: &Command) {
        for at in 2..self.words.len() {
            let text = self.words[at].to_string_lossy().into_owned();
            let last = options_in(command, &text).pop().and_then(Arg::get_long);
            if last != Some("clients") || is_for_nodes(&self.words, at) {
                continue;
            }
            let (switches, value) = if text.starts_with("--") {
                ("-", text.find('=').map_or("", |sign| &text[sign..]))
            } else {
                text.split_once('c').unwrap_or_default()
            };
            let value = (!value.is_empty()).then(|| value.strip_prefix('=').unwrap_or(value));
            self.words[at] = word("max-in-flight", value).into();
            self.words.extend((switches != "-").then(|| switches.into()));
        }
    }
}

/// Options of `run` that choose neither an open nor a closed loop, after the `defaults` that they do not override. Others stay as they are.
pub(in crate::cli) fn with_default_load(
    options: &[String],
    defaults: &[(&str, Option<&str>)],
) -> Vec<String> {
    let line = ["loadgen", "run"].into_iter().chain(options.iter().map(String::as_str));
    let given = Given::at(&Vec::from_iter(line.map(OsString::from)), 1);
    let given = given.filter(|given| !given.chooses_loop());
    let applies = |name: &str| {
        given
            .as_ref()
            .is_some_and(|given| given.takes(name) && !(name == "duration" && given.has("operations")))
    };
    let defaults = defaults.iter().filter(|(name, _)| applies(name));
    defaults.map(|(name, value)| word(name, *value)).chain(options.iter().cloned()).collect()
}

/// The words of the last use of a flag, and its value.
fn last_file(words: &[OsString], flag: &str) -> Option<(Range<usize>, PathBuf)> {
    (2..words.len()).rev().find_map(|at| {
        if is_for_nodes(words, at) {
            return None;
        }
        match words[at].to_str()?.strip_prefix(flag)? {
            "" => Some((at..at + 2, words.get(at + 1)?.into())),
            rest => Some((at..at + 1, rest.strip_prefix('=')?.into())),
        }
    })
}

/// Whether a word is an argument for nodes, which may look like one of our options.
fn is_for_nodes(words: &[OsString], at: usize) -> bool {
    words[at - 1] == "--node-arg" || words[at - 1] == "--new-node-arg"
}

/// The option with this long name or alias.
fn named<'c>(command: &'c Command, long: &str) -> Option<&'c Arg> {
    command.get_arguments().find(|option| {
        option.get_long() == Some(long)
            || option.get_all_aliases().is_some_and(|aliases| aliases.contains(&long))
    })
}

/// The options in a word of a command line, such as `--rate=5` or `-qd2s`.
fn options_in<'c>(command: &'c Command, word: &str) -> Vec<&'c Arg> {
    if let Some(long) = word.strip_prefix("--") {
        return Vec::from_iter(named(command, long.split_once('=').map_or(long, |(name, _)| name)));
    }
    let letters = word.strip_prefix('-').unwrap_or_default().chars();
    let mut options = Vec::from_iter(
        letters.map_while(|letter| command.get_arguments().find(|option| option.get_short() == Some(letter))),
    );
    if let Some(last) = options.iter().position(|option| option.get_action().takes_values()) {
        options.truncate(last + 1);
    }
    options
}
