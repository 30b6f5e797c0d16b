//! Samples a node, through the commands `srvr` and `hash`.

use record::{NodeSample, Role};

use super::four_letter_words;
use crate::store::{Answer, Observer};

/// Samples the role, the last change and the digest of one node.
pub(super) struct NodeObserver {
    pub(super) address: String,
    /// The node's zxid in the first sample after it began to serve, or after its epoch changed.
    pub(super) serving_since: Option<u64>,
}

impl Observer for NodeObserver {
    fn sample(&mut self) -> Answer<'_, NodeSample> {
        Box::pin(async {
            let before = self.serving_since.take();
            let status = Status::read(&four_letter_words::ask(&self.address, "srvr").await.ok()?)?;
            let since = before.filter(|since| since >> 32 == status.zxid >> 32);
            let since = *self.serving_since.insert(since.unwrap_or(status.zxid));
            let digests = four_letter_words::ask(&self.address, "hash").await.ok()?;
            Some(status.to_sample(&digests, since))
        })
    }
}

/// What a node says about itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Status {
    /// Whether the node is the leader, or the only node.
    leads: bool,
    /// The zxid of the node's last change.
    zxid: u64,
}

impl Status {
    /// Reads the answer to `srvr`; `None` if the node looks for a leader.
    pub(super) fn read(answer: &str) -> Option<Status> {
        let field = |name: &str| answer.lines().find_map(|line| line.strip_prefix(name));
        Some(Status {
            leads: matches!(field("Mode: ")?, "leader" | "standalone"),
            zxid: u64::from_str_radix(field("Zxid: 0x")?, 16).ok()?,
        })
    }

    /// `digests` is the answer to `hash`: the latest digests, each after the zxid of its change. The newest one before the last change
    /// covers everything up to there, and is the same on all nodes with the same last change. The digest of the last change itself may
    /// still be missing.
    ///
    /// Digests up to `serving_since` do not count. The node may have computed them while it replayed changes onto a fuzzy snapshot, which
    /// already contains some of the later ones.
    fn to_sample(self, digests: &str, serving_since: u64) -> NodeSample {
        let digest = digests.lines().rev().find_map(|line| {
            let (zxid, digest) = line.split_once(": ")?;
            let zxid = u64::from_str_radix(zxid, 16).ok()?;
            (serving_since < zxid && zxid < self.zxid).then(|| digest.to_owned())
        });
        NodeSample {
            term: self.zxid >> 32,
            commit: self.zxid,
            applied: self.zxid,
            digest,
            ..NodeSample::bare("", 0, if self.leads { Role::Leader } else { Role::Follower })
        }
    }
}

/// Whether one node leads, and the others have all its changes.
pub(super) fn agree(nodes: &[Status]) -> bool {
    let mut leaders = nodes.iter().filter(|node| node.leads);
    let (Some(leader), None) = (leaders.next(), leaders.next()) else {
        return false;
    };
    // Followers have caught up with a new leader when they begin to serve, and learn its epoch with its first change.
    let has_changed_nothing = leader.zxid << 32 == 0;
    has_changed_nothing || nodes.iter().all(|node| node.zxid == leader.zxid)
}

#[cfg(test)]
mod tests {
    use super::*;

    const LEADER: &str =
        "Zookeeper version: 3.8.0, built on x\nZxid: 0x200000101\nMode: leader\nNode count: 5\n";

    fn node(leads: bool, zxid: u64) -> Status {
        Status { leads, zxid }
    }

    #[test]
    fn a_node_reports_its_last_change_and_the_digest_before_it() {
        let status = Status::read(LEADER);
        assert_eq!(status, Some(node(true, 0x2_0000_0101)));
        assert_eq!(
            Status::read("This ZooKeeper instance is not currently serving requests\n"),
            None
        );
        let digests = "200000080: 51\n200000100: 62\n200000180: 73\n";
        let digest = |zxid: u64| node(false, zxid).to_sample(digests, 0).digest;
        assert_eq!(digest(0x2_0000_0101).as_deref(), Some("62"));
        // The digest of the last change may or may not be there yet.
        assert_eq!(digest(0x2_0000_0100).as_deref(), Some("51"));
        assert_eq!(digest(0x2_0000_0080), None);
        let replayed = node(false, 0x2_0000_0101).to_sample(digests, 0x2_0000_0100);
        assert_eq!(replayed.digest, None);
        let sample = node(true, 0x2_0000_0101).to_sample("", 0);
        assert_eq!((sample.role, sample.term), (Role::Leader, 2));
    }

    #[test]
    fn nodes_agree_once_all_followers_have_caught_up() {
        let (leader, follower) = (node(true, 0x2_0000_0007), node(false, 0x2_0000_0007));
        assert!(agree(&[follower, leader, follower]));
        assert!(!agree(&[follower, leader, node(false, 0x2_0000_0006)]));
        assert!(!agree(&[follower, follower]) && !agree(&[leader, leader]));
        let new = node(true, 0x3_0000_0000);
        assert!(agree(&[new, follower, follower]));
    }
}
