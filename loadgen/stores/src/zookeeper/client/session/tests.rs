use proptest::prelude::*;

use super::errors::NODE_EXISTS;
use super::*;
use crate::call::Call;
use crate::outcome::Answer as Outcome;
use crate::target::Target;
use crate::zookeeper::client::Zookeeper;

/// The epoch is 2.
const ZXID: u64 = 2 << 32 | 9;
const CHANGED: u64 = 1 << 32 | 5;

fn framed(message: &[u8]) -> Vec<u8> {
    [&(message.len() as u32).to_be_bytes(), message].concat()
}

/// The answer to the request for a session with server 3.
fn connected() -> Vec<u8> {
    let session = [&[3, 0, 0, 0, 0, 0, 0, 1][..], &[0, 0, 0, 16], &[7; 16], &[0]].concat();
    framed(&[&[0; 4], &[0, 0, 39, 16], &session[..]].concat())
}

fn answer(xid: i32, error: i32, body: &[u8]) -> Vec<u8> {
    let header = [&xid.to_be_bytes()[..], &ZXID.to_be_bytes(), &error.to_be_bytes()].concat();
    framed(&[&header, body].concat())
}

fn stat(version: i32) -> Vec<u8> {
    let fields = [&[0; 8][..], &CHANGED.to_be_bytes(), &[0; 16], &version.to_be_bytes()];
    [&fields.concat()[..], &[0; 32]].concat()
}

fn node(value: Option<&str>, version: i32) -> Vec<u8> {
    let length = value.map_or(-1, |value| value.len() as i32);
    [&length.to_be_bytes(), value.unwrap_or_default().as_bytes(), &stat(version)].concat()
}

fn open(before_read: BeforeRead) -> Session {
    let mut session = Session::new(None, before_read);
    assert!(session.open(&mut Vec::new()));
    let ready = session.decode(&connected(), &mut Vec::new());
    assert_eq!(ready.unwrap().unwrap().1, Received::Ready);
    session
}

fn request(call: &Call, serializable: bool) -> Request {
    Request::Call { call: call.clone(), serializable }
}

/// Takes the messages out of `out`, as text: the operation and the expected version.
fn sent(out: &mut Vec<u8>) -> Vec<String> {
    let mut messages = Vec::new();
    while let Some((message, length)) = message::frame(out).unwrap() {
        let int = |at: usize| i32::from_be_bytes(message[at..at + 4].try_into().unwrap());
        messages.push(match int(4) {
            4 => "get".to_owned(),
            5 => format!("set {}", int(message.len() - 4)),
            9 => "sync".to_owned(),
            15 => "create".to_owned(),
            other => panic!("unexpected operation {other}"),
        });
        out.drain(..length);
    }
    messages
}

/// Executes `call` with a server that answers each message as given, and checks the messages.
#[track_caller]
fn check(call: &Call, steps: &[(&str, i32, Vec<u8>)], expected: Outcome) {
    let (mut session, mut out) = (open(BeforeRead::Nothing), Vec::new());
    session.request(0, &request(call, false), &mut out);
    let mut result = None;
    for (xid, (message, error, body)) in (1..).zip(steps) {
        assert_eq!(sent(&mut out), [*message]);
        let answer = answer(xid, *error, body);
        let (length, received) = session.decode(&answer, &mut out).unwrap().unwrap();
        assert_eq!(length, answer.len());
        if let Received::Result { number: 0, result: ended } = received {
            result = Some(ended.unwrap());
        }
    }
    assert!(out.is_empty());
    let result = result.expect("the operation must have ended");
    let reply = Zookeeper::default().answer(call, &result).unwrap();
    assert_eq!(reply.answer, expected);
    assert_eq!(reply.term, Some(2));
}

#[test]
fn a_put_creates_what_is_missing() {
    let put = Call::Put { key: "k".into(), value: "v".into() };
    let steps = [
        ("set -1", NO_NODE, vec![]),
        ("create", NO_NODE, vec![]),
        ("create", OK, stat(0)),
        // Another client was faster.
        ("create", NODE_EXISTS, vec![]),
        ("set -1", OK, stat(1)),
    ];
    check(&put, &steps, Outcome::Written { index: CHANGED });
}

fn cas(expected: Option<&str>) -> Call {
    Call::Cas { key: "k".into(), expected: expected.map(str::to_owned), value: "new".into() }
}

#[test]
fn a_compare_and_swap_writes_only_on_the_version_that_it_has_read() {
    let swapped = || Outcome::Swapped { index: CHANGED };
    let steps = [
        ("get", OK, node(Some("a"), 4)),
        ("set 4", BAD_VERSION, vec![]),
        ("get", OK, node(Some("a"), 6)),
        ("set 6", OK, stat(7)),
    ];
    check(&cas(Some("a")), &steps, swapped());
    let absent = [("get", NO_NODE, vec![]), ("create", OK, stat(0))];
    check(&cas(None), &absent, swapped());
    let deleted = [("get", OK, node(None, 3)), ("set 3", OK, stat(4))];
    check(&cas(None), &deleted, swapped());
}

#[test]
fn what_changes_nothing_is_read_after_a_refused_write() {
    let steps =
        [("get", OK, node(Some("old"), 1)), ("set -2", BAD_VERSION, vec![]), ("get", OK, node(Some("b"), 2))];
    let mismatch = Outcome::Mismatch { current: Some("b".into()), index: CHANGED };
    check(&cas(Some("a")), &steps, mismatch);
    let delete = Call::Delete { key: "k".into() };
    let steps = [("get", NO_NODE, vec![]), ("set -2", NO_NODE, vec![]), ("get", OK, node(None, 2))];
    let (index, existed) = (ZXID, false);
    check(&delete, &steps, Outcome::Deleted { index, existed });
    let steps = [("get", OK, node(Some(""), 2)), ("set 2", OK, stat(3))];
    let (index, existed) = (CHANGED, true);
    check(&delete, &steps, Outcome::Deleted { index, existed });
}

#[test]
fn only_the_first_read_of_a_write_leaves_no_doubt() {
    let (mut session, mut out) = (open(BeforeRead::Nothing), Vec::new());
    session.request(0, &request(&cas(Some("a")), false), &mut out);
    let mut has_only_read = vec![session.has_only_read(0)];
    let answers = [
        (OK, node(Some("a"), 4)),
        // The write is refused, and the next read follows.
        (BAD_VERSION, vec![]),
        (OK, node(Some("a"), 6)),
    ];
    for (xid, (error, body)) in (1..).zip(&answers) {
        session.decode(&answer(xid, *error, body), &mut out).unwrap();
        has_only_read.push(session.has_only_read(0));
    }
    assert_eq!(has_only_read, [true, false, false, false]);
    let put = Call::Put { key: "k".into(), value: "v".into() };
    session.request(1, &request(&put, false), &mut out);
    assert!(!session.has_only_read(1));
}

#[test]
fn a_read_counts_only_if_the_write_before_it_was_refused_by_a_majority() {
    const NO_AUTH: i32 = -102;
    for (refusal, counts) in [(BAD_VERSION, true), (NO_NODE, true), (NO_AUTH, false), (OK, false)] {
        let (mut session, mut out) = (open(BeforeRead::RefusedWrite), Vec::new());
        session.request(0, &request(&Call::Get { key: "k".into() }, false), &mut out);
        assert_eq!(sent(&mut out), ["set -2", "get"]);
        let mut receive = |answer: Vec<u8>| session.decode(&answer, &mut out).unwrap().unwrap().1;
        assert_eq!(receive(answer(1, refusal, &[])), Received::Nothing);
        let Received::Result { result, .. } = receive(answer(2, OK, &node(Some("v"), 1))) else {
            panic!("the read has no result")
        };
        assert_eq!(result.is_ok(), counts, "{refusal}");
    }
}

#[test]
fn a_read_fails_with_its_sync() {
    let get = Call::Get { key: "k".into() };
    let (mut session, mut out) = (open(BeforeRead::Sync), Vec::new());
    for (number, serializable) in [(0, false), (1, true), (2, false)] {
        session.request(number, &request(&get, serializable), &mut out);
    }
    assert_eq!(sent(&mut out), ["sync", "get", "get", "sync", "get"]);
    let mut results = Vec::new();
    for (xid, error) in [(1, -4), (2, OK), (3, OK), (4, OK), (5, OK)] {
        let answer = answer(xid, error, &node(Some("v"), 0));
        if let (_, Received::Result { number, result }) = session.decode(&answer, &mut out).unwrap().unwrap()
        {
            results.push((number, result.map_err(|status| status.message).err()));
        }
    }
    assert_eq!(results, [(0, Some("CONNECTIONLOSS".into())), (1, None), (2, None)]);
}

#[test]
fn a_session_begins_with_the_password() {
    let begin = || {
        let (mut session, mut out) = (Session::new(Some("me:secret"), BeforeRead::Nothing), Vec::new());
        session.open(&mut out);
        out.clear();
        let received = session.decode(&connected(), &mut out).unwrap().unwrap().1;
        assert_eq!(received, Received::Nothing);
        assert!(out.ends_with(b"digest\0\0\0\x09me:secret"));
        session
    };
    let accepted = begin().decode(&answer(-4, OK, &[]), &mut Vec::new());
    assert_eq!(accepted.unwrap().unwrap().1, Received::Ready);
    let refused = begin().decode(&answer(-4, -115, &[]), &mut Vec::new());
    assert!(refused.unwrap_err().to_string().contains("refuses the password: AUTHFAILED"));
}

proptest! {
    #![proptest_config(testkit::properties(256))]

    /// Whatever arrives after requests of all kinds: no panic.
    #[test]
    fn any_answer_is_read_or_refused(answers in prop::collection::vec((prop_oneof![Just(OK), Just(NO_NODE), Just(BAD_VERSION), any::<i32>()], prop::collection::vec(prop_oneof![Just(0), any::<u8>()], 0..90)), 0..12)) {
        let (mut session, mut out) = (open(BeforeRead::Sync), Vec::new());
        let calls = [cas(None), cas(Some("a")), Call::Delete { key: "".into() }, Call::Get { key: "k".into() }];
        for (number, call) in (0..).zip(&calls) {
            session.request(number, &request(call, false), &mut out);
        }
        for (xid, (error, body)) in (1..).zip(&answers) {
            match session.decode(&answer(xid, *error, body), &mut out) {
                Ok(Some((_, Received::Result { number, result: Ok(body) }))) => {
                    let _ = Zookeeper::default().answer(&calls[number as usize], &body);
                }
                Ok(_) => {}
                Err(_) => break,
            }
        }
    }

    #[test]
    fn any_body_is_decoded_or_refused(body in prop::collection::vec(prop_oneof![Just(0), any::<u8>()], 0..120)) {
        let _ = Response::parse(&body);
    }
}
