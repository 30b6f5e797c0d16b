//! Samples a server, through `INFO replication` and `DEBUG DIGEST`.

use std::future::Future;
use std::time::Duration;

use record::{NodeSample, Role};
use tokio::time::Instant;

use super::client::connection::Connection;
use crate::redis::client::resp::Value;
use crate::store::terms::ObservedTerm;
use crate::store::{Answer, Observer, SAMPLE_TIMEOUT};
use crate::wire::Security;

/// A server serves no client while it computes a digest, so a digest stands for its offset for this many times as long as it took.
const PAUSE_PER_DIGEST_TIME: u32 = 10;
/// A digest waits until the data has not changed for this many times as long as the last one took. The digests of all nodes of a cluster
/// stall writes for less than that, so a stall that they have caused does not call for the next one.
const QUIET_PER_DIGEST_TIME: u32 = 5;
/// A digest that takes at most this long waits for nothing.
const SHORT_DIGEST_TIME: Duration = Duration::from_millis(20);

/// Samples the role, the replication offset and the data of one server.
pub(super) struct ServerObserver {
    pub(super) address: String,
    pub(super) security: Security,
    pub(super) connection: Option<Connection>,
    pub(super) term: ObservedTerm,
    /// The replication offset in the last sample.
    pub(super) last_offset: Option<u64>,
    pub(super) digests: DigestPace,
}

/// Keeps digests from blocking a server. Its offset would then stay the same, which calls for the next digest.
#[derive(Default)]
pub(super) struct DigestPace {
    valid_until: Option<Instant>,
    /// The last digest with its offset. `None` if its sample timed out: then there is none for any offset.
    last: Option<(u64, Option<String>)>,
    /// How long the last digest took.
    cost: Duration,
    /// The server's count of changes, and when it was first seen. Unlike the offset, it does not grow with the messages of sentinels.
    changes: Option<(Option<u64>, Instant)>,
}

impl DigestPace {
    /// Whether the data has been unchanged for long enough, given the count of changes.
    fn is_quiet(&mut self, changes: Option<u64>) -> bool {
        self.changes.take_if(|(before, _)| *before != changes);
        let (_, since) = *self.changes.get_or_insert_with(|| (changes, Instant::now()));
        self.cost <= SHORT_DIGEST_TIME || since.elapsed() >= self.cost * QUIET_PER_DIGEST_TIME
    }

    async fn at(&mut self, offset: u64, digest: impl Future<Output = Option<String>>) -> Option<String> {
        let began = Instant::now();
        if self.valid_until.is_some_and(|until| began < until) {
            let (last_offset, last) = self.last.as_ref()?;
            if *last_offset == offset {
                return last.clone();
            }
        }
        // If the sample times out, this future is dropped, and the server goes on computing.
        (self.last, self.valid_until) = (None, Some(began + SAMPLE_TIMEOUT * (1 + PAUSE_PER_DIGEST_TIME)));
        self.cost = SAMPLE_TIMEOUT;
        let digest = digest.await;
        self.cost = began.elapsed();
        self.valid_until = Some(began + self.cost * (1 + PAUSE_PER_DIGEST_TIME));
        self.last = Some((offset, digest.clone()));
        digest
    }
}

impl Observer for ServerObserver {
    fn sample(&mut self) -> Answer<'_, NodeSample> {
        Box::pin(async {
            // The connection is kept only after a complete response: a late one must not be taken for the response to the next command.
            let mut connection = match self.connection.take() {
                Some(connection) => connection,
                None => Connection::open(&self.address, &self.security).await.ok()?,
            };
            let info = connection.ask(&["INFO", "replication"], text).await.ok()??;
            let mut sample = self.interpret(&info);
            // The digest reads all data, so it is only requested once the offset has stopped changing.
            if self.last_offset.replace(sample.applied) == Some(sample.applied)
                && self.digests.is_quiet(changes(&mut connection).await)
            {
                sample.digest = self.digests.at(sample.applied, digest(&mut connection)).await;
            }
            self.connection = Some(connection);
            Some(sample)
        })
    }
}

/// The number of changes of the data since the server last saved it.
async fn changes(connection: &mut Connection) -> Option<u64> {
    let persistence = connection.ask(&["INFO", "persistence"], text).await.ok()??;
    field(&persistence, "rdb_changes_since_last_save")?.parse().ok()
}

/// `None` if the server refuses `DEBUG`, as it does by default, or would be blocked for long.
async fn digest(connection: &mut Connection) -> Option<String> {
    const DATA_BYTES_MAX: u64 = 8 << 20;
    let memory = connection.ask(&["INFO", "memory"], text).await.ok()??;
    if field(&memory, "used_memory_dataset")?.parse::<u64>().ok()? > DATA_BYTES_MAX {
        return None;
    }
    connection.ask(&["DEBUG", "DIGEST"], text).await.ok()?
}

impl ServerObserver {
    fn interpret(&mut self, info: &str) -> NodeSample {
        let leads = field(info, "role") == Some("master");
        let offset = if leads { "master_repl_offset" } else { "slave_repl_offset" };
        NodeSample {
            term: self.term.observe(leads),
            applied: field(info, offset).and_then(|offset| offset.parse().ok()).unwrap_or_default(),
            ..NodeSample::bare("", 0, if leads { Role::Leader } else { Role::Follower })
        }
    }
}

/// A field in the answer to `INFO`.
pub(super) fn field<'a>(info: &'a str, name: &str) -> Option<&'a str> {
    info.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'))
}

/// A text in an answer.
pub(super) fn text(value: Value<'_>) -> Option<String> {
    match value {
        Value::Bulk(Some(text)) | Value::Simple(text) => Some(String::from_utf8_lossy(text).into_owned()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::{sleep, timeout};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_slow_digests_are_not_repeated() {
        const SAMPLES: u32 = 200;
        let interval = Duration::from_millis(100);
        for (cost, expected) in [(interval / 20, SAMPLES), (interval * 2, 10), (SAMPLE_TIMEOUT * 2, 4)] {
            let (mut pace, mut begun) = (DigestPace::default(), 0);
            for _ in 0..SAMPLES {
                let digest = pace.at(7, async {
                    begun += 1;
                    sleep(cost).await;
                    None
                });
                let _ = timeout(SAMPLE_TIMEOUT, digest).await;
                sleep(interval).await;
            }
            assert!((expected..=expected + 1).contains(&begun), "{cost:?}: {begun}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn every_sample_has_the_digest_of_its_offset() {
        let mut pace = DigestPace::default();
        for (offset, computed, reported) in [(1, "a", "a"), (1, "not computed", "a"), (2, "b", "b")] {
            let digest = pace.at(offset, async {
                sleep(SAMPLE_TIMEOUT / 2).await;
                Some(computed.to_owned())
            });
            assert_eq!(digest.await.as_deref(), Some(reported));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_digest_waits_until_writes_have_ended() {
        let (mut pace, cost) = (DigestPace::default(), Duration::from_millis(200));
        assert!(pace.is_quiet(Some(1)), "no digest was slow yet");
        let slow = async {
            sleep(cost).await;
            None
        };
        pace.at(1, slow).await;
        for changes in 2..10 {
            assert!(!pace.is_quiet(Some(changes)));
            sleep(cost * 3).await;
            assert!(!pace.is_quiet(Some(changes)), "three nodes have stalled the writes in turn");
        }
        sleep(cost * 3).await;
        assert!(pace.is_quiet(Some(9)));
    }

    #[test]
    fn a_promotion_begins_a_new_term() {
        let terms = vec![ObservedTerm::default(); 2].into_iter();
        let nodes = terms.map(|term| ServerObserver {
            address: String::new(),
            security: Security::default(),
            connection: None,
            term,
            last_offset: None,
            digests: DigestPace::default(),
        });
        let mut nodes: Vec<ServerObserver> = nodes.collect();
        let primary = "role:master\r\nmaster_repl_offset:7\r\n";
        let replica = "role:slave\r\nslave_repl_offset:5\r\n";
        let mut sample = |node: usize, info: &str| {
            let sample = nodes[node].interpret(info);
            (sample.role, sample.term, sample.applied)
        };
        assert_eq!(sample(0, primary), (Role::Leader, 1, 7));
        assert_eq!(sample(1, replica), (Role::Follower, 1, 5));
        // Both lead for a while; the later one counts.
        assert_eq!(sample(1, primary), (Role::Leader, 2, 7));
        assert_eq!(sample(0, primary), (Role::Leader, 1, 7));
        assert_eq!(sample(0, replica), (Role::Follower, 2, 5));
    }
}
