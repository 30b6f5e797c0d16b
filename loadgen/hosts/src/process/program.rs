//! Finds installed programs.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::Read;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use nix::unistd::{AccessFlags, access};

/// The kernel reads no more of the first line of a script.
const FIRST_LINE_BYTES_MAX: u64 = 256;

/// Finds an executable file: at `name` if it is a path, otherwise in `search_path`, which has the format of `PATH`.
pub fn find_program(name: &OsStr, search_path: Option<&OsStr>) -> Option<PathBuf> {
    let is_program = |file: &PathBuf| {
        fs::metadata(file).is_ok_and(|about| about.is_file() && about.permissions().mode() & 0o111 != 0)
    };
    candidates(name, search_path).into_iter().find(is_program)
}

/// Why the file that this name stands for cannot be run, and what to do. `None` if it can, or if there is no such file.
pub fn why_not_runnable(name: &OsStr, search_path: Option<&OsStr>) -> Option<String> {
    let Some(program) = find_program(name, search_path) else {
        let file = candidates(name, search_path).into_iter().find(|file| file.is_file())?;
        return Some(format!(
            "the file {} is not executable; use `chmod +x`, or put its interpreter before it",
            file.display()
        ));
    };
    if access(&program, AccessFlags::X_OK).is_err() {
        let why =
            "this user has no permission to execute the file, or its file system is mounted with `noexec`";
        return Some(why.to_owned());
    }
    let mut start = Vec::new();
    File::open(&program).ok()?.take(FIRST_LINE_BYTES_MAX).read_to_end(&mut start).ok()?;
    let line = str::from_utf8(start.strip_prefix(b"#!")?.split(|byte| *byte == b'\n').next()?).ok()?;
    let interpreter = line.split([' ', '\t']).find(|word| !word.is_empty())?;
    if interpreter.ends_with('\r') || (interpreter.ends_with("/env") && line.ends_with('\r')) {
        let why = "the script has the line ends of Windows (CRLF), so its interpreter is not found; convert it with `dos2unix`";
        return Some(why.to_owned());
    }
    (interpreter.starts_with('/') && !Path::new(interpreter).exists()).then(|| {
        format!("the interpreter of the script, {interpreter}, does not exist; install it, or correct the first line")
    })
}

fn candidates(name: &OsStr, search_path: Option<&OsStr>) -> Vec<PathBuf> {
    let given = Path::new(name);
    if given.components().count() > 1 {
        return vec![given.to_owned()];
    }
    let directories = search_path.into_iter().flat_map(std::env::split_paths);
    directories.map(|directory| directory.join(name)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_cannot_be_run_is_told_from_one_that_is_missing() {
        let folder = tempfile::tempdir().unwrap();
        let (file, search_path) = (folder.path().join("a"), Some(folder.path().as_os_str()));
        assert_eq!(why_not_runnable(file.as_ref(), None), None);
        for (text, mode, expected) in [
            ("#!/bin/sh\n", 0o644, Some("is not executable")),
            ("#! /no/python2 -u\n", 0o755, Some("/no/python2, does not exist")),
            ("#!/bin/sh\r\n", 0o755, Some("CRLF")),
            ("#!/usr/bin/env sh\r\n", 0o755, Some("CRLF")),
            ("#!/bin/sh\n", 0o755, None),
        ] {
            fs::write(&file, text).unwrap();
            fs::set_permissions(&file, fs::Permissions::from_mode(mode)).unwrap();
            for why in [why_not_runnable(file.as_ref(), None), why_not_runnable("a".as_ref(), search_path)] {
                assert_eq!(why.is_some(), expected.is_some(), "{text}: {why:?}");
                assert!(why.unwrap_or_default().contains(expected.unwrap_or_default()), "{text}");
            }
        }
    }
}
