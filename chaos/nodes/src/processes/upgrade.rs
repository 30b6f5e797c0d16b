//! Gives nodes other settings or programs, and proves that they differ.

use scenario::testbed::{Injection, Relaunch, Relaunched, Result};

use crate::cluster::Cluster;

pub(super) async fn reconfigure(
    cluster: &mut Cluster,
    relaunch: &Relaunch,
    injection: &mut Injection<'_>,
) -> Result {
    for &node in injection.nodes {
        let process = cluster.node_mut(node);
        let Relaunched { versions, mut changes } = process.as_node().reconfigure(relaunch.clone()).await?;
        let name = process.name().to_owned();
        let upgrade = versions.0.zip(versions.1).filter(|(old, new)| old != new);
        injection.remark = Some(match &upgrade {
            Some((_, new)) => format!("back as {new}"),
            None if *relaunch == Relaunch::default() => "back as at first".to_owned(),
            None => format!("back with {relaunch}"),
        });
        if let Some((old, new)) = upgrade {
            changes.insert(0, format!("its version, from {old} to {new}"));
            cluster.note_version(new);
        }
        if changes.is_empty() {
            injection.add_evidence(false, format!("{name} was to come back with {relaunch}, but neither its version nor how it starts differs"));
        } else {
            injection.add_evidence(
                true,
                format!("for the restart of {name}, this has changed: {}", changes.join("; ")),
            );
        }
    }
    Ok(())
}
