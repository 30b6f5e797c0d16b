//! Runs of the `chaos` program on PostgreSQL with Patroni.

use std::fs;

use record::CheckStatus;

use crate::runs::{Scratch, text};

#[test]
#[ignore = "needs PostgreSQL, Patroni and etcd (Debian: postgresql patroni etcd-server python3-etcd)"]
fn no_transaction_is_lost_with_the_leader_in_synchronous_mode() {
    let scratch = Scratch::new();
    let path = scratch.folder.path().join("scenario.yaml");
    fs::write(
        &path,
        "name: postgres\nduration: 20s\ncluster: { target: postgres, with: { synchronous_mode: true } }\n\
         workload: { rate: 200/s, clients: 8, mix: { put: 50, get: 40, cas: 5, delete: 5 } }\nfaults:\n  \
         - kill: { target: leader, at: 2s, for: 1s }\n",
    )
    .unwrap();
    let output = scratch.run(&path.display().to_string(), &["--seed", "7"]);
    let printed = text(&output.stdout) + &text(&output.stderr);
    assert_eq!(output.status.code(), Some(0), "{printed}");
    let verdict = scratch.verdict();
    for name in ["lost_writes", "converges", "faults_effective"] {
        let check = verdict.checks.iter().find(|check| check.name == name);
        let status = check.map(|check| check.status);
        assert_eq!(status, Some(CheckStatus::Pass), "{name}: {printed}");
    }
    scratch.wait_until_gone();
}
