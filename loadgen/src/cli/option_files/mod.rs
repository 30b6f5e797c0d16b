//! `--config FILE` and `--ycsb FILE`: options from files.
//!
//! Each is replaced by the options that it stands for before the command line is parsed. So every command takes them alike, and the
//! recorded command repeats a run without the file.

mod config;
mod ycsb;

use std::cell::LazyCell;
use std::ffi::OsString;
use std::ops::Range;
use std::path::PathBuf;

use clap::{Arg, Args, Command, CommandFactory};

use super::args::Cli;

/// Only for the help: the parser never sees these flags with a value.
#[derive(Debug, Clone, Args)]
pub(in crate::cli) struct OptionFileArgs {
    /// YAML file with options of this command, such as `rate: 5k`.
    ///
    /// Its keys are the long options without their dashes. A switch takes true or false, and a repeatable option a list. The command line
    /// takes precedence, but adds to a list.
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
    program: &'c Command,
    command: &'c Command,
    options: Vec<&'c Arg>,
}

impl<'c> Given<'c> {
    /// For the command to which the word at this position belongs. The options after `--` are those of `run`.
    fn at(program: &'c Command, words: &[OsString], at: usize) -> Option<Given<'c>> {
        let (name, part) = match words.iter().position(|word| word == "--") {
            Some(dashes) if dashes < at => ("run", dashes..words.len()),
            dashes => (words[1].to_str()?, 1..dashes.unwrap_or(words.len())),
        };
        let command = program.find_subcommand(name)?;
        let own = part
            .filter(|at| !is_for_nodes(words, *at))
            .filter_map(|at| words[at].to_str());
        // `compare` has the targets of its trials before the `--`.
        let all = own.chain((words[1] == "compare").then_some("--target"));
        let options = all.flat_map(|word| options_in(command, word)).collect();
        Some(Given {
            program,
            command,
            options,
        })
    }

    fn has(&self, long: &str) -> bool {
        self.options.iter().any(|option| option.get_long() == Some(long))
    }

    /// The settings that the command takes and that nothing overrides, as words of its command line.
    fn words(&self, settings: impl IntoIterator<Item = Setting>) -> Vec<String> {
        let word = |(name, value): Setting| {
            let option = named(self.command, &name)?;
            let is_void = self
                .options
                .iter()
                .any(|given| overrides(self.command, given, option));
            (!is_void).then(|| value.map_or_else(|| format!("--{name}"), |value| format!("--{name}={value}")))
        };
        settings.into_iter().filter_map(word).collect()
    }
}

fn program() -> Command {
    let mut program = Cli::command();
    program.build();
    program
}

/// The command line with options in place of their files. Returns an error message.
pub(in crate::cli) fn expand(mut words: Vec<OsString>) -> Result<Vec<OsString>, String> {
    let program = LazyCell::new(program);
    // A command that takes no files is left to the parser, which refuses the flag.
    let given = |words: &[OsString], at| {
        Given::at(&program, words, at).filter(|given| named(given.command, "config").is_some())
    };
    // From the last file, which takes precedence. It may name a file of YCSB.
    while let Some((place, path)) = last_file(&words, "--config")
        && let Some(given) = given(&words, place.start)
    {
        let options = given.words(config::read(&path, &given)?);
        words.splice(place, options.into_iter().map(OsString::from));
    }
    // These are read together, because a default applies only to a property that none of them has.
    let (mut paths, mut first) = (Vec::new(), 0);
    while let Some((place, path)) = last_file(&words, "--ycsb")
        && given(&words, place.start).is_some()
    {
        paths.insert(0, path);
        first = place.start;
        words.drain(place);
    }
    if !paths.is_empty()
        && let Some(given) = given(&words, first)
    {
        let options = given.words(ycsb::read(&paths, &given)?);
        words.splice(first..first, options.into_iter().map(OsString::from));
    }
    Ok(words)
}

/// Options of `run` that choose neither an open nor a closed loop, after the `defaults` that they do not override. Others stay as they are.
pub(in crate::cli) fn with_default_load(
    options: &[String],
    defaults: &[(&str, Option<&str>)],
) -> Vec<String> {
    let program = program();
    let line = ["loadgen", "run"]
        .into_iter()
        .chain(options.iter().map(String::as_str));
    let given = Given::at(&program, &Vec::from_iter(line.map(OsString::from)), 1);
    let given = given.filter(|given| {
        !["rate", "stages", "arrival", "closed"]
            .iter()
            .any(|long| given.has(long))
    });
    let defaults = defaults
        .iter()
        .map(|(name, value)| ((*name).to_owned(), value.map(str::to_owned)));
    let mut words = given.map(|given| given.words(defaults)).unwrap_or_default();
    words.extend_from_slice(options);
    words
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
            || option
                .get_all_aliases()
                .is_some_and(|aliases| aliases.contains(&long))
    })
}

/// The options in a word of a command line, such as `--rate=5` or `-qd2s`.
fn options_in<'c>(command: &'c Command, word: &str) -> Vec<&'c Arg> {
    if let Some(long) = word.strip_prefix("--") {
        return Vec::from_iter(named(
            command,
            long.split_once('=').map_or(long, |(name, _)| name),
        ));
    }
    let letters = word.strip_prefix('-').unwrap_or_default().chars();
    let mut options = Vec::from_iter(letters.map_while(|letter| {
        command
            .get_arguments()
            .find(|option| option.get_short() == Some(letter))
    }));
    if let Some(last) = options
        .iter()
        .position(|option| option.get_action().takes_values())
    {
        options.truncate(last + 1);
    }
    options
}

/// Whether an option that is given makes one from a file void: it is the same, or excludes it.
fn overrides(command: &Command, given: &Arg, from_file: &Arg) -> bool {
    if given == from_file {
        return !config::is_repeatable(given) || given.get_id() == "ycsb";
    }
    let excludes = |one, other| command.get_arg_conflicts_with(one).contains(&other);
    let pair = [given, from_file].map(|option| option.get_id().as_str());
    let are_alternatives = matches!(
        pair,
        ["target", "endpoints"]
            | ["endpoints", "target"]
            | ["duration", "operations"]
            | ["operations", "duration"]
            | ["preset" | "ycsb", "preset" | "ycsb" | "mix"]
            | ["stages", "clients" | "operations" | "duration"]
    );
    excludes(given, from_file) || excludes(from_file, given) || are_alternatives
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    /// The options of a command line in which `A` and `B` are files with these texts.
    fn expanded(line: &str, texts: [&str; 2]) -> Result<String, String> {
        let folder = tempfile::tempdir().unwrap();
        for (name, text) in ["A", "B"].into_iter().zip(texts) {
            std::fs::write(folder.path().join(name), text).unwrap();
        }
        let words = ["loadgen"]
            .into_iter()
            .chain(line.split(' '))
            .map(|word| match word {
                "A" | "B" => folder.path().join(word).into(),
                word => word.into(),
            });
        Ok(expand(words.collect())?[1..]
            .join(" ".as_ref())
            .into_string()
            .unwrap())
    }

    #[test]
    fn a_file_of_options_is_read_as_people_write_it() {
        for (line, text, expected) in [
            (
                "run --config A",
                "x-a: &a 200\nrate: *a\nthresholds:\n  # - a\n",
                "run --rate=200",
            ),
            (
                "run --config A",
                "stages: [1s@5, 2s@9]\nmix: { get: '9' }",
                "run --mix=get=9 --stages=1s@5,2s@9",
            ),
            ("run --config A -qd2s", "duration: 1m", "run -qd2s"),
            (
                "run --config A --preset ycsb-c",
                "mix: put=1\npreload: false",
                "run --no-preload --preset ycsb-c",
            ),
            ("run --config A", "preload: false", "run"),
            (
                "load --config A",
                "duration: 1m\nkey-space: 5",
                "load --key-space=5",
            ),
            (
                "compare -- --config A",
                "target: raft://\nrate: 5",
                "compare -- --rate=5",
            ),
        ] {
            assert_eq!(expanded(line, [text, ""]).as_deref(), Ok(expected), "{text}");
        }
        let error = expanded("run --config A", ["thresholds:\n  - response: p99<2ms", ""]).unwrap_err();
        assert!(error.contains("a list of texts, each in quotes"), "{error}");
    }

    #[test]
    fn a_later_file_of_ycsb_overrides_only_its_own_properties() {
        let workload =
            "workload=core\nrecordcount=9\nreadproportion=0.5\nupdateproportion=0.5\nreadallfields=True";
        for (second, flags, expected) in [
            ("recordcount=500", "", "--key-space=500 "),
            ("scanlengthdistribution=zipfian", "", "--key-space=9 "),
            ("fieldlengthdistribution=uniform", "", "--value-size=64..1000 "),
            ("fieldcount=1\nfieldlength=8", "", "--value-size=64 "),
            (
                "fieldlengthdistribution=zipfian",
                " --value-size 99",
                "--value-size 99",
            ),
            ("target=500\nthreadcount=8", " --closed", "--clients=8 "),
            ("operationcount=0", "", "--until-stopped"),
        ] {
            let line = expanded(&format!("run --ycsb A --ycsb B{flags}"), [workload, second]).unwrap();
            assert!(
                line.contains("--mix=get=500000,put=500000 ") && line.contains(expected),
                "{line}"
            );
        }
        let error = expanded("run --ycsb A --preset ycsb-c", [workload, ""]).unwrap_err();
        assert!(error.ends_with("leave one out"), "{error}");
    }

    #[test]
    fn only_options_without_a_loop_get_the_default_load() {
        let completed = |line: &str| {
            let options = Vec::from_iter(line.split(' ').map(str::to_owned));
            with_default_load(&options, &[("closed", None), ("duration", Some("10s"))]).join(" ")
        };
        assert_eq!(completed("-d 1s"), "--closed -d 1s");
        assert_eq!(completed("-r 5"), "-r 5");
    }
}
