//! Merges the records of shards into that of one hunt.
//!
//! The hunt is the one to which most records belong. A record of another one, and a second record of a shard, is left out: it is named,
//! and its violation still decides the outcome, but its runs and finds are not counted.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use record::{
    Find, Hunt, HuntCounts, HuntEnd, HuntRun, MergedShard, Outcome, Reproduction, Shard, ShardState,
};

use super::verdict::{judge, lack_of_verdicts};
use super::{RUNS_LISTED_MAX, UNDECIDED_KEPT_MAX, differences, is_decided};

/// The options in which the shards of one hunt may differ.
const OWN_OPTIONS: [&str; 2] = ["--shard", "--on"];

/// A directory that was given as that of a shard, with its record, or the reason why that cannot be read.
pub(crate) struct Source {
    pub(crate) folder: PathBuf,
    pub(crate) record: Result<Hunt, String>,
}

/// A merged hunt.
pub(crate) struct Merged {
    pub(crate) hunt: Hunt,
    /// The directories that the record refers to, each with the directory of its shard and its path there.
    pub(crate) folders: BTreeMap<String, (PathBuf, String)>,
}

/// A readable record of a shard.
#[derive(Clone, Copy)]
struct Part<'a> {
    shard: Shard,
    folder: &'a Path,
    hunt: &'a Hunt,
}

/// Merges the records; nothing if none is of a shard.
pub(crate) fn merge(sources: &[Source]) -> Option<Merged> {
    let mut parts: Vec<Part<'_>> = sources.iter().filter_map(Part::of).collect();
    // Of two records of one shard, the more complete one counts.
    parts.sort_by_key(|part| {
        (part.shard.number(), Reverse((part.hunt.end.is_final(), part.hunt.counts.runs())))
    });
    let (counted, mut shards) = select(&parts)?;
    shards.extend(sources.iter().filter(|source| Part::of(source).is_none()).map(unusable));
    let first = counted.first()?;
    let is_absent = |shard: &Shard| counted.iter().all(|part| part.shard.number() != shard.number());
    shards.extend(first.shard.all().filter(is_absent).map(missing));
    shards.sort_by_key(|one| one.shard.map_or(u32::MAX, Shard::number));

    let (mut counts, mut folders) = (HuntCounts::default(), BTreeMap::new());
    counted.iter().for_each(|part| counts.add(&part.hunt.counts));
    let finds = finds(&counted, &mut folders);
    let hunts = || counted.iter().map(|part| part.hunt);
    let mut options = first.hunt.options.clone();
    options.retain(|name, _| !OWN_OPTIONS.contains(&name.as_str()));
    let mut hunt = Hunt {
        started_at: hunts().map(|hunt| &hunt.started_at).min()?.clone(),
        // A shard without a run has not learnt the version.
        store: hunts().map(|hunt| &hunt.store).max_by_key(|store| store.len())?.clone(),
        duration: hunts().map(|hunt| hunt.duration).max()?,
        end: end(&counted),
        runs: runs(&counted, &mut folders),
        options,
        shards,
        counts,
        finds,
        shard: None,
        error: None,
        checkpoint: None,
        ..first.hunt.clone()
    };
    judge(&mut hunt);
    Some(Merged { hunt, folders })
}

/// The records that count, and an entry for each record.
fn select<'a>(parts: &[Part<'a>]) -> Option<(Vec<Part<'a>>, Vec<MergedShard>)> {
    let agreeing = |one: &Part<'_>| parts.iter().filter(|other| other.mismatch(one).is_none()).count();
    let most = parts.iter().min_by_key(|one| Reverse(agreeing(one)))?;
    // A record without the version of its store agrees with every version, so another one has to say which is meant.
    let candidates = parts.iter().filter(|one| one.mismatch(most).is_none());
    let model =
        candidates.min_by_key(|one| Reverse((one.hunt.store != one.hunt.store_name(), agreeing(one))))?;
    let (mut counted, mut entries) = (Vec::<Part<'_>>::new(), Vec::new());
    for part in parts {
        let twin = counted.iter().find(|other| other.shard.number() == part.shard.number());
        entries.push(match (part.mismatch(model), twin) {
            (Some(why), _) => left_out(part.folder, part.hunt, ShardState::Mismatched, why),
            (None, Some(twin)) => {
                let why = format!("the one in {} is counted", twin.folder.display());
                left_out(part.folder, part.hunt, ShardState::Duplicate, why)
            }
            (None, None) => {
                counted.push(*part);
                part.counted()
            }
        });
    }
    Some((counted, entries))
}

impl<'a> Part<'a> {
    fn of(source: &'a Source) -> Option<Part<'a>> {
        let hunt = source.record.as_ref().ok()?;
        Some(Part { shard: hunt.shard?, folder: &source.folder, hunt })
    }

    /// How this shard differs from one of the hunt, if it does.
    fn mismatch(&self, model: &Part<'_>) -> Option<String> {
        let (own, theirs) = (self.hunt, model.hunt);
        let facts = |part: &Part<'_>| {
            [
                format!("{} shards", part.shard.count()),
                format!("generator {}", part.hunt.generator),
                format!("chaos {}", part.hunt.tool_version.as_deref().unwrap_or_default()),
            ]
        };
        let store = own.has_other_version_than(&theirs.store);
        let store = store.then(|| (own.store.clone(), theirs.store.clone()));
        let facts = facts(self).into_iter().zip(facts(model)).chain(store);
        let facts = facts.filter(|(own, theirs)| own != theirs);
        let options =
            differences(&own.options, &theirs.options).filter(|(name, _)| !OWN_OPTIONS.contains(name));
        let all: Vec<String> = facts
            .map(|(own, theirs)| format!("{own} instead of {theirs}"))
            .chain(options.map(|(_, text)| text))
            .collect();
        (!all.is_empty()).then(|| format!("it has {}", all.join(", ")))
    }

    fn counted(&self) -> MergedShard {
        let hunt = self.hunt;
        let has_violation = hunt.finds.iter().any(|find| find.standing() >= Outcome::Liveness);
        let (state, outcome, reason) = match (hunt.end, &hunt.error) {
            (HuntEnd::Error, error) | (_, error @ Some(_)) => {
                let reason = error.as_ref().and_then(|error| error.lines().next());
                (ShardState::Failed, Outcome::Error, reason.map(str::to_owned))
            }
            (HuntEnd::Unfinished | HuntEnd::Interrupted, _) => {
                (ShardState::Unfinished, Outcome::Inconclusive, None)
            }
            (HuntEnd::Time | HuntEnd::FirstFind, _) => {
                match lack_of_verdicts(hunt).filter(|_| !has_violation) {
                    Some((outcome, reason)) => (ShardState::Undecided, outcome, Some(reason)),
                    None => (ShardState::Finished, Outcome::Pass, None),
                }
            }
        };
        MergedShard { state, outcome, reason, ..entry(self.folder, hunt) }
    }

    /// The path in the merged hunt of a path in this shard: `runs/7` of shard 2 becomes `runs/2-7`.
    fn moved(&self, path: &str) -> String {
        match path.split_once('/') {
            Some((top, rest)) => format!("{top}/{}-{rest}", self.shard.index()),
            None => format!("{}-{path}", self.shard.index()),
        }
    }

    /// Like [`Part::moved`], for a directory that the merged hunt is to have.
    fn keep(&self, path: &str, folders: &mut BTreeMap<String, (PathBuf, String)>) -> String {
        let moved = self.moved(path);
        folders.insert(moved.clone(), (self.folder.to_owned(), path.to_owned()));
        moved
    }
}

fn missing(shard: Shard) -> MergedShard {
    MergedShard {
        shard: Some(shard),
        source: None,
        state: ShardState::Missing,
        outcome: Outcome::Inconclusive,
        reason: None,
        seed: None,
        runs: 0,
        duration: 0,
    }
}

fn entry(folder: &Path, hunt: &Hunt) -> MergedShard {
    MergedShard {
        shard: hunt.shard,
        source: Some(folder.display().to_string()),
        state: ShardState::Finished,
        outcome: Outcome::Pass,
        reason: None,
        seed: Some(hunt.seed),
        runs: hunt.counts.runs(),
        duration: hunt.duration,
    }
}

fn left_out(folder: &Path, hunt: &Hunt, state: ShardState, mut reason: String) -> MergedShard {
    let worst = hunt.finds.iter().min_by_key(|find| Reverse(find.standing()));
    let violation = worst.filter(|find| find.standing() >= Outcome::Liveness);
    if let Some(find) = violation {
        reason += &format!("; it has found a {}: {}", find.outcome.name(), find.reason);
    }
    MergedShard {
        state,
        outcome: violation.map_or(Outcome::Inconclusive, |find| find.outcome.max(Outcome::Inconclusive)),
        reason: Some(reason),
        ..entry(folder, hunt)
    }
}

/// The entry of a record that is unreadable, or not of a shard.
fn unusable(source: &Source) -> MergedShard {
    match &source.record {
        Ok(hunt) => left_out(&source.folder, hunt, ShardState::Mismatched, "it has no --shard".to_owned()),
        Err(why) => MergedShard {
            state: ShardState::Unreadable,
            outcome: Outcome::Error,
            reason: Some(why.clone()),
            seed: None,
            ..entry(&source.folder, &Hunt::default())
        },
    }
}

/// The end of the shard that is furthest from having had its time.
fn end(counted: &[Part<'_>]) -> HuntEnd {
    use HuntEnd::{Error, FirstFind, Interrupted, Time, Unfinished};
    if counted.iter().any(|part| part.shard.count() as usize != counted.len()) {
        return Unfinished;
    }
    let mut ends = [Unfinished, Interrupted, Error, FirstFind].into_iter();
    ends.find(|end| counted.iter().any(|part| part.hunt.end == *end)).unwrap_or(Time)
}

/// Each find once, with the run and the scenario of the shard that has shrunk it best.
fn finds(counted: &[Part<'_>], folders: &mut BTreeMap<String, (PathBuf, String)>) -> Vec<Find> {
    let mut groups: Vec<Vec<(&Part<'_>, &Find)>> = Vec::new();
    for part in counted {
        for find in &part.hunt.finds {
            match groups.iter_mut().find(|group| group[0].1.is_same(find)) {
                Some(group) => group.push((part, find)),
                None => groups.push(vec![(part, find)]),
            }
        }
    }
    let merged = groups.iter().filter_map(|group| {
        let all = || group.iter().map(|(_, find)| *find);
        let (part, best) = group.iter().min_by_key(|(_, find)| crate::view::hunt::rank(find))?;
        let mut find = Find {
            runs: all().fold(0, |sum, find| find.runs.saturating_add(sum)),
            after: all().map(|find| find.after).min()?,
            shards: group.iter().map(|(part, _)| part.shard.index()).collect(),
            folder: part.keep(&best.folder, folders),
            ..(*best).clone()
        };
        if let Some(fast) = &mut find.fast_clock {
            fast.on_real_clock = best.on_real_clock().map(|run| part.keep(run, folders));
            fast.beside_others = best.beside_others().map(|run| part.keep(run, folders));
        }
        if let Reproduction::Shrunk(shrunk) = &mut find.reproduction {
            if let Some((folder, _)) = shrunk.scenario.rsplit_once('/') {
                part.keep(folder, folders);
            }
            let scenario = part.moved(&shrunk.scenario);
            for word in shrunk.command.iter_mut().filter(|word| word.ends_with(&shrunk.scenario)) {
                word.clone_from(&scenario);
            }
            shrunk.scenario = scenario;
            shrunk.example = shrunk.example.as_deref().map(|example| part.moved(example));
        }
        Some(find)
    });
    let mut merged: Vec<Find> = merged.collect();
    merged.sort_by_key(|find| find.after);
    merged
}

/// The first runs of each shard, those of the finds in `folders`, the inconclusive ones that are kept, and examples of the other undecided ones.
fn runs(counted: &[Part<'_>], folders: &mut BTreeMap<String, (PathBuf, String)>) -> Vec<HuntRun> {
    let (mut runs, mut examples) = (Vec::new(), BTreeMap::<Outcome, u64>::new());
    for part in counted {
        for (place, run) in part.hunt.runs.iter().enumerate() {
            let is_kept = |folder: &&String| {
                if is_decided(run.outcome) {
                    return folders.contains_key(&part.moved(folder));
                }
                let seen = examples.entry(run.outcome).or_default();
                *seen += 1;
                // Beyond its examples, a shard keeps an inconclusive run only for a proof or a missed deadline.
                run.outcome == Outcome::Inconclusive || *seen <= UNDECIDED_KEPT_MAX
            };
            let kept = run.folder.as_ref().filter(is_kept);
            if kept.is_some() || place < RUNS_LISTED_MAX / counted.len() {
                runs.push(HuntRun {
                    shard: Some(part.shard.index()),
                    folder: kept.map(|folder| part.keep(folder, folders)),
                    ..run.clone()
                });
            }
        }
    }
    runs
}
