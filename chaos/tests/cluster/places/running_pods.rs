//! Runs on an external etcd cluster in pods of Kubernetes, for which the hosts of the lab stand in.

use nix::sys::signal::Signal;

use super::lab::{Lab, end_run};
use super::run_until_injected;
use super::running::{ISOLATED_LEADER, ON_ETCD, pass_leader_isolated};
use crate::runs::Scratch;

/// The hosts with the cluster as pods.
const RUNNING_PODS: &str = "running_pods.yaml";

#[test]
#[ignore = "needs root, Python 3.10, sshd, nftables and etcd (Debian: openssh-server, nftables, etcd-server)"]
fn a_cluster_in_pods_passes_and_serves_after_a_killed_run() {
    let lab = Lab::with_running_etcd();
    for host in ["h1", "h2", "h3"] {
        // The label of the pod has to be enough.
        lab.on(host, "rm /etc/whitewater-allowed");
    }
    pass_leader_isolated(&lab, RUNNING_PODS);
    let scratch = Scratch::new();
    let run = run_until_injected(&lab, RUNNING_PODS, &scratch, ISOLATED_LEADER, &ON_ETCD);
    assert_eq!(lab.tables().len(), 3);
    end_run(run, Signal::SIGKILL);
    lab.wait_until_clean();
}
