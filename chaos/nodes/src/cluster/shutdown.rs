//! How all nodes of a cluster are suspended, and how it ends. External nodes keep running instead.

use scenario::testbed::ClusterError;

use super::{Cluster, Freezer};

impl Cluster {
    /// A handle that suspends all nodes at once, even while this cluster is borrowed.
    pub fn freezer(&self) -> Freezer {
        self.freezer.clone()
    }

    /// Suspends all nodes, and waits until they are. Continues after errors, and returns the first. External nodes keep running.
    pub async fn pause_all(&mut self) -> Result<(), ClusterError> {
        let mut result = Ok(());
        for node in self.nodes.iter_mut().chain(&mut self.joining_nodes) {
            let node = node.as_node();
            if node.has_process().await {
                result = result.and(node.halt().await);
            }
        }
        result
    }

    /// Kills all nodes without letting them run again, so that their data stays as it is. A node that cannot be killed is left to
    /// [`Cluster::shutdown`]. External nodes keep running.
    pub async fn kill_all(&mut self) {
        for node in self.nodes.iter_mut().chain(&mut self.joining_nodes) {
            let node = node.as_node();
            if node.has_process().await
                && let Err(error) = node.discard().await
            {
                tracing::debug!("{error}");
            }
        }
    }

    /// Heals external nodes, and forgets them: they connect to each other directly, and those that a fault
    /// has suspended or ended run again. Clients still reach them. Returns each error, with what the owner has
    /// to do if it has left a node without serving.
    pub async fn release_nodes(&mut self) -> Vec<(ClusterError, Option<String>)> {
        if !self.is_external() || self.nodes.is_empty() {
            return Vec::new();
        }
        // End the redirects first, because some nodes only start if they reach the others.
        let connected = self.redirect_through(&[]).await;
        let mut failed: Vec<_> = connected.err().map(|error| (error, None)).into_iter().collect();
        for number in 0..self.nodes.len() {
            let node = &mut self.nodes[number];
            let Err(mut error) = node.end().await else {
                continue;
            };
            // An unreported crash does not tell whether the node has been healed since.
            if error.is_crash() {
                let second = node.end().await;
                failed.push((error, None));
                let Err(second) = second else { continue };
                error = second;
            }
            let (runs, name) = (node.runs(), self.member_name(number));
            let repair = match &error {
                ClusterError::Agent(_) => format!("{name} is out of reach: check there that it runs"),
                _ if runs => format!("{name} does not respond: see its log there"),
                _ => format!("{name} is down: start it there by hand"),
            };
            failed.push((error, Some(repair)));
        }
        // Check identities after all nodes were started, since they may only respond with a quorum.
        for number in 0..self.nodes.len() {
            if self.nodes[number].runs()
                && let Err(error) = self.check_identity(number).await
            {
                let name = self.member_name(number);
                let repair =
                    format!("{name} is down: end the process at its ports, and start it there by hand");
                failed.push((error, Some(repair)));
            }
        }
        self.nodes.clear();
        failed
    }

    /// Stops all nodes, gracefully if possible, and then deletes the proxies. Returns an error for each node that did not stop
    /// cleanly, and one if proxies are left.
    pub async fn shutdown(&mut self) -> Vec<ClusterError> {
        let released = self.release_nodes().await.into_iter();
        let mut failed: Vec<ClusterError> = released.map(|(error, _)| error).collect();
        for node in self.nodes.iter_mut().chain(&mut self.joining_nodes) {
            failed.extend(node.end().await.err());
        }
        self.peer_routers.clear();
        self.namespaces = None;
        failed.extend(self.delete_links().await);
        self.proxy.shutdown().await;
        // Closes the ports of this machine that lead to other hosts.
        self.deployment = None;
        failed
    }
}
