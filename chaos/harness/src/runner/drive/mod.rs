//! The active part of a run: load, faults, and the final checks after them.

mod agreement;
mod before_final_reads;
mod capacity;
mod connections;
mod failover;
mod first_write;
mod missing_key;
mod node_reads;
mod pacing;
mod preparation;
mod probe_writes;
mod services;
mod settings;
mod settle;
mod shard_probes;
mod strong_reads;

use std::net::SocketAddr;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use engine::run::{GroupLoad, run_groups};
use loadgen::target::Target;
use loadgen::{
    Client, ClientOptions, EventWatch, LoadConfig, LoadError, Outputs, Route, RunClock, RunData, Workload,
};
use reports::record::NodeSample;
use stores::target::RangeOptions;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

pub(super) use self::failover::check_measurable;
pub(crate) use self::failover::{FAILOVERS, SLOW_FAILOVER};
use self::pacing::PROLONGATION_MAX;
use self::probe_writes::{ProbeWrite, attempt_timeout, probe_value, wait_until_ready, write_value};
use self::services::NodeClients;
use self::settle::FinalReadInput;
use self::shard_probes::ShardProbes;
use super::failure::Failure;
use super::keys::Keys;
use super::online::{Grounds, Missing, OnlineChecker};
use super::quota::QuotaMeter;
use super::recorder::{ClientRecorder, Recorder};
use super::roles::RoleTracker;
use super::{Run, RunEvent, adapter};
use crate::clients::{self, Clients};
use crate::doctor::PortWatch;
use crate::fault::{FaultProgress, FaultRunner, Pacer};
use crate::locks::LockClients;
use crate::monitor::Monitor;
use crate::probes::Prober;
use crate::scenario::{AtEachNode, Reads, Scenario};
use crate::store::{Guarantees, Settings, has_terms};
use crate::testbed::{Abort, Processes, Service, StallMonitor, Testbed, wait_for_interrupt};
use crate::transactions::TransactionClients;
use crate::verdict::{LoadPeriod, RunRecord, invariants};

/// Time for the nodes to agree on who leads. Sentinels correct the role of a server after ten seconds or more. PostgreSQL needs half a
/// minute for its first start if the machine is busy.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(60);

/// Everything that takes part in a run, except the testbed.
struct Driver<'a> {
    run: &'a Run<'a>,
    keys: &'a Keys,
    service: Service,
    /// The client for the whole cluster. Its reads are always linearizable.
    client: Client,
    clock: RunClock,
    monitor: Monitor,
    recorder: Recorder,
    online: OnlineChecker,
    /// The key for which the load has ended early.
    ended_for: watch::Sender<Option<Missing>>,
    settings_in_force: Settings,
    guarantees: Guarantees,
    abort: Abort,
    /// Set if the nodes have a quota that others need too.
    quota: Option<QuotaMeter>,
    /// Set if the run measures its deadlines.
    pacer: Option<Pacer>,
    /// How many nodes answered reads before the load.
    serving: usize,
    /// The same for the probe key of each shard.
    serving_shards: Vec<usize>,
    at_each_node: AtEachNode,
    /// The nodes that responded to a probe before the load.
    responding: Vec<String>,
    /// Whether the load was lowered to what the store can serve.
    is_slow: bool,
    shards: Option<ShardProbes>,
}

/// Waits until the cluster serves, runs the load and the faults, and then checks the final state. The record lacks the errors, which the
/// testbed collects. The nodes have taken `start` until they were ready.
pub(super) async fn drive(
    run: &Run<'_>,
    testbed: &mut Processes,
    start: Duration,
    keys: &Keys,
    ports: PortWatch,
    proxy_api: Option<SocketAddr>,
    quota: Option<QuotaMeter>,
) -> Result<RunRecord, Failure> {
    let (scenario, service) = (run.scenario, testbed.service());
    let client = connect(scenario, &service, Reads::Linearizable)?;
    let (mut interrupt, began) = (run.interrupt.clone(), Instant::now());
    let latency = tokio::select! {
        ready = preparation::wait_for_service(run, testbed, &client, keys) => {
            ready.map_err(|failure| adapter::explain(run, failure, &ports))?
        }
        () = wait_for_interrupt(&mut interrupt) => return Err(Failure::Interrupted),
    };
    // Watching the ports would slow the load down.
    drop(ports);
    let start = start + began.elapsed();
    let is_slow = tokio::select! {
        adapted = preparation::adapt_scenario(run, testbed, &client, keys, latency) => adapted?,
        () = wait_for_interrupt(&mut interrupt) => return Err(Failure::Interrupted),
    };
    let run = &run.with_measured_time();
    let scenario = run.scenario;
    let client = if is_slow {
        connect(scenario, &service, Reads::Linearizable)?
    } else {
        client
    };
    let node_clients = node_reads::clients(scenario, &service)?;
    let serving = node_reads::count_serving(&node_clients, keys.probe()).await;
    let responding = node_reads::responding(scenario, &node_clients).await;
    let mut serving_shards = Vec::new();
    for key in keys.shard_probes() {
        serving_shards.push(node_reads::count_answers(&node_clients, key).await);
    }
    let at_each_node = services::at_each_node(scenario, &service, &node_clients, serving, keys.probe()).await;
    drop(node_clients);
    let settings_in_force = settings::in_force(run, testbed).await?;
    let guarantees = scenario.guarantees(&settings_in_force);
    // Syncs the disks, so that no power cut loses what the nodes wrote during their start.
    testbed.sync_disks().await?;
    (run.on_event)(RunEvent::Ready { proxy_api });

    // Time 0 of the run is the start of its load.
    let clock = RunClock::start();
    let grounds = Grounds::of(scenario, &guarantees, run.options.keep_going);
    let online = OnlineChecker::new(testbed.freezer(), clock, grounds);
    let kind = Arc::clone(testbed.cluster().kind());
    let on_sample = online.sample_hook(invariants(scenario, &service.unsupported_checks), move || {
        has_terms(&*kind)
    });
    testbed.observe(clock, on_sample);
    let driver = Driver {
        run,
        keys,
        is_slow,
        shards: ShardProbes::of(scenario, &service, keys)?,
        service,
        client,
        clock,
        monitor: testbed.monitor().clone(),
        recorder: Recorder::create(run.folder)?,
        online,
        ended_for: watch::Sender::new(None),
        settings_in_force,
        guarantees,
        abort: testbed.errors().abort.clone(),
        quota,
        pacer: pacing::pacer(run, start),
        serving,
        serving_shards,
        at_each_node,
        responding,
    };
    driver.drive(testbed).await
}

impl Driver<'_> {
    async fn drive(self, testbed: &mut Processes) -> Result<RunRecord, Failure> {
        let (scenario, seed, on_event) = (self.run.scenario, self.run.options.seed, self.run.on_event);
        let monitor = match self.run.place {
            None => StallMonitor::start(self.run.folder.path(), self.clock),
            // The nodes do not use the disk here.
            Some(_) => None,
        };
        let mut clients = self.start_clients();
        let locks = LockClients::start(scenario, &self.service, self.clock, seed);
        let mut transactions =
            TransactionClients::start(scenario, &self.service, &self.monitor, self.clock, seed);
        let mut prober = self.prober()?;
        let (mut record, final_read_input) = self.run_load(testbed, &mut prober).await?;
        record.locks = locks.finish().await;
        transactions.stop().await;
        if !record.interrupted && self.online.halt().is_none() {
            on_event(RunEvent::Settling);
            let mut interrupt = self.run.interrupt.clone();
            let settle = async {
                self.settle(testbed, &final_read_input, &mut clients, &mut record)
                    .await?;
                if record.final_write_acknowledged == Some(true) {
                    transactions.read_back(self.timeout_after_load()).await;
                }
                self.probe_services(&mut prober, testbed, &record).await;
                Ok::<_, Failure>(true)
            };
            let settled = tokio::select! {
                result = settle => result?,
                () = wait_for_interrupt(&mut interrupt) => false,
                () = self.abort.requested() => false,
                // The paused nodes will not answer.
                () = self.online.halted() => true,
            };
            record.interrupted = !settled;
            if record.interrupted {
                // Not all keys were read.
                record.final_reads_from = None;
            }
        }
        record.transactions = transactions.into_history();
        record.probes = prober.into_report();
        if self.online.halt().is_none() {
            // A last sample, so that the final events of the run are checked too.
            self.monitor.sample_now().await;
        }
        let is_undecided = self.stop_for_missing_key(&mut record);
        record.halt = self.online.finish();
        record.samples = match &record.halt {
            None => self.monitor.samples(),
            Some(_) if is_undecided => self.preserve_nodes(testbed).await?,
            Some(halt) => {
                let (at, what) = (halt.seen, halt.sentence.clone());
                on_event(RunEvent::Violation { at, what });
                self.preserve_nodes(testbed).await?
            }
        };
        record.requests = self.monitor.log().requests().all();
        record.stalls = monitor.as_ref().map(StallMonitor::stalls).unwrap_or_default();
        record.stalls.extend(testbed.stalls().await);
        drop(clients);
        record.client_breaks.extend(self.client_breaks());
        // Only the samples have shown what the nodes report.
        record.unsupported_checks = testbed.service().unsupported_checks;
        let lacks_digests =
            self.run.is_external() && record.samples.iter().all(|sample| sample.digest.is_none());
        if lacks_digests
            && record
                .unsupported_checks
                .iter()
                .all(|(name, _)| *name != record::CheckName::SameState)
        {
            let reason = "with its settings, this cluster reports no digests of its data";
            record
                .unsupported_checks
                .push((record::CheckName::SameState.to_string(), reason.to_owned()));
        }
        record.answers = self.recorder.take_answers();
        record
            .answers
            .extend(self.monitor.log().requests().calls().answers());
        (record.events, record.observations) = self.recorder.finish()?;
        Ok(record)
    }

    fn range_options(&self) -> RangeOptions {
        RangeOptions {
            timeout: self.run.scenario.workload.timeout.0,
            security: self.service.client_security(),
        }
    }

    /// Starts the watches, scans and sessions that run beside the load.
    fn start_clients(&self) -> Clients {
        let config = self.run.scenario.workload.auxiliary_config(self.run.options.seed);
        let options = self.range_options();
        let sink = self.sink();
        let setup = clients::Setup {
            prefix: self.keys.own_prefix().unwrap_or_default(),
            config,
            ranges: &|address| self.service.target.ranges(address, &options),
            answers: Arc::new(move |answer| sink.answer(answer)),
            shape: self.monitor.load_shape().clone(),
        };
        let nodes = self.service.nodes.iter();
        let own_names = &self.service.own_names;
        // Nodes name the leader as they call it themselves.
        let nodes: Vec<(String, String)> = nodes
            .map(|node| (own_names.own(&node.id).to_owned(), node.endpoint.clone()))
            .collect();
        Clients::start_with(&setup, &nodes, self.clock, Arc::new(self.sink()))
    }

    /// Where the clients beside the load record their events.
    fn sink(&self) -> ClientRecorder {
        ClientRecorder {
            recorder: self.recorder.clone(),
            online: self.online.clone(),
            clock: self.clock,
            own_names: self.service.own_names.clone(),
        }
    }

    /// A client for the strongest read of the store and the keys for it, if the reads of the load are weaker.
    fn strong_reader(&self, config: &LoadConfig) -> Result<Option<(Client, Workload)>, Failure> {
        let Some(target) = self.strongest_target() else {
            return Ok(None);
        };
        let options = client_options(self.run.scenario, &self.service, Reads::Linearizable);
        let client = connect_with(target, &self.service, options)?;
        // The load reports a workload that is invalid.
        Ok(Workload::new(config.workload.clone(), config.seed)
            .ok()
            .map(|workload| (client, workload)))
    }

    /// The hook for the load generator, which tells faults what clients see, and stops the load after a violation, or before the quota
    /// is full.
    fn event_hook(&self) -> Option<EventWatch> {
        let (quota, pacer) = (self.quota.clone(), self.pacer.clone());
        let (events, mut check) = (self.monitor.events().clone(), self.online.event_hook());
        let count_keys = self.keys.event_hook();
        Some(Box::new(move |event| {
            count_keys(event);
            events.follow(event);
            if let Some(pacer) = &pacer {
                pacer.follow(event);
            }
            if quota.as_ref().is_none_or(|quota| quota.count(event)) {
                check
                    .as_mut()
                    .map_or(ControlFlow::Continue(()), |check| check(event))
            } else {
                ControlFlow::Break(())
            }
        }))
    }

    /// Runs the load, with the strong reads beside it, until it is over or something stops it.
    async fn generate_load(
        &self,
        config: LoadConfig,
        client: Client,
        groups: Option<GroupLoad>,
        strong_reader: Option<(Client, Workload)>,
        outputs: Outputs,
        end: impl Future<Output = ()> + Send,
    ) -> Result<RunData, LoadError> {
        let (scenario, on_event) = (self.run.scenario, self.run.on_event);
        let mut roles = RoleTracker::default();
        let mut progress = |progress: &loadgen::Progress| {
            roles.changes(&self.monitor).into_iter().for_each(on_event);
            on_event(RunEvent::Progress {
                elapsed: progress.elapsed,
                total: match &self.pacer {
                    Some(pacer) => progress
                        .elapsed
                        .max(scenario.duration.0 + Duration::from_nanos(pacer.delay())),
                    None if scenario.episodes.is_empty() => progress.total,
                    None => progress.elapsed.max(scenario.duration.0),
                },
                counts: progress.counts,
                ok_per_second: progress.ok_per_second,
            });
        };
        let (mut interrupt, online) = (self.run.interrupt.clone(), self.online.clone());
        let abort = self.abort.clone();
        let stop = async move {
            tokio::select! {
                () = end => {}
                () = abort.requested() => {}
                () = wait_for_interrupt(&mut interrupt) => {}
                // A response with a violation stops the load by itself, but a sample with one does not.
                () = online.halted() => {}
                () = self.ended_early() => {}
            }
        };
        let strong_reads = async {
            match &strong_reader {
                Some((client, keys)) => {
                    strong_reads::read(client, keys, scenario.workload.timeout.0, &self.sink()).await
                }
                None => std::future::pending().await,
            }
        };
        let shard_probes = async {
            match &self.shards {
                Some(shards) => {
                    shards
                        .keep_writing(
                            scenario.total_rate().filter(|_| self.is_slow),
                            self.clock,
                            self.monitor.events(),
                        )
                        .await
                }
                None => std::future::pending().await,
            }
        };
        let load = async {
            match groups {
                Some(groups) => {
                    run_groups(config, groups, client, self.clock, outputs, &mut progress, stop).await
                }
                None => loadgen::run(config, client, self.clock, outputs, progress, stop).await,
            }
        };
        tokio::select! {
            load = load => load,
            never = strong_reads => match never {},
            never = shard_probes => match never {},
            never = self.watch_missing_keys() => match never {},
        }
    }

    fn fault_runner(&self) -> FaultRunner {
        let (scenario, seed) = (self.run.scenario, self.run.options.seed);
        let faults = if self.run.is_external() {
            FaultRunner::for_external_cluster(seed)
        } else {
            FaultRunner::new(seed)
        };
        let mut obligations = scenario.obligations();
        if let (Some(obligations), Some(pacer)) = (&mut obligations, &self.pacer) {
            obligations.deadline = obligations.deadline.max(pacer.estimator().recovery().limit);
        }
        let mut faults = faults
            .with_obligations(obligations)
            .with_episodes(scenario.episode_plan(seed));
        faults.pacer.clone_from(&self.pacer);
        if let Some(series) = &mut faults.episodes {
            series.last_episode = Arc::clone(self.run.last_episode);
        }
        faults
    }

    /// Runs the load and injects the faults.
    async fn run_load(
        &self,
        testbed: &mut Processes,
        prober: &mut Prober<NodeClients>,
    ) -> Result<(RunRecord, FinalReadInput), Failure> {
        let (scenario, seed, on_event) = (self.run.scenario, self.run.options.seed, self.run.on_event);
        let outputs = self.recorder.outputs(self.run.folder, self.event_hook())?;
        let mut config = scenario.load_config(seed);
        self.keys.name(&mut config.workload);
        if self.pacer.is_some() {
            config.duration += PROLONGATION_MAX;
        }
        let (client, groups) = self.load_clients().await?;
        let strong_reader = self.strong_reader(&config)?;
        let begin = self.clock.now();
        let (failed, faults_over, load_over) = (Notify::new(), Notify::new(), Notify::new());
        let plan = scenario.expand();
        let load = async {
            let end = async {
                if scenario.episodes.is_empty() {
                    self.end_of_load(begin, &plan).await;
                } else {
                    faults_over.notified().await;
                }
            };
            let load = self
                .generate_load(config, client, groups, strong_reader, outputs, end)
                .await;
            load_over.notify_one();
            if load.is_err() {
                failed.notify_one();
            }
            load
        };
        let (mut faults, pacer) = (self.fault_runner(), self.pacer.as_ref());
        let report = |told: FaultProgress| {
            crate::panics::planted();
            self.online.note_fault();
            on_event(RunEvent::Fault {
                at: told.at,
                number: told.number,
                step: told.step,
                what: told.what,
            });
        };
        let inject_faults = async {
            // Faults in progress are left as they are when the cluster is paused.
            tokio::select! {
                () = faults.run(testbed, prober, &plan, begin, scenario.duration.0, report) => {}
                () = self.online.halted() => {}
                () = self.ended_early() => {}
                // Without load, faults show nothing.
                () = failed.notified() => {}
                () = self.abort.requested() => {}
            }
            pacer.inspect(|pacer| pacer.end_faults());
            faults_over.notify_one();
            let end = async {
                tokio::select! {
                    () = load_over.notified() => {}
                    () = self.online.halted() => {}
                }
            };
            testbed.tend_damaged_nodes_until(end).await;
        };
        let (load, ()) = tokio::join!(load, inject_faults);
        // Paused nodes stay as they are, but an external cluster keeps running.
        if self.online.halt().is_none() || self.run.is_external() {
            faults.heal_all(testbed).await;
            testbed.reset_links().await;
        }
        faults.injector.collect_proofs(testbed);
        let load = load?;
        let final_read_input = FinalReadInput {
            workload: load.workload,
            next_process: load.next_process,
        };
        let period = LoadPeriod {
            load: load.load,
            response_times: load.latency_totals.headline_latencies().clone(),
            started: load.plan_start,
            ended: load.last_operation_end,
        };
        let record = RunRecord {
            interrupted: *self.run.interrupt.borrow() || self.abort.reason().is_some(),
            unsupported_checks: self.service.unsupported_checks.clone(),
            settings_in_force: self.settings_in_force.clone(),
            latencies: Some(load.latencies),
            shard_waits: self.shards.iter().flat_map(ShardProbes::take_waits).collect(),
            deadlines: self.deadlines(period.ended.saturating_sub(period.started)),
            ..RunRecord::after_load(period, faults)
        };
        Ok((record, final_read_input))
    }

    /// Waits until all nodes are paused, and saves the last sample of each beside its data. Returns all samples.
    ///
    /// A paused node no longer answers. So `state.json` contains its last answer, which is at most one interval
    /// (`SAMPLE_INTERVAL`) older than the data next to it, unless the node had stopped answering earlier. Its `time`
    /// says when the answer came.
    async fn preserve_nodes(&self, testbed: &mut Processes) -> Result<Vec<NodeSample>, Failure> {
        if let Err(error) = testbed.pause_all().await {
            testbed.errors().add_tool_error(&error, "");
        }
        // A late answer may still have arrived. `state.json` and the timeline must agree.
        let samples = self.monitor.samples();
        for node in self.service.names() {
            let is_answer = |sample: &&NodeSample| sample.node == node && sample.is_answer();
            if let Some(last) = samples.iter().rfind(is_answer) {
                let text = serde_json::to_vec_pretty(last).expect("JSON has room for every sample");
                let file = format!("{}/{node}/state.json", super::NODES);
                self.run.folder.write_file(&file, &text)?;
            }
        }
        Ok(samples)
    }
}

/// Connects a client to the cluster, through the proxies.
pub(super) fn connect(scenario: &Scenario, service: &Service, reads: Reads) -> Result<Client, Failure> {
    connect_with(
        service.target.clone(),
        service,
        client_options(scenario, service, reads),
    )
}

fn connect_with(
    target: Arc<dyn Target>,
    service: &Service,
    options: ClientOptions,
) -> Result<Client, Failure> {
    let endpoints: Vec<&str> = service.nodes.iter().map(|node| node.endpoint.as_str()).collect();
    Ok(Client::of(target, &endpoints, options)?)
}

fn client_options(scenario: &Scenario, service: &Service, reads: Reads) -> ClientOptions {
    ClientOptions {
        timeout: scenario.workload.timeout.0,
        // A joining node may become leader, but is not among the endpoints.
        dial_hints: scenario.has_fault(|effects| effects.adds_member),
        route: if service.serves_anywhere {
            Route::RoundRobin
        } else {
            Route::Leader
        },
        // Only reads from all nodes can reveal that one of them is behind.
        read_route: (reads == Reads::Serializable).then_some(Route::RoundRobin),
        reads,
        names: service.names(),
        security: service.security.clone(),
        ..ClientOptions::default()
    }
}
