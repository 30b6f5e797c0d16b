//! Whether an anomaly counts against the store.

use record::{Anomaly, Check, CheckStatus};
use storefile::guarantees::Statement;

use super::{CheckContext, Rollback, Span, cited};

/// The words of the manual that allow an anomaly.
pub struct Excuse {
    pub cause: Option<String>,
    pub manual: Statement,
    /// What forbids the anomaly nevertheless.
    pub demand: Option<String>,
}

impl Excuse {
    /// The excuse of a manual that needs no cause.
    pub fn of_manual(manual: Statement, demand: Option<String>) -> Excuse {
        Excuse { cause: None, manual, demand }
    }

    /// The excuse of a rollback. `demand` is that of the check; one that forbids the rollback counts too.
    pub fn of(rollback: &Rollback<'_>, context: CheckContext<'_>, demand: Option<&str>) -> Excuse {
        Excuse {
            cause: rollback.cause.clone(),
            manual: rollback.allowance.manual,
            demand: demand.map(str::to_owned).or_else(|| context.demands.against(rollback.allowance.allows)),
        }
    }

    /// The standing of an anomaly that is gone once the history is cut at all these rollbacks. Those that the user forbids, and then those
    /// that lose writes, count as its cause only if the history still `fails` without them.
    pub fn among(
        rollbacks: &[&Rollback<'_>],
        context: CheckContext<'_>,
        demand: Option<&str>,
        proof: &[Span<'_>],
        fails: impl Fn(&[&Rollback<'_>]) -> bool,
    ) -> Standing {
        let rank =
            |one: &Rollback<'_>| (context.demands.against(one.allowance.allows).is_some(), one.is_loss());
        let mut ranked = rollbacks.to_vec();
        ranked.sort_by_key(|one| rank(one));
        let mut tried = 0;
        let needed = ranked.chunk_by(|one, next| rank(one) == rank(next)).find(|alike| {
            tried += alike.len();
            tried == ranked.len() || !fails(&ranked[..tried])
        });
        let cause = needed.into_iter().flatten().min_by_key(|one| !one.divides(proof));
        cause.map_or(Standing::Unexcused, |cause| Standing::Excused(Excuse::of(cause, context, demand)))
    }
}

pub enum Standing {
    Excused(Excuse),
    /// The adapter or the clients may have caused it, for this reason.
    Doubtful(String),
    Unexcused,
}

impl Standing {
    /// The standing of an anomaly with these excuses. One that the user does not forbid comes first.
    pub fn with(excuses: impl IntoIterator<Item = Excuse>) -> Standing {
        let excuse = excuses.into_iter().min_by_key(|excuse| excuse.demand.is_some());
        excuse.map_or(Standing::Unexcused, Standing::Excused)
    }

    /// An allowed anomaly leaves the exit code at 0, so it is no result if the run may have missed a graver one, for this reason.
    pub fn unless_in_doubt(self, why: Option<String>) -> Standing {
        match (self, why) {
            (Standing::Excused(Excuse { demand: None, .. }), Some(why)) => Standing::Doubtful(why),
            (standing, _) => standing,
        }
    }

    pub fn gravity(&self) -> u8 {
        match self {
            Standing::Excused(Excuse { demand: None, .. }) => 0,
            Standing::Doubtful(_) => 1,
            Standing::Excused(_) => 2,
            Standing::Unexcused => 3,
        }
    }

    /// The final form of a check that has failed. The excuse also goes into its anomaly.
    pub fn conclude(&self, check: Check, anomaly: Option<&mut Anomaly>) -> Check {
        let excuse = match self {
            Standing::Unexcused => return check,
            Standing::Doubtful(why) => return check.in_doubt(why),
            Standing::Excused(excuse) => excuse,
        };
        if let Some(anomaly) = anomaly {
            (anomaly.excused, anomaly.allowed) = (anomaly.count, excuse.demand.is_none());
            (anomaly.cause, anomaly.demand) = (excuse.cause.clone(), excuse.demand.clone());
            anomaly.guarantee = cited(excuse.manual);
        }
        let cause = excuse.cause.iter().map(|cause| format!("; cause: {cause}"));
        let demand = excuse.demand.iter().map(|demand| format!("; {demand} forbids what the manual allows"));
        let status = if excuse.demand.is_none() { CheckStatus::NotPromised } else { check.status };
        Check { status, detail: check.detail + &String::from_iter(cause.chain(demand)), ..check }
    }
}
