//! Samples the position and the data of a node.

use record::{NodeSample, Role};
use tokio::time::timeout;

use super::client::connection::Connection;
use crate::store::{Answer, Observer, SAMPLE_TIMEOUT};
use crate::wire::Security;

/// Samples the position and the data of one node.
pub(super) struct NodeObserver {
    pub(super) address: String,
    pub(super) security: Security,
    pub(super) connection: Option<Connection>,
}

/// A digest of all keys and values.
const DIGEST: &str = "SELECT hex(bit_xor(crc32(concat(hex(k), ' ', hex(v))))) FROM test.whitewater";

impl Observer for NodeObserver {
    fn sample(&mut self) -> Answer<'_, NodeSample> {
        Box::pin(async {
            // The connection is kept only after a complete response: a late one must not be taken for the response to the next query.
            let mut connection = match self.connection.take() {
                Some(connection) => connection,
                None => Connection::open(&self.address, &self.security).await.ok()?,
            };
            let status = Status::read(&connection.ask(STATUS).await.ok()??)?;
            // Fails before the first write, and without a majority.
            let digest = connection.ask(DIGEST).await.ok().flatten();
            self.connection = Some(connection);
            let role = if status.is_ready { Role::Follower } else { Role::Candidate };
            Some(NodeSample {
                commit: status.position,
                applied: status.position,
                digest,
                ..NodeSample::bare("", 0, role)
            })
        })
    }
}

/// The fields of [`Status`], in the order of their names.
const STATUS: &str = "SELECT group_concat(variable_value ORDER BY variable_name SEPARATOR ' ') \
     FROM information_schema.global_status \
     WHERE variable_name IN ('wsrep_cluster_size', 'wsrep_last_committed', 'wsrep_ready')";

/// What a node says about itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Status {
    /// The number of nodes in the node's component, including itself.
    pub(super) nodes: usize,
    /// The sequence number of the node's last committed write.
    position: u64,
    /// Whether the node belongs to a majority and serves.
    pub(super) is_ready: bool,
}

impl Status {
    pub(super) async fn ask(address: &str) -> Option<Status> {
        let asked = async { Connection::open(address, &Security::default()).await?.ask(STATUS).await };
        Status::read(&timeout(SAMPLE_TIMEOUT, asked).await.ok()?.ok()??)
    }

    fn read(answer: &str) -> Option<Status> {
        /// -1 as an unsigned number.
        const NONE: u64 = u64::MAX;
        let mut words = answer.split(' ');
        let nodes = words.next()?.parse().ok()?;
        let position = words.next()?.parse::<u64>().ok();
        Some(Status {
            nodes,
            position: position.filter(|position| *position != NONE)?,
            is_ready: words.next()? == "ON",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_reports_its_position_and_whether_it_serves() {
        let status = |nodes, position, is_ready| Status { nodes, position, is_ready };
        assert_eq!(Status::read("3 12 ON"), Some(status(3, 12, true)));
        assert_eq!(Status::read("1 12 OFF"), Some(status(1, 12, false)));
        assert_eq!(Status::read("0 18446744073709551615 OFF"), None);
        assert_eq!(Status::read(""), None);
    }
}
