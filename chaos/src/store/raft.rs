//! The reference store of this suite.

use std::ffi::OsStr;
use std::process::Command;
use std::sync::Arc;

use loadgen::client::Security;
use loadgen::target::{Installed, LocalError, Plan, Target};
use proto::raft::state_service_client::StateServiceClient;
use proto::raft::{DumpStateRequest, DumpStateResponse};
use reports::record::{NodeLog, NodeSample, Role};
use tonic::transport::Channel;

use super::probe::channel;
use super::{
    Answer, Attempt, Feature, Introduction, NamedStore, NodeOptions, Observer, StoreInfo, StoreKind,
    observe_each,
};

#[derive(Debug)]
pub(super) struct Raft {
    installed: Installed,
    options: NodeOptions,
}

impl NamedStore for Raft {
    const INFO: StoreInfo = StoreInfo {
        name: "raft",
        features: &[
            // Needs the complete client protocol of the suite.
            Feature::Watches,
            Feature::Scans,
            Feature::Sessions,
            // Needs the requests in `proto/admin.proto`.
            Feature::Membership,
            Feature::Transfers,
            Feature::Snapshots,
            // Needs faults inside the node (`server::faults`).
            Feature::Machines,
            Feature::PowerLoss,
            // Needs nodes that announce their new address.
            Feature::Relocation,
        ],
        usual_ports: &[50051],
        ..StoreInfo::DEFAULT
    };

    fn new(installed: Installed, options: NodeOptions) -> Result<Raft, String> {
        Ok(Raft { installed, options })
    }
}

impl StoreKind for Raft {
    fn target(&self) -> Arc<dyn Target> {
        Arc::new(loadgen::target::Raft)
    }

    fn command(&self, plan: &Plan, node: usize) -> Result<Command, LocalError> {
        let (program, first) = self
            .options
            .command
            .split_first()
            .expect("a command has a program");
        let mut command = self.installed.run(OsStr::new(program).as_ref());
        command.args(first);
        command.args(loadgen::target::Raft::node_arguments(plan, node));
        let node_spec = &plan.seats[node];
        if let Some(address) = node_spec.proxies.get(&node_spec.peer_port()) {
            command.args(["--advertise", address]);
        }
        command.args(self.options.in_process_faults.then_some("--obey"));
        command.args(self.options.with_flags(&[]));
        Ok(command)
    }

    fn is_reference_store(&self) -> bool {
        true
    }

    fn introduction<'a>(&'a self, address: &'a str, _: &'a Security) -> Attempt<'a, Option<Introduction>> {
        Box::pin(async move {
            let node = channel(address).connect_lazy();
            let state = StateObserver(StateServiceClient::new(node)).dump(0).await;
            let state = state.ok_or_else(|| "did not report its state; try again".to_owned())?;
            let members = state.members.into_iter().map(|member| member.node_id);
            Ok(Some(Introduction {
                name: state.node_id,
                members: members.collect(),
                mentions_names: true,
            }))
        })
    }

    fn observers(&self, nodes: &[(String, String)]) -> Vec<Box<dyn Observer>> {
        observe_each(nodes, |_, address| {
            StateObserver(StateServiceClient::new(channel(address).connect_lazy()))
        })
    }
}

/// Samples the complete state of one node.
struct StateObserver(StateServiceClient<Channel>);

impl StateObserver {
    /// The node's state, with the digest at `digest_index`, or at its last applied index if that is 0.
    async fn dump(&mut self, digest_index: u64) -> Option<DumpStateResponse> {
        let answer = self.0.dump_state(DumpStateRequest { digest_index }).await;
        Some(answer.ok()?.into_inner())
    }
}

impl Observer for StateObserver {
    fn sample(&mut self) -> Answer<'_, NodeSample> {
        Box::pin(async { self.dump(0).await.map(sample) })
    }

    fn digest_at(&mut self, index: u64) -> Answer<'_, String> {
        Box::pin(async move {
            // The node returns another index if it does not have the digest for this one.
            let dump = self.dump(index).await?;
            (index > 0 && dump.digest_index == index).then(|| hex(dump.digest))
        })
    }
}

fn sample(dump: DumpStateResponse) -> NodeSample {
    NodeSample {
        time: 0,
        node: String::new(),
        role: role(dump.role()),
        term: dump.term,
        leader: non_empty(dump.leader_id),
        commit: dump.commit_index,
        applied: dump.applied_index,
        digest: Some(hex(dump.digest)),
        incarnation: Some(hex(dump.incarnation)),
        compared: None,
        log: Some(NodeLog {
            voted_for: non_empty(dump.voted_for),
            start: (dump.log_start_index, dump.log_start_term),
            runs: dump.log.iter().map(|run| (run.first_index, run.term)).collect(),
            last: dump.last_index,
            durable: dump.durable_index,
        }),
    }
}

pub(super) fn role(role: proto::raft::Role) -> Role {
    match role {
        proto::raft::Role::Leader => Role::Leader,
        proto::raft::Role::Candidate => Role::Candidate,
        proto::raft::Role::PreCandidate => Role::PreCandidate,
        proto::raft::Role::Follower | proto::raft::Role::Unspecified => Role::Follower,
    }
}

pub(super) fn non_empty(name: String) -> Option<String> {
    Some(name).filter(|name| !name.is_empty())
}

pub(super) fn hex(number: u64) -> String {
    format!("{number:016x}")
}
