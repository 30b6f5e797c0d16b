//! The command `leader` of a store file. It runs for each node, with the placeholders of that node, which leads if the output names it.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use storefile::NodeValues;
use storefile::model::Command;
use tokio::task::JoinSet;

use crate::declared::Launcher;
use crate::target::Plan;

/// A command that takes longer counts as naming no leader.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The shortest time between two runs for a node.
const PAUSE_MIN: Duration = Duration::from_millis(300);
/// After a run that has ended by itself, the pause is this many times as long as the run, up to [`PAUSE_MAX`]: some commands start a
/// virtual machine.
const PAUSE_FACTOR: u32 = 3;
const PAUSE_MAX: Duration = Duration::from_secs(2);
/// If the node has not responded for so long, the command's last result no longer counts.
const SILENCE_MAX: Duration = Duration::from_millis(700);

/// Runs the command for one node, concurrently with the samples. Dropping this ends the command.
pub(super) struct LeaderCommand {
    command: &'static Command,
    cluster: Arc<(Launcher, Plan)>,
    node: usize,
    /// At most one run, which returns whether the node leads, and the pause after it.
    running: JoinSet<(bool, Duration)>,
    next_run: Instant,
    last_asked: Instant,
    leads: bool,
}

impl LeaderCommand {
    /// `None` if the file has no such command.
    pub(super) fn of(launcher: &Launcher, plan: &Plan, node: usize) -> Option<LeaderCommand> {
        Some(LeaderCommand {
            command: launcher.file.leader.as_ref()?,
            cluster: Arc::new((launcher.clone(), plan.clone())),
            node,
            running: JoinSet::new(),
            next_run: Instant::now(),
            last_asked: Instant::now(),
            leads: false,
        })
    }

    /// Whether the last run has named the node, which has just responded. Starts the next run when it is due.
    pub(super) fn names_node(&mut self) -> bool {
        let now = Instant::now();
        if now - std::mem::replace(&mut self.last_asked, now) > SILENCE_MAX {
            (self.running, self.next_run, self.leads) = (JoinSet::new(), now, false);
        }
        if let Some(Ok((leads, pause))) = self.running.try_join_next() {
            (self.leads, self.next_run) = (leads, now + pause);
        }
        if self.running.is_empty() && now >= self.next_run {
            let (cluster, command, node) = (Arc::clone(&self.cluster), self.command, self.node);
            self.running.spawn(async move {
                let (launcher, plan) = &*cluster;
                let Ok(ran) = launcher.step(plan, node, command).succeed(TIMEOUT).await else {
                    return (false, now.elapsed().clamp(PAUSE_MIN, PAUSE_MAX));
                };
                let nodes = launcher.values(plan).nodes;
                let pause = (now.elapsed() * PAUSE_FACTOR).clamp(PAUSE_MIN, PAUSE_MAX);
                (named_node(&ran.output, &nodes) == Some(node), pause)
            });
        }
        self.leads
    }
}

/// The one node that an output names: by its name, by its own address or else one of its ports, or by its number alone.
pub(in crate::declared) fn named_node(output: &str, nodes: &[NodeValues]) -> Option<usize> {
    let words: Vec<&str> = output.split(|one: char| !one.is_ascii_alphanumeric()).collect();
    let addresses = output.split(|one: char| !one.is_ascii_digit() && one != '.');
    let addresses: Vec<Ipv4Addr> = addresses.filter_map(|word| word.trim_matches('.').parse().ok()).collect();
    let mut named = (0..nodes.len()).filter(|node| {
        let NodeValues { name, own_address, ports, .. } = &nodes[*node];
        let has_address = match own_address {
            Some(own) => addresses.contains(own),
            None => words.iter().any(|word| word.parse().is_ok_and(|port| ports.contains(&port))),
        };
        has_address || words.contains(&name.as_str()) || output.trim().parse() == Ok(node + 1)
    });
    named.next().filter(|_| named.next().is_none())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(name: &str, own_address: Option<[u8; 4]>, ports: [u16; 2]) -> NodeValues {
        NodeValues {
            name: name.to_owned(),
            own_address: own_address.map(Into::into),
            ports: ports.to_vec(),
            ..NodeValues::default()
        }
    }

    #[test]
    fn nodes_with_the_same_ports_are_told_apart_by_their_addresses() {
        let nodes =
            [1, 2].map(|number| node(&format!("n{number}"), Some([127, 80, 0, number]), [7001, 7002]));
        for (output, expected) in
            [("kv@127.80.0.2", Some(1)), ("127.80.0.1:7002.", Some(0)), ("127.80.0.12:7001", None)]
        {
            assert_eq!(named_node(output, &nodes), expected, "{output}");
        }
    }

    #[test]
    fn an_output_has_to_name_exactly_one_node() {
        let nodes = [node("n1", None, [7001, 7002]), node("n2", None, [7003, 7004])];
        for (output, expected) in [
            ("n2\n", Some(1)),
            ("\"127.0.0.1:7002\"", Some(0)),
            ("leader: n2 at 127.0.0.1:7004", Some(1)),
            ("2\n", Some(1)),
            ("n1 n2", None),
            ("n12 127.0.0.1:17001", None),
            ("", None),
        ] {
            assert_eq!(named_node(output, &nodes), expected, "{output}");
        }
    }
}
