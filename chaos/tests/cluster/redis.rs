//! Runs on Redis with Sentinel, whose primary is cut off while clients stay with it.

use reports::record::CheckStatus;

use crate::runs::{Scratch, from_gallery, printed, without_deadlines};

/// The status of `lost_writes` in a scenario of the gallery.
fn lost_writes(name: &str) -> CheckStatus {
    let scratch = Scratch::new();
    let file = scratch.write(&without_deadlines(&from_gallery(name)));
    println!("{}", printed(&scratch.run(&file, &["--seed", "7"]), 0));
    scratch.wait_until_gone();
    scratch.status_of("lost_writes")
}

#[test]
#[ignore = "needs Redis (Debian: redis-server)"]
fn a_failover_loses_acknowledged_writes() {
    assert_eq!(lost_writes("redis-failover"), CheckStatus::NotPromised);
}

#[test]
#[ignore = "needs Redis (Debian: redis-server)"]
fn a_failover_loses_nothing_if_writes_wait_for_a_replica() {
    assert_eq!(lost_writes("redis-failover-wait"), CheckStatus::Pass);
}
