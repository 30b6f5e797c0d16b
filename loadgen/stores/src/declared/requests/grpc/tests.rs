//! The client on real sockets, against a server that follows a script.

use std::convert::Infallible;
use std::path::Path;
use std::task::{Context, Poll};

use bytes::Bytes;
use http_body_util::{BodyExt as _, Full};
use prost::Message as _;
use protox::prost_reflect::DynamicMessage;
use record::{OutcomeKind, Role};
use tempfile::TempDir;
use tokio::net::TcpListener;
use tokio_stream::wrappers::TcpListenerStream;
use tonic::body::Body;
use tonic::codegen::http::{self, HeaderMap};
use tonic::codegen::{BoxFuture, Service};
use tonic::transport::{Identity, ServerTlsConfig};

use super::super::Answered;
use super::*;
use crate::call::Call;
use crate::declared::answer::Executed;
use crate::outcome::Disposition;
use crate::target::protobuf::{Fields, put_bytes, put_message};
use crate::target::{ClusterView, Installed, NodeConnection, Target};

const LIMIT: Duration = Duration::from_secs(60);

const PROTO: &str = r#"
syntax = "proto3";
package kv;
import "gogoproto/gogo.proto";
import "google/protobuf/empty.proto";
import "api/types.proto";
option (gogoproto.marshaler_all) = true;
service Store {
  rpc Put(PutRequest) returns (Reply) { option (google.api.http) = { post: "/put" }; }
  rpc Get(Key) returns (Reply);
  rpc Status(google.protobuf.Empty) returns (State);
}"#;

const TYPES: &str = r#"
syntax = "proto3";
package kv;
enum Code { OK = 0; NOT_LEADER = 1; TIMEOUT = 2; }
enum Level { WEAK = 0; STRONG = 1; }
message Key { bytes key = 1 [(gogoproto.nullable) = false]; Level level = 2; }
message Entry { bytes key = 1; bytes value = 2; }
message PutRequest { repeated Entry entries = 1; bytes version = 2; }
message Reply { Code code = 1; bool found = 2; bytes value = 3; string leader_hint = 4; bytes version = 5; }
message State { bool is_leader = 1; uint64 term = 2; }
message All {
  sint64 a = 1; fixed64 b = 2; int32 c = 3; double d = 4; repeated uint32 e = 5; map<string, Entry> f = 6;
  optional string g = 7; Entry h = 8; sfixed32 i = 9;
}
service Other { rpc Echo(All) returns (All); }"#;

const FILE: &str = "
name: test
ports: [api]
settings: { level: STRONG }
node: { command: [test, '{api}'] }
client:
  grpc:
    proto: [api/kv.proto]
    headers: { Tenant: 'of-{with.level}' }
    write: { request: kv.Store/Put, json: { entries: [{ key: '{key}', value: '{value}' }] }, answers: [{ status: OK, is: ok }] }
    read:
      request: kv.Store/Get
      json: { key: '{key}', level: '{with.level}' }
      answers: [{ value: { json: /found }, equals: 'false', is: absent }, { is: ok, value: { json: /value } }]
    cas:
      request: kv.Store/Get
      json: { key: '{key}' }
      answers: [{ value: { json: /value }, equals: '{expected}', is: next, keep: { version: { json: /version } } }]
      next:
        request: kv.Store/Put
        json: { entries: [{ key: '{key}', value: '{value}' }], version: '{kept.version}' }
        answers: [{ status: OK, is: ok }]
    status:
      request: kv.Store/Status
      answers: [{ body: 'is_leader.: ?true', is: leader, term: { json: /term } }, { status: OK, is: follower }]
    answers:
      - { value: { json: /code }, equals: NOT_LEADER, is: fail, leader: { json: /leaderHint } }
      - { status: FAILED_PRECONDITION, is: fail, leader: { header: leader } }
      - { body: 'not the leader', is: fail, leader: { match: 'try (.*)' } }
";

/// A directory with the `.proto` files.
struct Project(TempDir);

impl Project {
    fn new() -> Project {
        let here = tempfile::tempdir().unwrap();
        std::fs::create_dir(here.path().join("api")).unwrap();
        std::fs::write(here.path().join("api/kv.proto"), PROTO).unwrap();
        std::fs::write(here.path().join("api/types.proto"), TYPES).unwrap();
        Project(here)
    }

    fn file(&self, text: &str) -> &'static StoreFile {
        StoreFile::parse(&self.0.path().join("test.yaml"), text).unwrap_or_else(|error| panic!("{error}"))
    }

    fn types(&self) -> Types {
        Types::of_store(self.file(FILE)).unwrap()
    }

    /// A message from the text format, by another encoder than ours.
    fn message(&self, name: &str, text: &str) -> DynamicMessage {
        let descriptor = self.types().services[0].parent_pool().get_message_by_name(name).unwrap();
        DynamicMessage::parse_text_format(descriptor, text).unwrap()
    }

    fn reply(&self, text: &str) -> Scripted {
        Ok(self.message("kv.Reply", text).encode_to_vec())
    }
}

/// A message, or the code, the text and the metadata `leader` of an error.
type Scripted = Result<Vec<u8>, (u32, &'static str, &'static str)>;

/// Gives these responses in turn, and has the older version of reflection.
#[derive(Clone)]
struct Server {
    address: String,
    types: Arc<Types>,
    script: Arc<Mutex<Vec<Scripted>>>,
    /// The metadata `tenant` and the message of each call.
    calls: Arc<Mutex<Vec<(String, Bytes)>>>,
}

impl Server {
    async fn start(project: &Project, script: Vec<Scripted>, identity: Option<Identity>) -> Server {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let server = Server {
            address: listener.local_addr().unwrap().to_string(),
            types: Arc::new(project.types()),
            script: Arc::new(Mutex::new(script)),
            calls: Arc::default(),
        };
        let mut builder = tonic::transport::Server::builder();
        if let Some(identity) = identity {
            builder = builder.tls_config(ServerTlsConfig::new().identity(identity)).unwrap();
        }
        tokio::spawn(builder.serve_with_incoming(server.clone(), TcpListenerStream::new(listener)));
        server
    }

    /// The client for a cluster of this node and a second one, and its connection to this one.
    fn connect(&self, file: &'static StoreFile) -> (Arc<dyn Target>, NodeConnection) {
        let endpoints = [self.address.clone(), "127.0.0.1:1".to_owned()];
        let cluster = ClusterView::of_endpoints(&endpoints, Installed::new(PathBuf::new(), None));
        let target = super::super::client(file, &Settings::new()).for_cluster(&cluster).unwrap();
        let options = Options { connect_timeout: LIMIT, keep_alive: LIMIT, waiting_max: 9 };
        let connection = NodeConnection::new(&target, &self.address, options, Security::default());
        (target, connection)
    }

    /// Sends one file at a time, and lacks those that are not the store's.
    fn reflect(&self, request: &[u8]) -> Vec<u8> {
        let (question, name) = Fields::of(request).next().unwrap().unwrap();
        let (pool, name, mut out) = (self.types.services[0].parent_pool(), name.text().unwrap(), Vec::new());
        let file = match question {
            7 => {
                put_message(6, &mut out, |out| put_message(1, out, |out| put_bytes(1, b"kv.Store", out)));
                None
            }
            4 => pool.get_service_by_name(name).map(|service| service.parent_file()),
            _ => pool.get_file_by_name(name).filter(|_| name.starts_with("api/")),
        };
        file.iter().for_each(|file| put_message(4, &mut out, |out| put_bytes(1, &file.encode_to_vec(), out)));
        out
    }
}

impl Service<http::Request<Body>> for Server {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<Self::Response, Infallible>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        let server = self.clone();
        Box::pin(async move {
            let (head, body) = request.into_parts();
            let message = body.collect().await.unwrap().to_bytes().slice(5..);
            let scripted = if head.uri.path().contains("reflection.v1.") {
                Err((12, "", ""))
            } else if head.uri.path().contains("reflection") {
                Ok(server.reflect(&message))
            } else {
                server
                    .calls
                    .lock()
                    .unwrap()
                    .push((head.headers["tenant"].to_str().unwrap().to_owned(), message));
                server.script.lock().unwrap().remove(0)
            };
            let response = http::Response::builder().header("content-type", "application/grpc");
            let response = match scripted {
                Ok(message) => {
                    let framed = [&[0][..], &(message.len() as u32).to_be_bytes(), &message].concat();
                    let trailers = HeaderMap::from_iter([("grpc-status".parse().unwrap(), 0.into())]);
                    response.body(Body::new(
                        Full::new(Bytes::from(framed)).with_trailers(async { Some(Ok(trailers)) }),
                    ))
                }
                Err((code, text, leader)) => response
                    .header("grpc-status", code)
                    .header("grpc-message", text)
                    .header("leader", leader)
                    .body(Body::empty()),
            };
            Ok(response.unwrap())
        })
    }
}

fn put() -> Call {
    Call::Put { key: "k".into(), value: "b".to_owned() }
}

fn get() -> Call {
    Call::Get { key: "k".into() }
}

async fn ask(connection: &NodeConnection, call: Call) -> Result<Vec<u8>, CallError> {
    connection.call(&call, false, LIMIT).await.map(Answer::into_body)
}

fn by_reflection() -> String {
    FILE.replace("    proto: [api/kv.proto]\n", "")
}

#[tokio::test]
async fn operations_are_calls_with_types_from_files_or_from_the_node() {
    let project = Project::new();
    for text in [FILE.to_owned(), by_reflection()] {
        let state = project.message("kv.State", "is_leader: true term: 18446744073709551615");
        let replies = ["", "found: true value: 'b'", "", r"value: 'a' version: '\377\000'", ""];
        let script = replies.into_iter().map(|text| project.reply(text)).chain([Ok(state.encode_to_vec())]);
        let server = Server::start(&project, script.collect(), None).await;
        let (_, connection) = server.connect(project.file(&text));
        assert_eq!(ask(&connection, put()).await, Ok(Executed::Done.encode()));
        assert_eq!(ask(&connection, get()).await, Ok(Executed::Value("b".to_owned()).encode()));
        assert_eq!(ask(&connection, get()).await, Ok(Executed::Absent.encode()));
        let swap = Call::Cas { key: "k".into(), expected: Some("a".to_owned()), value: "b".to_owned() };
        assert_eq!(ask(&connection, swap).await, Ok(Executed::Done.encode()));
        let report = NodeReport::decode(&connection.status_body(LIMIT).await.unwrap()).unwrap();
        assert_eq!((report.role, report.term), (Some(Role::Leader), Some(u64::MAX)));

        let calls = server.calls.lock().unwrap();
        assert!(calls.iter().all(|(tenant, _)| tenant == "of-STRONG"));
        assert_eq!(calls[1].1, project.message("kv.Key", "key: 'k' level: STRONG").encode_to_vec());
        let second = project.message("kv.PutRequest", r"entries { key: 'k' value: 'b' } version: '\377\000'");
        assert_eq!(calls[4].1, second.encode_to_vec());
    }
}

#[tokio::test]
async fn a_value_alone_asks_which_member_of_a_oneof_is_set() {
    let project = Project::new();
    let members =
        "message Nothing {} message Member { uint32 ordinal = 1; } message Redirect { Member captain = 1; }
        message Reply { oneof result { Nothing stored = 6; Nothing vacant = 7; Redirect redirect = 8; }";
    std::fs::write(project.0.path().join("api/types.proto"), TYPES.replace("message Reply {", members))
        .unwrap();
    let text = FILE
        .replace("{ status: OK, is: ok }", "{ value: { json: /stored }, is: ok }")
        .replace("{ json: /found }, equals: 'false'", "{ json: /vacant }")
        .replace("{ json: /code }, equals: NOT_LEADER", "{ json: /redirect }")
        .replace("/leaderHint", "/redirect/captain/ordinal");
    let replies =
        ["stored {}", "vacant {}", "value: 'b'", "redirect { captain { ordinal: 2 } }", "redirect {}", ""];
    let server = Server::start(&project, replies.map(|text| project.reply(text)).to_vec(), None).await;
    let (target, connection) = server.connect(project.file(&text));
    target.start_client(LIMIT).await.unwrap();
    assert_eq!(ask(&connection, put()).await, Ok(Executed::Done.encode()));
    assert_eq!(ask(&connection, get()).await, Ok(Executed::Absent.encode()));
    assert_eq!(ask(&connection, get()).await, Ok(Executed::Value("b".to_owned()).encode()));
    for expected in
        [Disposition::Redirect, Disposition::Elsewhere, Disposition::Ambiguous(OutcomeKind::Unlabelled)]
    {
        let Err(CallError::Status(status)) = ask(&connection, put()).await else { panic!("{expected:?}") };
        assert_eq!(target.disposition(&status), expected, "{status:?}");
    }
}

#[tokio::test]
async fn only_a_rule_makes_an_operation_fail() {
    let project = Project::new();
    let unknown = Disposition::Ambiguous(OutcomeKind::Unlabelled);
    let cases = [
        (put(), project.reply("code: NOT_LEADER leader_hint: 'n2'"), Disposition::Redirect),
        (get(), project.reply("code: NOT_LEADER"), Disposition::Elsewhere),
        (put(), Err((9, "", "127.0.0.1:1")), Disposition::Redirect),
        (put(), Err((2, "not the leader, try 2", "")), Disposition::Redirect),
        (put(), Err((4, "not the leader", "")), Disposition::Ambiguous(OutcomeKind::TimeoutServer)),
        (put(), Err((14, "leadership lost", "n2")), unknown),
        // Neither a success, nor an absent key, nor a value.
        (put(), project.reply("code: TIMEOUT"), unknown),
        (get(), project.reply("code: TIMEOUT"), unknown),
        (put(), Ok(vec![0x1a, 9]), Disposition::Ambiguous(OutcomeKind::Unsure)),
        (get(), Ok(vec![0x12, 0]), Disposition::Ambiguous(OutcomeKind::Unsure)),
        (get(), Err((13, "broken", "")), Disposition::Ambiguous(OutcomeKind::Unsure)),
    ];
    let server = Server::start(&project, cases.iter().map(|case| case.1.clone()).collect(), None).await;
    let (target, connection) = server.connect(project.file(FILE));
    target.start_client(LIMIT).await.unwrap();
    for (call, scripted, expected) in cases {
        let Err(CallError::Status(status)) = ask(&connection, call).await else { panic!("{scripted:?}") };
        assert_eq!(target.disposition(&status), expected, "{status:?}");
        let leader = (expected == Disposition::Redirect).then_some("127.0.0.1:1");
        assert_eq!(target.leader_hint(&status), (None, leader));
    }
}

#[tokio::test]
async fn a_wrong_name_is_refused_before_the_load_with_those_that_exist() {
    let project = Project::new();
    let server = Server::start(&project, Vec::new(), None).await;
    for (old, new, expected) in [
        ("kv.Store/Status", "Store/Status", "has no service `Store`"),
        (
            "Store/Status",
            "Store/Stats",
            "no method `Stats` (did you mean `Status`?); it has Put, Get, Status",
        ),
        ("level: '{", "lvl: '{", "kv.Key has no field `lvl`"),
        ("'{with.level}' }\n      ans", "HIGH }\n      ans", "it has WEAK, STRONG"),
        ("'{with.level}' }\n      ans", "'{key}' }\n      ans", "keys and values are text"),
        ("level: STRONG }", "level: HIGH }", "has no value `HIGH`; it has WEAK, STRONG"),
        ("/found", "/exists", "it has code, found, value, leader_hint, version"),
        ("/found }, equals: 'false'", "/found }", "kv.Reply.found has a value even if it is unset"),
        ("/code }, equals: NOT_LEADER", "/code }", "would match every answer"),
        ("{ status: OK, is: ok }", "{ value: { json: /found }, is: ok }", "would match every answer"),
        ("'false'", "'no'", "it has true, false"),
        ("equals: NOT_LEADER", "equals: NotLeader", "it has OK, NOT_LEADER, TIMEOUT"),
        ("/leaderHint", "/leader", "no field `leader`"),
        ("[{ key: '{key}', value: '{value}' }] }", "{ key: '{key}', value: '{value}' } }", "is repeated"),
        ("client:", "chores: { tidy: { grpc: { request: kv.Store/Tidy } } }\nclient:", "no method `Tidy`"),
    ] {
        assert!(FILE.contains(old), "{old}");
        let of_files = check_files(project.file(&FILE.replace(old, new)), &Settings::new()).unwrap_err();
        let (target, _) = server.connect(project.file(&by_reflection().replace(old, new)));
        for error in [of_files, target.start_client(LIMIT).await.unwrap_err()] {
            assert!(error.starts_with("test.yaml:") && error.contains(expected), "{error}");
        }
    }
    assert!(server.calls.lock().unwrap().is_empty());
}

#[test]
fn a_setting_has_to_fit_its_field_unless_the_set_up_gives_it_its_value() {
    let project = Project::new();
    let check = |text: &str, level: &str| {
        check_files(project.file(text), &crate::store::settings::of(&[("level", level)]))
    };
    assert_eq!(check(FILE, "WEAK"), Ok(()));
    let error = check(FILE, "HIGH").unwrap_err();
    assert!(error.starts_with("test.yaml:") && error.contains("kv.Key.level: "), "{error}");
    assert!(error.ends_with("has no value `HIGH`; it has WEAK, STRONG"), "{error}");
    assert_eq!(check(&format!("{FILE}setup: {{ command: [a], keep: {{ level: {{}} }} }}"), ""), Ok(()));
}

#[tokio::test]
async fn a_value_that_does_not_fit_its_field_is_no_failure_to_connect() {
    let project = Project::new();
    let server = Server::start(&project, Vec::new(), None).await;
    let chore = "chores: { a: { grpc: { request: kv.Store/Get, json: { level: '{id}' } } } }";
    let file = project.file(&format!("{FILE}{chore}"));
    let (exchange, values) = (file.chores["a"].grpc.as_ref().unwrap(), |_: &str| Some("n1".to_owned()));
    let sent = super::super::send(file, exchange, Purpose::Start, &server.address, &values, LIMIT).await;
    assert!(matches!(sent.result, Err(SendError::File(mistake)) if mistake.contains("has no value `n1`")));
}

#[test]
fn every_type_is_written_and_read_as_protobuf_has_it() {
    let project = Project::new();
    let json = r#"{"a":-3,"b":18446744073709551615,"c":-1,"d":0.5,"e":[1,300],"f":{"x/y":{"key":"","value":"\""}},"g":"","i":-2}"#;
    let text = r#"a: -3 b: 18446744073709551615 c: -1 d: 0.5 e: [1, 300] f { key: 'x/y' value { value: '"' } } g: '' i: -2"#;
    let file = project
        .file(&format!("{FILE}chores: {{ a: {{ grpc: {{ request: kv.Other/Echo, json: {json} }} }} }}"));
    let exchange = file.chores["a"].grpc.as_ref().unwrap();
    let binding =
        Binding::new(file, Purpose::Start, exchange, &project.types(), &|_| Some(String::new())).unwrap();
    let (bound, expected) = (binding.of(exchange), project.message("kv.All", text).encode_to_vec());
    let written =
        DynamicMessage::decode(bound.output.descriptor.clone(), &*bound.encode(&|_| None).unwrap()).unwrap();
    assert_eq!(written.encode_to_vec(), expected);

    let message = Message { descriptor: &bound.output.descriptor, bytes: &expected };
    assert_eq!(message.json().unwrap(), json);
    for (pointer, found) in
        [("/e/1", Some("300")), ("/e/2", None), ("/f/x~1y/value", Some("\"")), ("/h/key", None)]
    {
        assert_eq!(message.at(pointer).unwrap().as_deref(), found, "{pointer}");
    }
}

#[tokio::test]
async fn a_file_brings_its_certificates_and_its_calls_are_shown() {
    let project = Project::new();
    let own = rcgen::generate_simple_self_signed(["store.test".to_owned()]).unwrap();
    std::fs::write(project.0.path().join("ca.pem"), own.cert.pem()).unwrap();
    let identity = Identity::from_pem(own.cert.pem(), own.signing_key.serialize_pem());
    let server =
        Server::start(&project, vec![project.reply(""), Err((14, "busy", "n2"))], Some(identity)).await;
    let file = project.file(
        &FILE.replace("    headers:", "    tls: { ca: ca.pem, server_name: store.test }\n    headers:"),
    );
    assert_eq!(ask(&server.connect(file).1, put()).await, Ok(Executed::Done.encode()));

    let sent = super::super::send_call(file, &Settings::new(), &get(), &server.address, LIMIT).await;
    assert_eq!(sent.steps[0].request, r#"kv.Store/Get {"key":"k","level":"STRONG"}"#);
    assert_eq!(sent.steps[0].response, "UNAVAILABLE: busy\nleader: n2");
    assert_eq!(referenced_files(file), ["api/kv.proto", "api/types.proto", "ca.pem"].map(Path::new));
}

/// The draft for a store whose `Get` answers with these fields.
fn drafted(project: &Project, fields: &str) -> &'static StoreFile {
    let proto = format!(
        "syntax = 'proto3'; package kv; message Entry {{ string key = 1; string value = 2; }} message Done {{}}
         message Got {{ {fields} }} service Store {{ rpc Put(Entry) returns (Done); rpc Get(Entry) returns (Got); }}"
    );
    let path = project.0.path().join("drafted.proto");
    std::fs::write(&path, proto).unwrap();
    let client = draft_of_file(path.to_str().unwrap()).unwrap();
    project.file(&format!("{}{client}", FILE.split("client:").next().unwrap()))
}

/// What the rules of a file make of this answer to a read, in the text format. `None` if the outcome is unknown.
fn read_as(file: &'static StoreFile, answer: &str) -> Option<Executed> {
    let exchange = &file.client.grpc.as_ref().unwrap().read.value;
    let purpose = Purpose::Operation(Operation::Read);
    let binding = Binding::new(file, purpose, exchange, &Types::of_store(file).unwrap(), &|_| None).unwrap();
    let output = Arc::clone(&binding.of(exchange).output);
    let body = DynamicMessage::parse_text_format(output.descriptor.clone(), answer).unwrap().encode_to_vec();
    let mut conversation = Conversation::new(file, purpose, exchange);
    match conversation.interpret(&Response::of_message(output, body), &|_| None).unwrap().result {
        Ok(Answered::Executed(executed)) => Some(executed),
        _ => None,
    }
}

#[test]
fn an_answer_without_success_is_no_absent_key() {
    let project = Project::new();
    let file = drafted(&project, "bool success = 1; bool found = 2; string value = 3;");
    assert_eq!(read_as(file, "success: false"), None);
    assert_eq!(read_as(file, "success: true"), Some(Executed::Absent));
    assert_eq!(read_as(file, "success: true found: true value: 'a'"), Some(Executed::Value("a".to_owned())));
}

#[test]
fn a_draft_takes_no_refusal_for_an_absent_key() {
    let project = Project::new();
    let code =
        "enum Code { OK = 0; LEADER_NOT_FOUND = 1; KEY_NOT_FOUND = 2; } Code code = 1; string value = 2;";
    let redirect = "oneof answer { string value = 1; string redirect = 2; }";
    let optional = "optional string value = 1;";
    let members = "oneof r { Entry entry = 1; Done not_found = 2; Done not_leader = 3; Entry error = 4; }";
    for (fields, answer, expected) in [
        (code, "code: LEADER_NOT_FOUND", None),
        (code, "code: KEY_NOT_FOUND", Some(Executed::Absent)),
        (redirect, "redirect: 'n2'", None),
        (redirect, "value: 'a'", Some(Executed::Value("a".to_owned()))),
        (optional, "", Some(Executed::Absent)),
        (members, "entry { value: 'a' }", Some(Executed::Value("a".to_owned()))),
        (members, "not_found {}", Some(Executed::Absent)),
        (members, "not_leader {}", None),
        (members, "error { value: 'a' }", None),
        (members, "", None),
    ] {
        assert_eq!(read_as(drafted(&project, fields), answer), expected, "{fields} {answer}");
    }
}

#[tokio::test]
async fn a_draft_fits_its_types() {
    let project = Project::new();
    let server = Server::start(&project, Vec::new(), None).await;
    let of_node = draft_of_node(&server.address).await.unwrap();
    for expected in [
        "json: { entries: [{ key: '{key}', value: '{value}' }] }",
        "{ value: { json: /found }, equals: 'false', is: absent }",
        "equals: 'true', is: leader, term: { json: /term } }",
        "answers:\n        - { value: { json: /code }, equals: 'NOT_LEADER', is: fail, leader: { json: /leader_hint } }\n",
    ] {
        assert!(of_node.contains(expected), "{of_node}");
    }
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let with = |client: &str| project.file(&format!("{}{client}", FILE.split("client:").next().unwrap()));
    for (path, operations) in [("proto/kv.proto", 5), ("chaos/examples/grpc/etcd.proto", 3)] {
        let file = with(&draft_of_file(root.join(path).to_str().unwrap()).unwrap());
        assert_eq!(
            (check_files(file, &Settings::new()), file.operations().len()),
            (Ok(()), operations),
            "{}",
            file.text
        );
    }
    let unlike = project.0.path().join("api/types.proto");
    let without_keys = with(&draft_of_file(unlike.to_str().unwrap()).unwrap());
    assert!(check_files(without_keys, &Settings::new()).unwrap_err().contains("no method `CHANGE_THIS`"));
}
