//! Files that hold what a test expects, and that `UPDATE_GOLDEN=1` rewrites.

use std::path::Path;
use std::{env, fs};

/// Asserts that the file has this text.
#[track_caller]
pub fn golden(path: impl AsRef<Path>, text: &str) {
    let path = path.as_ref();
    let stored = fs::read_to_string(path).unwrap_or_default();
    if stored == text {
        return;
    }
    if env::var_os("UPDATE_GOLDEN").is_some() {
        return fs::write(path, text).expect("a golden file can be written");
    }
    let same = stored.chars().zip(text.chars()).take_while(|(was, is)| was == is).count();
    let line = stored.chars().take(same).filter(|c| *c == '\n').count() + 1;
    let around = |text: &str| String::from_iter(text.chars().skip(same.saturating_sub(300)).take(1200));
    panic!(
        "{}:{line} differs; if that is meant, run with UPDATE_GOLDEN=1\n--- was\n{}\n--- is\n{}",
        path.display(),
        around(&stored),
        around(text)
    );
}
