//! Decides what a finding is worth. A run is judged on two timelines: what its record shows, and what may have been. A pass needs the first,
//! an accusation needs the second, and all between is inconclusive.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use record::{Anomaly, AnomalyKind, Check, CheckName, Found};

/// The most causes that a sentence names.
const CAUSES_MAX: usize = 3;

/// What a record leaves open.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Unknown {
    /// What a node does on altered files.
    AlteredFiles,
    /// Whether the store has been waiting for an operator.
    Operator,
    /// Whether a key was evicted or lost.
    Eviction,
    /// What a command has done.
    Command,
    /// Whether another node has led.
    Failover,
    /// When a node had caught up.
    Lag,
    /// Whether a store can serve under a fault that takes none of its nodes away.
    Strain,
    /// Whether the store would have served while no client asked.
    Pause,
    /// Which node's settings decide an answer.
    Settings,
    /// Whether a rollback has lost anything.
    Loss,
    /// When a write of unknown outcome has arrived.
    LateWrite,
    /// In which order a store keeps its writes.
    Order,
    /// Whether the nodes go back together.
    Moment,
}

impl Unknown {
    /// Ends the sentence of a finding.
    fn explain(self, causes: &str) -> String {
        match self {
            Unknown::AlteredFiles => format!(
                "{causes} can explain that, and the store does not promise to survive altered files. To demand that it does, add `--strict`"
            ),
            Unknown::Operator => causes.to_owned(),
            Unknown::Eviction => {
                format!("{causes}, which looks like a loss. Give it more memory, or turn evictions off")
            }
            Unknown::Command => format!("the run cannot tell what {causes} did, or to which nodes"),
            Unknown::Failover => format!("a failover would allow that, and the run does not show {causes}"),
            Unknown::Lag => format!("the run does not show when the nodes had caught up after {causes}"),
            Unknown::Strain => format!("a store need not be able to serve during {causes}"),
            Unknown::Pause => {
                "the clients asked too seldom to show when that outage began and ended: raise their `rate`"
                    .to_owned()
            }
            Unknown::Settings => format!("the answer may have come from {causes}, whose settings allow that"),
            Unknown::LateWrite => {
                format!("the write of unknown outcome to {causes} may have arrived after later ones")
            }
            Unknown::Loss => format!("the store may have lost writes at {causes}"),
            Unknown::Order => format!(
                "{causes} allows that if writes may be lost in any order, and the nodes report no index that would show a log"
            ),
            Unknown::Moment => format!("{causes} allows that if the nodes have gone back at different times"),
        }
    }
}

/// What a timeline assumes in favour of the store.
#[derive(Debug)]
pub struct Assumptions {
    /// `None` for all.
    granted: Option<BTreeSet<Unknown>>,
    /// What has been asked for, with the causes.
    asked: RefCell<BTreeMap<Unknown, Vec<String>>>,
}

impl Assumptions {
    /// For the timeline of what the record shows.
    pub fn none() -> Assumptions {
        Assumptions::of(BTreeSet::new())
    }

    /// For the timeline of what may have been.
    pub fn all() -> Assumptions {
        Assumptions { granted: None, ..Assumptions::none() }
    }

    fn of(granted: BTreeSet<Unknown>) -> Assumptions {
        Assumptions { granted: Some(granted), asked: RefCell::default() }
    }

    /// Whether this `unknown` counts in favour of the store. `cause` says what has left it open.
    pub fn grant(&self, unknown: Unknown, cause: impl FnOnce() -> String) -> bool {
        let mut asked = self.asked.borrow_mut();
        let causes = asked.entry(unknown).or_default();
        if causes.len() < CAUSES_MAX {
            let cause = cause();
            causes.extend((!causes.contains(&cause)).then_some(cause));
        }
        self.granted.as_ref().is_none_or(|granted| granted.contains(&unknown))
    }
}

/// Checks, and the anomalies that make them fail; a violation comes first.
#[derive(Default)]
pub struct Judged {
    pub checks: Vec<Check>,
    pub anomalies: Vec<Anomaly>,
}

/// The result of `judge` on both timelines. A check that fails on only the first is inconclusive, and says what was not known.
pub fn decide(judge: impl Fn(&Assumptions) -> Judged) -> Judged {
    let (none, all) = (Assumptions::none(), Assumptions::all());
    let shown = judge(&none);
    if none.asked.borrow().is_empty() || !shown.checks.iter().any(Check::has_failed) {
        return shown;
    }
    let (possible, unknowns) = (judge(&all), all.asked.take());
    let mut tried = BTreeMap::new();
    // Names some unknowns that suffice, and of which none can be left out.
    let mut why = |check: &Check| {
        let mut needed = BTreeSet::from_iter(unknowns.keys().copied());
        for unknown in unknowns.keys().rev() {
            let others = &needed - &BTreeSet::from([*unknown]);
            let without = || judge(&Assumptions::of(others.clone()));
            if !others.is_empty()
                && tried.entry(others.clone()).or_insert_with(without).failure(check).is_none()
            {
                needed = others;
            }
        }
        Vec::from_iter(needed.iter().map(|unknown| unknown.explain(&unknowns[unknown].join(" or "))))
            .join("; and ")
    };
    let checks = Vec::from_iter(shown.checks.iter().map(|check| match possible.failure(check) {
        _ if !check.has_failed() => check.clone(),
        Some(certain) => certain.clone(),
        None => {
            let anomaly = shown.anomalies.iter().find(|one| one.checks.contains(&check.name));
            Check {
                detail: anomaly.map_or_else(|| check.detail.clone(), Anomaly::headline),
                found: anomaly
                    .map(|one| Box::new(Found::new(one.headline())))
                    .or_else(|| check.found.clone()),
                // The verdict leads with a loss.
                witness: check.witness.clone().filter(|_| check.name == CheckName::LostWrites),
                ..check.clone()
            }
            .in_doubt(&why(check))
        }
    }));
    let mut anomalies = possible.anomalies;
    anomalies.retain_mut(|anomaly| {
        anomaly.checks.retain(|name| checks.iter().any(|check| check.name == *name && check.has_failed()));
        !anomaly.allowed && !anomaly.checks.is_empty()
    });
    anomalies.extend(shown.anomalies.into_iter().filter(|anomaly| anomaly.allowed));
    Judged { checks, anomalies }
}

impl Judged {
    pub fn new(checks: Vec<Check>, anomalies: Vec<Anomaly>) -> Judged {
        Judged { checks, anomalies }
    }

    /// Adds further checks. Violations stay before allowed anomalies, and among those, a divergence before what follows from it.
    pub fn extend(&mut self, other: Judged) {
        self.checks.extend(other.checks);
        self.anomalies.extend(other.anomalies);
        self.anomalies.sort_by_key(|one| (one.allowed, one.allowed && one.kind != AnomalyKind::Divergence));
    }

    /// The result of the same check, if it has failed here.
    fn failure(&self, check: &Check) -> Option<&Check> {
        self.checks.iter().find(|own| own.name == check.name && own.has_failed())
    }
}
