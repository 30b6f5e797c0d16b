//! Where the path of an output leads, and whether it can be written.

use std::fs::{self, File};
use std::io::{self, ErrorKind, IsTerminal, Write};
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::unfinished::{SHARED, Unfinished, directory_of, is_refused_by_directory};
use crate::streams::{self, Blocking};

/// The longest chain of symbolic links, as in Linux.
const LINKS_MAX: usize = 40;

/// Where an output goes.
#[derive(Debug, Clone)]
pub struct Destination {
    /// The path, with all symbolic links resolved.
    pub(super) path: PathBuf,
    kind: Kind,
    /// The open stream. Set by [`Destination::open`], unless the destination is a regular file.
    stream: Option<Arc<File>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// A regular file, which need not exist.
    File,
    Stdout,
    Stderr,
    /// A pipe, a device, or another open descriptor.
    Stream,
}

impl Destination {
    /// Finds out what a path names. Nothing is opened or created.
    pub fn of(path: &Path) -> io::Result<Destination> {
        let mut path = path.to_owned();
        let mut kind = (path == Path::new("-")).then_some(Kind::Stdout);
        for _ in 0..=LINKS_MAX {
            if let Some(kind) = kind {
                return Ok(Destination { path, kind, stream: None });
            }
            kind = kind_of(&path)?;
            if kind.is_none() {
                path = path.with_file_name("").join(fs::read_link(&path)?);
            }
        }
        Err(io::Error::new(ErrorKind::InvalidInput, "its symbolic links form a loop"))
    }

    /// Checks that a file can be written, and leaves nothing behind. Anything else is opened, so this waits for the reader of a pipe.
    pub fn open(path: &Path) -> io::Result<Destination> {
        let mut destination = Destination::of(path)?;
        if destination.kind == Kind::Stdout && !streams::reserve_for_file() {
            return Err(io::Error::new(
                ErrorKind::ResourceBusy,
                "another output goes to standard output already",
            ));
        }
        destination.stream = destination.stream()?;
        if destination.is_file() {
            check_file(&destination.path)?;
        }
        Ok(destination)
    }

    /// Whether the destination is a regular file, which can be written more than once.
    pub fn is_file(&self) -> bool {
        self.kind == Kind::File
    }

    /// Whether the destination is standard output.
    pub fn is_stdout(&self) -> bool {
        self.kind == Kind::Stdout
    }

    /// Whether the destination was opened, and is a terminal.
    pub fn is_terminal(&self) -> bool {
        self.stream.as_deref().is_some_and(File::is_terminal)
    }

    /// The size of the existing regular file, if any.
    pub fn existing_bytes(&self) -> Option<u64> {
        let existing = fs::metadata(&self.path).ok();
        existing.filter(|_| self.is_file()).map(|file| file.len())
    }

    pub fn append(&self, content: &[u8]) -> io::Result<()> {
        match self.stream()? {
            Some(stream) => streams::ignore_closed_pipe(Blocking(&*stream).write_all(content)),
            None => File::options().create(true).append(true).open(&self.path)?.write_all(content),
        }
    }

    /// The stream to write to, opened if necessary; `None` for a regular file.
    pub(super) fn stream(&self) -> io::Result<Option<Arc<File>>> {
        let stream = match self.kind {
            _ if self.stream.is_some() => return Ok(self.stream.clone()),
            Kind::File => return Ok(None),
            // Reopening a standard stream would fail for a socket, and would not share the position in a file.
            Kind::Stdout => {
                streams::reserve_for_file();
                io::stdout().as_fd().try_clone_to_owned()?.into()
            }
            Kind::Stderr => io::stderr().as_fd().try_clone_to_owned()?.into(),
            Kind::Stream => File::options().append(true).open(&self.path)?,
        };
        Ok(Some(Arc::new(stream)))
    }
}

/// The kind of destination at `path`; `None` for a link that must be followed.
fn kind_of(path: &Path) -> io::Result<Option<Kind>> {
    let is_directory =
        || io::Error::new(ErrorKind::IsADirectory, "it is a directory; name the file to write");
    let Some(name) = path.file_name() else {
        return Err(is_directory());
    };
    if path.as_os_str().as_encoded_bytes().ends_with(b"/") {
        return Err(is_directory());
    }
    Ok(Some(match fs::symlink_metadata(path) {
        Ok(found) if found.is_dir() => return Err(is_directory()),
        Ok(found) if found.is_file() => Kind::File,
        Ok(found) if !found.is_symlink() => Kind::Stream,
        Ok(_) if !is_descriptor(path) => return Ok(None),
        Ok(_) if name == "1" => Kind::Stdout,
        Ok(_) if name == "2" => Kind::Stderr,
        Ok(_) => Kind::Stream,
        Err(error) if error.kind() == ErrorKind::NotFound => Kind::File,
        Err(error) => return Err(error),
    }))
}

/// Whether a link stands for an open file of this process.
fn is_descriptor(link: &Path) -> bool {
    let descriptors = fs::canonicalize("/proc/self/fd");
    descriptors.is_ok_and(|own| fs::canonicalize(directory_of(link)).is_ok_and(|directory| directory == own))
}

fn check_file(path: &Path) -> io::Result<()> {
    let directory = directory_of(path);
    if !directory.is_dir() {
        let message = format!("there is no directory {}; create it first", directory.display());
        return Err(io::Error::new(ErrorKind::NotFound, message));
    }
    let exists = path.exists();
    if exists {
        File::options().append(true).open(path)?;
    }
    match Unfinished::beside(path, SHARED) {
        Err(error) if exists && is_refused_by_directory(&error) => Ok(()),
        created => created.map(drop),
    }
}

/// Checks that a directory exists or can be created, and that files can be written in it. Leaves nothing behind.
pub fn check_directory(path: &Path) -> io::Result<()> {
    let mut existing = Path::new(".");
    for part in path.ancestors().filter(|part| !part.as_os_str().is_empty()) {
        match fs::symlink_metadata(part) {
            Ok(_) => {
                existing = part;
                break;
            }
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {}
            Err(error) => return Err(error),
        }
    }
    if !existing.is_dir() {
        let message = format!("{} is not a directory", existing.display());
        return Err(io::Error::new(ErrorKind::NotADirectory, message));
    }
    Unfinished::beside(&existing.join("check"), SHARED).map(drop)
}
