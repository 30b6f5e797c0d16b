//! Samples a node, through the commands `srvr` and `hash`.

use record::{NodeSample, Role};

use super::four_letter_words;
use crate::store::{Answer, Observer};

/// A node computes a digest at each zxid that is a multiple of this.
pub const DIGEST_INTERVAL: u64 = 128;

/// Samples the role, the last change and the digest of one node.
pub(super) struct NodeObserver {
    pub(super) address: String,
    pub(super) security: crate::wire::Security,
    /// The node's zxid in the first sample after it began to serve, or after its epoch changed.
    pub(super) serving_since: Option<u64>,
    /// The packets that it had received at the last sample. It counts them anew whenever it begins to serve.
    pub(super) received: Option<u64>,
    /// Its last answer to `hash`. That command costs the node a connection, a thread and up to 1,024 lines.
    pub(super) digests: String,
}

impl Observer for NodeObserver {
    fn sample(&mut self) -> Answer<'_, NodeSample> {
        Box::pin(async {
            let before = self.serving_since.take();
            let answer = four_letter_words::ask(&self.address, &self.security, "srvr").await.ok()?;
            let status = Status::read(&answer)?;
            let received = field(&answer, "Received: ").and_then(|count| count.parse().ok());
            let has_rejoined = received < std::mem::replace(&mut self.received, received);
            let since = before.filter(|since| since >> 32 == status.zxid >> 32 && !has_rejoined);
            let is_known = since.is_some() && status.has_no_digest_after(&self.digests);
            let since = *self.serving_since.insert(since.unwrap_or(status.zxid));
            if !is_known {
                // The old answer must not outlast a failure of this command: the node may have restarted.
                self.digests.clear();
                self.digests = four_letter_words::ask(&self.address, &self.security, "hash").await.ok()?;
            }
            Some(status.to_sample(&self.digests, since))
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
        Some(Status {
            leads: matches!(field(answer, "Mode: ")?, "leader" | "standalone"),
            zxid: u64::from_str_radix(field(answer, "Zxid: 0x")?, 16).ok()?,
        })
    }

    /// Whether an earlier answer to `hash` has all digests before the node's last change.
    fn has_no_digest_after(self, digests: &str) -> bool {
        let newest = newest_first(digests).next();
        newest.is_some_and(|(zxid, _)| (zxid..=zxid + DIGEST_INTERVAL).contains(&self.zxid))
    }

    /// `digests` is the answer to `hash`: the latest digests, each after the zxid of its change. The newest one before the last change
    /// covers everything up to there, and is the same on all nodes with the same last change. The digest of the last change itself may
    /// still be missing.
    ///
    /// Digests up to `serving_since` do not count. The node may have computed them while it replayed changes onto a fuzzy snapshot, which
    /// already contains some of the later ones.
    fn to_sample(self, digests: &str, serving_since: u64) -> NodeSample {
        let digest = newest_first(digests).find(|(zxid, _)| serving_since < *zxid && *zxid < self.zxid);
        NodeSample {
            term: self.zxid >> 32,
            commit: self.zxid,
            applied: self.zxid,
            digest: digest.map(|(_, digest)| digest.to_owned()),
            ..NodeSample::bare("", 0, if self.leads { Role::Leader } else { Role::Follower })
        }
    }
}

/// The rest of the line that begins with `name`.
fn field<'a>(answer: &'a str, name: &str) -> Option<&'a str> {
    answer.lines().find_map(|line| line.strip_prefix(name))
}

/// The zxids and digests in an answer to `hash`.
fn newest_first(digests: &str) -> impl Iterator<Item = (u64, &str)> {
    digests.lines().rev().filter_map(|line| {
        let (zxid, digest) = line.split_once(": ")?;
        Some((u64::from_str_radix(zxid, 16).ok()?, digest))
    })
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
        assert_eq!(Status::read("This ZooKeeper instance is not currently serving requests\n"), None);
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

    #[tokio::test]
    async fn a_node_that_has_restarted_between_two_samples_loses_its_digest() {
        use tokio::io::{AsyncReadExt, AsyncWriteExt};

        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
        let address = listener.local_addr().expect("it is bound").to_string();
        // The zxid and the count of packets in each answer to `srvr`.
        let mut states = [(0x70, 10), (0x90, 20), (0x91, 30), (0x92, 2)].into_iter();
        tokio::spawn(async move {
            while let Ok((mut socket, _)) = listener.accept().await {
                let mut word = [0; 4];
                socket.read_exact(&mut word).await.expect("a word is sent");
                let answer = match (&word == b"srvr").then(|| states.next()).flatten() {
                    Some((zxid, count)) => format!("Received: {count}\nZxid: {zxid:#x}\nMode: follower\n"),
                    None => "80: 51\n".to_owned(),
                };
                socket.write_all(answer.as_bytes()).await.expect("it is read");
            }
        });
        let mut observer = NodeObserver {
            security: crate::wire::Security::default(),
            address,
            serving_since: None,
            received: None,
            digests: String::new(),
        };
        for expected in [None, Some("51"), Some("51"), None] {
            let sample = observer.sample().await.expect("the node answers");
            assert_eq!(sample.digest.as_deref(), expected, "at {:#x}", sample.applied);
        }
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

    #[test]
    fn an_answer_to_hash_serves_until_a_new_one_would_give_another_sample() {
        let (old, new) = ("80: 51\n100: 62\n", "80: 51\n100: 62\n180: 73\n");
        for status in (0x100..0x200).map(|zxid| node(false, zxid)) {
            let is_same = status.to_sample(old, 0).digest == status.to_sample(new, 0).digest;
            assert_eq!(status.has_no_digest_after(old), is_same, "{status:?}");
        }
        assert!(!node(false, 0xff).has_no_digest_after(old), "the node has gone back");
        assert!(!node(false, 0x10).has_no_digest_after(""));
    }
}
