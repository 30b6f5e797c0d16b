//! The check `crash_states`.

use std::collections::BTreeSet;

use analysis::seconds;
use record::format::{count, duration, plural};
use record::{Check, CheckName, CheckStatus, Found, Nanos};
use serde::{Deserialize, Serialize};
use storefile::guarantees::{Allowance, Allows, Ending};

/// The directory of a run with its failed states.
pub const KEPT: &str = "crash-states";

/// What a user can do about writes that the tracer could not see.
pub const UNSEEN_ADVICE: &str =
    "list files without data under `node.no_data` in the store file, and keep all others in `{data}`";

/// What the nodes have done on their crash states.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct TriedStates {
    /// The number of states that the tracers have offered.
    pub offered: u64,
    pub tried: u64,
    /// The number of moments that the tried states are from.
    pub moments: u64,
    /// The number of reads of acknowledged writes, in all states.
    pub reads: u64,
    /// The number of new crash points without states, for lack of space.
    pub left_out: u64,
    /// How long all that has taken.
    pub time: Nanos,
    pub demand: Demand,
    pub purpose: Purpose,
    /// Whether the store did not serve after the run, so that no state was tried.
    #[serde(default)]
    pub is_store_down: bool,
    /// Which states were not tried, each with the reason.
    pub skipped: BTreeSet<String>,
    /// What the states may lack, or have too much of.
    pub unseen: Vec<String>,
    /// For each node whose states were not tried: how it has failed on its data without any loss.
    pub failed_controls: Vec<String>,
    /// One for each symptom and [cause](Origin::kind_of_cause).
    pub failures: Vec<FailedState>,
    /// For a hunt: the classes of the tried states.
    #[serde(skip)]
    pub classes: BTreeSet<String>,
}

/// Who has asked for the states.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Purpose {
    #[default]
    Scenario,
    /// The other checks of the run count even if no state can be tried.
    Hunt,
    /// Of one state that an earlier run has kept.
    Replay,
}

/// What a node has to do on a state.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Demand {
    /// It starts, and has every acknowledged write.
    #[default]
    Writes,
    /// The same if nothing was undone, as after a kill. Otherwise it starts: its manual allows it to lose writes in a power cut.
    WritesAfterKill,
    /// It starts: it is one of several nodes.
    StartAlone,
    /// It starts: its manual allows it to lose writes in a kill.
    Start,
}

impl Demand {
    /// What the only node of a store with these allowances has to do.
    pub fn of_single_node(allowances: &[Allowance]) -> Demand {
        let may_lose = |endings: &[Ending]| {
            allowances.iter().any(|one| match one.allows {
                Allows::LossInCrash { after, .. } => endings.contains(&after),
                allows => allows == Allows::Divergence,
            })
        };
        if may_lose(&[Ending::Restart, Ending::Crash]) {
            Demand::Start
        } else if may_lose(&[Ending::PowerLoss]) {
            Demand::WritesAfterKill
        } else {
            Demand::Writes
        }
    }

    /// Whether the node has to keep its writes in a state that lacks these changes.
    pub fn keeps_writes(self, undone: &[String]) -> bool {
        self == Demand::Writes || (self == Demand::WritesAfterKill && undone.is_empty())
    }

    /// Whether it has to in any state.
    pub fn has_reads(self) -> bool {
        self.keeps_writes(&[])
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct FailedState {
    pub origin: Origin,
    pub symptom: StateSymptom,
    /// Whether a second try has failed too.
    pub is_repeated: bool,
    /// The directory in which the state is kept.
    pub directory: Option<String>,
    /// The moment of the state, if it is of this run.
    pub cut_at: Option<Nanos>,
    /// The file of the last sync that the tracer has seen before that moment, and its time.
    pub last_sync: Option<(String, Nanos)>,
    /// Those of each of the [causes](Origin::causes), if the state is of this run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cause_times: Vec<CauseTimes>,
}

/// When an undone change was made, and the last sync that it has missed. Both count back from the cut, since a first start precedes the
/// clock of the run.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct CauseTimes {
    /// As in `write to wal/1.log`.
    pub what: String,
    /// Whether it needs a sync of a directory, and not of a file.
    pub is_of_name: bool,
    /// Of several writes, that of the last. `None` if it is not known.
    pub age: Option<Nanos>,
    /// `None` if the node has made no such sync with success.
    pub sync_age: Option<Nanos>,
}

impl CauseTimes {
    fn shown(&self, cut_at: Nanos) -> String {
        let when = |age: Nanos| match cut_at.checked_sub(age) {
            Some(at) => format!("at {}", seconds(at)),
            None => format!("{} before the cut", duration(age)),
        };
        let made = self.age.map_or_else(|| "at an unknown time".to_owned(), when);
        let synced = match self.sync_age {
            None => "never synced before the cut".to_owned(),
            // A later sync of the whole file would have saved the change.
            Some(age) if self.age.is_some_and(|made| age < made) => {
                format!("last synced {}, but only in part", when(age))
            }
            Some(age) => format!("last synced {}", when(age)),
        };
        let unsynced = if self.is_of_name { "its directory" } else { "the file" };
        format!("the undone {} was made {made}; {unsynced} was {synced}", self.what)
    }
}

/// Where a state comes from.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Origin {
    pub node: String,
    pub point: String,
    /// The kind of the file at that point.
    pub files: String,
    pub is_first_start: bool,
    /// The name of the model of the file system.
    pub model: String,
    /// The newest changes that the state lacks.
    pub undone: Vec<String>,
    /// If the state was reduced: the undone changes without any one of which the node does not fail in that way.
    #[serde(default)]
    pub causes: Vec<Cause>,
    /// Why its reduction has not come to an end.
    pub not_reduced: Option<String>,
}

/// An undone change that matters.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Cause {
    /// As in `write to wal/1.log (the file was not synced)`.
    pub shown: String,
    /// As in `write to wal/*.log`.
    pub kind: String,
}

impl Origin {
    /// Whether a kill leaves this state.
    pub fn is_of_kill(&self) -> bool {
        self.undone.is_empty() && self.causes.is_empty()
    }

    /// The same for all states that fail for one reason, on any node and in any run.
    pub fn kind_of_cause(&self) -> String {
        let kinds = BTreeSet::from_iter(self.causes.iter().map(|cause| cause.kind.as_str()));
        if self.is_of_kill() {
            format!("a kill at {}", self.files)
        } else if kinds.is_empty() {
            "a power cut that was not reduced to a change".to_owned()
        } else {
            format!("an undone {}", Vec::from_iter(kinds).join(" and "))
        }
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum StateSymptom {
    /// How the node has ended, or failed to serve.
    NoStart(String),
    /// Of so many keys that were read, these lacked an acknowledged write.
    Lost { read: u64, keys: Vec<LostKey> },
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct LostKey {
    pub key: String,
    pub acknowledged: Option<String>,
    /// When that value was acknowledged, if that was in this run.
    pub acknowledged_at: Option<Nanos>,
    pub found: Option<String>,
}

impl StateSymptom {
    pub fn is_loss(&self) -> bool {
        matches!(self, StateSymptom::Lost { .. })
    }

    /// Whether both lack a write of the same key, end with the same exit code or signal, or hang. A log varies with what the node finds.
    pub fn is_like(&self, other: &StateSymptom) -> bool {
        fn exit_in(how: &str) -> Option<(&'static str, &str)> {
            let before_log = how.split("; from ").next()?;
            ["exit code ", "signal "].into_iter().find_map(|words| {
                let (_, rest) = before_log.split_once(words)?;
                Some((words, rest.split(|letter: char| !letter.is_ascii_digit()).next()?))
            })
        }
        match (self, other) {
            (StateSymptom::NoStart(how), StateSymptom::NoStart(other)) => exit_in(how) == exit_in(other),
            (StateSymptom::Lost { keys, .. }, StateSymptom::Lost { keys: others, .. }) => {
                keys.iter().any(|one| others.iter().any(|other| one.key == other.key))
            }
            _ => false,
        }
    }
}

impl FailedState {
    pub fn is_loss(&self) -> bool {
        self.symptom.is_loss()
    }

    /// Where in its run folder the state is kept.
    pub fn kept(&self) -> Option<String> {
        let number: usize = self.directory.as_ref()?.rsplit_once('/')?.1.parse().ok()?;
        Some(format!("{KEPT}/{number}"))
    }

    fn what(&self) -> String {
        let node = &self.origin.node;
        match &self.symptom {
            StateSymptom::NoStart(_) => format!("{node} does not start"),
            StateSymptom::Lost { read, keys } => {
                format!("{node} loses {} of {}", keys.len(), plural(*read, "acknowledged write"))
            }
        }
    }

    fn cut(&self) -> String {
        let Origin { point, is_first_start, .. } = &self.origin;
        format!("the power was cut {point}{}", if *is_first_start { " in its first start" } else { "" })
    }

    pub fn found(&self) -> Found {
        let Origin { node, model, causes, .. } = &self.origin;
        let when = match causes.as_slice() {
            [] if self.origin.is_of_kill() => "after a kill".to_owned(),
            [] => "after a power cut".to_owned(),
            [cause] => format!("if a power cut undoes the {}", cause.kind),
            all => format!("if a power cut undoes {}", count(all.len(), "change")),
        };
        let shown = Vec::from_iter(causes.iter().map(|cause| cause.shown.as_str())).join(" and the ");
        Found {
            cause: (!causes.is_empty()).then(|| format!("the {shown}, undone in the {model} model")),
            time: self.cut_at,
            nodes: vec![node.clone()],
            replay: self.kept(),
            ..Found::new(format!("{} {when}", self.what()))
        }
    }

    /// What is known beside the [finding](FailedState::found) and the point of the cut.
    fn evidence(&self) -> Vec<String> {
        let Origin { model, undone, causes, not_reduced, .. } = &self.origin;
        let mut lines = Vec::from_iter(match &self.symptom {
            StateSymptom::NoStart(how) => Some(how.clone()),
            StateSymptom::Lost { keys, .. } => keys.first().map(|one| {
                let [found, acknowledged] =
                    [&one.found, &one.acknowledged].map(|value| value.as_deref().unwrap_or("no value"));
                let when = one
                    .acknowledged_at
                    .map_or_else(String::new, |at| format!(", which was acknowledged at {}", seconds(at)));
                format!("{} has {found} instead of {acknowledged}{when}", one.key)
            }),
        });
        lines.extend(self.cause_times.iter().filter_map(|times| Some(times.shown(self.cut_at?))));
        lines.extend(self.cut_at.map(|_| match &self.last_sync {
            Some((file, at)) => {
                format!("the last sync seen before the cut was of {file}, at {}", seconds(*at))
            }
            None => "no sync was seen before the cut".to_owned(),
        }));
        lines
            .extend(not_reduced.iter().map(|why| format!("which undone change matters is not known: {why}")));
        if self.origin.is_of_kill() {
            lines.push("nothing was undone, so a kill there is enough".to_owned());
        } else if causes.is_empty() || undone.len() > causes.len() {
            lines.push(format!("undone in the {model} model: {}", undone.join(", ")));
        }
        lines
    }

    /// All about a failure that is not the finding of the check.
    fn as_further(&self) -> Vec<String> {
        let Found { sentence, cause, time, .. } = self.found();
        let time = time.map_or_else(String::new, |at| format!(", at {}", seconds(at)));
        let mut lines = vec![format!("also: {sentence}; {}{time}", self.cut())];
        lines.extend(cause.map(|cause| format!("cause: {cause}")));
        lines.extend(self.evidence());
        lines.extend(self.directory.iter().map(|directory| {
            let words = ["chaos".to_owned(), "replay".to_owned(), directory.clone()];
            format!("repeat it with: {}", record::format::command(&words))
        }));
        lines
    }
}

impl TriedStates {
    /// The failure that decides the check.
    pub fn worst(&self) -> Option<&FailedState> {
        self.failures.iter().min_by_key(|failure| (!failure.is_repeated, !failure.is_loss()))
    }

    /// The other failures that were repeated.
    pub fn further_failures(&self) -> impl Iterator<Item = &FailedState> {
        self.failures.iter().filter(|failure| {
            failure.is_repeated && !self.worst().is_some_and(|worst| std::ptr::eq(worst, *failure))
        })
    }

    fn is_optional(&self) -> bool {
        self.is_store_down
            || self.purpose == Purpose::Hunt
            || (self.purpose == Purpose::Scenario && !self.demand.has_reads() && self.unseen.is_empty())
    }

    /// Why the tries prove nothing, although none has failed.
    pub fn shortcoming(&self) -> Option<String> {
        Some(match self.failed_controls.first().filter(|_| self.tried == 0) {
            _ if self.is_store_down => "the store did not serve after the run".to_owned(),
            _ if !self.unseen.is_empty() => {
                format!("no crash state has {}; {UNSEEN_ADVICE}", self.unseen.join(", "))
            }
            Some(how) if self.purpose == Purpose::Replay => {
                format!(
                    "the node fails even on the kept data without any loss, which may name the ports or paths of its run: {how}"
                )
            }
            Some(how) if self.demand == Demand::StartAlone => {
                format!("a node does not start without the others: {how}")
            }
            Some(how) => format!("the node fails even on its data without any loss: {how}"),
            None if self.tried == 0 => "no node has changed a file in `{data}`".to_owned(),
            None if self.demand.has_reads() && self.reads == 0 && self.purpose != Purpose::Replay => {
                let kill = if self.demand == Demand::Writes { "" } else { ", with nothing undone" };
                format!(
                    "none of {} was from after an acknowledged write{kill}",
                    plural(self.tried, "tried crash state")
                )
            }
            None => return None,
        })
    }

    pub(super) fn check(&self) -> Check {
        let (status, detail) = match self.worst() {
            Some(failure) => {
                let status = if failure.is_loss() { CheckStatus::Violation } else { CheckStatus::Liveness };
                let detail = format!("{}; {}", failure.what(), failure.cut());
                let check = CheckName::CrashStates.check(status, detail).with(failure.found());
                return if failure.is_repeated {
                    check
                } else {
                    check.in_doubt("a second try has not failed")
                };
            }
            None => match self.shortcoming() {
                None => (CheckStatus::Pass, self.summary()),
                Some(why) if self.tried == 0 && self.is_optional() => (CheckStatus::Skipped, why),
                Some(why) => (CheckStatus::Inconclusive, why),
            },
        };
        CheckName::CrashStates.check(status, detail)
    }

    /// What the reason of a verdict says about the states after its headline, which may be that of the worst failure.
    pub(super) fn statements(&self, has_decided: bool) -> Vec<String> {
        let worst = self.worst().into_iter().flat_map(|failure| {
            let also = (!has_decided).then(|| format!("also: {}", failure.found().sentence));
            also.into_iter().chain(failure.evidence())
        });
        worst
            .chain(self.further_failures().flat_map(FailedState::as_further))
            .chain((self.check().status == CheckStatus::Pass).then(|| format!("note: {}", self.summary())))
            .collect()
    }

    fn summary(&self) -> String {
        let states = format!(
            "{} of {} from {}",
            self.tried,
            plural(self.offered, "crash state"),
            plural(self.moments, "moment")
        );
        let more = match self.demand {
            Demand::Writes => format!(", and {} found each acknowledged write", plural(self.reads, "read")),
            Demand::WritesAfterKill => format!(
                ", and {} found each acknowledged write where nothing was undone; its manual allows a loss in the others",
                plural(self.reads, "read")
            ),
            Demand::StartAlone => "; only a cluster of one node is asked for its writes".to_owned(),
            Demand::Start => "; its manual allows it to lose writes".to_owned(),
        };
        let left_out = (self.left_out > 0)
            .then(|| format!("{}, for lack of space", count(self.left_out, "further crash point")));
        let controls = self
            .failed_controls
            .iter()
            .map(|how| format!("those of a node that fails without any loss ({how})"));
        let skipped =
            Vec::from_iter(left_out.into_iter().chain(self.skipped.iter().cloned()).chain(controls))
                .join(", and ");
        format!(
            "the store started on {states}{more}{}{skipped}",
            if skipped.is_empty() { "" } else { "; left out: " }
        )
    }
}

#[cfg(test)]
mod tests {
    use storefile::guarantees::{Crashed, Guarantees};

    use super::*;

    #[test]
    fn a_state_is_excused_only_by_the_ending_that_leaves_it() {
        for (after, in_kill, in_power_cut) in [
            (Ending::Restart, false, false),
            (Ending::Crash, false, false),
            (Ending::PowerLoss, true, false),
            (Ending::Restore, true, true),
            (Ending::Damage, true, true),
        ] {
            let mut guarantees = Guarantees::linearizable();
            guarantees.allow(Allows::LossInCrash { after, of: Crashed::Any, age: None }, "", "");
            let demand = Demand::of_single_node(&guarantees.allowances);
            let keeps = (demand.keeps_writes(&[]), demand.keeps_writes(&["write to log".to_owned()]));
            assert_eq!(keeps, (in_kill, in_power_cut), "{after:?}");
            let unread = TriedStates { demand, tried: 10, ..TriedStates::default() };
            assert_eq!(unread.check().status == CheckStatus::Inconclusive, in_kill, "{after:?}");
        }
    }

    #[test]
    fn a_lost_write_has_the_times_that_its_record_has() {
        let mut written = serde_json::json!({
            "origin": { "node": "n1", "point": "", "files": "", "is_first_start": false, "model": "ext4", "undone": [] },
            "symptom": { "lost": { "read": 1, "keys": [{ "key": "k1", "acknowledged": "v2" }] } },
            "is_repeated": true,
        });
        let lines = |written: &serde_json::Value| FailedState::deserialize(written).unwrap().evidence();
        assert_eq!(lines(&written)[0], "k1 has no value instead of v2");
        written["symptom"]["lost"]["keys"][0]["acknowledged_at"] = 1_250_000_000.into();
        written["cut_at"] = 1_500_000_000.into();
        written["last_sync"] = serde_json::json!(["log", 1_000_000_000]);
        assert_eq!(
            lines(&written)[..2],
            [
                "k1 has no value instead of v2, which was acknowledged at 1.25 s",
                "the last sync seen before the cut was of log, at 1.00 s"
            ]
        );
    }

    /// A node that does not start on a state without a write to the file `key1`.
    fn without_key() -> FailedState {
        let written = serde_json::json!({
            "origin": {
                "node": "n1", "point": "before `sync` of db", "files": "db", "is_first_start": false, "model": "ext4",
                "undone": ["write to key1 (the file was not synced)"],
            },
            "symptom": { "no-start": "it exited with exit code 1" },
            "is_repeated": true, "directory": "runs/a/crash-states/2", "cut_at": 5,
        });
        FailedState::deserialize(&written).unwrap()
    }

    #[test]
    fn a_finding_is_named_after_the_change_that_matters_and_not_after_the_cut() {
        let mut failure = without_key();
        let shown = failure.origin.undone[0].clone();
        failure.origin.causes.push(Cause { shown, kind: "write to key*".to_owned() });
        assert_eq!(failure.origin.kind_of_cause(), "an undone write to key*");
        let states = TriedStates { failures: vec![failure], ..TriedStates::default() };
        let found = Found {
            cause: Some("the write to key1 (the file was not synced), undone in the ext4 model".to_owned()),
            time: Some(5),
            nodes: vec!["n1".to_owned()],
            replay: Some("crash-states/2".to_owned()),
            ..Found::new("n1 does not start if a power cut undoes the write to key*")
        };
        assert_eq!(states.check().found.as_deref(), Some(&found));
        assert_eq!(
            states.statements(true),
            ["it exited with exit code 1", "no sync was seen before the cut"]
        );
    }

    #[test]
    fn either_symptom_has_the_times_of_the_change_that_matters_and_of_its_last_sync() {
        let key = LostKey { key: "k1".to_owned(), acknowledged: None, acknowledged_at: None, found: None };
        for symptom in [without_key().symptom, StateSymptom::Lost { read: 1, keys: vec![key] }] {
            let line = |what: &str, is_of_name, ages_ms: [Option<Nanos>; 2]| {
                let [age, sync_age] = ages_ms.map(|age| age.map(|ms| ms * 1_000_000));
                let cause_times = vec![CauseTimes { what: what.to_owned(), is_of_name, age, sync_age }];
                let (symptom, cut_at) = (symptom.clone(), Some(1_500_000_000));
                FailedState { symptom, cut_at, cause_times, ..without_key() }.evidence().remove(1)
            };
            assert_eq!(
                line("write to a", false, [Some(300), None]),
                "the undone write to a was made at 1.20 s; the file was never synced before the cut"
            );
            assert_eq!(
                line("creation of a", true, [Some(300), Some(1650)]),
                "the undone creation of a was made at 1.20 s; its directory was last synced 1.65 s before the cut"
            );
            assert_eq!(
                line("write to a", false, [Some(300), Some(100)]),
                "the undone write to a was made at 1.20 s; the file was last synced at 1.40 s, but only in part"
            );
            assert_eq!(
                line("write to a", false, [None, Some(500)]),
                "the undone write to a was made at an unknown time; the file was last synced at 1.00 s"
            );
        }
    }

    #[test]
    fn a_state_that_was_not_reduced_blames_no_file() {
        let mut failure = without_key();
        failure.origin.not_reduced = Some("the run was interrupted".to_owned());
        let Found { sentence, cause, .. } = failure.found();
        assert_eq!((sentence.as_str(), cause), ("n1 does not start after a power cut", None));
        assert_eq!(
            failure.evidence()[2],
            "which undone change matters is not known: the run was interrupted"
        );
        assert_eq!(failure.origin.kind_of_cause(), "a power cut that was not reduced to a change");
    }

    #[test]
    fn a_node_fails_in_the_same_way_if_it_ends_in_the_same_way() {
        let first =
            StateSymptom::NoStart("node n1 ended before it was ready (exit code 1); from log: a".into());
        let is_like = |how: &str| first.is_like(&StateSymptom::NoStart(how.to_owned()));
        assert!(is_like("node n1 exited with exit code 1; from log: signal 2"));
        assert!(!is_like("it exited with exit code 101") && !is_like("it was not ready after 20s"));
    }

    #[test]
    fn the_states_of_a_store_that_no_longer_serves_are_named_as_not_checked() {
        let check = |is_store_down| TriedStates { is_store_down, ..TriedStates::default() }.check();
        assert_eq!(check(false).status, CheckStatus::Inconclusive);
        assert_eq!(
            check(true),
            CheckName::CrashStates
                .check(CheckStatus::Skipped, "the store did not serve after the run".to_owned())
        );
    }
}
