use std::fs::{self, File, Permissions};
use std::io::{self, ErrorKind, Write};
use std::os::fd::AsRawFd;
use std::os::unix::fs::{FileTypeExt, PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;

use super::*;

type Way = fn(&Destination, &[u8]) -> io::Result<()>;

const WAYS: [Way; 3] = [Destination::write, Destination::append, staged];

fn staged(destination: &Destination, content: &[u8]) -> io::Result<()> {
    let mut file = StagedFile::create(destination)?;
    file.write_all(content)?;
    assert_eq!(fs::read(file.path())?, content);
    assert_eq!(mode(file.path()), 0o600);
    file.deliver(false)
}

fn mode(path: &Path) -> u32 {
    fs::metadata(path).unwrap().permissions().mode() & 0o777
}

fn descriptor(file: &impl AsRawFd) -> PathBuf {
    format!("/dev/fd/{}", file.as_raw_fd()).into()
}

#[test]
fn a_regular_file_is_replaced_atomically_also_behind_a_link() {
    let folder = tempfile::tempdir().unwrap();
    let (path, link) = (folder.path().join("out"), folder.path().join("link"));
    symlink("out", &link).unwrap();
    OutputFile::write(&path, b"first").unwrap();
    fs::set_permissions(&path, Permissions::from_mode(0o640)).unwrap();
    let mut abandoned = OutputFile::create(&link).unwrap();
    abandoned.write_all(b"half").unwrap();
    let files = fs::read_dir(folder.path()).unwrap();
    let replaced = files.filter_map(|file| OutputFile::replaced_by(&file.unwrap().path()));
    assert_eq!(replaced.collect::<Vec<_>>(), std::slice::from_ref(&path));
    assert_eq!(fs::read(&path).unwrap(), b"first");
    OutputFile::write(&link, b"second").unwrap();
    drop(abandoned);
    let refused = staged(&Destination::open(&link).unwrap(), b"third").unwrap_err();
    assert_eq!(refused.kind(), ErrorKind::AlreadyExists);
    assert_eq!(fs::read(&path).unwrap(), b"second");
    assert_eq!(mode(&path), 0o640);
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 2);
}

#[test]
fn every_way_of_writing_leaves_links_pipes_and_devices_what_they_are() {
    for way in WAYS {
        let write = |path: &Path| way(&Destination::open(path).unwrap(), b"content");
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name);

        let long = "ä".repeat(127);
        symlink(&long, path("dangling")).unwrap();
        symlink(path("dangling"), path("link")).unwrap();
        write(&path("link")).unwrap();
        assert!(path("link").is_symlink() && path("dangling").is_symlink());
        assert_eq!(fs::read(path(&long)).unwrap(), b"content");

        let pipe = path("pipe");
        assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
        let reader = std::thread::spawn(move || fs::read(pipe).unwrap());
        write(&path("pipe")).unwrap();
        assert_eq!(reader.join().unwrap(), b"content");
        assert!(fs::metadata(path("pipe")).unwrap().file_type().is_fifo());

        // As after `3>>log`.
        let mut log = File::create(path("log")).unwrap();
        log.write_all(b"earlier ").unwrap();
        write(&descriptor(&log)).unwrap();
        assert_eq!(fs::read(path("log")).unwrap(), b"earlier content");

        write(Path::new("/dev/null")).unwrap();
        assert_eq!(write(Path::new("/dev/full")).unwrap_err().kind(), ErrorKind::StorageFull);
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 5);
    }
}

#[test]
fn a_reader_may_leave_early_unless_the_output_is_staged() {
    let (reader, writer) = io::pipe().unwrap();
    let destination = Destination::open(&descriptor(&writer)).unwrap();
    drop(reader);
    // More than the pipe holds, in case a child of another test has inherited the reader for a moment.
    let results = WAYS.map(|way| way(&destination, &vec![0; 2 << 20]).map_err(|error| error.kind()));
    assert_eq!(results, [Ok(()), Ok(()), Err(ErrorKind::BrokenPipe)]);
}

#[test]
fn what_cannot_be_written_is_refused_and_a_check_leaves_nothing_behind() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name);
    fs::write(path("file"), "kept").unwrap();
    symlink("loop", path("loop")).unwrap();
    for (name, reason) in [
        (".", "it is a directory"),
        ("new/", "it is a directory"),
        ("/", "it is a directory"),
        ("absent/out", "there is no directory"),
        ("file/out", "Not a directory"),
        ("loop", "form a loop"),
    ] {
        let error = Destination::open(&path(name)).unwrap_err().to_string();
        assert!(error.contains(reason), "{name}: {error}");
    }
    for name in ["file", "file/a/b", "loop", "/proc/a", &"x".repeat(300)] {
        assert!(check_directory(&path(name)).is_err(), "{name}");
    }
    check_directory(&path("a/b")).unwrap();
    assert_eq!(Destination::open(&path("new")).unwrap().existing_bytes(), None);
    assert_eq!(Destination::open(&path("file")).unwrap().existing_bytes(), Some(4));
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 2);
}

#[test]
fn standard_output_has_several_names() {
    for name in ["-", "/dev/stdout", "/dev/fd/1", "/proc/self/fd/1"] {
        assert!(Destination::of(Path::new(name)).unwrap().is_stdout(), "{name}");
    }
    assert!(Destination::of(Path::new("./-")).unwrap().is_file());
}

#[test]
fn a_directory_that_cannot_be_synced_is_no_error() {
    // Nothing in `/proc` can be synced, as in directories shared with a virtual machine.
    unfinished::sync_directory(Path::new("/proc")).unwrap();
    assert!(unfinished::sync_directory(Path::new("/proc/absent")).is_err());
}
