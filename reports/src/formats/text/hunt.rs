//! The summary of a hunt on a terminal.

use std::path::Path;

use record::{Find, HUNT_PAGE, Hunt, format};

use crate::colour::{ColorMode, Line};
use crate::view::hunt as view;

/// Maximum number of listed finds. Further finds are only counted; the page has all.
const FINDS_MAX: usize = 5;
/// The same for the faults that never hit a node in some role.
const NEVER_HIT_MAX: usize = 3;

/// The verdict of a hunt, its finds, and the situations that it has not reached. `folder` is its directory.
pub fn hunt_summary(hunt: &Hunt, folder: &Path, color: ColorMode) -> String {
    let (headline, statements) = view::headline(hunt);
    let word = headline.word.to_uppercase();
    let mut lines = vec![Line::headline(&word, headline.tone, &format!("  {}", headline.reason))];
    lines.extend(statements.iter().map(|line| Line::from(format!("  {line}"))));
    for (number, find) in (1..).zip(&hunt.finds).take(FINDS_MAX) {
        lines.push(Line::default());
        lines.extend(find_lines(number, find, folder));
    }
    if hunt.finds.len() > FINDS_MAX {
        lines.push(format!("  and {} more on the page", hunt.finds.len() - FINDS_MAX).into());
    }
    lines.push(Line::default());
    let mut fact = |label: &str, text: String| {
        let padding = " ".repeat(15_usize.saturating_sub(label.len()));
        lines.push(Line::faint(label, &format!("{padding}{text}")));
    };
    if let Some(shard) = hunt.shard {
        fact("shard:", format!("{shard}; `reports merge` takes the directories of all"));
    }
    if let Some(shards) = view::counted_shards(hunt) {
        fact("shards:", format!("{shards} counted"));
    }
    if hunt.counts.runs() > 0 {
        let (episodes, outcomes) = (format::plural(hunt.counts.episodes, "episode"), view::outcomes(hunt));
        let times = view::failover_times(hunt).map(|times| format!("; T = {times}"));
        fact("runs:", format!("{outcomes}; {episodes}{}", times.unwrap_or_default()));
    }
    for (label, text) in [
        ("faults:", view::faults(hunt)),
        ("chores:", view::chores(hunt)),
        ("assertions:", view::assertions(hunt)),
        ("time spent:", view::time_spent(hunt)),
    ] {
        text.into_iter().for_each(|text| fact(label, text));
    }
    coverage(hunt, &mut fact);
    fact("page:", folder.join(HUNT_PAGE).display().to_string());
    if let Some(command) = view::explain(hunt) {
        fact("help:", command.to_string());
    }
    if let Some(command) = view::resume_command(hunt, folder) {
        fact("resume:", command);
    }
    color.joined(&lines)
}

/// Gives `fact` a label and a text for each line about what the hunt has reached, and what it has not.
fn coverage(hunt: &Hunt, fact: &mut impl FnMut(&str, String)) {
    fact("situations:", format!("{} reached", view::situations(hunt)));
    // If no situation was reached, a list of the missed ones is uninformative.
    let missed = hunt.counts.missed().filter(|_| hunt.counts.reached().next().is_some());
    for (number, situation) in missed.enumerate() {
        fact(if number == 0 { "never reached:" } else { "" }, situation.about.clone());
    }
    for (number, (situation, why)) in hunt.counts.unreachable().enumerate() {
        fact(if number == 0 { "not possible:" } else { "" }, format!("{} ({why})", situation.about));
    }
    let rows = hunt.counts.cells.rows();
    if !rows.is_empty() {
        fact("cells:", format!("{} reached; the page names the others", view::cells(&rows)));
    }
    let never = view::never_hit(&rows);
    if !never.is_empty() {
        let mut named = never[..never.len().min(NEVER_HIT_MAX)].join(", ");
        if never.len() > NEVER_HIT_MAX {
            named += &format!(", and {} more", never.len() - NEVER_HIT_MAX);
        }
        fact("never done:", named);
    }
    for (number, what) in hunt.counts.exclusions.keys().enumerate() {
        fact(if number == 0 { "never drawn:" } else { "" }, what.clone());
    }
    if !hunt.counts.crash_points.is_empty() {
        let cut = hunt.counts.crash_points.iter().filter(|point| point.before + point.after > 0).count();
        let all = format::plural(hunt.counts.crash_points.len() as u64, "kind");
        fact("crash points:", format!("the power was cut at {cut} of {all} of operations on files"));
    }
    if hunt.counts.crash_states > 0 {
        fact("crash states:", format!("nodes were started on {}", format::grouped(hunt.counts.crash_states)));
    }
}

fn find_lines(number: usize, find: &Find, folder: &Path) -> Vec<Line> {
    let headline = view::of_find(find);
    let after = format!(": {}; {}", view::title(find), view::frequency(find));
    let word = headline.word.to_lowercase();
    let mut lines = vec![Line::marked(&format!("  {number}. "), &word, headline.tone, &after)];
    let mut details = vec![find.reason.clone()];
    let facts = view::facts(find, folder).into_iter();
    details.extend(facts.map(|(label, text)| format!("{:10}{text}", format!("{label}:"))));
    lines.extend(details.iter().map(|line| Line::from(format!("     {line}"))));
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_summary_has_the_finds_and_tells_missed_situations_from_impossible_ones() {
        let expected = "\
VIOLATION  1 find in 3 runs
  1 run was inconclusive

  1. violation: linearizable, in the episode frozen; in 2 runs, first after 41.0 s
     1 of 9 <reads> returned\u{fffd} a stale value
     run:      out/runs/2/report.html
     scenario: 1 episode with 2 steps; it failed in 4 of 5 runs
     repeat:   chaos run 'a hunt/finds/1/scenario.yaml'
     help:     chaos explain linearizable

  2. allowed anomaly: lost_writes; in 1 run, after 41.0 s
     1 of 8 acknowledged writes lost
     run:      out/runs/1/report.html
     help:     chaos explain allowed-anomaly

  runs:          1 pass, 2 violation; 40 episodes; T = 210 ms to 1.40 s
  situations:    1 of 2 reached
  never reached: the missed one
  not possible:  the impossible one (etcd cannot skew clocks)
  cells:         1 of 2 reached; the page names the others
  never done:    kill of a follower
  never drawn:   damaged <files>
  page:          out/hunt.html
";
        assert_eq!(hunt_summary(&view::example(), Path::new("out"), ColorMode::Never), expected);
    }

    #[test]
    fn a_find_that_was_not_shrunk_says_why_and_what_would_help() {
        let mut hunt = view::example();
        let why = record::NotShrunk::RunTooLong;
        hunt.finds[0].reproduction = record::Reproduction::NotTried { why };
        let summary = |hunt: &Hunt| hunt_summary(hunt, Path::new("hunt"), ColorMode::Never);
        assert!(summary(&hunt).contains("held no whole run") && !summary(&hunt).contains("recovers_within"));
        hunt.finds[0].avoidable_wait = Some(60_000_000_000);
        assert!(summary(&hunt).contains("waited 60.0 s for a recovery; `recovers_within`"));
    }
}
