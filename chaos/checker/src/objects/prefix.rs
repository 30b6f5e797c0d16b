//! Selects the calls that prove a violation on a list, text, set or counter.
//!
//! Not every part of a history that fails is a proof: without its add, a correct read looks wrong. So a proof is a *core* of calls that
//! contradict each other, with their *sources*: all changes that may have contributed to their results. Such a part of a linearizable
//! history is linearizable, so one that is not proves the violation.

use hashbrown::HashSet;

use super::{counter, elements};
use crate::general::{self, Call, NEVER, SearchResult};
use crate::history::History;
use crate::models::{self, RecordedCall};
use crate::proof::{INCOMPLETE, OPERATIONS_MAX, WINDOW_MAX, WINDOW_STEPS_MAX};
use crate::witness::display_time;

/// In a longer prefix, no core is searched for, since each attempt has to find and check all sources.
const SEARCHED_CALLS_MAX: usize = 1024;

/// The shortest prefix of a history that is not linearizable.
pub(super) struct Prefix<'a> {
    history: &'a History,
    pub(super) data_type: &'a str,
    /// All calls on the key, in order of invocation.
    pub(super) calls: &'a [Call<RecordedCall<'a>>],
    /// The call with whose completion the prefix ends.
    pub(super) accused: usize,
    /// The other reads that had completed by then.
    pub(super) reads: Vec<usize>,
    /// The changes that had been invoked by then.
    pub(super) changes: Vec<usize>,
}

/// Why the accused read is wrong.
pub(super) struct Argument {
    /// The calls that contradict it.
    pub(super) core: Vec<usize>,
    /// The words after its result; `None` if there is no plainer reason than the calls themselves.
    pub(super) reason: Option<String>,
}

impl Argument {
    pub(super) fn new(core: impl IntoIterator<Item = usize>, reason: String) -> Argument {
        Argument { core: Vec::from_iter(core), reason: Some(reason) }
    }
}

/// The calls of a proof.
pub(super) struct Selection {
    pub(super) shown: Vec<usize>,
    /// The end of the sentence, which says what is left out.
    pub(super) omission: &'static str,
}

impl<'a> Prefix<'a> {
    pub(super) fn new(
        history: &'a History,
        data_type: &'a str,
        calls: &'a [Call<RecordedCall<'a>>],
        stuck_at: usize,
        budget: usize,
    ) -> Prefix<'a> {
        let end = calls[stuck_at].end;
        let invoked = (0..calls.len()).filter(|call| calls[*call].start <= end);
        let (mut reads, changes): (Vec<usize>, _) =
            invoked.partition(|call| calls[*call].op.function == "read");
        reads.retain(|read| calls[*read].end <= end);
        reads.sort_by_key(|read| calls[*read].end);
        let mut prefix = Prefix { history, data_type, calls, accused: stuck_at, reads, changes };
        // Of calls that complete at the same time, a search may be stuck at a correct one.
        let earlier = prefix.reads.partition_point(|read| calls[*read].end < end);
        let correct = Vec::from_iter(earlier + 1..prefix.reads.len()).partition_point(|count| {
            !prefix.fails_within(&[&prefix.changes, &prefix.reads[..*count]].concat(), budget)
        });
        prefix.accused = prefix.reads.drain(earlier + correct..).next().unwrap_or(stuck_at);
        prefix
    }

    pub(super) fn prove(&self) -> (Argument, Selection) {
        let plain = match self.data_type {
            "set" => elements::of_set(self),
            "list" => elements::of_list(self),
            "counter" => counter::out_of_range(self),
            _ => self.of_text(),
        };
        let found = plain.or_else(|| self.search().map(|core| Argument { core, reason: None }));
        let is_found = found.is_some();
        let mut argument = found.unwrap_or(Argument { core: Vec::new(), reason: None });
        let mut shown = self.with_sources(&argument.core);
        let omission = match self.data_type {
            _ if !is_found || argument.core.len() >= OPERATIONS_MAX => INCOMPLETE,
            _ if shown.len() <= OPERATIONS_MAX => "",
            "counter" => "; the other adds are not listed",
            _ => "; the other changes that led to these results are not listed",
        };
        if !omission.is_empty() {
            argument.core.truncate(OPERATIONS_MAX - 1);
            shown = [&argument.core[..], &[self.accused]].concat();
        }
        (argument, Selection { shown, omission })
    }

    fn of_text(&self) -> Option<Argument> {
        let mut core = models::conflict(self.data_type, self.calls, self.accused)?;
        core.retain(|call| *call != self.accused);
        let is_correct = |call: &usize| self.calls[*call].op.function != "read" || self.reads.contains(call);
        let is_proof = core.iter().all(is_correct) && self.fails(&self.with_sources(&core));
        is_proof.then_some(Argument { core, reason: None })
    }

    /// A minimal core among the latest calls. Each bisection finds the most distant call that is still needed.
    fn search(&self) -> Option<Vec<usize>> {
        let mut candidates = [&self.changes[..], &self.reads].concat();
        if candidates.len() > SEARCHED_CALLS_MAX {
            return None;
        }
        candidates.sort_unstable_by(|one, other| other.cmp(one));
        candidates.truncate(WINDOW_MAX);
        let suffice = |core: &[usize], more: &[usize]| self.fails(&self.with_sources(&[core, more].concat()));
        let mut core = Vec::new();
        while !suffice(&core, &[]) {
            let counts = Vec::from_iter(1..=candidates.len());
            let needed = counts.partition_point(|count| !suffice(&core, &candidates[..*count]));
            core.push(*candidates.get(needed)?);
            candidates.truncate(needed);
        }
        Some(core)
    }

    /// The accused read, the core, and the sources of both.
    fn with_sources(&self, core: &[usize]) -> Vec<usize> {
        let mut chosen = [core, &[self.accused]].concat();
        let mut values: HashSet<&str> = chosen.iter().flat_map(|call| self.results(*call)).collect();
        if self.data_type == "set" {
            // A read may lack an element of the core because it was deleted.
            values.extend(core.iter().map(|call| self.argument(*call)));
        }
        chosen.extend(self.changes.iter().filter(|change| {
            let argument = self.argument(**change);
            match (self.data_type, self.calls[**change].op.function) {
                ("counter", _) | ("text", "delete") => true,
                ("text", "write") => {
                    argument.is_empty() || values.iter().any(|text| text.starts_with(argument))
                }
                ("text", _) => values.iter().any(|text| text.contains(argument)),
                _ => values.contains(argument),
            }
        }));
        chosen.sort_unstable();
        chosen.dedup();
        chosen
    }

    /// Whether these calls alone are proved not to be linearizable by the end of the prefix.
    pub(super) fn fails(&self, chosen: &[usize]) -> bool {
        self.fails_within(chosen, WINDOW_STEPS_MAX)
    }

    fn fails_within(&self, chosen: &[usize], budget: usize) -> bool {
        let mut calls = Vec::from_iter(chosen.iter().map(|call| self.calls[*call].clone()));
        for open in calls.iter_mut().filter(|call| call.end > self.calls[self.accused].end) {
            open.end = NEVER;
        }
        let result = general::uncounted(|| models::check(self.data_type, &calls, budget));
        matches!(result, Ok(SearchResult::NotLinearizable { .. }))
    }

    /// Whether one call completed before another was invoked.
    pub(super) fn precedes(&self, earlier: usize, later: usize) -> bool {
        self.calls[earlier].end < self.calls[later].start
    }

    pub(super) fn argument(&self, call: usize) -> &'a str {
        self.calls[call].op.arguments.first().copied().flatten().unwrap_or_default()
    }

    pub(super) fn results(&self, call: usize) -> impl Iterator<Item = &'a str> + use<'a> {
        let op = self.calls[call].op;
        op.results.iter().flatten().copied().filter(move |_| op.function == "read")
    }

    pub(super) fn began(&self, call: usize) -> String {
        self.time(self.calls[call].start)
    }

    pub(super) fn ended(&self, call: usize) -> String {
        self.time(self.calls[call].end)
    }

    /// Only the add that stands for the initial value has negative times.
    fn time(&self, time: i64) -> String {
        u64::try_from(time).map_or_else(|_| "the start".to_owned(), |time| display_time(self.history, time))
    }
}
