//! Watches and scans. An index is a revision, and a transaction may change several keys in one.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use proto::metadata;
use proto::raft::{self, Consistency, ScanRequest, ScanResponse};
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use tokio::sync::mpsc;
use tokio::time::{Interval, MissedTickBehavior};
use tokio_stream::wrappers::ReceiverStream;
use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::Channel;
use tonic::{Code, Request, Status, Streaming};
use tonic_prost::ProstCodec;

use super::{Etcd, LOGIN, SCAN_KEYS_MAX};
use crate::etcd::messages::{
    ALL_WATCHES, DELETE_EVENT, KeyValue, RangeRequest, RangeResponse, WatchCreateRequest, WatchRequest,
    WatchResponse,
};
use crate::target::{BoxFuture, RangeClient, RangeOptions, Target, WatchStream};
use crate::wire::{Options, Tokens, channel};

const RANGE: &str = "/etcdserverpb.KV/Range";
const WATCH: &str = "/etcdserverpb.Watch/Watch";

/// The lowest key as the start of a range, and no limit as its end.
const UNBOUNDED: [u8; 1] = [0];

/// How many further watches of the same keys share a stream. Nobody reads their events.
const SIBLINGS: [usize; 6] = [0, 0, 0, 1, 1, 3];
/// Every second watch from now on has so many, and the first window of HTTP/2. If its reader lags, the queues of the server then fill up.
/// A watch that resumes at an index has to keep up.
const CROWD: (usize, u32) = (63, 65_535);
/// The milliseconds between two requests for progress, if a stream has any.
const PROGRESS_INTERVALS: [Option<u64>; 4] = [None, None, Some(20), Some(500)];

pub(super) struct Ranges {
    rng: Option<Mutex<ChaCha8Rng>>,
    address: String,
    options: RangeOptions,
    grpc: Grpc<Channel>,
    /// For a [`CROWD`].
    narrow: Grpc<Channel>,
    tokens: Option<Arc<Tokens>>,
}

impl Ranges {
    pub(super) fn new(address: &str, options: &RangeOptions) -> Ranges {
        let tokens = options.security.renewal.clone().map(|renewal| Tokens {
            renewal,
            login: Some(&LOGIN),
            field: Box::new(|token| Etcd.credential(token)),
            errors: Etcd.credential_errors(),
        });
        // etcd does not limit the size of a response.
        let connect = |window| {
            Grpc::new(channel(address, options.timeout, &options.security, window))
                .max_decoding_message_size(usize::MAX)
        };
        Ranges {
            rng: options.seed.map(|seed| Mutex::new(ChaCha8Rng::seed_from_u64(seed))),
            address: address.to_owned(),
            options: options.clone(),
            grpc: connect(None),
            narrow: connect(Some(CROWD.1)),
            tokens: tokens.map(Arc::new),
        }
    }

    /// A client that is ready, and a request with the token.
    async fn prepare<T>(
        &self,
        grpc: &Grpc<Channel>,
        message: T,
    ) -> Result<(Grpc<Channel>, Request<T>), Status> {
        let (mut grpc, mut request) = (grpc.clone(), Request::new(message));
        if let Some(tokens) = &self.tokens {
            let options = Options {
                connect_timeout: self.options.timeout,
                keep_alive: self.options.timeout,
                waiting_max: 1,
            };
            let field = tokens.field_for(&self.address, &options, &self.options.security).await;
            if let Some((name, token)) = field.map_err(unavailable)? {
                request.metadata_mut().insert(name, token.expose().parse().map_err(unavailable)?);
            }
        }
        grpc.ready().await.map_err(unavailable)?;
        Ok((grpc, request))
    }

    /// Lets the next call log in again if this error refuses the token.
    fn note(&self, error: &Status) {
        if let Some(tokens) = &self.tokens {
            tokens.forget_if_refused(error.message());
        }
    }

    async fn open(&self, request: raft::WatchRequest) -> Result<Box<dyn WatchStream>, Status> {
        let mut create = WatchCreateRequest {
            range_end: end_of_prefix(&request.prefix),
            key: bound(request.prefix),
            start_revision: request.start_index.cast_signed(),
            ..WatchCreateRequest::default()
        };
        let (mut siblings, mut progress, mut grpc) = (0, None, &self.grpc);
        if let Some(rng) = &self.rng {
            let rng = &mut *rng.lock().unwrap_or_else(PoisonError::into_inner);
            (create.progress_notify, create.prev_kv) = rng.random();
            siblings = SIBLINGS.choose(rng).copied().unwrap_or_default();
            progress = PROGRESS_INTERVALS.choose(rng).copied().flatten();
            if create.start_revision == 0 && rng.random() {
                (siblings, grpc) = (CROWD.0, &self.narrow);
            }
        }
        let (requests, to_send) = mpsc::channel(1 + siblings);
        for _ in 0..=siblings {
            requests
                .try_send(WatchRequest { create: Some(create.clone()), progress: None })
                .map_err(unavailable)?;
        }
        let (mut grpc, request) = self.prepare(grpc, ReceiverStream::new(to_send)).await?;
        let opened = grpc.streaming(request, PathAndQuery::from_static(WATCH), ProstCodec::default());
        let mut responses: Streaming<WatchResponse> = opened.await?.into_inner();
        let first = responses.message().await?.ok_or_else(|| unavailable("the stream has ended"))?;
        check_not_canceled(&first)?;
        let mut progress = progress.map(|millis| tokio::time::interval(Duration::from_millis(millis)));
        progress.iter_mut().for_each(|ticks| ticks.set_missed_tick_behavior(MissedTickBehavior::Delay));
        Ok(Box::new(Events { id: first.watch_id, responses, requests, progress }))
    }
}

impl RangeClient for Ranges {
    fn scan(&self, request: ScanRequest) -> BoxFuture<'_, Result<ScanResponse, Status>> {
        Box::pin(async move {
            let consistency = request.consistency;
            let (key, range_end) = to_range(request.start.clone(), request.end.clone());
            let range = RangeRequest {
                serializable: request.consistency() == Consistency::Stale,
                limit: match request.limit {
                    0 => SCAN_KEYS_MAX.into(),
                    limit => limit.min(SCAN_KEYS_MAX).into(),
                },
                key,
                range_end,
            };
            let (mut grpc, request) = self.prepare(&self.grpc, range).await?;
            let response = grpc.unary(request, PathAndQuery::from_static(RANGE), ProstCodec::default()).await;
            let response = response.inspect_err(|error| self.note(error))?;
            Ok(ScanResponse { consistency, ..to_page(response.into_inner()) })
        })
    }

    fn watch(&self, request: raft::WatchRequest) -> BoxFuture<'_, Result<Box<dyn WatchStream>, Status>> {
        Box::pin(async move { self.open(request).await.inspect_err(|error| self.note(error)) })
    }
}

/// The first watch of a stream.
struct Events {
    id: i64,
    responses: Streaming<WatchResponse>,
    requests: mpsc::Sender<WatchRequest>,
    /// When to ask for progress.
    progress: Option<Interval>,
}

impl WatchStream for Events {
    fn next(&mut self) -> BoxFuture<'_, Result<Option<raft::WatchResponse>, Status>> {
        Box::pin(async move {
            loop {
                let is_due = async { Some(self.progress.as_mut()?.tick().await) };
                tokio::select! {
                    biased;
                    // A node that takes no requests gets no more.
                    Some(_) = is_due => drop(self.requests.try_send(WatchRequest { create: None, progress: Some(()) })),
                    response = self.responses.message() => match response? {
                        Some(other) if ![self.id, ALL_WATCHES].contains(&other.watch_id) => {}
                        own => return own.map(to_changes).transpose(),
                    },
                }
            }
        })
    }
}

fn unavailable(error: impl ToString) -> Status {
    Status::unavailable(error.to_string())
}

fn bound(key: String) -> Vec<u8> {
    if key.is_empty() { UNBOUNDED.into() } else { key.into_bytes() }
}

/// The range that ends before the lowest key is empty, but etcd would take that end for none.
fn to_range(start: String, end: String) -> (Vec<u8>, Vec<u8>) {
    if end.as_bytes() == UNBOUNDED {
        return (vec![1], vec![1]);
    }
    (bound(start), bound(end))
}

/// The first key after those with this prefix. No byte of UTF-8 is the highest one.
fn end_of_prefix(prefix: &str) -> Vec<u8> {
    match prefix.as_bytes() {
        [] => UNBOUNDED.into(),
        [before @ .., last] => [before, &[last + 1]].concat(),
    }
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn to_page(response: RangeResponse) -> ScanResponse {
    let entry = |pair: KeyValue| raft::KeyValue {
        key: text(&pair.key),
        value: text(&pair.value),
        index: pair.mod_revision.cast_unsigned(),
        value_bytes: None,
    };
    let last = response.kvs.last().filter(|_| response.more);
    ScanResponse {
        next_start: last.map(|last| text(&last.key) + "\0").unwrap_or_default(),
        applied_index: response.header.map_or(0, |header| header.revision.cast_unsigned()),
        entries: response.kvs.into_iter().map(entry).collect(),
        ..ScanResponse::default()
    }
}

fn check_not_canceled(response: &WatchResponse) -> Result<(), Status> {
    if response.compact_revision > 0 {
        let mut error = Status::out_of_range("the start revision has been compacted");
        error.metadata_mut().insert(metadata::FIRST_INDEX, response.compact_revision.into());
        return Err(error);
    }
    if response.canceled {
        return Err(Status::new(Code::Aborted, response.cancel_reason.clone()));
    }
    Ok(())
}

/// The revision in the header is that of the member. Only without events does it say how far the watch has come.
fn to_changes(response: WatchResponse) -> Result<raft::WatchResponse, Status> {
    check_not_canceled(&response)?;
    let events = response.events.into_iter().map(|event| {
        let pair = event.kv.unwrap_or_default();
        raft::Event {
            key: text(&pair.key),
            value: (event.kind != DELETE_EVENT).then(|| text(&pair.value)),
            index: pair.mod_revision.cast_unsigned(),
            value_bytes: None,
        }
    });
    let events: Vec<raft::Event> = events.collect();
    let progress = response.header.map_or(0, |header| header.revision.cast_unsigned());
    Ok(raft::WatchResponse { header: None, index: events.last().map_or(progress, |last| last.index), events })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd::messages::{Event, ResponseHeader};

    #[test]
    fn only_a_range_without_an_end_is_unbounded() {
        assert_eq!(to_range(String::new(), String::new()), (vec![0], vec![0]));
        let (start, end) = to_range(String::new(), "\0".to_owned());
        assert!(start == end && end != UNBOUNDED);
    }

    #[test]
    fn a_watch_resumes_after_its_last_event_or_at_the_compacted_revision() {
        let event =
            |kind, mod_revision| Event { kind, kv: Some(KeyValue { mod_revision, ..KeyValue::default() }) };
        let response = WatchResponse {
            header: Some(ResponseHeader { revision: 90, ..ResponseHeader::default() }),
            events: vec![event(0, 7), event(DELETE_EVENT, 8)],
            ..WatchResponse::default()
        };
        let changes = to_changes(response).unwrap();
        let values: Vec<_> = changes.events.iter().map(|event| event.value.as_deref()).collect();
        assert_eq!((changes.index, values), (8, vec![Some(""), None]));

        let compacted = WatchResponse { canceled: true, compact_revision: 40, ..WatchResponse::default() };
        let error = to_changes(compacted).unwrap_err();
        assert_eq!(error.metadata().get(metadata::FIRST_INDEX).unwrap(), "40");
    }
}
