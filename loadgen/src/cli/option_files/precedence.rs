//! Decides what becomes of the settings of a file beside the options that take precedence.
//!
//! A limit on the load holds until another option replaces that same limit. If its own option cannot stay, another one takes it over, or
//! the command is refused. Any other setting that is left out gets a warning, unless the same option is given.
//!
//! | limit in the file | what replaces it | what happens otherwise |
//! |---|---|---|
//! | the rate | `--rate`, `--stages`, `--rates` or `--max-rate`; `--closed` asks for none | `search` takes it as `--max-rate` |
//! | the clients, or the operations in flight | `--clients`; in an open loop also `--max-in-flight` | each of the two stands in for the other |
//! | the number of operations | `--operations`; `--until-stopped` asks for none | it holds beside a duration, and `coordinate` refuses it |
//! | the duration | `--duration` or `--stages`; `--until-stopped` asks for none | it holds beside a number of operations |
//!
//! The limits of a YCSB file that an option file names hold even if another workload is chosen. `search` and `sweep` take no number of
//! operations. A file's duration is that of each probe of `sweep`, and has no effect on `search`.

use clap::{Arg, Command};

use super::super::units;
use super::{Given, Setting, config, named};

/// The options that choose an open loop.
pub(super) const OPEN_LOOP: [&str; 3] = ["rate", "stages", "arrival"];

#[derive(Clone, Copy, PartialEq, Eq)]
enum Limit {
    Rate,
    InFlight,
    Operations,
    Duration,
}

impl Limit {
    /// The limits that an option sets.
    fn of(name: &str, value: Option<&str>) -> &'static [Limit] {
        match (name, value.and_then(|value| value.split(':').next())) {
            ("rate" | "rates" | "max-rate", _) | ("arrival", Some("burst")) => &[Limit::Rate],
            ("stages", _) | ("arrival", Some("replay")) => &[Limit::Rate, Limit::Duration],
            ("clients" | "max-in-flight", _) => &[Limit::InFlight],
            ("operations", _) => &[Limit::Operations],
            ("duration", _) => &[Limit::Duration],
            _ => &[],
        }
    }

    /// Whether the user has set this limit or asked for none, or the command has no use for it.
    fn is_decided(self, given: &Given<'_>) -> bool {
        let command = given.command.get_name();
        let is_lifted = match self {
            Limit::Rate => given.has("closed"),
            Limit::InFlight => false,
            // The probes of `search` and `sweep` have their own length.
            Limit::Operations | Limit::Duration => given.has("until-stopped") || command != "run",
        };
        let mut names = given.options.iter().filter_map(|option| option.get_long());
        // `load` has no measured load, and its work ends with the last record.
        is_lifted || command == "load" || names.any(|name| Limit::of(name, None).contains(&self))
    }

    /// What is limited, and the option with which this command limits it.
    fn describe(self, command: &Command) -> (&'static str, &'static str) {
        match (self, command.get_name()) {
            (Limit::Rate, "search") => ("rate", "max-rate"),
            (Limit::Rate, "sweep") => ("rate", "rates"),
            (Limit::Rate, _) => ("rate", "rate"),
            (Limit::InFlight, _) => ("operations in flight", "max-in-flight"),
            (Limit::Operations, _) => ("number of operations", "operations"),
            (Limit::Duration, _) => ("duration", "duration"),
        }
    }
}

/// The settings of a file, divided by whether they apply.
#[derive(Default)]
pub(super) struct Merged {
    pub(super) kept: Vec<Setting>,
    pub(super) dropped: Vec<Setting>,
    pub(super) warnings: Vec<String>,
    /// Whether the given `--clients` has to become `--max-in-flight`, because the loop is open.
    pub(super) renames_clients: bool,
}

/// Returns an error message if a limit would be lost. Messages name no value, because one may be a secret.
pub(super) fn merge(given: &Given<'_>, file: &str, settings: Vec<Setting>) -> Result<Merged, String> {
    let applies = |name: &str| given.has(name) || (has(&settings, name) && given.takes(name));
    let is_open = named(given.command, "closed").is_none() || OPEN_LOOP.into_iter().any(applies);
    let mut merged = Merged::default();
    for (name, value) in settings {
        if given.takes(&name) && !(name == "clients" && is_open) {
            merged.kept.push((name, value));
        } else {
            merged.dropped.push((name, value));
        }
    }
    for setting in merged.dropped.clone() {
        merged.account_for(given, file, setting)?;
    }
    if is_open && given.has("clients") && !given.has("rate") {
        if given.has("max-in-flight") {
            return Err(format!(
                "with {file}, the loop is open, so --clients and --max-in-flight are the same limit; leave one out"
            ));
        }
        merged.renames_clients = true;
        merged.warnings.push(format!(
            "with {file}, the loop is open and keeps its rate, so --clients applies as --max-in-flight"
        ));
    }
    for (own, other) in [("operations", "duration"), ("operations", "stages"), ("duration", "operations")] {
        if has(&merged.kept, own) && given.has(other) {
            merged.warnings.push(format!(
                "--{own} of {file} holds beside --{other}: the first limit that is reached ends the run"
            ));
        }
    }
    merged.warnings.dedup();
    Ok(merged)
}

impl Merged {
    /// Hands the limit of a dropped setting to another option, or warns that the setting has no effect.
    fn account_for(&mut self, given: &Given<'_>, file: &str, (name, value): Setting) -> Result<(), String> {
        if given.has(&name) {
            return Ok(());
        }
        let command = given.command.get_name();
        let circumstance = match given.overriding(&name) {
            Some(other) => format!("with --{other}"),
            None if name == "clients" && command == "run" => "in an open loop".to_owned(),
            None => format!("on `loadgen {command}`"),
        };
        let limits = Limit::of(&name, value.as_deref());
        for limit in limits.iter().filter(|limit| !limit.is_decided(given)) {
            let (what, option) = limit.describe(given.command);
            let count = |value: &Option<String>| value.as_deref().and_then(|text| units::count(text).ok());
            let own = self.kept.iter_mut().find(|(kept, _)| kept == option);
            match (name.as_str(), option, own) {
                ("clients", _, Some((_, own))) if count(&value) < count(own) => *own = value,
                (_, _, Some(_)) => continue,
                ("clients", _, None) | ("rate", "max-rate", None) => {
                    self.kept.push((option.to_owned(), value))
                }
                _ => {
                    return Err(format!(
                        "--{name} of {file} limits the {what}, but would have no effect {circumstance}; add --{option} to replace that limit"
                    ));
                }
            }
            self.warnings.push(format!("--{name} of {file} applies as --{option} {circumstance}"));
            return Ok(());
        }
        let consequence = if limits.contains(&Limit::Rate) && (command == "load" || given.has("closed")) {
            ", so the rate has no limit"
        } else {
            ""
        };
        self.warnings.push(format!("--{name} of {file} has no effect {circumstance}{consequence}"));
        Ok(())
    }
}

fn has(settings: &[Setting], name: &str) -> bool {
    settings.iter().any(|(own, _)| own == name)
}

/// Whether an option that is given leaves no room for one from a file: it is the same, or excludes it.
pub(super) fn overrides(command: &Command, given: &Arg, from_file: &Arg) -> bool {
    if given == from_file {
        return !config::is_repeatable(given) || given.get_id() == "ycsb";
    }
    let excludes = |one, other| command.get_arg_conflicts_with(one).contains(&other);
    match [given, from_file].map(|option| option.get_long().unwrap_or_default()) {
        // The clients then limit the operations in flight.
        ["clients", "rate"] => false,
        ["target", "endpoints"]
        | ["endpoints", "target"]
        | ["clients", "max-in-flight"]
        | ["preset" | "ycsb", "preset" | "ycsb" | "mix"]
        | ["stages", "duration"] => true,
        _ => excludes(given, from_file) || excludes(from_file, given),
    }
}
