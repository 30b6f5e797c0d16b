//! Samples the bucket on a server, through its monitoring page.

use record::{NodeSample, Role};

use super::status::{Status, server_name};
use crate::store::http::Http;
use crate::store::terms::ObservedTerm;
use crate::store::{Answer, Observer};

/// Samples the bucket on one server.
pub(super) struct ServerObserver {
    /// The server's own name, once it has been asked for it.
    pub(super) name: String,
    /// The address of the server's monitoring page.
    pub(super) page: String,
    pub(super) http: Option<Http>,
    pub(super) term: ObservedTerm,
    /// Whether the server has ever named other replicas of the bucket.
    pub(super) has_peers: bool,
}

impl Observer for ServerObserver {
    fn sample(&mut self) -> Answer<'_, NodeSample> {
        Box::pin(async {
            let mut http = match self.http.take() {
                Some(http) => http,
                None => {
                    let mut http = Http::open(&self.page).await.ok()?;
                    self.name = server_name(&mut http).await.ok()?;
                    http
                }
            };
            let status = Status::ask(&mut http).await?;
            self.http = Some(http);
            Some(self.interpret(&status))
        })
    }
}

impl ServerObserver {
    fn interpret(&mut self, status: &Status) -> NodeSample {
        let Some(bucket) = status.bucket() else {
            return NodeSample::bare("", 0, Role::Follower);
        };
        // A single server has no cluster.
        let leader = bucket.cluster.as_ref().map_or(&self.name, |cluster| &cluster.leader);
        // A server that has just started calls itself the leader, until it has joined the group of the bucket.
        let peers = bucket.cluster.as_ref().map_or(0, |cluster| cluster.replicas.len());
        self.has_peers |= peers > 0;
        let leader =
            if self.has_peers && peers == 0 && *leader == self.name { String::new() } else { leader.clone() };
        let leads = leader == self.name;
        let state = &bucket.state;
        NodeSample {
            term: self.term.observe(leads),
            leader: Some(leader).filter(|leader| !leader.is_empty()),
            applied: state.last_seq,
            digest: Some(format!(
                "{} messages from {} on, {} bytes",
                state.messages, state.first_seq, state.bytes
            )),
            ..NodeSample::bare("", 0, if leads { Role::Leader } else { Role::Follower })
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample(name: &str, status: &str) -> NodeSample {
        let mut observer = ServerObserver {
            name: name.to_owned(),
            page: String::new(),
            http: None,
            term: ObservedTerm::default(),
            has_peers: false,
        };
        observer.interpret(&serde_json::from_str(status).unwrap())
    }

    #[test]
    fn the_leader_of_the_bucket_leads() {
        let state = r#""state":{"messages":1,"bytes":38,"first_seq":2,"last_seq":2}"#;
        let of = |cluster: &str| {
            let stream = format!(r#"{{"name":"KV_whitewater",{cluster}{state}}}"#);
            let account = format!(r#"{{"name":"$G","stream_detail":[{stream}]}}"#);
            format!(r#"{{"meta_cluster":{{"leader":"n2"}},"account_details":[{account}]}}"#)
        };
        let known = of(r#""cluster":{"leader":"n1"},"#);
        let (leader, follower) = (sample("n1", &known), sample("n2", &known));
        assert_eq!((leader.role, leader.applied), (Role::Leader, 2));
        assert_eq!((follower.role, follower.leader.as_deref()), (Role::Follower, Some("n1")));
        assert_eq!(leader.digest, follower.digest);
        let electing = sample("n1", &of(r#""cluster":{"name":"c"},"#));
        assert_eq!((electing.role, electing.leader), (Role::Follower, None));
        assert_eq!(sample("n1", &of("")).role, Role::Leader);
        assert_eq!(sample("n1", "{}").role, Role::Follower);
    }
}
