//! Where the findings of a run lie on its timeline.
//!
//! | finding | mark |
//! |---|---|
//! | one with a proof | a line at the operation that completes the proof; further cases have none |
//! | lost writes | a line at the first read that missed the write of the proof, and bars where lost writes were acknowledged, unless the verdict doubts some of these losses |
//! | a missed deadline | a bar for the whole wait, including the time that was allowed |
//! | a crash, or an invariant that stopped the run | a line where the run noticed it |
//! | nodes that do not converge or serve in the end | a bar for the time after the load |
//!
//! A finding without a recorded time, such as a missed latency limit, is only named above the charts.

use record::periods::{Period, PeriodKind};
use record::{CheckName, CheckStatus, Nanos, format};

use super::{Finding, JudgedRun};
use crate::document::Tone;

/// A violation or an allowed anomaly, with the times that are known of it.
pub(crate) struct Mark {
    pub(crate) status: CheckStatus,
    pub(crate) tone: Tone,
    pub(crate) check: String,
    pub(crate) headline: String,
    /// When the proof shows the finding.
    pub(crate) proved_at: Option<Nanos>,
    pub(crate) periods: Vec<Period>,
}

impl JudgedRun<'_> {
    /// One mark for each finding that is decided, the most severe first.
    pub(crate) fn marks(&self) -> Vec<Mark> {
        let findings = self.findings().into_iter();
        let decided = findings.filter(|finding| finding.status != CheckStatus::Inconclusive);
        decided.map(|finding| self.mark(finding)).collect()
    }

    fn mark(&self, finding: Finding<'_>) -> Mark {
        // Lost writes fail several checks, of which the finding names only the first.
        let check = if finding.lost.is_some() && !CheckName::is_of_transactions(finding.check) {
            CheckName::LostWrites.as_str()
        } else {
            finding.check
        };
        let halt = self.run.timeline.as_ref().and_then(|timeline| timeline.halt.as_ref());
        let halt = halt
            .filter(|halt| check == CheckName::Online.as_str() || halt.invariant.as_deref() == Some(check));
        let (proved_at, mut periods) = (finding.proved_at(), self.periods.of(check).to_vec());
        periods.extend(halt.filter(|_| proved_at.is_none()).map(|halt| Period {
            kind: PeriodKind::Noticed,
            from: halt.seen,
            until: halt.seen,
        }));
        let noticed =
            finding.found.and_then(|found| found.time).filter(|_| proved_at.is_none() && periods.is_empty());
        periods.extend(noticed.map(|time| Period { kind: PeriodKind::Noticed, from: time, until: time }));
        Mark {
            status: finding.status,
            tone: super::tone(finding.status),
            check: check.replace('_', " "),
            headline: finding.sentence,
            proved_at,
            periods,
        }
    }
}

impl Mark {
    /// The first and the last time; `None` if no time is known.
    pub(crate) fn extent(&self) -> Option<(Nanos, Nanos)> {
        let times = self.periods.iter().flat_map(|period| [period.from, period.until]).chain(self.proved_at);
        times.clone().min().zip(times.max())
    }

    /// The times in words: `waited from 2.000 s to 7.100 s`.
    pub(crate) fn when(&self) -> String {
        let kinds = self.periods.chunk_by(|one, next| one.kind == next.kind);
        let periods = kinds.map(|periods| {
            let what = match periods[0].kind {
                PeriodKind::Overdue => "waited",
                PeriodKind::LostWrites => "lost writes acknowledged",
                PeriodKind::Noticed => "noticed",
                PeriodKind::AfterLoad => "checked after the load",
            };
            let [from, until] = [periods[0].from, periods[periods.len() - 1].until].map(format::timestamp);
            match periods {
                _ if from == until => format!("{what} at {from}"),
                [_] => format!("{what} from {from} to {until}"),
                _ => format!("{what} between {from} and {until}"),
            }
        });
        let proof = self.proved_at.map(|at| format!("proof at {}", format::timestamp(at)));
        Vec::from_iter(periods.chain(proof)).join(", ")
    }
}
