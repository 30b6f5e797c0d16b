//! The rules that are in force, and what each has done.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use wildmatch::WildMatch;

use super::calls::FileCall;
use crate::{Action, CrashPoint, Hits, Moment, Operation, Rule, RuleId};

/// See [`Action::Break`].
const UNNOTICED_MAX: Duration = Duration::from_secs(2);

#[derive(Default)]
pub(in crate::engine) struct Rules(BTreeMap<RuleId, ActiveRule>);

struct ActiveRule {
    rule: Rule,
    files: Option<WildMatch>,
    hits: Hits,
    /// Whether the process for which the rule was made has been replaced.
    has_ended: bool,
    /// When the first hit was, until it is reported.
    unnoticed_since: Option<Instant>,
    since: Instant,
    /// For a breakpoint at first sight: how often each operation on each pair of names has passed.
    passed: BTreeMap<(Operation, [String; 2]), u64>,
}

impl ActiveRule {
    fn is_in_force(&self) -> bool {
        !self.has_ended && !self.is_reached() && self.rule.count.is_none_or(|count| self.hits.calls < count)
    }

    fn is_reached(&self) -> bool {
        matches!(self.rule.action, Action::Break(_)) && self.hits.calls > 0
    }

    fn matches(&self, call: &FileCall) -> bool {
        let is_meant = |name: &&Path| match &self.files {
            Some(files) => name.is_relative() && files.matches(&name.to_string_lossy()),
            // A delay harms no file, so it also applies to syncs outside of the data directory.
            None => name.is_relative() || matches!(self.rule.action, Action::Stall | Action::Slow { .. }),
        };
        self.is_in_force()
            && call.operation().is_some_and(|(operation, names)| {
                self.rule.operations.contains(&operation) && names.iter().any(is_meant)
            })
    }

    /// The point at which a breakpoint holds a call on a kind of file, if it does. Without a kind, no power cut concerns the call.
    fn point(&self, call: &FileCall, kind: Option<&str>) -> Option<(Moment, Option<CrashPoint>)> {
        let (Action::Break(moment), true) = (self.rule.action, self.matches(call)) else {
            return None;
        };
        let Some(sight) = &self.rule.first_sight else {
            return Some((moment, None));
        };
        let ((operation, _), files) = (call.operation()?, kind?);
        // Most is at risk before a sync, and after anything else. Only a rename is worth both sides.
        let sides = match operation {
            Operation::Sync => &[Moment::Before][..],
            Operation::Rename => &[Moment::After, Moment::Before],
            _ => &[Moment::After],
        };
        let mut points =
            sides.iter().map(|&moment| CrashPoint { operation, files: files.to_owned(), moment });
        let point =
            points.find(|point| !sight.known.contains(point) || self.since.elapsed() >= sight.patience)?;
        Some((point.moment, Some(point)))
    }

    /// Counts a matching call. Returns false if it is to be skipped.
    fn count(&mut self, call: &FileCall) -> bool {
        if self.rule.skip > 0 {
            self.rule.skip -= 1;
            return false;
        }
        self.hits.calls += 1;
        if self.hits.first.is_none() {
            self.unnoticed_since = Some(Instant::now());
            self.hits.first =
                call.operation().map(|(operation, [name, _])| (operation, name.display().to_string()));
        }
        true
    }
}

impl Rules {
    pub(in crate::engine) fn add(&mut self, id: RuleId, rule: Rule) {
        let files = rule.files.as_deref().map(WildMatch::new);
        self.0.insert(
            id,
            ActiveRule {
                rule,
                files,
                hits: Hits::default(),
                has_ended: false,
                unnoticed_since: None,
                since: Instant::now(),
                passed: BTreeMap::new(),
            },
        );
    }

    pub(in crate::engine) fn hits(&mut self, id: RuleId) -> Hits {
        let Some(active) = self.0.get_mut(&id) else {
            return Hits::default();
        };
        active.unnoticed_since = None;
        active.hits.clone()
    }

    pub(super) fn drop_unnoticed_breakpoints(&mut self) {
        self.0.retain(|_, active| {
            !active.is_reached() || active.unnoticed_since.is_none_or(|since| since.elapsed() < UNNOTICED_MAX)
        });
    }

    pub(super) fn update_hits(&mut self, id: RuleId, update: impl FnOnce(&mut Hits)) {
        if let Some(active) = self.0.get_mut(&id) {
            update(&mut active.hits);
        }
    }

    pub(super) fn remove(&mut self, id: RuleId) -> Hits {
        self.0.remove(&id).map(|active| active.hits).unwrap_or_default()
    }

    /// A new process has a sound disk.
    pub(super) fn note_start(&mut self) {
        for active in self.0.values_mut() {
            active.has_ended = active.is_reached() || !matches!(active.rule.action, Action::Break(_));
        }
    }

    /// The rules that hit a call, among those whose action `applies`. Each counts the call when the iterator reaches it.
    pub(super) fn hit(
        &mut self,
        call: &FileCall,
        applies: impl Fn(Action) -> bool,
    ) -> impl Iterator<Item = (RuleId, Action)> {
        self.0.iter_mut().filter_map(move |(id, active)| {
            let action = active.rule.action;
            (active.matches(call) && applies(action) && active.count(call)).then_some((*id, action))
        })
    }

    /// A call on a kind of file is about to be made, or has succeeded.
    pub(super) fn reach(&mut self, moment: Moment, call: &FileCall, kind: Option<&str>) {
        for active in self.0.values_mut() {
            let Some((_, point)) = active.point(call, kind).filter(|(side, _)| *side == moment) else {
                continue;
            };
            if active.count(call) {
                active.hits.point = point.map(|point| {
                    let files = WildMatch::new(&point.files);
                    let passed = active.passed.iter().filter(|((operation, names), _)| {
                        *operation == point.operation && names.iter().any(|name| files.matches(name))
                    });
                    let skip = passed.map(|(_, count)| count).sum();
                    (point, skip)
                });
            }
        }
    }

    /// A call goes to the kernel. Returns whether a breakpoint may hold it afterwards.
    pub(super) fn pass(&mut self, call: &FileCall, kind: Option<&str>) -> bool {
        let mut may_break = false;
        for active in self.0.values_mut() {
            if active.point(call, kind).is_some_and(|(side, _)| side == Moment::After) {
                may_break = true;
            } else if let Some((operation, names)) =
                call.operation().filter(|_| active.rule.first_sight.is_some() && active.matches(call))
            {
                *active
                    .passed
                    .entry((operation, names.map(|name| name.display().to_string())))
                    .or_default() += 1;
            }
        }
        may_break
    }

    pub(super) fn is_at_breakpoint(&self) -> bool {
        self.0.values().any(|active| active.is_reached() && !active.has_ended)
    }

    /// Whether a question for the free space finds none, which then counts as a hit.
    pub(super) fn shows_full_disk(&mut self) -> bool {
        let is_full = |active: &&mut ActiveRule| {
            active.is_in_force()
                && matches!(active.rule, Rule { action: Action::Full { .. }, files: None, count: None, .. })
        };
        self.0.values_mut().find(is_full).is_some_and(|active| active.count(&FileCall::Space))
    }
}
