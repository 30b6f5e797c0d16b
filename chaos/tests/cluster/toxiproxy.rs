//! A run whose links lead through a real toxiproxy-server.

use record::CheckStatus;

use crate::runs::toxiproxy::Server;
use crate::runs::{Scratch, faults};

#[test]
#[ignore = "needs toxiproxy-server"]
fn a_real_toxiproxy_server_cuts_and_delays_links() {
    let (server, scratch) = (Server::start(), Scratch::new());
    let scenario = "name: links\nduration: 16s\nworkload: { rate: 200/s, clients: 16 }\nchecks: { recovers_within: 3s }\nfaults:\n  \
                    - partition: { shape: isolate, mode: drop, target: leader, at: 1s, for: 2s }\n  \
                    - partition: { shape: isolate, mode: jam, target: leader, at: 5s, for: 2s }\n  \
                    - latency: { target: all, delay: 40ms, at: 10s, for: 2s }\n";
    scratch.pass_in_time(scenario, &["--toxiproxy", &server.url]);
    assert_eq!(scratch.status_of("faults_effective"), CheckStatus::Pass);
    assert_eq!(faults(&scratch).len(), 3);
}
