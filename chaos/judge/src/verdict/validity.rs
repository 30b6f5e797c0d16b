//! The checks of the faults themselves: they took effect, and the nodes and the clients could notice them.
//!
//! A lost write is noticed only if its key is read before it is overwritten. A read counts for a fault if it begins after the start of the
//! fault, asks for a write from before its end, and is not allowed to be stale.

use std::collections::BTreeMap;

use analysis::writes::Writes;
use analysis::{Period, seconds};
use notation::units::Span;
use record::format::count_all;
use record::{Check, CheckName, CheckStatus, LoadVerdict, Nanos, Phase};

use super::{Run, RunRecord};
use crate::brief::Brief;
use crate::facts::{Deviation, unreported_damage};
use crate::fault::Data;

/// Minimum number of acknowledged writes that shows that the cluster served before and after the faults.
pub(super) const PHASE_WRITES_MIN: usize = 10;
/// Number of reasons listed; the rest are only counted.
const REASONS_MAX: usize = 4;
/// So many faults of one kind do not all miss by chance.
const BLIND_KIND_MIN: usize = 2;
/// The phase in which faults are in force.
const DURING: &str = "during";
/// The phase that follows the last fault.
const AFTER: &str = "after";
/// If the phase after the last fault is shorter than this, the load has ended with the fault.
const TAIL_MAX: Nanos = 500_000_000;
/// Assumed length of faults that are over at once, such as a reset.
const INSTANT_FAULT_LENGTH: Nanos = 1_000_000_000;

/// The checks of a run whose load has run to its end.
pub(super) fn checks(run: Run<'_>) -> impl Iterator<Item = Check> {
    let Run { brief, record, .. } = run;
    let has_faults = !(record.windows.is_empty() && brief.episodes.is_empty());
    let effective = has_faults.then(|| faults_effective(brief, record));
    effective.into_iter().chain([traffic(brief, record, run.writes)])
}

/// Whether the history was checked to its end without a violation, and all that is undecided is whether the store was in time.
pub fn has_judged_safety(brief: &Brief, record: &RunRecord, checks: &[Check]) -> bool {
    use CheckName::{
        CatchesUp, ElectionsEnd, FaultsEffective, Latency, NodesServe, RecoversWithin, RequestsFinish,
        ServesClients,
    };
    let is_about_time = |check: &Check| match CheckName::parse(&check.name) {
        Some(
            RecoversWithin | ServesClients | NodesServe | RequestsFinish | CatchesUp | ElectionsEnd | Latency,
        ) => true,
        // A missed deadline has ended the episodes early.
        Some(FaultsEffective) => {
            record.missed_wait().is_some() && record.windows.iter().any(|window| window.doubt().is_none())
        }
        name => name.is_some_and(|name| brief.checks.of_workloads.contains(&(name, CheckStatus::Liveness))),
    };
    let is_open = |check: &Check| match check.status {
        CheckStatus::Violation => true,
        CheckStatus::Inconclusive => !is_about_time(check),
        _ => false,
    };
    let has_read_back =
        |check: &Check| check.name == CheckName::LostWrites && check.status != CheckStatus::Skipped;
    checks.iter().any(has_read_back) && !checks.iter().any(is_open)
}

/// The labels of the faults that the run has begun and not undone, if there are any.
pub(super) fn not_undone(record: &RunRecord) -> Option<String> {
    let begun = record.windows.iter().filter(|window| !window.targets.is_empty());
    let left = begun.filter(|window| window.undone().is_none());
    let labels = std::collections::BTreeSet::from_iter(left.map(|window| window.label.clone()));
    (!labels.is_empty()).then(|| join_reasons(labels.into_iter().collect()))
}

/// Whether every fault took effect, or the share that the scenario requires.
pub(super) fn faults_effective(brief: &Brief, record: &RunRecord) -> Check {
    if let Some(why) = untested_episodes(brief, record) {
        return CheckName::FaultsEffective.check(CheckStatus::Inconclusive, why);
    }
    let windows = &record.windows;
    // Followers may send nothing to each other, so the links of a background are proven together.
    let between = record.episodes.background.iter().filter(|step| !step.between.is_empty());
    let sites = Vec::from_iter(between.filter_map(|step| windows.get(step.fault)));
    let is_proven_by_others = |window: &record::FaultWindow| {
        window.healed.is_some()
            && sites.iter().any(|site| std::ptr::eq(*site, window))
            && sites.iter().any(|site| site.kind == window.kind && site.doubt().is_none())
    };
    let (numbers, ineffective): (Vec<usize>, Vec<String>) = (1..)
        .zip(windows)
        .filter_map(|(number, window)| {
            let doubt = window.doubt().filter(|_| !is_proven_by_others(window))?;
            Some((number, format!("{}: {doubt}", window.label)))
        })
        .unzip();
    let (count, effective) = (windows.len(), windows.len() - ineffective.len());
    // The share allows for faults that find nothing to do. It does not allow for a blind spot.
    if let Some(why) = blind_spot(record).filter(|_| !ineffective.is_empty()) {
        return CheckName::FaultsEffective.check(CheckStatus::Inconclusive, why);
    }
    let (status, detail) = match brief.checks.effective_faults {
        _ if ineffective.is_empty() => {
            let healed = match not_undone(record) {
                Some(faults) => format!("; the run had no heal for {faults}"),
                None => format!(" and {} healed", if count == 1 { "was" } else { "were" }),
            };
            let faults = count_all(count, "fault");
            (CheckStatus::Pass, format!("{faults} measurably took effect{healed}"))
        }
        Some(share) if effective > 0 && 100 * effective >= usize::from(share.0) * count => {
            let detail = format!(
                "{effective} of {count} faults took effect, {share} required; without effect: {}",
                join_reasons(ineffective)
            );
            (CheckStatus::Pass, detail)
        }
        _ => (CheckStatus::Inconclusive, join_reasons(ineffective)),
    };
    let planned: usize = brief.episodes.iter().map(|episode| episode.repetitions as usize).sum();
    let episodes = match record.episodes.runs.len() {
        0 => String::new(),
        ran if ran < planned => format!("; {ran} of {planned} episodes fitted into `duration`"),
        ran => format!("; {} ran", record::format::count(ran, "episode")),
    };
    let check = CheckName::FaultsEffective.check(status, detail + &episodes);
    // All tries of a drill have the same label.
    match numbers
        .first()
        .filter(|_| brief.cluster.is_drill && count > 1 && status == CheckStatus::Inconclusive)
    {
        Some(number) => check.with(record::Found::new(format!("try {number} proves nothing"))),
        None => check,
    }
}

/// What the run could not test, however often it tried: a power cut that kept unsynced data, as every later one does too, or a kind of
/// fault that takes nodes away, and never did. Other kinds, such as a transfer, may miss each time in a sound run.
fn blind_spot(record: &RunRecord) -> Option<String> {
    let unseen = record.deviations.iter().find(|(_, deviation)| *deviation == Deviation::KeptUnseen);
    if let Some(window) = unseen.and_then(|(fault, _)| record.windows.get(*fault))
        && let Some(doubt) = window.doubt()
    {
        return Some(format!("{}: {doubt}", window.label));
    }
    // The nodes may bypass the proxies between them, which the faults of links to clients would not show.
    let mut kinds = BTreeMap::<_, Vec<_>>::new();
    let faults = record.windows.iter().zip(&record.plan);
    for (window, fault) in
        faults.filter(|(_, fault)| fault.kind.cut.is_some() || fault.kind.effects.is_outage())
    {
        kinds
            .entry((&window.kind, fault.kind.hits_peers))
            .or_default()
            .extend(window.injected.map(|_| window));
    }
    let is_blind = |tries: &Vec<&record::FaultWindow>| {
        tries.len() >= BLIND_KIND_MIN && tries.iter().all(|window| window.doubt().is_some())
    };
    let tries = kinds.into_values().find(is_blind)?;
    let reasons = tries.iter().filter_map(|window| Some(format!("{}: {}", window.label, window.doubt()?)));
    let (count, kind) = (tries.len(), &tries[0].kind);
    Some(format!("none of {count} tries of `{kind}` took effect: {}", join_reasons(reasons.collect())))
}

impl RunRecord {
    /// Why an outage in `period` may be the fault of the proxies: it has lasted for `limit` only with partitions that the store may have
    /// been unable to notice.
    pub(super) fn unnoticeable_cut(&self, period: Period, limit: Nanos) -> Option<&'static str> {
        let cuts = self.deviations.iter().filter(|(_, deviation)| *deviation == Deviation::AcknowledgedBytes);
        let cuts = cuts.filter_map(|(fault, _)| self.windows.get(*fault));
        let cuts = Vec::from_iter(cuts.map(|cut| (cut.injecting, cut.healed.unwrap_or(Nanos::MAX))));
        let is_cut = |from: Nanos| cuts.iter().any(|cut| cut.0 < from.saturating_add(limit) && from < cut.1);
        let mut starts = cuts.iter().map(|cut| cut.1.max(period.from));
        let has_had_its_time = !is_cut(period.from)
            || starts.any(|from| from.saturating_add(limit) <= period.until && !is_cut(from));
        (!has_had_its_time).then_some(
            "a proxy acknowledged the bytes of the partition, so only heartbeats could notice it; if the store has them, add \
             `own-heartbeats` to `assume` in its file",
        )
    }
}

/// Whether every node that read corrupted data reported it. Otherwise it may serve that data, or vote based on it.
pub(super) fn damage_noticed(brief: &Brief, record: &RunRecord) -> Option<Check> {
    let unreported = Vec::from_iter(record.unreported_damage.iter().map(|node| unreported_damage(node)));
    let (status, detail) = if !brief.cluster.reports_damage {
        (CheckStatus::Skipped, "only the reference store reports damage in a known way".to_owned())
    } else if unreported.is_empty() {
        (CheckStatus::Pass, "every node that read corrupted data reported it".to_owned())
    } else {
        (CheckStatus::Violation, unreported.join("; "))
    };
    let mut faults = record.plan.iter();
    let has_damage = faults.any(|fault| fault.kind.effects.data == Data::Damaged);
    has_damage.then(|| CheckName::DamageNoticed.check(status, detail))
}

/// Why the episodes of a scenario have not tested what they should.
fn untested_episodes(brief: &Brief, record: &RunRecord) -> Option<String> {
    if let Some(wait) = record.missed_wait() {
        let who = match &wait.not_serving[..] {
            [] => "the cluster".to_owned(),
            nodes => nodes.join(" and "),
        };
        let (from, length) = (seconds(wait.from), seconds(wait.until - wait.from));
        return Some(format!("{who} did not serve for {length} from {from} on, so no further episode began"));
    }
    let is_idle = !brief.episodes.is_empty() && record.episodes.runs.is_empty() && !record.interrupted;
    is_idle.then(|| {
        let failover_time = Span(brief.failover_time);
        format!("no episode fitted into the run, with T = {failover_time}; raise `duration`")
    })
}

/// Whether there was enough traffic before, during and after the faults.
pub(super) fn traffic(brief: &Brief, record: &RunRecord, writes: &Writes) -> Check {
    let counts = record.load.load.counts;
    let mut required = brief.checks.min_acknowledged;
    if brief.has_shards() && !brief.load.groups.is_empty() {
        // A pool of clients asks one node at a time, which may have only its share of the keys.
        required = required.div_ceil(brief.cluster.nodes.into());
    }
    let inconclusive = |detail| CheckName::Traffic.check(CheckStatus::Inconclusive, detail);
    if counts.ok < required {
        return inconclusive(format!(
            "{} acknowledged, {required} required",
            record::format::count(counts.ok, "operation")
        ));
    }
    let phases = phases(record);
    let silent = phases.iter().filter(|phase| {
        // A paced load does not go on after a fault that ends with it, but its last operations take a moment.
        let is_tail = record.deadlines.is_some() && phase.name == AFTER && phase.end - phase.start < TAIL_MAX;
        // `recovers_within` checks the writes during the faults.
        phase.name != DURING && !is_tail && writes.count_acked(phase.start, phase.end) < PHASE_WRITES_MIN
    });
    let silent: Vec<&str> = silent.map(|phase| phase.name.as_str()).collect();
    if !silent.is_empty() {
        return inconclusive(format!(
            "fewer than {PHASE_WRITES_MIN} writes were acknowledged {} the faults",
            silent.join(" and ")
        ));
    }
    let without_writes = without_writes(brief, record, writes);
    if !without_writes.is_empty() {
        return inconclusive(format!(
            "no write was attempted during {}; raise the `rate` of writes or the fault's `for`",
            join_reasons(without_writes)
        ));
    }
    let limit = match &record.load.load.verdict {
        LoadVerdict::GeneratorBound(why) => {
            format!("; the load generator was the bottleneck ({why}), so latencies are too high")
        }
        _ => String::new(),
    };
    // The history has these too.
    let left_out = if brief.load.groups.is_empty() {
        "auxiliary clients and final reads"
    } else {
        "auxiliary clients, final reads and expected refusals by followers"
    };
    let detail = format!(
        "{} acknowledged ({} required), {} failed, {} unknown, {} not sent; {left_out} are not counted{limit}",
        record::format::plural(counts.ok, "operation"),
        record::format::grouped(required),
        record::format::grouped(counts.failed),
        record::format::grouped(counts.unknown),
        record::format::grouped(counts.unsent)
    );
    CheckName::Traffic.check(CheckStatus::Pass, detail)
}

/// A note if the clients were too slow for most of the load, unless an outage explains that.
pub(super) fn unsent_load(record: &RunRecord, checks: &[Check]) -> Option<String> {
    let counts = record.load.load.counts;
    let is_outage =
        |check: &Check| check.name == CheckName::RecoversWithin && check.status == CheckStatus::Liveness;
    (counts.unsent * 2 > counts.total() && !checks.iter().any(is_outage)).then(|| {
        "most of the load was never sent, since the clients still waited for earlier operations; the verdict is about what was \
         sent. Lower `workload.rate`, or raise `workload.clients`"
            .to_owned()
    })
}

/// The faults during which no client had a pending write, so that none could notice them.
fn without_writes(brief: &Brief, record: &RunRecord, writes: &Writes) -> Vec<String> {
    // An episode may have a fault hit an idle store on purpose. The writes after it show the effect.
    let idle = record.idle_periods(brief);
    let is_idle = |at: Nanos| idle.iter().any(|idle| (idle.from..=idle.until).contains(&at));
    let faults = record.windows.iter().zip(&record.plan);
    let without_writes = faults.filter(|(window, fault)| {
        let until = if fault.is_instant {
            window.injecting + INSTANT_FAULT_LENGTH
        } else if !record.episodes.is_empty() {
            // A step may be shorter than the time between two writes. The next writes show its effect.
            window.healed.unwrap_or(Nanos::MAX).max(window.injecting + INSTANT_FAULT_LENGTH)
        } else {
            window.healed.unwrap_or(Nanos::MAX)
        };
        let write_at = writes.first_pending_from(window.injecting);
        window.injected.is_some()
            && !is_idle(window.injecting)
            && write_at.is_none_or(|write_at| write_at > until)
    });
    let labels: Vec<String> = without_writes.map(|(window, _)| window.label.clone()).collect();
    // Episodes also fall into phases of the load without writes. It is enough if some of their faults have met a write.
    let injected = record.windows.iter().filter(|window| window.injected.is_some());
    if !record.episodes.is_empty() && labels.len() < injected.count() {
        return Vec::new();
    }
    labels
}

/// Joins the first reasons, with a count for repeated ones.
fn join_reasons(reasons: Vec<String>) -> String {
    let mut counted: Vec<(String, usize)> = Vec::new();
    for reason in reasons {
        match counted.iter_mut().find(|(known, _)| *known == reason) {
            Some((_, times)) => *times += 1,
            None => counted.push((reason, 1)),
        }
    }
    let more = counted.len().saturating_sub(REASONS_MAX);
    let shown = counted.into_iter().take(REASONS_MAX);
    let shown = shown.map(|(reason, times)| match times {
        1 => reason,
        _ => format!("{times} times {reason}"),
    });
    let more = (more > 0).then(|| format!("and {more} more, in timeline.json"));
    shown.chain(more).collect::<Vec<_>>().join("; ")
}

/// The phases before, during and after the faults. Empty phases are left out.
pub(super) fn phases(record: &RunRecord) -> Vec<Phase> {
    let (windows, begin, end) = (record.windows.iter(), record.load.started, record.load.ended);
    let first = windows.clone().map(|window| window.injecting).min();
    let first = first.unwrap_or(end).clamp(begin, end);
    let last = windows.filter_map(|window| window.healed).max();
    let last = last.unwrap_or(end).clamp(first, end);
    let edges = [("before", begin, first), (DURING, first, last), (AFTER, last, end)];
    let phases = edges.into_iter().filter(|(_, start, end)| start < end);
    phases.map(|(name, start, end)| Phase { name: name.to_owned(), start, end }).collect()
}

#[cfg(test)]
mod tests {
    use notation::units::Share;
    use record::{FaultWindow, evidence_of};

    use super::*;
    use crate::fault::{Conduct, Cut, RecordedFault};
    use crate::verdict::tests::{brief, window};

    #[test]
    fn a_cut_whose_bytes_were_acknowledged_explains_an_outage_only_while_it_lasts() {
        let mut record = RunRecord { windows: vec![window(&["n1"], 10, 20)], ..RunRecord::default() };
        let explains = |record: &RunRecord| {
            let outages = [(2, 15), (10, 19), (10, 24), (10, 26), (21, 27)];
            outages.map(|(from, until)| record.unnoticeable_cut(Period { from, until }, 5).is_some())
        };
        assert_eq!(explains(&record), [false; 5]);
        record.deviations.push((0, Deviation::AcknowledgedBytes));
        assert_eq!(explains(&record), [false, true, true, false, false]);
    }

    #[test]
    fn no_share_of_other_faults_makes_up_for_a_kind_that_never_took_effect() {
        let mut brief = brief();
        brief.checks.effective_faults = Some(Share(40));
        // A kind, whether it hits the links between nodes, and whether it took effect, if it was injected.
        let (idle, cut) = (("partition", true, Some(false)), ("partition", true, Some(true)));
        let (skipped, of_clients) = (("partition", true, None), ("partition", false, Some(true)));
        for (others, expected) in [
            (vec![idle], CheckStatus::Pass),
            (vec![idle; BLIND_KIND_MIN], CheckStatus::Inconclusive),
            (vec![idle, idle, idle, cut], CheckStatus::Pass),
            (vec![idle, idle, idle, of_clients], CheckStatus::Inconclusive),
            (vec![idle, skipped, skipped], CheckStatus::Pass),
            (vec![("transfer", false, Some(false)); 3], CheckStatus::Pass),
        ] {
            let mut record = RunRecord::default();
            for &(kind, hits_peers, effect) in [("kill", false, Some(true)); 5].iter().chain(&others) {
                record.windows.push(FaultWindow {
                    kind: kind.to_owned(),
                    injected: effect.map(|_| 3),
                    evidence: vec![evidence_of(effect == Some(true), String::new())],
                    ..window(&["n1"], 3, 4)
                });
                let cut = (kind == "partition").then_some(Cut::Apart);
                let kind = Conduct { cut, hits_peers, ..Conduct::default() };
                record.plan.push(RecordedFault { kind, ..RecordedFault::default() });
            }
            assert_eq!(faults_effective(&brief, &record).status, expected, "{others:?}");
        }
    }
}
