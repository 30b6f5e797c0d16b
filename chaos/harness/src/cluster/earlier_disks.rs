//! For `chaos heal`: the file systems that a killed run of an earlier release has left mounted, one for each node.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fs, io};

/// Why a disk could not be removed.
#[derive(Debug, thiserror::Error)]
pub enum DiskError {
    /// This machine, or this user, cannot unmount images.
    #[error("only root can remove the disks of this run: {0}")]
    NotAllowed(io::Error),
    /// A program is missing.
    #[error("cannot start `{program}`: {source}; install {package}")]
    NoProgram {
        /// The program's name.
        program: String,
        /// The Debian package that contains it.
        package: &'static str,
        /// The error of the operating system.
        source: io::Error,
    },
    /// A program has failed.
    #[error("`{command}` failed: {message}")]
    Failed {
        /// The program and its arguments.
        command: String,
        /// What the program printed.
        message: String,
    },
    /// A file on a disk, or the image itself, cannot be used.
    #[error("cannot access {}: {source}", path.display())]
    File {
        /// The file's path.
        path: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
}

/// Unmounts the disks of all nodes in this directory. Their data stays in `disk.img`. Returns the names of the nodes that had one.
pub(crate) fn unmount_all(nodes: &Path) -> Result<Vec<String>, DiskError> {
    let mut unmounted = Vec::new();
    for node in fs::read_dir(nodes).into_iter().flatten().flatten() {
        let [root, image] = ["disk", "disk.img"].map(|name| node.path().join(name));
        let device = |path: &Path| fs::symlink_metadata(path).map(|about| about.dev()).ok();
        if device(&root).zip(device(&image)).is_some_and(|(root, image)| root != image) {
            unmount(root)?;
            unmounted.push(node.file_name().to_string_lossy().into_owned());
        }
    }
    unmounted.sort();
    Ok(unmounted)
}

fn unmount(path: PathBuf) -> Result<(), DiskError> {
    if hosts::process::own_uid() != 0 {
        return Err(DiskError::NotAllowed(io::ErrorKind::PermissionDenied.into()));
    }
    // Lazily, because the kernel may still be closing the files of killed nodes.
    let output = Command::new("umount").args(["--lazy", "--"]).arg(&path).output();
    let output = output.map_err(|source| DiskError::NoProgram {
        program: "umount".to_owned(),
        package: "mount",
        source,
    })?;
    if !output.status.success() {
        return Err(DiskError::Failed {
            command: format!("umount {}", path.display()),
            message: String::from_utf8_lossy(&output.stderr).trim().to_owned(),
        });
    }
    fs::remove_dir(&path).map_err(|source| DiskError::File { path, source })
}
