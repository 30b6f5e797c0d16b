//! A packed run: a `.tar.gz` with one directory, which has files of a run folder. It may come from anybody.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::path::{Component, Path, PathBuf};

use flate2::Compression;
use flate2::read::MultiGzDecoder;
use flate2::write::GzEncoder;
use record::{RecordError, RunFolder, io_error};
use tar::{Archive, Builder, EntryType, Header};

/// The size limit of an archive, without its compression.
const BYTES_MAX: u64 = 1 << 30;
const ENTRIES_MAX: usize = 1000;
/// An entry takes at most this much beside its content.
const OVERHEAD_BYTES: u64 = 1024;
const TOO_LARGE: &str = "it has more than 1 GiB or 1,000 files";
const DAMAGED: &str = "it is damaged or truncated";

/// Whether this is a regular file with the name or the beginning of a `.tar.gz`.
pub fn is_archive(path: &Path) -> bool {
    let has_header = || {
        let mut header = [0; 512];
        let read = File::open(path).and_then(|file| MultiGzDecoder::new(file).read_exact(&mut header));
        read.is_ok() && matches!(&header[257..265], b"ustar\x0000" | b"ustar  \0")
    };
    path.is_file() && (path.to_string_lossy().ends_with(".tar.gz") || has_header())
}

/// Opens a run folder or a packed run. The files of the latter are in a private temporary directory until the result is dropped.
pub fn open_run(path: &Path) -> Result<RunFolder, RecordError> {
    if !is_archive(path) {
        return RunFolder::open(path);
    }
    let temporary = private_directory()?;
    // With this name, an error about one of the files names the archive too.
    let directory = temporary.path().join(path.file_name().unwrap_or_default());
    unpack(path, &directory)?;
    match RunFolder::open(directory) {
        Err(RecordError::NotARun { .. } | RecordError::IsAHunt { .. }) => {
            Err(refusal(path, "it has no single run"))
        }
        folder => Ok(folder?.unpacked_from(path.to_owned(), temporary.keep())),
    }
}

/// A temporary directory that other users cannot read.
pub fn private_directory() -> Result<tempfile::TempDir, RecordError> {
    let mut builder = tempfile::Builder::new();
    #[cfg(unix)]
    builder.permissions(std::os::unix::fs::PermissionsExt::from_mode(0o700));
    builder.prefix("whitewater-").tempdir().map_err(io_error("create a directory in", &std::env::temp_dir()))
}

fn refusal(archive: &Path, why: &str) -> RecordError {
    RecordError::Archive { path: archive.to_owned(), why: why.to_owned() }
}

fn unpack(path: &Path, directory: &Path) -> Result<(), RecordError> {
    let file = File::open(path).map_err(io_error("read", path))?;
    let mut archive = Archive::new(MultiGzDecoder::new(file).take(BYTES_MAX + 1));
    let damaged = |_: io::Error| refusal(path, DAMAGED);
    // The entries are raw, because the library would read a long name of any size into memory.
    for (number, entry) in archive.entries().map_err(damaged)?.raw(true).enumerate() {
        let mut entry = entry.map_err(damaged)?;
        if number >= ENTRIES_MAX || entry.raw_file_position().saturating_add(entry.size()) > BYTES_MAX {
            return Err(refusal(path, TOO_LARGE));
        }
        match entry.header().entry_type() {
            EntryType::Regular => {}
            EntryType::Directory | EntryType::XHeader => continue,
            _ => return Err(refusal(path, "it has a link or a special file")),
        }
        let name = name_in_run(&entry.path().map_err(damaged)?);
        let name = name.ok_or_else(|| refusal(path, "it has a file outside its directory"))?;
        if name.extension().is_some_and(|ending| ending == "json") {
            edges::input::check_size(&name, entry.size())
                .map_err(|error| refusal(path, &format!("{}: {error}", name.display())))?;
        }
        let target = directory.join(name);
        if target.ancestors().any(Path::is_file) || target.exists() {
            return Err(refusal(path, "it has a name twice"));
        }
        let created =
            fs::create_dir_all(target.parent().unwrap_or(directory)).and_then(|()| File::create_new(&target));
        let mut file = created.map_err(io_error("create", &target))?;
        io::copy(&mut entry, &mut file).map_err(|error| match error.raw_os_error() {
            Some(_) => io_error("unpack", &target)(error),
            None => damaged(error),
        })?;
    }
    // The checksum is at the very end.
    let mut rest = archive.into_inner();
    io::copy(&mut rest, &mut io::sink()).map_err(damaged)?;
    if rest.limit() == 0 {
        return Err(refusal(path, TOO_LARGE));
    }
    Ok(())
}

/// The path of an entry below the one directory of its archive.
fn name_in_run(entry: &Path) -> Option<PathBuf> {
    let is_plain = entry.components().all(|part| matches!(part, Component::Normal(_) | Component::CurDir));
    let name: PathBuf = entry.components().skip(1).collect();
    (is_plain && name.file_name().is_some()).then_some(name)
}

/// The one directory of a packed run.
pub(crate) const PACKED_FOLDER: &str = "run";

/// Packs these files of a folder. The headers have no owner and no time.
pub fn write_archive(folder: &RunFolder, names: &[String], out: impl Write) -> io::Result<()> {
    let mut archive = Builder::new(GzEncoder::new(out, Compression::default()));
    let mut total = OVERHEAD_BYTES;
    for name in names {
        let file = File::open(folder.file(name))?;
        let bytes = file.metadata()?.len();
        total += bytes + OVERHEAD_BYTES;
        if total > BYTES_MAX || names.len() > ENTRIES_MAX {
            return Err(io::Error::new(
                io::ErrorKind::FileTooLarge,
                format!("{TOO_LARGE}; pack a shorter run"),
            ));
        }
        let mut header = Header::new_ustar();
        header.set_path(Path::new(PACKED_FOLDER).join(name))?;
        header.set_size(bytes);
        header.set_mode(0o644);
        header.set_uid(0);
        header.set_gid(0);
        header.set_cksum();
        archive.append(&header, file)?;
    }
    archive.into_inner()?.finish()?.flush()
}
