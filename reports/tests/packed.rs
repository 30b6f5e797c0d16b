//! The commands of `reports` on packed runs.

use std::fs;
use std::process::Command;

#[test]
fn a_packed_run_is_read_as_it_is_and_its_outputs_go_beside_it() {
    let [folder, temporary] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let record = concat!(env!("CARGO_MANIFEST_DIR"), "/../chaos/records/raft/planted-bug.tar.gz");
    for name in ["a.tar.gz", "b.tar.gz"] {
        fs::copy(record, folder.path().join(name)).unwrap();
    }
    for (line, expected) in [
        ("show a.tar.gz", "VIOLATION"),
        ("export a.tar.gz --format json", "a.tar.gz"),
        ("render a.tar.gz", "a.report.html"),
        ("trace a.tar.gz", "a.trace.json"),
        ("compare a.tar.gz b.tar.gz", "b.comparison.html"),
    ] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_reports"));
        command.args(line.split(' ')).current_dir(&folder).env("TMPDIR", temporary.path());
        let output = command.output().unwrap();
        let mut text = String::from_utf8_lossy(&output.stdout).into_owned();
        assert!(output.status.success() && text.contains(expected), "{line}: {output:?}");
        if text.trim() == expected {
            text = fs::read_to_string(folder.path().join(expected)).unwrap();
        }
        assert!(!text.contains(temporary.path().file_name().unwrap().to_str().unwrap()), "{line}");
        assert_eq!(fs::read_dir(&temporary).unwrap().count(), 0, "{line}");
    }
}

#[test]
fn a_document_that_would_fill_the_memory_is_refused_and_leaves_nothing() {
    let values = |count| format!(r#"{{"configuration": [{}0]}}"#, "0,".repeat(count));
    for (text, expected) in [(values(1 << 20), "values"), (" ".repeat(17 << 20), "16 MiB")] {
        let [folder, temporary] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        fs::create_dir(folder.path().join("run")).unwrap();
        fs::write(folder.path().join("run/manifest.json"), text).unwrap();
        let mut pack = Command::new("tar");
        pack.args(["--format=ustar", "-czf", "big.tar.gz", "run"]);
        assert!(pack.current_dir(&folder).status().unwrap().success());
        for run in ["run", "big.tar.gz"] {
            let mut show = Command::new(env!("CARGO_BIN_EXE_reports"));
            show.args(["show", run]).current_dir(&folder).env("TMPDIR", temporary.path());
            let output = show.output().unwrap();
            let said = String::from_utf8_lossy(&output.stderr);
            assert!(said.contains("manifest.json") && said.contains(expected), "{said}");
            assert!(!output.status.success());
            assert_eq!(fs::read_dir(&temporary).unwrap().count(), 0, "{run}");
        }
    }
}
