//! A testbed in one file, as an example: a place where nodes can be killed and started again, and nothing else.
//!
//! Its nodes are flags in memory, and the load goes to `null://`, which answers everything and keeps nothing. The tests below run whole
//! scenarios on it. To choose such a place with `chaos run --engine`, declare its file in `mod.rs`, and add a line to the list `engines!`
//! in `runner/engine.rs`.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use loadgen::RunClock;
use loadgen::client::Security;
use loadgen::target::Null;
use reports::record::{Nanos, NodeInfo, NodeLog, NodeSample, Role};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, sleep_until};

use super::{Capability, Injection, LiveTestbed, Result, RunErrors, Service, Testbed, wait_for_interrupt};
use crate::cluster::{ClusterSpec, NodeNames};
use crate::monitor::{Monitor, OnSample, SAMPLE_INTERVAL};
use crate::proxy::FaultProxy;

/// A cluster in memory.
pub(crate) struct InMemory {
    monitor: Monitor,
    clock: RunClock,
    interrupt: watch::Receiver<bool>,
    errors: RunErrors,
    /// Whether each node is up.
    nodes: Arc<[AtomicBool]>,
    /// Ends with the testbed.
    observers: JoinSet<()>,
}

impl InMemory {
    /// A cluster in which all nodes are up.
    pub(crate) fn new(nodes: usize) -> InMemory {
        InMemory {
            monitor: Monitor::of(nodes, Box::new(|_| {})),
            clock: RunClock::start(),
            interrupt: watch::channel(false).1,
            errors: RunErrors::default(),
            nodes: (0..nodes).map(|_| AtomicBool::new(true)).collect(),
            observers: JoinSet::new(),
        }
    }

    /// Switches nodes on or off, and then looks at them for the proof.
    fn switch(&mut self, up: bool, injection: &mut Injection<'_>) {
        for &node in injection.nodes {
            self.nodes[node].store(up, Ordering::Relaxed);
            self.monitor.set_down(node, !up);
            let is_up = self.running()[node];
            let state = if is_up { "up" } else { "down" };
            injection.add_evidence(is_up == up, format!("{} is {state}", self.name(node)));
        }
    }
}

/// The operations that faults use.
impl Testbed for InMemory {
    fn supports(capability: Capability) -> bool {
        matches!(capability, Capability::Kill | Capability::Restart)
    }

    fn monitor(&self) -> &Monitor {
        &self.monitor
    }

    fn now(&self) -> Nanos {
        self.clock.now()
    }

    async fn wait_until(&mut self, time: Nanos) -> bool {
        let time = self.clock.instant_of(time);
        tokio::select! {
            () = sleep_until(time.into()) => true,
            () = wait_for_interrupt(&mut self.interrupt) => false,
        }
    }

    fn errors(&mut self) -> &mut RunErrors {
        &mut self.errors
    }

    fn name(&self, node: usize) -> String {
        name(node)
    }

    fn running(&self) -> Vec<bool> {
        let nodes = self.nodes.iter();
        nodes.map(|is_up| is_up.load(Ordering::Relaxed)).collect()
    }

    async fn kill(&mut self, injection: &mut Injection<'_>) -> Result {
        self.switch(false, injection);
        Ok(())
    }

    async fn restart(&mut self, injection: &mut Injection<'_>) -> Result {
        self.switch(true, injection);
        Ok(())
    }
}

/// What whole scenarios need besides.
impl LiveTestbed for InMemory {
    async fn start(
        spec: &ClusterSpec,
        _: FaultProxy,
        interrupt: &mut watch::Receiver<bool>,
    ) -> Result<Option<InMemory>> {
        Ok(Some(InMemory {
            interrupt: interrupt.clone(),
            ..InMemory::new(spec.nodes)
        }))
    }

    fn service(&self) -> Service {
        let node = |node| NodeInfo {
            id: name(node),
            // Nobody connects to it, because `null://` answers in this process.
            endpoint: "in-memory:1".to_owned(),
        };
        Service {
            nodes: (0..self.nodes.len()).map(node).collect(),
            own_names: NodeNames::default(),
            target: Arc::new(Null),
            security: Security::default(),
            serves_anywhere: true,
            unsupported_checks: &[],
        }
    }

    fn observe(&mut self, clock: RunClock, on_sample: OnSample) {
        self.clock = clock;
        self.monitor = Monitor::of(self.nodes.len(), on_sample);
        let (nodes, monitor) = (Arc::clone(&self.nodes), self.monitor.clone());
        self.observers.spawn(poll(nodes, monitor, clock));
    }

    async fn shut_down(self) -> RunErrors {
        self.errors
    }
}

fn name(node: usize) -> String {
    format!("n{}", node + 1)
}

/// Samples all nodes again and again.
async fn poll(nodes: Arc<[AtomicBool]>, monitor: Monitor, clock: RunClock) {
    loop {
        for (node, is_up) in nodes.iter().enumerate() {
            let sample = match is_up.load(Ordering::Relaxed) {
                true => response(node, clock.now()),
                false => NodeSample::bare(&name(node), clock.now(), Role::Unreachable),
            };
            monitor.note(node, sample);
        }
        sleep(SAMPLE_INTERVAL).await;
    }
}

/// The state of a node that is up: `n1` leads, and all logs hold the same single entry.
fn response(node: usize, time: Nanos) -> NodeSample {
    let role = match node {
        0 => Role::Leader,
        _ => Role::Follower,
    };
    NodeSample {
        term: 1,
        commit: 1,
        applied: 1,
        digest: Some("1".to_owned()),
        log: Some(NodeLog {
            runs: vec![(1, 1)],
            last: 1,
            durable: 1,
            ..NodeLog::default()
        }),
        ..NodeSample::bare(&name(node), time, role)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use reports::record::{FaultWindow, Outcome, RunFolder, Verdict};

    use super::*;
    use crate::runner::{RunOptions, run_on};
    use crate::scenario::Scenario;

    /// Checks that do not mind that the store keeps nothing.
    const LENIENT: &str = "checks: { linearizable: false, lost_writes: allow }\n";

    fn scenario(rest: &str) -> Scenario {
        let workload = "{ mix: { put: 1 }, watches: 0, scans: 0, sessions: 0 }";
        let text = format!("name: example\nduration: 2s\nworkload: {workload}\n{rest}");
        Scenario::parse("example.yaml", &text).unwrap_or_else(|error| panic!("{error}"))
    }

    /// Runs a whole scenario, as `chaos run` does.
    async fn run(rest: &str) -> (Verdict, Vec<FaultWindow>) {
        let folder = tempfile::tempdir().unwrap();
        let options = RunOptions::in_folder(folder.path().join("run"));
        let (_sender, interrupt) = watch::channel(false);
        let (scenario, demands) = (scenario(rest), Default::default());
        let result = run_on::<InMemory>(None, (&scenario, &demands), &options, interrupt, &|_| {}).await;
        let result = result.unwrap();
        let timeline = RunFolder::open(result.folder).unwrap().read_timeline();
        (result.verdict, timeline.unwrap().unwrap().faults)
    }

    #[tokio::test]
    async fn a_killed_node_is_down_until_it_is_restarted() {
        let faults = "faults: [{ kill: { target: n2, at: 500ms, for: 300ms } }]\n";
        let (verdict, windows) = run(&format!("{LENIENT}{faults}")).await;
        assert_eq!(verdict.outcome, Outcome::Pass, "{verdict:#?}");
        let [kill] = &windows[..] else {
            panic!("{windows:#?}")
        };
        assert_eq!(kill.label, "kill n2");
        let evidence: Vec<&str> = kill.evidence.iter().map(|evidence| &*evidence.what).collect();
        assert_eq!(evidence, ["n2 is down", "n2 is up"]);
        assert_eq!(kill.doubt(), None);
    }

    #[tokio::test]
    async fn a_store_that_keeps_nothing_is_found_out() {
        let (verdict, _) = run("").await;
        assert_eq!(verdict.outcome, Outcome::Violation, "{verdict:#?}");
    }

    #[test]
    fn what_it_cannot_do_is_refused_before_a_run() {
        let scenario = scenario(
            "faults:\n\
             - kill: { target: n2, at: 100ms, for: 100ms }\n\
             - partition: { shape: isolate, target: n1, at: 400ms, for: 100ms }\n\
             - power-loss: { target: n1, at: 700ms, for: 100ms }\n\
             - rolling-restart: { at: 1s, for: 100ms, between: 100ms }\n",
        );
        let refused = scenario.unsupported_faults::<InMemory>();
        let expected = [
            "`partition` is not possible here: this testbed cannot disturb links",
            "`power-loss` is not possible here: this testbed cannot cut the power of nodes",
            "`rolling-restart` is not possible here: this testbed cannot stop processes gracefully",
        ];
        assert_eq!(refused, expected);
    }

    #[tokio::test]
    async fn a_run_that_was_not_refused_says_what_failed() {
        let faults = "faults: [{ partition: { shape: isolate, target: n1, at: 500ms, for: 300ms } }]\n";
        let (verdict, windows) = run(&format!("{LENIENT}{faults}")).await;
        assert_eq!(verdict.outcome, Outcome::Error, "{verdict:#?}");
        assert!(verdict.reason.contains("cannot disturb links"), "{verdict:#?}");
        assert_eq!(windows[0].doubt(), Some("it was not completed"));
    }
}
