//! A testbed for unit tests, in virtual time. Its nodes are flags, and it notes what is asked of it.

use std::collections::BTreeSet;
use std::time::Duration;

use judge::facts::RunErrors;
use record::Nanos;
use server::faults::DamageKind;
use tracer::Model;

use super::{Awaited, ClusterEvent, DiskTrouble, Injection, LinkFault, Proof, Result, Testbed};
use crate::monitor::Monitor;
use crate::store::Capability;
use crate::syntax::{Drift, Jump};
use crate::testbed::ClusterError;

pub(crate) struct Fake {
    /// The operation that fails as if the node were to blame; only `stop` fails without a crash. With `wait`, a node crashes after the
    /// first operation.
    pub(crate) failing: &'static str,
    /// The operations so far, by name.
    pub(crate) done: Vec<&'static str>,
    /// The capabilities that the operations so far have needed.
    pub(crate) used: BTreeSet<Capability>,
    pub(crate) running: Vec<bool>,
    pub(crate) now: Nanos,
    pub(crate) monitor: Monitor,
    pub(crate) errors: RunErrors,
    /// The events that will happen as virtual time passes, in their order.
    pub(crate) script: Vec<ClusterEvent>,
}

impl Fake {
    /// A cluster in which all nodes are up, and nothing fails.
    pub(crate) fn new(nodes: usize) -> Fake {
        Fake {
            failing: "",
            done: Vec::new(),
            used: BTreeSet::new(),
            running: vec![true; nodes],
            now: 0,
            monitor: Monitor::of(nodes, Box::new(|_| {})),
            errors: RunErrors::default(),
            script: Vec::new(),
        }
    }

    fn attempt(&mut self, operation: &'static str, needs: &[Capability]) -> Result {
        self.done.push(operation);
        self.used.extend(needs);
        if operation != self.failing {
            return Ok(());
        }
        Err(ClusterError::OnHost {
            host: "db1".to_owned(),
            what: format!("no {operation}"),
            is_crash: operation != "stop",
        })
    }

    fn switch(&mut self, up: bool, injection: &mut Injection<'_>) -> Result {
        for &node in injection.nodes {
            self.running[node] = up;
            let state = if up { "up" } else { "down" };
            injection.add_evidence(true, format!("{} is {state}", self.name(node)));
        }
        Ok(())
    }
}

/// Operations that are only noted, each with the types of its own arguments and its capability.
macro_rules! noted {
    ($($operation:ident($($argument:ty),*): $capability:ident,)*) => {
        $(async fn $operation(&mut self, $(_: $argument,)* _: &mut Injection<'_>) -> Result {
            self.attempt(stringify!($operation), &[Capability::$capability])
        })*
    };
}

impl Testbed for Fake {
    fn monitor(&self) -> &Monitor {
        &self.monitor
    }

    fn now(&self) -> Nanos {
        self.now
    }

    async fn wait_for(&mut self, awaited: &[Awaited], time: Nanos) -> bool {
        if self.failing == "wait" && !self.done.is_empty() {
            let crash = judge::facts::FailedNode::exit(None, 0, "n3 exited unexpectedly".to_owned());
            self.errors.failed_nodes.push(crash);
        }
        let events = self.monitor.events();
        while !events.has_any(awaited) {
            if self.script.first().is_none_or(|next| next.at > time) {
                self.now = self.now.max(time);
                break;
            }
            let ClusterEvent { kind, node, at } = self.script.remove(0);
            events.note(kind, node, at);
            self.now = self.now.max(at);
        }
        true
    }

    fn not_serving(&self, _: Nanos) -> Vec<usize> {
        (0..self.running.len()).filter(|node| !self.running[*node]).collect()
    }

    fn cluster_serves(&self, _: Nanos) -> bool {
        true
    }

    fn defer_proofs(&mut self, _: bool) {}

    fn is_proving(&self, _: usize) -> bool {
        false
    }

    fn take_proofs(&mut self) -> Vec<Proof> {
        Vec::new()
    }

    fn errors(&mut self) -> &mut RunErrors {
        &mut self.errors
    }

    fn name(&self, node: usize) -> String {
        format!("n{}", node + 1)
    }

    fn next_name(&self) -> String {
        self.name(self.running.len())
    }

    fn running(&self) -> Vec<bool> {
        self.running.clone()
    }

    noted! {
        pause(): Pause,
        resume(): Pause,
        restart_elsewhere(): Relocation,
        corrupt_logs(DamageKind): Corruption,
        restart_damaged(): Corruption,
        skew_clocks(Jump, Drift): Clocks,
        correct_clocks(): Clocks,
        copy_data(): Copies,
        restore_data(): Copies,
        transfer_leadership(): Transfers,
        take_snapshots(): Snapshots,
        add_member(): Membership,
        remove_original(Option<usize>): Removal,
        stop(): Stop,
    }

    async fn run_command(&mut self, _: super::CommandCall<'_>, _: Duration, _: &mut Injection<'_>) -> Result {
        self.attempt("run_command", &[Capability::Commands])
    }

    async fn undo_command(&mut self, _: super::CommandCall<'_>, _: &mut Injection<'_>) -> Result {
        self.attempt("undo_command", &[Capability::Commands])
    }

    async fn kill(&mut self, injection: &mut Injection<'_>) -> Result {
        self.attempt("kill", &[Capability::Kill])?;
        self.switch(false, injection)
    }

    async fn restart(&mut self, injection: &mut Injection<'_>) -> Result {
        self.attempt("restart", &[Capability::Restart])?;
        self.switch(true, injection)
    }

    async fn cut_power(&mut self, torn: bool, _: Option<Model>, _: &mut Injection<'_>) -> Result {
        self.used.extend(torn.then_some(Capability::TornWrites));
        self.attempt("cut_power", &[Capability::PowerLoss])
    }

    async fn inject_disk_fault(&mut self, trouble: DiskTrouble, _: &mut Injection<'_>) -> Result {
        let only_delays =
            trouble.own.is_some_and(|own| !own.io_errors && !own.full && own.bytes_per_second.is_none());
        let needed = if only_delays { Capability::SlowSyncs } else { Capability::Disks };
        self.attempt("inject_disk_fault", &[needed])
    }

    async fn heal_disk_fault(&mut self, _: &mut Injection<'_>) -> Result {
        self.attempt("heal_disk_fault", &[])
    }

    fn discard_copies(&mut self, _: &mut Injection<'_>) {}

    async fn inject_link_fault(&mut self, fault: &LinkFault, _: &mut Injection<'_>) -> Result {
        self.attempt("inject_link_fault", &fault.route.needs())
    }

    async fn heal_link_fault(&mut self, fault: &LinkFault, _: &mut Injection<'_>) -> Result {
        self.attempt("heal_link_fault", &fault.route.needs())
    }

    async fn replace_removed(&mut self, _: &mut Injection<'_>) -> Result<bool> {
        self.attempt("replace_removed", &[Capability::Removal]).map(|()| true)
    }

    async fn remove_member(&mut self, _: &mut Injection<'_>) -> Result<bool> {
        self.attempt("remove_member", &[Capability::Membership]).map(|()| true)
    }
}
