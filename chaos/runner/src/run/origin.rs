//! Whether a run folder can be trusted without asking the user.
//!
//! A run folder may come from anybody, and its scenario and options may name programs to run. Such a folder gets a seal: a hash of what it
//! names, and of the inode and the change time of its scenario file. No sender can know or set those, and copying or editing the file
//! changes them. So the seal is only valid where the run was made.

use std::fs;
use std::os::unix::fs::MetadataExt;

use notation::template;
use record::format::command as shell_command;
use record::{RecordError, RunFolder};
use scenario::Scenario;
use sha2::{Digest, Sha256};
use storefile::StoreFile;
use storefile::model::Text;

use super::SCENARIO_FILE;

const SEAL_FILE: &str = "seal";
/// Settings with such a word in their name take a program, which may be a single word too.
const PROGRAM_WORDS: [&str; 10] =
    ["command", "cmd", "script", "exec", "module", "librar", "plugin", "provider", "method", "include"];

/// The inputs of a run that can start a program, name a file or reach another machine, one phrase for each.
pub fn hazards(scenario: &Scenario, node_arguments: &[String], toxiproxy: Option<&str>) -> Vec<String> {
    let command = scenario.cluster.target.own_command();
    let command = command.map(|words| format!("run the program `{}`", shell_command(words)));
    let settings = scenario.cluster.settings().into_iter();
    let settings = settings.filter(|(name, value)| !is_plain(name, value));
    let settings = settings.map(|(name, value)| format!("give the store the setting `{name}: {value}`"));
    let arguments = node_arguments.iter().filter(|argument| {
        let flag = argument.split_once('=');
        !flag.is_some_and(|(name, value)| is_plain(name, value))
    });
    let arguments = arguments.map(|argument| format!("give the nodes the argument `{argument}`"));
    let server = toxiproxy.map(|url| format!("create proxies on the server at {url}"));
    command
        .into_iter()
        .chain(scenario.cluster.target.user_file().into_iter().flat_map(hazards_of_file))
        .chain(scenario.commands().map(|words| format!("run the command `{words}`")))
        .chain(scenario.relaunches().map(|(relaunch, _)| format!("restart nodes with {relaunch}")))
        .chain(settings)
        .chain(arguments)
        .chain(server)
        .collect()
}

/// The commands of a store file, and what else decides which programs they start.
fn hazards_of_file(file: &'static StoreFile) -> Vec<String> {
    let commands = file
        .version
        .iter()
        .chain(file.node_commands())
        .chain(file.ready_commands())
        .chain(file.operator_commands());
    let commands = commands.map(|command| command.as_slice());
    let setup = file.setup.as_ref().and_then(|setup| setup.command());
    let others = [&file.leader, &file.client.command].into_iter().flatten();
    let commands = commands.chain(setup).chain(others.map(|command| command.as_slice()));
    let here = |name: &str| (name == "here").then(|| file.here().display().to_string());
    let fill = |text: &Text| template::fill(text, &here);
    let programs = commands.map(|command| {
        let words: Vec<String> = command.iter().map(fill).collect();
        format!("run the program `{}`", shell_command(&words))
    });
    let variables = file.all_variables();
    let variables =
        variables.map(|(name, value)| format!("give the nodes the variable `{name}={}`", fill(value)));
    let files = file.all_files().map(|(name, _)| name);
    let files =
        files.map(|name| format!("write the file `{name}` for each node, with the text in the store file"));
    programs.chain(variables).chain(files).collect()
}

/// Whether a setting is only a switch, numbers, or the choice of a word.
fn is_plain(name: &str, value: &str) -> bool {
    let consists_of = |text: &str, is_usual: fn(&char) -> bool, others: &str| {
        text.chars().all(|letter| is_usual(&letter) || others.contains(letter))
    };
    let is_word = consists_of(value, char::is_ascii_alphanumeric, "_-");
    let is_numbers = consists_of(value, char::is_ascii_digit, ". ") && value.matches('.').count() <= 1;
    let name = name.to_ascii_lowercase();
    let takes_program = PROGRAM_WORDS.iter().any(|word| name.contains(word));
    consists_of(&name, char::is_ascii_alphanumeric, "_-.") && !takes_program && (is_word || is_numbers)
}

/// Seals a new directory with its scenario file, if it has hazards.
pub(super) fn seal(folder: &RunFolder, hazards: &[String]) -> Result<(), RecordError> {
    match hash(folder, hazards).filter(|_| !hazards.is_empty()) {
        Some(hash) => folder.write_file(SEAL_FILE, hash.as_bytes()).map(drop),
        None => Ok(()),
    }
}

/// Whether this user has made the run in this very directory, with these hazards.
pub fn is_sealed(folder: &RunFolder, hazards: &[String]) -> bool {
    let path = folder.file(SEAL_FILE);
    // Other users of this machine can compute a seal, but cannot create a file that this user owns.
    fs::symlink_metadata(&path).is_ok_and(|seal| seal.is_file() && seal.uid() == hosts::process::own_uid())
        && hash(folder, hazards).is_some_and(|hash| fs::read_to_string(&path).is_ok_and(|seal| seal == hash))
}

fn hash(folder: &RunFolder, hazards: &[String]) -> Option<String> {
    // Does not follow a symbolic link, whose target may be a file that the sender knows.
    let file = fs::symlink_metadata(folder.file(SCENARIO_FILE)).ok()?;
    let sealed = (file.ino(), file.ctime(), file.ctime_nsec(), hazards);
    let hash = Sha256::digest(serde_json::to_vec(&sealed).ok()?);
    Some(hash.iter().map(|byte| format!("{byte:02x}")).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_switches_numbers_and_words_are_plain() {
        for (name, value) in
            [("appendonly", "yes"), ("save", "900 1"), ("save", ""), ("--mutant", "M45"), ("ratio", "0.5")]
        {
            assert!(is_plain(name, value), "{name}: {value}");
        }
        for (name, value) in [
            ("archive_command", "reboot"),
            ("loadmodule", "evil"),
            ("dir", "/home/ann"),
            ("dir", ".."),
            ("replicaof", "10.0.0.1 6379"),
            ("appendonly", "yes\nloadmodule evil"),
            ("appendonly yes\ndir", "x"),
        ] {
            assert!(!is_plain(name, value), "{name}: {value}");
        }
    }

    #[test]
    fn a_seal_fits_only_its_own_folder_and_hazards() {
        let root = tempfile::tempdir().unwrap();
        let [own, copy] = ["own", "copy"].map(|name| RunFolder::create(root.path().join(name)).unwrap());
        let hazards = ["run the program `my-store`".to_owned()];
        own.write_file(SCENARIO_FILE, b"name: mine").unwrap();
        assert!(!is_sealed(&own, &hazards));
        seal(&own, &hazards).unwrap();
        assert!(is_sealed(&own, &hazards));
        assert!(!is_sealed(&own, &["run the program `reboot`".to_owned()]));
        for file in [SCENARIO_FILE, SEAL_FILE] {
            fs::copy(own.file(file), copy.file(file)).unwrap();
        }
        assert!(!is_sealed(&copy, &hazards));
    }
}
