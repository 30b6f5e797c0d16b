//! The reference store as a cluster in the lab that no run has started.

use std::fs::{self, File, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::thread;
use std::time::{Duration, Instant};

use engine::client::{Client, ClientOptions};
use nix::sched::{CloneFlags, setns};
use proto::raft::ScanRequest;
use proto::raft::key_value_service_client::KeyValueServiceClient;
use serde_json::{Value, json};
use tokio::runtime::Builder;
use tonic::transport::Endpoint;

use super::cluster::{Cluster, Member, ON_HOSTS};
use super::{Lab, started_by};

static RUNS_ON_HOSTS: Cluster = Cluster { program: "raft-node", members: ON_HOSTS, read, write };
/// Time for a response. A suspended member accepts connections and says nothing.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

impl Lab {
    /// Five hosts, and on the first three a cluster of the reference store with data, whose owner allows tests. Its members
    /// obey only operators with a token, as the nodes of `chaos manifests` do.
    pub(crate) fn with_running_raft() -> Lab {
        let lab = Lab::with_hosts();
        // The copy has another name, so that its processes are not taken for agents.
        let program = lab.folder.path().join(RUNS_ON_HOSTS.program);
        fs::copy(env!("CARGO_BIN_EXE_chaos"), program).unwrap();
        let token = lab.folder.path().join("token");
        fs::write(&token, "secret\n").unwrap();
        fs::set_permissions(&token, Permissions::from_mode(0o600)).unwrap();
        lab.with_cluster_on_hosts(&RUNS_ON_HOSTS, "raft.sh")
    }

    /// Waits for something in the network of the lab.
    pub(super) fn wait_inside<T: Send>(&self, answer: impl Future<Output = T> + Send) -> T {
        let network = File::open(format!("/proc/{}/ns/net", started_by(&self.starter))).unwrap();
        let wait = move || {
            // This only moves the thread.
            setns(network, CloneFlags::CLONE_NEWNET).unwrap();
            let runtime = Builder::new_current_thread().enable_all().build().unwrap();
            runtime.block_on(answer)
        };
        thread::scope(|scope| scope.spawn(wait).join()).unwrap()
    }

    /// Writes a key to a cluster of these members, and expects that each of them reads it.
    pub(crate) fn write_and_read(&self, members: &[Member]) {
        write(self, members);
        for (name, address) in members {
            let keys = read(self, address).unwrap_or_default();
            let is_written = |key: &Value| key[0] == "orders" && key[1] == "before";
            assert!(keys.iter().any(is_written), "{name} reads {keys:?}");
        }
    }
}

/// A member, which has to respond in time.
pub(super) fn endpoint(address: &str, port: u64) -> Endpoint {
    let member = Endpoint::from_shared(format!("http://{address}:{port}")).unwrap();
    member.connect_timeout(ANSWER_TIMEOUT).timeout(ANSWER_TIMEOUT)
}

fn read(lab: &Lab, address: &str) -> Option<Vec<Value>> {
    let member = endpoint(address, 50051);
    lab.wait_inside(async {
        let mut member = KeyValueServiceClient::new(member.connect().await.ok()?);
        let scan = member.scan(ScanRequest::default()).await.ok()?.into_inner();
        let keys = scan.entries.iter();
        let keys = keys.map(|entry| json!([entry.key, entry.value, entry.index]));
        Some(keys.collect())
    })
}

fn write(lab: &Lab, members: &[Member]) {
    let members: Vec<String> = members.iter().map(|(_, address)| format!("{address}:50051")).collect();
    let written = lab.wait_inside(async {
        let client = Client::connect(&members, ClientOptions::default()).unwrap();
        client.put("orders", "before", Instant::now() + ANSWER_TIMEOUT).await
    });
    assert!(written.answer().is_some(), "{written:?}");
}
