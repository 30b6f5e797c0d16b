//! The active part of a run: load, faults, and the final checks after them.

mod agreement;
mod before_final_reads;
mod by_hand;
mod capacity;
mod connections;
mod crash_states;
mod evictions;
mod failover;
mod first_write;
mod load;
mod missing_key;
mod node_reads;
mod pacing;
mod preparation;
mod probe_writes;
mod resources;
mod services;
mod settings;
mod settle;
mod shard_probes;
mod strong_reads;

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use engine::client::{Client, ClientOptions, Route};
use engine::clock::RunClock;
use judge::facts::{Abort, Stall};
use judge::{RunRecord, invariants};
use nodes::processes::{Processes, wait_for_interrupt};
use record::NodeSample;
use scenario::fault::Pacer;
use scenario::monitor::Monitor;
use scenario::store::{Settings, has_terms};
use scenario::testbed::{Service, StallMonitor, Testbed};
use scenario::{Arguments, AtEachNode, Reads, Scenario, workloads};
use storefile::guarantees::Guarantees;
use stores::target::{RangeOptions, Target};
use tokio::sync::watch;
use tokio::time::Instant;

use self::evictions::EvictionWatch;
use self::probe_writes::{ProbeWrite, attempt_timeout, probe_value, wait_until_ready, write_value};
use self::shard_probes::ShardProbes;
use super::failure::Failure;
use super::keys::Keys;
use super::online::{Grounds, Missing, OnlineChecker};
use super::quota::QuotaMeter;
use super::recorder::{ClientRecorder, Recorder};
use super::{Run, RunEvent, adapter};
use crate::clients::{self, Clients};
use crate::doctor::PortWatch;
use crate::folder::{Observed, or_warn};

pub use self::crash_states::outcome_of_kept_state;
pub(super) use self::failover::check_measurable;
pub use self::failover::{FAILOVERS, SLOW_FAILOVER};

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
    /// How long the cluster has taken until its first write.
    start: Duration,
    /// Set if the load waits for the store.
    pacer: Option<Pacer>,
    /// The number of operations of the load that have succeeded.
    acknowledged: Arc<AtomicU64>,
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
    /// Turns true when the user ends a drill whose faults are made by hand.
    stop: watch::Receiver<bool>,
    /// The protocol with the strongest reads of the store, if the reads of the load are weaker.
    strongest_target: Option<Arc<dyn Target>>,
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
) -> Result<Observed, Failure> {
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
    let mut run = run.with_measured_time();
    let stop = by_hand::take_stop(&mut run);
    let run = &run;
    let scenario = run.scenario;
    let client = if is_slow { connect(scenario, &service, Reads::Linearizable)? } else { client };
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
    let guarantees = scenario.weakest_guarantees(&settings_in_force);
    let evictions = EvictionWatch::start(testbed.cluster().quota_gauges()).await;
    // Syncs the disks, so that no power cut loses what the nodes wrote during their start.
    testbed.sync_disks().await?;
    if let Some(changes) = testbed.cluster().proxy().manual_changes() {
        changes.open().await;
    }
    (run.on_event)(RunEvent::Ready { proxy_api });

    // Time 0 of the run is the start of its load.
    let clock = RunClock::start();
    let grounds =
        Grounds::of(scenario, &guarantees, run.options.keep_going).with_evictions(evictions.is_some());
    let online = OnlineChecker::new(testbed.freezer(), clock, grounds);
    let (kind, is_drill) = (Arc::clone(testbed.cluster().kind()), scenario.is_drill());
    let on_sample = online.sample_hook(
        invariants(&scenario.brief(&RunRecord::default()), &service.unsupported_checks),
        move || !is_drill && has_terms(&*kind),
    );
    testbed.observe(clock, on_sample);
    let driver = Driver {
        run,
        keys,
        stop,
        strongest_target: connections::strongest_target(testbed, &guarantees),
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
        start,
        pacer: pacing::pacer(run, start),
        acknowledged: Arc::default(),
        serving,
        serving_shards,
        at_each_node,
        responding,
    };
    driver.drive(testbed, evictions).await
}

impl Driver<'_> {
    async fn drive(
        self,
        testbed: &mut Processes,
        evictions: Option<EvictionWatch>,
    ) -> Result<Observed, Failure> {
        let (scenario, seed, on_event) = (self.run.scenario, self.run.options.seed, self.run.on_event);
        let monitor = match self.run.place {
            None if !scenario.is_drill() => StallMonitor::start(self.run.folder.path(), self.clock),
            // The nodes do not use the disk here.
            _ => None,
        };
        let sampler = resources::start(testbed, self.clock);
        let mut clients = self.start_clients();
        let plan = scenario.workloads();
        let mut workloads = workloads::Clients::start(&workloads::Start {
            plan: &plan,
            service: &self.service,
            monitor: &self.monitor,
            guarantees: &self.guarantees,
            clock: self.clock,
            seed,
            keys: self.keys.of_workloads(),
        });
        let mut prober = self.prober()?;
        let traffic = self.await_traffic(workloads.have_enough(&plan));
        let (mut record, final_read_input) = self.run_load(testbed, &mut prober, traffic).await?;
        workloads.stop(self.clock).await;
        self.record_faults_by_hand(testbed, &mut record);
        if record.missed_wait().is_some() {
            // They decide whether a node has had its time.
            record.stalls = stalls(monitor.as_ref(), testbed).await;
        }
        if !record.interrupted && self.online.halt().is_none() {
            on_event(RunEvent::Settling);
            let mut interrupt = self.run.interrupt.clone();
            let settle = async {
                self.settle(testbed, &final_read_input, &mut clients, &mut record).await?;
                if record.final_write_acknowledged == Some(true) {
                    workloads.read_back(self.timeout_after_load()).await;
                }
                // After a crash, a missed deadline adds nothing to the verdict.
                if testbed.staying_down().is_empty() {
                    self.probe_services(&mut prober, testbed, &record).await;
                    self.await_silent_streams(&clients, &record).await;
                }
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
            if record.interrupted && !record.has_read_back {
                record.final_reads_from = None;
            }
        }
        let histories = workloads.into_histories();
        record.probes = prober.into_report();
        if self.online.halt().is_none() {
            // A last sample, so that the final events of the run are checked too.
            self.monitor.sample_now().await;
        }
        if let Some(evictions) = evictions {
            record.evictions = evictions.finish().await;
        }
        let is_undecided = self.stop_for_missing_key(&mut record);
        record.halt = self.online.finish();
        record.samples = match &record.halt {
            None => self.monitor.samples(),
            Some(_) if is_undecided => self.preserve_nodes(testbed).await,
            Some(halt) => {
                let (at, what) = (halt.seen, halt.sentence.clone());
                on_event(RunEvent::Violation { at, what });
                self.preserve_nodes(testbed).await
            }
        };
        record.requests = self.monitor.log().requests().all();
        record.stalls = stalls(monitor.as_ref(), testbed).await;
        for silence in clients.silences.answers(self.clock.now()) {
            self.sink().answer(silence);
        }
        drop(clients);
        record.client_breaks.extend(self.client_breaks());
        self.note_unsupported_checks(testbed, &mut record);
        record.answers = self.recorder.take_answers();
        record.answers.extend(self.monitor.log().requests().calls().answers());
        (record.events, record.observations) = self.recorder.clone().finish()?;
        if let Some(sampler) = sampler {
            resources::write(sampler, self.run.folder);
        }
        self.try_crash_states(testbed, &final_read_input, &mut record).await?;
        Ok(Observed { record, histories, ..Observed::default() })
    }

    /// Only the samples have shown what the nodes report.
    fn note_unsupported_checks(&self, testbed: &Processes, record: &mut RunRecord) {
        let (name, checks) = (record::CheckName::SameState, &mut record.unsupported_checks);
        *checks = testbed.service().unsupported_checks;
        let lacks_digests =
            self.run.is_external() && record.samples.iter().all(|sample| sample.digest.is_none());
        if lacks_digests && checks.iter().all(|(known, _)| *known != name) {
            let reason = "with its settings, this cluster reports no digests of its data";
            checks.push((name.to_string(), reason.to_owned()));
        }
    }

    /// The nodes that hold the keys.
    fn replicas(&self) -> Vec<String> {
        let nodes = self.run.scenario.with_keys(&self.service.names());
        judge::replicas(&nodes, &self.guarantees, &self.monitor.samples())
    }

    fn range_options(&self) -> RangeOptions {
        let draws = self.run.scenario.workload.arguments == Some(Arguments::All);
        RangeOptions {
            seed: draws.then_some(self.run.options.seed),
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
        let nodes = self.service.for_clients.iter();
        let own_names = &self.service.own_names;
        // Nodes name the leader as they call it themselves.
        let nodes: Vec<(String, String)> =
            nodes.map(|node| (own_names.own(&node.id).to_owned(), node.endpoint.clone())).collect();
        Clients::start_with(&setup, &nodes, self.clock, Arc::new(self.sink()))
    }

    /// Gives each silent stream a whole deadline to speak, unless a fault has hit its node since its last message.
    async fn await_silent_streams(&self, clients: &Clients, record: &RunRecord) {
        let may_be_broken = |node: &str, from| {
            let mut later = record.windows.iter().filter(|fault| fault.healed.is_none_or(|at| at >= from));
            later.any(|fault| fault.targets.iter().any(|target| self.service.own_names.own(target) == node))
        };
        let limit = record.recovery_limit(&self.run.scenario.brief(record));
        if let Some(limit) = limit.filter(|_| record.final_write_acknowledged == Some(true)) {
            let _ = tokio::time::timeout(limit, clients.silences.ended(may_be_broken)).await;
        }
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

    /// Waits until all nodes are paused, and saves the last sample of each beside its data. Returns all samples.
    ///
    /// A paused node no longer answers. So `state.json` contains its last answer, which is at most one polling
    /// interval older than the data next to it, unless the node had stopped answering earlier. Its `time`
    /// says when the answer came.
    async fn preserve_nodes(&self, testbed: &mut Processes) -> Vec<NodeSample> {
        if let Err(error) = testbed.pause_all().await {
            testbed.errors().add_tool_error(&error, "");
        }
        // A late answer may still have arrived. `state.json` and the timeline must agree.
        let samples = self.monitor.samples();
        if self.run.scenario.is_drill() {
            // The data of its nodes is not ours.
            return samples;
        }
        for node in self.service.names() {
            let is_answer = |sample: &&NodeSample| sample.node == node && sample.is_answer();
            if let Some(last) = samples.iter().rfind(is_answer) {
                let text = serde_json::to_vec_pretty(last).expect("JSON has room for every sample");
                let file = format!("{}/{node}/state.json", super::NODES);
                or_warn(self.run.folder.write_file(&file, &text));
            }
        }
        samples
    }
}

/// The stalls so far, of this machine and of the others with nodes.
async fn stalls(here: Option<&StallMonitor>, testbed: &Processes) -> Vec<Stall> {
    [here.map(StallMonitor::stalls).unwrap_or_default(), testbed.stalls().await].concat()
}

/// Connects a client to the cluster, through the proxies.
pub(super) fn connect(scenario: &Scenario, service: &Service, reads: Reads) -> Result<Client, Failure> {
    connect_with(service.target.clone(), service, client_options(scenario, service, reads))
}

fn connect_with(
    target: Arc<dyn Target>,
    service: &Service,
    options: ClientOptions,
) -> Result<Client, Failure> {
    let endpoints: Vec<&str> = service.for_clients.iter().map(|node| node.endpoint.as_str()).collect();
    Ok(Client::of(target, &endpoints, options)?)
}

fn client_options(scenario: &Scenario, service: &Service, reads: Reads) -> ClientOptions {
    ClientOptions {
        connections: service.connections,
        timeout: scenario.workload.timeout.0,
        // A joining node may become leader, but is not among the endpoints.
        dial_hints: scenario.has_fault(|effects| effects.adds_member),
        route: if service.serves_anywhere { Route::RoundRobin } else { Route::Leader },
        // Only reads from all nodes can reveal that one of them is behind.
        read_route: (reads == Reads::Serializable).then_some(Route::RoundRobin),
        reads,
        names: service.for_clients.iter().map(|node| node.id.clone()).collect(),
        security: service.security.clone(),
        room_alarm: service.room_alarm.clone(),
        ..ClientOptions::default()
    }
}
