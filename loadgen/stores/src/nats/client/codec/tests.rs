//! The messages of each operation, against a scripted server.

use proptest::prelude::*;

use super::*;

const INFO: &str =
    "INFO {\"server_id\":\"ID\",\"server_name\":\"n1\",\"version\":\"2.9.10\",\"client_id\":5}\r\n";

/// A connection that is ready, and what it has sent since.
struct Peer {
    codec: Nats,
    out: Vec<u8>,
}

impl Peer {
    fn new(replicas: Option<u8>) -> Peer {
        let mut codec = Nats::new(None, replicas);
        codec.decode(INFO.as_bytes(), &mut Vec::new()).unwrap();
        let out = Vec::new();
        Peer { codec, out }
    }

    fn request(&mut self, number: u64, call: Call) -> String {
        let serializable = false;
        let request = Request::Call { call, serializable };
        self.codec.request(number, &request, &mut self.out);
        self.sent()
    }

    fn sent(&mut self) -> String {
        String::from_utf8(std::mem::take(&mut self.out)).unwrap()
    }

    /// The result of a request after this answer; `None` if there is none yet.
    fn answer(&mut self, number: u64, json: &str) -> Option<Result<Vec<u8>, RpcStatus>> {
        self.answer_at(&self.reply(number), json)
    }

    /// The reply subject of the last message of a request.
    fn reply(&self, number: u64) -> String {
        let serial = self.codec.awaited.get(&number).map_or(self.codec.sent, |last| last.serial);
        format!("_INBOX.ID.5.{number}-{serial}")
    }

    fn answer_at(&mut self, reply: &str, json: &str) -> Option<Result<Vec<u8>, RpcStatus>> {
        self.receive(&format!("MSG {reply} 1 {}\r\n{json}\r\n", json.len()))
    }

    fn receive(&mut self, message: &str) -> Option<Result<Vec<u8>, RpcStatus>> {
        let received = self.codec.decode(message.as_bytes(), &mut self.out);
        match received.unwrap().unwrap() {
            (length, Received::Result { result, .. }) => {
                assert_eq!(length, message.len());
                Some(result)
            }
            _ => None,
        }
    }
}

fn entry(written: bool, sequence: u64, value: Option<&str>) -> Option<Result<Vec<u8>, RpcStatus>> {
    let value = value.map(|value| value.as_bytes().to_vec());
    Some(Ok(Entry { written, sequence, value }.encode()))
}

fn cas(expected: &str) -> Call {
    Call::Cas { key: "k".into(), expected: Some(expected.into()), value: "new".into() }
}

#[test]
fn a_swap_that_is_abandoned_before_its_write_is_never_written() {
    let mut peer = Peer::new(None);
    peer.request(1, cas("old"));
    assert!(peer.codec.abandon(1));
    assert_eq!(peer.answer(1, "{}"), None);
    assert_eq!(peer.sent(), "");
    let put = Call::Put { key: "k".into(), value: "v".into() };
    peer.request(2, put);
    assert!(!peer.codec.abandon(2));
    peer.request(3, Call::Get { key: "k".into() });
    assert!(!peer.codec.abandon(3));
}

#[test]
fn a_connection_begins_with_an_introduction() {
    let mut codec = Nats::new(Some("me:secret"), None);
    let mut out = Vec::new();
    assert!(codec.open(&mut out) && out.is_empty());
    codec.decode(INFO.as_bytes(), &mut out).unwrap();
    let text = String::from_utf8(out).unwrap();
    assert!(text.starts_with("CONNECT {") && text.contains("\"pass\":\"secret\""), "{text}");
    assert!(text.ends_with("}\r\nSUB _INBOX.ID.5.* 1\r\nPING\r\n"), "{text}");
    let mut out = Vec::new();
    assert_eq!(codec.decode(b"PONG\r\n", &mut out), Ok(Some((6, Received::Ready))));
    assert_eq!(codec.decode(b"PING\r\n", &mut out), Ok(Some((6, Received::Nothing))));
    assert_eq!(out, b"PONG\r\n");
    let refused = codec.decode(b"-ERR 'Authorization Violation'\r\n", &mut out);
    assert!(refused.unwrap_err().to_string().contains("Authorization Violation"));
}

#[test]
fn no_password_is_sent_if_only_one_side_wants_tls() {
    let requires = INFO.replace('}', ",\"tls_required\":true}");
    let (codec, mut out) = (|| Nats::new(Some("me:secret"), None), Vec::new());
    let plain = codec().decode(requires.as_bytes(), &mut out);
    assert!(plain.unwrap_err().to_string().contains("requires TLS"));
    let encrypted = codec().before_tls_records(INFO.as_bytes(), &mut out);
    assert!(encrypted.unwrap_err().to_string().contains("does not offer TLS"));
    assert!(out.is_empty());

    let (mut patient, received) = (codec(), format!("{requires}\x16\x03"));
    for length in 1..=received.len() {
        let skipped = patient.before_tls_records(&received.as_bytes()[..length], &mut out);
        assert_eq!(skipped, Ok((length > requires.len()).then_some(requires.len())));
    }
    assert_eq!(String::from_utf8(out).unwrap().matches("CONNECT").count(), 1);
}

#[test]
fn a_forbidden_write_is_not_executed_if_it_is_the_only_one_of_its_key() {
    const DENIED: &str = "-ERR 'Permissions Violation for Publish to \"$KV.whitewater.k\"'\r\n";
    let put = || Call::Put { key: "k".into(), value: "v".into() };
    let mut peer = Peer::new(None);
    peer.request(0, put());
    let error = peer.receive(DENIED).unwrap().unwrap_err();
    assert_eq!(error.field(NOT_EXECUTED), Some(FORBIDDEN));
    assert_eq!(error.message, "Permissions Violation for Publish to \"$KV.whitewater.>\"");
    peer.request(1, put());
    peer.request(2, put());
    assert!(peer.codec.decode(DENIED.as_bytes(), &mut Vec::new()).is_err());
}

#[test]
fn only_a_server_with_jetstream_may_be_waiting_for_a_leader() {
    let status = |jetstream| {
        let mut peer = Peer::new(None);
        peer.codec.server.jetstream = jetstream;
        peer.codec.request(0, &Request::Status, &mut peer.out);
        peer.receive("HMSG _INBOX.ID.5.0-1 1 16 16\r\nNATS/1.0 503\r\n\r\n\r\n").unwrap()
    };
    assert_eq!(status(true), Ok(b"n1\n\n2.9.10".to_vec()));
    assert!(status(false).unwrap_err().message.contains("JetStream not enabled"));
}

#[test]
fn a_swap_reads_compares_and_writes_until_nothing_interferes() {
    let mut peer = Peer::new(None);
    let read = peer.request(7, cas("old"));
    assert!(read.contains("MSG.GET.KV_whitewater _INBOX.ID.5.7-1 "), "{read}");
    for sequence in [3, 5] {
        let current = format!(r#"{{"message":{{"seq":{sequence},"data":"b2xk"}}}}"#);
        assert_eq!(peer.answer(7, &current), None);
        let write = peer.sent();
        assert!(write.starts_with("HPUB $KV.whitewater.k _INBOX.ID.5.7-"), "{write}");
        assert!(write.contains(&format!("Last-Subject-Sequence: {sequence}\r\n")), "{write}");
        assert!(write.ends_with("\r\n\r\nnew\r\n"), "{write}");
        if sequence == 3 {
            assert_eq!(peer.answer(7, r#"{"error":{"err_code":10071},"seq":0}"#), None);
            assert_eq!(peer.sent(), read.replace("7-1", "7-3"));
        }
    }
    assert_eq!(peer.answer(7, r#"{"seq":6}"#), entry(true, 6, Some("")));
    // A late second answer belongs to no request.
    assert_eq!(peer.answer(7, r#"{"seq":6}"#), None);

    peer.request(8, cas("old"));
    let other = r#"{"message":{"seq":6,"data":"bmV3"}}"#;
    assert_eq!(peer.answer(8, other), entry(false, 6, Some("new")));
    assert_eq!(peer.sent(), "");
}

#[test]
fn the_answer_of_a_second_leader_does_not_count_for_a_later_message() {
    let found = r#"{"message":{"seq":3,"data":"b2xk"}}"#;
    let (mut peer, mut earlier) = (Peer::new(None), Vec::new());
    peer.request(7, cas("old"));
    for answer in [found, r#"{"error":{"err_code":10071}}"#, found] {
        earlier.push(peer.reply(7));
        assert_eq!(peer.answer(7, answer), None);
    }
    for reply in earlier {
        assert_eq!(peer.answer_at(&reply, r#"{"error":{"err_code":10164}}"#), None);
    }
    assert_eq!(peer.answer(7, r#"{"seq":4}"#), entry(true, 4, Some("")));
}

#[test]
fn a_deletion_writes_a_marker_and_tells_whether_the_key_existed() {
    let mut peer = Peer::new(None);
    for (found, existed) in
        [(r#"{"message":{"seq":3,"data":"b2xk"}}"#, Some("")), (r#"{"error":{"err_code":10037}}"#, None)]
    {
        peer.request(1, Call::Delete { key: "a b".into() });
        assert_eq!(peer.answer(1, found), None);
        let write = peer.sent();
        assert!(write.starts_with("HPUB $KV.whitewater.a=20b "), "{write}");
        assert!(write.contains("\r\nKV-Operation: DEL\r\n\r\n\r\n"), "{write}");
        assert_eq!(peer.answer(1, r#"{"seq":9}"#), entry(true, 9, existed));
    }
}

#[test]
fn only_a_write_that_nobody_received_is_certainly_not_executed() {
    let mut peer = Peer::new(None);
    let put = Call::Put { key: "k".into(), value: "v".into() };
    let is_certain = |result: Option<Result<Vec<u8>, RpcStatus>>| {
        result.unwrap().unwrap_err().field(NOT_EXECUTED) == Some(UNDELIVERED)
    };
    let full = r#"{"error":{"err_code":10077,"description":"no space"}}"#;
    peer.request(0, put.clone());
    assert!(!is_certain(peer.answer(0, full)));
    peer.request(1, put.clone());
    assert!(!is_certain(peer.answer(1, "{}")));
    // The read before a conditional write changes nothing, and nor does a write that is refused before its turn.
    peer.request(2, cas("old"));
    assert!(is_certain(peer.answer(2, full)));
    peer.request(2, cas("old"));
    assert_eq!(peer.answer(2, r#"{"message":{"seq":1,"data":"b2xk"}}"#), None);
    let busy = peer.answer(2, r#"{"error":{"err_code":10164}}"#);
    assert_eq!(busy.unwrap().unwrap_err().field(NOT_EXECUTED), Some(BUSY));
    peer.sent();
    // During an outage, the bucket is looked for less and less often.
    let mut looked = Vec::new();
    for number in 3..20 {
        peer.request(number, put.clone());
        let nobody = format!("HMSG {} 1 16 16\r\nNATS/1.0 503\r\n\r\n\r\n", peer.reply(number));
        assert!(is_certain(peer.receive(&nobody)));
        if peer.sent().contains("STREAM.INFO") {
            looked.push(number - 2);
        }
    }
    assert_eq!(looked, [1, 2, 4, 8, 16]);
}

#[test]
fn the_status_creates_a_missing_bucket() {
    const MISSING: &str = r#"{"error":{"err_code":10059}}"#;
    const ALONE: &str = r#"{"error":{"err_code":10074,"description":"not in non-clustered mode"}}"#;
    let ask = |peer: &mut Peer| {
        peer.codec.request(0, &Request::Status, &mut peer.out);
        assert!(peer.sent().contains("STREAM.INFO.KV_whitewater"));
        assert_eq!(peer.answer(0, MISSING), None);
        peer.sent()
    };
    let mut peer = Peer::new(None);
    assert!(ask(&mut peer).contains("\"num_replicas\":3"));
    assert_eq!(peer.answer(0, ALONE), None);
    assert!(peer.sent().contains("\"num_replicas\":1"));
    let created = peer.answer(0, r#"{"config":{}}"#);
    assert_eq!(created, Some(Ok(b"n1\nn1\n2.9.10".to_vec())));

    // A cluster whose nodes are still starting gets no bucket with fewer replicas.
    let mut peer = Peer::new(None);
    ask(&mut peer);
    let starting = r#"{"error":{"err_code":10005,"description":"no suitable peers for placement"}}"#;
    let refused = peer.answer(0, starting).unwrap().unwrap_err().message;
    assert!(refused.contains("no suitable peers"), "{refused}");

    // An explicit number of replicas is not silently changed.
    let mut peer = Peer::new(Some(2));
    assert!(ask(&mut peer).contains("\"num_replicas\":2"));
    let refused = peer.answer(0, ALONE).unwrap().unwrap_err().message;
    assert!(refused.contains("non-clustered") && refused.contains("`replicas`"), "{refused}");
}

proptest! {
    #![proptest_config(testkit::properties(256))]

    #[test]
    fn keys_are_single_words_and_differ(one in ".*", two in ".*") {
        let [first, second] = [&one, &two].map(|key| subject(key));
        prop_assert!(!first["$KV.whitewater.".len()..].contains(['.', '*', '>', ' ', '\r', '\n', '"']));
        prop_assert_eq!(first == second, one == two);
    }
}
