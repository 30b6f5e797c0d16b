//! `chaos validate`: checks scenarios and the file given with `--on`, and says what a run would do. It starts no program, and connects to
//! nothing.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use hosts::place::Inventory;
use hunt::selection::{Conditions, SelectedScenario, select_scenarios};
use record::drawn_seed;
use record::format::{count, printable};
use runner::{Engine, QUOTA_PERCENT_MAX, WriteVolume, hazards, needs_trial_restarts};
use scenario::fault::PlannedFault;
use scenario::fault::episode::NodeSelector;
use scenario::{RunOption, Scenario, Target, admit_options};
use serde::Serialize;

use super::scale_args::ScaleArgs;
use super::session::print_warnings;
use super::store_args::{StoreArgs, UpgradeArgs};
use super::{print_stdout, usage_error};

/// The most random faults that are drawn and shown. Those of a month would need over a gigabyte.
const FAULTS_MAX: usize = 20_000;

#[derive(Debug, Args)]
pub(super) struct ValidateArgs {
    /// Built-in scenarios (see `chaos list`), scenario files, or directories of them.
    #[arg(required = true, value_name = "SCENARIO")]
    scenarios: Vec<PathBuf>,

    /// The file that says where the nodes run, as for `chaos run`.
    #[arg(long, value_name = "FILE")]
    on: Option<PathBuf>,

    #[command(flatten)]
    store: StoreArgs,

    #[command(flatten)]
    scale: ScaleArgs,
    #[command(flatten)]
    upgrade: UpgradeArgs,

    /// Real processes, or the simulator, as for `chaos run`.
    #[arg(long, value_enum, default_value_t)]
    engine: Engine,

    /// Seed of random faults [default: the scenario's, or a random one].
    #[arg(long, value_name = "N")]
    seed: Option<u64>,

    /// Print one JSON document per scenario.
    #[arg(long)]
    json: bool,
}

/// What a run of one scenario would do.
#[derive(Debug, Serialize)]
struct Preview {
    schema: u32,
    kind: &'static str,
    name: String,
    store: String,
    /// Whether the cluster is external.
    running: bool,
    /// The host of each node.
    hosts: Vec<String>,
    seconds: f64,
    /// The seed from which the faults were drawn, if they are random.
    seed: Option<u64>,
    /// An estimate; none in a closed loop.
    bytes_written: Option<u64>,
    /// An estimate of the peak, without the memory of real nodes.
    memory_bytes: u64,
    /// What happens besides the faults.
    steps: Vec<String>,
    faults: Vec<FaultPreview>,
    /// Whether these are only the first of the random faults.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    has_more_faults: bool,
}

#[derive(Debug, Serialize)]
struct FaultPreview {
    what: String,
    /// The hosts that the fault may target.
    hosts: Vec<String>,
    /// How many nodes the fault targets.
    count: usize,
}

pub(super) fn main(arguments: &ValidateArgs) -> ExitCode {
    let place = arguments.on.as_deref().map(Inventory::load).transpose();
    let (place, mut errors) = match place {
        Ok(place) => (place, Vec::new()),
        // The scenarios may have mistakes too.
        Err(error) => (None, vec![error.to_string()]),
    };
    let store = match arguments.store.store_unless_url() {
        Ok(store) => store,
        Err(error) => return usage_error([errors, vec![error]].concat().join("\n")),
    };
    let on = place.as_ref().map(|_| RunOption::On);
    let refusals = admit_options(on.as_slice(), place.as_ref(), arguments.engine);
    errors.extend(refusals.iter().map(|refusal| format!("error: {refusal}")));
    let conditions = Conditions {
        engine: arguments.engine,
        store: store.as_ref(),
        url: arguments.store.url(),
        upgrade: arguments.upgrade.release(),
        settings: &arguments.store.with,
        scale: arguments.scale.scale(),
        place: place.as_ref(),
        ..Conditions::default()
    };
    let (selected, more_errors) = select_scenarios(&arguments.scenarios, &conditions, &super::print_stderr);
    errors.extend(more_errors);
    if !errors.is_empty() {
        return usage_error(errors.join("\n"));
    }
    let mut text = String::new();
    for selected in &selected {
        print_warnings(selected);
        let preview = Preview::new(selected, place.as_ref(), arguments);
        text += &if arguments.json {
            format!("{}\n", serde_json::json!(preview))
        } else {
            format!("{}\n", preview.describe())
        };
    }
    if !arguments.json {
        text += "valid; nothing was started, and no host was contacted\n";
    }
    print_stdout(text);
    ExitCode::SUCCESS
}

impl Preview {
    fn new(selected: &SelectedScenario, place: Option<&Inventory>, arguments: &ValidateArgs) -> Preview {
        let given = &selected.scenario;
        let seed = arguments.seed.or(given.seed).unwrap_or_else(drawn_seed);
        let scenario = given.clone().within_network(place, &hunt::program::executable()).for_run_up_to(
            place,
            seed,
            FAULTS_MAX + 1,
        );
        let nodes = scenario.cluster.nodes.value as usize;
        let (hosts, mut steps) = match place.map(|place| place.preview(nodes)) {
            Some(preview) => (preview.hosts, preview.steps),
            None if scenario.is_drill() => (scenario.cluster.addresses(), Vec::new()),
            None if arguments.engine == Engine::Sim => (vec!["the simulator".to_owned(); nodes], Vec::new()),
            None => (vec!["this machine".to_owned(); nodes], Vec::new()),
        };
        steps.extend(hazards(&scenario.without_secrets(), &[], None));
        steps.extend(match place.and_then(Inventory::running) {
            Some(running) => {
                steps_if_external(&scenario, &running.ports(&scenario.cluster.target.info().usual_ports()))
            }
            None if scenario.is_drill() => vec![format!(
                "write {}, only to keys of its own, and delete them",
                WriteVolume::of(&scenario)
            )],
            None => steps_if_managed(&scenario),
        });
        if scenario.lacks_failover_time() && arguments.engine == Engine::Process {
            steps.push("measure the failover time T before the load, by taking the leader away".to_owned());
        }
        // As admission sees it, which knows no seed.
        let memory = given.memory(arguments.engine);
        steps.push(match arguments.engine {
            Engine::Process => format!("need {memory}, beside that of the nodes"),
            Engine::Sim => format!("need {memory}"),
        });
        let mut faults = scenario.expand();
        let has_more_faults = given.has_random_faults() && faults.len() > FAULTS_MAX;
        if has_more_faults {
            faults.truncate(FAULTS_MAX);
        }
        Preview {
            schema: 1,
            kind: "validate",
            name: selected.label.clone(),
            store: scenario.cluster.target.to_string(),
            running: place.and_then(Inventory::running).is_some() || scenario.is_drill(),
            seconds: scenario.duration.0.as_secs_f64(),
            seed: given.has_random_faults().then_some(seed),
            bytes_written: WriteVolume::of(&scenario).bytes(),
            memory_bytes: memory.bytes,
            steps,
            has_more_faults,
            faults: faults
                .iter()
                .map(|fault| FaultPreview::new(fault, &hosts))
                .chain(FaultPreview::of_steps(&scenario, &hosts))
                .collect(),
            hosts,
        }
    }

    fn describe(&self) -> String {
        let nodes = format!("{} of {}", count(self.hosts.len(), "node"), self.store);
        let cluster = if self.running {
            format!("an external cluster, {nodes}; all its users would feel the faults")
        } else {
            format!("{nodes} that the run starts")
        };
        let mut lines = vec![format!("{}: {} s on {cluster}", self.name, self.seconds)];
        let hosts = self.hosts.iter().zip(1..);
        lines.extend(hosts.map(|(host, number)| format!("  n{number}: {host}")));
        lines.push("a run would".to_owned());
        lines.extend(self.steps.iter().map(|step| format!("  - {step}")));
        lines.push(match self.seed {
            _ if self.faults.is_empty() => "and inject no fault".to_owned(),
            Some(seed) => {
                format!("and, with --seed {seed}, inject these random faults; another seed draws others")
            }
            None => "and inject these faults".to_owned(),
        });
        lines.extend(self.faults.iter().map(|fault| format!("  - {}", fault.describe())));
        if self.has_more_faults {
            lines.push(format!("and more: only the first {FAULTS_MAX} are shown"));
        }
        lines.iter().map(|line| printable(line) + "\n").collect()
    }
}

fn steps_if_managed(scenario: &Scenario) -> Vec<String> {
    let tracing = scenario.needs_tracer().then(|| "trace the processes of the nodes with ptrace".to_owned());
    let lacks = scenario.lacks_of_load();
    let lacks = (!lacks.is_empty()).then(|| format!("leave out what the store lacks: {}", lacks.join(", ")));
    let others = [
        "start the nodes on new data, and end them afterwards".to_owned(),
        format!("write {}", WriteVolume::of(scenario)),
    ];
    tracing.into_iter().chain(others).chain(lacks).collect()
}

fn steps_if_external(scenario: &Scenario, ports: &[u16]) -> Vec<String> {
    let ports: Vec<String> = ports.iter().map(u16::to_string).collect();
    let mut steps = vec![
        format!("look for the store on each host (ports: {}), and lock it against other runs", ports.join(", ")),
        "lead the connections between the members through proxies with `nft`, which resets them at the start and at the end"
            .to_owned(),
    ];
    if needs_trial_restarts(scenario) {
        steps.push(
            "stop and restart each member once before the load, since the faults end a majority at once"
                .to_owned(),
        );
    }
    steps.push(format!(
        "write {} to keys that begin with `whitewater-`, and delete these keys",
        WriteVolume::of(scenario)
    ));
    if scenario.cluster.target.info().has_quota {
        steps.push(format!(
            "leave the history of these writes in the database; a run that would fill more than {QUOTA_PERCENT_MAX} % of its quota is \
             refused or aborted"
        ));
    }
    steps
}

impl FaultPreview {
    /// `hosts` has the host of each node.
    fn new(fault: &PlannedFault, hosts: &[String]) -> FaultPreview {
        let afterwards = fault.kind.node_effects().healing_suffix();
        let candidates = match fault.target {
            Target::Node(number) => hosts.iter().skip(usize::from(number) - 1).take(1).cloned().collect(),
            _ => hosts.to_vec(),
        };
        FaultPreview {
            what: format!("{fault}{afterwards}"),
            hosts: candidates,
            count: fault.target.count(hosts.len()),
        }
    }

    /// A preview for each step of the background and of the episodes.
    fn of_steps(scenario: &Scenario, hosts: &[String]) -> Vec<FaultPreview> {
        let no_roles = BTreeMap::new();
        let episodes = scenario.episodes.iter().map(|episode| {
            let roles = episode.roles.iter().map(|(name, nodes)| format!(", {name}: {}", nodes.value));
            let times = episode.times.map(|times| format!(", {}", count(times.value, "time")));
            let title = format!(
                "episode {}{}{}{}",
                episode.name.value,
                times.unwrap_or_default(),
                roles.collect::<String>(),
                episode.load.map(|load| format!("; {}", load.describe())).unwrap_or_default()
            );
            (title, &episode.steps, &episode.roles)
        });
        let scopes = [("background".to_owned(), &scenario.background, &no_roles)].into_iter().chain(episodes);
        let mut previews = Vec::new();
        for (title, steps, roles) in scopes {
            previews.extend(steps.iter().map(|step| {
                let members: Vec<&NodeSelector> =
                    step.sides().flat_map(|nodes| nodes.members(roles)).collect();
                let named = members.iter().map(|who| match who {
                    NodeSelector::Target(Target::Node(number)) => {
                        hosts.get(usize::from(*number) - 1).cloned()
                    }
                    _ => None,
                });
                let named = named.collect::<Option<Vec<String>>>().filter(|named| !named.is_empty());
                let most = step
                    .sides()
                    .map(|nodes| nodes.count_max(roles, hosts.len()))
                    .reduce(|one, other| one + other);
                FaultPreview {
                    what: format!("{} ({title})", step.value),
                    hosts: named.unwrap_or_else(|| hosts.to_vec()),
                    count: most.unwrap_or(hosts.len()).min(hosts.len()),
                }
            }));
        }
        previews
    }

    fn describe(&self) -> String {
        let mut hosts = self.hosts.clone();
        // All nodes may be on this machine.
        hosts.dedup();
        if self.count < hosts.len() {
            format!("{}: on {} of {}", self.what, self.count, hosts.join(", "))
        } else {
            format!("{}: on {}", self.what, hosts.join(", "))
        }
    }
}
