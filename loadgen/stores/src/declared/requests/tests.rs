//! The client on real sockets, against servers that follow a script.

use std::path::Path;
use std::sync::Mutex;
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;
use tokio::time::timeout;

use super::*;
use crate::declared::answer::{Executed, NodeReport};
use crate::target::{Installed, NodeConnection};
use crate::wire::{CallError, Connection, NewCodec, Options, Request, Security};

const LIMIT: Duration = Duration::from_secs(60);

const FILE: &str = "
name: test
ports: [api]
settings: { level: strong }
node: { command: [test, '{api}'] }
client:
  http:
    write: { request: 'PUT /{key}?{value}', answers: [{ status: [200, 201], is: ok }] }
    read: { request: 'GET /{key}?{with.level}', answers: [{ status: 200, is: ok }] }
    cas:
      request: 'GET /{key}'
      answers:
        - { status: 200, equals: '{expected}', is: next, keep: { version: { header: ETag } } }
        - { status: 200, is: mismatch }
      next: { request: 'PUT /{key}?{value}&if={kept.version}', answers: [{ status: 200, is: ok }, { status: 412, is: mismatch }] }
    status:
      request: 'GET /leader'
      answers: [{ equals: '{id}', is: leader, term: { header: ETag } }, { status: 200, is: follower }]
    answers: [{ status: 404, is: absent }, { status: 503, is: fail }]
";

fn file() -> &'static StoreFile {
    StoreFile::parse(Path::new("test.yaml"), FILE).unwrap()
}

/// A server that gives these responses in turn, and closes the socket after one that ends with `.`, which is not sent.
struct Server {
    address: String,
    /// The number of the socket and the first line of each request.
    requests: Arc<Mutex<Vec<String>>>,
}

impl Server {
    async fn start(responses: &[&str]) -> Server {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let server = Server { address: listener.local_addr().unwrap().to_string(), requests: Arc::default() };
        let requests = Arc::clone(&server.requests);
        let mut responses: Vec<String> = responses.iter().rev().map(|text| (*text).to_owned()).collect();
        tokio::spawn(async move {
            for socket in 0..=usize::MAX {
                let (mut stream, _) = listener.accept().await.unwrap();
                let mut request = Vec::new();
                while stream.read_buf(&mut request).await.is_ok_and(|bytes| bytes > 0) {
                    if !request.ends_with(b"\r\n\r\n") {
                        continue;
                    }
                    let text = String::from_utf8(std::mem::take(&mut request)).unwrap();
                    let (line, _) = text.split_once(" HTTP").unwrap();
                    requests.lock().unwrap().push(format!("{socket} {line}"));
                    let response = responses.pop().unwrap();
                    stream.write_all(response.trim_end_matches('.').as_bytes()).await.unwrap();
                    if response.ends_with('.') {
                        break;
                    }
                }
            }
        });
        server
    }

    fn connect(&self) -> NodeConnection {
        let target = client(file(), &Settings::new());
        NodeConnection::new(&target, &self.address, options(), Security::default())
    }

    fn requests(&self) -> Vec<String> {
        self.requests.lock().unwrap().clone()
    }
}

fn options() -> Options {
    Options { connect_timeout: LIMIT, keep_alive: LIMIT, waiting_max: 9 }
}

fn with_length(status: u16, body: &str) -> String {
    format!("HTTP/1.1 {status} \r\nETag: 7\r\nContent-Length: {}\r\n\r\n{body}", body.len())
}

fn put() -> Call {
    Call::Put { key: "k".into(), value: "b".to_owned() }
}

fn get() -> Call {
    Call::Get { key: "k".into() }
}

fn swap(expected: Option<&str>) -> Call {
    Call::Cas { key: "k".into(), expected: expected.map(str::to_owned), value: "b".to_owned() }
}

async fn ask(connection: &NodeConnection, call: Call) -> Result<Vec<u8>, CallError> {
    let answer = connection.call(&call, false, LIMIT).await;
    answer.map(|answer| answer.body().to_vec())
}

#[tokio::test]
async fn only_a_rule_makes_an_outcome_certain() {
    let redirect = "HTTP/1.1 307 \r\nLocation: /b\r\nContent-Length: 0\r\n\r\n";
    let [created, absent, busy] = [with_length(201, ""), with_length(404, ""), with_length(503, "no leader")];
    let server = Server::start(&[&created, &absent, &busy, &absent, redirect, "."]).await;
    let connection = server.connect();
    assert_eq!(ask(&connection, put()).await, Ok(Executed::Done.encode()));
    assert_eq!(ask(&connection, get()).await, Ok(Executed::Absent.encode()));
    for error in
        ["HTTP 503: no leader [fail by test.yaml:19]", "HTTP 404 [no rule]", "HTTP 307 to /b [no rule]"]
    {
        assert_eq!(ask(&connection, put()).await.unwrap_err().to_string(), error);
    }
    assert!(matches!(ask(&connection, put()).await, Err(CallError::Lost { .. })));
    assert_eq!(server.requests()[..2], ["0 PUT /k?b", "0 GET /k?strong"]);
    assert_eq!(server.requests()[2..], ["0 PUT /k?b"; 4]);
}

#[tokio::test]
async fn a_swap_by_version_outlives_its_sockets() {
    let found = "HTTP/1.0 200 OK\r\nETag: 7\r\n\r\na.";
    let server =
        Server::start(&[found, "HTTP/1.0 200 OK\r\n\r\n.", found, found, &with_length(412, "")]).await;
    let connection = server.connect();
    for (expected, executed) in [("a", Executed::Done), ("x", Executed::Mismatch), ("a", Executed::Mismatch)]
    {
        assert_eq!(ask(&connection, swap(Some(expected))).await, Ok(executed.encode_unframed()));
    }
    let expected = ["0 GET /k", "1 PUT /k?b&if=7", "2 GET /k", "3 GET /k", "4 PUT /k?b&if=7"];
    assert_eq!(server.requests(), expected);
}

#[tokio::test]
async fn queued_writes_reach_a_server_that_closes_each_socket() {
    let server = Server::start(&["HTTP/1.0 200 OK\r\nContent-Length: 0\r\n\r\n."; 3]).await;
    let connection = server.connect();
    let write = || ask(&connection, put());
    let done = || Ok(Executed::Done.encode());
    assert_eq!(tokio::join!(write(), write(), write()), (done(), done(), done()));
}

#[tokio::test]
async fn a_server_that_closes_without_notice_soon_gets_a_socket_for_each_request() {
    let response = with_length(200, "") + ".";
    let server = Server::start(&[&*response; 20]).await;
    let connection = server.connect();
    let mut lost = 0;
    for _ in 0..20 {
        lost += usize::from(ask(&connection, put()).await.is_err());
    }
    assert!(lost <= 2, "{lost}");
}

#[tokio::test]
async fn a_body_that_may_be_missing_decides_nothing() {
    let server = Server::start(&["HTTP/1.0 200 OK\r\n\r\n."; 2]).await;
    let connection = server.connect();
    for call in [get(), swap(Some("a"))] {
        let error = ask(&connection, call).await.unwrap_err().to_string();
        assert!(error.contains("no Content-Length") && error.contains("[unknown by"), "{error}");
    }
}

#[tokio::test]
async fn an_answer_says_whether_a_truncated_body_may_have_changed_it() {
    for (call, response, expected) in [
        (get(), "HTTP/1.0 200 OK\r\n\r\nab.", Some(true)),
        (put(), "HTTP/1.0 200 OK\r\n\r\nerr.", Some(true)),
        (get(), &with_length(200, "ab"), Some(false)),
        (get(), "HTTP/1.0 404 \r\n\r\nno such.", Some(false)),
        (put(), "HTTP/1.0 200 OK\r\n\r\n{\"error\":\"no lea.", None),
    ] {
        let body = ask(&Server::start(&[response]).await.connect(), call.clone()).await.ok();
        let answer = body.map(|body| crate::declared::answer::decode(&call, &body).unwrap().answer);
        let found = answer.map(|answer| (answer.may_be_truncated(), answer.index()));
        assert_eq!(found, expected.map(|expected| (expected, 0)), "{response}");
    }
}

#[tokio::test]
async fn a_status_without_a_length_counts_if_its_node_has_outlived_it() {
    let leads = "HTTP/1.0 200 OK\r\nETag: 7\r\n\r\nn1.";
    let status = file().client.http.as_ref().unwrap().status.as_ref().unwrap();
    let purpose = Purpose::Operation(storefile::model::Operation::Status);
    for (second, counts) in [(leads, true), (".", false)] {
        let server = Server::start(&[leads, second]).await;
        let sent = send(file(), status, purpose, &server.address, &|_| Some("n1".to_owned()), LIMIT).await;
        assert_eq!(sent.answered().is_ok(), counts);
    }
}

#[tokio::test]
async fn a_request_that_is_given_up_takes_its_socket_along() {
    let server = Server::start(&["", &with_length(200, "a")]).await;
    let connection = server.connect();
    let received = async {
        while server.requests().is_empty() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    tokio::select! {
        answer = ask(&connection, put()) => panic!("{answer:?}"),
        waited = timeout(LIMIT, received) => waited.unwrap(),
    }
    assert!(connection.is_idle());
    assert_eq!(ask(&connection, get()).await, Ok(Executed::Value("a".to_owned()).encode()));
    assert_eq!(server.requests(), ["0 PUT /k?b", "1 GET /k?strong"]);
}

#[tokio::test]
async fn an_operation_without_a_request_is_not_sent() {
    let server = Server::start(&[]).await;
    let reason = NO_REQUEST.to_owned();
    assert_eq!(ask(&server.connect(), swap(None)).await, Err(CallError::NotSent { reason }));
}

#[tokio::test]
async fn status_knows_its_node() {
    let server =
        Server::start(&[&*with_length(200, "n1"), &with_length(200, "n2"), &with_length(500, "")]).await;
    let cluster = ClusterView::of_endpoints(
        std::slice::from_ref(&server.address),
        Installed::new("chaos".into(), None),
    );
    let target = client(file(), &Settings::new()).for_cluster(&cluster).unwrap();
    let codec = NewCodec::new(move || target.codec(None).unwrap());
    let connection = Connection::with_codec(&server.address, options(), Security::default(), codec);
    for expected in
        [(Some(record::Role::Leader), Some(7)), (Some(record::Role::Follower), None), (None, None)]
    {
        let report = NodeReport::decode(connection.request(Request::Status).await.unwrap().body()).unwrap();
        assert_eq!((report.role, report.term), expected);
    }
}

#[tokio::test]
async fn what_is_sent_once_is_shown_as_it_was() {
    let responses = [with_length(200, "a"), with_length(500, "full")];
    let server = Server::start(&[&responses[0], &responses[1]]).await;
    let sent = send_call(file(), &Settings::new(), &swap(Some("a")), &server.address, LIMIT).await;
    assert_eq!(sent.steps[0].request, format!("GET /k HTTP/1.1\r\nHost: {}\r\n\r\n", server.address));
    assert_eq!(sent.steps[1].response, responses[1]);
    assert_eq!(sent.succeeded().unwrap_err(), "PUT /k?b&if=7: HTTP 500: full [no rule]");
}

#[tokio::test]
async fn a_rule_may_keep_a_constant_or_lead_to_a_request_of_its_own() {
    let rules = "{ status: 410, is: next, keep: { version: { text: none } } }
        - { status: 404, is: next, next: { request: 'POST /{key}?{value}', answers: [{ status: 200, is: ok }] } }";
    let text = FILE.replace("{ status: 200, is: mismatch }", rules);
    let file = StoreFile::parse(Path::new("test.yaml"), &text).unwrap();
    for (status, second) in [(200, "1 PUT /k?b&if=7"), (410, "1 PUT /k?b&if=none"), (404, "1 POST /k?b")] {
        let server = Server::start(&[&with_length(status, "a"), &with_length(200, "")]).await;
        let sent = send_call(file, &Settings::new(), &swap(Some("a")), &server.address, LIMIT).await;
        assert_eq!((sent.succeeded(), server.requests()[1].as_str()), (Ok(()), second));
    }
}
