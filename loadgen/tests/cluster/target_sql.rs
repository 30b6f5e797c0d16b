//! PostgreSQL and MariaDB: one server of each, started by hand.

use std::fs;
use std::process::Command;
use std::time::Instant;

use engine::client::{Call, Client, ClientOptions, Reads, Security, SecurityFiles};
use record::OutcomeKind;
use stores::endpoints::Endpoints;
use stores::outcome::{Answer, Outcome};

use crate::local_clusters::{TEST_TIMEOUT, cas, check_answers, delete, execute, get, put, read};
use crate::sql_servers::{Data, Server};

fn client(url: &str, options: ClientOptions) -> Client {
    let endpoints: Endpoints = url.parse().unwrap();
    let target = endpoints.target().clone();
    Client::of(target, endpoints.addresses(), options).unwrap()
}

/// Options that report the first error.
fn no_retries() -> ClientOptions {
    ClientOptions { retries: Some(0), timeout: TEST_TIMEOUT, ..ClientOptions::default() }
}

/// Options with this credential.
fn login(credential: &str) -> ClientOptions {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, credential).unwrap();
    let files = SecurityFiles { token: Some(file.path().to_owned()), ..SecurityFiles::default() };
    ClientOptions { security: Security::try_from(files).unwrap(), ..no_retries() }
}

async fn outcome(client: &Client, call: Call) -> Outcome {
    client.execute(&call, Instant::now() + TEST_TIMEOUT).await.outcome
}

/// The kind and the description of an operation that must fail without an effect.
async fn failure(client: &Client, call: Call) -> (OutcomeKind, String) {
    match outcome(client, call.clone()).await {
        Outcome::Failed(failure) => (failure.kind, failure.detail),
        other => panic!("{call:?}: {other:?}"),
    }
}

/// Checks every operation, on a server without the table.
async fn check_operations(client: &Client) {
    // Many connections create the table at the same time.
    let writes = (0..16).map(|number| {
        let client = client.clone();
        tokio::spawn(async move { execute(&client, put(&format!("many{number}"), "v")).await })
    });
    for write in writes.collect::<Vec<_>>() {
        assert_eq!(write.await.unwrap(), Answer::Written { index: 0 });
    }
    check_answers(client).await;
}

/// Checks that keys and values may contain anything.
async fn check_contents(client: &Client) {
    for text in ["'", "\\' OR 1=1; -- ", "\"`%_?$1\n\r\t", "a\0b", "é€𝄞", " ", "K ", "k "] {
        execute(client, put(text, text)).await;
        execute(client, cas(text, Some(text), &text.repeat(2))).await;
        assert_eq!(execute(client, get(text)).await, read(Some(&text.repeat(2))), "{text:?}");
    }
    let long = "0123456789abcdef".repeat(1 << 16);
    execute(client, put("long", &long)).await;
    assert_eq!(execute(client, get("long")).await, read(Some(&long)));
}

/// Checks that no increment of a counter is lost.
async fn check_concurrent_swaps(client: &Client) {
    const CLIENTS: u64 = 8;
    const INCREMENTS: u64 = 10;
    execute(client, put("counter", "0")).await;
    let tasks = (0..CLIENTS).map(|_| {
        let client = client.clone();
        tokio::spawn(async move {
            let (mut known, mut done) = (0, 0);
            while done < INCREMENTS {
                let swap = cas("counter", Some(&known.to_string()), &(known + 1).to_string());
                match execute(&client, swap).await {
                    Answer::Mismatch { current, .. } => {
                        let current: u64 = current.unwrap().parse().unwrap();
                        assert_ne!(current, known, "a swap failed although it found the expected value");
                        known = current;
                    }
                    _ => (known, done) = (known + 1, done + 1),
                }
            }
        })
    });
    for task in tasks.collect::<Vec<_>>() {
        task.await.unwrap();
    }
    let sum = (CLIENTS * INCREMENTS).to_string();
    assert_eq!(execute(client, get("counter")).await, read(Some(&sum)));
}

#[tokio::test]
#[ignore = "needs postgres (Debian: postgresql)"]
async fn postgres_executes_every_operation() {
    let data = Data::postgres();
    let server = data.start_postgres(&[]);
    let url = format!("postgres://{}", server.address);
    let any = client(&url, ClientOptions::default());
    check_operations(&any).await;
    check_contents(&any).await;
    check_concurrent_swaps(&any).await;
    let presence = any.presence_of_all(TEST_TIMEOUT).await.remove(0).unwrap();
    assert_eq!((&*presence.node, &*presence.leader), ("timeline-1", "timeline-1"));
    assert!(presence.software.starts_with("PostgreSQL 1"), "{presence:?}");

    let of_scram = format!("{url}?user=scram&database=postgres");
    // Without a database, the URL means that of the user.
    let url = format!("{url}/postgres");
    for (url, credential) in [(&of_scram, "one"), (&url, "scram:one"), (&url, "hashed:two")] {
        execute(&client(url, login(credential)), get("k")).await;
    }
    for credential in ["scram:two", "hashed:one"] {
        let (_, refusal) = failure(&client(&url, login(credential)), get("k")).await;
        assert!(refusal.contains("FATAL 28P01: password authentication failed"), "{refusal}");
    }
    let (_, refusal) = failure(&client(&of_scram, no_retries()), get("k")).await;
    assert!(refusal.contains("wants a password for the user `scram`"), "{refusal}");
}

#[tokio::test]
#[ignore = "needs postgres and psql (Debian: postgresql)"]
async fn writes_and_reads_that_postgres_does_not_guarantee_are_told_apart() {
    let data = Data::postgres();
    let server = data.start_postgres(&[]);
    let url = format!("postgres://{}", server.address);
    execute(&client(&url, ClientOptions::default()), put("k", "old")).await;
    drop(server);

    // No standby has this name, so a commit waits for ever.
    let server = data.start_postgres(&["synchronous_standby_names=nobody"]);
    let (any, strict) = (client(&url, ClientOptions::default()), client(&url, no_retries()));
    assert_eq!(execute(&any, get("k")).await, read(Some("old")));
    // A deletion that finds nothing waits as well: another server may have the key by now.
    for write in [put("k", "new"), delete("never written")] {
        let cancel = cancel_wait_for_standby(&server);
        let (written, ()) = tokio::join!(outcome(&strict, write), cancel);
        let Outcome::Unknown(failure_of_write) = written else {
            panic!("{written:?}");
        };
        assert_eq!(failure_of_write.kind, OutcomeKind::Unsure);
        assert!(failure_of_write.detail.contains("might not have been replicated"), "{failure_of_write}");
    }
    drop(server);

    fs::write(data.path().join("standby.signal"), "").unwrap();
    let _server = data.start_postgres(&[]);
    let local = ClientOptions { reads: Reads::Serializable, ..ClientOptions::default() };
    let local = client(&url, local);
    assert_eq!(execute(&local, get("k")).await, read(Some("new")));
    for call in [get("k"), put("k", "newer"), cas("k", Some("x"), "y"), cas("k", None, "y"), delete("k")] {
        let (kind, refusal) = failure(&strict, call).await;
        assert_eq!(kind, OutcomeKind::NotLeader, "{refusal}");
        assert!(refusal.contains("ERROR 25006"), "{refusal}");
    }
    let presence = local.presence_of_all(TEST_TIMEOUT).await.remove(0).unwrap();
    assert!(presence.leader.is_empty() && presence.node.starts_with("127.0.0.1:"), "{presence:?}");
}

/// Cancels the first commit that waits for a standby, once there is one.
async fn cancel_wait_for_standby(server: &Server) {
    const CANCEL: &str = "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'";
    let (host, port) = server.address.split_once(':').unwrap();
    let arguments = ["-h", host, "-p", port, "-U", "postgres", "-tAc", CANCEL].map(str::to_owned);
    let cancel = move || {
        let deadline = Instant::now() + TEST_TIMEOUT;
        while Command::new("psql").args(&arguments).output().unwrap().stdout != b"t\n" {
            assert!(Instant::now() < deadline, "no commit waits for a standby");
        }
    };
    tokio::task::spawn_blocking(cancel).await.unwrap();
}

#[tokio::test]
#[ignore = "needs mariadbd and Galera (Debian: mariadb-server, galera-4)"]
async fn galera_executes_every_operation() {
    let data = Data::mariadb();
    let server = data.start_galera("n1");
    let url = format!("galera://{}", server.address);
    let any = client(&url, ClientOptions::default());
    check_operations(&any).await;
    check_contents(&any).await;
    check_concurrent_swaps(&any).await;
    let presence = any.presence_of_all(TEST_TIMEOUT).await.remove(0).unwrap();
    assert_eq!((&*presence.node, &*presence.leader), ("n1", ""));
    assert!(presence.software.starts_with("MariaDB 1"), "{presence:?}");

    let local = ClientOptions { reads: Reads::Serializable, ..ClientOptions::default() };
    let waits = format!("{url}?database=my`db&wsrep_sync_wait=7");
    execute(&client(&waits, login("me:secret")), put("k", "elsewhere")).await;
    assert_eq!(execute(&client(&waits, local), get("k")).await, read(Some("elsewhere")));
    assert_eq!(execute(&any, get("k")).await, read(Some("three")));

    let (_, refusal) = failure(&client(&url, login("me:wrong")), get("k")).await;
    assert!(refusal.contains("ERROR 1045: Access denied for user 'me'"), "{refusal}");
    let long = "k".repeat(4000);
    let (kind, refusal) = failure(&any, put(&long, "v")).await;
    assert_eq!(kind, OutcomeKind::Rejected, "{refusal}");
}
