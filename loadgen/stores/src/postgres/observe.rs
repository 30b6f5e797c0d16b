//! What Patroni reports about its server and the standbys that follow it.

use std::time::Duration;

use record::{NodeSample, Role};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use tokio::time::timeout;

use super::{PATRONI, guarantees};
use crate::store::http::Http;
use crate::store::{Answer, Introduction, Observer, StartedCluster};

/// Whether one server leads, and all others follow it; in synchronous mode, one of them must be able to succeed it.
pub(super) async fn is_settled(cluster: StartedCluster<'_>, limit: Duration) -> Option<()> {
    let (plan, is_synchronous) = (cluster.plan, guarantees::is_synchronous(cluster.settings));
    let mut leader = None;
    for node_spec in &plan.seats {
        let address = format!("127.0.0.1:{}", cluster.port(node_spec, PATRONI)?);
        let status = timeout(limit, Status::of(&address)).await.ok()??;
        if status.state != RUNNING || (status.leads() && leader.is_some()) {
            return None;
        }
        if status.leads() {
            leader = Some((address, status));
        }
    }
    let (address, leader) = leader?;
    let streaming = leader.replication.iter().filter(|follower| follower.state == "streaming").count();
    if streaming != plan.seats.len() - 1 {
        return None;
    }
    // A single node has nobody to wait for.
    if !is_synchronous || streaming == 0 {
        return Some(());
    }
    let roster: Roster = timeout(limit, page(&address, "/cluster")).await.ok()??;
    roster.has_successor().then_some(())
}

/// Patroni closes the connection after each answer.
async fn page<T: DeserializeOwned>(address: &str, path: &str) -> Option<T> {
    let page = Http::open(address).await.ok()?.get(path, 0).await.ok()?;
    serde_json::from_slice(&page).ok()
}

/// The name of the member whose Patroni has this address. Releases before 3.1 do not report it.
pub(super) async fn introduction(address: &str) -> Option<Introduction> {
    let name = Status::of(address).await?.patroni.name?;
    Some(Introduction { name, members: Vec::new(), mentions_names: false })
}

/// Samples role, timeline and position of one server.
pub(super) struct PatroniObserver {
    /// The address of Patroni's REST interface.
    pub(super) address: String,
}

impl Observer for PatroniObserver {
    fn sample(&mut self) -> Answer<'_, NodeSample> {
        Box::pin(async { Some(Status::of(&self.address).await?.to_sample()) })
    }
}

/// The state of a server that accepts connections.
const RUNNING: &str = "running";

/// The relevant part of `/patroni`. A server that does not run has neither timeline nor position.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Status {
    state: String,
    role: String,
    timeline: Option<u64>,
    xlog: Position,
    /// The connections of standbys, including those that are taking a base backup.
    replication: Vec<Follower>,
    patroni: Member,
}

#[derive(Debug, Default, Deserialize)]
struct Member {
    name: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Position {
    /// The WAL position of a leader.
    location: Option<u64>,
    /// The WAL position of a standby that has replayed something.
    replayed_location: Option<u64>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Follower {
    state: String,
}

/// The relevant part of `/cluster`: the members as Patroni has recorded them in its configuration store.
#[derive(Debug, Deserialize)]
struct Roster {
    members: Vec<Recorded>,
}

#[derive(Debug, Deserialize)]
struct Recorded {
    role: String,
}

impl Roster {
    /// Only a standby that is recorded as synchronous may be promoted. PostgreSQL calls it so up to one `loop_wait` earlier.
    fn has_successor(&self) -> bool {
        self.members.iter().any(|member| matches!(member.role.as_str(), "sync_standby" | "quorum_standby"))
    }
}

impl Status {
    async fn of(address: &str) -> Option<Status> {
        page(address, "/patroni").await
    }

    fn leads(&self) -> bool {
        self.state == RUNNING && matches!(self.role.as_str(), "master" | "primary")
    }

    fn to_sample(&self) -> NodeSample {
        let role = if self.leads() { Role::Leader } else { Role::Follower };
        NodeSample {
            term: self.timeline.unwrap_or_default(),
            applied: self.xlog.location.or(self.xlog.replayed_location).unwrap_or_default(),
            // Servers at the same position of the same timeline have the same data.
            digest: self.timeline.map(|timeline| format!("timeline-{timeline}")),
            ..NodeSample::bare("", 0, role)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample(answer: &str) -> (Role, u64, u64, Option<String>) {
        let status: Status = serde_json::from_str(answer).unwrap();
        let sample = status.to_sample();
        (sample.role, sample.term, sample.applied, sample.digest)
    }

    #[test]
    fn a_successor_is_a_standby_that_is_recorded_as_synchronous() {
        for (role, expected) in [("replica", false), ("sync_standby", true), ("quorum_standby", true)] {
            let roster = serde_json::json!({"members": [{"name": "n1", "role": "leader"}, {"name": "n2", "role": role}]});
            assert_eq!(Roster::deserialize(roster).unwrap().has_successor(), expected, "{role}");
        }
    }

    #[test]
    fn role_timeline_and_position_are_read() {
        let leader = r#"{"state":"running","role":"master","timeline":2,"xlog":{"location":67108864},
            "replication":[{"application_name":"n1","state":"streaming","sync_state":"async"}]}"#;
        let timeline = Some("timeline-2".to_owned());
        assert_eq!(sample(leader), (Role::Leader, 2, 67_108_864, timeline.clone()));
        let standby = r#"{"state":"running","role":"replica","timeline":2,
            "xlog":{"received_location":9,"replayed_location":7,"replayed_timestamp":null,"paused":false}}"#;
        assert_eq!(sample(standby), (Role::Follower, 2, 7, timeline));
        let stopped = r#"{"state":"stopping","role":"master","cluster_unlocked":true}"#;
        assert_eq!(sample(stopped), (Role::Follower, 0, 0, None));
    }
}
