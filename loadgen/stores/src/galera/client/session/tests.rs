use proptest::prelude::*;

use super::*;
use crate::call::Call;

const OK: &[u8] = b"\0\x01\0\x02\0\0\0";
const NOTHING_CHANGED: &[u8] = b"\0\0\0\x02\0\0\0";
const END: &[u8] = b"\xfe\0\0\x02\0";
const OPTIONS: SessionOptions = SessionOptions { sync_wait: 1, swaps_in_transactions: true };

/// The result after these packets, and what was sent meanwhile.
fn receive(session: &mut Session, packets: &[&[u8]]) -> (Option<Result<Vec<u8>, String>>, String) {
    let (mut last, mut out) = (None, Vec::new());
    for body in packets {
        let mut packet = Vec::new();
        packet::write(1, body, &mut packet);
        let (length, received) = session.decode(&packet, &mut out).unwrap().unwrap();
        assert_eq!(length, packet.len());
        if let Received::Result { result, .. } = received {
            last = Some(result.map_err(|status| status.message));
        }
    }
    (last, String::from_utf8_lossy(&out).into_owned())
}

fn login() -> Login {
    Login { user: "me".into(), password: "secret".into(), database: "mine".into() }
}

/// A connection to a node of Galera that has sent this request.
fn sent(request: &Request) -> Session {
    let mut session = Session { asks_before_writes: false, ..open() };
    session.request(0, request, &mut Vec::new());
    session
}

fn open() -> Session {
    let mut session = Session::new(login(), OPTIONS);
    let greeting = [&b"\x0a10.11\0"[..], &[1; 60]].concat();
    let (_, out) = receive(&mut session, &[&greeting, OK, OK]);
    assert!(out.contains("me\0") && out.contains("wsrep_sync_wait = 1"), "{out}");
    session
}

#[test]
fn a_replica_gets_no_write_whatever_the_user_may_do() {
    let mut session = open();
    for (asks, answer, writes) in [
        (true, "replica", false),
        (true, "exempt", true),
        (true, "replica", false),
        (true, "safe", true),
        (false, "", true),
    ] {
        let mut out = Vec::new();
        session.request(0, &delete(), &mut out);
        let mut sent = String::from_utf8_lossy(&out).into_owned();
        assert_eq!((sent.contains("@@read_only"), sent.contains("DELETE")), (asks, !asks), "{sent}");
        if asks {
            let row = [&[answer.len() as u8], answer.as_bytes()].concat();
            let result;
            (result, sent) = receive(&mut session, &[b"\x01", b"\x03def", END, &row, END]);
            assert_eq!(result.is_some_and(|result| result.unwrap_err().starts_with("ERROR 1290")), !writes);
        }
        assert_eq!(sent.contains("DELETE"), writes, "{answer}");
        if writes {
            assert_eq!(receive(&mut session, &[OK]).0, Some(Ok(b"+".to_vec())));
        }
    }
}

fn delete() -> Request {
    Request::Call { call: Call::Delete { key: "k".into() }, serializable: false }
}

#[test]
fn a_delete_that_finds_nothing_is_confirmed_by_a_read() {
    let (result, _) = receive(&mut sent(&delete()), &[OK]);
    assert_eq!(result, Some(Ok(b"+".to_vec())));
    let mut session = sent(&delete());
    let (result, sql) = receive(&mut session, &[NOTHING_CHANGED]);
    assert!(result.is_none() && sql.contains("SELECT"), "{sql}");
    let (result, _) = receive(&mut session, &[b"\x01", b"\x03def", END, b"\xfb", END]);
    assert_eq!(result, Some(Ok(b"0".to_vec())));
}

#[test]
fn a_swap_in_a_transaction_is_acknowledged_with_its_commit() {
    let call = Call::Cas { key: "k".into(), expected: Some("old".into()), value: "new".into() };
    let mut session = sent(&Request::Call { call, serializable: false });
    let row: [&[u8]; 5] = [b"\x01", b"\x03def", END, b"\x03old", END];
    for (answer, next) in [(&[NOTHING_CHANGED][..], "SELECT"), (&row, "UPDATE"), (&[OK], "COMMIT")] {
        let (result, sql) = receive(&mut session, answer);
        assert!(result.is_none() && sql.contains(next), "{sql}");
    }
    assert_eq!(receive(&mut session, &[NOTHING_CHANGED]).0, Some(Ok(b"+".to_vec())));
    session.request(1, &delete(), &mut Vec::new());
    assert_eq!(receive(&mut session, &[OK]).0, Some(Ok(b"+".to_vec())));
}

#[test]
fn a_deadlock_is_certain_only_if_the_node_is_in_its_cluster_without_the_write() {
    const DEADLOCK: &[u8] = b"\xff\xbd\x04Deadlock";
    let row = |value: &'static [u8]| vec![&b"\x01"[..], b"\x03def", END, value, END];
    let in_transaction =
        [vec![NOTHING_CHANGED], row(b"\x03old"), vec![OK, DEADLOCK, NOTHING_CHANGED]].concat();
    for (expected, answers) in [(None, vec![DEADLOCK]), (Some("old"), in_transaction)] {
        for (read, error) in [
            (row(b"\x05other"), "ERROR 1213"),
            (row(b"\x03new"), "UNCONFIRMED ERROR 1213"),
            (vec![&b"\xff\x17\x04not prepared"[..]], "UNCONFIRMED ERROR 1213"),
            (vec![DEADLOCK], "UNCONFIRMED ERROR 1213"),
        ] {
            let call =
                Call::Cas { key: "k".into(), expected: expected.map(str::to_owned), value: "new".into() };
            let mut session = sent(&Request::Call { call, serializable: false });
            let (result, sql) = receive(&mut session, &answers);
            assert!(result.is_none() && sql.contains("wsrep_sync_wait = 1"), "{sql}");
            let found = receive(&mut session, &read).0.unwrap().unwrap_err();
            assert!(found.starts_with(error), "{found}");
        }
    }
}

#[test]
fn the_query_of_an_observer_creates_no_table() {
    let mut session = Session::for_queries(login());
    let greeting = [&b"\x0a10.11\0"[..], &[1; 60]].concat();
    assert!(!receive(&mut session, &[&greeting, OK]).1.contains("SET"));
    session.query("SELECT v FROM test.whitewater", false, &mut Vec::new());
    let (result, sql) = receive(&mut session, &[b"\xff\x7a\x04no such table"]);
    assert_eq!((result, &*sql), (Some(Err("ERROR 1146: no such table".to_owned())), ""));
}

#[test]
fn a_node_outside_its_cluster_has_no_status() {
    let (result, _) = receive(&mut sent(&Request::Status), &[b"\x01", b"\x03def", END, END]);
    assert!(result.unwrap().unwrap_err().starts_with("ERROR 1047: "));
}

#[test]
fn the_login_follows_the_request_for_tls() {
    let start = |rest: u8| {
        let (mut greeting, mut plain, mut out) = (Vec::new(), Vec::new(), Vec::new());
        packet::write(0, &[&b"\x0a10.11\0"[..], &[rest; 60]].concat(), &mut greeting);
        let agreed = Session::new(login(), OPTIONS).negotiate_tls(&greeting, &mut plain, &mut out);
        (agreed, plain, out)
    };
    let (agreed, request, login) = start(0xff);
    assert_eq!((agreed, request.len()), (Ok(true), 36));
    assert_eq!((request[3], login[3]), (1, 2));
    assert_eq!(request[4..], login[4..36]);
    assert!(login[36..].starts_with(b"me\0"));
    assert!(start(1).0.unwrap_err().to_string().contains("does not offer TLS"));
}

#[test]
fn only_a_greeting_says_whether_there_is_tls() {
    for (first, expected) in [
        (&b"\xff\x10\x04Too many connections"[..], REFUSED_BEFORE_TLS),
        (b"\x0a10.11\0", OTHER_PROTOCOL),
        (b"220 ready", OTHER_PROTOCOL),
    ] {
        let (mut packet, mut plain) = (Vec::new(), Vec::new());
        packet::write(0, first, &mut packet);
        let refused = Session::new(login(), OPTIONS).negotiate_tls(&packet, &mut plain, &mut Vec::new());
        assert!(refused.unwrap_err().to_string().starts_with(expected));
        assert!(plain.is_empty());
    }
}

#[test]
fn a_server_without_galera_is_not_asked_for_it_again() {
    let mut session = Session::new(login(), OPTIONS);
    let greeting = [&b"\x0a9.6.0\0"[..], &[1; 60]].concat();
    receive(&mut session, &[&greeting, OK]);
    let (_, settings) = receive(&mut session, &[b"\xff\xa9\x04Unknown system variable", OK]);
    let mut status = Vec::new();
    session.request(0, &Request::Status, &mut status);
    let sent = settings + &String::from_utf8_lossy(&status);
    assert!(sent.contains("autocommit") && sent.contains("version()") && !sent.contains("wsrep"), "{sent}");
}

#[test]
fn the_table_is_created_even_if_its_database_cannot_be() {
    let mut session = sent(&delete());
    let answers: [(&[u8], _); 3] = [
        (b"\xff\x19\x04Unknown database", "CREATE DATABASE"),
        (b"\xff\x14\x04Access denied", "CREATE TABLE"),
        (NOTHING_CHANGED, "DELETE"),
    ];
    for (answer, next) in answers {
        let (result, sql) = receive(&mut session, &[answer]);
        assert!(result.is_none() && sql.contains(next), "{sql}");
    }
}

proptest! {
    #![proptest_config(testkit::properties(256))]

    #[test]
    fn any_packets_are_read_or_refused(connected: bool, packets in prop::collection::vec((prop::sample::select(&b"\x00\x01\x03\x0a\xfb\xfc\xfe\xff"[..]), prop::collection::vec(any::<u8>(), 0..12)), 0..12)) {
        let mut session = if connected {
            sent(&delete())
            } else {
            Session::new(login(), OPTIONS)
        };
        for (first, rest) in packets {
            let mut packet = Vec::new();
            packet::write(0, &[&[first], &rest[..]].concat(), &mut packet);
            if session.decode(&packet, &mut Vec::new()).is_err() {
                break;
            }
        }
    }
}
