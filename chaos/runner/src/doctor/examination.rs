//! Takes a cluster through the steps, with the faults that they need.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use engine::workload::{Workload, WorkloadConfig};
use futures_util::future::LocalBoxFuture;
use nodes::cluster::{Cluster, ClusterConfig, ProcessGroups};
use nodes::processes::{Processes, wait_for_interrupt};
use nodes::proxy::FaultProxy;
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;
use scenario::store::{Capability, LocalNetwork, Setup};
use scenario::syntax::Shape;
use scenario::testbed::{CutMode, Injection, LinkFault, Route, Symptom, Testbed};
use storefile::guarantees::Guarantees;
use storefile::model::Operation;
use stores::call::Reads;
use stores::declared::Launcher;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use super::attempt::{Attempt, Classification};
use super::caller::Caller;
use super::finding::Finding;
use super::leader::{self, Observers};
use super::ports::PortWatch;
use super::session::{Session, most_informative_error};
use super::{Halt, ProgressSink, Step, launcher, operations, seconds, start, wrong};

/// The timeout of an operation, except in the last step.
const TIMEOUT: Duration = Duration::from_secs(2);
/// How long to wait for a node that should not answer.
const SILENCE: Duration = Duration::from_millis(500);
/// Writes after a fault, of which one has to reach all nodes.
const RECOVERY_TRIES: usize = 3;
/// The size of a value, as in scenarios by default.
const VALUE_BYTES: usize = 64;

/// A running cluster, and what is known of it.
pub(super) struct Examination<'a> {
    pub(super) spec: &'a ClusterConfig,
    pub(super) launcher: &'a Launcher,
    pub(super) testbed: &'a mut Processes,
    pub(super) tell: &'a ProgressSink,
    pub(super) session: Session,
    pub(super) observers: Observers,
    /// The nodes that had a status before any fault.
    pub(super) observed: Vec<usize>,
    pub(super) has_leader: bool,
    pub(super) has_peer_links: bool,
}

/// What is done to the processes of nodes.
#[derive(Debug, Clone, Copy)]
pub(super) enum Action {
    Pause,
    Resume,
    Kill,
    Restart,
}

/// Goes through all steps with the store file of `spec`, up to the first that fails. Leaves nothing running.
// Boxed like a run, so that the cluster and the clients are compiled only in this package.
#[inline(never)]
pub fn examine<'a>(
    spec: &'a ClusterConfig,
    interrupt: watch::Receiver<bool>,
    tell: &'a ProgressSink,
) -> LocalBoxFuture<'a, Result<(), Halt>> {
    Box::pin(take_all_steps(spec, interrupt, tell))
}

async fn take_all_steps(
    spec: &ClusterConfig,
    mut interrupt: watch::Receiver<bool>,
    tell: &ProgressSink,
) -> Result<(), Halt> {
    let file = spec.store.file().expect("only store files are examined");
    let launcher = launcher(file, &spec.settings, &spec.command);
    tell.begins(Step::File);
    start::check_programs(spec, &launcher, tell)?;
    tell.begins(Step::Nodes);
    let ended = start_and_examine(spec, &launcher, &mut interrupt, tell).await;
    let left = match spec.folder.canonicalize() {
        Ok(nodes) => ProcessGroups::kill_all(&nodes).await.err(),
        // No node was started.
        Err(_) => None,
    };
    ended?;
    left.map_or(Ok(()), |pid| {
        Err(Finding::new(format!("process {pid} of a node is still there after SIGKILL")).into())
    })
}

async fn start_and_examine(
    spec: &ClusterConfig,
    launcher: &Launcher,
    interrupt: &mut watch::Receiver<bool>,
    tell: &ProgressSink,
) -> Result<(), Halt> {
    let (ports, prepared, began) = (PortWatch::default(), OnceLock::new(), Instant::now());
    let on_prepared = |cluster: &Cluster| {
        ports.follow(spec, cluster);
        let (launcher, plan) =
            prepared.get_or_init(|| (super::launcher_for(launcher, cluster), cluster.shared_plan().clone()));
        (0..spec.nodes).for_each(|node| tell.exchange(vec![start::commands(launcher, plan, node, true).0]));
    };
    let waiting = || {
        let what = prepared.get().map(|(launcher, plan)| start::waiting(launcher, plan));
        what.into_iter().chain(ports.undeclared()).collect()
    };
    let starting = Processes::start(spec, FaultProxy::embedded(0), interrupt, &on_prepared);
    let started = tokio::select! {
        started = tell.if_slow(waiting, starting) => started,
        blocked = ports.until_blocked() => return Err(blocked.into()),
        never = start::report_failures(|| prepared.get()?.0.state.lock().failure.clone(), tell) => match never {},
    };
    let launcher = prepared.get().map_or(launcher, |(launcher, _)| launcher);
    let mut testbed = match started {
        Ok(started) => started.ok_or(Halt::Interrupted)?,
        Err(error) => {
            let finding = start::explain(launcher, prepared.get().map(|(_, plan)| plan), &error, true);
            return Err(Halt::Failed(std::iter::once(finding).chain(ports.hints()).collect()));
        }
    };
    let cluster = testbed.cluster();
    start::describe(launcher, cluster, began.elapsed(), tell);
    let config = WorkloadConfig { value_size: VALUE_BYTES.into(), ..WorkloadConfig::default() };
    let load = Workload::new(config, 0).expect("the default workload is valid");
    let mut examination = Examination {
        spec,
        launcher,
        tell,
        session: Session::new(Caller::new(launcher, cluster, TIMEOUT, tell), load),
        observers: Observers::start(cluster),
        observed: Vec::new(),
        has_leader: spec.store.offers(Capability::Leader),
        has_peer_links: cluster.links().iter().any(|link| link.from.is_some()),
        testbed: &mut testbed,
    };
    let ended = tokio::select! {
        ended = examination.steps_and_blame(ports) => ended,
        () = wait_for_interrupt(interrupt) => Err(Halt::Interrupted),
    };
    // A node that has ended explains whatever else has failed.
    let ended = match ended {
        Err(Halt::Interrupted) => ended,
        _ => examination.check_running().map_err(Halt::from).and(ended),
    };
    drop(examination);
    let problems = testbed.shut_down().await.tool_errors;
    ended?;
    problems.first().map_or(Ok(()), |problem| Err(Finding::new(problem).into()))
}

impl Examination<'_> {
    /// What the store guarantees with its settings.
    pub(super) fn guarantees(&self) -> Guarantees {
        self.spec.store.guarantees(&Setup {
            settings: &self.spec.settings,
            nodes: self.spec.nodes as u32,
            reads: Reads::Linearizable,
        })
    }

    /// Goes through the steps. A client program that does not reconnect looks like a store that does not recover.
    async fn steps_and_blame(&mut self, ports: PortWatch) -> Result<(), Halt> {
        let ended = self.steps(ports).await;
        if !matches!(ended, Err(Halt::OfStore(_))) || self.launcher.file.client.command.is_none() {
            return ended;
        }
        let (target, nodes) = (self.testbed.cluster().target(), self.session.caller.nodes());
        if self.session.write_to_each_shard(&nodes, TIMEOUT).await?.is_err()
            && target.restart_client().await
            && self.session.write_to_each_shard(&nodes, TIMEOUT).await?.is_ok()
        {
            let finding = Finding::new(
                "after the partition, the client program got writes acknowledged only when it was started again",
            );
            return Err(finding.advice("make it open a new connection after an error").into());
        }
        ended
    }

    async fn steps(&mut self, ports: PortWatch) -> Result<(), Halt> {
        let tell = self.tell;
        self.await_first_write(ports).await?;

        tell.begins(Step::Operations);
        self.check_choice_of_node().await?;
        operations::check(&mut self.session, tell).await?;
        operations::check_each_node(&mut self.session, tell).await?;
        operations::check_awkward_values(&mut self.session, tell).await?;
        self.race_swaps().await?;
        let (file, cluster) = (self.launcher.file, self.testbed.cluster());
        for kind in scenario::workloads::KINDS {
            if (kind.info().is_declared)(file) {
                tell.passed(super::check_workload(*kind, file, cluster, TIMEOUT, true).await?);
            }
        }

        tell.begins(Step::Leader);
        if let Some(error) = self.session.caller.leader_command_error(self.session.writer).await {
            tell.note(Finding::new(format!("`leader`: {error}")));
        }
        if self.has_leader {
            leader::check(&mut self.session, &mut self.observers, tell).await?;
            leader::check_status(&self.session, &mut self.observers, tell).await?;
            if self.session.has_shards() {
                tell.skipped("with shards, runs compare neither terms nor digests");
            } else if !scenario::store::has_terms(&**self.testbed.cluster().kind()) {
                tell.skipped("there is no term, so runs cannot check that each term has one leader");
            }
            let samples = self.observers.sample().await;
            self.observed = (0..samples.len()).filter(|node| samples[*node].is_some()).collect();
        } else {
            tell.skipped("there is no `status` and no `leader`; faults that aim at a leader or a follower hit a random node");
        }

        self.check_program()?;

        tell.begins(Step::Links);
        let failover = self.check_links().await?;
        self.check_program()?;

        tell.begins(Step::Processes);
        self.check_processes().await?;
        self.check_program()?;

        tell.begins(Step::Errors);
        if self.spec.nodes == 1 {
            tell.skipped("there is only one node");
            return Ok(());
        }
        self.check_errors(failover).await
    }

    /// Fails if the client program broke during `status` or an abandoned operation. The steps check their other operations themselves.
    fn check_program(&self) -> Result<(), Finding> {
        let Some(broken) = self.testbed.cluster().target().client_breaks().into_iter().next() else {
            return Ok(());
        };
        let place = self.session.caller.place_of(Operation::Read);
        Err(Finding::new(broken.what).at(self.launcher.file, place).advice(wrong::ANSWER_EACH_REQUEST))
    }

    /// The end of step 2.
    async fn await_first_write(&mut self, ports: PortWatch) -> Result<(), Halt> {
        self.set_timeout(TIMEOUT).await?;
        let (began, nodes) = (Instant::now(), self.session.caller.nodes());
        let (caller, limit) = (Arc::clone(&self.session.caller), self.launcher.file.starts_within());
        // If the nodes never agree, the steps will show why.
        self.testbed.wait_until_settled(limit).await;
        let (mut is_first, mut was_applied) = (true, false);
        // In short rounds, to notice a node that ends or a port that is blocked.
        while let Err(errors) = self.session.write_at_any(&nodes, TIMEOUT).await? {
            self.check_running()?;
            ports.blocked().map_or(Ok(()), Err)?;
            if began.elapsed() > limit {
                let finding = wrong::no_write(&caller, &errors, limit);
                let log = start::log(self.testbed.cluster().shared_plan(), 0);
                let log = Finding::new("the log may say why").rows([log]);
                return Err(Halt::Failed([finding, log].into_iter().chain(ports.hints()).collect()));
            }
            // A single occurrence may be an error during the first election.
            if let Some(finding) = self.applied_without_rule(&errors).await?
                && std::mem::replace(&mut was_applied, true)
            {
                return Err(finding.into());
            }
            if std::mem::take(&mut is_first) {
                self.check_choice_of_node().await?;
                let what = format!(
                    "waiting up to {limit:?} (`node.starts_within`) for a write to be acknowledged; so far:"
                );
                self.tell.note(Finding::new(what).rows(most_informative_error(&errors).rows()));
            }
        }
        self.session.await_shards().await?;
        self.tell.passed(format!("a write is acknowledged {} later", seconds(began.elapsed())));
        Ok(start::check_ports(&ports, self.tell)?)
    }

    /// A write among these that no rule covers, although the store has applied it.
    async fn applied_without_rule(&mut self, errors: &[Attempt]) -> Result<Option<Finding>, Finding> {
        for write in errors.iter().filter(|write| matches!(write.classification, Classification::NoRule(_))) {
            let read = self.session.read(write.node, write.key()).await?;
            if read.found() == Some(write.written()) {
                let what = "writes are applied, but no rule takes their response as `ok`".to_owned();
                let finding = wrong::showing(&self.session.caller, what, &[write], write);
                return Ok(Some(finding.advice("add a rule with `is: ok` for this response")));
            }
        }
        Ok(None)
    }

    /// Step 5. Returns the time of a failover, if there was one.
    async fn check_links(&mut self) -> Result<Option<Duration>, Finding> {
        if self.spec.nodes == 1 {
            self.tell.skipped("there is only one node");
            return Ok(None);
        }
        if !self.has_peer_links {
            let remedy = match self.spec.store.local_network(self.spec.executable()) {
                LocalNetwork::Direct(Some(why)) => format!("{why}; {}", why.remedy()),
                _ => "the file asks for `network: host`".to_owned(),
            };
            self.tell.skipped(format!(
                "no fault reaches these links without network namespaces or `{{PORT.advertised}}`: {remedy}"
            ));
            return Ok(None);
        }
        self.check_traffic().await?;
        if self.spec.nodes == 2 || !self.launcher.file.fails_over() {
            self.tell.skipped(
                "with two nodes, `failover: false` or no `shards.tolerated_failures`, no node is expected to replace the leader, so none is cut off",
            );
            return Ok(None);
        }
        let failover = self.isolate().await?;
        self.recover().await?;
        // The node that was cut off may still send to the others, although they no longer send to it.
        for node in self.session.caller.nodes() {
            // A deposed leader may take the first write, and lose it.
            if self.replicates_from(node).await.is_err() {
                self.replicates_from(node).await?;
            }
        }
        Ok(failover)
    }

    /// If this node takes a write, waits until the others show it.
    async fn replicates_from(&mut self, node: usize) -> Result<(), Finding> {
        let call = self.session.new_write();
        let write = self.session.send(node, call).await?;
        if write.is_acknowledged() {
            self.session.await_effect(&write, &[None]).await?;
        }
        Ok(())
    }

    /// Starts the client, with this timeout for its operations.
    pub(super) async fn set_timeout(&mut self, limit: Duration) -> Result<(), Finding> {
        let cluster = self.testbed.cluster();
        let target = cluster.target();
        target.start_client(limit).await.map_err(Finding::new)?;
        self.session.caller = Arc::new(Caller::new(self.launcher, cluster, limit, self.tell));
        Ok(())
    }

    /// The leader and its term. Without leaders, a node that takes writes.
    pub(super) async fn leader(&mut self) -> Result<(usize, u64), Finding> {
        if self.has_leader {
            let limit = self.launcher.file.starts_within();
            leader::find(&self.session, &mut self.observers, limit).await
        } else {
            Ok((self.session.write().await?.node, 0))
        }
    }

    /// Waits until the cluster serves again after a fault, and a new write has reached the nodes that answer.
    pub(super) async fn recover(&mut self) -> Result<(), Finding> {
        self.testbed.wait_until_settled(self.launcher.file.starts_within()).await;
        self.session.await_shards().await?;
        let mut tries = 1;
        loop {
            self.session.writer = self.leader().await?.0;
            match self.session.write_visibly().await {
                Ok(write) => return self.session.find_readers(&write).await,
                Err(finding) if tries == RECOVERY_TRIES => return Err(finding),
                // A deposed leader may have taken the write, or a node may be slow to catch up.
                Err(_) => tries += 1,
            }
        }
    }

    /// Reads the key of a write at a node that may be silent.
    pub(super) async fn read_briefly(
        &mut self,
        node: usize,
        write: &Attempt,
    ) -> Result<Option<Attempt>, Finding> {
        timeout(SILENCE, self.session.read(node, write.key())).await.ok().transpose()
    }

    /// Fails if a node has ended by itself.
    pub(super) fn check_running(&mut self) -> Result<(), Finding> {
        let cluster = self.testbed.cluster_mut();
        for node in 0..cluster.nodes().len() {
            if let Some(Err(error)) = cluster.node_mut(node).ended_by_itself() {
                let is_first = cluster.nodes()[node].starts() == 1;
                return Err(start::explain(self.launcher, Some(cluster.shared_plan()), &error, is_first)
                    .after(self.session.partition.as_deref()));
            }
        }
        Ok(())
    }

    pub(super) async fn apply(&mut self, action: Action, nodes: &[usize]) -> Result<(), Finding> {
        let mut rng = ChaCha8Rng::seed_from_u64(0);
        let injection = &mut Injection::new(0, nodes, TIMEOUT, &mut rng);
        self.session.partition = None;
        let done = match action {
            Action::Pause => self.testbed.pause(injection).await,
            Action::Resume => self.testbed.resume(injection).await,
            Action::Kill => self.testbed.kill(injection).await,
            Action::Restart => self.testbed.restart(injection).await,
        };
        let plan = self.testbed.cluster().shared_plan();
        done.map_err(|error| start::explain(self.launcher, Some(plan), &error, false))
    }

    pub(super) async fn partition(&mut self, shape: Shape, node: usize) -> Result<(), Finding> {
        let (mut rng, nodes) = (ChaCha8Rng::seed_from_u64(0), [node]);
        let injection = &mut Injection::new(0, &nodes, TIMEOUT, &mut rng);
        self.session.partition = Some(format!("a partition of {}", self.session.caller.name(node)));
        let done = self.testbed.inject_link_fault(&cut(shape), injection).await;
        done.map_err(|error| Finding::new(error.to_string()))
    }

    pub(super) async fn heal(&mut self, shape: Shape, node: usize) -> Result<(), Finding> {
        let (mut rng, nodes) = (ChaCha8Rng::seed_from_u64(0), [node]);
        let injection = &mut Injection::new(0, &nodes, TIMEOUT, &mut rng);
        let done = self.testbed.heal_link_fault(&cut(shape), injection).await;
        done.map_err(|error| Finding::new(error.to_string()))
    }
}

fn cut(shape: Shape) -> LinkFault {
    LinkFault { route: Route::Cut(shape), toxic: CutMode::Drop.kind(), symptom: Symptom::Dropped }
}
