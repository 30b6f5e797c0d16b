//! An address that moves to a new primary, while the old one keeps its connections and refuses writes on them.

use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::time::{Duration, Instant};

use engine::client::{Client, ClientOptions};
use stores::outcome::{Answer, Outcome};
use stores::redis::client::Redis;
use stores::redis::client::resp::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Notify;

use crate::common::{TEST_TIMEOUT, until};

const WRITTEN: Outcome = Outcome::Ok(Answer::Written { index: 0 });

#[derive(Default)]
struct Address {
    /// Whether new connections reach the primary.
    has_moved: AtomicBool,
    connections: AtomicUsize,
    /// Lets the old primary answer a write of the key `slow`, which it has executed.
    slow: Notify,
}

/// An address, and a client with one connection to it.
async fn start() -> (Arc<Address>, Client) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let options = ClientOptions { connections: 1, timeout: TEST_TIMEOUT, ..ClientOptions::default() };
    let endpoints = [listener.local_addr().unwrap().to_string()];
    let address = Arc::new(Address::default());
    let served = Arc::clone(&address);
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let is_first = served.connections.fetch_add(1, SeqCst) == 0;
            let is_primary = !is_first && served.has_moved.load(SeqCst);
            tokio::spawn(serve(stream, is_primary, Arc::clone(&served)));
        }
    });
    let client = Client::of(Arc::new(Redis::REDIS), &endpoints, options);
    (address, client.unwrap())
}

async fn serve(mut stream: TcpStream, is_primary: bool, address: Arc<Address>) {
    let mut received = Vec::new();
    while stream.read_buf(&mut received).await.is_ok_and(|bytes| bytes > 0) {
        while let Some((Value::Array(words), length)) = Value::first(&received).unwrap() {
            let is_slow = words.len() > 1 && words[1] == Value::Bulk(Some(b"slow"));
            if is_slow {
                address.slow.notified().await;
            }
            let answer = if words.len() == 1 {
                "$11\r\nrole:master\r\n"
            } else if is_primary || is_slow {
                "+OK\r\n"
            } else {
                "-READONLY You can't write against a read only replica.\r\n"
            };
            received.drain(..length);
            let _ = stream.write_all(answer.as_bytes()).await;
        }
    }
}

async fn put(client: &Client, key: &str, limit: Duration) -> Outcome {
    client.put(key, "v", Instant::now() + limit).await.outcome
}

#[tokio::test]
async fn a_refused_connection_is_replaced_and_still_answers_what_it_has_taken() {
    let (address, client) = start().await;
    address.has_moved.store(true, SeqCst);
    let refused = async {
        // The first attempt is refused. Others wait behind the slow write and time out, until one gets a new connection.
        while put(&client, "key", Duration::from_millis(200)).await != WRITTEN {}
        address.slow.notify_one();
    };
    let both = async { tokio::join!(biased; refused, put(&client, "slow", TEST_TIMEOUT)) };
    let ((), slow) = tokio::time::timeout(TEST_TIMEOUT, both).await.unwrap();
    assert_eq!(slow, WRITTEN);
    assert_eq!(address.connections.load(SeqCst), 2);
}

#[tokio::test]
async fn a_node_that_goes_on_refusing_gets_two_new_connections_a_second() {
    let ((address, client), began) = (start().await, Instant::now());
    let mut writes = tokio::task::JoinSet::new();
    for _ in 0..50 {
        let client = client.clone();
        writes.spawn(async move { put(&client, "key", TEST_TIMEOUT).await });
    }
    until(|| address.connections.load(SeqCst) >= 3).await;
    address.has_moved.store(true, SeqCst);
    assert_eq!(writes.join_all().await, [WRITTEN; 50]);
    let allowed = 1 + began.elapsed().as_millis() / 500;
    assert!(address.connections.load(SeqCst) as u128 <= allowed);
}
