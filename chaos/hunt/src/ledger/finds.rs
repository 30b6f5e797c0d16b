//! What a run has found: one find for each cause that its record can tell from the others.

use judge::crash_states::FailedState;
use judge::facts::{FailedNode, FailureKind};
use judge::symptom::Symptom;
use record::nanos::to_nanos;
use record::{Check, CheckName, CheckStatus, FastClockFind, Find, NotShrunk, Outcome, Reproduction};
use scenario::workloads::KINDS;

use super::{Confirmation, Ended, headline};

/// So many words tell a cause.
const WORDS_MAX: usize = 32;
/// How the runtimes of Rust, Go, C and Java begin their last words.
const PANIC_WORDS: [&str; 4] = ["panic", "assert", "fatal error", "exception"];
const SOURCE_ENDINGS: [&str; 7] = ["rs", "go", "c", "cc", "cpp", "h", "java"];

/// The first check of the workload that a check is of, unless that is the load on the keys. One can fail while the others are sound.
fn workload_of(check: &Check) -> Option<CheckName> {
    let name = CheckName::parse(&check.name)?;
    let mut kinds = KINDS.iter().map(|kind| kind.info().checks);
    let own = kinds.find(|checks| checks.iter().any(|(other, _)| *other == name)).map(|checks| checks[0].0);
    own.or(matches!(name, CheckName::Watches | CheckName::Scans).then_some(name))
}

/// The first words of a text, without those that have digits, as the names of nodes and keys, times and addresses do.
fn words(text: &str) -> String {
    let words = text.split(|letter: char| !letter.is_alphanumeric());
    let words = words.filter(|word| word.len() > 1 && word.chars().all(char::is_alphabetic));
    Vec::from_iter(words.take(WORDS_MAX)).join(" ")
}

/// What a node has said from its panic, exception or failed assertion on, with the top of its stack.
fn panic_of(failed: &FailedNode) -> Option<&str> {
    let lower = failed.message.to_ascii_lowercase();
    // The path of its log comes first, and may have any word.
    let from = lower.find("log: ").unwrap_or(0);
    // Python names the exception last.
    if lower[from..].contains("traceback (most recent call last)") {
        return failed.message.rsplit(" | ").next();
    }
    let start = from + PANIC_WORDS.iter().filter_map(|word| lower[from..].find(word)).min()?;
    let word = lower[..start].rfind(' ').map_or(0, |blank| blank + 1);
    failed.message[word..].split(" | …").next()
}

/// What tells a panic from others: its words, and the first place in the source that it names. The text of an assertion never varies.
fn cause_of(failed: &FailedNode, panic: &str) -> String {
    if failed.kind == FailureKind::Assertion {
        return panic.to_owned();
    }
    let place = panic.split([' ', '/', '(', ')']).find_map(|word| {
        let mut parts = word.split(':');
        let (file, line) = (parts.next()?, parts.next()?.parse::<u32>().ok()?);
        SOURCE_ENDINGS.contains(&file.rsplit_once('.')?.1).then(|| format!(" {file}:{line}"))
    });
    words(panic) + &place.unwrap_or_default()
}

impl Ended<'_> {
    /// All finds that this run would be the first of. The one that has decided its verdict comes first.
    pub(super) fn finds(&self) -> Vec<Find> {
        let mut finds = Vec::from_iter(self.find().or_else(|| self.find_in_doubt()));
        for find in self.finds_of_workloads().chain(self.finds_of_panics()).chain(self.finds_of_states()) {
            finds.extend((!finds.iter().any(|known| known.is_same(&find))).then_some(find));
        }
        finds
    }

    fn pattern(&self, outcome: Outcome, episode: Option<usize>) -> Option<String> {
        let episode = self.scenario.episodes.get(episode?).filter(|_| outcome >= Outcome::Liveness);
        episode.map(|episode| episode.name.value.clone())
    }

    /// A find that is shrunk if it accuses the store.
    fn new_find(&self, outcome: Outcome, check: &str, reason: String) -> Find {
        let lacks_deadline =
            self.scenario.cluster.target.user_file().is_some_and(|file| file.recovers_within.is_none());
        let has_crash = self.exploration.has_crash;
        Find {
            outcome,
            check: check.to_owned(),
            pattern: self.pattern(outcome, self.exploration.suspect),
            cause: None,
            reason,
            runs: 1,
            after: to_nanos(self.after),
            folder: self.folder.to_owned(),
            reproduction: Reproduction::NotTried {
                why: match outcome {
                    Outcome::Pass => NotShrunk::Allowed,
                    Outcome::Inconclusive => NotShrunk::Inconclusive,
                    _ => NotShrunk::Pending,
                },
            },
            avoidable_wait: self.exploration.long_wait.filter(|_| lacks_deadline),
            fast_clock: (self.scenario.fast_clock().filter(|_| outcome != Outcome::Inconclusive))
                .map(|rate| FastClockFind { rate, has_crash, ..FastClockFind::default() }),
            shards: Vec::new(),
        }
    }

    fn find_of_check(&self, outcome: Outcome, check: &Check) -> Find {
        let reason = check.headline().lines().next().unwrap_or_default().to_owned();
        let proof = check.witness.as_ref().filter(|_| outcome == Outcome::Violation);
        let cause = proof.map(|proof| words(&proof.sentence)).filter(|cause| !cause.is_empty());
        Find { cause, ..self.new_find(outcome, &check.name, reason) }
    }

    /// The find that has decided the verdict, if that is a violation or an allowed anomaly.
    pub(super) fn find(&self) -> Option<Find> {
        let (verdict, symptom) = (self.verdict, Symptom::of(self.verdict));
        let is_meant = |check: &&Check| {
            if symptom.is_violation() {
                symptom.checks.first() == Some(&check.name)
            } else {
                verdict.is_allowed_anomaly()
                    && check.status == CheckStatus::NotPromised
                    && check.name != CheckName::Online
            }
        };
        let find = self.find_of_check(verdict.outcome, verdict.checks.iter().find(is_meant)?);
        let find = Find { reason: headline(verdict), ..find };
        Some(match CheckName::parse(&find.check) {
            Some(CheckName::CrashStates) => {
                let state = self.exploration.crash_states.as_ref().and_then(|states| states.worst());
                of_state(find, state)
            }
            Some(CheckName::NoCrashes) => {
                let first = self.exploration.failed_nodes.iter().find(|(failed, _)| failed.after.is_none());
                first.and_then(|(failed, episode)| self.find_of_panic(failed, *episode)).unwrap_or(find)
            }
            _ => find,
        })
    }

    /// The find of a run that other runs may not outvote, although it does not accuse the store.
    fn find_in_doubt(&self) -> Option<Find> {
        let is_in_doubt = self.verdict.best_summary() == Outcome::Inconclusive;
        let check = self.verdict.worst_finding().filter(|_| is_in_doubt)?;
        // The repetition decides such a deadline, and the hunt is inconclusive until then.
        let is_repeated =
            self.confirmation == Confirmation::Missing && check.finding() == Some(CheckStatus::Liveness);
        (!is_repeated).then(|| self.find_of_check(Outcome::Inconclusive, check))
    }

    /// The violations of the first failed check of each workload, unless one of the keys may have caused it.
    fn finds_of_workloads(&self) -> impl Iterator<Item = Find> {
        let is_violated =
            |check: &&Check| check.status == CheckStatus::Violation && check.name != CheckName::Online;
        let mut violated = Vec::from_iter(self.verdict.checks.iter().filter(is_violated));
        let are_keys_sound = violated.iter().all(|check| workload_of(check).is_some());
        violated.dedup_by_key(|check| workload_of(check));
        let first = violated.into_iter().filter(move |_| are_keys_sound);
        first.flat_map(|check| {
            let further = check.further.iter().map(|proof| {
                let reason = format!("{}: {}: {}", check.name, proof.key, proof.sentence);
                Find {
                    cause: Some(words(&proof.sentence)),
                    ..self.new_find(Outcome::Violation, &check.name, reason)
                }
            });
            [self.find_of_check(Outcome::Violation, check)].into_iter().chain(further)
        })
    }

    fn finds_of_panics(&self) -> impl Iterator<Item = Find> {
        let failed = self.exploration.failed_nodes.iter();
        failed.filter_map(|(failed, episode)| self.find_of_panic(failed, *episode))
    }

    /// A panic or a failed assertion. With an excuse, it is an allowed anomaly.
    fn find_of_panic(&self, failed: &FailedNode, episode: Option<usize>) -> Option<Find> {
        let panic = panic_of(failed).filter(|_| failed.kind != FailureKind::LateStart)?;
        let has_crashed =
            self.verdict.checks.iter().any(|check| check.name == CheckName::NoCrashes && check.has_failed());
        let (outcome, excuse) = match failed.after {
            None => (has_crashed.then_some(Outcome::Liveness)?, ""),
            Some(_) => (Outcome::Pass, ", which a fault of its disk or its removal allows"),
        };
        let reason =
            format!("{} has failed{excuse}: {panic:.300}", failed.node.as_deref().unwrap_or("a node"));
        let find = self.new_find(outcome, CheckName::NoCrashes.as_str(), reason);
        Some(Find { cause: Some(cause_of(failed, panic)), pattern: self.pattern(outcome, episode), ..find })
    }

    /// The failed crash states, which are told apart by the changes that matter.
    fn finds_of_states(&self) -> impl Iterator<Item = Find> {
        let states = self.exploration.crash_states.iter().filter(|_| self.find().is_some());
        let failed = states.flat_map(|states| {
            states.worst().filter(|state| state.is_repeated).into_iter().chain(states.further_failures())
        });
        failed.map(|state| {
            let outcome = if state.is_loss() { Outcome::Violation } else { Outcome::Liveness };
            let check = CheckName::CrashStates.as_str();
            let reason = format!("{check}: {}", state.found().sentence);
            of_state(self.new_find(outcome, check, reason), Some(state))
        })
    }
}

/// The run has kept a crash state, and no timing decides it.
fn of_state(find: Find, state: Option<&FailedState>) -> Find {
    let reproduction = Reproduction::NotTried { why: NotShrunk::CrashState };
    let cause = state.map(|state| state.origin.kind_of_cause());
    Find { pattern: None, cause, reproduction, avoidable_wait: None, fast_clock: None, ..find }
}
