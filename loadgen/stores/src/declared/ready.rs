//! The readiness checks for a node of a store file.

use std::fs::File;
use std::io::{BufRead, BufReader, Seek, SeekFrom};
use std::path::Path;
use std::time::Duration;

use hosts::sockets::{Listener, listeners};
use notation::yaml::Spanned;
use storefile::Placeholders;
use storefile::model::{Exchange, Pattern};

use super::requests::{self, Purpose};
use super::{Launcher, parts};
use crate::store::{ProbeConnection, Protocol};
use crate::target::{Plan, Started};

/// The time for one request or command of `ready`. An attempt that hangs is tried again.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(10);

impl Launcher {
    /// Checks once whether a node is ready, and says what is missing.
    ///
    /// After a restart, any of its ports will do unless the file says otherwise. Many stores serve only with a quorum, which another fault
    /// may prevent, and such a node has not failed to start.
    pub(super) async fn check_readiness(
        &self,
        plan: &Plan,
        node: usize,
        started: &Started,
    ) -> Result<(), String> {
        let (file, node_spec) = (self.file, &plan.seats[node]);
        let ready = file.ready_of(node);
        let found = listeners(&started.pids);
        let (ports, values) = (file.port_list(), self.values(plan));
        let numbers = &values.nodes[node].ports;
        let listens = |number: usize| {
            let fits =
                |one: &Listener| one.address.port() == numbers[number] && one.is_udp != ports[number].tcp;
            found.iter().any(fits)
        };
        let probed = self.probed_ports(plan.seats.len());
        if !probed.is_empty() && ready.is_none_or(|ready| !ready.has_check()) {
            for (number, protocol) in probed {
                let (name, port) = (ports[number].name, numbers[number]);
                let address = format!("127.0.0.1:{port}");
                // Another process may have taken the port.
                if !listens(number) || ProbeConnection::first_response(protocol, &address).await.is_err() {
                    return Err(format!(
                        "it does not respond at port {port}, which is `{{{name}.port}}`; {}",
                        describe_listeners(&found)
                    ));
                }
            }
            return Ok(());
        }
        let is_demanded = started.is_first || ready.is_some_and(|ready| ready.after_restart);
        if !is_demanded && (0..ports.len()).any(listens) {
            return Ok(());
        }
        let check_port = |number: usize, location| {
            listens(number).then_some(()).ok_or_else(|| {
                let (name, port) = (ports[number].name, numbers[number]);
                let others = describe_listeners(&found);
                format!(
                    "none of its processes listens on port {port}, which is `{{{name}.port}}` ({}); {others}",
                    file.cite(location)
                )
            })
        };
        let Some(ready) = ready.filter(|ready| ready.has_check()) else {
            return check_port(file.ports_of(node)[0], file.ports.location());
        };
        if let Some(name) = &ready.port {
            check_port(file.port_number(name).unwrap_or_default(), name.location())?;
        }
        if let Some(pattern) =
            ready.log.as_ref().filter(|pattern| !has_line(&node_spec.log, started.log_from, pattern))
        {
            let place = file.cite(pattern.text.location());
            return Err(format!(
                "it has printed no line that matches `{}` ({place}), or has not flushed it",
                *pattern.text
            ));
        }
        let limit = ATTEMPT_TIMEOUT.min(file.starts_within());
        for exchange in ready.http.iter().chain(&ready.grpc) {
            self.request(&values, node, exchange, limit).await?;
        }
        if let Some(command) = &ready.command {
            self.step(plan, node, command).succeed(limit).await?;
        }
        Ok(())
    }

    /// The ports at which the file's `observer` can tell that a node has started: the peer ports, which respond without a quorum. A single
    /// node may not open those, so its port for clients is probed instead.
    fn probed_ports(&self, nodes: usize) -> Vec<(usize, Protocol)> {
        let all = self.file.ports.len();
        let probed = |number| Some((number, parts::protocol(self.file, number)?));
        let first_for_peers = all - self.file.ports_for_peers().len();
        match probed(0) {
            Some(for_clients) if nodes == 1 && first_for_peers > 0 => vec![for_clients],
            _ => (first_for_peers..all).filter_map(probed).collect(),
        }
    }

    /// Sends a request to a node, and demands that it succeeds. Returns the body of the last response.
    pub(super) async fn request(
        &self,
        values: &Placeholders,
        node: usize,
        exchange: &'static Spanned<Exchange>,
        limit: Duration,
    ) -> Result<String, String> {
        let file = self.file;
        let port = exchange.port.as_ref().and_then(|name| file.port_number(name));
        let address = &values.nodes[node].direct[port.unwrap_or_default()];
        let value = |name: &str| values.value(node, name);
        let sent = requests::send(file, exchange, Purpose::Start, address, &value, limit).await;
        let body = sent.steps.last().map(|step| step.body.clone());
        sent.succeeded().map(|()| body.unwrap_or_default()).map_err(|what| {
            let (request, place) = (values.fill(node, &exchange.request), file.cite(exchange.location()));
            format!("`{request}` at {address} ({place}): {what}")
        })
    }
}

/// Describes the ports on which a node does listen, for an error.
fn describe_listeners(found: &[Listener]) -> String {
    let shown = |one: &Listener| format!("{}{}", one.address, if one.is_udp { " (UDP)" } else { "" });
    if found.is_empty() {
        "they listen on no port".to_owned()
    } else {
        format!("they listen on {}", found.iter().map(shown).collect::<Vec<_>>().join(", "))
    }
}

fn has_line(log: &Path, from: u64, pattern: &Pattern) -> bool {
    let opened = File::open(log).and_then(|mut log| log.seek(SeekFrom::Start(from)).map(|_| log));
    let mut lines = opened.into_iter().flat_map(|log| BufReader::new(log).split(b'\n').map_while(Result::ok));
    lines.any(|line| pattern.regex().is_match(String::from_utf8_lossy(&line).trim_end()))
}
