//! The record with which a hunt starts: a new one, or that of a hunt that was stopped.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use hosts::place::Inventory;
use record::{Checkpoint, Hunt, HuntCounts, HuntEnd, NotShrunk, Outcome, Reproduction};
use reports::differences;
use scenario::{Generator, Scenario, Store};
use sha2::{Digest, Sha256};

use super::{Options, reach};
use crate::program;
use crate::scheduler::JOBS_MAX;

/// The option that stands for the planted bugs.
const PLANTED: &str = "planted bugs";
/// Enough of a digest to tell two files apart.
const DIGITS: usize = 12;

/// Parses a command line of `chaos hunt`. Earlier releases recorded their options only there.
pub type ParseHunt = fn(&[String]) -> Option<Options>;

/// The record of a hunt that begins now.
pub(super) fn new_record(given: &Options, scenario: &Scenario, place: Option<&Inventory>) -> Hunt {
    let store = &scenario.cluster.target.value;
    let seed = given.seed.unwrap_or_else(record::drawn_seed);
    // The reference store is a part of this program.
    let is_own = *store == Store::Raft && !runner::is_external(place);
    let version = if is_own { concat!(" ", env!("CARGO_PKG_VERSION")) } else { "" };
    Hunt {
        started_at: record::rfc3339(record::unix_time_ms()),
        tool_version: Some(env!("CARGO_PKG_VERSION").to_owned()),
        command: program::with_planted_bugs(record::format::command_line()),
        options: options(given, store),
        shard: given.shard,
        store: name_of(store) + version,
        settings: Some(runner::non_default_settings(
            scenario,
            &given.flags.node_arguments,
            runner::is_external(place),
        )),
        engine: given.flags.engine.to_string(),
        evidence: scenario.demands.evidence().to_string(),
        generator: Generator::VERSION,
        seed: given.shard.map_or(seed, |shard| shard.first_seed(seed)),
        planned: given.time.0.as_nanos() as u64,
        counts: HuntCounts { situations: reach::situations(scenario, place), ..HuntCounts::default() },
        ..Hunt::default()
    }
}

pub(super) fn name_of(store: &Store) -> String {
    store.file().map_or_else(|| store.to_string(), |file| file.name.to_string())
}

/// The flags, and what else has to be the same for runs to be of the same hunt.
fn options(given: &Options, store: &Store) -> BTreeMap<String, String> {
    let mut options = given.recorded(&name_of(store));
    options.insert(PLANTED.to_owned(), program::planted_bugs().unwrap_or_default());
    let short = |digest: String| digest.chars().take(DIGITS).collect::<String>();
    // Line ends differ between checkouts.
    let file = store.user_file().map(|file| Sha256::digest(file.text.replace("\r\n", "\n")));
    let file = file.map(|digest| short(digest.iter().map(|byte| format!("{byte:02x}")).collect()));
    options.insert("store file".to_owned(), file.unwrap_or_default());
    // The runs report the version of a user's store, which may depend on its settings. That of other hosts is not known here.
    let has_version = store.file().is_some_and(|file| file.version.is_some());
    if has_version && store.user_file().is_none() && given.flags.on.is_none() {
        options.extend(store.version().map(|version| ("store version".to_owned(), version)));
    }
    // The reference store is a part of this program.
    if *store == Store::Raft {
        options.extend(record::own_sha256().map(|digest| ("chaos build".to_owned(), short(digest))));
    }
    options
}

/// The record of the hunt in `folder`, ready to go on. Returns an error message if it cannot with these options.
pub fn resumed(
    mut hunt: Hunt,
    folder: &Path,
    given: &Options,
    store: &Store,
    parse: ParseHunt,
) -> Result<Hunt, String> {
    let refuse = |why: String| {
        record::format::printable(&format!(
            "error: the hunt in {} cannot be resumed: {why}",
            folder.display()
        ))
    };
    if hunt.is_merged() {
        return Err(refuse("it was merged from shards; resume those, and merge them again".to_owned()));
    }
    if !(1..=Generator::VERSION).contains(&hunt.generator) {
        return Err(refuse(format!("this version has no generator {}; update `chaos`", hunt.generator)));
    }
    if hunt.options.is_empty() {
        let unknown = || refuse("this version cannot parse the command in its record".to_owned());
        hunt.options = options_of_earlier_release(&hunt, parse).ok_or_else(unknown)?;
    }
    let options = options(given, store);
    let changes = Vec::from_iter(differences(&options, &hunt.options).map(|(_, text)| text));
    if !changes.is_empty() {
        let changes = changes.join(", ");
        return Err(refuse(format!(
            "this command has {changes}; use what the hunt began with, or name a new directory with --out"
        )));
    }
    hunt.options.extend(options);
    if hunt.checkpoint.is_none() {
        hunt.checkpoint = Some(checkpoint_of_earlier_release(&mut hunt));
    }
    if !hunt.end.is_final() {
        (hunt.end, hunt.error) = (HuntEnd::Unfinished, None);
        hunt.counts.resumed += 1;
    }
    hunt.continued_at = Some(record::rfc3339(record::unix_time_ms()));
    Ok(hunt)
}

fn options_of_earlier_release(hunt: &Hunt, parse: ParseHunt) -> Option<BTreeMap<String, String>> {
    let (bugs, command) = program::split_planted_bugs(&hunt.command);
    let mut options = parse(command)?.recorded(hunt.store_name());
    options.insert(PLANTED.to_owned(), bugs.cloned().unwrap_or_default());
    Some(options)
}

/// Earlier releases counted the runs that a stop cut short, and did not record which ones were under way. That shows in the list of runs,
/// if it is complete. Otherwise, the hunt goes on behind every seed that it may have counted.
fn checkpoint_of_earlier_release(hunt: &mut Hunt) -> Checkpoint {
    let (counted, listed) = (hunt.counts.runs(), hunt.runs.len() as u64);
    let most = counted.saturating_add(JOBS_MAX.into());
    let started_runs = match hunt.runs.iter().map(|run| run.number).max() {
        last if listed == counted => last.unwrap_or(0).min(most),
        _ => most,
    };
    let mut open_runs = BTreeSet::from_iter((1..=started_runs).take_while(|_| listed == counted));
    for run in &hunt.runs {
        open_runs.remove(&run.number);
    }
    if !hunt.end.is_final() {
        hunt.counts.outcomes.remove(&Outcome::Interrupted);
        for run in hunt.runs.extract_if(.., |run| run.outcome == Outcome::Interrupted) {
            hunt.counts.episodes = hunt.counts.episodes.saturating_sub(run.episodes);
            hunt.counts.acknowledged = hunt.counts.acknowledged.saturating_sub(run.acknowledged);
            open_runs.insert(run.number);
        }
    }
    let to_shrink = hunt.finds.iter().filter(|find| match find.reproduction {
        Reproduction::NotTried { why: NotShrunk::Pending | NotShrunk::Interrupted } => true,
        Reproduction::NotTried { why: NotShrunk::Unrecorded } => find.outcome != Outcome::Pass,
        _ => false,
    });
    Checkpoint {
        started_runs,
        open_runs: open_runs.into_iter().collect(),
        to_shrink: to_shrink.map(|find| find.folder.clone()).collect(),
        ..Checkpoint::default()
    }
}
