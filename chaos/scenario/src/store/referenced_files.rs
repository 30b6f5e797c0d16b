//! The files beside a store file that it names through `{here}`: scripts, programs and configurations; and those of its gRPC client.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use notation::template;
use serde_yaml::Value;
use storefile::StoreFile;

use super::Settings;

const HERE: &str = "{here}";

/// The files and directories that exist and that these top-level fields name, by their paths from `{here}`; all fields if `fields` is
/// empty. The empty path stands for `{here}` itself. Those of the gRPC client count only if one of these fields makes a call.
pub fn referenced_files(file: &StoreFile, settings: &Settings, fields: &[&str]) -> BTreeSet<PathBuf> {
    let mut document: Value = serde_yaml::from_str(&file.text).unwrap_or_default();
    // A top-level `<<` may bring whole fields. The file has been parsed, so its merges are valid.
    let _ = document.apply_merge();
    let mut values: Vec<&Value> = match fields {
        [] => vec![&document],
        fields => fields.iter().map(|field| &document[*field]).collect(),
    };
    let settings = file.settings_with(settings).unwrap_or_default();
    let setting = |name: &str| settings.get(name.strip_prefix("with.")?).cloned();
    let mut found = BTreeSet::new();
    if fields.is_empty() || fields.iter().any(|field| calls_grpc(file, field)) {
        found.extend(stores::declared::requests::grpc::referenced_files(file));
    }
    while let Some(value) = values.pop() {
        match value {
            Value::Sequence(list) => {
                // The path of a program starts at the store file even without `{here}`.
                let program = list.first().and_then(Value::as_str).map(|name| template::fill(name, &setting));
                let program = program.filter(|name| name.contains('/')).map(PathBuf::from);
                found.extend(program.filter(|path| path.is_relative() && file.here().join(path).is_file()));
                values.extend(list);
            }
            Value::Mapping(map) => values.extend(map.values()),
            Value::String(text) => {
                let text = template::fill(text, &setting);
                let rests = text.split(HERE).skip(1);
                found.extend(rests.filter_map(|rest| named_path(file.here(), rest)));
            }
            _ => {}
        }
    }
    found
}

/// Whether a top-level field makes calls with the types and the certificates of the gRPC client.
fn calls_grpc(file: &StoreFile, field: &str) -> bool {
    match field {
        "client" => file.client.grpc.is_some(),
        "node" => file.all_ready().any(|ready| ready.grpc.is_some()),
        "setup" => file.setup.iter().flat_map(|setup| setup.requests()).any(|exchange| exchange.is_grpc()),
        "operators" | "chores" => file.operator_requests().any(|request| request.grpc.is_some()),
        _ => false,
    }
}

/// What `{here}` and the text after it name. A path may be followed by anything, as in a script or a class path, so the longest one that
/// exists is taken.
fn named_path(here: &Path, rest: &str) -> Option<PathBuf> {
    let Some(rest) = rest.strip_prefix('/') else {
        return Some(PathBuf::new());
    };
    let rest = rest.trim_start_matches('/').lines().next().unwrap_or_default();
    let is_in_name = |letter: char| letter.is_alphanumeric() || "/._-+@".contains(letter);
    let ends = rest.match_indices(|letter| !is_in_name(letter)).map(|(end, _)| end);
    let mut paths = ends.chain([rest.len()]).rev().map(|end| match rest.split_at(end) {
        // Any file of its directory may be meant.
        (before, after) if after.starts_with(['{', '*']) => {
            before.rsplit_once('/').map_or("", |(directory, _)| directory)
        }
        (before, _) => before,
    });
    paths.find(|path| here.join(path).exists()).map(PathBuf::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_ends_where_its_file_does() {
        let here = tempfile::tempdir().unwrap();
        std::fs::create_dir(here.path().join("lib")).unwrap();
        for name in ["a.py", "my node", "lib/b.jar"] {
            std::fs::write(here.path().join(name), "").unwrap();
        }
        for (rest, expected) in [
            ("/a.py", Some("a.py")),
            ("/a.py\" --flag; echo", Some("a.py")),
            ("/my node", Some("my node")),
            ("/lib/b.jar:", Some("lib/b.jar")),
            ("/lib/*", Some("lib")),
            ("/lib/node-{id}.conf", Some("lib")),
            ("", Some("")),
            (" && make", Some("")),
            ("/gone.py", None),
            ("/lib/gone.jar", None),
        ] {
            assert_eq!(named_path(here.path(), rest), expected.map(PathBuf::from), "{rest}");
        }
    }
}
