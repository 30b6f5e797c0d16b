//! Differences in conditions, as text.

use record::format::printable;

use super::Difference;

/// The settings that each run draws for itself, unless they are given.
const DRAWN_SETTINGS: [&str; 4] = ["seed", "key_prefix", "tag", "endpoints"];

/// Differences in the conditions of the runs, one per line.
pub fn format_differences(differences: &[(String, Difference)], force: bool) -> String {
    let line = |(run, difference): &(String, Difference)| {
        let kind = if difference.blocks && force { "FORCED, different" } else { "not the same" };
        format!("  {kind}: {} (in {run})\n", printable(&difference.to_string()))
    };
    noteworthy(differences).map(line).collect()
}

/// The differences without those between any two runs.
pub(crate) fn noteworthy(
    differences: &[(String, Difference)],
) -> impl Iterator<Item = &(String, Difference)> {
    let is_drawn = |what: &str| what.rsplit('.').next().is_some_and(|last| DRAWN_SETTINGS.contains(&last));
    differences.iter().filter(move |(_, difference)| !is_drawn(&difference.what))
}

/// The error for runs with different conditions.
pub fn refusal(differences: &[(String, Difference)]) -> String {
    let blocking = differences.iter().filter(|(_, difference)| difference.blocks);
    let lines: Vec<String> = blocking
        .map(|(run, difference)| format!("  {} (in {run})", printable(&difference.to_string())))
        .collect();
    format!(
        "the runs have different conditions, so their results are not comparable:\n{}\n\
         repeat them under the same conditions, or pass --force to compare anyway",
        lines.join("\n")
    )
}

#[cfg(test)]
#[test]
fn blocking_differences_are_marked_with_force() {
    let difference = Difference { what: "target".into(), base: "a".into(), new: "b".into(), blocks: true };
    let differences = [("new".to_owned(), difference)];
    assert!(format_differences(&differences, true).starts_with("  FORCED, different: target"));
    assert!(format_differences(&differences, false).starts_with("  not the same: target"));
}
