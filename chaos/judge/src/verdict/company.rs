//! Whether other clusters of the same command have run on this machine during a run.

use record::{Outcome, Verdict};

use super::{CheckOptions, RunRecord, Workloads, judge};
use crate::brief::Brief;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Company {
    Alone,
    OtherClusters,
    /// There were other clusters, and only stalls of the machine keep the run from being a liveness violation.
    OtherClustersAndExcusingStalls,
}

impl Company {
    /// For a run that has left no record.
    pub fn new(had_company: bool) -> Company {
        if had_company { Company::OtherClusters } else { Company::Alone }
    }

    /// For a record with its verdict.
    pub fn of(
        brief: &Brief,
        record: &mut RunRecord,
        workloads: &dyn Workloads,
        verdict: &Verdict,
    ) -> Company {
        if record.had_company && verdict.outcome == Outcome::Inconclusive && !record.stalls.is_empty() {
            let stalls = std::mem::take(&mut record.stalls);
            let without_stalls = judge(brief, record, workloads, &CheckOptions::default());
            record.stalls = stalls;
            if without_stalls.verdict.outcome == Outcome::Liveness {
                return Company::OtherClustersAndExcusingStalls;
            }
        }
        Company::new(record.had_company)
    }
}
