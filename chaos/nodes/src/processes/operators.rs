//! Transfers and snapshots by the `operators` of a store file. What the store answers proves nothing: the samples show a transfer, and a
//! file shows a snapshot.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use record::Evidence;
use scenario::monitor::{Monitor, SAMPLE_INTERVAL};
use scenario::store::{Operators, Order, StoreKind};
use scenario::testbed::evidence_of;
use stores::target::Plan;
use tokio::time::{Instant, sleep};

use crate::cluster::Cluster;
use crate::cluster::damage::files_in;

/// Time to wait for the effect of a request that the store has accepted.
const EFFECT_TIMEOUT: Duration = Duration::from_secs(10);

/// All that a request needs, so that it can run in the background.
pub(super) struct Operator {
    kind: Arc<dyn StoreKind>,
    pub(super) plan: Plan,
    monitor: Monitor,
    lacks_own_names: bool,
}

impl Operator {
    /// `None` for a store without a file.
    pub(super) fn of(cluster: &Cluster, monitor: &Monitor) -> Option<Operator> {
        cluster.kind().operators()?;
        Some(Operator {
            kind: Arc::clone(cluster.kind()),
            plan: cluster.plan_for_operators(),
            monitor: monitor.clone(),
            lacks_own_names: cluster.lacks_own_names(),
        })
    }

    pub(super) fn requests(&self) -> &dyn Operators {
        self.kind.operators().expect("it was made for a store that has them")
    }

    pub(super) async fn transfer(&self, leader: usize, successor: usize) -> Evidence {
        let name = &self.plan.seats[successor].name;
        let asked = self.requests().ask(&self.plan, Order::Transfer, leader, successor).await;
        let leads = || (self.monitor.leader() == Some(successor)).then_some(());
        let leader = &self.plan.seats[leader].name;
        match observed(asked, leads).await {
            Ok(()) => evidence_of(true, format!("{leader} transferred leadership; {name} leads")),
            Err(why) => {
                let hint = if self.lacks_own_names {
                    "; the members do not report their names, so the request had those of the run"
                } else {
                    ""
                };
                evidence_of(false, format!("{leader} did not transfer leadership to {name}: {why}{hint}"))
            }
        }
    }

    pub(super) async fn snapshot(&self, node: usize) -> Evidence {
        let (name, before) = (&self.plan.seats[node].name, self.snapshot_files(node));
        let asked = self.requests().ask(&self.plan, Order::Snapshot, node, node).await;
        let new = || self.snapshot_files(node).into_iter().find(|file| !before.contains(file));
        match observed(asked, new).await {
            Ok((path, _)) => evidence_of(true, format!("{name} wrote the snapshot {}", path.display())),
            Err(why) => {
                evidence_of(false, format!("{name} wrote no file that matches `snapshot_file`: {why}"))
            }
        }
    }

    fn snapshot_files(&self, node: usize) -> Vec<(PathBuf, SystemTime)> {
        let data = &self.plan.seats[node].data;
        let mut files = files_in(data);
        files.retain(|(path, _)| path.strip_prefix(data).is_ok_and(|path| self.requests().is_snapshot(path)));
        files
    }
}

/// Waits for the effect of a request. A failed request may still have taken effect, so it gets a short wait too.
async fn observed<T>(asked: Result<(), String>, effect: impl Fn() -> Option<T>) -> Result<T, String> {
    let limit = if asked.is_ok() { EFFECT_TIMEOUT } else { 2 * SAMPLE_INTERVAL };
    let deadline = Instant::now() + limit;
    loop {
        match effect() {
            Some(found) => return Ok(found),
            None if Instant::now() < deadline => sleep(SAMPLE_INTERVAL / 2).await,
            None => {
                return asked
                    .and(Err(format!("it accepted the request, but had not done so after {limit:?}")));
            }
        }
    }
}
