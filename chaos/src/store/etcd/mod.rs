//! etcd 3.4 or later, as installed on this machine.
//!
//! The initial member addresses are part of the log, and the cluster id is derived from them. So all members must be started with
//! the same addresses.
//!
//! An index is a *revision* here, as in etcd's responses to clients. It counts changes of the data, and the data at a revision is
//! the same on all members. Entries that are committed but not applied have no revision yet. Term, vote and role come from
//! `/debug/vars`, which is a consistent snapshot of the Raft state. `Maintenance/Status` is not: it could combine the role of one
//! term with the number of the next, and so report a leader that never existed.

mod compactions;
mod quota;

use std::collections::{BTreeMap, HashMap};
use std::process::Command;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use loadgen::client::Security;
use loadgen::target::{Installed, Launch, LocalError, Package, Plan, Target};
use loadgen::wire::{self, Connection, Method, Options};
use prost::Message;
use reports::record::{NodeSample, Role};
use serde::Deserialize;
use serde::de::IgnoredAny;

use self::compactions::Compactions;
use super::connect::failed;
use super::http::Http;
use super::{
    Allows, Answer, Attempt, Introduction, NamedStore, NodeOptions, Observer, Promise, Protocol, QuotaGauge,
    SAMPLE_TIMEOUT, Settings, Setup, StoreInfo, StoreKind, observe_each, settings,
};

/// A member is asked for a hash only once in so many times as long as one takes. A hash reads all data and holds up writes meanwhile, which
/// matters in a cluster that others use.
const TIMES_PER_HASH: u32 = 10;
/// Longer rests end at the same moments for all members.
const SHORT_REST_MAX: Duration = Duration::from_millis(150);

const NO_FSYNC: &str = "unsafe-no-fsync";

#[derive(Debug)]
pub(super) struct Etcd {
    installed: Installed,
    extra_arguments: Vec<String>,
}

impl NamedStore for Etcd {
    const INFO: StoreInfo = StoreInfo {
        name: "etcd",
        program: Some(("etcd", Package::Debian("etcd-server"))),
        usual_ports: &[2379, 2380],
        takes_tls: true,
        has_quota: true,
        ..StoreInfo::DEFAULT
    };

    fn promise(setup: &Setup<'_>) -> Promise {
        let mut promise = Promise::new(
            "operations are strictly serializable, and durable once they have completed",
            "https://etcd.io/docs/v3.5/learning/api_guarantees/",
        );
        if settings::switch_of(setup.settings, NO_FSYNC) == Some(true) {
            promise.allow(
                Allows::UNSYNCED,
                "`unsafe-no-fsync` turns syncing off, and causes data loss",
                "https://etcd.io/docs/v3.5/op-guide/configuration/",
            );
        }
        promise
    }

    fn new(installed: Installed, options: NodeOptions) -> Result<Etcd, String> {
        Ok(Etcd {
            installed,
            extra_arguments: options.with_flags(&["proxy", "initial-cluster-token"]),
        })
    }
}

impl StoreKind for Etcd {
    fn target(&self) -> Arc<dyn Target> {
        Arc::new(loadgen::target::Etcd)
    }

    fn shares_addresses(&self) -> bool {
        true
    }

    fn command(&self, plan: &Plan, node: usize) -> Result<Command, LocalError> {
        let command = loadgen::target::Etcd.command_with(plan, node, &self.extra_arguments);
        self.installed.command(&command)
    }

    fn protocol(&self, _port: usize) -> Option<Protocol> {
        Some(Protocol::Http("/version"))
    }

    fn serves_anywhere(&self) -> bool {
        true
    }

    /// With TLS, this also shows whether members accept the certificate of the clients.
    fn introduction<'a>(
        &'a self,
        address: &'a str,
        security: &'a Security,
    ) -> Attempt<'a, Option<Introduction>> {
        Box::pin(async move {
            let asked = async {
                let mut http = Http::secured(address, security.without_token()).await?;
                RaftStatus::read(&mut http).await
            };
            match asked.await {
                Ok(raft) => Ok(Some(raft.introduction())),
                Err(error) if security.uses_tls() => Err(format!(
                    "cannot be used with the certificates of `tls` in the file given with --on: {error}"
                )),
                // The run will show what is wrong with it.
                Err(_) => Ok(None),
            }
        })
    }

    /// A member only tells its command line.
    fn settings_in_force<'a>(&'a self, address: &'a str, security: &'a Security) -> Answer<'a, Settings> {
        #[derive(Deserialize)]
        struct Started {
            cmdline: Vec<String>,
        }
        Box::pin(async move {
            let mut http = Http::secured(address, security.without_token()).await.ok()?;
            let started: Started = serde_json::from_slice(&http.get("/debug/vars", 0).await.ok()?).ok()?;
            let mut flags = settings::in_arguments(&started.cmdline);
            flags.retain(|name, _| name == NO_FSYNC);
            Some(flags)
        })
    }

    fn quota_gauge(&self, address: &str, security: &Security) -> Option<Box<dyn QuotaGauge>> {
        Some(Box::new(quota::MemberGauge::new(
            address,
            security.without_token(),
        )))
    }

    fn observers(&self, nodes: &[(String, String)]) -> Vec<Box<dyn Observer>> {
        self.secured_observers(nodes, &Security::default())
    }

    fn secured_observers(&self, nodes: &[(String, String)], security: &Security) -> Vec<Box<dyn Observer>> {
        let (names, compactions) = (MemberNames::default(), Compactions::default());
        let (start, security) = (Instant::now(), security.without_token());
        let options = Options {
            connect_timeout: SAMPLE_TIMEOUT,
            keep_alive: SAMPLE_TIMEOUT,
            waiting_max: 1,
        };
        observe_each(nodes, |name, address| MemberObserver {
            name: name.to_owned(),
            address: address.to_owned(),
            names: Arc::clone(&names),
            http: None,
            grpc: Connection::secured(address, options.clone(), security.clone()),
            security: security.clone(),
            compactions: compactions.clone(),
            last_hash: None,
            start,
            next_hash: start,
        })
    }

    fn unsupported_checks(&self) -> &'static [(&'static str, &'static str)] {
        &[
            ("log_matching", "etcd does not expose its log"),
            ("leader_completeness", "etcd does not expose its log"),
            (
                "applied_within_commit",
                "etcd does not report revisions that are committed but not applied",
            ),
        ]
    }
}

/// The name of each member by its etcd id, as reported by the members.
type MemberNames = Arc<Mutex<HashMap<String, String>>>;

struct MemberObserver {
    name: String,
    address: String,
    security: wire::Security,
    names: MemberNames,
    http: Option<Http>,
    grpc: Connection,
    /// Those of all members.
    compactions: Compactions,
    /// The last revision that was hashed, and its hash.
    last_hash: Option<(u64, String)>,
    /// The same for all members.
    start: Instant,
    /// The member is not asked for a hash before this.
    next_hash: Instant,
}

impl Observer for MemberObserver {
    fn sample(&mut self) -> Answer<'_, NodeSample> {
        Box::pin(async {
            let raft = self.raft().await?;
            let status: StatusResponse = self.call(STATUS, &RevisionRequest::default()).await?;
            Some(self.to_sample(&raft, status.header?.revision))
        })
    }

    fn digest_at(&mut self, index: u64) -> Answer<'_, String> {
        Box::pin(async move {
            let began = Instant::now();
            // Revision 0 stands for the latest one, which differs between the members.
            (index > 0 && began >= self.next_hash).then_some(())?;
            // Even if nobody waits for the answer any more.
            self.next_hash = end_of_rest(self.start, began, SAMPLE_TIMEOUT);
            let request = RevisionRequest { revision: index };
            let answer = self.call::<HashKvResponse>(HASH_KV, &request).await;
            self.next_hash = end_of_rest(self.start, began, began.elapsed());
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
/// hash the same revision. While others write, they would hardly ever do so if each rested for a time of its own.
fn end_of_rest(start: Instant, began: Instant, took: Duration) -> Instant {
    let needed = took * TIMES_PER_HASH;
    if needed <= SHORT_REST_MAX {
        return began + needed;
    }
    // Halves of each other, so that the longest period of all members ends with one of each.
    let mut period = SAMPLE_TIMEOUT * TIMES_PER_HASH;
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

    async fn call<T: Message + Default>(&self, method: Method, request: &RevisionRequest) -> Option<T> {
        let write = |body: &mut Vec<u8>| request.encode(body).expect("a vector can grow");
        let answer = self.grpc.call(method, Some(SAMPLE_TIMEOUT), write).await;
        T::decode(answer.ok()?.body()).ok()
    }

    fn to_sample(&self, raft: &RaftStatus, revision: u64) -> NodeSample {
        let mut names = self.names.lock().unwrap_or_else(PoisonError::into_inner);
        names.entry(raft.id.clone()).or_insert_with(|| self.name.clone());
        let last_hash = self
            .last_hash
            .as_ref()
            .filter(|(last_hash, _)| *last_hash == revision);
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
struct RaftStatus {
    id: String,
    term: u64,
    lead: String,
    #[serde(rename = "raftState")]
    state: String,
    /// By id, how far each member is. Only the leader knows.
    #[serde(default)]
    progress: BTreeMap<String, IgnoredAny>,
}

impl RaftStatus {
    async fn read(http: &mut Http) -> Result<RaftStatus, String> {
        let page = http.get("/debug/vars", 0).await?;
        let vars: Vars = serde_json::from_slice(&page).map_err(failed)?;
        vars.raft
            .ok_or_else(|| "it does not report its Raft state".to_owned())
    }

    /// Ids are unique, other than names.
    fn introduction(self) -> Introduction {
        Introduction {
            name: self.id,
            members: self.progress.into_keys().collect(),
            mentions_names: false,
        }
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

const STATUS: Method = Method::new("/etcdserverpb.Maintenance/Status");
const HASH_KV: Method = Method::new("/etcdserverpb.Maintenance/HashKV");

/// `HashKVRequest`, and without a revision also `StatusRequest`.
#[derive(Clone, PartialEq, Message)]
struct RevisionRequest {
    #[prost(uint64, tag = "1")]
    revision: u64,
}

/// The relevant part of `StatusResponse`.
#[derive(Clone, PartialEq, Message)]
struct StatusResponse {
    #[prost(message, optional, tag = "1")]
    header: Option<ResponseHeader>,
}

/// `ResponseHeader`.
#[derive(Clone, PartialEq, Message)]
struct ResponseHeader {
    #[prost(uint64, tag = "3")]
    revision: u64,
}

/// `HashKVResponse`.
#[derive(Clone, PartialEq, Message)]
struct HashKvResponse {
    #[prost(uint32, tag = "2")]
    hash: u32,
    #[prost(int64, tag = "3")]
    compact_revision: i64,
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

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
        // As followers say.
        assert!(introduction("{}").members.is_empty());
    }

    #[test]
    fn members_that_need_long_rests_are_hashed_together_again() {
        let start = Instant::now();
        let ms = Duration::from_millis;
        let next = |began, took| end_of_rest(start, start + ms(began), ms(took)) - start;
        assert_eq!(next(1000, 2), ms(1020), "too short to matter");
        assert_eq!([next(0, 70), next(30, 110)], [ms(1250); 2]);
        assert_eq!([next(1260, 110), next(1290, 130)], [ms(2500); 2]);
        assert_eq!(next(1260, 50), ms(1875));
        // Nodes have ten seconds to converge.
        assert_eq!(next(10, 501), ms(5000));
    }
}
