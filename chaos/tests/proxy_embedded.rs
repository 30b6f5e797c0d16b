//! Guarantees of the embedded proxy only: evidence of effects, reproducible randomness, and links without
//! unintended losses.

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::time::Duration;

use nodes::proxy::{Counters, Embedded, Stream, Toxic, ToxicKind};
use testkit::Deadline;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpSocket, TcpStream};

use crate::proxy_conformance::rig::{HOLD, SILENCE, read_to_end, receive};

struct Rig {
    proxy: Embedded,
    upstream: TcpListener,
    addr: SocketAddr,
}

impl Rig {
    async fn new(seed: u64) -> Self {
        let proxy = Embedded::new(seed);
        let upstream = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let to = upstream.local_addr().unwrap().to_string();
        let addr = proxy.create_at("p", "127.0.0.1:0", &to).await.unwrap();
        Self { proxy, upstream, addr }
    }

    async fn pair(&self) -> (TcpStream, TcpStream) {
        let client = TcpStream::connect(self.addr).await.unwrap();
        let (server, _) = self.upstream.accept().await.unwrap();
        (client, server)
    }

    async fn add(&self, stream: Stream, kind: ToxicKind) {
        self.proxy.add_toxic("p", Toxic::new(stream, kind)).await.unwrap();
    }

    async fn counters(&self) -> Counters {
        self.proxy.counters("p").await.unwrap()
    }

    /// Polls the counters until they fulfil the condition.
    async fn until(&self, what: &str, wanted: impl Fn(&Counters) -> bool) -> Counters {
        let deadline = Deadline::start();
        loop {
            let counters = self.counters().await;
            if wanted(&counters) {
                return counters;
            }
            tokio::time::sleep(deadline.pause(what, &counters)).await;
        }
    }
}

#[tokio::test]
async fn counters_account_for_every_byte_of_a_plain_link() {
    let rig = Rig::new(1).await;
    let (mut client, mut server) = rig.pair().await;
    client.write_all(&[1; 1000]).await.unwrap();
    receive(&mut server, 1000).await;
    server.write_all(&[1; 300]).await.unwrap();
    receive(&mut client, 300).await;
    let counters = rig.counters().await;
    assert_eq!((counters.connections_accepted, counters.connections_open()), (1, 1));
    assert_eq!((counters.upstream.forwarded_bytes, counters.downstream.forwarded_bytes), (1000, 300));
    assert_eq!((counters.upstream.received_bytes(), counters.downstream.received_bytes()), (1000, 300));
    drop((client, server));
    let counters = rig.until("the close", |counters| counters.connections_open() == 0).await;
    assert_eq!((counters.connections_closed, counters.connections_cut), (1, 0), "no fault cut it");
}

#[tokio::test]
async fn counters_show_dropped_bytes() {
    let rig = Rig::new(1).await;
    let (mut client, mut server) = rig.pair().await;
    rig.add(Stream::Upstream, SILENCE).await;
    client.write_all(&[1; 500]).await.unwrap();
    let counters = rig.until("the drop", |counters| counters.upstream.dropped_bytes == 500).await;
    assert_eq!((counters.upstream.forwarded_bytes, counters.upstream.held_bytes), (0, 0));
    assert_eq!(counters.downstream.received_bytes(), 0);
    rig.proxy.remove_toxic("p", "timeout_upstream").await.unwrap();
    let mut byte = [0];
    assert_eq!(server.read(&mut byte).await.unwrap(), 0);
    let counters = rig.until("the cut", |counters| counters.connections_cut == 1).await;
    assert_eq!(counters.connections_closed, 1);
}

#[tokio::test]
async fn counters_show_held_bytes_and_their_delivery() {
    let rig = Rig::new(1).await;
    let (mut client, mut server) = rig.pair().await;
    rig.add(Stream::Upstream, HOLD).await;
    client.write_all(&[1; 700]).await.unwrap();
    rig.until("the hold", |counters| counters.upstream.held_bytes == 700).await;
    let before = rig.counters().await;
    rig.proxy.reset("p").await.unwrap();
    receive(&mut server, 700).await;
    let counters = rig.counters().await.since(&before);
    assert_eq!(counters.connections_accepted, 0, "the connection is still the same");
    assert_eq!(counters.upstream.forwarded_bytes, 700);
    assert_eq!((counters.upstream.held_bytes, counters.upstream.dropped_bytes), (0, 0));
}

#[tokio::test]
async fn held_bytes_of_a_closed_connection_count_as_dropped() {
    let rig = Rig::new(1).await;
    let (mut client, _server) = rig.pair().await;
    rig.add(Stream::Upstream, HOLD).await;
    client.write_all(&[1; 700]).await.unwrap();
    rig.until("the hold", |counters| counters.upstream.held_bytes == 700).await;
    rig.proxy.set_enabled("p", false).await.unwrap();
    // No polling: the bytes are dropped before the call returns.
    let counters = rig.counters().await;
    assert_eq!((counters.upstream.held_bytes, counters.upstream.dropped_bytes), (0, 700));
    assert_eq!((counters.connections_open(), counters.connections_cut), (0, 1));
}

#[tokio::test]
async fn counters_show_an_upstream_that_cannot_be_reached() {
    let Rig { proxy, upstream, addr } = Rig::new(1).await;
    drop(upstream);
    for _ in 0..3 {
        assert_eq!(read_to_end(&mut TcpStream::connect(addr).await.unwrap()).await.0, b"");
    }
    let counters = proxy.counters("p").await.unwrap();
    assert_eq!((counters.connections_accepted, counters.connections_refused), (3, 3));
}

/// Which of forty connections are silenced by a toxic with toxicity 0.5.
async fn silenced(seed: u64) -> Vec<bool> {
    let rig = Rig::new(seed).await;
    let toxic = Toxic::new(Stream::Upstream, SILENCE).with_toxicity(0.5);
    rig.proxy.add_toxic("p", toxic).await.unwrap();
    let mut pattern = Vec::new();
    let mut open = Vec::new();
    for number in 1..=40 {
        let (mut client, server) = rig.pair().await;
        client.write_all(b"x").await.unwrap();
        let arrived = |counters: &Counters| counters.upstream.received_bytes() == number;
        let dropped = rig.until("one more byte", arrived).await.upstream.dropped_bytes;
        let before = pattern.iter().filter(|lost| **lost).count() as u64;
        pattern.push(dropped > before);
        open.push((client, server));
    }
    pattern
}

#[tokio::test]
async fn the_same_seed_affects_the_same_connections() {
    let first = silenced(11).await;
    assert!(first.contains(&true) && first.contains(&false), "{first:?}");
    assert_eq!(first, silenced(11).await);
    assert_ne!(first, silenced(12).await);
}

#[tokio::test]
async fn a_change_is_in_force_when_the_call_returns() {
    let rig = Rig::new(1).await;
    let (mut client, mut server) = rig.pair().await;
    client.write_all(b"a").await.unwrap();
    receive(&mut server, 1).await;
    for round in 0..200_u64 {
        rig.add(Stream::Upstream, HOLD).await;
        client.write_all(b"b").await.unwrap();
        let counters = rig.until("the hold", |counters| counters.upstream.held_bytes == 1).await;
        assert_eq!(counters.upstream.forwarded_bytes, round + 1, "a byte sent after the cut got through");
        rig.proxy.remove_toxic("p", "latency_upstream").await.unwrap();
        receive(&mut server, 1).await;
    }
}

#[tokio::test]
async fn a_jammed_link_hides_a_closed_connection() {
    let rig = Rig::new(1).await;
    let (mut client, mut server) = rig.pair().await;
    rig.add(Stream::Downstream, HOLD).await;
    server.write_all(b"last words").await.unwrap();
    drop(server);
    rig.until("the hold", |counters| counters.downstream.held_bytes == 10).await;
    let mut byte = [0];
    let received = tokio::time::timeout(Duration::from_millis(100), client.read(&mut byte)).await;
    assert!(received.is_err(), "a jammed link delivered the end of the connection");
    rig.proxy.reset("p").await.unwrap();
    assert_eq!(read_to_end(&mut client).await.0, b"last words");
}

#[tokio::test]
async fn a_half_closed_connection_still_gets_the_response() {
    let rig = Rig::new(1).await;
    let (mut client, mut server) = rig.pair().await;
    client.write_all(b"question").await.unwrap();
    client.shutdown().await.unwrap();
    let mut question = Vec::new();
    server.read_to_end(&mut question).await.unwrap();
    assert_eq!(question, b"question");
    server.write_all(b"answer").await.unwrap();
    drop(server);
    assert_eq!(read_to_end(&mut client).await.0, b"answer");
}

#[tokio::test]
async fn a_disabled_proxy_keeps_its_port() {
    let rig = Rig::new(1).await;
    rig.proxy.set_enabled("p", false).await.unwrap();
    let taken = TcpSocket::new_v4().unwrap().bind(rig.addr).unwrap_err();
    assert_eq!(taken.kind(), ErrorKind::AddrInUse);
    // On one machine, a connection attempt to a free port can connect to itself.
    for _ in 0..200 {
        assert!(TcpStream::connect(rig.addr).await.is_err());
    }
    rig.proxy.set_enabled("p", true).await.unwrap();
    rig.pair().await;
}

#[tokio::test]
async fn back_pressure_reaches_the_sender_and_nothing_is_lost() {
    let rig = Rig::new(1).await;
    rig.add(Stream::Upstream, ToxicKind::Bandwidth { rate_kb_per_s: 0 }).await;
    let (client, mut server) = rig.pair().await;
    let mut sent = 0;
    // The receiver does not read, so the sender has to block at some point.
    let stuck = loop {
        match tokio::time::timeout(Duration::from_millis(300), client.writable()).await {
            Err(_) => break true,
            Ok(_) if sent > 256 << 20 => break false,
            Ok(_) => sent += client.try_write(&[9; 1 << 16]).unwrap_or(0),
        }
    };
    assert!(stuck, "a blocked link accepted {sent} bytes");
    let held = rig.counters().await.upstream.held_bytes;
    assert!(held <= 64 << 10, "the proxy holds {held} bytes, more than one chunk");
    rig.proxy.reset("p").await.unwrap();
    let reading = tokio::spawn(async move {
        let mut got = Vec::new();
        server.read_to_end(&mut got).await.unwrap();
        got.len()
    });
    drop(client);
    assert_eq!(reading.await.unwrap(), sent);
}

#[tokio::test]
async fn dropping_the_proxy_closes_all_connections_and_ports() {
    let rig = Rig::new(1).await;
    let api = rig.proxy.serve_api(TcpListener::bind("127.0.0.1:0").await.unwrap()).unwrap();
    let (mut client, mut server) = rig.pair().await;
    let Rig { proxy, upstream: _upstream, addr } = rig;
    drop(proxy);
    assert_eq!(
        (read_to_end(&mut client).await.0, read_to_end(&mut server).await.0),
        (Vec::new(), Vec::new())
    );
    let deadline = Deadline::start();
    for addr in [addr, api] {
        while TcpStream::connect(addr).await.is_ok() {
            tokio::time::sleep(deadline.pause("the port to be closed", &addr)).await;
        }
    }
}

#[tokio::test]
async fn toxics_with_one_budget_share_their_rate_also_between_proxies() {
    let rig = Rig::new(1).await;
    let upstream = rig.upstream.local_addr().unwrap().to_string();
    let other = rig.proxy.create_at("q", "127.0.0.1:0", &upstream).await.unwrap();
    for proxy in ["p", "q"] {
        let mut toxic = Toxic::new(Stream::Upstream, ToxicKind::Bandwidth { rate_kb_per_s: 100 });
        toxic.budget = Some("link".to_owned());
        rig.proxy.add_toxic(proxy, toxic).await.unwrap();
    }
    let (began, mut pairs) = (std::time::Instant::now(), Vec::new());
    for address in [rig.addr, other].repeat(4) {
        let mut client = TcpStream::connect(address).await.unwrap();
        client.write_all(&[7; 5000]).await.unwrap();
        pairs.push((client, rig.upstream.accept().await.unwrap().0));
    }
    for (_, server) in &mut pairs {
        assert_eq!(receive(server, 5000).await, [7; 5000]);
    }
    assert!(began.elapsed() >= Duration::from_millis(380), "40 kB at 100 KB/s");
}
