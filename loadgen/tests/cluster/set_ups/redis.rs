//! Redis while slots move, primaries fail and replicas are away.

use std::time::Instant;

use engine::client::{Client, ClientOptions};
use nix::sys::signal::Signal;
use stores::endpoints::Endpoints;
use stores::outcome::{Answer, Outcome};

use super::{REDIS_CLUSTER, SetUp};
use crate::local_clusters::{TEST_TIMEOUT, cas, delete, execute, get, put, read};

fn client(url: &str) -> Client {
    let endpoints: Endpoints = url.parse().unwrap();
    let options = ClientOptions { timeout: TEST_TIMEOUT, ..ClientOptions::default() };
    Client::of(endpoints.target().clone(), endpoints.addresses(), options).unwrap()
}

/// The slot of `{b}` belongs to the first server, which has begun to migrate it to the second.
const MIGRATION: &str =
    "redis-cli -p $P1 cluster setslot 3300 importing $(redis-cli -p $P0 cluster myid) | grep OK
    redis-cli -p $P0 cluster setslot 3300 migrating $(redis-cli -p $P1 cluster myid) | grep OK
    redis-cli -p $P0 migrate 127.0.0.1 $P1 '{b}moved' 0 60000 | grep OK";
const MIGRATION_ENDS: &str = "redis-cli -p $P0 migrate 127.0.0.1 $P1 '{b}stays' 0 60000
    for p in $P1 $P0 $P2; do redis-cli -p $p cluster setslot 3300 node $(redis-cli -p $P1 cluster myid) | grep OK; done";

#[tokio::test]
#[ignore = "needs redis-server"]
async fn keys_are_followed_through_a_migration_and_the_loss_of_the_seed() {
    let lab = REDIS_CLUSTER.start();
    let client = client(&format!("redis://{}?wait=1", lab.address(0)));
    assert_eq!(client.presence_of_all(TEST_TIMEOUT).await.len(), 6);
    // The last key stays with the first server.
    for key in ["{b}moved", "{b}stays", "f"] {
        execute(&client, put(key, "old")).await;
    }
    lab.until(MIGRATION);
    for key in ["{b}moved", "{b}stays"] {
        let swapped = execute(&client, cas(key, Some("old"), "new")).await;
        assert_eq!(swapped, Answer::Swapped { index: 0 });
    }
    lab.until(MIGRATION_ENDS);
    for key in ["{b}moved", "{b}stays"] {
        assert_eq!(execute(&client, get(key)).await, read(Some("new")));
    }
    lab.signal(0, Signal::SIGKILL);
    lab.until("! redis-cli -p $P0 ping");
    // The first read may find its connection closed.
    client.get("f", Instant::now() + TEST_TIMEOUT).await;
    assert_eq!(execute(&client, get("f")).await, read(Some("old")));
}

#[tokio::test]
#[ignore = "needs redis-server"]
async fn a_deletion_of_nothing_is_not_confirmed_without_the_replica() {
    let pair = SetUp {
        servers: &["exec $REDIS --port $PORT", "exec $REDIS --port $PORT --replicaof 127.0.0.1 $P0"],
        prepare: &["printf 'set a b\\nwait 1 100\\n' | redis-cli -p $P0 | grep -x 1"],
        loads: &[],
    };
    let lab = pair.start();
    let client = client(&format!("redis://{}?wait=1", lab.address(0)));
    let absent = Answer::Deleted { index: 0, existed: false };
    assert_eq!(execute(&client, delete("k")).await, absent);
    lab.signal(1, Signal::SIGSTOP);
    let outcome = client.delete("k", Instant::now() + TEST_TIMEOUT).await.outcome;
    assert!(
        matches!(&outcome, Outcome::Unknown(failure) if failure.detail.contains("only 0 of 1")),
        "{outcome:?}"
    );
    assert_eq!(execute(&client, get("k")).await, read(None));
}
