//! Why a run is refused, and the sentences for it.

use std::fmt;

use proxy::netns::Unavailable;
use record::format::count;
use simulator::{SIMULATED_SETTINGS, SettingError};
use tracer::TracerError;

use super::memory::Shortage;
use super::site::{Control, Site};
use super::{Need, RunOption};
use crate::store::{Capability, Store, needs_data};
use crate::syntax::{Problem, Target};
use crate::testbed::Engine;

/// A reason why a run is not possible. It displays as [`why`](Refusal::why), followed by what to do.
#[derive(Debug, Clone, PartialEq)]
pub enum Refusal {
    StoreLacks(Store, Need),
    /// The store has none of the operations in the mix.
    NoOperations(Store),
    /// The file of the store refuses a fault of this kind, for a reason that is a sentence.
    Unsuited {
        store: Store,
        fault: &'static str,
        reason: &'static str,
    },
    SiteLacks(Site, Need),
    SimulatorSetting(SettingError),
    /// The simulator has no nodes of this store.
    NotSimulated(Store),
    /// All nodes of this store have to run on this machine, for this reason.
    NeedsThisMachine(Store, &'static str),
    /// The program of the nodes is given by a path from the working directory.
    RelativeProgram(String),
    TooFewHosts {
        nodes: usize,
        hosts: usize,
    },
    /// The external cluster has another number of nodes.
    OtherSize {
        nodes: usize,
        hosts: usize,
    },
    /// The place names so many ports for each node of an external cluster.
    WrongPorts(Store, usize),
    /// An agent looks for all ports of a store on its host.
    KindsOnExternalHosts,
    /// A URL cannot be combined with this.
    UrlWith(&'static str),
    /// The owner of the cluster at a URL has not agreed.
    NoConsent,
    /// Crash states are tried only on this machine.
    CrashStatesElsewhere,
    /// A command of a fault has this program, which is not installed.
    NoProgram(String),
    /// The programs of an upgrade are to be here.
    NoDirectory(std::path::PathBuf),
    /// The simulator cannot do this.
    NeedsProcesses(Need),
    /// The option is only for this engine.
    OptionNeeds(RunOption, Engine),
    ArgumentsForExternal,
    /// A sweep over seeds writes no suite.
    ResultFilesOfSeeds,
    /// The nodes would connect directly: because namespaces are unavailable, or else because their store file says so.
    NoProxies(Store, Need, Option<Unavailable>),
    /// Each node needs an address of its own, and so a network namespace.
    NoAddresses(Unavailable),
    /// The tracer does not work on this machine.
    NoTracer(Need, TracerError),
    /// The simulator has no tracer.
    NoSimulatedTracer(Need),
    /// The run would need more memory than it gets.
    Memory(Shortage),
}

impl Refusal {
    /// Whether the engine is the obstacle, and neither the store nor the place.
    pub fn is_of_engine(&self) -> bool {
        matches!(
            self,
            Refusal::SimulatorSetting(_)
                | Refusal::NoSimulatedTracer(_)
                | Refusal::NotSimulated(_)
                | Refusal::NeedsProcesses(_)
                | Refusal::OptionNeeds(..)
        )
    }

    /// What is not possible, as a lower-case fragment.
    pub fn why(&self) -> String {
        self.sentences().0
    }

    /// The refusal as an error in a scenario file.
    pub fn problem(&self) -> Problem {
        let (why, advice) = self.sentences();
        let need = match self {
            Refusal::StoreLacks(_, need) => Some(need),
            _ => None,
        };
        // A command without its data directory is a mistake in the scenario.
        let is_command = matches!(self, Refusal::StoreLacks(store, _) if store.own_command().is_some());
        let is_mistake =
            |need: &Need| is_command && matches!(need.capability, Capability::PowerLoss | Capability::Copies);
        Problem {
            is_lack: !need.is_some_and(is_mistake),
            ..Problem::error(need.and_then(|need| need.location), why).note(advice)
        }
    }

    /// What is not possible, and what to do.
    fn sentences(&self) -> (String, String) {
        let not_here = |what: &dyn fmt::Display, why: &str| format!("`{what}` is not possible here: {why}");
        let mut formatted;
        let (why, advice): (String, &str) = match self {
            Refusal::StoreLacks(store, need) => store_lacks(store, need),
            Refusal::NoOperations(store) => (
                format!("{store} has none of the operations in the mix"),
                "add `put` and `get` to the mix, or the operations to the client in the store file",
            ),
            Refusal::Unsuited { store, fault, reason } => (
                format!("{store} refuses this `{fault}`. {}", reason.trim_end_matches('.')),
                "leave the fault out, or demand more than the store promises with --strict",
            ),
            Refusal::SiteLacks(site, need) => site_lacks(*site, need),
            Refusal::SimulatorSetting(SettingError::NotSimulated(name)) => {
                let why = format!("under `with`, the simulator takes only {}", SIMULATED_SETTINGS.join(", "));
                (not_here(name, &why), USE_PROCESSES)
            }
            Refusal::SimulatorSetting(SettingError::Invalid(why)) => (
                format!("the store does not start with the settings under `with`: {why}"),
                "`server --help` describes them",
            ),
            Refusal::NotSimulated(store) => (
                format!("the simulator supports only the built-in store, but this scenario targets {store}"),
                USE_PROCESSES,
            ),
            Refusal::NeedsThisMachine(store, why) => (not_here(store, why), RUN_HERE),
            Refusal::RelativeProgram(program) => (
                format!("`{program}` starts at the working directory, which other hosts do not have"),
                "name the program by its full path there",
            ),
            Refusal::TooFewHosts { nodes, hosts } => (
                format!(
                    "its cluster has {}, and each needs a host of its own, but --on names only {hosts}",
                    count(*nodes, "node")
                ),
                {
                    formatted = format!("name {} in that file", count(nodes - hosts, "more host"));
                    &formatted
                },
            ),
            Refusal::OtherSize { nodes, hosts } => (
                format!(
                    "its cluster has {}, but --on names {}",
                    count(*nodes, "node"),
                    count(*hosts, "host")
                ),
                "name the host of each node that runs, and give their number in the scenario, as in `cluster: { nodes: 5 }`",
            ),
            Refusal::WrongPorts(store, given) => {
                let (names, usual) = (store.info().external_ports(), store.info().usual_ports());
                formatted = format!("give their numbers in this order: `ports: [{}]`", names.join(", "));
                if !usual.is_empty() {
                    formatted += &format!(", usually {usual:?}");
                }
                (
                    format!("a node of {store} has {}, but --on names {given}", count(names.len(), "port")),
                    formatted.as_str(),
                )
            }
            Refusal::UrlWith(what) => {
                (format!("a URL cannot be combined with {what}"), "leave one of them out")
            }
            Refusal::KindsOnExternalHosts => (
                "an external cluster with `kinds` cannot be tested with --on".to_owned(),
                "name it by its URL, as in `chaos drill my-store.yaml@HOST:PORT`",
            ),
            Refusal::NoDirectory(path) => (
                format!("{} is no directory with programs of the store", path.display()),
                "name the one that has the programs of the other release",
            ),
            Refusal::NoConsent => (
                "this writes to a running cluster, and all its users would feel the faults".to_owned(),
                "if its owner agrees, add --allow-faults",
            ),
            Refusal::CrashStatesElsewhere => {
                ("`crash_states` needs the nodes on this machine".to_owned(), "leave it out, or --on")
            }
            Refusal::NoProgram(name) => (
                format!("there is no program `{name}` for a command"),
                "install it, or give its path from the working directory; no shell splits a command at its blanks",
            ),
            Refusal::NeedsProcesses(need) => {
                (not_here(&need.subject, &format!("the simulator cannot {}", need.capability)), USE_PROCESSES)
            }
            Refusal::OptionNeeds(option, Engine::Sim) => (
                format!("{option} is not possible with --engine process, which records every run"),
                "use --engine sim, or --repeat alone",
            ),
            Refusal::OptionNeeds(option, Engine::Process) => (
                format!("{option} is not possible with --engine sim, which starts no processes"),
                "use --engine process, or leave it out",
            ),
            Refusal::ArgumentsForExternal => (no_effect(&RunOption::NodeArguments), LEAVE_OUT),
            Refusal::ResultFilesOfSeeds => (
                format!("{} do not support {}", RunOption::ResultFiles, RunOption::Seeds),
                "use --repeat alone",
            ),
            Refusal::NoProxies(store, need, unavailable) => {
                let (why, advice) = no_proxies(store, unavailable.as_ref());
                formatted = advice;
                (not_here(&need.subject, &why), &formatted)
            }
            Refusal::NoAddresses(why) => {
                (format!("each node needs an address of its own, but {why}"), why.remedy())
            }
            Refusal::Memory(shortage) => return shortage.sentences(),
            Refusal::NoTracer(need, cause) => (not_here(&need.subject, &cause.to_string()), cause.remedy()),
            Refusal::NoSimulatedTracer(need) => (
                format!(
                    "this `{}` needs the tracer, which follows the system calls of real processes",
                    need.subject
                ),
                USE_PROCESSES,
            ),
        };
        (why, advice.to_owned())
    }
}

const USE_PROCESSES: &str = "run it with --engine process";
const RUN_HERE: &str = "run it without --on";
const LEAVE_OUT: &str = "leave it out";

fn store_lacks(store: &Store, need: &Need) -> (String, &'static str) {
    match (need.capability, need.capability.feature()) {
        (Capability::Transfers | Capability::Snapshots | Capability::Removal, _) => (
            format!("{store} has no request for `{}`", need.subject),
            "leave the fault out, or declare the request under `operators` in a store file",
        ),
        (Capability::Chores, _) => {
            (format!("{store} has no chores"), "leave them out, or list them under `chores` in a store file")
        }
        (Capability::Watches | Capability::Scans, Some(feature)) => (
            format!("{feature} are for `raft` and for stores with the client of etcd, not for {store}"),
            "leave them out",
        ),
        (capability, Some(feature)) if !needs_data(capability) => {
            (format!("{feature} are for `target: raft` only, not for {store}"), "leave them out")
        }
        (Capability::Leader, _) if store.user_file().is_some() => (
            format!("this `{}` needs a leader, and {store} reports no roles", need.subject),
            "add `status` or `leader` to its store file, or leave the condition out",
        ),
        (capability, _) if needs_data(capability) && store.user_file().is_some() => (
            format!(
                "`{}` needs the data directory of {store}, and its store file does not use `{{data}}`",
                need.subject
            ),
            "let the nodes keep their data in `{data}`, or leave the fault out",
        ),
        (Capability::Leader, _) => (
            match need.target.unwrap_or(Target::Leader) {
                Target::Leader => format!("{store} has no leader"),
                target => format!("{store} has no {target}, because it has no leader"),
            },
            "aim at `random`, or at a node by name",
        ),
        (capability, _) if needs_data(capability) => (
            "the data directory of this command is unknown".to_owned(),
            "give it `{data}` in one of the arguments, or leave the fault out",
        ),
        (Capability::Workloads, _) => (
            format!("{store} has no client for {}", need.subject),
            crate::workloads::named(need.subject).map_or(LEAVE_OUT, |kind| kind.info().if_not_offered),
        ),
        (capability, _) => (format!("with {store}, a run cannot {capability}"), LEAVE_OUT),
    }
}

fn no_proxies(store: &Store, unavailable: Option<&Unavailable>) -> (String, String) {
    let (cause, remedy) = match unavailable {
        Some(unavailable) => (unavailable.to_string(), unavailable.remedy()),
        None => ("its file says `network: host`".to_owned(), "leave out `network: host`"),
    };
    let alternative = if !store.udp_ports().is_empty() {
        "; nothing else works for UDP"
    } else if store.user_file().is_some() {
        "; or let the nodes listen at `{PORT}` and give each other `{PORT.advertised}`"
    } else {
        ""
    };
    (
        format!("the nodes of {store} would bypass the proxies, because {cause}"),
        format!("{remedy}{alternative}; faults of processes and of links to clients need no namespaces"),
    )
}

fn site_lacks(site: Site, need: &Need) -> (String, &'static str) {
    let (why, advice) = match (site, need.capability) {
        (Site::External(_) | Site::Url, Capability::Settings) => {
            return (no_effect(&"`with`"), "leave out all settings but those of the client");
        }
        (Site::External(control), capability) => (
            format!("in this external cluster, a run cannot {capability}"),
            external_advice(control, capability),
        ),
        (Site::Url, capability) => (
            format!("with only a URL, a run cannot {capability}"),
            "write a `command` that does it, or name the hosts with --on; see chaos/docs/drills.md",
        ),
        (_, capability) => (format!("on other hosts, a run cannot {capability}"), RUN_HERE),
    };
    (format!("`{}` is not possible here: {why}", need.subject), advice)
}

fn external_advice(control: Control, missing: Capability) -> &'static str {
    match control {
        Control::NoCommand if Control::Restart.offers(missing) => {
            "say in the file given with --on how to start a node again, as in `running: { restart: systemctl start etcd }`"
        }
        Control::Container if Control::Restart.offers(missing) => {
            "a container that starts again gets a new network, in which it is out of reach: name an `image` instead of `running` in \
             the file given with --on, so that a cluster is started for the test"
        }
        Control::Pod if Control::Restart.offers(missing) => {
            "from another container of its pod, a node can neither be suspended nor ended: delete the pod with a `command`, or leave out `running` in the file given \
             with --on, so that a cluster is started for the test"
        }
        _ => "leave out `running` in the file given with --on, so that a cluster is started for the test",
    }
}

/// The message for an option or field that changes how nodes are started.
fn no_effect(what: &dyn fmt::Display) -> String {
    format!("{what} has no effect on an external cluster")
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (why, advice) = self.sentences();
        write!(f, "{why}; {advice}")
    }
}

impl fmt::Display for RunOption {
    /// The flag of the option.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            RunOption::Seeds => "--count-only or --seeds",
            RunOption::On => "--on",
            RunOption::Toxiproxy => "--toxiproxy",
            RunOption::ProxyApi => "--proxy-api",
            RunOption::NodeArguments => "--node-arg",
            RunOption::ResultFiles => "--junit and --summary",
        })
    }
}
