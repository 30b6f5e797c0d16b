//! Tests how the refusals of every store are classified and reported.

use proto::metadata;
use record::OutcomeKind::{self, Overloaded, Rejected, Unavailable, Unlabelled, Unsure};
use stores::wire::{CallError, RpcStatus};

use super::{AttemptError, Client, ClientOptions};

fn status(code: u32, message: &str, fields: &[(&str, &str)]) -> RpcStatus {
    let fields = fields.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    RpcStatus { code, message: message.to_owned(), metadata: fields.collect() }
}

/// Errors of a store, with the outcome that each has.
fn refusals(scheme: &str) -> Vec<(RpcStatus, OutcomeKind)> {
    let plain = RpcStatus::of_store;
    let sql = |code, message| status(RpcStatus::OF_STORE, message, &[("severity", "ERROR"), ("code", code)]);
    let nats = |why, message| status(RpcStatus::OF_STORE, message, &[("not-executed", why)]);
    let not_executed = (metadata::OUTCOME, metadata::NOT_EXECUTED);
    let disk_full = [not_executed, (metadata::REASON, metadata::DISK_FULL)];
    match scheme {
        "raft" => vec![
            (status(8, "too many requests are queued", &[not_executed]), Overloaded),
            (status(8, "the leader's disk is full", &disk_full), Rejected),
        ],
        "etcd" => vec![
            (status(2, "etcdserver: too many requests", &[]), Overloaded),
            (status(8, "etcdserver: mvcc: database space exceeded", &[]), Unsure),
            (status(14, "etcdserver: no leader", &[]), Unavailable),
        ],
        "redis" | "valkey" => vec![
            (plain("OOM command not allowed when used memory > 'maxmemory'."), Rejected),
            (plain("NOREPLICAS Not enough good replicas to write."), Unavailable),
            (plain("BUSY Redis is busy running a script."), Overloaded),
        ],
        "postgres" => vec![
            (sql("40001", "could not serialize access due to concurrent update"), Rejected),
            (sql("40P01", "deadlock detected"), Rejected),
            (sql("42P01", "it could not be created: permission denied for schema public"), Unavailable),
            (sql("53100", "No space left on device"), Unlabelled),
        ],
        "galera" => vec![
            (sql("1213", "Deadlock found when trying to get lock"), Rejected),
            (sql("1290", "running with the --read-only option"), Unavailable),
            (sql("1114", "The table 'whitewater' is full"), Unlabelled),
        ],
        "nats" => vec![
            (nats("busy", "another write to the same key is in progress (10164)"), Rejected),
            (nats("undelivered", "JetStream is not enabled (503)"), Unavailable),
            (plain("maximum bytes exceeded (10077)"), Unlabelled),
        ],
        "zookeeper" => vec![(plain("QUOTAEXCEEDED"), Rejected), (plain("THROTTLEDOP"), Overloaded)],
        "echo" => vec![(status(8, "too many calls", &[]), Overloaded)],
        other => panic!("list the refusals of {other}://"),
    }
}

#[tokio::test]
async fn every_store_is_quoted_and_only_overload_is_called_so() {
    for target in stores::targets().into_iter().filter(|target| !target.is_in_process()) {
        let scheme = target.scheme();
        let client = Client::of(target, &["127.0.0.1:1"], ClientOptions::default()).unwrap();
        for (status, kind) in refusals(scheme) {
            let words = status.message.clone();
            let error = AttemptError::Wire(CallError::Status(Box::new(status)));
            let (_, failure) = client.shared.classify(&error, &client.shared.endpoint(0));
            let label = failure.label();
            assert_eq!(failure.kind, kind, "{scheme}: {label}");
            assert!(label.ends_with(&words), "{scheme}: {label}");
            assert_eq!(label.contains("overload"), kind == Overloaded, "{scheme}: {label}");
        }
    }
}
