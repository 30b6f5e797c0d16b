//! Runs of the `chaos` program on PostgreSQL with Patroni.

use crate::runs::Scratch;

#[test]
#[ignore = "needs PostgreSQL, Patroni and etcd (Debian: postgresql patroni etcd-server python3-etcd)"]
fn no_transaction_is_lost_with_the_leader_in_synchronous_mode() {
    let scratch = Scratch::new();
    let scenario = "name: postgres\nduration: 20s\ncluster: { target: postgres, with: { synchronous_mode: true } }\n\
        workload: { rate: 200/s, clients: 8, mix: { put: 50, get: 40, cas: 5, delete: 5 } }\n\
        faults: [kill: { target: leader, at: 2s, for: 1s }]\n";
    scratch.ends(scenario, &["--seed", "7"], 0);
    scratch.assert_pass(&["lost_writes", "converges", "faults_effective"]);
}
