//! Answers of JetStream: JSON, or headers where a stored message itself is returned.

use std::borrow::Cow;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde::Deserialize;
use serde::de::IgnoredAny;

use super::entry::Entry;

/// Nobody subscribes to the subject of a request, so nobody received it.
pub(super) const NO_RESPONDERS: u32 = 503;
/// Too few nodes are connected.
pub(super) const UNAVAILABLE: u32 = 10008;
/// The last message of the key is not the expected one.
pub(super) const WRONG_LAST_SEQUENCE: u32 = 10071;
/// Another write to the key is being replicated, so the sequence cannot be compared yet.
pub(super) const WRITE_IN_PROGRESS: u32 = 10164;
/// There is no such stream.
pub(super) const STREAM_NOT_FOUND: u32 = 10059;
/// A single server cannot replicate.
pub(super) const NOT_CLUSTERED: u32 = 10074;
/// The cluster has too few servers for the replicas: at all, and with enough space.
pub(super) const TOO_FEW_SERVERS: [u32; 2] = [10005, 10023];
/// JetStream is disabled: for the server, and for the account.
pub(super) const DISABLED: [u32; 2] = [10076, 10039];
/// There is no message with this subject: the answers of the leader, and of a replica.
const NO_MESSAGE: [u32; 2] = [10037, 404];

/// The header of the messages that mark a key as deleted.
const MARKER: &str = "KV-Operation:";

/// An answer.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Reply {
    /// A message was stored with this sequence.
    Stored(u64),
    /// So many messages were removed.
    Purged(u64),
    /// The last message of a key.
    Entry(Entry),
    /// The bucket exists. Its leader is empty during an election, and `None` without a cluster.
    Bucket { leader: Option<String> },
    /// An error.
    Refused { code: u32, reason: String },
}

impl Reply {
    /// Reads an answer.
    pub(super) fn parse(headers: &[u8], payload: &[u8]) -> Result<Reply, String> {
        let reply = if headers.is_empty() {
            from_json(payload)
        } else {
            from_headers(&String::from_utf8_lossy(headers), payload)
        };
        reply.ok_or_else(|| {
            let text = String::from_utf8_lossy(payload);
            format!("JetStream sent an unknown answer: {text:.200}")
        })
    }

    fn refused(code: u32, reason: &str) -> Reply {
        if NO_MESSAGE.contains(&code) {
            Reply::Entry(Entry::default())
        } else {
            Reply::Refused { code, reason: reason.to_owned() }
        }
    }
}

/// The known fields of all answers in JSON.
#[derive(Deserialize)]
struct Answer<'a> {
    #[serde(borrow)]
    error: Option<Refusal<'a>>,
    seq: Option<u64>,
    purged: Option<u64>,
    #[serde(borrow)]
    message: Option<Stored<'a>>,
    config: Option<IgnoredAny>,
    cluster: Option<Cluster>,
}

#[derive(Deserialize)]
struct Refusal<'a> {
    err_code: u32,
    #[serde(borrow, default)]
    description: Cow<'a, str>,
}

/// A stored message, with headers and data in Base64.
#[derive(Deserialize)]
struct Stored<'a> {
    seq: u64,
    #[serde(borrow, default)]
    hdrs: Cow<'a, str>,
    #[serde(borrow, default)]
    data: Cow<'a, str>,
}

#[derive(Deserialize)]
struct Cluster {
    #[serde(default)]
    leader: String,
}

fn from_json(payload: &[u8]) -> Option<Reply> {
    let answer: Answer = serde_json::from_slice(payload).ok()?;
    if let Some(Refusal { err_code, description }) = answer.error {
        return Some(Reply::refused(err_code, &description));
    }
    if let Some(Stored { seq, hdrs, data }) = answer.message {
        let headers = BASE64.decode(&*hdrs).ok()?;
        return Some(Reply::Entry(Entry {
            written: false,
            sequence: seq,
            value: if String::from_utf8_lossy(&headers).contains(MARKER) {
                None
            } else {
                Some(BASE64.decode(&*data).ok()?)
            },
        }));
    }
    let bucket = |_| Reply::Bucket { leader: answer.cluster.map(|cluster| cluster.leader) };
    answer.seq.map(Reply::Stored).or(answer.purged.map(Reply::Purged)).or(answer.config.map(bucket))
}

fn from_headers(headers: &str, payload: &[u8]) -> Option<Reply> {
    let mut lines = headers.lines();
    let status = lines.next()?.strip_prefix("NATS/1.0")?.trim();
    if !status.is_empty() {
        let (code, reason) = status.split_once(' ').unwrap_or((status, ""));
        return Some(Reply::refused(code.parse().ok()?, reason));
    }
    let sequence = lines.find_map(|line| line.strip_prefix("Nats-Sequence:"))?;
    Some(Reply::Entry(Entry {
        written: false,
        sequence: sequence.trim().parse().ok()?,
        value: (!headers.contains(MARKER)).then(|| payload.to_vec()),
    }))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn entry(sequence: u64, value: Option<&str>) -> Reply {
        let value = value.map(|value| value.as_bytes().to_vec());
        Reply::Entry(Entry { written: false, sequence, value })
    }

    #[test]
    fn answers_in_json_are_read() {
        let refused = |code, reason: &str| Reply::Refused { code, reason: reason.into() };
        let bucket = |leader: Option<&str>| Reply::Bucket { leader: leader.map(str::to_owned) };
        for (json, expected) in [
            (r#"{"stream":"KV_b", "seq":7}"#, Reply::Stored(7)),
            (r#"{"success":true,"purged":1}"#, Reply::Purged(1)),
            (
                r#"{"error":{"code":400,"err_code":10071,"description":"wrong last sequence: 2"},"stream":"KV_b","seq":0}"#,
                refused(WRONG_LAST_SEQUENCE, "wrong last sequence: 2"),
            ),
            (r#"{"error":{"code":404,"err_code":10037}}"#, entry(0, None)),
            (r#"{"message":{"seq":2,"data":"OQ=="}}"#, entry(2, Some("9"))),
            // An empty value has no data, and nor has a deletion.
            (r#"{"message":{"seq":3}}"#, entry(3, Some(""))),
            (
                r#"{"message":{"seq":4,"hdrs":"TkFUUy8xLjANCktWLU9wZXJhdGlvbjogREVMDQoNCg=="}}"#,
                entry(4, None),
            ),
            (r#"{"config":{},"cluster":{"leader":"n2"}}"#, bucket(Some("n2"))),
            (r#"{"config":{},"cluster":{"name":"c"}}"#, bucket(Some(""))),
            (r#"{"config":{}}"#, bucket(None)),
        ] {
            assert_eq!(Reply::parse(b"", json.as_bytes()), Ok(expected), "{json}");
        }
        for unknown in ["", "{}", "{\"message\":{\"seq\":1,\"data\":\"?\"}}"] {
            let error = Reply::parse(b"", unknown.as_bytes()).unwrap_err();
            assert!(error.contains("unknown answer"), "{error}");
        }
    }

    #[test]
    fn answers_in_headers_are_read() {
        let parse = |headers: &str| Reply::parse(headers.as_bytes(), b"v").unwrap();
        let found = "NATS/1.0\r\nNats-Stream: KV_b\r\nNats-Sequence: 3\r\n\r\n";
        assert_eq!(parse(found), entry(3, Some("v")));
        let named = "NATS/1.0\r\nNats-Subject: $KV.b.KV-Operation\r\nNats-Sequence: 3\r\n\r\n";
        assert_eq!(parse(named), entry(3, Some("v")));
        let deleted = "NATS/1.0\r\nKV-Operation: DEL\r\nNats-Sequence: 4\r\n\r\n";
        assert_eq!(parse(deleted), entry(4, None));
        assert_eq!(parse("NATS/1.0 404 Message Not Found\r\n\r\n"), entry(0, None));
        let Reply::Refused { code, .. } = parse("NATS/1.0 503\r\n\r\n") else {
            panic!("nobody received it");
        };
        assert_eq!(code, NO_RESPONDERS);
    }

    proptest! {
        #![proptest_config(testkit::properties(256))]

        #[test]
        fn any_answer_is_read_or_refused(
            headers in prop_oneof![Just(String::new()), "NATS/1.0[ 0-9\r\n]{0,9}(Nats-Sequence:)?.{0,9}"],
            payload in prop::collection::vec(any::<u8>(), 0..40),
        ) {
            let _ = Reply::parse(headers.as_bytes(), &payload);
        }
    }
}
