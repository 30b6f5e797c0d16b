//! Sends single operations to single nodes with the client of a store file, through the proxies, and keeps what was on the wire.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use nodes::cluster::Cluster;
use notation::yaml::Location;
use storefile::model::Operation;
use storefile::{Claim, StoreFile};
use stores::call::Call;
use stores::declared::Launcher;
use stores::declared::requests::{self, Answered, Purpose, SendError, Sent};
use stores::outcome::Disposition;
use stores::target::{NodeConnection, Plan, Target};
use stores::wire::{CallError, Options, RpcStatus, Security};
use tokio::time::timeout;

use super::ProgressSink;
use super::attempt::{Attempt, Classification, operation_of, raw_rows};
use super::finding::{Finding, Row};

/// A client program enforces its own timeouts. One that does not is reported as hung well within three timeouts and this time.
const PROGRAM_GRACE: Duration = Duration::from_secs(10);

/// The client of one cluster.
pub(super) struct Caller {
    pub(super) file: &'static StoreFile,
    launcher: Launcher,
    plan: Plan,
    target: Arc<dyn Target>,
    endpoints: Vec<String>,
    security: Security,
    /// The timeout of an operation.
    limit: Duration,
    /// Connections without an open operation, by node.
    idle: Mutex<Vec<Vec<NodeConnection>>>,
    tell: ProgressSink,
}

impl Caller {
    /// A client program must have been started with the same `limit`.
    pub(super) fn new(
        launcher: &Launcher,
        cluster: &Cluster,
        limit: Duration,
        tell: &ProgressSink,
    ) -> Caller {
        let endpoints = cluster.client_endpoints().to_vec();
        Caller {
            file: launcher.file,
            launcher: super::launcher_for(launcher, cluster),
            plan: cluster.shared_plan().clone(),
            target: cluster.target(),
            security: hosts::security::client::with_token(cluster.security(), &|token| {
                cluster.target().credential(token)
            }),
            idle: Mutex::new(endpoints.iter().map(|_| Vec::new()).collect()),
            endpoints,
            limit,
            tell: tell.clone(),
        }
    }

    pub(super) fn nodes(&self) -> Vec<usize> {
        (0..self.endpoints.len()).filter(|node| self.file.takes_clients(*node)).collect()
    }

    pub(super) fn name(&self, node: usize) -> &str {
        &self.plan.seats[node].name
    }

    /// The names of these nodes, such as `n1, n2`.
    pub(super) fn names(&self, nodes: &[usize]) -> String {
        let names: Vec<&str> = nodes.iter().map(|node| self.name(*node)).collect();
        names.join(", ")
    }

    /// The advice that fits this kind of client.
    pub(super) fn advice(&self, for_requests: &str, for_program: &str) -> String {
        let client = &self.file.client;
        match (client.requests(), &client.builtin) {
            (Some(_), _) => for_requests.to_owned(),
            (_, Some(name)) => format!(
                "the store does not behave as the built-in client of {} expects: leave the operation out of `client.operations`, \
                 or write a client program",
                name.value
            ),
            _ => for_program.to_owned(),
        }
    }

    /// Where the file says how this operation is done.
    pub(super) fn place_of(&self, operation: Operation) -> Option<Location> {
        let client = &self.file.client;
        if let (Operation::Status, Some(command)) = (operation, &self.file.leader) {
            return command.location();
        }
        let Some(requests) = client.requests() else {
            let builtin = client.builtin.as_ref().and_then(|name| name.location());
            return client.command.as_ref().map_or(builtin, |command| command.location());
        };
        requests.exchange(operation)?.request.location()
    }

    pub(super) async fn attempt(&self, node: usize, call: Call) -> Attempt {
        let (classification, raw, rule) = if self.file.client.requests().is_some() {
            self.by_requests(node, &call).await
        } else {
            let (classification, raw) = self.by_connection(node, &call).await;
            (classification, raw, None)
        };
        let attempt = Attempt {
            node,
            name: self.name(node).to_owned(),
            location: rule.or_else(|| self.place_of(operation_of(&call))),
            call,
            classification,
            raw,
        };
        self.tell.exchange(attempt.rows());
        attempt
    }

    async fn by_requests(&self, node: usize, call: &Call) -> (Classification, Vec<Row>, Option<Location>) {
        let (settings, address) = (&self.launcher.settings, &self.endpoints[node]);
        let sent = requests::send_call(self.file, settings, call, address, self.limit).await;
        let raw = rows_of(&sent);
        match sent.result {
            Ok(judged) => {
                let classification = match judged.result {
                    Ok(Answered::Executed(executed)) => self.decode(call, &executed.encode()),
                    Ok(Answered::Report(_)) => unreachable!("only `status` is answered with a report"),
                    Err(status) => self.classify(&status),
                };
                (classification, raw, judged.rule)
            }
            Err(error @ (SendError::File(_) | SendError::Connect(_))) => {
                (Classification::NotSent(error.to_string()), raw, None)
            }
            Err(error) => (Classification::NoResponse(error.to_string()), raw, None),
        }
    }

    async fn by_connection(&self, node: usize, call: &Call) -> (Classification, Vec<Row>) {
        let idle = self.idle()[node].pop();
        let connection = idle.unwrap_or_else(|| self.connect(&self.endpoints[node]));
        let grace =
            self.file.client.command.as_ref().map_or(Duration::ZERO, |_| 2 * self.limit + PROGRAM_GRACE);
        let ended = timeout(self.limit + grace, connection.call(call, false, self.limit)).await;
        let raw = last_exchange(&connection);
        let classification = match ended {
            Ok(Ok(answer)) => self.decode(call, answer.body()),
            Ok(Err(CallError::Status(status))) => self.classify(&status),
            Ok(Err(CallError::NotSent { reason })) => Classification::NotSent(reason),
            Ok(Err(error)) => Classification::NoResponse(error.to_string()),
            Err(_) => {
                return (Classification::NoResponse(format!("none within {:?}", self.limit + grace)), raw);
            }
        };
        self.idle()[node].push(connection);
        (classification, raw)
    }

    /// Asks a node for its role as an observer does, only to show the exchange. Returns it with the rule that matched.
    pub(super) async fn show_status(&self, node: usize) -> (Vec<Row>, Option<Location>) {
        let (file, node_spec) = (self.file, &self.plan.seats[node]);
        let mut rows = vec![(format!("status of {}", node_spec.name), String::new())];
        let mut place = self.place_of(Operation::Status);
        if let Some(command) = &file.leader {
            let step = self.launcher.step(&self.plan, node, command);
            rows[0].1 = record::format::command(&step.words);
            let printed = match step.run(self.limit + PROGRAM_GRACE).await {
                Ok(ran) => format!("{}{}", ran.output, ran.errors),
                Err(error) => error.to_string(),
            };
            rows.push(("  printed".to_owned(), printed));
        } else if let Some(status) = file.client.requests().and_then(|requests| requests.status.as_ref()) {
            let port = status.port.as_ref().and_then(|name| file.port_number(name));
            rows[0].1 = format!("127.0.0.1:{}", node_spec.ports[port.unwrap_or(0)]);
            let values = self.launcher.values(&self.plan);
            let value = |name: &str| values.value(node, name);
            let purpose = Purpose::Operation(Operation::Status);
            let sent = requests::send(file, status, purpose, &rows[0].1, &value, self.limit).await;
            rows.extend(rows_of(&sent));
            match sent.result {
                Ok(judged) => place = judged.rule.or(place),
                Err(error) => rows.push(("  error".to_owned(), error.to_string())),
            }
        } else {
            rows[0].1 = node_spec.address();
            let connection = self.connect(&rows[0].1);
            let status = connection.whole_status(self.limit).await;
            rows.extend(last_exchange(&connection));
            match status {
                Ok(body) if file.client.builtin.is_some() => rows.push(self.shown_status(&body)),
                Ok(_) => {}
                Err(error) => rows.push(("  error".to_owned(), error.to_string())),
            }
        }
        (rows, place)
    }

    /// The status that a built-in client has received: as it is if it is text, or else as the client reads it.
    fn shown_status(&self, body: &[u8]) -> Row {
        let is_text = |text: &&str| text.chars().all(|one| !one.is_control() || one.is_whitespace());
        match (str::from_utf8(body).ok().filter(is_text), self.target.probed(body)) {
            (Some(text), _) => ("  received".to_owned(), text.to_owned()),
            (None, Ok(status)) => {
                ("  received".to_owned(), format!("node `{}`, leader `{}`", status.node, status.leader))
            }
            (None, Err(malformed)) => ("  error".to_owned(), malformed.to_string()),
        }
    }

    /// The error of the command `leader` for a node, if it fails.
    pub(super) async fn leader_command_error(&self, node: usize) -> Option<String> {
        let step = self.launcher.step(&self.plan, node, self.file.leader.as_ref()?);
        step.succeed(self.limit + PROGRAM_GRACE).await.err()
    }

    /// Adds the status of these nodes to a finding, and the rule for the last one.
    pub(super) async fn with_status(&self, mut finding: Finding, nodes: &[usize]) -> Finding {
        let mut place = None;
        for &node in nodes {
            let (rows, rule) = self.show_status(node).await;
            (finding, place) = (finding.rows(rows), rule);
        }
        finding.at(self.file, place)
    }

    fn connect(&self, address: &str) -> NodeConnection {
        let options = Options { connect_timeout: self.limit, keep_alive: self.limit, waiting_max: 1 };
        NodeConnection::new(&self.target, address, options, self.security.clone())
    }

    fn decode(&self, call: &Call, body: &[u8]) -> Classification {
        match self.target.answer(call, body) {
            Ok(reply) => Classification::Answer(reply.answer),
            Err(malformed) => Classification::Unknown(malformed.to_string()),
        }
    }

    fn classify(&self, status: &RpcStatus) -> Classification {
        match Claim::of(&status.message) {
            Some((Claim::Fail(_), words)) => Classification::Fail(words.to_owned()),
            Some((Claim::Unknown(_), words)) => Classification::Unknown(words.to_owned()),
            Some((Claim::NoRule, words)) => Classification::NoRule(words.to_owned()),
            Some((Claim::BrokenClient, words)) => Classification::BrokenClient(words.to_owned()),
            None => match self.target.disposition(status) {
                Disposition::Ambiguous(_) => Classification::Unknown(status.message.clone()),
                _ => Classification::Fail(status.message.clone()),
            },
        }
    }

    fn idle(&self) -> MutexGuard<'_, Vec<Vec<NodeConnection>>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn rows_of(sent: &Sent) -> Vec<Row> {
    let steps = sent.steps.iter().cloned();
    steps
        .flat_map(|step| raw_rows(step.request, Some(step.response).filter(|text| !text.is_empty())))
        .collect()
}

fn last_exchange(connection: &NodeConnection) -> Vec<Row> {
    let exchange = connection.last_exchange().into_iter();
    exchange.flat_map(|(request, response)| raw_rows(request, response)).collect()
}
