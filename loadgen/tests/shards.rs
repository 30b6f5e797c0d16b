//! Redis Cluster, against three nodes that answer as its specification says.

use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Instant;

use engine::client::{Client, ClientOptions};
use stores::outcome::{Answer, OperationResult, Outcome};
use stores::redis::client::Redis;
use stores::redis::client::resp::Value;
use stores::target::Target;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

use crate::common::{TEST_TIMEOUT, until};

/// The ranges of slots, and a key in each.
const RANGES: [(u16, u16); 3] = [(0, 5460), (5461, 10_922), (10_923, 16_383)];
const KEYS: [&str; 3] = ["b", "c", "a"];

#[derive(Default)]
struct State {
    /// The ports that the nodes announce.
    ports: Vec<u16>,
    /// The node of each range.
    owners: [usize; 3],
    /// The node that already has the first key, whose slot is being migrated.
    importing: Option<usize>,
    dead: Option<usize>,
    /// What the next operations get instead of being executed.
    errors: VecDeque<&'static str>,
    /// How often each node has executed a write of each key.
    executed: HashMap<(usize, String), usize>,
}

impl State {
    fn answer(&mut self, node: usize, words: &[&str], is_asking: bool) -> String {
        let bulk = |text: &str| format!("${}\r\n{text}\r\n", text.len());
        match words {
            ["INFO"] => bulk("redis_mode:cluster\r\nrole:master"),
            ["CLUSTER", "MYID"] => bulk(&format!("id{node}")),
            ["CLUSTER", "SLOTS"] => {
                let ranges = RANGES.iter().zip(self.owners).map(|((first, last), owner)| {
                    let (host, port, id) =
                        (bulk("127.0.0.1"), self.ports[owner], bulk(&format!("id{owner}")));
                    format!("*3\r\n:{first}\r\n:{last}\r\n*3\r\n{host}:{port}\r\n{id}")
                });
                format!("*3\r\n{}", ranges.collect::<Vec<_>>().concat())
            }
            ["ASKING"] => "+OK\r\n".to_owned(),
            ["SET", key, _] => {
                let range = KEYS.iter().position(|known| known == key).unwrap();
                let (owner, slot) = (self.owners[range], Redis::REDIS.sharding().unwrap().slot(key));
                let redirect =
                    |code: &str, to: usize| format!("-{code} {slot} 127.0.0.1:{}\r\n", self.ports[to]);
                match self.importing.filter(|_| range == 0) {
                    Some(importing) if node == owner => return redirect("ASK", importing),
                    Some(importing) if node == importing && is_asking => {}
                    _ if node != owner => return redirect("MOVED", owner),
                    _ => {}
                }
                if let Some(error) = self.errors.pop_front() {
                    return format!("-{error}\r\n");
                }
                *self.executed.entry((node, (*key).to_owned())).or_default() += 1;
                "+OK\r\n".to_owned()
            }
            _ => panic!("{words:?}"),
        }
    }
}

struct Cluster {
    state: Arc<Mutex<State>>,
    tasks: JoinSet<()>,
}

impl Cluster {
    async fn start() -> Cluster {
        let (state, tasks) = (Arc::default(), JoinSet::new());
        let mut cluster = Cluster { state, tasks };
        for node in 0..3 {
            let port = cluster.listen(vec![node]).await;
            let mut state = cluster.state();
            state.ports.push(port);
            state.owners[node] = node;
        }
        cluster
    }

    /// A new port, whose connections lead to these nodes in turn.
    async fn listen(&mut self, nodes: Vec<usize>) -> u16 {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (port, state) = (listener.local_addr().unwrap().port(), Arc::clone(&self.state));
        self.tasks.spawn(async move {
            for node in nodes.into_iter().cycle() {
                tokio::spawn(serve(listener.accept().await.unwrap().0, node, Arc::clone(&state)));
            }
        });
        port
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    fn executed(&self, node: usize, key: &str) -> usize {
        self.state().executed.get(&(node, key.to_owned())).copied().unwrap_or(0)
    }

    fn seed(&self) -> [u16; 1] {
        [self.state().ports[0]]
    }
}

async fn serve(mut stream: TcpStream, node: usize, state: Arc<Mutex<State>>) {
    let (mut received, mut is_asking) = (Vec::new(), false);
    while stream.read_buf(&mut received).await.is_ok_and(|bytes| bytes > 0) {
        while let Some((Value::Array(parts), length)) = Value::first(&received).unwrap() {
            let words = parts.iter().map(|part| match part {
                Value::Bulk(Some(word)) => std::str::from_utf8(word).unwrap(),
                other => panic!("{other:?}"),
            });
            let words: Vec<&str> = words.collect();
            let answer = {
                let mut state = state.lock().unwrap();
                (state.dead != Some(node)).then(|| state.answer(node, &words, is_asking))
            };
            let Some(answer) = answer else { return };
            is_asking = words == ["ASKING"];
            received.drain(..length);
            let _ = stream.write_all(answer.as_bytes()).await;
        }
    }
}

fn options() -> ClientOptions {
    ClientOptions { timeout: TEST_TIMEOUT, ..ClientOptions::default() }
}

/// A client that has asked the nodes at these ports for their status, as before a run.
async fn client(ports: &[u16], options: ClientOptions) -> Client {
    let endpoints: Vec<String> = ports.iter().map(|port| format!("127.0.0.1:{port}")).collect();
    let client = Client::of(Arc::new(Redis::REDIS), &endpoints, options).unwrap();
    assert!(client.presence_of_all(TEST_TIMEOUT).await.iter().all(Result::is_ok));
    client
}

async fn put(client: &Client, key: &str) -> OperationResult {
    client.put(key, "v", Instant::now() + TEST_TIMEOUT).await
}

/// The redirects of a put that must succeed.
async fn redirects(client: &Client, key: &str) -> u32 {
    let result = put(client, key).await;
    assert_eq!(result.outcome, Outcome::Ok(Answer::Written { index: 0 }));
    result.redirects
}

#[tokio::test]
async fn keys_go_straight_to_their_primaries_however_the_nodes_are_named() {
    let mut cluster = Cluster::start().await;
    let (all, mut behind_nat) = (cluster.state().ports.clone(), Vec::new());
    for node in 0..3 {
        behind_nat.push(cluster.listen(vec![node]).await);
    }
    for ports in [&cluster.seed()[..], &all, &behind_nat] {
        let client = client(ports, options()).await;
        for key in KEYS {
            assert_eq!(redirects(&client, key).await, 0, "{key}");
        }
        assert_eq!(client.endpoints().len(), 3);
    }
    assert!((0..3).all(|node| cluster.executed(node, KEYS[node]) == 3));
}

#[tokio::test]
async fn ask_holds_for_one_operation_and_moved_for_all_later_ones() {
    let cluster = Cluster::start().await;
    let client = client(&cluster.seed(), options()).await;
    cluster.state().importing = Some(1);
    assert_eq!([redirects(&client, "b").await, redirects(&client, "b").await], [1, 1]);
    cluster.state().importing = None;
    cluster.state().owners[0] = 1;
    assert_eq!([redirects(&client, "b").await, redirects(&client, "b").await], [1, 0]);
    assert_eq!([cluster.executed(0, "b"), cluster.executed(1, "b")], [0, 4]);
}

#[tokio::test]
async fn only_what_was_certainly_not_executed_is_retried() {
    let cluster = Cluster::start().await;
    let once = ClientOptions { retries: Some(0), ..options() };
    let (patient, once) = (client(&cluster.seed(), options()).await, client(&cluster.seed(), once).await);
    for error in ["TRYAGAIN Multiple keys request", "CLUSTERDOWN The cluster is down"] {
        cluster.state().errors.extend([error; 3]);
        let outcome = put(&once, "c").await.outcome;
        assert!(
            matches!(&outcome, Outcome::Failed(failure) if failure.detail.contains(error)),
            "{outcome:?}"
        );
        redirects(&patient, "c").await;
    }
    assert_eq!(cluster.executed(1, "c"), 2);

    // The seed node dies with a write in flight, and another node takes over.
    cluster.state().dead = Some(0);
    cluster.state().owners[0] = 2;
    let outcome = put(&patient, "b").await.outcome;
    assert!(matches!(outcome, Outcome::Unknown(_)), "{outcome:?}");
    redirects(&patient, "b").await;
    assert_eq!(cluster.executed(2, "b"), 1);
}

#[tokio::test]
async fn a_load_balancer_is_not_taken_for_the_node_that_has_answered_first() {
    let mut cluster = Cluster::start().await;
    let balancer = cluster.listen(vec![0, 1, 2]).await;
    let client = client(&[balancer], options()).await;
    // The puts are concurrent, so they use two connections.
    tokio::join!(redirects(&client, "b"), redirects(&client, "b"));
    until(|| client.endpoints().len() == 4).await;
    assert_eq!(cluster.executed(0, "b"), 2);
}

#[tokio::test]
async fn a_client_of_a_fault_test_keeps_to_its_proxies() {
    let cluster = Cluster::start().await;
    let named = ClientOptions { names: vec!["n1".to_owned()], retries: Some(1), ..options() };
    let client = client(&cluster.seed(), named).await;
    let outcome = put(&client, "c").await.outcome;
    assert!(matches!(&outcome, Outcome::Failed(failure) if failure.detail.contains("MOVED")), "{outcome:?}");
    assert_eq!((client.endpoints().len(), cluster.executed(1, "c")), (1, 0));
}
