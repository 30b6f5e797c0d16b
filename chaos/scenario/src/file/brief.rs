//! What the judge is told of a scenario. It knows no scenario itself, so this is all of one that a verdict can depend on.

use analysis::Period;
use analysis::timeline::Judged;
use judge::brief::{self, Brief, WrittenDeadlines};
use judge::{CheckOptions, Judgement, Requests, Run, RunRecord, Workloads};
use record::transaction::Isolation;
use storefile::Adapter;

use super::{Checks, Group, LostWrites, Reads, Scenario};
use crate::fault::episode::Episode;
use crate::store::Assumption;
use crate::workloads::{Histories, KINDS, Rules};

impl Scenario {
    /// The verdict on a run of this scenario. See [`judge::judge`].
    pub fn judge(&self, record: &mut RunRecord, histories: &Histories, options: &CheckOptions) -> Judgement {
        judge::judge(&self.brief(record), record, &self.workloads_with(histories), options)
    }

    /// The brief for a run with the nodes and the settings of this record.
    pub fn brief(&self, record: &RunRecord) -> Brief {
        let (store, checks, workload) = (&self.cluster.target, &self.checks, &self.workload);
        let with_keys = self.with_keys(&record.nodes);
        let episode = |episode: &Episode| brief::Episode {
            repetitions: episode.repetitions(),
            lessens_writes: episode.load.is_some_and(|load| load.shape().writes < 1.0),
        };
        let first = &record.settings_in_force;
        let changes = record
            .plan
            .iter()
            .enumerate()
            .filter_map(|(fault, planned)| Some((fault, planned.settings.as_ref()?)));
        let mut upgrades = Vec::from_iter(
            changes.map(|(fault, changes)| (Some(fault), self.guarantees_after(first, changes))),
        );
        // Without the plan, it is unknown when the settings have changed.
        if record.incomplete.is_none() && self.relaunches().next().is_some() {
            upgrades.push((None, self.guarantees(first)));
        }
        Brief {
            guarantees: self.weakest_guarantees(first),
            upgrades,
            tolerance: self.tolerance(),
            demands: self.demands.clone(),
            cluster: brief::Cluster {
                nodes: self.cluster.nodes.value,
                without_keys: record.nodes.iter().filter(|node| !with_keys.contains(node)).cloned().collect(),
                is_drill: self.is_drill(),
                may_have_more_nodes: self.is_drill()
                    && store.nearest_size(u8::MAX.into()) > record.nodes.len() as u32,
                fast_clock: self.fast_clock(),
                adapter: store.file().and_then(Adapter::of),
                has_correct_adapter: self.assumes(Assumption::CorrectAdapter),
                has_comparable_indexes: self.assumes(Assumption::ComparableIndexes),
                has_exact_samples: self.assumes(Assumption::ExactSamples),
                has_term_per_leader: self.assumes(Assumption::TermPerLeader),
                reports_damage: store.injects_own_faults(),
                survives_total_outages: store.file().is_none_or(|file| file.episodes.survives_total_outages),
            },
            checks: brief::Checks {
                linearizable: checks.linearizable,
                fresh_answers: self.wants_fresh_answers(),
                lost_writes: checks.lost_writes == LostWrites::None,
                one_leader_per_term: checks.one_leader_per_term,
                deadlines: WrittenDeadlines {
                    recovers_within: checks.recovers_within,
                    converges: checks.converges,
                },
                latency: checks.latency.as_ref().map(|limits| limits.each().collect()),
                min_acknowledged: checks.min_acknowledged.unwrap_or(Checks::ACKNOWLEDGED_MIN),
                effective_faults: checks.effective_faults,
                of_workloads: KINDS.iter().flat_map(|kind| kind.info().checks).copied().collect(),
            },
            load: brief::Load {
                asks_for_stale_reads: workload.reads == Reads::Serializable,
                timeout: workload.timeout.0,
                value_size: workload.value_size.value,
                groups: workload.groups.iter().map(|group| self.brief_of(group)).collect(),
                watches: workload.watches.value,
                scans: workload.scans.value,
                sessions: workload.sessions.value,
            },
            episodes: self.episodes.iter().map(episode).collect(),
            failover_time: self.failover_time_or_nominal(),
            cuts_power: self.cuts_power(),
            holds_steps: self.steps().any(|step| step.hold),
        }
    }

    fn brief_of(&self, group: &Group) -> brief::Group {
        let failover_time = self.failover_time.map(|time| time.0).unwrap_or_default();
        brief::Group {
            reads: group.mix.get > 0,
            writes_per_second: group.rate.0 * (1.0 - f64::from(group.mix.get) / group.mix.total() as f64),
            is_anywhere: group.is_anywhere(self.cluster.nodes.value),
            timeout: group.timeout.map_or(self.workload.timeout.0, |timeout| timeout.at(failover_time)),
        }
    }

    /// The workloads beside the load, with their histories in a run.
    pub fn workloads_with<'a>(&'a self, histories: &'a Histories) -> impl Workloads + 'a {
        Beside { scenario: self, histories }
    }
}

struct Beside<'a> {
    scenario: &'a Scenario,
    histories: &'a Histories,
}

impl Workloads for Beside<'_> {
    fn judge(&self, run: Run<'_>, isolation: Option<Isolation>, judged: &mut Judged) {
        let record = run.record;
        let stalls = record.stalls.iter().map(|stall| (stall.from, stall.to));
        let stalls = stalls.map(|(from, until)| Period { from, until });
        let rules = Rules {
            plan: &self.scenario.workloads_held_to(isolation),
            context: run.context,
            writes: run.writes,
            pauses: &Vec::from_iter(stalls.chain(record.shard_waits.iter().map(|wait| wait.period))),
            ended: (record.halt.is_none() && !record.interrupted).then_some(record.load.ended),
            rollbacks: &Vec::from_iter(&run.context.timeline.rollbacks),
            demand: None,
        };
        for kind in KINDS {
            judged.extend(kind.judge(self.histories, rules));
        }
    }

    fn requests(&self, by_key: bool) -> Vec<Requests<'_>> {
        let plan = self.scenario.workloads();
        KINDS.iter().flat_map(|kind| kind.requests(&plan, self.histories, by_key)).collect()
    }
}
