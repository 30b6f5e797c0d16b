//! One run: start a cluster, load it, inject faults, heal them, check the results, and clean up.
//!
//! Whatever goes wrong (a fault that cannot be injected, a node that crashes, an interrupt, a panic), the run heals its
//! faults, ends every process it started, and writes its record. A run only observes: its record is on disk before `verdict` judges it.
//!
//! A response or a sample that shows a safety violation stops the run at once, and the state of the nodes is kept
//! (`online`). An external cluster keeps running, whatever happens, and the run deletes its `keys` there. To spare
//! that cluster, the run may `abort`: after a fault that cannot be healed, before the cluster's `quota` is full, or when it says that it
//! has no room.
//!
//! Where the nodes run is a matter of the [`Engine`], and of an [`Inventory`] if they are not on this machine. `live` runs real processes,
//! and `simulator` simulated ones. A run that is not admitted starts nothing, and its outcome is an error. The results stay in memory
//! (`finished`) until they are shown.

mod abort;
mod adapter;
mod cleanup;
mod drive;
mod event;
mod external;
mod failure;
mod finished;
mod footprint;
mod hosts;
mod keys;
mod leftovers;
mod live;
mod log_times;
mod manifest;
mod online;
mod origin;
mod quota;
mod recorder;
mod roles;
mod simulator;
mod store_record;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use ::hosts::place::Inventory;
use futures_util::future::LocalBoxFuture;
use record::{Manifest, Outcome, RecordError, RunFolder, Verdict};
use scenario::panics::{self, catch_async};
use scenario::store::Surveyed;
use scenario::{Refusal, RunOption, Scenario, admit_here, admit_options};
use tokio::sync::watch;

use self::failure::Failure;
use crate::folder::Observed;

pub use self::cleanup::remove_data;
pub use self::drive::{FAILOVERS, SLOW_FAILOVER, outcome_of_kept_state};
pub use self::event::RunEvent;
pub use self::finished::Finished;
pub use self::footprint::{WriteVolume, needs_trial_restarts};
pub use self::leftovers::{HealError, Healed, heal, heal_and_forget, unhealed};
pub use self::origin::{hazards, is_sealed};
pub use self::quota::QUOTA_PERCENT_MAX;
pub use self::store_record::{Changes, non_default_settings};
pub use scenario::fault::FaultStep;
pub use scenario::testbed::Engine;

/// Subdirectory of a run, with a directory for each node.
const NODES: &str = "nodes";
/// File in a run folder: the scenario with all defaults and random choices written out.
pub const SCENARIO_FILE: &str = scenario::SCENARIO_FILE;
/// File in a run folder: a copy of the file that says where the nodes ran, if that was not this machine.
pub const PLACE_FILE: &str = "place.yaml";

#[derive(Debug, Clone)]
pub struct RunOptions {
    /// Where to run.
    pub engine: Engine,
    /// The run folder; must not exist or be empty.
    pub folder: PathBuf,
    /// Determines everything random.
    pub seed: u64,
    /// The command that repeats the run.
    pub command: Vec<String>,
    /// Executable and first arguments of a node of the reference store; see
    /// [`ClusterConfig`](nodes::cluster::ClusterConfig).
    pub node_command: Vec<String>,
    /// Extra arguments for every node.
    pub node_arguments: Vec<String>,
    /// A running toxiproxy-server to use instead of the embedded proxies.
    pub toxiproxy: Option<String>,
    /// Address for the Toxiproxy-compatible API of the embedded proxies, if wanted.
    pub proxy_api: Option<SocketAddr>,
    /// Keep the data of the nodes even after a pass.
    pub keep_data: bool,
    /// Continue after a safety violation.
    pub keep_going: bool,
}

/// Why a run could not start. A run that started and then failed has a verdict instead.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// The run folder cannot be created or written.
    #[error(transparent)]
    Record(#[from] RecordError),
}

/// How a run has ended.
pub struct Executed {
    pub result: Result<Finished, RunError>,
    /// Why the run was aborted, and which members of an external cluster it has left down, one per line. If set, no further run may follow.
    /// The notice is present even if the results could not be written.
    pub abort_notice: Option<String>,
}

impl Executed {
    /// The verdict of the run, or why it could not start.
    pub fn verdict(self) -> Result<Verdict, RunError> {
        Ok(self.result?.verdict().clone())
    }
}

/// What a command tells one of its runs while that goes on. Clones share it.
#[derive(Clone, Default)]
pub struct Steering {
    /// While it is set, the run begins no episode but its first, and ends with all its checks.
    pub last_episode: Arc<AtomicBool>,
    /// While it is set, the run tries only a few crash states.
    pub few_crash_states: Arc<AtomicBool>,
    /// The crash points at which this run and others have cut the power.
    pub cut_points: scenario::testbed::CutPoints,
    /// Set once another cluster of the command runs on this machine too.
    pub has_company: Arc<AtomicBool>,
}

/// A run that has started.
pub(crate) struct Run<'a> {
    /// The scenario, with all random choices drawn.
    scenario: &'a Scenario,
    /// The scenario with its failover time and its fitted load, once these have been measured.
    timed: OnceLock<Scenario>,
    options: &'a RunOptions,
    /// Where real nodes run, if not on this machine.
    place: Option<&'a Inventory>,
    /// The cluster of a drill.
    surveyed: Option<&'a Surveyed>,
    folder: &'a RunFolder,
    /// Turns true when the run is to end early.
    interrupt: watch::Receiver<bool>,
    steering: &'a Steering,
    on_event: &'a (dyn Fn(RunEvent) + Send + Sync),
    /// See [`Executed::abort_notice`].
    abort_notice: OnceLock<String>,
}

/// Whether the cluster in this place is external: it was running before the run, and keeps running afterwards.
pub fn is_external(place: Option<&Inventory>) -> bool {
    place.is_some_and(|place| place.running().is_some())
}

impl Run<'_> {
    fn is_external(&self) -> bool {
        is_external(self.place) || self.scenario.is_drill()
    }

    /// Whether other clusters may have slowed this one down. A simulated one has a time of its own.
    fn had_company(&self) -> bool {
        self.options.engine == Engine::Process && self.steering.has_company.load(Ordering::Relaxed)
    }

    /// The run with the scenario that has the measured failover time, if there is one.
    fn with_measured_time(&self) -> Run<'_> {
        self.with_scenario(self.timed.get())
    }

    /// The run with another scenario, if there is one.
    fn with_scenario<'s>(&'s self, scenario: Option<&'s Scenario>) -> Run<'s> {
        Run {
            scenario: scenario.unwrap_or(self.scenario),
            timed: OnceLock::new(),
            interrupt: self.interrupt.clone(),
            abort_notice: OnceLock::new(),
            ..*self
        }
    }

    /// Checks what an engine has recorded, writes the results, and removes the data of a pass.
    fn finish(self, manifest: Manifest, ended: Result<Observed, Failure>) -> Executed {
        nodes::cluster::mask_files(&self.folder.file(NODES));
        let ended = match (ended, panics::first()) {
            (Ok(mut observed), panic) => {
                observed.record.panic = panic;
                Ok(observed)
            }
            (Err(failure), Some(panic)) => Err(failure.after(panic)),
            (failed, None) => failed,
        };
        let result = Finished::judge(&self.with_measured_time(), manifest, ended);
        let has_passed = result.as_ref().is_ok_and(|finished| finished.verdict().outcome == Outcome::Pass);
        if has_passed && !self.options.keep_data {
            cleanup::remove_data(self.folder);
        }
        Executed { result: result.map_err(RunError::from), abort_notice: self.abort_notice.into_inner() }
    }
}

/// The options without those that have no effect in a place: the proxies run beside the nodes there.
fn effective_options(place: Option<&Inventory>, options: &RunOptions) -> RunOptions {
    match place {
        None => options.clone(),
        Some(_) => RunOptions { toxiproxy: None, proxy_api: None, ..options.clone() },
    }
}

impl RunOptions {
    /// The program that starts the nodes.
    fn executable(&self) -> &std::path::Path {
        self.node_command.first().map_or("", String::as_str).as_ref()
    }
}

/// The first reason not to start a run. The command line checks this earlier, but other callers may not.
fn refusal(place: Option<&Inventory>, scenario: &Scenario, options: &RunOptions) -> Option<Refusal> {
    let given =
        [place.map(|_| RunOption::On), options.node_arguments.first().map(|_| RunOption::NodeArguments)];
    let given: Vec<RunOption> = given.into_iter().flatten().collect();
    let refusals = admit_options(&given, place, options.engine).into_iter();
    refusals
        .chain(admit_here(scenario, place, options.engine, options.executable()))
        .chain((scenario.is_drill() && !scenario.has_consent).then_some(Refusal::NoConsent))
        .next()
}

/// The scenario with all random choices of a seed, among what is possible in this place. `executable` starts the nodes.
pub fn as_drawn(
    place: Option<&Inventory>,
    scenario: &Scenario,
    executable: &std::path::Path,
    seed: u64,
) -> Scenario {
    scenario.clone().within_network(place, executable).for_run(place, seed)
}

/// Runs `scenario`, with real nodes in `place` if one is given. When `interrupt` turns true, the load stops, all faults are healed, and
/// the data collected so far is checked.
pub async fn run(
    place: Option<&Inventory>,
    scenario: &Scenario,
    options: &RunOptions,
    interrupt: watch::Receiver<bool>,
    on_event: &(dyn Fn(RunEvent) + Send + Sync),
) -> Executed {
    steered(place, scenario, options, interrupt, &Steering::default(), on_event).await
}

/// Like [`run`], for a run that is interrupted when `stop` completes.
pub async fn run_until(
    place: Option<&Inventory>,
    scenario: &Scenario,
    options: &RunOptions,
    stop: impl Future<Output = ()>,
    steering: &Steering,
    on_event: &(dyn Fn(RunEvent) + Send + Sync),
) -> Executed {
    let (interrupter, interrupt) = watch::channel(false);
    let mut run = steered(place, scenario, options, interrupt, steering, on_event);
    tokio::select! {
        biased;
        () = stop => interrupter.send_replace(true),
        executed = &mut run => return executed,
    };
    // The run still has to heal its faults and write its record.
    run.await
}

/// The one entry of every run. An `async fn` is compiled in each package that awaits it, with all that it awaits; a boxed future only here.
#[inline(never)]
fn steered<'a>(
    place: Option<&'a Inventory>,
    scenario: &'a Scenario,
    options: &'a RunOptions,
    interrupt: watch::Receiver<bool>,
    steering: &'a Steering,
    on_event: &'a (dyn Fn(RunEvent) + Send + Sync),
) -> LocalBoxFuture<'a, Executed> {
    Box::pin(execute(place, scenario, options, interrupt, steering, on_event))
}

async fn execute(
    place: Option<&Inventory>,
    scenario: &Scenario,
    options: &RunOptions,
    interrupt: watch::Receiver<bool>,
    steering: &Steering,
    on_event: &(dyn Fn(RunEvent) + Send + Sync),
) -> Executed {
    let options = &effective_options(place, options);
    let surveyed = match refusal(place, scenario, options) {
        Some(refusal) => Err(Failure::Refused(Box::new(refusal))),
        None => catch_async(external::survey(scenario, options, interrupt.clone(), on_event)).await,
    };
    let (surveyed, failure) =
        surveyed.map_or_else(|failure| (None, Some(failure)), |surveyed| (surveyed, None));
    let on_cluster = surveyed.as_ref().map(|surveyed| scenario.on(surveyed));
    let scenario = on_cluster.as_ref().unwrap_or(scenario);
    // The record contains all random choices, so that the run can be repeated as it is.
    let scenario = &as_drawn(place, scenario, options.executable(), options.seed)
        .with_clients_of(options.engine)
        .timed_for(options.engine);
    let (folder, mut manifest) = match begin_record(place, scenario, options) {
        Ok(begun) => begun,
        Err(error) => {
            return Executed { result: Err(error.into()), abort_notice: None };
        }
    };

    let run = Run {
        scenario,
        timed: OnceLock::new(),
        options,
        place,
        surveyed: surveyed.as_ref(),
        folder: &folder,
        interrupt,
        steering,
        on_event,
        abort_notice: OnceLock::new(),
    };
    let ended = match (failure, options.engine) {
        (Some(failure), _) => Err(failure),
        (None, Engine::Process) => catch_async(live::run(&run, &mut manifest)).await,
        (None, Engine::Sim) => catch_async(simulator::run(&run, &mut manifest)).await,
    };
    run.finish(manifest, ended)
}

/// Creates the run folder, with all that is known before the run.
fn begin_record(
    place: Option<&Inventory>,
    scenario: &Scenario,
    options: &RunOptions,
) -> Result<(RunFolder, Manifest), RecordError> {
    let folder = RunFolder::create(&options.folder)?;
    let mut manifest = manifest::begin(scenario, options, &folder);
    scenario.demands.record(&mut manifest);
    let is_external = is_external(place) || scenario.is_drill();
    store_record::begin(scenario, is_external, &mut manifest);
    manifest.configuration["cluster"]["store"]["settings"] =
        non_default_settings(scenario, &options.node_arguments, is_external).into();
    folder.write_manifest(&manifest)?;
    store_scenario(&folder, scenario, options)?;
    if let Some(place) = place {
        folder.write_file(PLACE_FILE, place.text().as_bytes())?;
    }
    Ok((folder, manifest))
}

/// Writes the scenario into the run folder, and seals it.
fn store_scenario(folder: &RunFolder, scenario: &Scenario, options: &RunOptions) -> Result<(), RecordError> {
    scenario.with_crash_points(&[]).write_to(folder)?;
    origin::seal(folder, &hazards(scenario, &options.node_arguments, options.toxiproxy.as_deref()))
}

impl RunOptions {
    /// The defaults, for a run in this directory.
    pub fn in_folder(folder: PathBuf) -> RunOptions {
        RunOptions {
            engine: Engine::default(),
            folder,
            seed: 1,
            command: Vec::new(),
            node_command: Vec::new(),
            node_arguments: Vec::new(),
            toxiproxy: None,
            proxy_api: None,
            keep_data: false,
            keep_going: false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn simulated(folder: PathBuf, rest: &str) -> Finished {
        let scenario = Scenario::parse("a.yaml", &format!("name: a\nduration: 3s\n{rest}\n")).unwrap();
        let options = RunOptions { engine: Engine::Sim, ..RunOptions::in_folder(folder) };
        let (_sender, interrupt) = watch::channel(false);
        let executed = run(None, &scenario, &options, interrupt, &|_| {}).await;
        executed.result.unwrap()
    }

    #[tokio::test]
    async fn a_run_that_is_not_admitted_starts_nothing() {
        let folder = tempfile::tempdir().unwrap();
        let finished = simulated(folder.path().join("run"), "cluster: { target: etcd }").await;
        let verdict = finished.verdict();
        assert!(verdict.outcome == Outcome::Error && verdict.reason.contains("targets etcd"), "{verdict:?}");
        assert!(!finished.folder.path().join(NODES).exists());
    }

    #[tokio::test]
    async fn the_results_in_memory_are_shown_like_those_on_disk() {
        let folder = tempfile::tempdir().unwrap();
        let faults = "faults: [{ kill: { target: n1, at: 1s, for: 200ms } }]";
        let finished = simulated(folder.path().join("run"), faults).await;
        let read = record::Run::read(&finished.folder).unwrap();
        let read = reports::JudgedRun::read(&finished.folder, &read);
        let texts = [finished.judged().document(), read.document()]
            .map(|document| document.text(reports::document::Depth::Full, reports::ColorMode::Never));
        assert_eq!(texts[0], texts[1]);
        let page = || std::fs::read_to_string(finished.report.as_ref().unwrap()).unwrap();
        let from_memory = page();
        reports::render_folder(&finished.folder).unwrap();
        assert!(from_memory == page());
    }

    #[test]
    fn proxies_on_a_server_are_only_for_nodes_on_this_machine() {
        let folder = tempfile::tempdir().unwrap();
        let lab = folder.path().join("lab.yaml");
        std::fs::write(&lab, "ssh: { hosts: [db1] }").unwrap();
        let place = Inventory::load(&lab).unwrap();
        let options = RunOptions {
            toxiproxy: Some("localhost:8474".to_owned()),
            ..RunOptions::in_folder(folder.path().join("run"))
        };
        assert_eq!(effective_options(None, &options).toxiproxy, options.toxiproxy);
        assert_eq!(effective_options(Some(&place), &options).toxiproxy, None);
    }

    #[test]
    fn the_abort_notice_survives_results_that_cannot_be_written() {
        let root = tempfile::tempdir().unwrap();
        let options = RunOptions::in_folder(root.path().join("run"));
        let scenario = Scenario::parse("a.yaml", "name: a\nduration: 5s\n").unwrap();
        let (folder, manifest) = begin_record(None, &scenario, &options).unwrap();
        // Not even root can write below a file.
        std::fs::remove_dir_all(folder.path()).unwrap();
        std::fs::write(folder.path(), "").unwrap();
        let notice = "n2 is down: start it there by hand";
        let run = Run {
            scenario: &scenario,
            timed: OnceLock::new(),
            options: &options,
            place: None,
            surveyed: None,
            folder: &folder,
            interrupt: watch::channel(false).1,
            steering: &Steering::default(),
            on_event: &|_| {},
            abort_notice: OnceLock::from(notice.to_owned()),
        };
        let executed = run.finish(manifest, Err(Failure::Aborted));
        assert!(executed.result.is_err());
        assert_eq!(executed.abort_notice.as_deref(), Some(notice));
    }
}
