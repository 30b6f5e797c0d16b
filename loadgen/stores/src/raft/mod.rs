//! The reference store of this suite.

pub mod client;
mod launch;
mod lease_reads;
mod observe;
pub(crate) mod status;

use std::ffi::OsStr;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use hosts::security::client::Security;

use storefile::yaml_switch;

use crate::store::{
    Attempt, Capability, Introduction, NodeOptions, Observer, Settings, StoreError, StoreInfo, StoreKind,
    observe_each,
};
use crate::target::{Installed, Plan, Target, printed_version};
use observe::StateObserver;

/// What is known of the store before anything is started.
pub const INFO: StoreInfo = StoreInfo {
    capabilities: &[
        // Needs the complete client protocol of the suite.
        Capability::Watches,
        Capability::Scans,
        Capability::Sessions,
        // Needs the requests in `proto/admin.proto`.
        Capability::Membership,
        Capability::Removal,
        Capability::Transfers,
        Capability::Snapshots,
        // Needs faults inside the node (`server::faults`).
        Capability::Corruption,
        Capability::Disks,
        Capability::Clocks,
        Capability::TornWrites,
        // Needs nodes that announce their new address.
        Capability::Relocation,
    ],
    ..StoreInfo::new("raft", |_, installed, options| Ok(Arc::new(Raft { installed, options })))
};

/// Whether, with these settings, the store's correctness depends on the clocks of its nodes.
pub fn relies_on_clocks(settings: &crate::store::Settings) -> bool {
    settings.get("lease-reads").is_some_and(|value| yaml_switch(value) != Some(false))
}

#[derive(Debug)]
struct Raft {
    installed: Installed,
    options: NodeOptions,
}

impl StoreKind for Raft {
    fn target(&self) -> Arc<dyn Target> {
        match self.options.settings.get("lease-reads").and_then(|value| yaml_switch(value)) {
            Some(true) => Arc::new(lease_reads::LeaseReads),
            _ => Arc::new(client::Raft),
        }
    }

    fn command(&self, plan: &Plan, node: usize) -> Command {
        let (program, first) = self.options.command.split_first().expect("a command has a program");
        let mut command = self.installed.run(OsStr::new(program).as_ref());
        command.args(first);
        command.args(client::Raft::node_arguments(plan, node));
        let node_spec = &plan.seats[node];
        if let Some(address) = node_spec.proxies.get(&node_spec.peer_port()) {
            command.args(["--advertise", address]);
        }
        command.args(self.options.fault_injection.then_some("--obey"));
        command.args(self.options.with_flags());
        command
    }

    fn relaunched(
        &self,
        changes: &Settings,
        programs: Option<&Path>,
    ) -> Result<Arc<dyn StoreKind>, StoreError> {
        let mut options = self.options.clone();
        options.settings.extend(changes.clone());
        if let Some(directory) = programs {
            // Only the node of `chaos` injects faults into itself.
            let commands = [("chaos", Some("node")), ("server", None)].into_iter();
            let mut found = commands
                .map(|(name, first)| (directory.join(name), first))
                .filter(|(path, _)| path.is_file());
            let (program, first) = found.next().ok_or_else(|| StoreError::NotInstalled {
                name: directory.join("server").display().to_string(),
                advice: "name the directory that has `chaos` or `server` of the other release".to_owned(),
            })?;
            options.command =
                [program.display().to_string()].into_iter().chain(first.map(str::to_owned)).collect();
        }
        Ok(Arc::new(Raft { installed: self.installed.clone(), options }))
    }

    /// Builds between two releases have the same number, so the commit counts too.
    fn version(&self) -> Option<String> {
        let words = [self.options.command.first()?.clone(), "--version".to_owned()];
        let printed = printed_version(&self.installed, &words)?;
        Some(printed.lines().next()?.split_once(' ')?.1.to_owned())
    }

    fn is_reference_store(&self) -> bool {
        true
    }

    fn introduction<'a>(
        &'a self,
        address: &'a str,
        security: &'a Security,
    ) -> Attempt<'a, Option<Introduction>> {
        Box::pin(async move {
            let state = StateObserver::new(address, security).dump(0).await;
            let state = state.ok_or_else(|| "did not report its state; try again".to_owned())?;
            let members = state.members.into_iter().map(|member| member.node_id);
            Ok(Some(Introduction { name: state.node_id, members: members.collect(), mentions_names: true }))
        })
    }

    fn observers(
        &self,
        _: &Plan,
        _: &Arc<dyn Target>,
        nodes: &[(String, String)],
        security: &Security,
    ) -> Vec<Box<dyn Observer>> {
        observe_each(nodes, |_, address| StateObserver::new(address, security))
    }
}
