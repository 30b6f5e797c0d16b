//! Faults that end a process and change the data that its successor finds on disk.

use judge::facts::unreported_damage;
use record::Evidence;
use scenario::monitor::Monitor;
use scenario::testbed::{Injection, PowerCut, Result, evidence_of};
use server::damage_report::DamageReport;
use server::faults::{Command, DamageKind, Damaged};

use super::process;
use crate::cluster::{Cluster, NodeProcess};

/// Cuts the power of all nodes at the same moment. With `torn`, some unsynced data survives.
pub(super) async fn cut(
    cluster: &mut Cluster,
    monitor: &Monitor,
    torn: bool,
    injection: &mut Injection<'_>,
) -> Result {
    let (leader, seed) = (monitor.leader(), torn.then(|| injection.seed()));
    for &node in injection.nodes {
        let torn = seed.map(|seed| seed.wrapping_add(node as u64));
        cluster.node_mut(node).cut_power(torn).await?;
    }
    let (mut result, mut cut) = (Ok(()), PowerCut::default());
    for &node in injection.nodes {
        let ended = cluster.node_mut(node).await_power_off().await;
        monitor.set_down(node, cluster.nodes()[node].pid().is_none());
        match ended {
            Ok((pid, loss)) => {
                let who = process::describe(cluster, node, pid, leader);
                injection.evidence.push(cut.record_loss(&who, loss));
            }
            // Continue: the other nodes have lost their power as well.
            Err(error) => result = result.and(Err(error)),
        }
    }
    if result.is_ok() {
        cut.conclude(None, injection);
    }
    result
}

/// Damages the log of each node and kills it, so that its next process reads the damaged data.
pub(super) async fn damage(
    cluster: &mut Cluster,
    monitor: &Monitor,
    kind: DamageKind,
    injection: &mut Injection<'_>,
) -> Result {
    let seed = injection.seed();
    for &node in injection.nodes {
        let process = cluster.node_mut(node);
        let seed = seed.wrapping_add(node as u64);
        process.send_command(Command::Damage { rot: kind, seed }).await?;
        let damaged = process.answer().await?.damaged;
        let killed = process.kill().await;
        monitor.set_down(node, true);
        killed?;
        let process = cluster.node_mut(node);
        injection.evidence.push(match damaged {
            Some(damaged) => verify_damage(&damaged, process).await,
            None => evidence_of(false, format!("{} did not report what it damaged", process.name())),
        });
    }
    Ok(())
}

/// Checks that the byte on disk is the one that the node claims to have written.
async fn verify_damage(damaged: &Damaged, process: &mut NodeProcess) -> Evidence {
    let Damaged { file, offset, before, after } = damaged;
    let (path, node) = (file.display(), process.name().to_owned());
    match process.as_node().read_byte(file.clone(), *offset).await {
        Ok(byte) => {
            let what = format!(
                "byte {offset} of {path} of {node} was {before:#04x} and is {byte:#04x} now; the node was killed"
            );
            evidence_of(byte == *after && after != before, what)
        }
        Err(error) => evidence_of(false, format!("{path} of {node} cannot be read: {error}")),
    }
}

/// Restarts nodes on damaged logs, and checks whether they report the damage.
pub(super) async fn restart_damaged(
    cluster: &mut Cluster,
    monitor: &Monitor,
    injection: &mut Injection<'_>,
) -> Result {
    let mut logs = Vec::new();
    for &node in injection.nodes {
        logs.push((node, cluster.node_mut(node).log().await?.len()));
    }
    process::restart(cluster, injection.nodes, monitor, &mut injection.evidence).await?;
    for (node, before) in logs {
        let process = cluster.node_mut(node);
        let log = process.log().await?;
        let log = log.get(before..).unwrap_or_default();
        let noticed = log.lines().find(|line| DamageReport::in_line(line).is_some());
        // Neutral: the data on disk proves the fault; this shows how the store handles it.
        let what = noticed.map_or_else(
            || unreported_damage(process.name()),
            |line| format!("{} noticed the damage: {line}", process.name()),
        );
        if noticed.is_none() {
            injection.overlooked.push(process.name().to_owned());
        }
        injection.notes(what);
    }
    Ok(())
}
