//! Clusters that do not start the pods of a run. A script gives their answers in the place of `kubectl`.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;

use serde_json::{Value, json};

use crate::runs::{Scratch, chaos, text};

/// Answers `get pods` and `get events` with the next line of the file of that name, where `GROUP` stands for the name of the run.
const KUBECTL: &str = r#"#!/bin/sh
cd "${0%/*}"
echo "$3 $4" >> asked
case "$3 $4" in
"get namespace") printf allowed ;;
create*) grep -o 'whitewater-[0-9a-f]\{8\}' | sort -u > group ;;
get*) sed -n "s/GROUP/$(cat group)/g; $(grep -c "get $4" asked)p" "$4" ;;
esac
"#;

/// Expects that a run ends with an error, and that it deletes its Jobs. Returns what was printed.
fn fails_with(pods: &[Value], events: &[Value]) -> String {
    let scratch = Scratch::new();
    let folder = scratch.folder.path();
    for (name, answers) in [("pods", pods), ("events", events)] {
        let lines: Vec<String> = answers.iter().map(|items| json!({ "items": items }).to_string()).collect();
        fs::write(folder.join(name), lines.join("\n")).unwrap();
    }
    fs::write(folder.join("kubectl"), KUBECTL).unwrap();
    fs::set_permissions(folder.join("kubectl"), Permissions::from_mode(0o755)).unwrap();
    let place = "kubernetes: { context: lab, namespace: shop, image: debian:12 }";
    fs::write(folder.join("staging.yaml"), place).unwrap();
    let output = chaos(&["run", "leader-kill", "--on", "staging.yaml", "--out", "out"])
        .current_dir(folder)
        .env("PATH", format!("{}:/usr/bin:/bin", folder.display()))
        .output()
        .unwrap();
    let printed = text(&output.stdout) + &text(&output.stderr);
    assert_eq!(output.status.code(), Some(5), "{printed}");
    let asked = fs::read_to_string(folder.join("asked")).unwrap();
    assert!(asked.ends_with("delete jobs\n"), "{asked}");
    printed
}

#[test]
fn a_run_ends_as_soon_as_the_pod_of_a_job_is_refused() {
    let refusal = json!([{ "involvedObject": { "name": "GROUP-n3" }, "message": "exceeded quota: small" }]);
    let printed = fails_with(&[], &[json!([]), refusal]);
    assert!(printed.contains("cannot use lab/shop: exceeded quota: small; "), "{printed}");
}

#[test]
fn a_run_says_once_that_it_waits_for_room() {
    let pending = json!(["GROUP-n1", "GROUP-n2", "GROUP-n3"].map(|job| {
        json!({
            "metadata": { "name": format!("{job}-x7k2p"), "ownerReferences": [{ "name": job }] },
            "status": {
                "phase": "Pending",
                "conditions": [{ "reason": "Unschedulable", "message": "Insufficient cpu" }],
            },
        })
    }));
    // After these answers, the pods are gone.
    let printed = fails_with(&vec![pending; 4], &[]);
    let told = "-n1-x7k2p: Unschedulable: Insufficient cpu";
    assert_eq!(printed.matches(told).count(), 1, "{printed}");
    assert!(printed.contains("somebody has deleted"), "{printed}");
}
