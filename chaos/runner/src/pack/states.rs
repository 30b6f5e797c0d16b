//! The failed crash states that a verdict says to replay. Masking would damage the files of a node, so a state is packed whole or not at all.

use std::fs;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use judge::crash_states::KEPT;
use record::RunFolder;

use super::mask::Mask;
use super::{copy_file, size_of_file};
use crate::folder::states::{CRASH_STATE_FILE, MODES_FILE, Mode, Modes, restore_modes};
use crate::folder::{FolderError, SavedRun, Terms};

/// The limits for all states together. They leave room for the record within those of an archive.
const BYTES_MAX: u64 = 300 << 20;
const ENTRIES_MAX: usize = 800;
/// The header of an archive has room for a path, and for a name, of this length.
const PATH_BYTES_MAX: usize = 150;
const NAME_BYTES_MAX: usize = 100;

/// A state that can be packed.
pub(super) struct State {
    /// Its directory in the run folder.
    name: String,
    modes: Modes,
    bytes: u64,
}

/// The directory of each state as the verdict has it, and in the run folder. The worst is first.
pub(super) fn named(folder: &RunFolder) -> Result<Vec<(String, String)>, FolderError> {
    if !folder.file(KEPT).exists() {
        return Ok(Vec::new());
    }
    let states = SavedRun::read(folder, Terms::default())?.record.crash_states.unwrap_or_default();
    let failed = states.worst().into_iter().chain(states.further_failures());
    Ok(failed.filter_map(|state| state.directory.clone().zip(state.kept())).collect())
}

/// The states that fit and have nothing to mask. `on_note` gets a line about each other one.
pub(super) fn admitted(folder: &RunFolder, mask: &Mask, on_note: &dyn Fn(&str)) -> Vec<State> {
    let mut states = Vec::new();
    for (_, name) in &mask.states {
        match State::read(folder, name, mask, &states) {
            Ok(state) => states.push(state),
            Err(why) => on_note(&record::format::printable(&format!("note: {name} is left out: {why}"))),
        }
    }
    states
}

impl State {
    fn read(folder: &RunFolder, name: &str, mask: &Mask, others: &[State]) -> io::Result<State> {
        let refuse = |why: String| Err(io::Error::other(why));
        if size_of_file(folder, &format!("{name}/{CRASH_STATE_FILE}")).is_none() {
            return refuse(format!("it has no {CRASH_STATE_FILE}"));
        }
        if mask.lacks_secrets {
            return refuse("it may have a password or token of the run, which was not recorded".to_owned());
        }
        let bytes_left = BYTES_MAX - others.iter().map(|other| other.bytes).sum::<u64>();
        let entries_left = ENTRIES_MAX - others.iter().map(|other| other.modes.len()).sum::<usize>();
        let mut state = State { name: name.to_owned(), modes: Modes::new(), bytes: 0 };
        let mut open = vec!["control".to_owned(), "data".to_owned()];
        // A state that was packed before lacks its empty directories.
        restore_modes(&folder.file(name))?;
        while let Some(entry) = open.pop() {
            let path = folder.file(name).join(&entry);
            let about = fs::symlink_metadata(&path)?;
            if about.is_dir() {
                for below in fs::read_dir(&path)? {
                    open.push(format!("{entry}/{}", below?.file_name().display()));
                }
            } else if about.is_file() {
                state.bytes += about.len();
            } else {
                return refuse(format!("{entry} is a link or a special file"));
            }
            if state.bytes > bytes_left || state.modes.len() >= entries_left {
                let most = BYTES_MAX >> 20;
                return refuse(format!("the states would have more than {most} MiB or {ENTRIES_MAX} files"));
            }
            if name.len() + entry.len() >= PATH_BYTES_MAX
                || entry.split('/').any(|part| part.len() > NAME_BYTES_MAX)
            {
                return refuse(format!("the name {entry} is too long"));
            }
            // The reader of an archive limits each such file.
            if path.extension().is_some_and(|ending| ending == "json") {
                edges::input::check_size(Path::new(&entry), about.len())?;
            }
            if mask.finds(entry.as_bytes()) || (about.is_file() && mask.finds(&fs::read(&path)?)) {
                return refuse(format!("{entry} has a secret, a path, or the name of a user or a host"));
            }
            let permissions = about.permissions().mode() & 0o777;
            state.modes.insert(entry, Mode { is_directory: about.is_dir(), permissions });
        }
        Ok(state)
    }

    /// Returns the names of the files.
    pub(super) fn copy(&self, from: &RunFolder, to: &RunFolder, mask: &Mask) -> io::Result<Vec<String>> {
        let [about, modes] = [CRASH_STATE_FILE, MODES_FILE].map(|file| format!("{}/{file}", self.name));
        copy_file(from, to, &about, mask, |_, _| {})?;
        fs::write(to.file(&modes), serde_json::to_vec(&self.modes)?)?;
        let mut names = vec![about, modes];
        // A directory comes before what is in it.
        for (entry, mode) in &self.modes {
            let name = format!("{}/{entry}", self.name);
            if mode.is_directory {
                fs::create_dir(to.file(&name))?;
            } else {
                fs::copy(from.file(&name), to.file(&name))?;
                names.push(name);
            }
        }
        Ok(names)
    }
}
