//! Step 6: `pause` and `kill` stop all processes of a node, and it starts again with its data.

use hosts::proc::ProcessStat;
use record::format::count_all;
use storefile::guarantees::{Allows, Crashed, Ending};
use tokio::time::Instant;

use super::attempt::Attempt;
use super::finding::Finding;
use super::links::STAY_WITH_THE_NODE;
use super::session::Backoff;
use super::{Action, Examination, seconds, start, wrong};

impl Examination<'_> {
    pub(super) async fn check_processes(&mut self) -> Result<(), Finding> {
        let write = self.session.write_visibly().await?;
        // Not the first node or the leader, at which a client that ignores `node` ends up.
        let (leader, _) = self.leader().await?;
        let node = self.session.caller.nodes().into_iter().rfind(|node| *node != leader);
        // With shards, another node may not have the key.
        let node = if self.session.has_shards() { write.node } else { node.unwrap_or(leader) };
        let pids = self.testbed.cluster().nodes()[node].shared_pid().processes();
        // The first process is the suite's wrapper, so it is not counted.
        let processes = format!(
            "{} of {}",
            count_all(pids.len().saturating_sub(1), "process"),
            self.session.caller.name(node)
        );

        // Unless all nodes answer reads, that may depend on a role, which this node loses with its process.
        let mut serves = true;
        for one in self.session.caller.nodes() {
            serves &= self.session.read(one, write.key()).await?.is_answered();
        }

        self.apply(Action::Pause, &[node]).await?;
        self.confirm_silence(node, "paused", &write).await?;
        self.apply(Action::Resume, &[node]).await?;
        self.tell.passed(format!("pause stops {processes}, and it answers nothing"));

        self.session.find_readers(&write).await?;
        self.apply(Action::Kill, &[node]).await?;
        confirm_ended(&pids)?;
        self.confirm_silence(node, "killed", &write).await?;
        self.tell.passed(format!("kill ends {processes}"));
        let kept = self.restart(node, write, serves, node == leader).await?;
        self.check_kinds_without_clients(&kept).await
    }

    /// Whether `guarantees` allows that a write is gone after one node was killed and restarted.
    fn may_lose_at_restart(&self, is_leader: bool) -> bool {
        // Nothing says that another node has the key.
        let is_alone = self.spec.nodes == 1 || self.session.has_shards();
        self.guarantees().allowances.iter().any(|one| match one.allows {
            Allows::LossInCrash { after: Ending::Restart | Ending::Crash, of, .. } => {
                is_alone || of == Crashed::Any || of == Crashed::Leader && is_leader
            }
            Allows::LossInOutage | Allows::Divergence => true,
            _ => false,
        })
    }

    /// Kills and restarts one node of each kind that no client reaches.
    async fn check_kinds_without_clients(&mut self, write: &Attempt) -> Result<(), Finding> {
        let caller = self.session.caller.clone();
        for kind in caller.file.kinds.iter() {
            let node = kind.members().end - 1;
            if caller.file.takes_clients(node) {
                continue;
            }
            let pids = self.testbed.cluster().nodes()[node].shared_pid().processes();
            self.apply(Action::Kill, &[node]).await?;
            confirm_ended(&pids)?;
            self.warn_of_empty_directory(node);
            self.apply(Action::Restart, &[node]).await?;
            self.session.await_effect(write, &[None]).await?;
            let (name, kind) = (caller.name(node), &kind.name);
            self.tell.passed(format!(
                "{name} of the kind `{kind}` was killed and has restarted, and the cluster has its data"
            ));
        }
        Ok(())
    }

    fn warn_of_empty_directory(&mut self, node: usize) {
        let (caller, plan) = (&self.session.caller, self.testbed.cluster().shared_plan());
        let is_empty =
            std::fs::read_dir(&plan.seats[node].data).map_or(true, |mut files| files.next().is_none());
        if is_empty && caller.file.stores_keys(node) {
            let (_, place) = start::commands(self.launcher, plan, node, false);
            let finding = Finding::new(format!("{} has kept nothing in `{{data}}`", caller.name(node)));
            self.tell.warning(finding.at(caller.file, place).advice(
                "if the store has a data directory, make it `{data}`: otherwise nodes and runs may share their data.\n\
                 If it has none, it loses its data when all nodes are killed",
            ));
        }
    }

    /// Checks that a paused or killed node answers no read. An answer would come from outside of the node.
    async fn confirm_silence(&mut self, node: usize, state: &str, write: &Attempt) -> Result<(), Finding> {
        let Some(read) = self.read_briefly(node, write).await?.filter(Attempt::is_answered) else {
            return Ok(());
        };
        let caller = &self.session.caller;
        if read.found() != Some(write.written()) {
            return Err(wrong::other_value(caller, write, &read));
        }
        let what = format!("{} is {state}, and yet a read at it is answered", read.name);
        let outside = "a process outside of the node answers: start the server itself, not through a service manager or a container engine";
        Err(wrong::showing(caller, what, &[&read], &read).advice(caller.advice(outside, STAY_WITH_THE_NODE)))
    }

    /// Restarts a node. If it `serves` reads, it has to return the written value itself, or a new one if the store may lose that. Returns
    /// the write that the cluster has.
    async fn restart(
        &mut self,
        node: usize,
        mut write: Attempt,
        serves: bool,
        is_leader: bool,
    ) -> Result<Attempt, Finding> {
        let (caller, plan) = (self.session.caller.clone(), self.testbed.cluster().shared_plan().clone());
        let (file, name) = (caller.file, caller.name(node));
        let (command, place) = start::commands(self.launcher, &plan, node, false);
        let may_lose = self.may_lose_at_restart(is_leader);
        if !may_lose {
            self.warn_of_empty_directory(node);
        }
        self.tell.exchange(vec![command.clone()]);
        let began = Instant::now();
        self.apply(Action::Restart, &[node]).await?;
        self.session.await_shards().await?;
        let limit = file.starts_within();
        let (mut backoff, mut is_lost) = (Backoff::new(), false);
        loop {
            let read = self.session.read(node, write.key()).await?;
            if may_lose && !is_lost && read.found() == Some(None) {
                (write, is_lost) = (self.session.write().await?, true);
                continue;
            }
            if read.found() == Some(write.written()) {
                let took = seconds(began.elapsed());
                let returns = if is_lost {
                    "a new write; it lacked the one before, which `guarantees` allows"
                } else {
                    "what was written before"
                };
                self.tell.passed(format!("{name} has restarted after {took}, and returns {returns}"));
                return Ok(write);
            }
            if read.found().flatten().is_some() {
                return Err(wrong::other_value(&caller, &write, &read));
            }
            if !serves && !self.is_without_status(node).await {
                if may_lose && self.session.look_for(&write).await?.found() == Some(None) {
                    write = self.session.write().await?;
                }
                self.session.await_effect(&write, &[None]).await?;
                let took = seconds(began.elapsed());
                self.tell.passed(format!(
                    "{name} has restarted after {took}; it does not answer this read, but the cluster has its data"
                ));
                return Ok(write);
            }
            self.check_running()?;
            if !backoff.lasts(limit).await {
                let what = format!("{name} does not serve its data {limit:?} after its restart");
                let finding = Finding::new(what).rows(read.rows()).rows([command]).at(file, place);
                return Err(finding.rows([start::log(&plan, node)]).advice(
                    "`node.command` has to start a node on `{data}`, as a member of its cluster; if it only needs longer, set `node.starts_within`.\n\
                     If its manual allows that a restart loses writes, say so in `guarantees`",
                ));
            }
        }
    }

    /// Whether a node that had a status has none now.
    async fn is_without_status(&mut self, node: usize) -> bool {
        self.observed.contains(&node) && self.observers.sample().await[node].is_none()
    }
}

fn confirm_ended(pids: &[i32]) -> Result<(), Finding> {
    match pids.iter().find(|pid| ProcessStat::of(**pid).is_some()) {
        Some(survivor) => Err(Finding::new(format!("process {survivor} has survived the kill of its node"))),
        None => Ok(()),
    }
}
