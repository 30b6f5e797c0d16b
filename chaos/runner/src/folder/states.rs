//! The files of a crash state that a run has kept.

use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Component, Path};

use serde::{Deserialize, Serialize};

/// The file beside the `data` of a kept state.
pub(crate) const CRASH_STATE_FILE: &str = "crash-state.json";
/// The [`Modes`] of a packed state, since an archive has neither permissions nor empty directories.
pub(crate) const MODES_FILE: &str = "modes.json";

/// By the path below the directory of a state.
pub(crate) type Modes = BTreeMap<String, Mode>;

#[derive(Serialize, Deserialize)]
pub(crate) struct Mode {
    pub(crate) is_directory: bool,
    pub(crate) permissions: u32,
}

/// Gives a state that was packed its directories and permissions back.
pub(crate) fn restore_modes(state: &Path) -> io::Result<()> {
    let modes: Modes = match edges::input::read_document(&state.join(MODES_FILE)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        text => serde_json::from_slice(&text?)?,
    };
    for (name, mode) in modes {
        let (name, path) = (Path::new(&name), state.join(&name));
        let mut parts = name.ancestors().filter(|part| part.file_name().is_some());
        if !name.components().all(|part| matches!(part, Component::Normal(_)))
            || parts.any(|part| state.join(part).is_symlink())
        {
            return Err(io::Error::other(format!("{MODES_FILE} names a link, or a file outside the state")));
        }
        if mode.is_directory {
            fs::create_dir_all(&path)?;
        }
        fs::set_permissions(&path, Permissions::from_mode(mode.permissions & 0o777))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_packed_state_gets_its_empty_directories_back_and_nothing_beside_it() {
        let root = tempfile::tempdir().unwrap();
        let state = root.path().join("1");
        fs::create_dir(&state).unwrap();
        restore_modes(&state).unwrap();
        let restore = |name: &str| {
            let modes = Modes::from([(name.to_owned(), Mode { is_directory: true, permissions: 0o700 })]);
            fs::write(state.join(MODES_FILE), serde_json::to_vec(&modes).unwrap()).unwrap();
            restore_modes(&state)
        };
        restore("data/wal").unwrap();
        assert_eq!(state.join("data/wal").metadata().unwrap().permissions().mode() & 0o777, 0o700);
        assert!(restore("../beside").is_err() && !root.path().join("beside").exists());
    }
}
