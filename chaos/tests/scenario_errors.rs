//! Each `scenario_errors/*.yaml` is rejected with exactly the text in the `.txt` file of the same name. There, `{every fault}` and
//! `{every store}` stand for the lists of their names, so that a new one changes no text.
//!
//! `UPDATE_GOLDEN=1` rewrites the texts; review the diff before committing it.

use std::path::Path;

use scenario::Scenario;

use crate::scenario_schema::names_of;

#[test]
fn bad_scenarios_are_rejected_with_the_stored_message() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/scenario_errors");
    let mut files: Vec<_> = std::fs::read_dir(&folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    files.retain(|path| path.extension().is_some_and(|extension| extension == "yaml"));
    files.sort();
    assert!(files.len() >= 12, "only {} bad examples", files.len());
    let (faults, stores) = (names_of("Fault").join(", "), names_of("Store").join(", "));

    for file in files {
        let name = file.file_name().unwrap().to_str().unwrap();
        let text = std::fs::read_to_string(&file).unwrap();
        let actual = match Scenario::parse(name, &text) {
            Ok(_) => panic!("{name} was accepted"),
            Err(error) => format!("{error}\n"),
        };
        let actual = actual.replace(&faults, "{every fault}").replace(&stores, "{every store}");
        testkit::golden(file.with_extension("txt"), &actual);
    }
}

#[test]
fn a_missing_file_is_named() {
    let folder = tempfile::tempdir().unwrap();
    let error = Scenario::load(&folder.path().join("missing.yaml")).unwrap_err();
    assert!(error.to_string().contains("missing.yaml"), "{error}");
    assert!(std::error::Error::source(&error).is_some());
}
