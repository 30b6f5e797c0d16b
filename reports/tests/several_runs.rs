//! Pages of several runs: comparisons, and the index of a directory.

use std::fs;

use crate::golden_files::golden;
use crate::several::*;

#[test]
fn comparisons_and_indexes_match_their_golden_files() {
    for (name, broken) in [("comparison", false), ("comparison-broken", true)] {
        let folder = two_sides(broken);
        golden(name, &fs::read_to_string(comparison(folder.path())).unwrap());
    }
    let (_folder, page) = index();
    golden("index", &fs::read_to_string(page).unwrap());
}

#[test]
fn a_comparison_shows_each_fault_and_no_median_over_unlike_ones() {
    let folder = two_sides(false);
    for run in ["a1", "a2"] {
        changed(&folder.path().join(run), "timeline.json", |timeline| {
            let fault = |name: &str| {
                let mut fault = timeline["faults"][0].clone();
                fault["recovery"]["planned_fault"] = name.into();
                fault
            };
            timeline["faults"] = vec![fault("the first fault"), fault("the second fault")].into();
        });
    }
    assert!(output_of(folder.path(), "compare a1 a2 --json --out page.html").contains("time to first write"));
    let page = fs::read_to_string(folder.path().join("page.html")).unwrap();
    assert!(page.contains("the first fault") && page.contains("the second fault"));
    assert!(!page.contains(">time to first write</th>") && page.contains(">longest write gap</th>"));
}
