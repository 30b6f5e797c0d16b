//! Keeps the expected tables of the brief summary valid when a statistic is added.

use record::statistic::{self, Output};

/// The statistics in the expected tables.
const KNOWN: [&str; 4] = ["p50", "p99", "p99.9", "max"];

/// Removes the columns of all other statistics.
pub(super) fn remove_new(lines: &mut [String]) {
    let is_title = |line: &String| line.contains("  failed  unknown  ");
    let Some(title) = lines.iter().position(is_title) else {
        return;
    };
    let labels = statistic::latencies(Output::Terminal).map(|(statistic, _)| statistic.label);
    for label in labels.filter(|label| !KNOWN.contains(label)) {
        let titles = format!("{} ", lines[title]);
        let start = titles.find(&format!(" {label} ")).unwrap() + 1;
        // Columns are aligned to the right, so each one ends where its title does.
        let column = titles[..start].trim_end().len()..start + label.len();
        let width = lines[title].chars().count();
        let table = lines[title..].iter_mut();
        for line in table.take_while(|line| line.chars().count() == width) {
            let cells = line.chars().enumerate();
            let kept = cells.filter(|(at, _)| !column.contains(at));
            *line = kept.map(|(_, character)| character).collect();
        }
    }
}
