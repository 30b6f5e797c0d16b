//! How probes reach a single node.

use std::time::Duration;

use engine::auxiliary::{Request, Response};
use engine::client::Call;
use proto::raft::{Consistency, GetRequest, PutRequest, ResponseHeader};
use record::{Event, OutcomeKind};
use stores::outcome::{Answer, Failure, Outcome};
use tonic::Status;

/// The clients of the probes on the testbed `T`. Each request goes to one node, once.
pub trait ProbeClients<T> {
    /// Sends a request of the reference store's protocol. The response to a watch is its first message.
    async fn request(
        &mut self,
        testbed: &mut T,
        node: usize,
        request: Request,
        timeout: Duration,
    ) -> Result<Response, Status>;

    /// Reads or writes a key.
    async fn execute(&mut self, testbed: &mut T, node: usize, call: &Call, timeout: Duration) -> Reply {
        let request = match call {
            Call::Put { key, value } => {
                Request::Put(PutRequest { key: key.to_string(), value: value.clone(), session: None })
            }
            Call::Get { key } => Request::Get(GetRequest {
                key: key.to_string(),
                consistency: Consistency::Linearizable.into(),
            }),
            other => unreachable!("probes make no {other:?}"),
        };
        Reply::of(call, self.request(testbed, node, request, timeout).await)
    }

    /// Appends an event to the history, with the current time.
    fn record(&mut self, testbed: &mut T, event: Event);

    /// Whether a node holds data that its store does not promise to serve from.
    fn may_be_damaged(&self, _testbed: &T, _node: usize) -> bool {
        false
    }
}

/// How a read or a write has ended.
pub struct Reply {
    pub outcome: Outcome,
    pub term: Option<u64>,
}

impl Reply {
    /// The reply in the response to a request for `call`. A scan of a single key is a read of that key.
    pub(super) fn of(call: &Call, response: Result<Response, Status>) -> Reply {
        let answered = |header: Option<ResponseHeader>, answer| Reply {
            outcome: Outcome::Ok(answer),
            term: header.map(|header| header.term),
        };
        let why = match response {
            Ok(Response::Put(put)) => return answered(put.header, Answer::Written { index: put.index }),
            Ok(Response::Get(got)) => {
                let (value, index) = (got.found.then_some(got.value), got.index);
                return answered(got.header, Answer::Read { value, index });
            }
            Ok(Response::Scan(scan)) => {
                let entry = scan.entries.into_iter().next();
                let index = entry.as_ref().map_or(0, |entry| entry.index);
                let value = entry.map(|entry| entry.value);
                return answered(scan.header, Answer::Read { value, index });
            }
            Ok(other) => format!("{other:?}"),
            Err(status) => status.message().to_owned(),
        };
        let failure = Failure::new(OutcomeKind::Unlabelled, why);
        let outcome = if call.is_write() { Outcome::Unknown(failure) } else { Outcome::Failed(failure) };
        Reply { outcome, term: None }
    }
}
