//! The command line of a child node.

use std::fs;
use std::sync::Arc;

use hosts::process::NODES_VARIABLE;
use scenario::store::StoreKind;
use scenario::testbed::{ClusterError, Relaunch, Relaunched};
use stores::target::Plan;
use tokio::process::Command;
use tokio::task::spawn_blocking;

use super::ChildNode;
use crate::node::{Replacement, remove};

impl ChildNode {
    /// Rebuilds the command for the node's next start.
    pub(super) fn renew_command(&mut self) -> Result<(), ClusterError> {
        let command =
            command(&self.kind, &self.plan, self.number, !self.has_been_ready, self.replacement.as_ref())?;
        self.command = match &self.namespace {
            Some(namespace) => namespace.enclose(command.as_std()).into(),
            None => command,
        };
        Ok(())
    }

    /// See [`Node::reconfigure`](crate::node::Node::reconfigure).
    pub(super) async fn relaunch(&mut self, relaunch: &Relaunch) -> Result<Relaunched, ClusterError> {
        let new = self.first_kind.relaunched(&relaunch.settings, relaunch.programs.as_deref());
        let new =
            new.map_err(|error| self.process_error(format!("cannot come back with {relaunch}: {error}")))?;
        let (old, mut changes) = (Arc::clone(&self.kind), Vec::new());
        // A program may have rewritten its files, so only the lines that depend on the change are replaced.
        let earlier = old.files(&self.plan, self.number);
        for (path, text) in
            new.files(&self.plan, self.number).into_iter().filter(|file| !earlier.contains(file))
        {
            changes.push(format!("its file {}", path.file_name().unwrap_or_default().display()));
            let first = earlier.iter().find(|(known, _)| *known == path).map(|(_, first)| first);
            let text = match (first, fs::read_to_string(&path)) {
                (Some(first), Ok(current)) => with_changed_lines(&current, first, &text),
                _ => text,
            };
            fs::write(&path, text).map_err(|source| ClusterError::Folder { path, source })?;
        }
        let [before, after] = [&old, &new].map(|kind| command(kind, &self.plan, self.number, false, None));
        if !before?.as_std().get_args().eq(after?.as_std().get_args()) {
            changes.push("its command line".to_owned());
        }
        if old.variables(&self.plan, self.number) != new.variables(&self.plan, self.number) {
            changes.push("its environment".to_owned());
        }
        self.kind = Arc::clone(&new);
        self.renew_command()?;
        // One command tells the version of all kinds of nodes, whose programs may differ.
        if changes.is_empty() && new.startup().is_some_and(|startup| !startup.file().kinds.is_empty()) {
            return Ok(Relaunched { versions: (None, None), changes });
        }
        let versions = spawn_blocking(move || (old.version(), new.version())).await;
        let versions = versions.unwrap_or_else(|panic| std::panic::resume_unwind(panic.into_panic()));
        Ok(Relaunched { versions, changes })
    }

    /// See [`Node::replace`](crate::node::Node::replace).
    pub(super) fn become_replacement(&mut self, replacement: Replacement) -> Result<(), ClusterError> {
        let path = self.node_spec.data.clone();
        remove(&path).map_err(|source| ClusterError::Folder { path, source })?;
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
) -> Result<Command, ClusterError> {
    let nodes = fs::canonicalize(&plan.folder)
        .map_err(|source| ClusterError::Folder { path: plan.folder.clone(), source })?;
    let mut command = Command::from(match (kind.startup(), kind.operators(), replacement) {
        (_, Some(operators), Some(replacement)) if is_first => {
            operators.rejoin(plan, node, &replacement.absent)
        }
        (Some(startup), ..) => startup.process(plan, node, is_first),
        (None, _, Some(replacement)) => {
            let mut plan = plan.clone();
            for (seat, name) in plan.seats.iter_mut().zip(&replacement.names) {
                seat.name.clone_from(name);
            }
            let mut command = kind.command(&plan, node);
            command.arg("--join");
            command
        }
        (None, _, None) => kind.command(plan, node),
    });
    command.env(NODES_VARIABLE, nodes);
    Ok(command)
}

/// The `current` text of a file that was written as `old`, with the lines in which `new` differs from that.
fn with_changed_lines(current: &str, old: &str, new: &str) -> String {
    if current == old {
        return new.to_owned();
    }
    let is_only_in = |one: &str, other: &str, line: &str| {
        one.lines().any(|it| it == line) && !other.lines().any(|it| it == line)
    };
    let mut lines = Vec::from_iter(current.lines());
    let place = lines.iter().position(|line| is_only_in(old, new, line));
    lines.retain(|line| !is_only_in(old, new, line));
    let place = place.unwrap_or(lines.len());
    lines.splice(place..place, new.lines().filter(|line| is_only_in(new, old, line)));
    lines.join("\n") + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_keeps_what_its_program_has_changed() {
        let (old, new) = ("a 1\nreplicaof n1\n", "a 2\nreplicaof n1\n");
        assert_eq!(with_changed_lines(old, old, new), new);
        assert_eq!(with_changed_lines("a 1\nid 7\n", old, new), "a 2\nid 7\n");
        assert_eq!(with_changed_lines("id 7\n", old, new), "id 7\na 2\n");
    }
}
