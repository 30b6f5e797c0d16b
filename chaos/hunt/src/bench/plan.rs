//! What a benchmark measures: a sweep and some scenarios, each as a command for every target.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Duration;

use edges::secrets::mask_settings;
use hosts::place::Inventory;
use record::binary_sha256;
use record::format::{count, rate};
use reports::{Bench, BenchColumn};
use scenario::store::{Capability, Settings, referenced_files};
use scenario::{Scale, Span};

use super::Options;
use crate::OnNote;
use crate::measurement::Target;
use crate::selection::{Conditions, select_scenarios};

/// The name of the step that measures latency against throughput.
const SWEEP: &str = "sweep";
/// The directory of the usual scenarios, within that of the benchmark.
const SCENARIOS: &str = "scenarios";
/// The unmeasured load before the first probe of a sweep, and before each one.
const PREWARM: Duration = Duration::from_secs(8);
const WARM_UP: Duration = Duration::from_secs(1);
/// The usual time to start and stop a cluster, and to judge its run.
const OVERHEAD: Duration = Duration::from_secs(6);
/// The load before and after a usual fault. The latter shows what the return of a node costs.
const BEFORE_FAULT: Duration = Duration::from_secs(3);
const AFTER_FAULT: Duration = Duration::from_secs(10);
/// A follower is down for this long, since no failover has to be awaited.
const FOLLOWER_DOWN: Duration = Duration::from_secs(4);
/// The leader is slow for this long, which gives enough operations for a p99.
const LEADER_SLOW: Duration = Duration::from_secs(10);

/// The steps of each round, and the targets that take turns at each.
pub(super) struct Plan<'a> {
    pub(super) options: &'a Options,
    /// The size of every cluster, if the command or its scenarios name one.
    nodes: Option<u32>,
    pub(super) steps: Vec<Step>,
    pub(super) columns: Vec<Column<'a>>,
}

/// One measurement.
pub(super) struct Step {
    /// Also the name of its directories.
    pub(super) name: String,
    pub(super) length: Duration,
    work: Work,
}

enum Work {
    Sweep,
    Usual(UsualFault),
    /// The argument that selects a scenario.
    Given(String),
}

/// One of the faults that a benchmark has without `--scenario`.
struct UsualFault {
    /// The beginning of its step in a scenario, up to the target.
    step: &'static str,
    /// Its target, and the node that takes its place in a store without a leader.
    role: &'static str,
    stand_in: &'static str,
    /// What happens to the target, in the name of its row.
    verb: &'static str,
    length: Duration,
}

pub(super) struct Column<'a> {
    target: &'a Target,
    has_leader: bool,
    /// A user's store file, and the files beside it that it names.
    files: Vec<PathBuf>,
    /// The user's settings, and the maker's timeouts.
    settings: Settings,
    /// The same for a sweep, whose nodes may lack the parts that fail over.
    sweep_settings: Settings,
    /// The `PATH` of its commands, if that differs from ours.
    pub(super) search_path: Option<OsString>,
}

impl Step {
    pub(super) fn is_sweep(&self) -> bool {
        matches!(self.work, Work::Sweep)
    }

    fn usual(fault: UsualFault) -> Step {
        Step {
            name: format!("{}-{}", fault.role, fault.verb.replace(' ', "-")),
            length: fault.run_length() + OVERHEAD,
            work: Work::Usual(fault),
        }
    }
}

impl UsualFault {
    fn run_length(&self) -> Duration {
        BEFORE_FAULT + self.length + AFTER_FAULT
    }

    /// A scenario with only this fault, whose load is the same for every store.
    fn scenario(&self, name: &str, has_leader: bool) -> String {
        format!(
            "name: {name}\nabout: One fault of a benchmark.\nduration: {}\n\
             # Every write has a key of its own, so that the final reads find each one that is lost.\n\
             workload: {{ mix: {{ put: 1, get: 1 }}, fresh_keys: 100%, clients: 256, rate: 200/s, value_size: 256, watches: 0, scans: 0, sessions: 0 }}\n\
             faults:\n  - {} target: {}, at: {}, for: {} }}\n\
             # The outage is what is measured, so no deadline judges it.\n\
             checks: {{ recovers_within: false, converges: 60s }}\n",
            Span(self.run_length()),
            self.step,
            if has_leader { self.role } else { self.stand_in },
            Span(BEFORE_FAULT),
            Span(self.length),
        )
    }
}

impl<'a> Plan<'a> {
    /// Returns an error message for what the user has to correct. A store that is not installed is none.
    pub(super) fn new(options: &'a Options, on_note: OnNote<'_>) -> Result<Plan<'a>, String> {
        if let Some(file) = &options.on {
            Inventory::load(file).map_err(|error| error.to_string())?;
        }
        if let Some(file) = &options.ycsb {
            record::text_file::read(file)
                .map_err(|error| format!("error: cannot read {}: {error}", file.display()))?;
        }
        let columns = options.targets.iter().map(|target| Column::new(target, options.on.is_some()));
        let columns = columns.collect::<Result<Vec<_>, _>>()?;
        let mut steps = Vec::from_iter(options.on.is_none().then(|| Step {
            name: SWEEP.to_owned(),
            length: PREWARM + (options.probe_length + WARM_UP) * options.rates.len() as u32 + OVERHEAD,
            work: Work::Sweep,
        }));
        let (faults, nodes) = scenarios(options, on_note)?;
        steps.extend(faults);
        Ok(Plan { options, nodes, steps, columns })
    }

    /// The record before the first step.
    pub(super) fn record(&self, seed: u64) -> Bench {
        let column = |(number, column): (usize, &Column<'_>)| {
            let target = column.target.store.to_string();
            let name = Path::new(&target).file_stem().unwrap_or_default().to_string_lossy().into_owned();
            let steps = self.steps.iter().map(|step| {
                let mut words = self.words(
                    step,
                    column,
                    &mask_settings(column.settings_for(step).clone()),
                    Path::new(""),
                );
                words.extend(
                    column.target.programs.iter().map(|directory| format!("PATH={}", directory.display())),
                );
                words.push(format!("{:?}", step.length));
                let files = column.files.iter().map(PathBuf::as_path).chain(self.input_of(step));
                words.extend(files.filter_map(|file| binary_sha256(file).ok()));
                (step.name.clone(), words)
            });
            BenchColumn {
                folder: format!("{}-{name}", number + 1),
                target,
                has_leader: column.has_leader,
                steps: steps.collect(),
                finished: BTreeMap::new(),
                failures: BTreeMap::new(),
            }
        };
        let row = |step: &Step| match &step.work {
            Work::Usual(fault) => {
                Some((step.name.clone(), format!("{} {} for {}", fault.role, fault.verb, Span(fault.length))))
            }
            Work::Sweep | Work::Given(_) => None,
        };
        Bench {
            schema: record::SCHEMA_VERSION,
            command: record::format::command_line(),
            seed,
            method: self.method(self.options.rounds),
            rows: self.steps.iter().filter_map(row).collect(),
            columns: self.columns.iter().enumerate().map(column).collect(),
        }
    }

    /// The user's file that a step reads. A built-in scenario has no such file.
    fn input_of<'b>(&'b self, step: &'b Step) -> Option<&'b Path> {
        match &step.work {
            Work::Sweep => self.options.ycsb.as_deref(),
            Work::Usual(_) => None,
            Work::Given(argument) => Some(Path::new(argument)),
        }
    }

    /// Writes the usual scenarios, so that the command of each run repeats it.
    pub(super) fn write_scenarios(&self, root: &Path) -> std::io::Result<()> {
        for (step, column) in
            self.steps.iter().flat_map(|step| self.columns.iter().map(move |column| (step, column)))
        {
            if let Work::Usual(fault) = &step.work {
                std::fs::create_dir_all(root.join(SCENARIOS))?;
                let text = fault.scenario(&step.name, column.has_leader);
                record::OutputFile::write(&scenario_file(root, step, column), text.as_bytes())?;
            }
        }
        Ok(())
    }

    /// The arguments of `loadgen` or `chaos` for a step, without seed and directory.
    pub(super) fn command(&self, step: &Step, column: &Column<'_>, root: &Path) -> Vec<String> {
        self.words(step, column, column.settings_for(step), root)
    }

    fn words(&self, step: &Step, column: &Column<'_>, settings: &Settings, root: &Path) -> Vec<String> {
        let target = column.target;
        let options = self.options;
        let file = |flag: &str, path: &Option<PathBuf>| {
            path.as_ref().map(|path| format!("--{flag}={}", path.display()))
        };
        let scenario = match &step.work {
            Work::Usual(_) => scenario_file(root, step, column).display().to_string(),
            Work::Given(argument) => argument.clone(),
            Work::Sweep => {
                // A benchmark goes on only if its record has these words, in this order.
                let mut url = target.load_words(settings);
                let flags = url.split_off(2);
                let mut words = [vec![SWEEP.to_owned()], url].concat();
                words.extend([
                    format!("--rates={}", Vec::from_iter(options.rates.iter().map(f64::to_string)).join(",")),
                    format!("--duration={}", Span(options.probe_length)),
                    format!("--prewarm={}", Span(PREWARM)),
                    format!("--warmup={}", Span(WARM_UP)),
                    "--ascending".to_owned(),
                    "--dedicated-cores".to_owned(),
                ]);
                words.extend(flags);
                words.extend(self.nodes.map(|nodes| format!("--nodes={nodes}")));
                words.push(file("ycsb", &options.ycsb).unwrap_or_else(|| "--mix=put=1,get=1".to_owned()));
                return words;
            }
        };
        // After a violation, only the final reads can count the lost writes.
        let mut words = [vec!["run".to_owned(), scenario], target.run_words(settings)].concat();
        words.insert(3, "--keep-going".to_owned());
        words.extend(options.nodes.map(|nodes| format!("--nodes={nodes}")));
        words.extend(file("on", &options.on));
        words
    }

    pub(super) fn method(&self, rounds: u32) -> Vec<String> {
        let options = self.options;
        let mut method = vec![format!(
            "The stores took turns in {}. Each measurement had a new cluster of {}, and no other measurement ran beside it.",
            count(rounds, "round"),
            count(self.nodes.unwrap_or(3), "node")
        )];
        method.push(if options.on.is_some() {
            "Throughput was not measured, since a sweep starts its nodes on the machine of the load.".to_owned()
        } else {
            let workload = options.ycsb.as_ref().map(|file| format!("the YCSB workload {}", file.display()));
            format!(
                "Throughput: after a warm-up of {}, `loadgen sweep` offered {} for {} each, until the store was saturated, in an open loop and without proxies, with {}. Latency counts from \
                 the planned start of an operation. The load and all nodes shared one machine: the load had a quarter of its cores, and at \
                 least one, and the nodes had the others.",
                Span(PREWARM),
                Vec::from_iter(options.rates.iter().map(|one| rate(*one))).join(", "),
                Span(options.probe_length),
                workload.as_deref().unwrap_or("equal shares of writes and reads"),
            )
        });
        method.extend(options.scenarios.is_empty().then(|| {
            "Faults: each had a run of its own, at 200 operations a second. Half were writes, each to a key of its own, and all of these \
             were read back in the end. An isolated leader could still be reached by the clients."
                .to_owned()
        }));
        method.push(
            "Each built-in store had its maker's timeouts, unless its settings name others.".to_owned(),
        );
        method.extend(self.columns.iter().any(|column| !column.files.is_empty()).then(|| {
            "The store of a store file had the timeouts that the file gives it, but for those that it marks with `restore`.".to_owned()
        }));
        method.push(
            "The clients are Whitewater's own, and find the leader as the usual drivers do. If every node accepts writes, they ask the nodes \
             in turn, and skip one that does not answer. Otherwise they stay with a node until it refuses them or does not answer. Those \
             of Redis and Valkey follow the primary that the Sentinels name. An operation times out after 1 s, unless a scenario has \
             another timeout."
                .to_owned(),
        );
        method
    }
}

fn scenario_file(root: &Path, step: &Step, column: &Column<'_>) -> PathBuf {
    let variant = if column.has_leader { "" } else { "-by-name" };
    root.join(SCENARIOS).join(format!("{}{variant}.yaml", step.name))
}

/// The steps with faults, and their number of nodes.
fn scenarios(options: &Options, on_note: OnNote<'_>) -> Result<(Vec<Step>, Option<u32>), String> {
    if options.scenarios.is_empty() {
        let of_leader = |step, verb| UsualFault {
            step,
            role: "leader",
            stand_in: "n1",
            verb,
            length: options.fault_length,
        };
        let faults = [
            of_leader("kill: {", "killed"),
            of_leader("partition: { shape: isolate, mode: drop,", "cut off"),
            UsualFault {
                role: "follower",
                stand_in: "n2",
                length: options.fault_length.min(FOLLOWER_DOWN),
                ..of_leader("kill: {", "killed")
            },
            UsualFault {
                length: options.fault_length.min(LEADER_SLOW),
                ..of_leader("latency: { links: peers, delay: 100ms,", "slowed by 100ms")
            },
        ];
        // A single node has neither links nor followers.
        let possible = if options.nodes == Some(1) { 1 } else { faults.len() };
        return Ok((faults.into_iter().take(possible).map(Step::usual).collect(), options.nodes));
    }
    let scale = Scale { nodes: options.nodes, ..Scale::default() };
    let (selected, errors) =
        select_scenarios(&options.scenarios, &Conditions { scale, ..Conditions::default() }, on_note);
    if !errors.is_empty() {
        return Err(errors.join("\n"));
    }
    // A column has one label, so all its steps need the same cluster.
    let nodes = selected.first().map(|first| first.scenario.cluster.nodes.value);
    for one in &selected {
        let problem = if one.label != one.scenario.name.to_string() {
            "another scenario has the same `name`; give each its own"
        } else if !one.scenario.cluster.with.is_empty() {
            "`cluster.with` would not hold for the other measurements; move its settings to --with"
        } else if Some(one.scenario.cluster.nodes.value) != nodes {
            "it has another number of nodes than the first scenario; choose one with --nodes"
        } else {
            continue;
        };
        return Err(format!("error: --scenario {}: {problem}", one.source));
    }
    let steps = selected.into_iter().map(|selected| Step {
        name: if selected.label == SWEEP { format!("{SWEEP}-scenario") } else { selected.label },
        length: selected.scenario.duration.0 + OVERHEAD,
        work: Work::Given(selected.source.to_string()),
    });
    Ok((steps.collect(), nodes))
}

impl<'a> Column<'a> {
    fn settings_for(&self, step: &Step) -> &Settings {
        if step.is_sweep() { &self.sweep_settings } else { &self.settings }
    }

    fn new(target: &'a Target, is_elsewhere: bool) -> Result<Column<'a>, String> {
        let store = target.store.resolved(Path::new("")).map_err(|error| format!("error: {error}"))?;
        let mut settings = store.file().map(|file| file.restored_defaults()).unwrap_or_default();
        settings.extend(target.with.iter().cloned());
        let mut sweep_settings =
            store.file().map(|file| file.for_load().restored_defaults()).unwrap_or_default();
        sweep_settings.extend(target.with.iter().cloned());
        if let Some(problem) = store.settings_error(&settings) {
            return Err(format!("error: --target {}: {problem}", target.store));
        }
        let directory = target.programs.as_deref().unwrap_or(Path::new(""));
        let refuse = |why: &str| format!("error: --programs {}: {why}", directory.display());
        if target.programs.is_some() && (is_elsewhere || store.file().is_none()) {
            return Err(refuse("that has no effect with --on, or on the reference store; leave it out"));
        }
        let search_path = target.search_path().map_err(|why| refuse(&why))?;
        let files = store.user_file().into_iter().flat_map(|file| {
            let named = referenced_files(file, &settings, &[]).into_iter().map(|path| file.here().join(path));
            named.chain([file.path.clone()])
        });
        Ok(Column {
            target,
            files: files.filter(|path| path.is_file()).collect(),
            has_leader: store.offers(Capability::Leader),
            settings,
            sweep_settings,
            search_path,
        })
    }
}
