//! Terminal output of a comparison.

use record::format::{count, printable, quantity, ratio};

use super::{Change, Comparison, ComparisonVerdict, Difference, MetricComparison};

/// The headings of the table of metrics.
pub(crate) const COLUMNS: [&str; 6] = ["metric", "base", "new", "ratio", "95 % interval", "result"];

/// The settings that each run draws for itself, unless they are given.
const DRAWN_SETTINGS: [&str; 4] = ["seed", "key_prefix", "tag", "endpoints"];

/// The result of each metric, the differences in conditions, and notes.
pub fn text(comparison: &Comparison, differences: &[(String, Difference)], force: bool) -> String {
    let mut text = headline(comparison) + "\n";
    if !comparison.metrics.is_empty() {
        text += &row(COLUMNS.map(str::to_owned));
    }
    text.extend(comparison.metrics.iter().map(|metric| row(cells(metric))));
    text += &format_differences(differences, force);
    for note in &comparison.notes {
        text += &format!("  note: {}\n", printable(note));
    }
    text
}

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

pub(crate) fn headline(comparison: &Comparison) -> String {
    let verdict = match comparison.verdict {
        ComparisonVerdict::Improved if comparison.has_undecided() => {
            "IMPROVED, but some metrics are undecided"
        }
        ComparisonVerdict::Improved => "IMPROVED",
        ComparisonVerdict::Regressed => "REGRESSED",
        ComparisonVerdict::Unchanged => "UNCHANGED",
        ComparisonVerdict::Mixed => "MIXED: some metrics improved, others regressed",
        ComparisonVerdict::Undecided => "UNDECIDED: the data neither shows nor excludes a change",
        ComparisonVerdict::NotComparable => {
            "NOT COMPARABLE: the runs have different conditions, or no metric in common"
        }
    };
    let (base, new) = comparison.trials;
    format!("{verdict} ({base} and {})", count(new, "run"))
}

fn row([metric, base, new, ratio, interval, result]: [String; 6]) -> String {
    format!("  {metric:<24} {base:>9} {new:>9} {ratio:>6}  {interval:<14} {result}\n")
}

pub(crate) fn cells(metric: &MetricComparison) -> [String; 6] {
    let interval = match metric.interval {
        Some(interval) => format!("{} to {}", ratio(interval.low), ratio(interval.high)),
        None => "n/a".into(),
    };
    let result = match metric.change {
        Change::Improved => "improved",
        Change::Regressed => "REGRESSED",
        Change::Unchanged => "unchanged",
        Change::Undecided => "undecided",
    };
    let unit = metric.metric.unit();
    [
        metric.metric.to_string(),
        quantity(metric.base, unit),
        quantity(metric.new, unit),
        ratio(metric.ratio),
        interval,
        result.to_owned(),
    ]
}

#[cfg(test)]
mod tests {
    use super::super::{NOISE, compare};
    use super::*;

    #[test]
    fn blocking_differences_are_marked_with_force() {
        let difference =
            Difference { what: "target".into(), base: "a".into(), new: "b".into(), blocks: true };
        let comparison = compare(&[], &[], NOISE);
        let differences = [("new".to_owned(), difference)];
        assert!(text(&comparison, &differences, true).contains("FORCED, different: target"));
        let text = text(&comparison, &differences, false);
        assert!(text.contains("  not the same: target") && !text.contains("FORCED"), "{text}");
    }
}
