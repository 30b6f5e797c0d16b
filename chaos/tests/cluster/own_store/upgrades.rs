//! Nodes that come back with other settings.

use record::CheckStatus;

use super::kinds::run;
use crate::runs::{Scratch, assert_has, printed};

fn upgrade(target: &str, settings: &str, code: i32) -> Scratch {
    let scratch = Scratch::new();
    let fault = format!("stop: {{ target: {target}, at: 3s, for: 1s, settings: {{ {settings} }} }}");
    printed(&run(&scratch, None, 9, &fault, "checks: { min_acknowledged: 1 }"), code);
    scratch
}

#[test]
fn the_page_of_a_sound_upgrade_names_both_versions() {
    assert_has(&upgrade("n1", "release: 2.0.0", 0).read("report.html"), &["1.0.0", "back as 2.0.0"]);
}

#[test]
#[ignore = "needs time"]
fn slow_a_release_that_ignores_the_old_files_loses_writes() {
    assert_eq!(
        upgrade("n1", "release: 2.0.0, format: new", 1).status_of("lost_writes"),
        CheckStatus::Violation
    );
}

#[test]
#[ignore = "needs time"]
fn slow_an_upgrade_that_changes_nothing_has_no_effect() {
    assert_eq!(upgrade("n1", "release: 1.0.0", 4).status_of("faults_effective"), CheckStatus::Inconclusive);
}

#[test]
#[ignore = "needs time"]
fn slow_the_version_of_another_kind_proves_no_upgrade() {
    // Only the command of the data node has this setting.
    assert_eq!(upgrade("n2", "release: 2.0.0", 4).status_of("faults_effective"), CheckStatus::Inconclusive);
}
