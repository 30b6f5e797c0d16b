//! The command line of a child node.

use std::fs;
use std::sync::Arc;

use hosts::process::NODES_VARIABLE;
use loadgen::target::Plan;
use tokio::process::Command;

use super::ChildNode;
use crate::node::{NodeError, Replacement, remove};
use crate::store::StoreKind;

impl ChildNode {
    /// Rebuilds the command for the node's next start.
    pub(super) fn renew_command(&mut self) -> Result<(), NodeError> {
        let command = command(
            &self.kind,
            &self.plan,
            self.number,
            !self.has_been_ready,
            self.replacement.as_ref(),
        )?;
        self.command = match &self.namespace {
            Some(namespace) => namespace.enclose(command.as_std()).into(),
            None => command,
        };
        Ok(())
    }

    /// See [`Node::replace`](crate::node::Node::replace).
    pub(super) fn become_replacement(&mut self, replacement: Replacement) -> Result<(), NodeError> {
        let path = self.node_spec.data.clone();
        remove(&path).map_err(|source| NodeError::Folder { path, source })?;
        if let Some(startup) = self.kind.startup() {
            startup.write_files(&self.plan, self.number)?;
        }
        (self.has_been_ready, self.replacement) = (false, Some(replacement));
        self.renew_command()
    }
}

/// The command that starts node number `node` of `plan`, for the very first time or again.
pub(super) fn command(
    kind: &Arc<dyn StoreKind>,
    plan: &Plan,
    node: usize,
    is_first: bool,
    replacement: Option<&Replacement>,
) -> Result<Command, NodeError> {
    let nodes = fs::canonicalize(&plan.folder).map_err(|source| NodeError::Folder {
        path: plan.folder.clone(),
        source,
    })?;
    let mut command = Command::from(match (kind.startup(), kind.operators(), replacement) {
        (_, Some(operators), Some(replacement)) if is_first => {
            operators.rejoin(plan, node, &replacement.absent)
        }
        (Some(startup), ..) => startup.process(plan, node, is_first)?,
        (None, _, Some(replacement)) => {
            let mut plan = plan.clone();
            for (seat, name) in plan.seats.iter_mut().zip(&replacement.names) {
                seat.name.clone_from(name);
            }
            let mut command = kind.command(&plan, node)?;
            command.arg("--join");
            command
        }
        (None, _, None) => kind.command(plan, node)?,
    });
    command.env(NODES_VARIABLE, nodes);
    Ok(command)
}
