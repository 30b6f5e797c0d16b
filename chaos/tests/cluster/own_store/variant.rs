//! Writes the file of the test store, `tiny.yaml`, with changes. Bugs of the store itself are a setting, such as
//! `--with bugs=early-ack`: `store.py` lists them.

use std::fs;
use std::path::Path;

/// The text of a store file.
pub(crate) struct Variant(String);

impl Variant {
    /// A correct store with declared HTTP: all operations, and a status with term, index and digest.
    pub(crate) fn tiny() -> Variant {
        Variant(include_str!("tiny.yaml").to_owned())
    }

    /// Replaces a text wherever it occurs.
    #[track_caller]
    pub(crate) fn replace(self, old: &str, new: &str) -> Variant {
        assert!(self.0.contains(old), "no `{old}` in:\n{}", self.0);
        Variant(self.0.replace(old, new))
    }

    /// Removes the first field of this name, such as `cas` or `client`, with all that is indented below it.
    #[track_caller]
    pub(crate) fn without(self, field: &str) -> Variant {
        let depth = |line: &str| line.len() - line.trim_start().len();
        let mut lines: Vec<&str> = self.0.lines().collect();
        let key = format!("{field}:");
        let first = lines.iter().position(|line| line.trim_start().starts_with(&key));
        let first = first.unwrap_or_else(|| panic!("no `{field}` in:\n{}", self.0));
        let below = lines[first + 1..].iter();
        let below = below.take_while(|line| depth(line) > depth(lines[first])).count();
        lines.drain(first..=first + below);
        Variant(lines.join("\n") + "\n")
    }

    /// Adds lines at the end, such as `trust_errors: true`.
    pub(crate) fn and(self, lines: &str) -> Variant {
        Variant(format!("{}{lines}\n", self.0))
    }

    /// Adds all that an operator can ask of the store.
    pub(crate) fn with_operators(self) -> Variant {
        self.and(include_str!("operators.fragment"))
    }

    /// Lets a shell start each node, and stay its parent.
    pub(crate) fn behind_wrapper(self) -> Variant {
        let wrapper = r#"  command: [sh, -c, '"$@"; exit $?', sh, python3,"#;
        self.replace("  command: [python3,", wrapper)
    }

    /// Writes `store/tiny.yaml` and `store/store.py` below a directory. Returns the path of the first, for `--target`.
    pub(crate) fn write(&self, directory: &Path) -> String {
        let here = directory.join("store");
        fs::create_dir_all(&here).unwrap();
        fs::write(here.join("store.py"), include_str!("store.py")).unwrap();
        let path = here.join("tiny.yaml");
        fs::write(&path, &self.0).unwrap();
        path.display().to_string()
    }
}
