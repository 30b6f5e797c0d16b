//! Nodes that come back with other settings.

use std::fs;

use record::CheckStatus;

use super::kinds::run;
use crate::runs::{Scratch, printed};

fn upgrade(code: i32, settings: &str) -> (Scratch, String) {
    let scratch = Scratch::new();
    let fault = format!("stop: {{ target: n1, at: 3s, for: 1s, settings: {{ {settings} }} }}");
    let printed = printed(&run(&scratch, None, 9, &fault, "checks: { min_acknowledged: 1 }"), code);
    (scratch, printed)
}

#[test]
fn the_page_of_a_sound_upgrade_names_both_versions() {
    let (scratch, _) = upgrade(0, "release: 2.0.0");
    let page = fs::read_to_string(scratch.out().join("report.html")).unwrap();
    assert!(page.contains("1.0.0") && page.contains("back as 2.0.0"));
}

#[test]
fn a_release_that_ignores_the_old_files_loses_writes() {
    let (scratch, _) = upgrade(1, "release: 2.0.0, format: new");
    assert_eq!(scratch.status_of("lost_writes"), CheckStatus::Violation);
}

#[test]
fn an_upgrade_that_changes_nothing_has_no_effect() {
    let (scratch, _) = upgrade(4, "release: 1.0.0");
    assert_eq!(scratch.status_of("faults_effective"), CheckStatus::Inconclusive);
}

#[test]
fn an_unknown_setting_is_refused() {
    assert!(upgrade(2, "relase: 2.0.0").1.contains("release"));
}

#[test]
fn the_version_of_another_kind_proves_no_upgrade() {
    let scratch = Scratch::new();
    // Only the command of the data node has this setting.
    let fault = "stop: { target: n2, at: 3s, for: 1s, settings: { release: 2.0.0 } }";
    printed(&run(&scratch, None, 9, fault, "checks: { min_acknowledged: 1 }"), 4);
    assert_eq!(scratch.status_of("faults_effective"), CheckStatus::Inconclusive);
}
