//! Reads at single nodes: which of them answer before the faults, and what each shows of the last write.

use std::time::{Duration, Instant};

use analysis::timeline::DamageLog;
use engine::client::Client;
use futures_util::future::join_all;
use judge::facts::stalled;
use judge::node_reads::{KeyResponses, NodeReads, Response};
use judge::{Round, RunRecord, Wait};
use scenario::store::Assumption;
use scenario::testbed::Service;
use scenario::{Reads, Scenario};
use stores::outcome::Answer;
use tokio::time::sleep;

use super::agreement::{ERRORS_MAX, READ_TIMEOUT, ROUND_PAUSE};
use super::connections::node_client;
use super::settle::LAST_VALUE;
use super::{Driver, Failure};

/// The time that the last nodes of a new cluster get to answer their first read.
const STRAGGLER_TIMEOUT: Duration = Duration::from_secs(5);

/// A client for each node, which asks no other one.
pub(super) fn clients(scenario: &Scenario, service: &Service) -> Result<Vec<(String, Client)>, Failure> {
    let reads = if scenario.cluster.target.assumes(Assumption::LocalReads) {
        Reads::Serializable
    } else {
        Reads::Linearizable
    };
    let clients = service.for_clients.iter().map(|node| {
        let client = node_client(scenario, service, node, service.target.clone(), reads)?;
        Ok((node.id.clone(), client))
    });
    clients.collect()
}

/// How many nodes answer a read of this key, once the last of a new cluster have had time to.
pub(super) async fn count_serving(clients: &[(String, Client)], key: &str) -> usize {
    let deadline = Instant::now() + STRAGGLER_TIMEOUT;
    loop {
        let serving = count_answers(clients, key).await;
        // Usually, either the leader answers or all nodes do.
        if serving == 1 || serving == clients.len() || Instant::now() > deadline {
            return serving;
        }
        sleep(ROUND_PAUSE).await;
    }
}

/// How many nodes answer a read of this key now.
pub(super) async fn count_answers(clients: &[(String, Client)], key: &str) -> usize {
    let responses = ask_all(clients, key).await.into_iter();
    responses.filter(|(_, response)| *response != Response::Silent).count()
}

/// The nodes that respond to a probe. None is probed if all have to answer reads.
pub(super) async fn responding(scenario: &Scenario, clients: &[(String, Client)]) -> Vec<String> {
    let mut nodes = Vec::new();
    for (node, client) in clients {
        if !scenario.cluster.target.assumes(Assumption::LocalReads) && responds(client).await {
            nodes.push(node.clone());
        }
    }
    nodes
}

async fn responds(client: &Client) -> bool {
    for _ in 0..ERRORS_MAX {
        if client.presence_of_all(READ_TIMEOUT).await.iter().all(Result::is_ok) {
            return true;
        }
    }
    false
}

impl Driver<'_> {
    /// After the last write: the nodes that have exited, and those that have missed the deadline after an episode without a stall of the
    /// machine, and still answer no read. If they are not a minority, the cluster has only just recovered, and all that run are awaited.
    pub(super) async fn overdue_nodes(&self, record: &RunRecord) -> Vec<String> {
        if self.run.scenario.is_drill() {
            // Only the user knows whether a command or an operator was meant to bring them back.
            let silent =
                self.monitor.signs().silent_nodes().into_iter().filter(|_| !record.windows.is_empty());
            return silent.map(|node| self.service.nodes[node].id.clone()).collect();
        }
        let mut suspects = record.exited_nodes.clone();
        if let Some(wait) = record.missed_wait()
            && stalled(&record.stalls, wait.from, wait.until) == 0
        {
            suspects.extend_from_slice(&wait.not_serving);
        }
        if suspects.is_empty() {
            return suspects;
        }
        // The next wait reports a client that cannot be made.
        let mut late = clients(self.run.scenario, &self.service).unwrap_or_default();
        late.retain(|(node, _)| suspects.contains(node));
        let (seen, nodes) = (self.ask_for_last_write(&late).await, self.service.for_clients.len());
        // In some stores, sound followers answer no reads.
        let is_out =
            |response| response == Response::Gone || (response == Response::Silent && self.serving == nodes);
        let out = seen.responses.into_iter().filter_map(|(node, response)| {
            (is_out(response) || record.exited_nodes.contains(&node)).then_some(node)
        });
        let out = Vec::from_iter(out);
        if 2 * out.len() < nodes { out } else { record.exited_nodes.clone() }
    }

    /// After the last write: waits for the nodes, with a deadline that counts from `since`.
    pub(super) async fn wait_for_nodes(
        &self,
        since: Instant,
        damage: &DamageLog,
        record: &RunRecord,
    ) -> Result<NodeReads, Failure> {
        let scenario = self.run.scenario;
        let (mut clients, mut previous) = (clients(scenario, &self.service)?, None);
        clients.retain(|(node, _)| !(scenario.is_drill() && record.overdue_nodes.contains(node)));
        let mut reads = NodeReads {
            nodes: self.service.for_clients.len(),
            serving: self.serving.min(clients.len()),
            serves_anywhere: self.service.serves_anywhere,
            damaged: self.service.names().into_iter().filter(|node| damage.lasts(node)).collect(),
            timeout_min: since.elapsed() + READ_TIMEOUT,
            wait: None,
            unread: Vec::new(),
        };
        let brief = &scenario.brief(record);
        let (timeout, must_agree) = (reads.timeout(brief, record), record.must_agree(brief));
        loop {
            let began = since.elapsed();
            let mut seen =
                vec![KeyResponses { serving: reads.serving, ..self.ask_for_last_write(&clients).await }];
            for (key, &serving) in self.keys.shard_probes().iter().zip(&self.serving_shards) {
                if !reads.suffice(&seen, must_agree) {
                    break;
                }
                let responses = ask_all(&clients, key).await;
                seen.push(KeyResponses {
                    shard_key: Some(key.clone()),
                    serving: serving.min(clients.len()),
                    responses,
                });
            }
            let round = Round { began, ended: since.elapsed(), seen };
            if began >= timeout || reads.suffice(&round.seen, must_agree) {
                reads.wait = Some(Wait::new(previous, round));
                return Ok(reads);
            }
            previous = Some(round);
            sleep(ROUND_PAUSE).await;
        }
    }

    async fn ask_for_last_write(&self, clients: &[(String, Client)]) -> KeyResponses {
        // Otherwise a healthy node may stop responding when it stops leading.
        let do_followers_respond = self.responding.len() > 1;
        let mut responses = ask_all(clients, self.keys.probe()).await;
        for ((_, response), (node, client)) in responses.iter_mut().zip(clients) {
            if *response == Response::Silent
                && do_followers_respond
                && self.responding.contains(node)
                && !responds(client).await
            {
                *response = Response::Gone;
            }
        }
        KeyResponses { shard_key: None, serving: self.serving, responses }
    }
}

async fn ask_all(clients: &[(String, Client)], key: &str) -> Vec<(String, Response)> {
    let mut reads = Vec::new();
    for (node, client) in clients {
        reads.push(async move { (node.clone(), ask(client, key).await) });
    }
    join_all(reads).await
}

async fn ask(client: &Client, key: &str) -> Response {
    let deadline = Instant::now() + READ_TIMEOUT.max(client.timeout());
    for _ in 0..ERRORS_MAX {
        match client.get(key, deadline).await.answer() {
            Some(Answer::Read { value: Some(value), .. }) if value == LAST_VALUE => return Response::Current,
            Some(_) => return Response::Behind,
            None => {}
        }
    }
    Response::Silent
}
