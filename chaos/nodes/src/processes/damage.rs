//! Damaged files of nodes that cannot damage their logs by themselves.
//!
//! A store may refuse to start on damaged data, or exit when it reads it: that is no crash. The node then gets the original bytes back,
//! and keeps all that it has written since. If it has overwritten them, it gets a copy from before the damage, but only if it has not
//! come up: otherwise it would forget what it has confirmed. The excuse ends with the damage. But a node that has run on
//! damaged data may have copied it, so a later exit of it is neither excused nor a crash.

use std::io;
use std::path::Path;
use std::pin::pin;

use analysis::timeline::DamageLog;
use judge::facts::Cause;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use record::{Nanos, NodeSample, Role};
use scenario::testbed::{ClusterError, Injection, Result, Testbed};
use server::faults::DamageKind;
use tokio::time::timeout;

use super::{CRASH_CHECK_INTERVAL, Processes, process};
use crate::cluster::DataCopy;
use crate::cluster::damage::Damage;

/// The damage of one node, and the means to repair it.
pub(super) struct DamagedNode {
    /// `None` once the damage was reverted.
    damage: Option<Damage>,
    /// The node's data from before the damage, until it has come up.
    copy: Option<DataCopy>,
    /// How often the node had been ready before the damage.
    times_ready: u32,
    /// Whether the node was started on the damaged data.
    was_started: bool,
    /// Whether the node has run with this damage or an earlier one, and may have spread it.
    is_tainted: bool,
}

impl Processes {
    /// Kills the targets, and damages a file of each.
    pub(super) async fn damage_files(&mut self, kind: DamageKind, injection: &mut Injection<'_>) -> Result {
        self.tend_damaged_nodes().await;
        // Damage that nodes have not read so far must not add up to a majority.
        for (&node, earlier) in &mut self.damaged {
            if earlier.was_started
                && let Some(damage) = earlier.damage.take()
            {
                self.cluster.node_mut(node).excuse.set(Some(Cause::EarlierDamage));
                damage.revert().map_err(|source| file_error(&damage.file, source))?;
            }
        }
        let seed = injection.seed();
        for &node in injection.nodes {
            self.cluster.node_mut(node).kill_if_running().await?;
            self.monitor.set_down(node, true);
            let process = self.cluster.node_mut(node);
            let (name, data) = (process.name().to_owned(), process.node_spec().data.clone());
            let copy = if data.exists() { Some(process.copy_data().await?) } else { None };
            let (path, mut rng) = (data.clone(), ChaCha8Rng::seed_from_u64(seed.wrapping_add(node as u64)));
            let inflicted = tokio::task::spawn_blocking(move || Damage::inflict(&path, kind, &mut rng)).await;
            let inflicted = inflicted.unwrap_or_else(|panic| Err(io::Error::other(panic)));
            let Some(damage) = inflicted.map_err(|source| file_error(&data, source))? else {
                injection
                    .add_evidence(false, format!("{name} was killed, but has no file with data to damage"));
                continue;
            };
            let (changed, file) = (damage.changed(), damage.file.display());
            let what = match changed.first() {
                Some(first) => format!(
                    "{} of {file} changed, from byte {first} on",
                    record::format::count(changed.len(), "byte")
                ),
                None => format!("a sector of {file} was overwritten with an equal one"),
            };
            injection
                .add_evidence(!changed.is_empty() && damage.is_there(), format!("{name} was killed; {what}"));
            process.excuse.set(Some(Cause::Damage));
            self.errors.damage.begin(&name, self.clock.now());
            let (damage, earlier) = (Some(damage), self.damaged.get(&node));
            let is_tainted = earlier.is_some_and(|earlier| earlier.is_tainted);
            self.damaged.insert(
                node,
                DamagedNode {
                    damage,
                    copy,
                    times_ready: process.excuse.times_ready(),
                    was_started: false,
                    is_tainted,
                },
            );
        }
        for node in Vec::from_iter(self.damaged.keys().copied()) {
            self.keep_files_of(node).await?;
        }
        Ok(())
    }

    /// Starts the targets on their damaged files, and repairs those that refuse. An error of one node does not keep the others from
    /// their repair, so after a late start, nothing is left to do but to wait.
    pub(super) async fn restart_on_damaged_files(&mut self, injection: &mut Injection<'_>) -> Result {
        let restarted =
            process::restart(&mut self.cluster, injection.nodes, &self.monitor, &mut injection.evidence)
                .await;
        let mut errors = Vec::from_iter(restarted.err());
        for &node in injection.nodes {
            let Some(damaged) = self.damaged.get_mut(&node) else {
                continue;
            };
            damaged.was_started = true;
            let mut repairs = Vec::new();
            if let Err(error) = self.repair(node, &mut repairs).await {
                errors.push(error);
            } else if repairs.is_empty() && self.cluster.nodes()[node].pid().is_some() {
                repairs.push(format!("{} started on the damaged data", self.cluster.nodes()[node].name()));
            }
            repairs.into_iter().for_each(|what| injection.notes(what));
        }
        process::worst(errors)
    }

    /// Which nodes may hold damaged data.
    pub fn damage(&self) -> &DamageLog {
        &self.errors.damage
    }

    /// After the last fault: goes on repairing damaged nodes until `end`, or until half of the nodes have crashed.
    pub async fn tend_nodes_until(&mut self, end: impl Future<Output = ()>) {
        let mut end = pin!(end);
        while (!self.cluster.is_external() || self.awaits_late_exits())
            && !self.has_crashed_for_good()
            && timeout(CRASH_CHECK_INTERVAL, &mut end).await.is_err()
        {
            self.check_for_crashes();
            self.tend_damaged_nodes().await;
        }
    }

    /// Lets these nodes fail until they have caught up. Only the reference store promises to notice that it runs on an old copy.
    pub(super) fn excuse_restored(&mut self, nodes: &[usize]) {
        for &node in nodes.iter().filter(|_| !self.cluster.kind().is_reference_store()) {
            let process = &self.cluster.nodes()[node];
            process.excuse.set(Some(Cause::Restore));
            self.errors.damage.begin(process.name(), self.clock.now());
            self.restored.insert(node, self.clock.now());
        }
    }

    /// Ends the excuse of each restored node that has applied more than any node had when it was killed.
    fn end_excuses_of_restores(&mut self) {
        self.restored.retain(|node, since| {
            let process = &self.cluster.nodes()[*node];
            let has_caught_up =
                self.monitor.log().with_samples(|samples| has_overtaken(samples, process.name(), *since));
            if has_caught_up && !self.damaged.contains_key(node) {
                process.excuse.set(None);
                self.errors.damage.end(process.name(), self.clock.now());
            }
            !has_caught_up
        });
    }

    /// Repairs the damaged nodes that have failed since the last call.
    pub(super) async fn tend_damaged_nodes(&mut self) {
        self.end_excuses_of_restores();
        self.tend_late_exits().await;
        for node in Vec::from_iter(self.damaged.keys().copied()) {
            let mut repairs = Vec::new();
            if let Err(error) = self.repair(node, &mut repairs).await {
                self.errors.add(&error, "a damaged node could not be repaired");
            }
            self.errors.notes.extend(repairs);
        }
    }

    /// If a damaged node has failed, repairs and restarts it until it runs or no repair is left. Adds a sentence for each repair.
    async fn repair(&mut self, node: usize, repairs: &mut Vec<String>) -> Result {
        let mut has_restarted = false;
        self.note_start(node);
        while let Some(damaged) = self.damaged.get_mut(&node).filter(|damaged| damaged.was_started)
            && let Some(failure) = self.cluster.node_mut(node).excuse.take_failure()
        {
            self.cluster.node_mut(node).kill_if_running().await?;
            self.monitor.set_down(node, true);
            let when = if damaged.damage.is_some() || damaged.copy.is_some() {
                "after the damage, which allows this"
            } else {
                "when the damage was gone"
            };
            let is_reverted = match damaged.damage.take() {
                Some(damage) => damage.revert().map_err(|source| file_error(&damage.file, source))?,
                None => false,
            };
            let remedy = if is_reverted {
                "the damage was undone"
            } else if let Some(copy) = damaged.copy.take() {
                copy.put_back().await?;
                "it got back its data from before the damage"
            } else if std::mem::replace(&mut has_restarted, true) {
                repairs.push(format!("{when}, {failure}; it has run on damaged data, and stays down"));
                break;
            } else {
                "it was restarted"
            };
            repairs.push(format!("{when}, {failure}; {remedy}"));
            self.limit_excuse(node);
            self.keep_files_of(node).await?;
            process::restart(&mut self.cluster, &[node], &self.monitor, &mut Vec::new()).await?;
            self.note_start(node);
        }
        Ok(())
    }

    /// A node that has come up may have confirmed writes, even if it has exited since. So it must not get its copy any more.
    fn note_start(&mut self, node: usize) {
        let times_ready = self.cluster.nodes()[node].excuse.times_ready();
        if let Some(damaged) = self.damaged.get_mut(&node)
            && times_ready > damaged.times_ready
            && damaged.copy.take().is_some()
        {
            damaged.is_tainted |= damaged.damage.is_some();
            self.limit_excuse(node);
        }
    }

    /// Ends the excuse of a node if no repair is left to try. Unless it has run on damaged data, it is then like any other.
    fn limit_excuse(&mut self, node: usize) {
        let process = &self.cluster.nodes()[node];
        match self.damaged.get(&node).filter(|damaged| damaged.damage.is_none() && damaged.copy.is_none()) {
            None => {}
            Some(damaged) if damaged.is_tainted => process.excuse.set(Some(Cause::EarlierDamage)),
            Some(_) if self.restored.contains_key(&node) => {
                process.excuse.set(Some(Cause::Restore));
                self.damaged.remove(&node);
            }
            Some(_) => {
                process.excuse.set(None);
                self.errors.damage.end(process.name(), self.clock.now());
                self.damaged.remove(&node);
            }
        }
    }
}

/// Whether `node` was down after `since`, and has then applied more than any node before.
fn has_overtaken(samples: &[NodeSample], node: &str, since: Nanos) -> bool {
    let is_kill =
        |sample: &NodeSample| sample.time >= since && sample.node == node && sample.role == Role::Down;
    samples.iter().position(is_kill).is_some_and(|kill| {
        let highest = samples[..kill].iter().map(|sample| sample.applied).max().unwrap_or(0);
        samples[kill..].iter().any(|sample| sample.node == node && sample.applied > highest)
    })
}

fn file_error(path: &Path, source: io::Error) -> ClusterError {
    ClusterError::Folder { path: path.to_owned(), source }
}
