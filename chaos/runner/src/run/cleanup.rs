//! Removes what nobody needs after a run.

use nodes::cluster;
use record::{RunFolder, with_causes};

use super::NODES;
use super::leftovers::{self, Healed};

/// Removes what is left after the shutdown, and returns a sentence for each problem. What cannot be removed stays on
/// the list for `chaos heal`.
pub(super) async fn clean_up(folder: &RunFolder) -> Vec<String> {
    let mut problems = Vec::new();
    match leftovers::remove_own(folder.path()).await {
        Ok(Healed { processes, proxies, .. }) => {
            if !processes.is_empty() {
                problems.push(outlived(&processes));
            }
            if !proxies.is_empty() {
                problems.push(format!(
                    "proxies were left on the toxiproxy-server, which were deleted now: {}",
                    proxies.join(", ")
                ));
            }
        }
        Err(error) => problems.push(format!("{}; retry with `chaos heal`", with_causes(&error))),
    }
    problems
}

/// The problem with processes that nodes had started, and that were killed after the end of the nodes.
pub(super) fn outlived(processes: &[i32]) -> String {
    format!(
        "nodes had started processes that outlived them, which were killed now: {processes:?}; a script that starts a node has to \
         end with `exec`, and must not leave processes in the background"
    )
}

/// Removes the data of the nodes after a pass, since it takes tens of megabytes per run. Logs are kept, if there are
/// any.
pub fn remove_data(folder: &RunFolder) {
    let all = folder.path().join(NODES);
    // Includes nodes that joined and left during the run.
    let nodes = std::fs::read_dir(&all).into_iter().flatten();
    for node in nodes.flatten().map(|node| node.path()) {
        let data = node.join("data");
        // The data of nodes on other hosts is absent if it was not copied.
        if let Err(error) = cluster::remove(&data) {
            tracing::warn!("cannot remove {}: {error}", data.display());
        }
        // Fails on purpose if the directory is not empty.
        let _ = std::fs::remove_dir(&node);
    }
    let _ = std::fs::remove_dir(&all);
}
