//! Checks a store file against its store, so that a wrong adapter is never taken for a wrong store.
//!
//! [`examine`] is `chaos doctor`: seven [`Step`]s on the cluster, the clients and the testbed that runs use. `guard` is the part that
//! needs no fault, before the load of every run. Neither judges the store: where a bug of the store would explain a finding too, it
//! says so.
//!
//! * `caller` makes an `attempt`: one operation at one node, with its raw exchange. A `session` adds keys, values and retries.
//! * `start` and `ports`, `operations`, `race` and `workloads`, `leader`, `links`, `processes` and `errors` are the steps; `examination`
//!   goes through them.
//! * `shards` has what differs if the keys are divided among the nodes.
//! * A [`Finding`] is what is wrong; `wrong` has the findings about answers.

mod attempt;
mod caller;
mod errors;
mod examination;
mod finding;
mod leader;
mod links;
mod operations;
mod ports;
mod processes;
mod progress;
mod race;
mod session;
mod shards;
mod start;
mod workloads;
mod wrong;

use std::time::Duration;

use engine::workload::Workload;
use nodes::cluster::Cluster;
use scenario::store::Settings;
use storefile::StoreFile;
use stores::declared::{self, Launcher};
use stores::target::Installed;

use caller::Caller;
use examination::{Action, Examination};
use leader::Observers;
use session::Session;

pub use examination::examine;
pub use finding::Finding;
pub(crate) use ports::PortWatch;
pub use progress::{Event, ProgressSink, Step};
pub(crate) use workloads::check_workload;

/// Why an examination has not passed.
#[derive(Debug)]
pub enum Halt {
    /// A step has failed. Further findings may explain the first.
    Failed(Vec<Finding>),
    /// The file or the store is wrong, and only its author can tell which.
    Undecided(Finding),
    /// The file has worked until the store did not recover from a fault.
    OfStore(Finding),
    Interrupted,
}

impl From<Finding> for Halt {
    fn from(finding: Finding) -> Halt {
        if finding.is_of_store() { Halt::OfStore(finding) } else { Halt::Failed(vec![finding]) }
    }
}

/// Checks the answers and the leader of a cluster that takes writes, with values like those of `load`, on keys of its own. Its client
/// has been started with `timeout`.
pub(crate) async fn guard(
    launcher: &Launcher,
    cluster: &Cluster,
    load: Workload,
    timeout: Duration,
) -> Result<(), Finding> {
    let quiet = ProgressSink::new(|_| {});
    let mut session = Session::new(Caller::new(launcher, cluster, timeout, &quiet), load);
    if cluster.is_external() {
        session.avoid_earlier_keys();
    }
    let mut checked = operations::check(&mut session, &quiet).await.map(drop);
    // A URL need not name the leader.
    if checked.is_ok() && declared::info(launcher.file).has_leader && !cluster.is_at_url() {
        checked = leader::check(&mut session, &mut Observers::start(cluster), &quiet).await.map(drop);
    }
    if cluster.is_external() && cluster.target().supports(record::Operation::Delete) {
        session.delete_keys().await;
    }
    checked
}

/// The launcher for the commands of a store file. `node_command` is the `command` of a [`ClusterConfig`](nodes::cluster::ClusterConfig).
pub(crate) fn launcher(file: &'static StoreFile, settings: &Settings, node_command: &[String]) -> Launcher {
    let executable = node_command.first().cloned().unwrap_or_default();
    Launcher {
        file,
        settings: settings.clone(),
        installed: Installed::new(executable.into(), None),
        arguments: Vec::new(),
        state: stores::target::ClusterState::default(),
    }
}

/// A launcher that knows the addresses of this cluster, and what its set-up has kept.
fn launcher_for(launcher: &Launcher, cluster: &Cluster) -> Launcher {
    let mut launcher = Launcher { state: cluster.state(), ..launcher.clone() };
    launcher.settings.extend(cluster.state().lock().kept.clone());
    launcher
}

fn seconds(time: Duration) -> String {
    format!("{:.1} s", time.as_secs_f64())
}
