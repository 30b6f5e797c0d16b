//! Disks whose power can be cut: a file system of its own for the data of each node.
//!
//! The file system is in an image, a file in the directory of the node. What the node has written but not synced is still in the memory of
//! the kernel. A power cut aborts the file system, so that nothing of it reaches the image any more. The next mount finds what a machine
//! finds when its power is back.
//!
//! This needs root, loop devices, and the programs `mkfs.ext4`, `mount` and `umount`. The system keeps disks mounted after the end of
//! this process, so whoever starts a cluster with disks has to call [`remove_all`].

mod contents;
pub(crate) mod damage;

use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Mutex, PoisonError};
use std::thread::sleep;
use std::time::{Duration, Instant};

use loadgen::target::Plan;
use nix::unistd::syncfs;
use server::faults::Loss;
use tokio::task::spawn_blocking;

use crate::node::{copy_all, remove};
use contents::Contents;

/// Mounting an image needs permission to open this device.
const LOOP_CONTROL: &str = "/dev/loop-control";
/// Where a disk is mounted, in the directory of its node.
const ROOT: &str = "disk";
/// The size of an image. It is sparse, so it takes only as much space as its data.
const IMAGE_BYTES: u64 = 1 << 30;
/// An error must not end in a kernel panic, whatever the defaults of this machine are.
const MOUNT_OPTIONS: &str = "loop,errors=continue";
/// Time for the kernel to close the files of killed processes.
const UNMOUNT_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Held while disks change, also in the background of a run that was cancelled.
static WORK: Mutex<()> = Mutex::new(());

/// Why a disk could not be created, switched off or removed.
#[derive(Debug, thiserror::Error)]
pub enum DiskError {
    /// This machine, or this user, cannot mount images.
    #[error(
        "`power-loss` gives each node of this store a file system of its own, which needs root and loop devices: \
         cannot open /dev/loop-control: {0}; run this command as root, or leave the fault out"
    )]
    NotAllowed(io::Error),
    /// A program is missing.
    #[error("cannot start `{program}`, which `power-loss` needs: {source}; install {package}")]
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

/// The disk of one node.
#[derive(Debug, Clone)]
pub(crate) struct Disk {
    image: PathBuf,
    /// The mount point.
    root: PathBuf,
}

/// Disks without power, and what their nodes saw on them.
pub(crate) struct Outage(Vec<(Disk, Contents)>);

/// Creates a disk for each node, and moves the data directories there.
pub(super) fn create(plan: &mut Plan) -> Result<Vec<Disk>, DiskError> {
    check_rights()?;
    let mut disks = Vec::new();
    // On this thread: work in the background would go on after an interrupt, and leave disks behind.
    for node_spec in &mut plan.seats {
        let folder = plan.folder.join(&node_spec.name);
        let disk = Disk::of(&folder);
        disk.create()?;
        node_spec.data = folder.join(ROOT).join("data");
        disks.push(disk);
    }
    Ok(disks)
}

/// Whether this machine, and this user, can mount images.
pub(crate) fn check_rights() -> Result<(), DiskError> {
    let control = OpenOptions::new().read(true).write(true).open(LOOP_CONTROL);
    control.map(drop).map_err(DiskError::NotAllowed)
}

/// Writes everything to these disks that their nodes have written so far.
pub(super) async fn sync(disks: Vec<Disk>) -> Result<(), DiskError> {
    in_background(move || disks.iter().try_for_each(Disk::sync)).await
}

/// Cuts the power of these disks. Their nodes must be suspended, and be killed before the outage ends.
pub(crate) async fn cut_power(disks: Vec<Disk>) -> Result<Outage, DiskError> {
    in_background(move || {
        let seen = disks
            .into_iter()
            .map(|disk| -> Result<(Disk, Contents), DiskError> {
                let contents = disk.contents()?;
                Ok((disk, contents))
            });
        let outage = Outage(seen.collect::<Result<Vec<_>, _>>()?);
        outage.0.iter().try_for_each(|(disk, _)| disk.abort())?;
        Ok(outage)
    })
    .await
}

impl Outage {
    /// Mounts the disks again, and returns what each of them has lost.
    pub(crate) async fn end(self) -> Result<Vec<Loss>, DiskError> {
        in_background(move || {
            let losses = self.0.iter().map(|(disk, seen)| -> Result<Loss, DiskError> {
                disk.unmount()?;
                disk.mount()?;
                Ok(seen.loss(&disk.contents()?))
            });
            losses.collect()
        })
        .await
    }
}

/// Removes the disks of all nodes in this directory, and leaves their data in the directories of the nodes. No node may be running. Returns
/// the names of the nodes that had a disk.
pub(crate) async fn remove_all(nodes: &Path) -> Result<Vec<String>, DiskError> {
    let nodes = nodes.to_owned();
    in_background(move || {
        let mut removed = Vec::new();
        for node in fs::read_dir(&nodes).into_iter().flatten().flatten() {
            let disk = Disk::of(&node.path());
            if disk.image.exists() {
                disk.remove()?;
                removed.push(node.file_name().to_string_lossy().into_owned());
            }
        }
        removed.sort();
        Ok(removed)
    })
    .await
}

/// Runs `work` on a blocking thread, after any disk work that is in progress.
async fn in_background<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, DiskError> + Send + 'static,
) -> Result<T, DiskError> {
    let work = spawn_blocking(move || {
        let _guard = WORK.lock().unwrap_or_else(PoisonError::into_inner);
        work()
    });
    work.await
        .unwrap_or_else(|panic| std::panic::resume_unwind(panic.into_panic()))
}

impl Disk {
    /// The disk of the node with this directory.
    fn of(node: &Path) -> Disk {
        // Programs would take a relative path that begins with a dash for a flag.
        let node = &Path::new(".").join(node);
        Disk {
            image: node.join("disk.img"),
            root: node.join(ROOT),
        }
    }

    /// The mount point.
    pub(crate) fn root(&self) -> &Path {
        &self.root
    }

    fn create(&self) -> Result<(), DiskError> {
        fs::create_dir_all(&self.root).map_err(|source| error_at(&self.root, source))?;
        let image = File::create(&self.image).and_then(|image| image.set_len(IMAGE_BYTES));
        image.map_err(|source| error_at(&self.image, source))?;
        let mut format = Command::new("mkfs.ext4");
        run(format.args(["-q", "-F", "-m", "0"]).arg(&self.image))?;
        self.mount()?;
        // Only file system checks need `lost+found`, and some stores refuse a directory that is not empty.
        let recovered = self.root.join("lost+found");
        fs::remove_dir(&recovered).map_err(|source| error_at(&recovered, source))
    }

    fn mount(&self) -> Result<(), DiskError> {
        let mut mount = Command::new("mount");
        run(mount.args(["-o", MOUNT_OPTIONS]).args([&self.image, &self.root]))
    }

    fn sync(&self) -> Result<(), DiskError> {
        let synced = File::open(&self.root).and_then(|root| Ok(syncfs(root)?));
        synced.map_err(|source| error_at(&self.root, source))
    }

    /// Stops all writes to the image. The file system is read-only from then on.
    fn abort(&self) -> Result<(), DiskError> {
        run(Command::new("mount")
            .args(["-o", "remount,abort"])
            .arg(&self.root))
    }

    /// Unmounts the disk, if it is mounted.
    fn unmount(&self) -> Result<(), DiskError> {
        let deadline = Instant::now() + UNMOUNT_TIMEOUT;
        while self.is_mounted() {
            match run(Command::new("umount").arg(&self.root)) {
                Err(error) if Instant::now() > deadline => return Err(error),
                Err(_) => sleep(POLL_INTERVAL),
                Ok(()) => {}
            }
        }
        // Every mount namespace that was created meanwhile has a copy of the mount, which keeps the file system and its unsynced data
        // in memory. The kernel detaches those when their mount point is removed.
        if fs::remove_dir(&self.root).is_ok() {
            fs::create_dir(&self.root).map_err(|source| error_at(&self.root, source))?;
        }
        Ok(())
    }

    fn is_mounted(&self) -> bool {
        let device = |path: &Path| fs::metadata(path).map(|about| about.dev()).ok();
        device(&self.root).is_some_and(|root| Some(root) != device(&self.image))
    }

    fn contents(&self) -> Result<Contents, DiskError> {
        Contents::read(&self.root).map_err(|source| error_at(&self.root, source))
    }

    fn remove(&self) -> Result<(), DiskError> {
        self.unmount()?;
        // Remount, because a power cut may have aborted the file system.
        let saved = self.mount().and_then(|()| self.save_data());
        if let Err(error) = saved {
            tracing::warn!("the data on {} is not complete: {error}", self.image.display());
        }
        self.unmount()?;
        let removed = fs::remove_dir(&self.root).and_then(|()| fs::remove_file(&self.image));
        removed.map_err(|source| error_at(&self.image, source))
    }

    /// Copies everything on the disk to the directory of the node.
    fn save_data(&self) -> Result<(), DiskError> {
        let entries = fs::read_dir(&self.root).map_err(|source| error_at(&self.root, source))?;
        for entry in entries.flatten() {
            let copy = self.image.with_file_name(entry.file_name());
            let copied = remove(&copy).and_then(|()| copy_all(&entry.path(), &copy));
            copied.map_err(|source| error_at(&copy, source))?;
        }
        Ok(())
    }
}

/// Runs a program, which Ctrl-C in the terminal does not reach.
fn run(command: &mut Command) -> Result<(), DiskError> {
    let output = command.stdin(Stdio::null()).process_group(0).output();
    let program = command.get_program().to_string_lossy().into_owned();
    let output = output.map_err(|source| DiskError::NoProgram {
        package: if program.starts_with("mkfs") {
            "e2fsprogs"
        } else {
            "mount"
        },
        program: program.clone(),
        source,
    })?;
    if output.status.success() {
        return Ok(());
    }
    let arguments = command
        .get_args()
        .map(|argument| argument.to_string_lossy().into_owned());
    let words: Vec<String> = [program].into_iter().chain(arguments).collect();
    Err(DiskError::Failed {
        command: words.join(" "),
        message: String::from_utf8_lossy(&output.stderr).trim().to_owned(),
    })
}

fn error_at(path: &Path, source: io::Error) -> DiskError {
    DiskError::File {
        path: path.to_owned(),
        source,
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::io::Write as _;

    use super::*;

    #[tokio::test]
    #[ignore = "needs root and loop devices"]
    async fn a_power_cut_takes_what_was_not_synced_and_nothing_else() {
        let nodes = tempfile::tempdir().unwrap();
        let disk = Disk::of(&nodes.path().join("n1"));
        disk.create().unwrap();
        let log = disk.root.join("log");
        let mut file = File::create(&log).unwrap();
        file.write_all(b"synced").unwrap();
        sync(vec![disk.clone()]).await.unwrap();
        file.write_all(b" and not").unwrap();
        fs::write(disk.root.join("new"), "lost").unwrap();

        let outage = cut_power(vec![disk.clone()]).await.unwrap();
        assert!(file.write_all(b"!").and_then(|()| file.sync_all()).is_err());
        drop(file);
        let losses = outage.end().await.unwrap();
        let expected = Loss {
            bytes: 12,
            files: 2,
            names: 1,
            ..Loss::default()
        };
        assert_eq!(losses, [expected]);
        assert_eq!(fs::read_to_string(&log).unwrap(), "synced");

        assert_eq!(remove_all(nodes.path()).await.unwrap(), ["n1"]);
        assert!(!disk.is_mounted() && !disk.image.exists());
        assert_eq!(fs::read_to_string(nodes.path().join("n1/log")).unwrap(), "synced");
        assert!(remove_all(nodes.path()).await.unwrap().is_empty());
    }
}
