//! What remains if this process is killed during a run: recorded beforehand, so that it can be removed.
//!
//! The embedded proxies and the nodes end with this process. Proxies on a toxiproxy-server do not, and neither do
//! processes that a foreign node has started. [`heal`] removes these, and is idempotent.
//!
//! The faults of commands and the keys in an external cluster are only named: the list may come from anybody, and has no password. They
//! stay on it until the user says that they are gone.

use std::fs;
use std::io::{ErrorKind, Write};
use std::path::{Path, PathBuf};

use hosts::proc::ProcessStat;
use nodes::cluster::{ClusterConfig, ProcessGroups, link_names};
use nodes::proxy::{FaultProxy, ProxyError};
use record::{MANIFEST_FILE, RecordError, RunFolder};
use scenario::testbed::{CommandLog, Unhealed};
use serde::{Deserialize, Serialize};

/// The list of leftovers, which stays in the run folder until there are none. Only its owner can read it, and it is never packed.
const FILE: &str = "leftovers.json";
/// The output of the commands that have failed; as private as the list.
const COMMAND_LOG: &str = "commands.log";
/// The most directories between that of all runs and a run: a benchmark, its store, and its step.
const DEPTH_MAX: usize = 3;

/// What a run creates outside of its own process.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Leftovers {
    /// Id and start time of the process of the run, since ids are reused.
    process: Option<(i32, u64)>,
    /// URL of the toxiproxy-server with the proxies.
    toxiproxy: Option<String>,
    proxies: Vec<String>,
    #[serde(default)]
    commands: Vec<Unhealed>,
    #[serde(default)]
    keys: Option<OwnKeys>,
}

/// The keys of a run in an external cluster.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct OwnKeys {
    pub(super) prefix: String,
    /// Where the cluster is, without a password.
    pub(super) cluster: String,
}

/// What was removed, and what is left.
#[derive(Debug, Default)]
pub struct Healed {
    /// Process ids.
    pub processes: Vec<i32>,
    /// Names of proxies.
    pub proxies: Vec<String>,
    /// What only the user can undo, a sentence for each. These have whole commands, so they are for the terminal alone.
    pub left: Vec<String>,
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
            ..Leftovers::default()
        };
        leftovers.save(folder)
    }

    fn save(&self, folder: &RunFolder) -> Result<(), RecordError> {
        let text = serde_json::to_vec(self).expect("serializing names cannot fail");
        folder.private_file(FILE)?;
        folder.write_file(FILE, &text).map(drop)
    }

    fn change(folder: &RunFolder, change: impl FnOnce(&mut Leftovers)) -> Result<(), RecordError> {
        let unreadable = |error| record::io_error("read", &folder.file(FILE))(std::io::Error::other(error));
        let mut leftovers = Leftovers::read(folder.path()).map_err(unreadable)?;
        change(&mut leftovers);
        leftovers.save(folder)
    }

    /// Records the keys that a run is about to write, or that it has none any more.
    pub(super) fn set_keys(folder: &RunFolder, keys: Option<OwnKeys>) -> Result<(), RecordError> {
        Leftovers::change(folder, |leftovers| leftovers.keys = keys)
    }

    /// A note for the record on each command whose fault may be in force.
    pub(super) fn notes(folder: &RunFolder) -> Vec<String> {
        let commands = Leftovers::read(folder.path()).unwrap_or_default().commands;
        let note = |command: &Unhealed| {
            let advice = match command.heal {
                Some(_) => "`chaos heal` with the folder of this run prints the `heal` that is due",
                None => NO_HEAL,
            };
            format!("{}: {advice}", in_force(command))
        };
        commands.iter().map(note).collect()
    }

    /// See [`Healed::left`].
    fn left(&self) -> Vec<String> {
        let commands = self.commands.iter().rev().map(|command| match &command.heal {
            Some(heal) => format!("{}; heal it with: {}", in_force(command), record::format::command(heal)),
            None => format!("{}: {NO_HEAL}", in_force(command)),
        });
        let keys = self.keys.iter().map(|OwnKeys { prefix, cluster }| {
            format!("keys of the run may be left in {cluster}; delete those that begin with `{prefix}`")
        });
        commands.chain(keys).map(|line| record::format::printable(&line)).collect()
    }

    /// Reads the list of a run; empty if there is none.
    fn read(run: &Path) -> Result<Leftovers, HealError> {
        let path = run.join(FILE);
        match edges::input::read_document(&path) {
            // The run was killed while it created the list.
            Ok(text) if text.is_empty() => Ok(Leftovers::default()),
            Ok(text) => {
                serde_json::from_slice(&text).map_err(|error| HealError::File { path, source: error.into() })
            }
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Leftovers::default()),
            Err(source) => Err(HealError::File { path, source }),
        }
    }

    /// Removes what it can, and then the list, unless something is left.
    async fn remove(self, run: &Path) -> Result<Healed, HealError> {
        let mut healed =
            Healed { processes: kill_processes(run).await?, proxies: Vec::new(), left: self.left() };
        if let Some(url) = &self.toxiproxy {
            healed.proxies = delete(url, self.proxies).await?;
        }
        if !healed.left.is_empty() {
            return Ok(healed);
        }
        let path = run.join(FILE);
        match fs::remove_file(&path) {
            Err(source) if source.kind() != ErrorKind::NotFound => Err(HealError::File { path, source }),
            _ => Ok(healed),
        }
    }
}

const NO_HEAL: &str = "it was cut short and has no `heal`, so check the cluster";

fn in_force(command: &Unhealed) -> String {
    format!("the fault of `{}` may still be in force", command.program)
}

/// The files of a run folder that say what its commands have left.
pub(super) struct CommandFiles(pub(super) RunFolder);

impl CommandLog for CommandFiles {
    fn set_unhealed(&self, commands: Vec<Unhealed>) -> Result<(), RecordError> {
        Leftovers::change(&self.0, |leftovers| leftovers.commands = commands)
    }

    fn keep_output(&self, text: &str) -> Result<&'static str, RecordError> {
        let written = self.0.private_file(COMMAND_LOG)?.write_all(text.as_bytes());
        written.map_err(record::io_error("write", &self.0.file(COMMAND_LOG)))?;
        Ok(COMMAND_LOG)
    }
}

/// Whether a proxy has a name that a run would give it on a toxiproxy-server, such as `0000002a-client-n1`.
fn is_of_a_run(proxy: &str) -> bool {
    let is_node = |name: &str| {
        name.strip_prefix('n').is_some_and(|rest| rest.starts_with(|first: char| first.is_ascii_digit()))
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
    find_unhealed(runs, DEPTH_MAX, &mut unhealed);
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
    of_ended_run(run)?.remove(run).await
}

/// Like [`heal`], once the user has undone what only they can.
pub async fn heal_and_forget(run: &Path) -> Result<Healed, HealError> {
    let mut leftovers = of_ended_run(run)?;
    (leftovers.commands, leftovers.keys) = (Vec::new(), None);
    leftovers.remove(run).await
}

fn of_ended_run(run: &Path) -> Result<Leftovers, HealError> {
    let leftovers = Leftovers::read(run)?;
    let is_running =
        |(process, at): &(i32, u64)| ProcessStat::of(*process).is_some_and(|stat| stat.started == *at);
    if let Some((process, _)) = leftovers.process.filter(is_running) {
        let run = run.to_owned();
        return Err(HealError::GoesOn { run, process });
    }
    stores::target::PlainFolder::remove_abandoned();
    Ok(leftovers)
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
    use super::*;

    #[test]
    fn only_proxies_of_runs_are_deleted() {
        for store in scenario::store::Store::names() {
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
        assert_eq!(found, ["killed", "suite/leader-kill/2"].map(|run| runs.path().join(run)));
    }
}
