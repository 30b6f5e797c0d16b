//! Chooses among the sources of a restore the one that has all acknowledged writes of the others.
//!
//! That is the one with the most up-to-date log, as in an election (§5.4.1 of the Raft paper), with two exceptions. A node
//! that has lost an unknown part of its data comes last: it may have reached a later term without acknowledged writes. And
//! sources that contradict each other cannot be ranked at all.

use std::path::{Path, PathBuf};

use super::RestoreError;
use super::source::{History, RestoredState};
use crate::identity::format_id;

/// A source that was read.
struct Candidate<'a> {
    path: &'a Path,
    history: History,
    cluster_id: u64,
}

impl Candidate<'_> {
    fn describe(&self) -> String {
        let (path, last) = (self.path.display(), self.history.last);
        let loss = if self.history.has_unknown_loss { ", and has lost acknowledged data" } else { "" };
        format!("{path} ends at index {} of term {}{loss}", last.index, last.term)
    }
}

/// Reads all sources, and returns the best. Keeps at most two states in memory.
pub(super) fn choose(
    sources: &[PathBuf],
    accept_data_loss: bool,
    read: impl Fn(&Path) -> Result<RestoredState, RestoreError>,
) -> Result<(&Path, RestoredState), RestoreError> {
    let (mut candidates, mut unusable) = (Vec::new(), Vec::new());
    let mut best: Option<(usize, RestoredState)> = None;
    let rank = |state: &RestoredState| (!state.history.has_unknown_loss, state.history.last);
    for path in sources {
        let state = match read(path) {
            Ok(state) => state,
            Err(error @ (RestoreError::Damaged(_) | RestoreError::Empty(_))) if sources.len() > 1 => {
                unusable.push(format!("{} is unusable: {error}", path.display()));
                continue;
            }
            Err(error) => return Err(error),
        };
        candidates.push(Candidate {
            path,
            history: state.history.clone(),
            cluster_id: state.store.cluster_id(),
        });
        if best.as_ref().is_none_or(|(_, best)| rank(&state) > rank(best)) {
            best = Some((candidates.len() - 1, state));
        }
    }
    let Some((at, mut state)) = best else {
        return Err(RestoreError::Damaged(unusable.join("; ")));
    };
    check_one_cluster(&candidates)?;
    let chosen = candidates.remove(at);
    if chosen.history.has_unknown_loss && !accept_data_loss {
        return Err(RestoreError::Usage(format!(
            "the node of {} has lost an unknown number of acknowledged writes: its disk has dropped writes, or its directory is an \
             older copy or was being refilled. Name the directories of all remaining nodes and your newest backup, and the best one is \
             chosen. If there is no other, add --accept-data-loss",
            chosen.path.display()
        )));
    }
    for other in &candidates {
        check_agreement(&chosen, other)?;
        let more = if chosen.history.contains(other.history.last) {
            ""
        } else {
            "; it has entries that the chosen source lacks"
        };
        state.warnings.push(format!("not used: {}{more}", other.describe()));
    }
    state.warnings.extend(unusable);
    Ok((chosen.path, state))
}

fn check_one_cluster(candidates: &[Candidate<'_>]) -> Result<(), RestoreError> {
    let mut known = candidates.iter().filter(|candidate| candidate.cluster_id != 0);
    let first = known.next();
    match first.and_then(|first| Some((first, known.find(|other| other.cluster_id != first.cluster_id)?))) {
        None => Ok(()),
        Some((one, other)) => Err(RestoreError::Usage(format!(
            "{} belongs to cluster {}, {} to cluster {}; name only sources of one cluster",
            one.path.display(),
            format_id(one.cluster_id),
            other.path.display(),
            format_id(other.cluster_id)
        ))),
    }
}

/// Refuses to pass over a source that may have acknowledged writes which the chosen one lacks.
fn check_agreement(chosen: &Candidate<'_>, other: &Candidate<'_>) -> Result<(), RestoreError> {
    if other.history.has_unknown_loss {
        return Ok(());
    }
    let committed = other.history.committed;
    let why = match [other, chosen].into_iter().find(|one| one.history.is_quarantined) {
        Some(one) => format!("the node of {} is quarantined", one.path.display()),
        None if chosen.history.contains(committed) => return Ok(()),
        None => {
            format!("only the second has the committed entry {} of term {}", committed.index, committed.term)
        }
    };
    Err(RestoreError::Usage(format!(
        "the sources contradict each other, and each may have acknowledged writes that the other lacks: {}, {}, and {why}. \
         Restore each by itself into its own --data-dir, and keep the one whose data you need",
        chosen.describe(),
        other.describe()
    )))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kv::Store;
    use crate::raft::Position;

    /// Reads a source from its name: the term of each entry, a bar after the committed ones, and remarks.
    fn read(path: &Path) -> Result<RestoredState, RestoreError> {
        let name = path.to_str().unwrap();
        let log = name.split(' ').next().unwrap();
        let (committed, rest) = log.split_once('|').ok_or(RestoreError::Damaged("rotten".to_owned()))?;
        let terms = committed.bytes().chain(rest.bytes()).map(|digit| u64::from(digit - b'0'));
        let entries = [0].into_iter().chain(terms).zip(0..);
        let entries: Vec<Position> = entries.map(|(term, index)| Position { term, index }).collect();
        let history = History {
            last: *entries.last().unwrap(),
            committed: entries[committed.len()],
            term_runs: entries,
            has_unknown_loss: name.contains("lost"),
            is_quarantined: name.contains("quarantined"),
        };
        Ok(RestoredState {
            store: Store::default().with_cluster_id(1 + u64::from(name.contains("foreign"))),
            history,
            warnings: Vec::new(),
        })
    }

    /// The chosen source with the warnings, or the error. The order of the sources must not matter.
    fn chosen(sources: &[&str], accept_data_loss: bool) -> Result<String, String> {
        let mut sources: Vec<PathBuf> = sources.iter().map(PathBuf::from).collect();
        let mut run = || {
            sources.reverse();
            let (path, state) =
                choose(&sources, accept_data_loss, read).map_err(|error| error.to_string())?;
            Ok::<_, String>((path.display().to_string(), state.warnings.join("\n")))
        };
        let (reversed, found) = (run(), run());
        let name = |found: &Result<(String, String), String>| found.clone().ok().map(|(name, _)| name);
        assert_eq!(name(&reversed), name(&found));
        found.map(|(name, warnings)| format!("{name}\n{warnings}"))
    }

    #[test]
    fn the_most_up_to_date_log_is_chosen_unless_it_knows_of_a_loss() {
        for (sources, expected, warning) in [
            (&["11|", "11|22", "1|1111"][..], "11|22", "not used: 11| ends at index 2"),
            (&["113| lost", "11222|"], "11222|", "has entries that the chosen source lacks"),
            (&["113| lost", "11222| quarantined"], "11222| quarantined", "has lost"),
            (&["rotten", "1|"], "1|", "rotten is unusable"),
        ] {
            let found = chosen(sources, false).unwrap();
            assert!(found.starts_with(&format!("{expected}\n")) && found.contains(warning), "{found}");
        }
        let lost = chosen(&["11| lost", "113| lost"], true).unwrap();
        assert!(lost.starts_with("113| lost\n"), "{lost}");
    }

    #[test]
    fn no_choice_is_made_that_may_lose_acknowledged_writes() {
        for (sources, why) in [
            (&["113| lost"][..], "--accept-data-loss"),
            (&["113| lost", "11| lost", "rotten"], "--accept-data-loss"),
            (&["113|", "11222|"], "only the second has the committed entry 5 of term 2"),
            (&["1133333|", "11222|"], "only the second has the committed entry 5"),
            (&["11222|2", "11222| quarantined"], "is quarantined"),
            (&["11|", "111| foreign"], "only sources of one cluster"),
            (&["rotten", "rotten"], "unusable"),
        ] {
            let refused = chosen(sources, false).unwrap_err();
            assert!(refused.contains(why), "{sources:?}: {refused}");
        }
    }
}
