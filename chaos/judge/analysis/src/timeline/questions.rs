//! What checks ask about the state of the nodes at some time, and the names of faults for their messages.

use record::Nanos;
use record::effects::Closes;
use storefile::guarantees::Ending;

use super::{Cause, Timeline, named};
use crate::Period;

impl Timeline<'_> {
    /// When the first fault began; `None` in a run without faults.
    pub fn first_fault(&self) -> Option<Nanos> {
        self.events.faults.iter().map(|fault| fault.injecting).min()
    }

    /// When the last fault was healed.
    pub fn last_healing(&self) -> Option<Nanos> {
        self.events.faults.iter().filter_map(|fault| fault.healed).max()
    }

    /// When each fault had been injected, with its name.
    pub fn injections(&self) -> impl Iterator<Item = (Nanos, String)> {
        let faults = self.events.faults.iter();
        faults.filter_map(|fault| Some((fault.injected?, named(fault))))
    }

    /// The name of the last fault that was in force within `period`.
    pub fn last_fault(&self, period: Period) -> Option<String> {
        let within = self.events.causes().filter(|one| one.period().overlaps(period));
        within.max_by_key(|one| one.window.injecting).map(Cause::named)
    }

    /// Whether a node was down or paused throughout `period`.
    pub(crate) fn was_down(&self, node: &str, period: Period) -> bool {
        self.events.causes().any(|one| {
            one.effect.is_outage()
                && one.hits(node)
                && one.window.injected < Some(period.from)
                && period.until < one.restarts()
        })
    }

    /// The fault that may have closed a connection to a node within `period`.
    pub(crate) fn closed_by(&self, node: Option<&str>, period: Period) -> Option<String> {
        let closes = |one: &Cause<'_>| {
            let (whole, window) = (one.period(), one.window);
            let injection = window.injected.map(|until| Period { until, ..whole });
            let healing = window.healing.map(|from| Period { from, ..whole });
            match one.effect.closes {
                Closes::Never => false,
                Closes::AnyTime => whole.overlaps(period),
                Closes::AtChanges => injection.iter().chain(&healing).any(|change| change.overlaps(period)),
            }
        };
        let hitting = self.events.causes().filter(|one| node.is_none_or(|node| one.hits(node)));
        hitting.filter(closes).map(Cause::named).next()
    }

    /// The periods in which a node could not follow the others.
    pub fn separations(&self, node: &str) -> impl Iterator<Item = Period> {
        let causes = self.events.causes().filter(|one| one.separates());
        causes.filter(move |one| one.hits(node)).map(Cause::period)
    }

    /// The periods in which no leader need have been at work: while nodes went away or came back, and in between if no majority was left
    /// or the leader is unknown.
    pub fn interruptions(&self) -> Vec<Period> {
        let mut periods = Vec::new();
        for one in self.events.causes().filter(|one| one.separates()) {
            let (whole, window) = (one.period(), one.window);
            if self.availability.requires_progress(window) == Some(true) && !self.leaderships().is_empty() {
                periods.extend(window.injected.map(|until| Period { until, ..whole }));
                periods.extend(window.healing.map(|from| Period { from, ..whole }));
            } else {
                periods.push(whole);
            }
        }
        periods
    }

    /// The faults after which a store may need an operator, each with the period in which it left no majority, and with a sentence.
    ///
    /// A node that returns on altered files while no majority of the others is available decides what the cluster knows. And some clusters
    /// wait once a process has ended and no majority was left.
    pub fn fatal_losses(&self, survives_total_outages: bool) -> impl Iterator<Item = (Period, String)> {
        self.events.causes().filter_map(move |one| {
            let (restart, name) = (one.window.healing.unwrap_or(Nanos::MAX), one.named());
            let is_away = |node: &&String| {
                let mut all = self.events.causes();
                all.any(|other| {
                    other.separates()
                        && other.hits(node)
                        && (other.begins()..=other.healed()).contains(&restart)
                })
            };
            let lacks_majority = || 2 * self.replicas.iter().filter(is_away).count() >= self.replicas.len();
            if one.effect.alters_files() && !self.must_survive_damage && lacks_majority() {
                let why =
                    "left no majority with intact files, and the store does not promise to survive that";
                let (from, until) = (restart, one.window.healed?);
                return Some((Period { from, until }, format!("{name} {why}")));
            }
            let is_total = Ending::Restart.includes(one.effect)
                && self.availability.requires_progress(one.window) == Some(false);
            let why =
                "left no majority, and this store then needs an operator (`survives_total_outages: false`)";
            let (from, until) = (one.window.injecting, restart);
            (is_total && !survives_total_outages).then(|| (Period { from, until }, format!("{name} {why}")))
        })
    }

    /// A fault across which none of these `looks` reaches, each from a write to a read of its key. One look suffices for all faults with the
    /// same effect and number of targets. If reads `may_be_stale`, few can show a loss that a node causes when it rejoins, so the read has to
    /// follow the healing.
    pub(crate) fn unobserved_fault(&self, looks: &[Period], may_be_stale: bool) -> Option<String> {
        let is_looked_across = |fault: &Cause<'_>| {
            let healing = fault.window.healing.unwrap_or(Nanos::MAX);
            let in_force = fault.window.injected.unwrap_or_default().max(fault.begins());
            let after = if may_be_stale { fault.healed() } else { in_force };
            let mut looks = looks.iter();
            looks.any(|look| look.from <= healing && (look.until > after || after == Nanos::MAX))
        };
        let any_separates = self.events.causes().any(Cause::separates);
        let faults = self.events.causes().filter(|one| one.separates() || !any_separates);
        let (seen, unseen): (Vec<_>, Vec<_>) = faults.partition(is_looked_across);
        let class = |fault: &Cause<'_>| (fault.effect, fault.window.targets.len());
        let is_unlike = |fault: &Cause<'_>| seen.iter().all(|other| class(other) != class(fault));
        unseen.into_iter().find(is_unlike).map(Cause::named)
    }
}
