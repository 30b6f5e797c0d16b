//! Starts local clusters, and checks what all of them have in common.

#![allow(
    dead_code,
    unreachable_pub,
    clippy::unwrap_used,
    reason = "each test file is a separate crate and uses only part of this; a failed unwrap fails the test"
)]

use std::path::PathBuf;
use std::time::{Duration, Instant};

use engine::client::{Call, Client, ClientOptions};
use nix::sys::signal::kill;
use nix::unistd::Pid;
use record::Operation;
use stores::endpoints::Endpoints;
use stores::outcome::Answer;
use stores::target::{LocalCluster, LocalError, LocalOptions};

/// Timeout for everything that must happen eventually.
pub const TEST_TIMEOUT: Duration = Duration::from_secs(60);

pub const EXECUTABLE: &str = env!("CARGO_BIN_EXE_loadgen");

pub fn options() -> LocalOptions {
    LocalOptions { executable: Some(EXECUTABLE.into()), ..LocalOptions::default() }
}

pub async fn start(url: &str, options: &LocalOptions) -> Result<LocalCluster, LocalError> {
    let endpoints: Endpoints = url.parse().unwrap();
    assert!(endpoints.wants_local_cluster());
    LocalCluster::start(endpoints.target().clone(), options).await
}

pub fn client(cluster: &LocalCluster) -> Client {
    let target = cluster.target().clone();
    Client::of(target, &cluster.endpoints(), ClientOptions::default()).unwrap()
}

/// Executes an operation that must succeed.
pub async fn execute(client: &Client, call: Call) -> Answer {
    let result = client.execute(&call, Instant::now() + TEST_TIMEOUT).await;
    let answer = result.answer().cloned();
    answer.unwrap_or_else(|| panic!("{call:?}: {:?}", result.outcome))
}

pub fn is_running(pid: u32) -> bool {
    kill(Pid::from_raw(pid as i32), None).is_ok()
}

/// Processes and directory of a cluster, which must be gone after it.
pub struct Traces {
    pub pids: Vec<u32>,
    pub folder: PathBuf,
}

impl Traces {
    pub fn of(cluster: &LocalCluster) -> Traces {
        let traces = Traces {
            pids: cluster.nodes().iter().map(|node| node.pid).collect(),
            folder: cluster.folder().to_owned(),
        };
        assert!(traces.pids.iter().all(|pid| is_running(*pid)));
        assert!(traces.folder.is_dir());
        traces
    }

    #[track_caller]
    pub fn assert_none(&self) {
        for pid in &self.pids {
            assert!(!is_running(*pid), "process {pid} still exists");
        }
        assert!(!self.folder.exists(), "{} still exists", self.folder.display());
    }
}

pub fn put(key: &str, value: &str) -> Call {
    Call::Put { key: key.into(), value: value.into() }
}

pub fn get(key: &str) -> Call {
    Call::Get { key: key.into() }
}

pub fn cas(key: &str, expected: Option<&str>, value: &str) -> Call {
    Call::Cas { key: key.into(), expected: expected.map(str::to_owned), value: value.into() }
}

pub fn delete(key: &str) -> Call {
    Call::Delete { key: key.into() }
}

/// The result of a read, by a store without indexes.
pub fn read(value: Option<&str>) -> Answer {
    Answer::Read { value: value.map(str::to_owned), index: 0 }
}

/// Checks every operation on an absent key `k`, which is `three` afterwards, by a store without indexes.
pub async fn check_answers(client: &Client) {
    let index = 0;
    let mismatch = |value: Option<&str>| Answer::Mismatch { current: value.map(str::to_owned), index };
    let deleted = |existed| Answer::Deleted { index, existed };
    for (call, answer) in [
        (get("k"), read(None)),
        (cas("k", Some("one"), "two"), mismatch(None)),
        (put("k", "one"), Answer::Written { index }),
        (put("k", "one"), Answer::Written { index }),
        (get("k"), read(Some("one"))),
        (cas("k", None, "two"), mismatch(Some("one"))),
        (cas("k", Some("one"), "one"), Answer::Swapped { index }),
        (cas("k", Some("one"), ""), Answer::Swapped { index }),
        // An empty value differs from an absent one.
        (get("k"), read(Some(""))),
        (cas("k", None, "two"), mismatch(Some(""))),
        (delete("k"), deleted(true)),
        (delete("k"), deleted(false)),
        (cas("k", None, "three"), Answer::Swapped { index }),
    ] {
        assert_eq!(execute(client, call.clone()).await, answer, "{call:?}");
    }
}

/// Checks the common behaviour of all replicated stores.
pub async fn check_store(cluster: &LocalCluster) {
    let client = client(cluster);
    for presence in client.presence_of_all(TEST_TIMEOUT).await {
        let presence = presence.unwrap();
        assert!(!presence.node.is_empty() && !presence.leader.is_empty(), "{presence:?}");
    }
    let Answer::Read { value: None, .. } = execute(&client, get("k")).await else {
        panic!("a fresh cluster is empty");
    };
    let Answer::Written { index: first } = execute(&client, put("k", "one")).await else {
        panic!("wrong response to a put");
    };
    let read = Answer::Read { value: Some("one".into()), index: first };
    assert_eq!(execute(&client, get("k")).await, read);

    let mismatch = Answer::Mismatch { current: Some("one".into()), index: first };
    assert_eq!(execute(&client, cas("k", Some("two"), "three")).await, mismatch);
    assert_eq!(execute(&client, cas("k", None, "three")).await, mismatch);
    let Answer::Swapped { index: second } = execute(&client, cas("k", Some("one"), "three")).await else {
        panic!("the expected value is present");
    };
    assert!(second > first);
    let Answer::Swapped { index: third } = execute(&client, cas("new", None, "")).await else {
        panic!("the key is absent");
    };
    assert!(third > second);
    // An empty value differs from an absent one.
    let Answer::Swapped { .. } = execute(&client, cas("new", Some(""), "four")).await else {
        panic!("the empty value is present");
    };
    let Answer::Mismatch { current: None, .. } = execute(&client, cas("absent", Some(""), "x")).await else {
        panic!("the key is absent");
    };

    if cluster.target().supports(Operation::Scan) {
        scans(&client).await;
    }

    let Answer::Deleted { existed: true, index } = execute(&client, delete("k")).await else {
        panic!("the key exists");
    };
    assert!(index > third);
    let Answer::Deleted { existed: false, .. } = execute(&client, delete("k")).await else {
        panic!("the key is gone");
    };
    let Answer::Read { value: None, .. } = execute(&client, get("k")).await else {
        panic!("the key is gone");
    };
}

pub async fn scans(client: &Client) {
    for number in 0..5 {
        execute(client, put(&format!("s{number}"), "v")).await;
    }
    for (start, limit, expected) in [("s", 3, 3), ("s0", 100, 5), ("s3", 100, 2), ("", 100, 7), ("t", 9, 0)] {
        let start: std::sync::Arc<str> = start.into();
        let scan = Call::Scan { start: start.clone(), limit };
        let Answer::Scanned { entries, index } = execute(client, scan).await else {
            panic!("wrong response to a scan");
        };
        assert_eq!(entries, expected, "from {start:?}, at most {limit}");
        assert!(index > 0);
    }
}
