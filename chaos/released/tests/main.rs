//! Programs that were written against a release keep compiling and keep their gRPC interface.
//!
//! Each folder `release_COMMIT` is written by `.ci/public-api release COMMIT`. Its Rust files use every public item of that
//! release, unless another one promises the same. Nothing calls them: the test is that they compile. If they do not, put the item
//! back. A struct with a literal cannot get a field, an exhaustive enum cannot get a variant, and a trait cannot get a required
//! method: `.github/CONTRIBUTING.md` says what to do instead.
//!
//! Two lists in such a folder are written by hand, and the generator leaves out what they name. `exceptions.txt` has what a
//! later release has contradicted, so that only one can hold. `not_send.txt` has the `async` functions whose futures were not
//! `Send` in the release itself, which rustdoc cannot tell.

mod release_002c904;
mod release_6301846;
mod release_d67d1d0;
mod release_f5b1e0a;
mod wire;

use std::fs;
use std::path::{Path, PathBuf};

/// A value of any type, for code that is never run.
#[allow(dead_code, reason = "only the generated code names it")]
const fn any<T>() -> T {
    panic!("the generated code is only compiled")
}

#[allow(dead_code, reason = "only the generated code names it")]
fn is_send(_: impl Send) {}

fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// The lines of a list, without comments.
fn entries(text: &str) -> impl Iterator<Item = &str> {
    text.lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
}

/// The folders of all releases.
fn releases() -> Vec<PathBuf> {
    let tests = fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests"));
    let paths = tests
        .expect("this file is there")
        .flatten()
        .map(|entry| entry.path());
    let releases: Vec<PathBuf> = paths.filter(|path| path.is_dir()).collect();
    assert!(releases.len() >= 2, "{releases:?}");
    releases
}

#[test]
fn every_release_is_compiled() {
    for release in releases() {
        let declaration = format!("mod {};", release.file_name().unwrap_or_default().display());
        let is_declared = include_str!("main.rs").lines().any(|line| line == declaration);
        assert!(is_declared, "main.rs lacks `{declaration}`");
    }
}

#[test]
fn the_changelog_names_every_exception() {
    let page = read(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../../.github/CHANGELOG.md"));
    let is_part_of_name = |letter: char| letter.is_alphanumeric() || letter == '_';
    let names = |text: &str| -> Vec<String> {
        let words = text.split(|letter| !is_part_of_name(letter));
        words.map(str::to_owned).collect()
    };
    let rows: Vec<Vec<String>> = page.lines().map(names).collect();
    let lists = releases()
        .into_iter()
        .map(|release| release.join("exceptions.txt"));
    let exceptions: String = lists
        .filter(|list| list.exists())
        .map(|list| read(&list))
        .collect();
    assert!(entries(&exceptions).next().is_some());
    let is_named = |exception: &&str| {
        // The type and its member, or else the function, in one line of the page.
        let path = names(exception.split(' ').next().unwrap_or_default());
        let item = path.iter().position(|name| name.starts_with(char::is_uppercase));
        let wanted = &path[item.unwrap_or(path.len() - 1)..];
        let wanted = || {
            wanted
                .iter()
                .filter(|name| !name.is_empty() && name.parse::<u8>().is_err())
        };
        rows.iter().any(|row| wanted().all(|name| row.contains(name)))
    };
    let missing: Vec<&str> = entries(&exceptions)
        .filter(|exception| !is_named(exception))
        .collect();
    assert!(
        missing.is_empty(),
        ".github/CHANGELOG.md does not mention {missing:#?}"
    );
}
