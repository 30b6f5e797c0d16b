//! Local clusters of replicated stores: they start, serve requests, and leave no traces.

use std::time::Instant;

use engine::client::{Call, Client, ClientOptions};
use stores::outcome::Answer;

use crate::local_clusters::{
    TEST_TIMEOUT, Traces, cas, check_answers, check_store, client, delete, execute, get, options, put, read,
    start,
};

#[tokio::test]
async fn a_cluster_of_the_reference_store_works_and_leaves_no_traces() {
    let cluster = start("raft://", &options()).await.unwrap();
    let traces = Traces::of(&cluster);
    assert_eq!(cluster.nodes().len(), 3);
    assert_eq!(cluster.pids()[2].0, "n3");
    let message = cluster.description().to_string();
    let store = concat!("whitewater ", env!("CARGO_PKG_VERSION"), ",");
    assert!(message.starts_with(store), "{message}");
    assert!(message.contains("3 nodes") && message.contains("synced"), "{message}");
    check_store(&cluster).await;
    cluster.check().await.unwrap();
    cluster.stop().await.unwrap();
    traces.assert_none();
}

#[tokio::test]
async fn a_cluster_of_a_store_file_works_and_leaves_no_traces() {
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../chaos/tests/cluster/own_store/tiny.yaml");
    let cluster = start(&format!("{file}?election=0.5"), &options()).await.unwrap();
    let (traces, about) = (Traces::of(&cluster), cluster.description());
    assert_eq!(about.software, "tiny 1.2.3");
    assert!(about.flags.contains(&"--election=0.5".to_owned()), "{about:?}");
    let client = client(&cluster);
    execute(&client, put("k", "one")).await;
    let answer = execute(&client, get("k")).await;
    assert!(format!("{answer:?}").contains("\"one\""), "{answer:?}");
    cluster.stop().await.unwrap();
    traces.assert_none();
}

#[tokio::test]
#[ignore = "needs etcd (Debian: etcd-server)"]
async fn a_cluster_of_etcd_works_and_leaves_no_traces() {
    let cluster = start("etcd://", &options()).await.unwrap();
    let traces = Traces::of(&cluster);
    assert_eq!(cluster.nodes().len(), 3);
    let about = cluster.description();
    assert!(about.software.starts_with("etcd 3."), "{about:?}");
    assert!(about.flags.contains(&"--initial-cluster".to_owned()), "{about:?}");
    // The process must be etcd itself rather than a launcher, or sampling would measure the wrong process.
    for (name, pid) in cluster.pids() {
        let command = std::fs::read_to_string(format!("/proc/{pid}/comm")).unwrap();
        assert_eq!(command.trim(), "etcd", "{name}");
    }
    check_store(&cluster).await;
    cluster.check().await.unwrap();
    cluster.stop().await.unwrap();
    traces.assert_none();
}

#[tokio::test]
#[ignore = "needs redis-server"]
async fn a_cluster_of_redis_works_and_leaves_no_traces() {
    let cluster = start("redis://?wait=2&appendonly=yes", &options()).await.unwrap();
    let traces = Traces::of(&cluster);
    let about = cluster.description();
    assert!(about.software.starts_with("Redis "), "{about:?}");
    assert!(about.flags.join(" ").contains("--appendonly yes"), "{about:?}");
    let client = client(&cluster);
    check_answers(&client).await;
    // The other nodes are replicas: they refuse writes, also those that would change nothing, and linearizable reads.
    for call in [put("k", "four"), cas("k", Some("one"), "four"), get("k")] {
        let options = ClientOptions {
            route: engine::client::Route::Endpoint(1),
            retries: Some(0),
            ..ClientOptions::default()
        };
        let endpoints = cluster.endpoints();
        let replica = Client::of(cluster.target().clone(), &endpoints, options).unwrap();
        let result = replica.execute(&call, Instant::now() + TEST_TIMEOUT).await;
        let stores::outcome::Outcome::Failed(failure) = result.outcome else {
            panic!("{call:?}: {:?}", result.outcome);
        };
        assert!(failure.detail.contains("READONLY"), "{failure}");
    }
    cluster.check().await.unwrap();
    cluster.stop().await.unwrap();
    traces.assert_none();
}

#[tokio::test]
#[ignore = "needs nats-server"]
async fn a_cluster_of_nats_works_and_leaves_no_traces() {
    let cluster = start("nats://?max_file=1G", &options()).await.unwrap();
    let traces = Traces::of(&cluster);
    assert_eq!(cluster.nodes().len(), 3);
    let about = cluster.description();
    assert!(about.software.starts_with("NATS 2."), "{about:?}");
    check_store(&cluster).await;
    // Any replica answers a serializable read, perhaps with an older state.
    let options = ClientOptions { reads: engine::client::Reads::Serializable, ..ClientOptions::default() };
    let any = Client::of(cluster.target().clone(), &cluster.endpoints(), options).unwrap();
    let Answer::Read { value: None, .. } = execute(&any, get("never written")).await else {
        panic!("the key is absent");
    };
    cluster.check().await.unwrap();
    cluster.stop().await.unwrap();
    traces.assert_none();
}

#[tokio::test]
#[ignore = "needs PostgreSQL and Patroni (Debian: postgresql patroni etcd-server python3-etcd)"]
async fn a_cluster_of_postgres_works_and_leaves_no_traces() {
    let cluster = start("postgres://?synchronous_mode=true", &options()).await.unwrap();
    let traces = Traces::of(&cluster);
    let about = cluster.description();
    assert!(about.software.starts_with("PostgreSQL "), "{about:?}");
    assert!(about.durability.contains("on a standby"), "{about:?}");
    let client = client(&cluster);
    let nodes = client.presence_of_all(TEST_TIMEOUT).await.into_iter().map(Result::unwrap);
    let leads: Vec<bool> = nodes.map(|status| status.node == status.leader).collect();
    assert_eq!((leads.len(), leads.iter().filter(|leads| **leads).count()), (3, 1));
    check_answers(&client).await;
    let endpoints = cluster.endpoints();
    cluster.check().await.unwrap();
    cluster.stop().await.unwrap();
    traces.assert_none();
    // The servers are no children of this process.
    for endpoint in endpoints {
        assert!(std::net::TcpStream::connect(&endpoint).is_err(), "{endpoint}");
    }
}

#[tokio::test]
#[ignore = "needs MariaDB and Galera (Debian: mariadb-server galera-4 rsync)"]
async fn a_cluster_of_galera_works_and_leaves_no_traces() {
    let cluster = start("galera://?innodb_flush_log_at_trx_commit=2", &options()).await.unwrap();
    let traces = Traces::of(&cluster);
    let about = cluster.description();
    assert!(about.software.starts_with("MariaDB "), "{about:?}");
    assert!(about.durability.contains("innodb_flush_log_at_trx_commit"), "{about:?}");
    let client = client(&cluster);
    check_answers(&client).await;
    // The nodes form one cluster: a write to one node is visible at all of them.
    execute(&client, put("shared", "one")).await;
    for endpoint in cluster.endpoints() {
        let node = Client::of(cluster.target().clone(), &[endpoint], ClientOptions::default()).unwrap();
        assert_eq!(execute(&node, get("shared")).await, read(Some("one")));
    }
    cluster.check().await.unwrap();
    cluster.stop().await.unwrap();
    traces.assert_none();
}

#[tokio::test]
#[ignore = "needs zookeeper"]
async fn a_cluster_of_zookeeper_works_and_leaves_no_traces() {
    let cluster = start("zookeeper://?sync=true", &options()).await.unwrap();
    let traces = Traces::of(&cluster);
    let about = cluster.description();
    assert!(about.software.starts_with("ZooKeeper 3."), "{about:?}");
    let client = client(&cluster);
    let nodes = client.presence_of_all(TEST_TIMEOUT).await;
    let nodes: Vec<_> = nodes.into_iter().map(Result::unwrap).collect();
    let names: Vec<_> = nodes.iter().map(|presence| presence.node.as_str()).collect();
    assert_eq!(names, ["1", "2", "3"]);
    let leads = |presence: &&stores::target::NodeStatus| presence.leader == presence.node;
    assert_eq!(nodes.iter().filter(leads).count(), 1, "{nodes:?}");

    let mut last = 0;
    let key = "a/../key with ä%";
    let found = |value: Option<&str>| value.map(str::to_owned);
    for (call, kind, value) in [
        (delete(key), "absent", None),
        (get(key), "read", None),
        (cas(key, Some("one"), "two"), "mismatch", None),
        (put(key, "one"), "changed", None),
        (get(key), "read", Some("one")),
        (cas(key, None, "two"), "mismatch", Some("one")),
        (cas(key, Some("one"), ""), "changed", None),
        // An empty value differs from an absent one.
        (get(key), "read", Some("")),
        (cas(key, None, "two"), "mismatch", Some("")),
        (delete(key), "changed", None),
        (delete(key), "absent", None),
        (get(key), "read", None),
        (cas(key, None, "three"), "changed", None),
        (get(key), "read", Some("three")),
    ] {
        let answer = execute(&client, call.clone()).await;
        let index = answer.index();
        let expected = match kind {
            "absent" => Answer::Deleted { index, existed: false },
            "read" => Answer::Read { value: found(value), index },
            "mismatch" => Answer::Mismatch { current: found(value), index },
            _ if matches!(call, Call::Put { .. }) => Answer::Written { index },
            _ if matches!(call, Call::Delete { .. }) => Answer::Deleted { index, existed: true },
            _ => Answer::Swapped { index },
        };
        assert_eq!(answer, expected, "{call:?}");
        match (kind, value) {
            ("changed", _) => assert!(index > last, "{call:?}"),
            // The value that was found comes from the last change.
            (_, Some(_)) => assert_eq!(index, last, "{call:?}"),
            _ => assert!(index >= last, "{call:?}"),
        }
        last = index;
    }
    cluster.check().await.unwrap();
    cluster.stop().await.unwrap();
    traces.assert_none();
}
