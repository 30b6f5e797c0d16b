//! A snapshot that is corrupted on the disk of a running node is noticed when it is needed, and another one takes its place.
use std::fs;
use std::path::{Path, PathBuf};

use crate::common::{Cluster, channel, eventually, timed};
use proto::raft::TakeSnapshotRequest;
use proto::raft::admin_service_client::AdminServiceClient;
use server::damage_report::DamageReport;

/// Asks a node for a snapshot; returns where it ends.
async fn take_snapshot(cluster: &Cluster, at: usize) -> u64 {
    let mut admin = AdminServiceClient::new(channel(cluster.ports[at]));
    let taken = admin.take_snapshot(timed(TakeSnapshotRequest {})).await;
    taken.unwrap().into_inner().last_index
}

/// The snapshots of a node whose names start with `begin`.
fn snapshots(data_dir: &Path, begin: &str) -> Vec<PathBuf> {
    let items = fs::read_dir(data_dir.join("snapshots")).unwrap();
    let paths = items.map(|item| item.unwrap().path());
    paths.filter(|path| path.file_name().unwrap().to_str().unwrap().starts_with(begin)).collect()
}

/// Flips a bit in the middle of the only snapshot of a node; returns the file as it was.
fn damage(data_dir: &Path) -> (PathBuf, Vec<u8>) {
    let mut found = snapshots(data_dir, "snap-");
    let path = found.pop().unwrap();
    assert!(found.is_empty());
    let intact = fs::read(&path).unwrap();
    let mut bytes = intact.clone();
    bytes[intact.len() / 2] ^= 1;
    fs::write(&path, bytes).unwrap();
    (path, intact)
}

/// A cluster whose third node is down and needs a snapshot, which is damaged on both others. Also returns the node that is down.
async fn in_need_of_a_damaged_snapshot(flags: &str) -> (Cluster, usize) {
    let mut cluster = Cluster::start_with(3, &format!("--snapshot-trailing 0 {flags}")).await;
    let away = (cluster.leader().await + 1) % 3;
    cluster.kill(away);
    for value in 0..20 {
        cluster.cluster_client().put("key", &value.to_string()).await;
    }
    // Whichever of the two leads when the third comes back has nothing but a damaged snapshot.
    let others = [(away + 1) % 3, (away + 2) % 3];
    eventually("snapshots in place of both logs", async || {
        // The leader keeps its log for a follower that it still takes for alive, so one snapshot may not be enough.
        cluster.cluster_client().put("more", "1").await;
        for at in others {
            take_snapshot(&cluster, at).await;
        }
        for at in others {
            let status = cluster.status(at).await.map_err(|status| status.to_string())?;
            if status.log_start_index < status.last_index {
                return Err(format!("{status:?}"));
            }
        }
        Ok(())
    })
    .await;
    for at in others {
        damage(&cluster.data_dir(at));
    }
    (cluster, away)
}

#[tokio::test]
async fn a_follower_that_needs_a_snapshot_gets_a_new_one_if_the_leaders_is_damaged() {
    let (mut cluster, away) = in_need_of_a_damaged_snapshot("").await;
    cluster.launch(away);
    cluster.converge().await;
    let others = [(away + 1) % 3, (away + 2) % 3];
    let aside = others.map(|at| snapshots(&cluster.data_dir(at), "damaged-").len());
    assert!(aside.iter().sum::<usize>() > 0, "the damaged one is kept aside");
}

#[cfg(any(debug_assertions, feature = "mutants"))]
#[tokio::test]
#[ignore = "needs time"]
async fn slow_a_damaged_snapshot_that_nobody_checks_is_sent_again_and_again() {
    let (mut cluster, away) = in_need_of_a_damaged_snapshot("--mutant M52").await;
    cluster.launch(away);
    eventually("a snapshot that does not arrive", async || {
        let others = [(away + 1) % 3, (away + 2) % 3];
        let logs = others.map(|at| cluster.nodes[at].as_ref().unwrap().log());
        let failed = logs.map(|log| log.matches("the snapshot was not sent").count());
        (failed.iter().sum::<usize>() >= 3).then_some(()).ok_or(format!("{failed:?}"))
    })
    .await;
    for at in 0..3 {
        assert_eq!(snapshots(&cluster.data_dir(at), "damaged-").len(), 0);
    }
}

#[tokio::test]
async fn a_snapshot_that_is_asked_for_is_written_again_if_the_file_is_damaged() {
    let mut cluster = Cluster::start(1).await;
    cluster.cluster_client().put("key", "value").await;
    let index = take_snapshot(&cluster, 0).await;
    let data_dir = cluster.data_dir(0);
    let (path, intact) = damage(&data_dir);
    assert_eq!(take_snapshot(&cluster, 0).await, index, "nothing was written since");
    assert!(fs::read(&path).unwrap() == intact);
    assert_eq!(snapshots(&data_dir, "damaged-").len(), 1);
    assert_eq!(damage_reports(&mut cluster), [DamageReport::SnapshotSetAside]);
    let written = fs::metadata(&path).unwrap().modified().unwrap();
    assert_eq!(take_snapshot(&cluster, 0).await, index);
    assert_eq!(fs::metadata(&path).unwrap().modified().unwrap(), written, "an intact one stays");
    cluster.node(0).kill();
}

/// What the process of the first node has reported in its log.
fn damage_reports(cluster: &mut Cluster) -> Vec<DamageReport> {
    let log = cluster.node(0).log();
    log.lines().filter_map(DamageReport::in_line).collect()
}

#[tokio::test]
async fn a_repair_is_reported_by_a_field_in_each_format_of_the_log() {
    for format in ["text", "json"] {
        let mut cluster = Cluster::start(1).await;
        cluster.cluster_client().put("key", "value").await;
        assert_eq!(damage_reports(&mut cluster), []);
        cluster.kill(0);
        // The header of a segment has a second copy.
        let segment = cluster.data_dir(0).join("wal/wal-000000000001.seg");
        let mut bytes = fs::read(&segment).unwrap();
        bytes[0] ^= 1;
        fs::write(&segment, bytes).unwrap();
        cluster.launch_with(0, &format!("--log-format {format}"));
        cluster.cluster_client().put("key", "again").await;
        assert_eq!(damage_reports(&mut cluster), [DamageReport::Repaired], "{format}");
    }
}
