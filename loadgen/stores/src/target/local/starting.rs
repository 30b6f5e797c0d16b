//! The nodes of a local cluster while they start.

use std::fs::File;
use std::io;
use std::process::{Command, Stdio};
use std::sync::Arc;

use hosts::proc::process_tree;

use super::supervisor::{Start, Supervisor};
use super::{
    Attempts, BoxFuture, Installed, Launch, LocalError, Plan, StartOrder, Started, StartingNodes, Startup,
};

/// What is needed to start the nodes.
pub(super) struct Starting<'a> {
    pub(super) launch: &'a dyn Launch,
    /// Takes the place of `launch`, for a store file.
    pub(super) startup: Option<Arc<dyn Startup>>,
    pub(super) installed: &'a Installed,
    pub(super) additional: &'a [String],
    pub(super) plan: &'a Plan,
    pub(super) supervisor: &'a Supervisor,
    /// The process IDs of the nodes that have been started.
    pub(super) pids: Vec<u32>,
}

impl Starting<'_> {
    /// Writes the files of all nodes, and starts them. Returns their process ids.
    pub(super) async fn run(mut self) -> Result<Vec<u32>, LocalError> {
        for node in 0..self.plan.seats.len() {
            match &self.startup {
                Some(startup) => startup.write_files(self.plan, node)?,
                None => self.plan.prepare(node)?,
            }
        }
        self.order().apply(&mut self).await?;
        Ok(self.pids)
    }

    fn order(&self) -> StartOrder {
        let (nodes, startup) = (self.plan.seats.len(), self.startup.as_ref());
        startup.map_or_else(|| StartOrder::at_once(nodes), |startup| startup.order(nodes))
    }

    /// The process of a node, with its output in its log.
    fn process(&self, node: usize) -> Result<Command, LocalError> {
        let path = &self.plan.seats[node].log;
        let log = File::create(path).and_then(|log| Ok((log.try_clone()?, log)));
        let (output, errors) = log.map_err(|source| LocalError::Folder { path: path.clone(), source })?;
        let mut command = match &self.startup {
            Some(startup) => startup.process(self.plan, node, true),
            None => self.installed.run_own(),
        };
        match self.startup {
            Some(_) => command.stdin(Stdio::null()).stdout(output),
            None => {
                command.args(self.launch.arguments(self.plan, node, self.additional));
                // The node sees end-of-file when this process exits.
                command.stdin(Stdio::piped()).stdout(Stdio::null())
            }
        };
        command.stderr(errors);
        Ok(command)
    }
}

impl StartingNodes for Starting<'_> {
    type Error = LocalError;

    fn prepare(&mut self, node: usize) -> BoxFuture<'_, Result<(), LocalError>> {
        Box::pin(async move {
            let Some(startup) = &self.startup else {
                return Ok(());
            };
            let prepared = startup.prepare(self.plan, node).await;
            prepared.map_err(|what| self.setup_error(node, what))
        })
    }

    fn start(&mut self, node: usize) -> BoxFuture<'_, Result<(), LocalError>> {
        Box::pin(async move {
            let start = Start { node_spec: self.plan.seats[node].clone(), command: self.process(node)? };
            let pid = self.supervisor.start(start).await?;
            self.pids.push(pid);
            Ok(())
        })
    }

    /// Waits only for a node of a store file. Other nodes are probed together, by their client.
    fn ready(&mut self, node: usize) -> BoxFuture<'_, Result<(), LocalError>> {
        Box::pin(async move {
            let Some(startup) = &self.startup else {
                return Ok(());
            };
            let waited = self.order().limit;
            let attempts = Attempts::within(waited);
            loop {
                self.supervisor.check().await?;
                let started = Started {
                    pids: process_tree(self.pids[node].cast_signed()),
                    log_from: 0,
                    is_first: true,
                };
                let Err(why) = startup.check_ready(self.plan, node, &started).await else {
                    return Ok(());
                };
                if !attempts.pause().await {
                    let node_spec = &self.plan.seats[node];
                    let missing =
                        format!("{}: {why}; from its log: {}", node_spec.name, node_spec.log_tail());
                    return Err(LocalError::NotReady { waited, missing });
                }
            }
        })
    }

    fn set_up(&mut self, node: usize, part: usize) -> BoxFuture<'_, Result<Result<(), String>, LocalError>> {
        Box::pin(async move {
            let Some(startup) = &self.startup else {
                return Ok(Ok(()));
            };
            let tried = startup.set_up(self.plan, node, part).await;
            self.supervisor.check().await.map(|()| tried)
        })
    }

    fn setup_error(&self, node: usize, what: String) -> LocalError {
        let (node, source) = (self.plan.seats[node].name.clone(), io::Error::other(what));
        LocalError::Spawn { node, source }
    }
}
