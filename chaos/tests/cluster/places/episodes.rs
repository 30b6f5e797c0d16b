//! Drawn episodes, with groups of clients and a measured failover time, on hosts and on an external cluster.

use record::RunFolder;

use super::lab::Lab;
use super::running::{ON_ETCD, RUNNING};
use super::verdicts::expect_pass;
use super::{ALL, scenario};
use crate::runs::Scratch;

fn pass_drawn_episodes(lab: &Lab, place: &str, more: &[&str]) {
    let scratch = Scratch::new();
    let file = scenario(&scratch, "duration: 40s\nfaults: { episodes: 3 }\n");
    let arguments = [&[file.as_str(), "--seed", "2"], more].concat();
    let output = lab.run(place, &scratch, &arguments).output().unwrap();
    expect_pass(&scratch.out(), &output);
    let episodes = RunFolder::open(scratch.out()).unwrap().read_episodes().unwrap();
    assert!(!episodes.runs.is_empty(), "{output:?}");
    lab.wait_until_clean();
}

#[test]
#[ignore = "needs root and sshd (Debian: openssh-server)"]
fn drawn_episodes_pass_on_hosts() {
    pass_drawn_episodes(&Lab::with_hosts(), ALL, &[]);
}

#[test]
#[ignore = "needs root, sshd, nftables and etcd (Debian: openssh-server, nftables, etcd-server)"]
fn drawn_episodes_pass_on_an_external_cluster_and_leave_its_data_as_it_was() {
    let lab = Lab::with_running_etcd();
    let before = lab.keys();
    pass_drawn_episodes(&lab, RUNNING, &ON_ETCD);
    assert_eq!(lab.keys(), before);
}

#[test]
#[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
#[ignore = "needs root and sshd (Debian: openssh-server)"]
fn the_faults_of_the_tracer_are_proven_on_hosts() {
    use crate::traced::runs::{STORE, assert_proven, with_every_fault};
    let (lab, scratch) = (Lab::with_hosts(), Scratch::new());
    let file = scratch.write(&with_every_fault());
    assert_proven(&scratch, &lab.run(ALL, &scratch, &[&file, "--target", STORE]).output().unwrap());
    lab.wait_until_clean();
}
