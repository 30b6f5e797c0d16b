//! One of the two builds of a gate, and whether its nodes would run it.

use std::ffi::{OsStr, OsString};
use std::path::Path;

use hosts::process::find_program;
use scenario::Store;
use scenario::store::{Capability, Settings};

use crate::measurement::Target;

pub(super) struct Build<'a> {
    pub(super) target: &'a Target,
    pub(super) settings: Settings,
    pub(super) search_path: Option<OsString>,
    pub(super) has_leader: bool,
}

impl<'a> Build<'a> {
    pub(super) fn new(target: &'a Target) -> Result<Build<'a>, String> {
        let store = target.store.resolved(Path::new("")).map_err(|error| format!("error: {error}"))?;
        let settings = Settings::from_iter(target.with.iter().cloned());
        if let Some(problem) = store.settings_error(&settings) {
            return Err(format!("error: --target {}: {problem}", target.store));
        }
        let directory = target.programs.as_deref();
        let refuse = |why: String| format!("error: {}: {why}", directory.unwrap_or(Path::new("")).display());
        let search_path = target.search_path().map_err(refuse)?;
        if let Some(why) = directory.and_then(|directory| why_unused(directory, &store, &settings)) {
            return Err(refuse(why.to_owned()));
        }
        Ok(Build { target, settings, search_path, has_leader: store.offers(Capability::Leader) })
    }

    /// The directory of its programs, or else its store.
    pub(super) fn name(&self) -> String {
        let directory = self.target.programs.as_ref().map(|directory| directory.display().to_string());
        directory.unwrap_or_else(|| self.target.store.to_string())
    }
}

/// Why no node would start a program from this directory. A gate would then compare some other build with itself, and pass.
fn why_unused(directory: &Path, store: &Store, settings: &Settings) -> Option<&'static str> {
    let Some(file) = store.file() else {
        return Some("the reference store is a part of `chaos`; name the file of your store with --target");
    };
    // Only what starts a node counts: not what `install` or `version` says, nor a default that a setting replaces.
    let (node, settings) = (&file.node, file.settings_with(settings).unwrap_or_default());
    let commands = node.commands.iter().chain(&node.command).chain(&node.first).chain(&node.join);
    let commands = commands.chain(file.kinds.iter().filter_map(|kind| kind.command.as_ref()));
    let files = node.files.values().chain(file.kinds.iter().flat_map(|kind| kind.files.values()));
    let choices = file.choices.values().flat_map(|choice| choice.then.iter().chain(&choice.otherwise));
    let texts = commands.flat_map(|command| &command.value).chain(files).chain(choices);
    // A built-in file also searches directories of its own, and a user's path is meant as it is.
    let in_word = if store.has_user_file() { "-_.+/" } else { "-_.+" };
    let is_named = texts
        .map(|text| &text.value)
        .chain(settings.values())
        .flat_map(|text| text.split(move |c: char| !c.is_alphanumeric() && !in_word.contains(c)))
        .any(|word| {
            !word.contains('/') && find_program(OsStr::new(word), Some(directory.as_os_str())).is_some()
        });
    (!is_named).then_some(
        "it has no executable that the store file names. The directory comes first in the PATH, so `node.command` has to name the \
         program without a path",
    )
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn a_directory_without_the_program_of_the_store_is_refused() {
        let folder = tempfile::tempdir().unwrap();
        let (directory, program) = (folder.path(), folder.path().join("tiny"));
        fs::write(&program, "").unwrap();
        fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).unwrap();
        let cases = [
            ("tiny", "other", true),
            ("'{here}/tiny'", "other", false),
            ("other", "other", false),
            ("'{with.program}'", "tiny", true),
            ("'{with.program}'", "/usr/bin/tiny", false),
        ];
        for (number, (command, setting, is_used)) in cases.into_iter().enumerate() {
            let file = directory.join(format!("{number}.yaml"));
            let text = format!(
                "name: tiny\ninstall: make tiny\nports: [api]\nsettings: {{ program: tiny }}\n\
                 node: {{ command: [{command}, '{{api.port}}', '{{with.program}}'] }}\nclient: {{ builtin: redis }}\n"
            );
            fs::write(&file, text).unwrap();
            let settings = Settings::from([("program".to_owned(), setting.to_owned())]);
            let why = why_unused(directory, &Store::read(&file).unwrap(), &settings);
            assert_eq!(why.is_none(), is_used, "{command}, {setting}");
        }
    }
}
