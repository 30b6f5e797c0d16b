//! Preloads the records of a workload and verifies them.
//!
//! Preloading succeeds only when every record was acknowledged; a record that cannot be written ends it with an error.
//! Its writes are in the history like any others. It takes no measurements: it runs as fast as the store allows, so
//! latencies would mean nothing.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use record::{Function, Value};
use stores::outcome::{Answer, Failure, Outcome};
use thiserror::Error;
use tokio::task::JoinSet;

use crate::client::{Call, Client};
use crate::history::{EventTemplate, HistoryLog};
use crate::workload::Workload;

/// Records written or read concurrently.
const CONCURRENCY_MAX: u64 = 64;
/// Time limit for one record, retries included.
const RECORD_TIMEOUT: Duration = Duration::from_secs(30);
/// The pause before a write of unknown outcome is repeated.
const REPEAT_PAUSE: Duration = Duration::from_millis(50);

/// Most keys listed in a report of missing or wrong records.
const LISTED_MAX: usize = 20;

/// A record could not be written.
#[derive(Debug, Error)]
#[error("cannot write record `{key}`: {failure}")]
pub struct PreloadError {
    /// Key of the record.
    pub key: String,
    /// Why the last write failed.
    pub failure: Failure,
}

/// Writes all records of the workload and returns the first unused process identifier. Identifiers start at
/// `first_process`.
pub async fn preload(
    client: &Client,
    workload: &Arc<Workload>,
    log: &Arc<HistoryLog>,
    first_process: u64,
) -> Result<u64, PreloadError> {
    let mut workers = JoinSet::new();
    let count = CONCURRENCY_MAX.min(workload.key_count());
    let next = Arc::new(AtomicU64::new(0));
    let process_ids = Arc::new(AtomicU64::new(first_process));
    for _ in 0..count {
        let (client, workload, log) = (client.clone(), Arc::clone(workload), Arc::clone(log));
        let (next, process_ids) = (Arc::clone(&next), Arc::clone(&process_ids));
        workers.spawn(async move {
            loop {
                let number = next.fetch_add(1, Ordering::Relaxed);
                if number >= workload.key_count() {
                    return Ok(());
                }
                write(&client, &workload, &log, &process_ids, number).await?;
            }
        });
    }
    while let Some(worker) = workers.join_next().await {
        match worker {
            Ok(written) => written?,
            Err(error) => match error.try_into_panic() {
                Ok(panic) => std::panic::resume_unwind(panic),
                Err(_) => continue,
            },
        }
    }
    Ok(process_ids.load(Ordering::Relaxed))
}

/// Result of reading all records back.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Verified {
    /// Records that have the value written.
    pub intact: u64,
    /// Keys that are absent or were not answered.
    pub missing: Vec<String>,
    /// Keys that hold another value.
    pub wrong: Vec<String>,
}

/// Reads all records of the workload back. Each list of keys is limited to `LISTED_MAX`.
pub async fn verify(client: &Client, workload: &Arc<Workload>) -> Verified {
    let (mut verified, unread) = read_back(client, workload).await;
    verified.missing.extend(unread.into_iter().map(|(key, _)| key));
    verified.missing.truncate(LISTED_MAX);
    verified
}

/// Keys whose read has failed, and why.
type Unread = Vec<(String, Failure)>;

/// Like [`verify`], but a key that could not be read is not missing: it is listed separately.
pub async fn read_back(client: &Client, workload: &Arc<Workload>) -> (Verified, Unread) {
    let mut workers = JoinSet::new();
    let count = CONCURRENCY_MAX.min(workload.key_count());
    for worker in 0..count {
        let (client, workload) = (client.clone(), Arc::clone(workload));
        workers.spawn(async move {
            let (mut found, mut unread) = (Verified::default(), Unread::new());
            for number in (worker..workload.key_count()).step_by(count as usize) {
                let mut expected = String::new();
                workload.record_into(&mut expected, number);
                let key = workload.key(number);
                match client.get(&key, Instant::now() + RECORD_TIMEOUT).await.outcome {
                    Outcome::Ok(Answer::Read { value: Some(value), .. }) if value == expected => {
                        found.intact += 1
                    }
                    Outcome::Ok(Answer::Read { value: Some(_), .. }) => found.wrong.push(key.to_string()),
                    Outcome::Ok(_) => found.missing.push(key.to_string()),
                    Outcome::Failed(failure) | Outcome::Unknown(failure) => {
                        unread.push((key.to_string(), failure));
                    }
                }
                found.missing.truncate(LISTED_MAX);
                found.wrong.truncate(LISTED_MAX);
                unread.truncate(LISTED_MAX);
            }
            (found, unread)
        });
    }
    let (mut all, mut all_unread) = (Verified::default(), Unread::new());
    for (found, unread) in workers.join_all().await {
        all.intact += found.intact;
        all.missing.extend(found.missing);
        all.wrong.extend(found.wrong);
        all_unread.extend(unread);
    }
    all.missing.truncate(LISTED_MAX);
    all.wrong.truncate(LISTED_MAX);
    all_unread.truncate(LISTED_MAX);
    (all, all_unread)
}

/// Writes one record until it is acknowledged. After an unknown outcome the write is repeated under a new process,
/// which is safe because it writes the same value.
async fn write(
    client: &Client,
    workload: &Workload,
    log: &HistoryLog,
    process_ids: &AtomicU64,
    number: u64,
) -> Result<(), PreloadError> {
    let mut value = String::new();
    let name = workload.record_into(&mut value, number).to_owned();
    let key = workload.key(number);
    let call = Call::Put { key: Arc::clone(&key), value };
    let deadline = Instant::now() + RECORD_TIMEOUT;
    let mut earlier = None;
    loop {
        let template = EventTemplate {
            process: process_ids.fetch_add(1, Ordering::Relaxed),
            function: Function::Write,
            key: Arc::clone(&key),
            value: Value::One(name.clone()),
        };
        log.append(template.invocation());
        let result = client.execute(&call, deadline).await;
        let (event, _) = template.completion(&result, workload);
        log.append(event);
        match result.outcome {
            Outcome::Ok(_) => return Ok(()),
            Outcome::Unknown(failure) if Instant::now() + REPEAT_PAUSE < deadline => {
                earlier = Some(failure.or_earlier(earlier.take()));
                tokio::time::sleep(REPEAT_PAUSE).await;
            }
            Outcome::Failed(failure) | Outcome::Unknown(failure) => {
                let (key, failure) = (key.to_string(), failure.or_earlier(earlier));
                return Err(PreloadError { key, failure });
            }
        }
    }
}
