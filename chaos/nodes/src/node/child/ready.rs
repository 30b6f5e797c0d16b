//! Waits until a child node has started.

use hosts::sockets;
use nix::sys::signal::Signal;
use scenario::store::{ProbeConnection, Protocol};
use scenario::testbed::{ClusterError, LateStart};
use stores::target::{Attempts, Started};

use super::ChildNode;
use crate::node::Node;

impl ChildNode {
    /// See [`Node::ready`].
    pub(super) async fn wait_until_ready(&mut self) -> Result<(), ClusterError> {
        let limit = self.kind.start_timeout();
        let attempts = Attempts::within(limit);
        loop {
            self.notice_exit();
            if self.child.is_none() {
                return Err(self.ended_early());
            }
            let missing = match self.kind.startup() {
                Some(startup) => {
                    let started = Started {
                        pids: self.pid.processes(),
                        log_from: self.log_from,
                        is_first: !self.has_been_ready,
                    };
                    let checked = startup.check_ready(&self.plan, self.number, &started).await;
                    checked.map_err(Some)
                }
                None => self.is_responding().await.then_some(()).ok_or(None),
            };
            let Err(missing) = missing else {
                self.excuse.note_ready();
                return self.become_ready();
            };
            if !attempts.pause().await {
                return Err(match missing {
                    Some(missing) => {
                        let late = LateStart {
                            limit,
                            missing,
                            log: self.node_spec.log.clone(),
                            tail: self.cause_in_log(),
                        };
                        late.of(
                            self.name().to_owned(),
                            self.command.as_std().get_program().display().to_string(),
                        )
                    }
                    None => ClusterError::NotReady {
                        node: self.name().to_owned(),
                        port: self.probed_ports().last().map_or(0, |(port, _)| *port),
                        waited: limit,
                        log: self.node_spec.log.clone(),
                    },
                });
            }
        }
    }

    /// Marks the node as having been ready. From now on, a store file restarts it with its usual command.
    fn become_ready(&mut self) -> Result<(), ClusterError> {
        if !std::mem::replace(&mut self.has_been_ready, true) && self.kind.startup().is_some() {
            self.renew_command()?;
        }
        Ok(())
    }

    fn ended_early(&self) -> ClusterError {
        match self.exit {
            Some(exit) if exit.is_due_to(Signal::SIGKILL) => self.killed(),
            Some(exit) => {
                let (node, log) = (self.name().to_owned(), self.node_spec.log.clone());
                self.ended(
                    Some(exit),
                    ClusterError::EndedEarly { node, exit, log, tail: self.cause_in_log() },
                )
            }
            None => self.process_error("has not been started".to_owned()),
        }
    }

    /// The ports at which the node must respond before it counts as started, and how to probe them.
    fn probed_ports(&self) -> Vec<(u16, Protocol)> {
        let ports = &self.node_spec.ports;
        let numbers = match self.peer_ports {
            0 => 0..1,
            // The ports for other nodes respond even before there is a quorum.
            count => ports.len() - count..ports.len(),
        };
        let probed = numbers.filter_map(|number| Some((ports[number], self.kind.protocol(number)?)));
        probed.collect()
    }

    /// Whether this node, and not another process that has taken a port, responds.
    async fn is_responding(&self) -> bool {
        for (port, protocol) in self.probed_ports() {
            let address = format!("127.0.0.1:{port}");
            let has_responded = ProbeConnection::first_response(protocol, &address).await.is_ok();
            let is_port = |listener: &sockets::Listener| !listener.is_udp && listener.address.port() == port;
            if !has_responded || !sockets::listeners(&self.pid.processes()).iter().any(is_port) {
                return false;
            }
        }
        true
    }
}
