//! A single-key call gets the same response whether its request arrives whole (the fast path) or in pieces (the regular path).
use std::time::Duration;

use crate::common::calls::{self, put, serving_node};
use crate::common::{WAIT_LIMIT, client, timed};
use crate::process::cluster_that_hangs;
use bytes::Bytes;
use futures_util::future::join_all;
use h2::client::{ResponseFuture, SendRequest};
use nix::sys::signal::Signal;
use prost::Message as _;
use proto::metadata;
use proto::raft::{GetResponse, PutResponse, WatchRequest};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpStream, ToSocketAddrs};
use tokio::time::{sleep, timeout};
use tonic::codegen::http::{HeaderMap, Method, Request};

/// A response, as the client sees it.
#[derive(Debug, PartialEq)]
pub(crate) struct Answer {
    pub(crate) status: String,
    text: String,
    outcome: String,
    data: Vec<u8>,
}

async fn call(http: &mut SendRequest<Bytes>, name: &str, pieces: &[&[u8]]) -> Answer {
    call_within("1M", http, name, pieces).await
}

/// `timeout` has the form of the header `grpc-timeout`.
async fn call_within(timeout: &str, http: &mut SendRequest<Bytes>, name: &str, pieces: &[&[u8]]) -> Answer {
    let (response, mut sending) = http.send_request(head(name, timeout), false).unwrap();
    for (n, piece) in pieces.iter().enumerate() {
        let is_last = n + 1 == pieces.len();
        sending.send_data(Bytes::copy_from_slice(piece), is_last).unwrap();
        // Let this piece be sent before the next one.
        tokio::task::yield_now().await;
    }
    receive(response).await
}

pub(crate) fn head(name: &str, timeout: &str) -> Request<()> {
    Request::post(format!("http://localhost/raft.KeyValueService/{name}"))
        .header("content-type", "application/grpc")
        .header("te", "trailers")
        .header("grpc-timeout", timeout)
        .body(())
        .unwrap()
}

pub(crate) async fn connect(address: impl ToSocketAddrs) -> SendRequest<Bytes> {
    let stream = TcpStream::connect(address).await.unwrap();
    let (http, connection) = h2::client::handshake(stream).await.unwrap();
    tokio::spawn(connection);
    http
}

pub(crate) async fn receive(response: ResponseFuture) -> Answer {
    let (head, mut body) = response.await.unwrap().into_parts();
    let mut data = Vec::new();
    while let Some(bytes) = body.data().await {
        let bytes = bytes.unwrap();
        body.flow_control().release_capacity(bytes.len()).unwrap();
        data.extend_from_slice(&bytes);
    }
    let mut told: HeaderMap = head.headers;
    told.extend(body.trailers().await.unwrap().unwrap_or_default());
    let text = |name: &str| {
        let value = told.get(name).map(|value| value.to_str().unwrap().to_owned());
        value.unwrap_or_default()
    };
    Answer { status: text("grpc-status"), text: text("grpc-message"), outcome: text(metadata::OUTCOME), data }
}

pub(crate) fn framed(compressed: u8, length: usize, message: &[u8]) -> Vec<u8> {
    let mut frame = vec![compressed];
    frame.extend_from_slice(&(length as u32).to_be_bytes());
    frame.extend_from_slice(message);
    frame
}

#[tokio::test]
async fn requests_in_pieces_and_whole_ones_are_answered_alike() {
    let dir = tempfile::tempdir().unwrap();
    let (_node, port) = serving_node(&dir).await;
    let mut http = connect(("127.0.0.1", port)).await;

    let put = put("k", "v").encode_to_vec();
    let whole = framed(0, put.len(), &put);
    for pieces in [vec![&whole[..]], vec![&whole[..3], &whole[3..]], vec![&whole[..], &[]]] {
        let answer = call(&mut http, "Put", &pieces).await;
        assert_eq!(answer.status, "0", "{answer:?}");
        assert!(PutResponse::decode(&answer.data[5..]).unwrap().index > 0);
    }
    let get = calls::get("k");
    let get = framed(0, get.encoded_len(), &get.encode_to_vec());
    let found = call(&mut http, "Get", &[&get]).await;
    assert_eq!(GetResponse::decode(&found.data[5..]).unwrap().value, "v");
    assert_eq!(call(&mut http, "Get", &[&get[..6], &get[6..]]).await, found);

    for (what, request) in [
        ("no message", Vec::new()),
        ("half a prefix", vec![0, 0, 0]),
        ("no protobuf", framed(0, 3, &[0xff; 3])),
        ("no key", framed(0, 0, &[])),
        ("compressed by nobody knows what", framed(1, put.len(), &put)),
        ("shorter than it says", framed(0, put.len() + 1, &put)),
        ("longer than it says", framed(0, put.len() - 1, &put)),
        ("longer than allowed", framed(0, 100 << 20, &put)),
        ("two messages", whole.repeat(2)),
    ] {
        let whole = call(&mut http, "Put", &[&request]).await;
        assert_eq!(whole.outcome, metadata::NOT_EXECUTED, "{what}: {whole:?}");
        let middle = request.len() / 2;
        let pieces = call(&mut http, "Put", &[&request[..middle], &request[middle..]]).await;
        assert_eq!(whole, pieces, "{what}");
    }
    let unchanged = call(&mut http, "Get", &[&get]).await;
    assert_eq!(unchanged, found);
}

#[tokio::test]
async fn at_its_deadline_a_whole_request_is_told_its_outcome() {
    let (cluster, leader) = cluster_that_hangs().await;
    let mut http = connect(cluster.address(leader)).await;
    for (name, message, outcome) in [
        ("Put", put("k", "v").encode_to_vec(), metadata::UNKNOWN),
        ("Get", calls::get("k").encode_to_vec(), metadata::NOT_EXECUTED),
    ] {
        let request = framed(0, message.len(), &message);
        let whole = call_within("60m", &mut http, name, &[&request]).await;
        assert_eq!((&*whole.status, &*whole.outcome), ("4", outcome), "{whole:?}");
    }
}

#[tokio::test]
async fn a_deadline_counts_from_the_headers() {
    let (cluster, leader) = cluster_that_hangs().await;
    let mut http = connect(cluster.address(leader)).await;
    let put = put("k", "v").encode_to_vec();
    let (response, mut sending) = http.send_request(head("Put", "1S"), false).unwrap();
    sleep(Duration::from_millis(100)).await;
    sending.send_data(framed(0, put.len(), &put).into(), true).unwrap();
    let answer = receive(response).await;
    assert_ne!(answer.outcome, "", "{answer:?}");
}

#[tokio::test]
async fn a_batch_with_too_many_operations_is_refused_before_its_end_has_arrived() {
    let dir = tempfile::tempdir().unwrap();
    let (_node, port) = serving_node(&dir).await;
    let mut http = connect(("127.0.0.1", port)).await;
    let operations = |count: usize| [10, 0].repeat(count);
    let most = framed(0, 2 * 1024, &operations(1024));
    let answer = call(&mut http, "Batch", &[&most, &most]).await;
    assert_eq!(answer.status, "0", "{answer:?}");
    let both = [framed(0, 2, &operations(1)), framed(0, 4 << 20, &operations(1025))].concat();
    let refused = call(&mut http, "Batch", &[&both]).await;
    assert!(!refused.data.is_empty(), "the earlier batch has its result");
    assert_eq!((&*refused.status, &*refused.outcome), ("3", metadata::NOT_EXECUTED), "{refused:?}");
}

#[tokio::test]
async fn a_watch_ends_at_its_deadline() {
    let dir = tempfile::tempdir().unwrap();
    let (_node, port) = serving_node(&dir).await;
    let mut http = connect(("127.0.0.1", port)).await;
    let everything = framed(0, 0, &[]);
    let ended = timeout(WAIT_LIMIT, call_within("1S", &mut http, "Watch", &[&everything])).await;
    assert_eq!(ended.unwrap().status, "4");
}

#[tokio::test]
#[ignore = "needs time"]
async fn slow_a_connection_that_stops_in_its_handshake_is_closed_and_an_older_one_is_not() {
    let dir = tempfile::tempdir().unwrap();
    let (_node, port) = serving_node(&dir).await;
    let mut older = connect(("127.0.0.1", port)).await;
    let mut socket = TcpStream::connect(("127.0.0.1", port)).await.unwrap();
    socket.write_all(b"PRI").await.unwrap();
    let closed = timeout(2 * WAIT_LIMIT, socket.read_to_end(&mut Vec::new())).await.is_ok();
    assert!(closed);
    let put = put("k", "v").encode_to_vec();
    let answer = call(&mut older, "Put", &[&framed(0, put.len(), &put)]).await;
    assert_eq!(answer.status, "0", "{answer:?}");
}

/// The most memory that a process has had, in MiB.
pub(crate) fn peak_memory(pid: u32) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap();
    let line = status.lines().find(|line| line.starts_with("VmHWM:")).unwrap();
    line.split_whitespace().nth(1).unwrap().parse::<u64>().unwrap() >> 10
}

#[tokio::test]
#[ignore = "needs time"]
async fn slow_responses_that_nobody_reads_are_not_encoded() {
    const CALLS: usize = 300;
    let dir = tempfile::tempdir().unwrap();
    let (node, port) = serving_node(&dir).await;
    let mut writer = client(port);
    writer.put(timed(put("k", &"x".repeat(1 << 20)))).await.unwrap();
    let before = peak_memory(node.pid());
    let get = calls::get("k").encode_to_vec();
    let from_the_start = WatchRequest { start_index: 1, ..WatchRequest::default() };
    let mut unread = Vec::new();
    for (name, message) in [("Get", get), ("Scan", Vec::new()), ("Watch", from_the_start.encode_to_vec())] {
        let mut http = connect(("127.0.0.1", port)).await;
        let request = Bytes::from(framed(0, message.len(), &message));
        for _ in 0..CALLS {
            http = http.ready().await.unwrap();
            let (response, mut sending) = http.send_request(head(name, "1M"), false).unwrap();
            sending.send_data(request.clone(), true).unwrap();
            unread.push(response);
        }
        // A small response does not wait for the large ones. The node has executed the earlier calls by then.
        let small = put("small", "v").encode_to_vec();
        let (response, mut sending) = http.send_request(head("Put", "1M"), false).unwrap();
        sending.send_data(framed(0, small.len(), &small).into(), true).unwrap();
        unread.push(response);
        timeout(WAIT_LIMIT, unread.last_mut().unwrap()).await.unwrap().unwrap();
    }
    writer.put(timed(put("small", "v"))).await.unwrap();
    let grown = peak_memory(node.pid()) - before;
    assert!(grown < CALLS as u64 * 2 / 3, "{grown} MiB");

    let read = join_all(unread.into_iter().take(CALLS).map(receive)).await;
    assert!(read.iter().all(|answer| answer.status == "0" && answer.data.len() > 1 << 20));
}

#[tokio::test]
async fn every_method_of_the_service_is_served_but_not_with_compression() {
    let dir = tempfile::tempdir().unwrap();
    let (_node, port) = serving_node(&dir).await;
    let mut http = connect(("127.0.0.1", port)).await;
    let pool = prost_reflect::DescriptorPool::decode(proto::DESCRIPTORS).unwrap();
    for method in pool.get_service_by_name("raft.KeyValueService").unwrap().methods() {
        for (encoding, status) in [("identity", "13"), ("gzip", "12")] {
            let mut request = head(method.name(), "1M");
            request.headers_mut().insert("grpc-encoding", encoding.parse().unwrap());
            let (response, mut sending) = http.send_request(request, false).unwrap();
            sending.send_data(framed(0, 1, &[0xff]).into(), true).unwrap();
            assert_eq!(receive(response).await.status, status, "{}", method.name());
        }
    }
    assert_eq!(call(&mut http, "Other", &[&[0; 5]]).await.status, "12");
}

#[tokio::test]
async fn what_is_no_grpc_is_not_carried_out() {
    let dir = tempfile::tempdir().unwrap();
    let (_node, port) = serving_node(&dir).await;
    let mut http = connect(("127.0.0.1", port)).await;
    let put = put("k", "v").encode_to_vec();
    // The content types that any web page can make a browser send.
    for content_type in [Some("text/plain"), Some("application/x-www-form-urlencoded"), None] {
        let mut request = Request::post("http://localhost/raft.KeyValueService/Put");
        if let Some(content_type) = content_type {
            request = request.header("content-type", content_type);
        }
        let (response, mut sending) = http.send_request(request.body(()).unwrap(), false).unwrap();
        sending.send_data(framed(0, put.len(), &put).into(), true).unwrap();
        assert_eq!(response.await.unwrap().status(), 415, "{content_type:?}");
    }
    let mut by_get = head("Put", "1M");
    *by_get.method_mut() = Method::GET;
    let (response, mut sending) = http.send_request(by_get, false).unwrap();
    sending.send_data(framed(0, put.len(), &put).into(), true).unwrap();
    assert_eq!(response.await.unwrap().status(), 405);
    let get = calls::get("k");
    let found = call(&mut http, "Get", &[&framed(0, get.encoded_len(), &get.encode_to_vec())]).await;
    assert!(!GetResponse::decode(&found.data[5..]).unwrap().found);
}

/// A node that resumes after a pause finds many cancelled calls, and one that still waits.
#[tokio::test]
async fn calls_that_were_given_up_do_not_cost_the_others_their_connection() {
    const DATA: u8 = 0;
    const HEADERS: u8 = 1;
    const RST_STREAM: u8 = 3;
    const GOAWAY: u8 = 7;
    const END_HEADERS: u8 = 4;
    const END_STREAM: u8 = 1;
    const CANCEL: [u8; 4] = [0, 0, 0, 8];

    let dir = tempfile::tempdir().unwrap();
    let (node, port) = serving_node(&dir).await;
    let fields = [
        (":method", "POST"),
        (":scheme", "http"),
        (":path", "/raft.KeyValueService/GetClusterStatus"),
        ("content-type", "application/grpc"),
    ];
    // HPACK literals, without Huffman coding or indexing.
    let literal = |(name, value): (&str, &str)| {
        let (name, value) = (name.as_bytes(), value.as_bytes());
        [&[0, name.len() as u8], name, &[value.len() as u8], value].concat()
    };
    let headers: Vec<u8> = fields.into_iter().flat_map(literal).collect();
    let mut bytes = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec();
    bytes.extend(frame(4, 0, 0, &[]));
    // More than the limit of resets.
    let last = 2 * 20_000 + 1;
    for stream in (1..=last).step_by(2) {
        bytes.extend(frame(HEADERS, END_HEADERS, stream, &headers));
        bytes.extend(frame(DATA, END_STREAM, stream, &[0; 5]));
        if stream != last {
            bytes.extend(frame(RST_STREAM, 0, stream, &CANCEL));
        }
    }
    let (mut socket, mut writer) = TcpStream::connect(("127.0.0.1", port)).await.unwrap().into_split();
    node.signal(Signal::SIGSTOP);
    let mut rest = &bytes[..];
    writer.writable().await.unwrap();
    while let Ok(written @ 1..) = writer.try_write(rest) {
        rest = &rest[written..];
    }
    node.signal(Signal::SIGCONT);
    writer.write_all(rest).await.unwrap();
    loop {
        let mut head = [0; 9];
        socket.read_exact(&mut head).await.unwrap();
        let mut payload = vec![0; u32::from_be_bytes([0, head[0], head[1], head[2]]) as usize];
        socket.read_exact(&mut payload).await.unwrap();
        assert_ne!(head[3], GOAWAY, "{}", String::from_utf8_lossy(&payload));
        if head[3] == HEADERS && head[5..] == u32::to_be_bytes(last) {
            return;
        }
    }
}

fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let length = (payload.len() as u32).to_be_bytes();
    [&length[1..], &[kind, flags], &stream.to_be_bytes(), payload].concat()
}
