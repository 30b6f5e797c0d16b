//! The paths that are passed to nodes.
//!
//! Stores paste paths into configuration files, scripts, URLs and patterns, each with a quoting of its own, or none. So they get only plain
//! paths: short, and of characters that never need quoting. Any other directory gets an alias, a symbolic link in a temporary directory.
//! The data stays where it is, on the disk that the user has chosen.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};

use hosts::process::own_uid;
use storefile::StoreFile;

use super::folder::{create_folder, remove_abandoned};
use super::{LocalError, Plan, TemporaryFolder};
use crate::store::full_path;

/// The link to the directory of all nodes.
const NODES: &str = "nodes";
/// The link to the directory of the store file.
const HERE: &str = "here";
/// Of the 107 bytes for the path of a Unix socket, this leaves enough for `/n1/data/` and a name.
const PATH_BYTES_MAX: usize = 68;
/// Where aliases may be, after `TMPDIR`.
const PARENTS: [&str; 3] = ["/tmp", "/var/tmp", "/dev/shm"];

/// The directory of all nodes, with an alias if it needs one. Dropping it removes the alias, and nothing else.
#[derive(Debug)]
pub struct PlainFolder {
    real: PathBuf,
    aliases: Option<TemporaryFolder>,
}

impl PlainFolder {
    /// Creates the directory for the nodes of a store file, or for those of this program.
    pub fn create(folder: &Path, file: Option<&StoreFile>) -> Result<PlainFolder, LocalError> {
        create_folder(folder)?;
        let nodes = full_path(folder);
        // Some programs resolve `..` by the text of a path, and would end beside the alias.
        let has_own_files = |file: &&StoreFile| !file.is_built_in() && !file.text.contains("../");
        let here = file.filter(has_own_files).map(StoreFile::here);
        let is_needed = !(has_plain_characters(folder) && has_plain_characters(&nodes));
        let is_useful = file.is_some_and(|file| {
            let mut parents = [Some(nodes.as_path()), here].into_iter().flatten().filter_map(Path::parent);
            nodes.as_os_str().len() > PATH_BYTES_MAX
                || here.is_some_and(|here| !has_plain_characters(here))
                || (other_user(file).is_some() && !parents.all(is_open_to_all))
        });
        let aliases = match (is_needed || is_useful).then(|| link(&nodes, here)) {
            Some(Err(error)) if is_needed => {
                let source = io::Error::other(format!(
                    "a store may misread this path, and no alias for it can be created in /tmp: {error}; \
                     choose a directory, or a TMPDIR, whose path has only ASCII letters, digits, `-`, `_` and `.`"
                ));
                let path = folder.to_owned();
                return Err(LocalError::Folder { path, source });
            }
            linked => linked.and_then(Result::ok),
        };
        let real = folder.to_owned();
        Ok(PlainFolder { real, aliases })
    }

    /// The directory as it was given.
    pub fn real(&self) -> &Path {
        &self.real
    }

    /// A plan for this directory, with the paths that are passed to its nodes. Logs keep their real paths, because messages name them.
    pub fn apply(&self, mut plan: Plan) -> Plan {
        if let Some(aliases) = &self.aliases {
            plan.folder = aliases.path().join(NODES);
            for node_spec in &mut plan.seats {
                if let Ok(below) = node_spec.data.strip_prefix(&self.real) {
                    node_spec.data = plan.folder.join(below);
                }
            }
        }
        plan
    }

    /// Removes the aliases of processes that were killed.
    pub fn remove_abandoned() {
        parents().for_each(|parent| remove_abandoned(&parent));
    }
}

/// The directory with the aliases, if the directory of a plan is one of them.
pub(crate) fn aliases_of(nodes: &Path) -> Option<&Path> {
    let is_alias = nodes.ends_with(NODES) && nodes.is_symlink();
    nodes.parent().filter(|parent| is_alias && TemporaryFolder::is_at(parent))
}

/// `{here}` for the nodes in the directory of a plan.
pub(crate) fn plain_here(file: &StoreFile, nodes: Option<&Path>) -> PathBuf {
    let alias = nodes.and_then(aliases_of).map(|aliases| aliases.join(HERE));
    alias.filter(|alias| alias.is_symlink()).unwrap_or_else(|| file.here().to_owned())
}

/// `node.user`, if this process can become that user.
pub(crate) fn other_user(file: &StoreFile) -> Option<&str> {
    file.node.user.as_deref().filter(|_| own_uid() == 0)
}

/// Whether a path needs no quotes anywhere, and is not taken for a flag.
pub(crate) fn has_plain_characters(path: &Path) -> bool {
    let bytes = path.as_os_str().as_encoded_bytes();
    let is_plain = |byte: &u8| byte.is_ascii_alphanumeric() || b"/-_.".contains(byte);
    !bytes.starts_with(b"-") && bytes.iter().all(is_plain)
}

/// Whether every user may enter a directory.
fn is_open_to_all(directory: &Path) -> bool {
    let is_open = |one: &Path| fs::metadata(one).is_ok_and(|about| about.permissions().mode() & 0o001 != 0);
    fs::canonicalize(directory).is_ok_and(|real| real.ancestors().chain(directory.ancestors()).all(is_open))
}

/// The directories that can hold aliases.
fn parents() -> impl Iterator<Item = PathBuf> {
    let all = std::iter::once(std::env::temp_dir()).chain(PARENTS.map(PathBuf::from));
    all.filter(|parent| {
        let is_short = parent.as_os_str().len() <= PATH_BYTES_MAX / 2;
        parent.is_absolute() && is_short && has_plain_characters(parent) && is_open_to_all(parent)
    })
}

fn link(nodes: &Path, here: Option<&Path>) -> io::Result<TemporaryFolder> {
    let link_in = |parent: PathBuf| -> io::Result<TemporaryFolder> {
        let aliases = TemporaryFolder::create(&parent)?;
        fs::set_permissions(aliases.path(), Permissions::from_mode(0o755))?;
        symlink(nodes, aliases.path().join(NODES))?;
        here.map_or(Ok(()), |here| symlink(here, aliases.path().join(HERE)))?;
        Ok(aliases)
    };
    let mut linked = Err(io::ErrorKind::NotFound.into());
    for parent in parents() {
        linked = linked.or_else(|_| link_in(parent));
    }
    linked
}

#[cfg(test)]
mod tests {
    use std::ffi::OsStr;
    use std::os::unix::ffi::OsStrExt;

    use super::*;
    use crate::builtin;
    use crate::declared::placeholders;
    use crate::store::Settings;

    #[test]
    fn every_store_is_told_plain_paths_that_lead_to_the_real_directory() {
        let long = "long".repeat(30);
        let names = ["a b", "é", "'", "\"", "$a", "#", "[1]", "%d", "a:b", "a,b", "\\", "a\nb", "*", &long];
        let names = names.map(OsStr::new).into_iter();
        for name in names.chain([OsStr::from_bytes(b"\xff")]) {
            let root = tempfile::tempdir().unwrap();
            let real = root.path().join(name);
            let own = StoreFile::parse(&real.join("own.yaml"), builtin::text("etcd").unwrap()).unwrap();
            for file in builtin::names().into_iter().filter_map(builtin::file).chain([own]) {
                let folder = PlainFolder::create(&real, Some(file)).unwrap();
                let plan = folder.apply(Plan::new(&real, 1, &vec![1; file.ports.len()]));
                let values = placeholders(file, &Settings::new(), &plan);
                let [data, here] = ["{data}", "{here}"].map(|text| PathBuf::from(values.fill(0, text)));
                assert!(has_plain_characters(&data) && has_plain_characters(&here), "{data:?} {here:?}");
                assert!(data.as_os_str().len() < PATH_BYTES_MAX, "{data:?}");
                fs::create_dir_all(&data).unwrap();
                assert_eq!(here.canonicalize().unwrap(), file.here().canonicalize().unwrap());
                assert_eq!(plan.seats[0].log, real.join("n1/log"));
                drop(folder);
                assert!(!plan.folder.parent().unwrap().exists());
                fs::remove_dir(real.join("n1/data")).unwrap();
            }
        }
    }

    #[test]
    fn a_plain_directory_gets_no_alias() {
        let root = tempfile::tempdir_in("/tmp").unwrap();
        let folder = PlainFolder::create(root.path(), builtin::file("etcd")).unwrap();
        assert_eq!(folder.apply(Plan::new(root.path(), 1, &[1])).folder, root.path());
        assert!(!has_plain_characters(Path::new("-a/nodes")));
    }
}
