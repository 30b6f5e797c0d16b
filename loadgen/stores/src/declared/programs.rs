//! The programs that a store file names: where they are, and which version is installed.

use std::ffi::OsString;
use std::io;
use std::path::Path;

use hosts::process::{find_program, why_not_runnable};
use notation::template;
use storefile::model::Text;
use storefile::{Placeholders, StoreFile};

use crate::builtin;
use crate::store::Settings;
use crate::target::{Installed, LocalError, Package, node_name, printed_version};

/// A program that is not installed, or cannot be run.
#[derive(Debug)]
pub(super) struct MissingProgram {
    /// The program's name or path.
    pub(super) name: String,
    /// Where the file names it, and what to do.
    pub(super) advice: String,
    /// Whether the program's file exists.
    exists: bool,
}

impl MissingProgram {
    /// Converts to a [`LocalError`], which needs static strings. Leaking them is harmless, because the error ends the command.
    pub(super) fn into_error(self, file: &'static StoreFile) -> LocalError {
        if self.exists {
            let source = io::Error::other(format!("`{}`: {}", self.name, self.advice));
            let node = node_name(0);
            return LocalError::Spawn { node, source };
        }
        LocalError::NotInstalled {
            name: self.name.leak(),
            package: if builtin::has(file) { package(file) } else { Package::Other(self.advice.leak()) },
        }
    }
}

/// The package that the file's `install` names.
pub(super) fn package(file: &'static StoreFile) -> Package {
    let advice = file.install.as_deref().map_or("install it", str::trim);
    let is_in_names = |c: char| c.is_ascii_alphanumeric() || " -+.".contains(c);
    match advice.strip_prefix("apt-get install ") {
        Some(names) if names.chars().all(is_in_names) => Package::Debian(names),
        _ => Package::Other(advice),
    }
}

/// The commands that run on the host of a node.
pub(super) fn node_commands(file: &StoreFile) -> Vec<&[Text]> {
    let commands = file.node_commands().chain(file.ready_commands());
    let setup = file.setup.as_ref().and_then(|setup| setup.command());
    let needed = file.node.needs.iter().map(std::slice::from_ref);
    needed.chain(commands.map(|command| command.as_slice())).chain(setup).collect()
}

/// The commands that run beside the clients.
pub(super) fn client_commands(file: &StoreFile) -> Vec<&[Text]> {
    let commands = [&file.client.command, &file.leader].into_iter().flatten();
    commands.map(|command| command.as_slice()).collect()
}

/// Looks for the programs of these commands. Programs that differ between nodes are left out: `files` or `prepare` may create them.
pub(super) fn find_all(
    installed: &Installed,
    values: &Placeholders,
    commands: &[&[Text]],
) -> Result<(), MissingProgram> {
    let file = values.file;
    let is_known = |text: &&Text| template::names(text).all(|name| values.value(0, name).is_some());
    for text in commands.iter().filter_map(|command| command.first()).filter(is_known) {
        let name = values.fill(0, text);
        let (program, search_path) = lookup(installed, values, 0, &name);
        let obstacle = why_not_runnable(&program, search_path.as_deref());
        let exists = obstacle.is_some();
        let mut advice = match obstacle {
            Some(obstacle) => obstacle,
            None if find(installed, values, 0, &name).is_some() => continue,
            None if file.install.is_some() => package(file).to_string(),
            None if name.contains('/') => {
                "build it, or correct the path; a relative one starts at the store file".to_owned()
            }
            None => "install it, or give its path, as in '{here}/bin/my-store'".to_owned(),
        };
        if !builtin::has(file) {
            advice += &format!(" (named in {})", file.cite(text.location()));
        }
        return Err(MissingProgram { name, advice, exists });
    }
    Ok(())
}

/// The absolute path of a program. A relative one starts at the file, and a mere name is looked for in the `PATH` of the node.
pub(super) fn find(installed: &Installed, values: &Placeholders, node: usize, name: &str) -> Option<String> {
    let (program, search_path) = lookup(installed, values, node, name);
    let found = find_program(&program, search_path.as_deref())?;
    Some(std::path::absolute(found).ok()?.display().to_string())
}

/// The path or the mere name of a program, and the `PATH` of the node.
fn lookup(
    installed: &Installed,
    values: &Placeholders,
    node: usize,
    name: &str,
) -> (OsString, Option<OsString>) {
    if name.contains('/') {
        // As a text, `{here}` has lost the bytes that are not UTF-8.
        let below = Path::new(name).strip_prefix(values.here.display().to_string());
        return (values.here.join(below.unwrap_or(Path::new(name))).into(), None);
    }
    let own = values
        .file
        .variables_of(node)
        .into_iter()
        .find(|(name, _)| *name == "PATH")
        .map(|(_, path)| values.fill(node, path).into());
    (name.into(), own.or_else(|| installed.search_path().map(OsString::from)))
}

/// What the command `version` prints. `None` if there is none, or if it fails. Blocks until it has ended.
pub fn version(installed: &Installed, file: &'static StoreFile, settings: &Settings) -> Option<String> {
    let values = Placeholders::without_nodes(file, settings);
    let mut words = values.words(0, file.version.as_ref()?);
    let program = words.first_mut()?;
    *program = find(installed, &values, 0, program)?;
    printed_version(installed, &words)
}

/// The first version number in what a program prints, with what names its build, as in `0.3.0-rc1-14-gabc1234`.
pub fn version_number(printed: &str) -> Option<&str> {
    let mut words = printed.split(|character: char| !character.is_ascii_digit() && character != '.');
    let number =
        words.find(|word| word.contains('.') && word.starts_with(|first: char| first.is_ascii_digit()))?;
    let rest = &printed[printed.find(number)?..];
    let whole =
        rest.split(|letter: char| !letter.is_ascii_alphanumeric() && !".-+_~".contains(letter)).next()?;
    Some(whole.trim_end_matches(|letter: char| !letter.is_ascii_alphanumeric()))
}

/// What a program prints as its version, for a title: the version number, or else the first line.
pub fn short_version(printed: &str) -> String {
    const CHARACTERS_MAX: usize = 60;
    let version = version_number(printed).or(printed.lines().next());
    version.unwrap_or_default().chars().take(CHARACTERS_MAX).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_keeps_what_names_its_build() {
        for (printed, version) in [
            ("tiny 0.3.0-rc1-14-gabc1234", "0.3.0-rc1-14-gabc1234"),
            ("s3store v1.2.0rc1+dirty.", "1.2.0rc1+dirty"),
            ("Redis server v=7.0.15 sha=00000000:0", "7.0.15"),
            ("Apache ZooKeeper, version 3.8.0-${mvngit.commit.id}, built on", "3.8.0"),
            ("nightly\nof today", "nightly"),
        ] {
            assert_eq!(short_version(printed), version);
        }
    }
}
