//! What differs in the verdict on a user's store file: its client program, and nodes that may differ for good.

use checker::Invariants;
use record::format::count;
use record::{
    Anomaly, AnomalyKind, Check, CheckName, CheckStatus, Citation, EvidenceLevel, Nanos, NodeSample, Outcome,
    Role,
};
use stores::store::Allows;

use super::{Judgement, RunRecord};
use crate::analysis::history::Terms;

/// The checks that a client which does not work may fail, or leave undecided.
const OF_CLIENTS: [CheckName; 6] = [
    CheckName::Traffic,
    CheckName::RecoversWithin,
    CheckName::ServesAgain,
    CheckName::Converges,
    CheckName::LostWrites,
    CheckName::Linearizable,
];

/// What a run on a store file has observed beyond what all runs do.
#[derive(Default)]
pub(crate) struct OwnStore {
    /// Absent if the run has ended before.
    pub(crate) agreement: Option<Agreement>,
    /// In order of their beginning.
    pub(crate) breaks: Vec<ClientBreak>,
}

/// Whether the nodes had the same data after the load.
#[derive(Debug, Clone)]
pub(crate) struct Agreement {
    /// The check `converges`.
    pub(crate) check: Check,
    /// If they had not: how many differed from most others, among how many.
    pub(crate) differing: Option<(u64, u64)>,
}

/// A period in which a process of the client program did not work.
pub(crate) struct ClientBreak {
    pub(crate) from: Nanos,
    pub(crate) until: Nanos,
    /// What happened, with its last lines.
    pub(crate) what: String,
}

impl Agreement {
    /// A check that is left out finds no anomaly.
    pub(crate) fn limited_to(mut self, level: EvidenceLevel) -> Agreement {
        if EvidenceLevel::of_check(&self.check.name) > level {
            self.differing = None;
        }
        self
    }

    /// Adds the check. If the manual allows nodes to differ, that is an anomaly and no lack of liveness.
    pub(crate) fn judge(self, terms: Terms<'_>, checks: &mut Vec<Check>, anomalies: &mut Vec<Anomaly>) {
        let mut check = self.check;
        let mut allowances = terms.guarantees.allowances.iter();
        let allowance = allowances.find(|allowance| allowance.allows == Allows::Divergence);
        if let Some((counts, allowance)) = self.differing.zip(allowance) {
            let mut anomaly = Anomaly::new(AnomalyKind::Divergence, counts, None);
            anomaly.guarantee = Some(Citation::new(allowance.manual.text, allowance.manual.source));
            anomaly.demand = terms.demands.against(Allows::Divergence);
            (anomaly.allowed, anomaly.excused) = (anomaly.demand.is_none(), anomaly.count);
            anomaly.checks.push(check.name.clone());
            check.status = if anomaly.allowed {
                CheckStatus::NotPromised
            } else {
                CheckStatus::Violation
            };
            // Violations come first.
            anomalies.insert(
                anomalies.iter().take_while(|other| !other.allowed).count(),
                anomaly,
            );
        }
        checks.push(check);
    }
}

impl OwnStore {
    /// Withdraws the findings that the adapter may have caused, apart from those in the history and the outages during the load.
    pub(super) fn revise(&self, checks: &mut [Check], record: &RunRecord) {
        let broke_afterwards = self.breaks.iter().any(|one| one.until >= record.load.ended);
        for check in checks {
            let doubt = match (CheckName::parse(&check.name), check.status) {
                (Some(CheckName::ServesAgain | CheckName::Converges), CheckStatus::Liveness)
                    if broke_afterwards =>
                {
                    "the client program did not work all that time"
                }
                (Some(CheckName::Latency), CheckStatus::Liveness) if !self.breaks.is_empty() => {
                    "the client program did not work all the time"
                }
                (Some(CheckName::OneLeaderPerTerm), CheckStatus::Violation) => {
                    match doubt_of_status(record) {
                        Some(doubt) => doubt,
                        None => continue,
                    }
                }
                _ => continue,
            };
            check.status = CheckStatus::Inconclusive;
            check.detail += &format!("; but {doubt}");
        }
    }

    /// Says what became of the client program. If it has left too little to judge, the run is an error.
    pub(super) fn explain(&self, judgement: &mut Judgement) {
        let status = |name: CheckName| {
            let mut checks = judgement.verdict.checks.iter();
            checks.find(|check| check.name == name).map(|check| check.status)
        };
        let is_undecided = |name| status(name) == Some(CheckStatus::Inconclusive);
        let shows_too_little = OF_CLIENTS.into_iter().any(is_undecided) && !is_undecided(CheckName::Adapter);
        let Some(first) = self.breaks.first() else {
            return;
        };
        let broke = format!(
            "the client program broke {}; first: {}",
            count(self.breaks.len(), "time"),
            first.what
        );
        let verdict = &mut judgement.verdict;
        if shows_too_little && verdict.outcome == Outcome::Inconclusive {
            (verdict.outcome, verdict.reason) = (
                Outcome::Error,
                format!("{broke}\nthis may explain: {}", verdict.reason),
            );
        } else {
            judgement.state(&format!("note: {broke}"));
        }
    }
}

/// Why two leaders in one term are more likely a mistake of `status` than of the store.
fn doubt_of_status(record: &RunRecord) -> Option<&'static str> {
    let first_fault = record.windows.iter().map(|window| window.injecting).min();
    let is_calm = |sample: &&NodeSample| first_fault.is_none_or(|at| sample.time < at);
    let mut invariants = Invariants::of_cluster(1, true);
    let mut broken = record
        .samples
        .iter()
        .take_while(is_calm)
        .filter_map(|sample| invariants.follow(sample).err());
    if broken.any(|broken| broken.check == CheckName::OneLeaderPerTerm.as_str()) {
        return Some("that was before any fault, so `status` probably calls a follower `leader`");
    }
    let mut terms = record
        .samples
        .iter()
        .filter(|sample| sample.role == Role::Leader)
        .map(|sample| sample.term);
    let first = terms.next();
    let never_changes = terms.all(|term| Some(term) == first);
    never_changes.then_some("the term never changed, so `term` in `status` probably does not count elections")
}
