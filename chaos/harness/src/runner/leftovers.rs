//! What remains if this process is killed during a run: recorded beforehand, so that it can be removed.
//!
//! The embedded proxies and the nodes end with this process. Proxies on a toxiproxy-server do not, and neither do
//! processes that a foreign node has started. [`heal`] is idempotent.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use hosts::proc::ProcessStat;
use reports::record::{MANIFEST_FILE, RecordError, RunFolder};
use serde::{Deserialize, Serialize};

use crate::cluster::{ClusterConfig, DiskError, ProcessGroups, earlier_disks, link_names};
use crate::proxy::{FaultProxy, ProxyError};

/// The list of leftovers, which stays in the run folder until the run ends.
const FILE: &str = "leftovers.json";
/// Depth of a run in a suite, below the directory of all runs: the suite, and the name of the scenario.
const SUITE_DEPTH: usize = 2;

/// What a run creates outside of its own process.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Leftovers {
    /// Id and start time of the process of the run, since ids are reused.
    process: Option<(i32, u64)>,
    /// URL of the toxiproxy-server with the proxies.
    toxiproxy: Option<String>,
    proxies: Vec<String>,
}

/// What was removed.
#[derive(Debug, Default)]
pub struct Healed {
    /// Process ids.
    pub processes: Vec<i32>,
    /// Nodes whose disks were removed.
    pub disks: Vec<String>,
    /// Names of proxies.
    pub proxies: Vec<String>,
}

/// Why something could not be removed.
#[derive(Debug, thiserror::Error)]
pub enum HealError {
    /// The run has not ended.
    #[error("{} is still running in process {process}; stop it with SIGTERM, and it heals everything itself", run.display())]
    GoesOn {
        /// Run folder.
        run: PathBuf,
        /// Process id.
        process: i32,
    },
    /// The list of leftovers cannot be read or removed.
    #[error("cannot read {}: {source}", path.display())]
    File {
        /// Path of the list.
        path: PathBuf,
        /// I/O error.
        source: std::io::Error,
    },
    /// A process did not exit.
    #[error("process {0} is still there after SIGKILL")]
    Process(i32),
    /// The disk of a node could not be removed.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// The toxiproxy-server refused a request or is unreachable.
    #[error(transparent)]
    Proxy(#[from] ProxyError),
}

impl Leftovers {
    /// Records what a run is about to create.
    pub(super) fn write(
        folder: &RunFolder,
        toxiproxy: Option<&String>,
        cluster: &ClusterConfig,
    ) -> Result<(), RecordError> {
        let pid = std::process::id() as i32;
        let leftovers = Leftovers {
            process: ProcessStat::of(pid).map(|stat| (pid, stat.started)),
            toxiproxy: toxiproxy.cloned(),
            proxies: match toxiproxy {
                Some(_) => link_names(&cluster.link_prefix, cluster.nodes, &cluster.store),
                None => Vec::new(),
            },
        };
        let text = serde_json::to_vec(&leftovers).expect("serializing names cannot fail");
        folder.write_file(FILE, &text).map(drop)
    }

    /// Reads the list of a run; empty if there is none.
    fn read(run: &Path) -> Result<Leftovers, HealError> {
        let path = run.join(FILE);
        match edges::input::read_document(&path) {
            Ok(text) => serde_json::from_slice(&text).map_err(|error| HealError::File {
                path,
                source: error.into(),
            }),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Leftovers::default()),
            Err(source) => Err(HealError::File { path, source }),
        }
    }

    /// Removes everything on the list, and then the list.
    async fn remove(self, run: &Path) -> Result<Healed, HealError> {
        let mut healed = Healed {
            processes: kill_processes(run).await?,
            disks: earlier_disks::unmount_all(&run.join(super::NODES))?,
            proxies: Vec::new(),
        };
        if let Some(url) = &self.toxiproxy {
            healed.proxies = delete(url, self.proxies).await?;
        }
        let path = run.join(FILE);
        match fs::remove_file(&path) {
            Err(source) if source.kind() != ErrorKind::NotFound => Err(HealError::File { path, source }),
            _ => Ok(healed),
        }
    }
}

/// Whether a proxy has a name that a run would give it on a toxiproxy-server, such as `0000002a-client-n1`.
fn is_of_a_run(proxy: &str) -> bool {
    let is_node = |name: &str| {
        name.strip_prefix('n')
            .is_some_and(|rest| rest.starts_with(|first: char| first.is_ascii_digit()))
    };
    match proxy.splitn(3, '-').collect::<Vec<_>>()[..] {
        [run, from, to] => {
            let is_prefix = run.len() == 8 && run.chars().all(|digit| digit.is_ascii_hexdigit());
            is_prefix && (from == "client" || is_node(from)) && is_node(to)
        }
        _ => false,
    }
}

/// Deletes those proxies that exist. A server that is gone has none.
async fn delete(url: &str, mut proxies: Vec<String>) -> Result<Vec<String>, ProxyError> {
    // The list may come from anybody, and the server may have proxies that others need.
    proxies.retain(|proxy| is_of_a_run(proxy));
    if proxies.is_empty() {
        return Ok(proxies);
    }
    let server = match FaultProxy::remote(url).await {
        Err(ProxyError::Unreachable { .. }) => return Ok(Vec::new()),
        server => server?,
    };
    let present = server.proxies().await?;
    let mut deleted = Vec::new();
    for proxy in proxies {
        if present.iter().any(|present| present.name == proxy) {
            server.delete(&proxy).await?;
            deleted.push(proxy);
        }
    }
    server.shutdown().await;
    Ok(deleted)
}

/// Like [`heal`], but for a finished run of this process.
pub(super) async fn remove_own(run: &Path) -> Result<Healed, HealError> {
    Leftovers::read(run)?.remove(run).await
}

/// The runs in a directory, including those in suites, that have left something behind or are still running.
pub fn unhealed(runs: &Path) -> Vec<PathBuf> {
    let mut unhealed = Vec::new();
    find_unhealed(runs, SUITE_DEPTH, &mut unhealed);
    unhealed.sort();
    unhealed
}

fn find_unhealed(folder: &Path, depth: usize, found: &mut Vec<PathBuf>) {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    // Skips the symbolic link `latest`.
    let folders = entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()));
    for path in folders.map(|entry| entry.path()) {
        if path.join(FILE).exists() {
            found.push(path);
        } else if depth > 0 && !path.join(MANIFEST_FILE).exists() {
            find_unhealed(&path, depth - 1, found);
        }
    }
}

/// Removes what a run has left behind, and checks that it is gone. Refuses if the run is still running.
pub async fn heal(run: &Path) -> Result<Healed, HealError> {
    let leftovers = Leftovers::read(run)?;
    let is_running =
        |(process, at): &(i32, u64)| ProcessStat::of(*process).is_some_and(|stat| stat.started == *at);
    if let Some((process, _)) = leftovers.process.filter(is_running) {
        let run = run.to_owned();
        return Err(HealError::GoesOn { run, process });
    }
    stores::target::PlainFolder::remove_abandoned();
    leftovers.remove(run).await
}

/// Kills the nodes of a run and everything that they have started.
async fn kill_processes(run: &Path) -> Result<Vec<i32>, HealError> {
    match fs::canonicalize(run.join(super::NODES)) {
        Ok(nodes) => ProcessGroups::kill_all(&nodes).await.map_err(HealError::Process),
        // No node was started.
        Err(_) => Ok(Vec::new()),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn only_proxies_of_runs_are_deleted() {
        for store in crate::store::Store::names() {
            let names = link_names("0000002a-", 3, &store.parse().unwrap());
            assert!(names.iter().all(|name| is_of_a_run(name)), "{names:?}");
        }
        for name in ["shop-db", "n1-n2", "checkout-client-n1", "0000002a-shop-db"] {
            assert!(!is_of_a_run(name), "{name}");
        }
    }

    #[test]
    fn single_runs_and_runs_in_suites_are_found() {
        let runs = tempfile::tempdir().unwrap();
        let touch = |file: &str| {
            let path = runs.path().join(file);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, "").unwrap();
        };
        touch("whole/manifest.json");
        touch("whole/nodes/n1/leftovers.json");
        touch("killed/leftovers.json");
        touch("suite/leader-kill/1/manifest.json");
        touch("suite/leader-kill/2/leftovers.json");
        std::os::unix::fs::symlink("killed", runs.path().join("latest")).unwrap();
        let found = unhealed(runs.path());
        assert_eq!(
            found,
            ["killed", "suite/leader-kill/2"].map(|run| runs.path().join(run))
        );
    }
}
