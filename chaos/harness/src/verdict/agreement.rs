//! The comparison of the nodes before the final reads. Some stores allow their nodes to differ for good.

use record::{Anomaly, AnomalyKind, Check, CheckStatus, Citation, EvidenceLevel};
use stores::store::Allows;

use crate::analysis::history::CheckContext;

/// Whether the nodes had the same data after the load.
#[derive(Debug, Clone)]
pub(crate) struct Agreement {
    /// The check `converges`.
    pub(crate) check: Check,
    /// If the nodes differed: how many disagreed with most others, and how many were compared.
    pub(crate) differing: Option<(u64, u64)>,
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
    pub(crate) fn judge(
        self,
        context: CheckContext<'_>,
        checks: &mut Vec<Check>,
        anomalies: &mut Vec<Anomaly>,
    ) {
        let mut check = self.check;
        let mut allowances = context.guarantees.allowances.iter();
        let allowance = allowances.find(|allowance| allowance.allows == Allows::Divergence);
        if let Some((counts, allowance)) = self.differing.zip(allowance) {
            let mut anomaly = Anomaly::new(AnomalyKind::Divergence, counts, None);
            anomaly.guarantee = Some(Citation::new(allowance.manual.text, allowance.manual.source));
            anomaly.demand = context.demands.against(Allows::Divergence);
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
