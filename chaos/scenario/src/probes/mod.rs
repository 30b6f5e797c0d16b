//! Probes: the suite itself asks each node for each service, so that no verdict depends on what the load happened to ask for.
//!
//! A *round* follows the last healing, and may also precede an episode that restarts nodes. It first asks for what leaves the cluster as it
//! is, because a snapshot or a new term may cure a node:
//!
//! ```text
//! a write ─► at each node: write, watch, scan, read ─► at each node: snapshot ─► each node leads: write, session, read
//! ```
//!
//! Each probe is repeated until its deadline, and the first [`Miss`] ends the probes of a run. The rules are the same for both engines,
//! which only provide the [`ProbeClients`]. The verdict decides whether a miss is the store's fault.

mod attempts;
mod clients;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use analysis::Period;
use engine::workload::{Workload, WorkloadConfig};
use judge::facts::{Miss, NodeService, ProbeReport, Shown};
use record::Nanos;

use self::attempts::{Failed, Written};
use crate::testbed::Testbed;

pub use self::clients::{ProbeClients, Reply};

/// The key of the probes, behind the prefix of the run, or else behind `whitewater-`.
const KEY: &str = "services";
/// Above the process numbers of all other clients.
const FIRST_PROCESS: u64 = 1 << 46;
/// The pause after the first attempt. It doubles with each further one.
const PAUSE_MIN: Nanos = 5_000_000;
/// The longest pause, as a part of the deadline.
const PAUSES_PER_DEADLINE: Nanos = 20;
/// The timeout of a request, as a part of the deadline.
const TIMEOUTS_PER_DEADLINE: u32 = 4;

/// What the nodes of a run owe.
#[derive(Debug, Clone)]
pub struct ProbePlan {
    /// In the order in which they are asked for. A write is among them if every node takes writes.
    pub services: Vec<NodeService>,
    /// The services that the store has, but that are not asked for, each with the reason.
    pub left_out: Vec<(NodeService, &'static str)>,
    /// Whether a node has to return a value of the current round, and not just any answer.
    pub(crate) must_catch_up: bool,
    /// Whether the operations are part of the history. Reads that may be stale cannot be: they would count as final reads.
    pub is_recorded: bool,
    /// Whether the store's manual allows it to lose the write of a probe.
    pub may_lose_writes: bool,
}

/// The probes between episodes.
pub trait Rounds<T> {
    /// Probes these nodes, each service within `deadline`. Returns false if the run is to begin no further episode.
    async fn round(&mut self, testbed: &mut T, nodes: &[usize], deadline: Duration) -> bool;
}

/// Runs the probes of a run.
pub struct Prober<C> {
    clients: C,
    plan: ProbePlan,
    key: Arc<str>,
    /// Makes values like those of the load.
    workload: Workload,
    process: u64,
    deadline: Duration,
    /// The number of values so far.
    values: u64,
    /// The values of this round that show that a node has caught up. A write of unknown outcome may take effect at any time.
    recent: Vec<String>,
    /// The last write that was acknowledged.
    written: Written,
    /// The ids of the sessions so far.
    sessions: BTreeSet<u64>,
    /// The nodes that a command or an operator may have ended for good.
    gone: Vec<String>,
    report: ProbeReport,
}

/// The probes have ended: with a miss, or because the run does.
struct Ended;

/// The key of the probes in a run whose keys have this prefix, if any.
pub fn probe_key(prefix: Option<&str>) -> String {
    format!("{}{KEY}", prefix.unwrap_or("whitewater-"))
}

impl ProbePlan {
    fn has(&self, service: NodeService) -> bool {
        self.services.contains(&service)
    }
}

impl<C> Prober<C> {
    pub fn new(clients: C, plan: ProbePlan, key: &str) -> Prober<C> {
        let values = WorkloadConfig { tag: "probe".to_owned(), ..WorkloadConfig::default() };
        Prober {
            clients,
            report: ProbeReport {
                services: plan.services.clone(),
                left_out: plan.left_out.iter().map(|&(service, why)| (service, why.to_owned())).collect(),
                ..ProbeReport::default()
            },
            plan,
            key: key.into(),
            workload: Workload::new(values, 0).expect("the default workload is valid"),
            process: FIRST_PROCESS,
            deadline: Duration::ZERO,
            values: 0,
            recent: Vec::new(),
            written: Written::default(),
            sessions: BTreeSet::new(),
            gone: Vec::new(),
        }
    }

    pub fn leave_out(&mut self, gone: &[String]) {
        self.gone = gone.to_vec();
    }

    pub fn into_report(self) -> ProbeReport {
        self.report
    }

    /// The round after the last healing, with all nodes.
    pub async fn last_round<T: Testbed>(&mut self, testbed: &mut T, deadline: Duration)
    where
        C: ProbeClients<T>,
    {
        let (nodes, began) = (Vec::from_iter(0..testbed.running().len()), testbed.now());
        self.report.last_round_from = Some(began);
        if self.report.miss.is_none() {
            self.report.last_round = self.probe(testbed, &nodes, deadline).await.ok();
        }
    }

    /// One round.
    async fn probe<T: Testbed>(
        &mut self,
        testbed: &mut T,
        nodes: &[usize],
        deadline: Duration,
    ) -> Result<Shown, Ended>
    where
        C: ProbeClients<T>,
    {
        use NodeService::{Leading, Session, Write};
        let (nodes, is_whole) = self.sound_nodes(testbed, nodes);
        if self.plan.services.is_empty() || nodes.is_empty() {
            return Ok(Shown::default());
        }
        let mut shown = Shown { nodes: nodes.len(), is_whole, ..Shown::default() };
        (self.deadline, self.recent) = (deadline, Vec::new());
        self.show(testbed, Write, None).await?;
        for service in self.plan.services.clone() {
            let at = match service {
                // Each node serves one while it leads.
                Session if self.plan.has(Leading) && is_whole => Vec::new(),
                Session => {
                    self.show(testbed, Session, None).await?;
                    shown.has_one_session = true;
                    continue;
                }
                Leading if !is_whole => continue,
                Leading => Vec::from_iter(leaders(&nodes, testbed.monitor().leader())),
                _ => nodes.clone(),
            };
            for node in at {
                self.show(testbed, service, Some(node)).await?;
            }
            shown.by_each.push(service);
        }
        Ok(shown)
    }

    /// Those of `nodes` that owe their services, and whether all nodes of the cluster do. The report names what is left out.
    fn sound_nodes<T: Testbed>(&mut self, testbed: &T, nodes: &[usize]) -> (Vec<usize>, bool)
    where
        C: ProbeClients<T>,
    {
        let (mut nodes, mut is_whole) = (nodes.to_vec(), true);
        for (node, runs) in testbed.running().into_iter().enumerate() {
            let why = match runs {
                _ if self.clients.may_be_damaged(testbed, node) => "its files were damaged or restored",
                _ if self.gone.contains(&testbed.name(node)) => "it had stopped answering",
                false => "it did not run",
                true => continue,
            };
            self.report.skip(testbed.name(node), why);
            nodes.retain(|other| *other != node);
            is_whole = false;
        }
        (nodes, is_whole)
    }

    /// Asks a node for a service, or else any node, until it is given or the deadline has passed.
    async fn show<T: Testbed>(
        &mut self,
        testbed: &mut T,
        service: NodeService,
        node: Option<usize>,
    ) -> Result<(), Ended>
    where
        C: ProbeClients<T>,
    {
        let (from, limit) = (testbed.now(), self.deadline.as_nanos() as Nanos);
        let mut pause = PAUSE_MIN;
        let mut is_repeated = false;
        loop {
            // The last attempt begins after the deadline, so that a store has all of it.
            let began = testbed.now();
            let is_last = began > from + limit;
            let Err(Failed { why, is_wrong }) = self.attempt(testbed, service, node, is_repeated).await
            else {
                return Ok(());
            };
            if !is_wrong && !testbed.wait_until(testbed.now() + pause).await {
                return Err(Ended);
            }
            let miss = |until| Miss {
                service,
                node: node.map(|node| testbed.name(node)),
                period: Period { from, until },
                limit,
                why,
                is_wrong,
            };
            if is_wrong || is_last {
                self.report.miss = Some(miss(testbed.now()));
                return Err(Ended);
            }
            let slowest = &mut self.report.slowest;
            if began - from > slowest.as_ref().map_or(0, |slowest| slowest.period.length()) {
                *slowest = Some(miss(began));
            }
            (pause, is_repeated) = ((2 * pause).min(limit / PAUSES_PER_DEADLINE).max(PAUSE_MIN), true);
        }
    }

    fn timeout(&self) -> Duration {
        self.deadline / TIMEOUTS_PER_DEADLINE
    }
}

impl<T: Testbed, C: ProbeClients<T>> Rounds<T> for Prober<C> {
    async fn round(&mut self, testbed: &mut T, nodes: &[usize], deadline: Duration) -> bool {
        let probed = self.probe(testbed, nodes, deadline).await;
        self.report.earlier_rounds += usize::from(probed.as_ref().is_ok_and(|shown| shown.nodes > 0));
        probed.is_ok()
    }
}

/// For tests of faults, which have no clients.
#[cfg(test)]
impl<T> Rounds<T> for () {
    async fn round(&mut self, _: &mut T, _: &[usize], _: Duration) -> bool {
        true
    }
}

/// The order in which `nodes` lead. The present leader is last, so that each of them also hands over, and the roles stay as they were.
fn leaders(nodes: &[usize], leader: Option<usize>) -> impl Iterator<Item = usize> {
    let others = nodes.iter().copied().filter(move |node| Some(*node) != leader);
    others.chain(leader)
}
