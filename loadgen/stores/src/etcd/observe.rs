//! Samples the Raft state, the revision and the hash of a member.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use prost::Message;
use record::{NodeSample, Role};
use serde::Deserialize;
use serde::de::IgnoredAny;

use super::compactions::Compactions;
use super::messages::{HASH_KV, HashKvRequest, HashKvResponse, STATUS, StatusResponse};
use crate::store::connect::failed;
use crate::store::http::Http;
use crate::store::{Answer, Introduction, Observer, SAMPLE_TIMEOUT};
use crate::wire::{self, Connection, Method};

/// The interval between two hashes of a member, as a multiple of the time that a hash takes. A hash reads all data and holds up writes
/// meanwhile, which matters in a cluster that others use.
const HASH_INTERVAL_FACTOR: u32 = 10;
/// Longer pauses between hashes are aligned, so that they end at the same moments for all members.
const UNALIGNED_PAUSE_MAX: Duration = Duration::from_millis(150);

/// The name of each member by its etcd id, as reported by the members.
pub(super) type MemberNames = Arc<Mutex<HashMap<String, String>>>;

pub(super) struct MemberObserver {
    pub(super) name: String,
    pub(super) address: String,
    pub(super) security: wire::Security,
    pub(super) names: MemberNames,
    pub(super) http: Option<Http>,
    pub(super) grpc: Connection,
    /// The compact revisions, shared by the observers of all members.
    pub(super) compactions: Compactions,
    /// The last revision that was hashed, and its hash.
    pub(super) last_hash: Option<(u64, String)>,
    /// The instant to which pauses between hashes are aligned; the same for all members.
    pub(super) start: Instant,
    /// The member is not asked for a hash before this.
    pub(super) next_hash: Instant,
}

impl Observer for MemberObserver {
    fn sample(&mut self) -> Answer<'_, NodeSample> {
        Box::pin(async {
            let raft = self.raft().await?;
            let status: StatusResponse = self.call(STATUS, &()).await?;
            Some(self.to_sample(&raft, status.revision()?))
        })
    }

    fn digest_at(&mut self, index: u64) -> Answer<'_, String> {
        Box::pin(async move {
            let began = Instant::now();
            // Revision 0 stands for the latest one, which differs between the members.
            (index > 0 && began >= self.next_hash).then_some(())?;
            // Set before the call, so that the pause also applies if this future is dropped.
            self.next_hash = next_hash_at(self.start, began, SAMPLE_TIMEOUT);
            let request = HashKvRequest { revision: index.cast_signed() };
            let answer: Option<HashKvResponse> = self.call(HASH_KV, &request).await;
            self.next_hash = next_hash_at(self.start, began, began.elapsed());
            let answer = answer?;
            let is_comparable = self.compactions.are_equal(index, answer.compact_revision);
            is_comparable.then_some(())?;
            let digest = format!("{:08x}", answer.hash);
            self.last_hash = Some((index, digest.clone()));
            Some(digest)
        })
    }
}

/// When a member may be asked for the next hash, if the last one `began` then and `took` so long. States are only compared if all members
/// hash the same revision. While others write, they would hardly ever do so if their pauses were not aligned.
fn next_hash_at(start: Instant, began: Instant, took: Duration) -> Instant {
    let needed = took * HASH_INTERVAL_FACTOR;
    if needed <= UNALIGNED_PAUSE_MAX {
        return began + needed;
    }
    // Periods differ by powers of two, so that the end of the longest one coincides with the end of a period of every member.
    let mut period = SAMPLE_TIMEOUT * HASH_INTERVAL_FACTOR;
    while period / 2 >= needed {
        period /= 2;
    }
    let periods = (began - start).as_nanos() / period.as_nanos();
    start + period * (periods as u32 + 1)
}

impl MemberObserver {
    /// The member's Raft state. After an error, the connection is dropped.
    async fn raft(&mut self) -> Option<RaftStatus> {
        let mut http = match self.http.take() {
            Some(http) => http,
            None => Http::secured(&self.address, &self.security).await.ok()?,
        };
        let status = RaftStatus::read(&mut http).await.ok()?;
        self.http = Some(http);
        Some(status)
    }

    async fn call<T: Message + Default>(&self, method: Method, request: &impl Message) -> Option<T> {
        let write = |body: &mut Vec<u8>| request.encode(body).expect("a vector can grow");
        let answer = self.grpc.call(method, Some(SAMPLE_TIMEOUT), write).await;
        T::decode(answer.ok()?.body()).ok()
    }

    fn to_sample(&self, raft: &RaftStatus, revision: u64) -> NodeSample {
        let mut names = self.names.lock().unwrap_or_else(PoisonError::into_inner);
        names.entry(raft.id.clone()).or_insert_with(|| self.name.clone());
        let last_hash = self.last_hash.as_ref().filter(|(last_hash, _)| *last_hash == revision);
        NodeSample {
            term: raft.term,
            // `None` without a leader, or if the leader has not reported its id yet.
            leader: names.get(&raft.lead).cloned(),
            // etcd reports only applied revisions.
            commit: revision,
            applied: revision,
            digest: last_hash.map(|(_, digest)| digest.clone()),
            ..NodeSample::bare("", 0, raft.role())
        }
    }
}

/// The relevant part of `/debug/vars`.
#[derive(Deserialize)]
struct Vars {
    #[serde(rename = "raft.status")]
    raft: Option<RaftStatus>,
}

#[derive(Deserialize)]
pub(super) struct RaftStatus {
    id: String,
    term: u64,
    lead: String,
    #[serde(rename = "raftState")]
    state: String,
    /// The replication progress of each member, by ID. Only the leader reports it.
    #[serde(default)]
    progress: BTreeMap<String, IgnoredAny>,
}

impl RaftStatus {
    pub(super) async fn read(http: &mut Http) -> Result<RaftStatus, String> {
        let page = http.get("/debug/vars", 0).await?;
        let vars: Vars = serde_json::from_slice(&page).map_err(failed)?;
        vars.raft.ok_or_else(|| "it does not report its Raft state".to_owned())
    }

    /// Identifies members by their IDs, which are unique, unlike their names.
    pub(super) fn introduction(self) -> Introduction {
        Introduction { name: self.id, members: self.progress.into_keys().collect(), mentions_names: false }
    }

    fn role(&self) -> Role {
        match self.state.as_str() {
            "StateLeader" => Role::Leader,
            "StateCandidate" => Role::Candidate,
            "StatePreCandidate" => Role::PreCandidate,
            _ => Role::Follower,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_leader_introduces_all_members() {
        let introduction = |progress: &str| {
            let known = r#""id":"8e9e","term":2,"lead":"8e9e","raftState":"StateLeader""#;
            let status = format!(r#"{{{known},"progress":{progress}}}"#);
            let status: RaftStatus = serde_json::from_str(&status).unwrap();
            status.introduction()
        };
        let leader = introduction(r#"{"8e9e":{"match":7},"91bc":{"match":6}}"#);
        assert_eq!(leader.name, "8e9e");
        assert_eq!(leader.members, ["8e9e", "91bc"]);
        // Followers report no progress.
        assert!(introduction("{}").members.is_empty());
    }

    #[test]
    fn members_that_need_long_rests_are_hashed_together_again() {
        let start = Instant::now();
        let ms = Duration::from_millis;
        let next = |began, took| next_hash_at(start, start + ms(began), ms(took)) - start;
        assert_eq!(next(1000, 2), ms(1020), "too short to matter");
        assert_eq!([next(0, 70), next(30, 110)], [ms(1250); 2]);
        assert_eq!([next(1260, 110), next(1290, 130)], [ms(2500); 2]);
        assert_eq!(next(1260, 50), ms(1875));
        // Nodes have ten seconds to converge.
        assert_eq!(next(10, 501), ms(5000));
    }
}
