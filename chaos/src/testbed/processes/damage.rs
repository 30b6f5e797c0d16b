//! Damaged files of nodes that cannot damage their logs by themselves.
//!
//! A store may refuse to start on damaged data, or exit when it reads it: that is no crash. The node then gets the original bytes back,
//! and keeps all that it has written since. If it has overwritten them, it gets a copy from before the damage, but only if it has not
//! come up: otherwise it would forget what it has confirmed. A node that has gone on with damaged data may have spread it, and stays
//! excused.

use std::io;
use std::ops::DerefMut;
use std::path::Path;

use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use server::faults::DamageKind;

use super::{Processes, process};
use crate::cluster::disks::damage::Damage;
use crate::cluster::{Cluster, ClusterError, DataCopy};
use crate::testbed::{Injection, Result};

/// The damage of one node, and the means to repair it.
pub(super) struct DamagedNode {
    /// `None` once it was reverted.
    damage: Option<Damage>,
    /// Its data from before the damage, until it has come up.
    copy: Option<DataCopy>,
    /// Whether it was started on the damaged data.
    was_started: bool,
    /// Whether it has gone on with this damage or an earlier one, and may have spread it.
    is_tainted: bool,
}

impl<C: DerefMut<Target = Cluster>> Processes<C> {
    /// Kills the targets, and damages a file of each.
    pub(super) async fn damage_files(&mut self, kind: DamageKind, injection: &mut Injection<'_>) -> Result {
        self.tend_damaged_nodes().await;
        // Damage that nodes have not read so far must not add up to a majority.
        for earlier in self.damaged.values_mut() {
            if earlier.was_started
                && let Some(damage) = earlier.damage.take()
            {
                damage
                    .revert()
                    .map_err(|source| file_error(&damage.file, source))?;
            }
        }
        let seed = injection.seed();
        for &node in injection.nodes {
            self.cluster.node_mut(node).kill_if_running().await?;
            self.monitor.set_down(node, true);
            let process = self.cluster.node_mut(node);
            let (name, data) = (process.name().to_owned(), process.node_spec().data.clone());
            let copy = if data.exists() {
                Some(process.copy_data().await?)
            } else {
                None
            };
            let (path, mut rng) = (
                data.clone(),
                ChaCha8Rng::seed_from_u64(seed.wrapping_add(node as u64)),
            );
            let inflicted = tokio::task::spawn_blocking(move || Damage::inflict(&path, kind, &mut rng)).await;
            let inflicted = inflicted.unwrap_or_else(|panic| Err(io::Error::other(panic)));
            let Some(damage) = inflicted.map_err(|source| file_error(&data, source))? else {
                injection.add_evidence(
                    false,
                    format!("{name} was killed, but has no file with data to damage"),
                );
                continue;
            };
            let (changed, file) = (damage.changed(), damage.file.display());
            let what = match changed.first() {
                Some(first) => format!(
                    "{} of {file} changed, from byte {first} on",
                    reports::count(changed.len(), "byte")
                ),
                None => format!("a sector of {file} was overwritten with an equal one"),
            };
            injection.add_evidence(
                !changed.is_empty() && damage.is_there(),
                format!("{name} was killed; {what}"),
            );
            process.excuse.set(true);
            let (damage, earlier) = (Some(damage), self.damaged.get(&node));
            let is_tainted = earlier.is_some_and(|earlier| earlier.is_tainted);
            self.damaged.insert(
                node,
                DamagedNode {
                    damage,
                    copy,
                    was_started: false,
                    is_tainted,
                },
            );
        }
        Ok(())
    }

    /// Starts the targets on their damaged files, and repairs those that refuse.
    pub(super) async fn restart_on_damaged_files(&mut self, injection: &mut Injection<'_>) -> Result {
        process::restart(
            &mut self.cluster,
            injection.nodes,
            &self.monitor,
            &mut injection.evidence,
        )
        .await?;
        for &node in injection.nodes {
            let Some(damaged) = self.damaged.get_mut(&node) else {
                continue;
            };
            damaged.was_started = true;
            let mut repairs = self.repair(node).await?;
            if let Some(damaged) = self.damaged.get_mut(&node) {
                damaged.copy = None;
                damaged.is_tainted |= damaged.damage.is_some();
                self.forget_damage(node);
            }
            if repairs.is_empty() {
                repairs.push(format!(
                    "{} started on the damaged data",
                    self.cluster.nodes()[node].name()
                ));
            }
            repairs.into_iter().for_each(|what| injection.notes(what));
        }
        Ok(())
    }

    /// Repairs the nodes that have exited since.
    pub(super) async fn tend_damaged_nodes(&mut self) {
        for node in Vec::from_iter(self.damaged.keys().copied()) {
            match self.repair(node).await {
                Ok(repairs) => self.errors.notes.extend(repairs),
                Err(error) => self.errors.add(&error, "a damaged node could not be repaired"),
            }
        }
    }

    /// If a damaged node has failed, repairs and restarts it until it runs. Returns what has happened, one sentence each.
    async fn repair(&mut self, node: usize) -> Result<Vec<String>> {
        let (mut repairs, mut has_restarted) = (Vec::new(), false);
        while let Some(damaged) = self.damaged.get_mut(&node).filter(|damaged| damaged.was_started)
            && let Some(failure) = self.cluster.node_mut(node).excuse.take_failure()
        {
            self.cluster.node_mut(node).kill_if_running().await?;
            self.monitor.set_down(node, true);
            let is_reverted = match damaged.damage.take() {
                Some(damage) => damage
                    .revert()
                    .map_err(|source| file_error(&damage.file, source))?,
                None => false,
            };
            let remedy = if is_reverted {
                "the damage was undone"
            } else if let Some(copy) = damaged.copy.take() {
                copy.put_back().await?;
                self.forget_damage(node);
                "it got back its data from before the damage"
            } else if std::mem::replace(&mut has_restarted, true) {
                return Err(ClusterError::Process {
                    node: self.cluster.nodes()[node].name().to_owned(),
                    what: format!("has built on damaged data, and does not start any more: {failure}"),
                });
            } else {
                "it was restarted"
            };
            repairs.push(format!(
                "after the damage, which allows this, {failure}; {remedy}"
            ));
            process::restart(&mut self.cluster, &[node], &self.monitor, &mut Vec::new()).await?;
        }
        Ok(repairs)
    }

    /// If nothing can be left of any damage, the next failure of the node is a crash.
    fn forget_damage(&mut self, node: usize) {
        if self.damaged.get(&node).is_some_and(|damaged| damaged.is_tainted) {
            return;
        }
        self.damaged.remove(&node);
        self.cluster.node_mut(node).excuse.set(false);
    }
}

fn file_error(path: &Path, source: io::Error) -> ClusterError {
    ClusterError::Folder {
        path: path.to_owned(),
        source,
    }
}
