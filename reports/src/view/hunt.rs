//! What the page, the summaries and the test results show of a hunt.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::path::Path;

use record::{
    CellRow, CheckName, Ending, Find, Hunt, HuntEnd, MergedShard, NotShrunk, Outcome, Reproduction,
    ShardState, format,
};

use super::{ExplainCommand, repeats};
use crate::document::Headline;

pub(crate) fn is_unfinished(hunt: &Hunt) -> bool {
    hunt.end == HuntEnd::Unfinished && hunt.outcome < Outcome::Liveness && !hunt.is_merged()
}

pub(crate) fn ending(hunt: &Hunt) -> Ending {
    let outcome = if is_unfinished(hunt) { hunt.outcome.max(Outcome::Interrupted) } else { hunt.outcome };
    Ending::of_outcome(outcome, !hunt.finds.is_empty(), &hunt.reason)
}

pub(crate) fn headline(hunt: &Hunt) -> Headline {
    let headline = Headline::from(&ending(hunt));
    if is_unfinished(hunt) {
        Headline::new(crate::document::Tone::Neutral, "Unfinished", headline.reason)
    } else {
        headline
    }
}

/// `hunt in etcd 3.4.23`, or `hunt in etcd, shard 2/4`.
pub(crate) fn name(hunt: &Hunt, store: &str) -> String {
    let shard = hunt.shard.map(|shard| format!(", shard {shard}"));
    format!("hunt in {store}{}", shard.unwrap_or_default())
}

/// The finds of one check that have the same kind of cause.
pub(crate) struct Alike<'a> {
    /// The best example, with the runs, the time and the shards of all.
    pub(crate) find: Find,
    pub(crate) others: Vec<&'a Find>,
}

/// One finding for each cause, in the order of the finds.
pub(crate) fn findings(hunt: &Hunt) -> Vec<Alike<'_>> {
    let key = |find: &&Find| (find.outcome, find.standing(), find.check.clone(), kind_of_cause(find));
    let groups = repeats::grouped(&hunt.finds, key).into_iter().map(|mut same| {
        same.sort_by_key(|find| rank(find));
        let find = Find {
            runs: same.iter().fold(0, |sum, find| find.runs.saturating_add(sum)),
            after: same.iter().map(|find| find.after).min().unwrap_or_default(),
            shards: Vec::from_iter(BTreeSet::from_iter(
                same.iter().flat_map(|find| find.shards.iter().copied()),
            )),
            ..same[0].clone()
        };
        Alike { find, others: same.split_off(1) }
    });
    groups.collect()
}

/// The lowest is the best example of a cause: on the real clock, shrunk to the fewest steps, and early.
pub(crate) fn rank(find: &Find) -> impl Ord + use<> {
    let shrunk = find.shrunk().map(|shrunk| (shrunk.is_minimal, Reverse(shrunk.steps.len())));
    (find.needs_fast_clock(), Reverse(shrunk), find.after)
}

/// An episode is no cause. Nor is the proof on a key, whose words vary with the operations around it: there, the reason names the anomaly.
fn kind_of_cause(find: &Find) -> String {
    let cause = match CheckName::parse(&find.check) {
        Some(CheckName::Linearizable | CheckName::LostWrites) => None,
        // Earlier releases have the files in the place of the episode.
        Some(CheckName::CrashStates) => find.cause.as_ref().or(find.pattern.as_ref()),
        _ => find.cause.as_ref(),
    };
    cause.cloned().unwrap_or_else(|| {
        let words = find.reason.split(|letter: char| !letter.is_alphanumeric());
        // Without counts, nodes and keys, and so without plurals and units of time.
        let words =
            words.filter(|word| word.chars().all(char::is_alphabetic)).map(|word| word.trim_end_matches('s'));
        Vec::from_iter(words.filter(|word| word.len() > 1 && *word != "min")).join(" ")
    })
}

/// `3 of 4`: the shards whose runs count, out of all.
pub(crate) fn counted_shards(hunt: &Hunt) -> Option<String> {
    use ShardState::{Failed, Finished, Undecided, Unfinished};
    let is_counted = |one: &&MergedShard| matches!(one.state, Finished | Undecided | Unfinished | Failed);
    let counted = hunt.shards.iter().filter(is_counted);
    let all = counted.clone().find_map(|one| one.shard)?.count();
    Some(format!("{} of {all}", counted.count()))
}

pub(crate) fn shard_state(state: ShardState) -> &'static str {
    match state {
        ShardState::Finished => "finished",
        ShardState::Undecided => "undecided",
        ShardState::Unfinished => "unfinished",
        ShardState::Failed => "failed",
        ShardState::Missing => "missing",
        ShardState::Duplicate => "duplicate",
        ShardState::Mismatched => "mismatched",
        ShardState::Unreadable => "unreadable",
    }
}

/// `shard 2/4 in out/2 is unfinished: …`.
pub(crate) fn shard_problem(one: &MergedShard) -> String {
    let name = match one.shard {
        Some(shard) if one.state == ShardState::Missing && shard.index() == shard.count() => {
            format!("shard {shard} (or 0/{})", shard.count())
        }
        Some(shard) => format!("shard {shard}"),
        None => "the hunt".to_owned(),
    };
    let source = one.source.as_ref().map(|source| format!(" in {source}"));
    let what = match one.state {
        ShardState::Finished => "has finished",
        ShardState::Undecided => "decided too little",
        ShardState::Unfinished => "is unfinished: it is still running, or needs `chaos hunt --resume`",
        ShardState::Failed => "ended with an error",
        ShardState::Missing => "is missing",
        ShardState::Duplicate => "is a duplicate, and is left out",
        ShardState::Mismatched => "does not match the others, and is left out",
        ShardState::Unreadable => "is unreadable",
    };
    let reason = one.reason.as_ref().map(|reason| format!(": {reason}"));
    format!("{name}{} {what}{}", source.unwrap_or_default(), reason.unwrap_or_default())
}

/// The command with which a hunt in `folder` goes on, if it was stopped.
pub(crate) fn resume_command(hunt: &Hunt, folder: &Path) -> Option<String> {
    if hunt.end.is_final() || hunt.is_merged() {
        return None;
    }
    let (mut given, mut words) = (hunt.command.iter(), Vec::new());
    while let Some(word) = given.next() {
        match word.as_str() {
            "--out" | "--output" | "-o" => drop(given.next()),
            // Its value may look like a flag.
            "--node-arg" => words.extend([word].into_iter().chain(given.next()).cloned()),
            _ if word == "--resume"
                || ["--out=", "--output=", "-o"].iter().any(|flag| word.starts_with(flag)) => {}
            _ => words.push(word.clone()),
        }
    }
    words.extend(["--out".to_owned(), folder.display().to_string(), "--resume".to_owned()]);
    Some(format::command(&words))
}

pub(crate) fn explain_find(find: &Find) -> Option<ExplainCommand> {
    ExplainCommand::new(find.standing(), true, [find.check.as_str()])
}

/// For a verdict that no find explains.
pub(crate) fn explain(hunt: &Hunt) -> Option<ExplainCommand> {
    let is_of_find = hunt.finds.iter().any(|find| find.standing() == hunt.outcome);
    ExplainCommand::new(hunt.outcome, false, []).filter(|_| !is_of_find)
}

/// `linearizable, in the episode frozen`.
pub(crate) fn title(find: &Find) -> String {
    match &find.pattern {
        None if find.check == CheckName::CrashStates
            && let Some(cause) = &find.cause =>
        {
            format!("{}, after {cause}", find.check)
        }
        Some(files) if find.check == CheckName::CrashStates => format!("{}, at {files}", find.check),
        Some(pattern) => format!("{}, in the episode {pattern}", find.check),
        None => find.check.clone(),
    }
}

/// `in 3 runs, first after 41.0 s`.
pub(crate) fn frequency(find: &Find) -> String {
    let first = if find.runs > 1 { "first " } else { "" };
    let (runs, after) = (format::plural(find.runs, "run"), format::duration(find.after));
    let shards = match &find.shards[..] {
        [] => String::new(),
        [only] => format!(" of shard {only}"),
        several => format!(" of {} shards", several.len()),
    };
    format!("in {runs}{shards}, {first}after {after}")
}

/// For a find from a fast clock: how it has fared on the real one.
pub(crate) fn clock(find: &Find) -> Option<String> {
    let fast = find.fast_clock.as_ref()?;
    let real = match (&fast.on_real_clock, fast.tries) {
        (Some(_), _) => "it shows on the real clock too".to_owned(),
        (None, _) if fast.beside_others.is_some() => {
            "on the real clock it showed beside other clusters, and no run alone has confirmed it".to_owned()
        }
        (None, 0) => "no run has decided it on the real clock; `--clock-rate 1` hunts on that".to_owned(),
        (None, tries) => format!("it did not show in {} on the real clock", format::count(tries, "run")),
    };
    Some(format!("found with clocks {} times as fast; {real}", fast.rate))
}

/// The result of shrinking a find. An allowed anomaly is not shrunk.
pub(crate) fn reproduction(find: &Find) -> Option<String> {
    let result = match &find.reproduction {
        _ if find.outcome == Outcome::Pass => return None,
        Reproduction::NotTried { .. } if find.check == CheckName::CrashStates => return None,
        Reproduction::NotTried { why } => format!("not shrunk: {}", why_not_shrunk(*why)?),
        Reproduction::NotReproduced { runs } => {
            format!("not reproduced in {}; `chaos shrink` tries longer", format::count(runs, "run"))
        }
        Reproduction::Shrunk(shrunk) => {
            let early = if shrunk.is_minimal { "" } else { " (the search was cut short)" };
            let rate = match shrunk.runs {
                0 => "no time was left to measure how often it fails".to_owned(),
                runs => format!("it failed in {} of {}", shrunk.shown, format::count(runs, "run")),
            };
            format!("{}{early}; {rate}", shrunk.size)
        }
    };
    let is_minimal = matches!(&find.reproduction, Reproduction::Shrunk(shrunk) if shrunk.is_minimal);
    Some(match find.avoidable_wait.filter(|_| !is_minimal) {
        None => result,
        Some(wait) => format!(
            "{result}. The run waited {} for a recovery; `recovers_within` in the store file shortens that",
            format::duration(wait)
        ),
    })
}

fn why_not_shrunk(why: NotShrunk) -> Option<&'static str> {
    Some(match why {
        NotShrunk::Allowed | NotShrunk::Inconclusive | NotShrunk::CrashState => return None,
        NotShrunk::Unrecorded => "the record does not say why",
        NotShrunk::Pending => "the hunt is still at it, or was killed",
        NotShrunk::TurnedOff => "shrinking is turned off (give it time with `--shrink-for`)",
        NotShrunk::HuntOver => "the time of the hunt was over (raise `--for`)",
        NotShrunk::BudgetSpent => "too little time for shrinking was left (raise `--shrink-for`)",
        NotShrunk::RunTooLong => "its time for shrinking held no whole run (raise `--for` or `--shrink-for`)",
        NotShrunk::Interrupted => "the hunt was interrupted",
        NotShrunk::Error => "runs ended with an error",
    })
}

/// `18 pass, 2 violation`.
pub(crate) fn outcomes(hunt: &Hunt) -> String {
    let counts = hunt.counts.outcomes.iter();
    let counts = counts.map(|(outcome, count)| format!("{} {}", format::grouped(*count), outcome.name()));
    counts.collect::<Vec<_>>().join(", ")
}

/// `412 proven, 1,236 an hour`.
pub(crate) fn faults(hunt: &Hunt) -> Option<String> {
    const HOUR: f64 = 3600e9;
    let proven = hunt.counts.proven_faults.filter(|_| hunt.duration > 0)?;
    let hourly = (proven as f64 * HOUR / hunt.duration as f64).round() as u64;
    Some(format!("{} proven, {} an hour", format::grouped(proven), format::grouped(hourly)))
}

/// `compact 120, defragment 81`: how often each chore has succeeded, and why one never has.
pub(crate) fn chores(hunt: &Hunt) -> Option<String> {
    let chores = Some(&hunt.counts.chores).filter(|chores| !chores.is_empty())?;
    let counts = chores.0.iter().map(|(name, count)| format!("{name} {}", format::grouped(count.succeeded)));
    let parts = [Vec::from_iter(counts).join(", ")].into_iter().chain(chores.failures());
    Some(Vec::from_iter(parts).join("; "))
}

/// `2 of 3 reached; never: "a snapshot is sent"`.
pub(crate) fn assertions(hunt: &Hunt) -> Option<String> {
    let all = Some(&hunt.counts.assertions).filter(|all| !all.is_empty())?;
    let missed =
        Vec::from_iter(all.iter().filter(|(_, held)| !**held).map(|(message, _)| format!("{message:?}")));
    let never = if missed.is_empty() { String::new() } else { format!("; never: {}", missed.join(", ")) };
    Some(format!("{} of {} reached{never}", all.len() - missed.len(), all.len()))
}

/// `starting 20 %, episodes 61 %, …; 2.8 jobs at a time`. Simulated runs have no such times.
pub(crate) fn time_spent(hunt: &Hunt) -> Option<String> {
    let times = hunt.counts.times;
    hunt.counts.proven_faults.filter(|_| times.starting > 0 && hunt.duration > 0)?;
    let parts = [
        ("starting", times.starting),
        ("episodes", times.episodes),
        ("between them", times.between_episodes),
        ("final checks", times.final_checks),
        ("repeating alone", times.repeating),
        ("shrinking", times.shrinking),
    ];
    let total: f64 = parts.iter().map(|(_, time)| *time as f64).sum();
    let spent = parts.into_iter().filter(|(_, time)| *time > 0);
    let shares =
        Vec::from_iter(spent.map(|(name, time)| format!("{name} {:.0} %", 100.0 * time as f64 / total)));
    Some(format!("{}; {:.1} jobs at a time", shares.join(", "), total / hunt.duration as f64))
}

/// `210 ms to 1.40 s`.
pub(crate) fn failover_times(hunt: &Hunt) -> Option<String> {
    let (shortest, longest) = hunt.counts.failover_times?;
    let (shortest, longest) = (format::duration(shortest), format::duration(longest));
    Some(if shortest == longest { shortest } else { format!("{shortest} to {longest}") })
}

/// `9 of 11`: the reached situations, out of the reachable ones.
pub(crate) fn situations(hunt: &Hunt) -> String {
    let reached = hunt.counts.reached().count();
    format!("{reached} of {}", reached + hunt.counts.missed().count())
}

/// `412 of 2,030`: the reached cells, out of all.
pub(crate) fn cells(rows: &[CellRow<'_>]) -> String {
    let reached: usize = rows.iter().map(|row| row.reached).sum();
    let all = reached + rows.iter().map(|row| row.empty.len()).sum::<usize>();
    format!("{} of {}", format::grouped(reached as u64), format::grouped(all as u64))
}

/// The faults and roles that were drawn, and reached in no cluster.
pub(crate) fn never_hit(rows: &[CellRow<'_>]) -> Vec<String> {
    let groups = rows.chunk_by(|one, other| (one.fault, one.role) == (other.fault, other.role));
    let never = groups.filter(|same| same.iter().all(|row| row.reached == 0));
    never.map(|same| same[0].to_string()).collect()
}

/// A violation that is shrunk, and an allowed anomaly.
#[cfg(test)]
fn example_finds() -> Vec<Find> {
    let find = Find {
        outcome: Outcome::Violation,
        check: "linearizable".into(),
        pattern: Some("frozen".into()),
        cause: None,
        reason: "1 of 9 <reads> returned\u{1b} a stale value".into(),
        runs: 2,
        after: 41_000_000_000,
        folder: "runs/2".into(),
        avoidable_wait: None,
        fast_clock: None,
        shards: Vec::new(),
        reproduction: Reproduction::Shrunk(record::Shrunk {
            scenario: "finds/1/scenario.yaml".into(),
            size: "1 episode with 2 steps".into(),
            steps: vec!["pause old for 2T".into()],
            shown: 4,
            runs: 5,
            is_minimal: true,
            example: Some("finds/1/example".into()),
            command: ["chaos", "run", "a hunt/finds/1/scenario.yaml"].map(String::from).into(),
        }),
    };
    let allowed = Find {
        outcome: Outcome::Pass,
        check: "lost_writes".into(),
        pattern: None,
        reason: "1 of 8 acknowledged writes lost".into(),
        runs: 1,
        folder: "runs/1".into(),
        reproduction: Reproduction::NotTried { why: NotShrunk::Allowed },
        ..find.clone()
    };
    vec![find, allowed]
}

/// A hunt with a find of each kind, and a situation of each kind.
#[cfg(test)]
pub(crate) fn example() -> Hunt {
    use record::{HuntCounts, SituationCount};

    let situation = |name: &str, count, unreachable: Option<&str>| SituationCount {
        name: name.to_owned(),
        about: format!("the {name} one"),
        count,
        runs: count.min(1),
        unreachable: unreachable.map(str::to_owned),
    };
    let cell = |role, count| {
        let cell = record::Cell { fault: "kill".to_owned(), role, nodes: 3, in_force: None };
        (cell, count)
    };
    Hunt {
        started_at: "2026-01-02T03:04:05Z".into(),
        command: ["chaos", "hunt"].map(String::from).into(),
        store: "etcd 3.4.23".into(),
        engine: "process".into(),
        evidence: "all".into(),
        generator: 1,
        seed: 7,
        planned: 600_000_000_000,
        duration: 590_000_000_000,
        end: HuntEnd::Time,
        outcome: Outcome::Violation,
        reason: "1 find in 3 runs\n1 run was inconclusive".into(),
        finds: example_finds(),
        counts: HuntCounts {
            outcomes: [(Outcome::Pass, 1), (Outcome::Violation, 2)].into(),
            episodes: 40,
            acknowledged: 12_000,
            failover_times: Some((210_000_000, 1_400_000_000)),
            situations: vec![
                situation("reached", 5, None),
                situation("missed", 0, None),
                situation("impossible", 0, Some("etcd cannot skew clocks")),
            ],
            cells: record::Cells(
                [cell(record::TargetRole::Leader, 2), cell(record::TargetRole::Follower, 0)].into(),
            ),
            exclusions: [("damaged <files>".to_owned(), "it need not survive them".to_owned())].into(),
            ..HuntCounts::default()
        },
        runs: vec![record::HuntRun {
            shard: None,
            number: 2,
            seed: 8,
            nodes: 3,
            with: [("snapshot-count".to_owned(), "50".to_owned())].into(),
            failover_time: Some(210_000_000),
            episodes: 9,
            acknowledged: 4000,
            outcome: Outcome::Violation,
            allowed_anomaly: false,
            reason: "a stale value".into(),
            folder: Some("runs/2".into()),
        }],
        ..Hunt::default()
    }
}
