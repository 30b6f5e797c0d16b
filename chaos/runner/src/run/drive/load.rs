//! The load of a run, and the faults beside it.

use std::ops::ControlFlow;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use engine::client::Client;
use engine::history::EventWatch;
use engine::run::{GroupLoad, LoadConfig, LoadError, run_groups};
use engine::run_data::RunData;
use engine::workload::Workload;
use engine::writer::Outputs;
use judge::{LoadPeriod, RunRecord};
use nodes::processes::{Processes, wait_for_interrupt};
use scenario::Reads;
use scenario::fault::{FaultProgress, FaultRunner};
use scenario::probes::Prober;
use scenario::testbed::{Engine, Testbed};
use tokio::sync::Notify;

use super::pacing::PROLONGATION_MAX;
use super::services::NodeClients;
use super::settle::FinalReadInput;
use super::{Driver, Failure, RunEvent, ShardProbes, client_options, connect_with, strong_reads};
use crate::run::roles::RoleTracker;

impl Driver<'_> {
    /// A client for the strongest read of the store and the keys for it, if the reads of the load are weaker.
    fn strong_reader(&self, config: &LoadConfig) -> Result<Option<(Client, Workload)>, Failure> {
        let Some(target) = self.strongest_target.clone() else {
            return Ok(None);
        };
        let options = client_options(self.run.scenario, &self.service, Reads::Linearizable);
        let client = connect_with(target, &self.service, options)?;
        // The load reports a workload that is invalid.
        Ok(Workload::new(config.workload.clone(), config.seed).ok().map(|workload| (client, workload)))
    }

    /// The hook for the load generator, which tells faults what clients see, and stops the load after a violation, or before the quota
    /// is full.
    fn event_hook(&self) -> Option<EventWatch> {
        let (quota, pacer) = (self.quota.clone(), self.pacer.clone());
        let (events, mut check) = (self.monitor.events().clone(), self.online.event_hook());
        let (count_keys, acknowledged) = (self.keys.event_hook(), Arc::clone(&self.acknowledged));
        let signs = self.monitor.signs().clone();
        Some(Box::new(move |event| {
            count_keys(event);
            acknowledged.fetch_add((event.kind == record::EventKind::Ok).into(), Ordering::Relaxed);
            events.follow(event);
            signs.follow(event);
            if let Some(pacer) = &pacer {
                pacer.follow(event);
            }
            if quota.as_ref().is_none_or(|quota| quota.count(event)) {
                check.as_mut().map_or(ControlFlow::Continue(()), |check| check(event))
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
        let mut progress = |progress: &engine::run::Progress| {
            roles.changes(&self.monitor).into_iter().for_each(on_event);
            on_event(RunEvent::Progress(Box::new(engine::run::Progress {
                total: match &self.pacer {
                    Some(pacer) => {
                        progress.elapsed.max(scenario.duration.0 + Duration::from_nanos(pacer.delay()))
                    }
                    None if !scenario.has_steps() => progress.total,
                    None => progress.elapsed.max(scenario.duration.0),
                },
                ..progress.clone()
            })));
        };
        let online = self.online.clone();
        let abort = self.abort.clone();
        let stop = async move {
            tokio::select! {
                () = end => {}
                () = abort.requested() => {}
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
                None => engine::run::run(config, client, self.clock, outputs, progress, stop).await,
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
            obligations.deadline = obligations.deadline.max(pacer.deadline().limit);
        }
        let mut faults = faults.with_obligations(obligations).with_episodes(scenario.episode_plan(seed));
        faults.pacer.clone_from(&self.pacer);
        if let Some(series) = &mut faults.episodes {
            series.last_episode = Arc::clone(&self.run.steering.last_episode);
        }
        faults
    }

    /// Runs the load and injects the faults. At its planned end, the load waits for `traffic`.
    pub(super) async fn run_load(
        &self,
        testbed: &mut Processes,
        prober: &mut Prober<NodeClients>,
        traffic: impl Future<Output = ()> + Send,
    ) -> Result<(RunRecord, FinalReadInput), Failure> {
        let (scenario, seed) = (self.run.scenario, self.run.options.seed);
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
        let crashed = Notify::new();
        let (plan, mut interrupted_at) = (scenario.expand(), None);
        let planned_end = async {
            if scenario.has_steps() {
                faults_over.notified().await;
            } else {
                self.end_of_load(begin, &plan).await;
            }
            traffic.await;
        };
        let end = async {
            let (mut interrupt, mut stop) = (self.run.interrupt.clone(), self.stop.clone());
            tokio::select! {
                biased;
                () = wait_for_interrupt(&mut interrupt) => interrupted_at = Some(self.clock.now()),
                () = wait_for_interrupt(&mut stop) => {}
                () = crashed.notified() => {}
                () = planned_end => {}
            }
        };
        let load = async {
            let load = self.generate_load(config, client, groups, strong_reader, outputs, end).await;
            load_over.notify_one();
            if load.is_err() {
                failed.notify_one();
            }
            load
        };
        let (mut faults, pacer) = (self.fault_runner(), self.pacer.as_ref());
        let report = |told| self.report_fault(told);
        let routine = scenario.operator_routine(Engine::Process, self.monitor.load_shape());
        let operator = routine.map_or_else(
            || Box::pin(std::future::pending()) as _,
            |routine| testbed.keep_operator_busy(routine),
        );
        let (interval, chores) = (scenario.workload.chores, Mutex::default());
        let interval = interval.map(|interval| interval.at(scenario.failover_time_or_nominal()));
        let busy = Box::pin(testbed.do_chores(interval, seed, &chores));
        // Moved into the next future, it would be on the stack twice.
        let load = Box::pin(load);
        let load = async {
            tokio::select! {
                load = load => load,
                never = operator => match never {},
                never = busy => match never {},
            }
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
            testbed.tend_nodes_until(end).await;
            if testbed.has_crashed_for_good() {
                crashed.notify_one();
            }
        };
        // A digest costs the reference store nothing.
        let compares_slowly = !scenario.episodes.is_empty() && scenario.cluster.target.file().is_some();
        let _slow = compares_slowly.then(|| self.monitor.compare_slowly(scenario.failover_time_or_nominal()));
        let (load, ()) = tokio::join!(load, inject_faults);
        let through_api = match testbed.cluster().proxy().manual_changes() {
            Some(changes) => changes.close().await,
            None => Vec::new(),
        };
        // Paused nodes stay as they are, but an external cluster keeps running.
        if self.online.halt().is_none() || self.run.is_external() {
            faults.heal_all(testbed).await;
            testbed.reset_links().await;
        }
        faults.injector.collect_proofs(testbed);
        let (mut record, final_read_input) = self.record_of(load?, faults);
        record.interrupted_at = interrupted_at;
        record.chores = chores.into_inner().unwrap_or_else(PoisonError::into_inner);
        testbed.errors().notes.extend(record.chores.failures());
        self.record_changes_of_proxies(through_api, &mut record);
        Ok((record, final_read_input))
    }

    fn report_fault(&self, told: FaultProgress) {
        scenario::panics::planted();
        self.online.note_fault();
        (self.run.on_event)(RunEvent::Fault {
            at: told.at,
            number: told.number,
            step: told.step,
            what: told.what,
        });
    }

    fn record_of(&self, load: RunData, faults: FaultRunner) -> (RunRecord, FinalReadInput) {
        let final_read_input = FinalReadInput { workload: load.workload, next_process: load.next_process };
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
            ..faults.into_record(period)
        };
        (record, final_read_input)
    }
}
