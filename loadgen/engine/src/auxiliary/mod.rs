//! The auxiliary clients of the reference store, for features that the load does not use.
//!
//! - A *watch* client follows all keys from the first index. It resumes on another node when its stream breaks, and sometimes before.
//! - A *scan* client reads ranges of keys from any node.
//! - A *session* client writes to its own key. It resends every write without a response, and sometimes one that had a response.
//!
//! The clients have no clock and no socket, so real runs and the simulator run the same code. A client names its next [`Step`], and gets
//! the result. It only reports what it sees; the checker judges that.

mod nodes;
mod scan;
mod session;
mod single;
mod watch;

#[cfg(test)]
mod tests;

use std::time::Duration;

use proto::raft::{
    CompareAndSwapRequest, CompareAndSwapResponse, DeleteRequest, DeleteResponse, GetRequest, GetResponse,
    OpenSessionRequest, OpenSessionResponse, PutRequest, PutResponse, ScanRequest, ScanResponse,
    WatchRequest, WatchResponse,
};
use record::{Event, Nanos, Observation};
use tonic::Status;

use self::nodes::Nodes;
use self::scan::Scan;
use self::session::Session;
use self::single::Single;
use self::watch::Watch;
use crate::workload::Workload;

/// The number of clients of each kind, and their common options.
#[derive(Debug, Clone, Copy)]
pub struct AuxiliaryConfig {
    /// The number of watch clients.
    pub watches: u32,
    /// The number of scan clients.
    pub scans: u32,
    /// The number of session clients.
    pub sessions: u32,
    /// The time limit for a [`Step::Call`].
    pub timeout: Duration,
    /// The seed for the clients' random choices.
    pub seed: u64,
}

/// What a client does next. Any step but `Receive` closes its stream, if it has one.
#[derive(Debug, PartialEq)]
pub enum Step {
    /// Sends a request to the node with this number. The result is the response or an error, such as [`timed_out`].
    Call(usize, Request),
    /// Waits for a message on the client's watch stream. There is no result after this time, or if the stream ends.
    Receive(Duration),
    /// Waits. There is no result.
    Sleep(Duration),
    /// A session has stopped writing, or has made its final read.
    Done,
}

/// A request of `raft.KeyValueService`.
#[derive(Debug, Clone, PartialEq)]
#[expect(missing_docs, reason = "the names of the calls")]
pub enum Request {
    Watch(WatchRequest),
    Scan(ScanRequest),
    OpenSession(OpenSessionRequest),
    Get(GetRequest),
    Put(PutRequest),
    Delete(DeleteRequest),
    CompareAndSwap(CompareAndSwapRequest),
}

/// The response to a [`Request`], or a message of a stream.
#[derive(Debug, Clone)]
#[expect(missing_docs, reason = "the names of the calls")]
pub enum Response {
    /// The stream of a watch is open.
    Watch,
    /// A message of the watch stream.
    Changes(WatchResponse),
    Scan(ScanResponse),
    OpenSession(OpenSessionResponse),
    Get(GetResponse),
    Put(PutResponse),
    Delete(DeleteResponse),
    CompareAndSwap(CompareAndSwapResponse),
}

/// The result of a [`Step`]. `None` before the first step.
pub type StepResult = Option<Result<Response, Status>>;

/// What a client has seen.
#[derive(Debug)]
pub enum Report {
    /// The start or end of an operation on a single key, for the history. It has no time yet.
    Event(Event),
    /// A watch message, a scan result, or the response to a session's write.
    Observation(Observation),
}

/// An auxiliary client.
pub struct AuxiliaryClient(Kind);

enum Kind {
    Watch(Box<Watch>),
    Scan(Box<Scan>),
    Session(Box<Session>),
    Single(Box<Single>),
}

impl AuxiliaryClient {
    /// All clients for the nodes with these names. They watch, scan and write only keys that begin with `prefix`.
    pub fn all(config: &AuxiliaryConfig, prefix: &str, names: &[String]) -> Vec<AuxiliaryClient> {
        // The clients start at different nodes.
        let mut first_node = (0..names.len()).cycle();
        let mut nodes = || Nodes::new(names, first_node.next().unwrap_or(0));
        let (mut all, seed) = (Vec::new(), config.seed);
        all.extend(
            (0..config.watches)
                .map(|number| Kind::Watch(Box::new(Watch::new(number, prefix, nodes(), seed)))),
        );
        all.extend(
            (0..config.scans).map(|number| Kind::Scan(Box::new(Scan::new(number, prefix, nodes(), seed)))),
        );
        all.extend(
            (0..config.sessions)
                .map(|number| Kind::Session(Box::new(Session::new(number, prefix, nodes(), seed)))),
        );
        all.into_iter().map(AuxiliaryClient).collect()
    }

    /// Takes the result of the last step, and returns the next one. The caller records `reports` before it takes that step.
    pub fn step(&mut self, result: StepResult, now: Nanos, reports: &mut Vec<Report>) -> Step {
        match &mut self.0 {
            Kind::Watch(watch) => watch.step(result, now, reports),
            Kind::Scan(scan) => scan.step(result, now, reports),
            Kind::Session(session) => session.step(result, now, reports),
            Kind::Single(single) => single.step(result),
        }
    }

    /// Whether this is a session client. Other clients are never [`Step::Done`].
    pub fn is_session(&self) -> bool {
        matches!(self.0, Kind::Session(_))
    }

    /// The index up to which a watch client has received everything.
    pub fn watched_up_to(&self) -> Option<u64> {
        match &self.0 {
            Kind::Watch(watch) => Some(watch.received()),
            _ => None,
        }
    }

    /// Lets a session client complete its current operation, and begin no other.
    pub fn stop_writing(&mut self) {
        if let Kind::Session(session) = &mut self.0 {
            session.stop_writing();
        }
    }

    /// Resumes a session client that is done, until it has read its key once more.
    pub fn begin_final_read(&mut self) {
        if let Kind::Session(session) = &mut self.0 {
            session.begin_final_read();
        }
    }
}

impl AuxiliaryClient {
    /// A client that sends one request to the node with this number, and is then done. A watch waits this long for its first message.
    pub fn single_call(node: usize, request: Request, patience: Duration) -> AuxiliaryClient {
        AuxiliaryClient(Kind::Single(Box::new(Single::new(node, request, patience))))
    }

    /// Takes the result of a [single call](AuxiliaryClient::single_call) that is done.
    pub fn take_result(&mut self) -> StepResult {
        match &mut self.0 {
            Kind::Single(single) => single.result.take(),
            _ => None,
        }
    }
}

/// The key to which only session client `number` writes.
pub fn session_key(prefix: &str, number: u32) -> String {
    format!("{prefix}session-{number}")
}

/// The error of a call without a response in time.
pub fn timed_out() -> Status {
    Status::deadline_exceeded("no response in time")
}

/// The value as the history represents it: the name that the load generator has given it, or else the whole value.
fn name(key: &str, value: Option<String>, bytes: Option<impl AsRef<[u8]>>) -> Option<String> {
    let text = match bytes {
        Some(bytes) => String::from_utf8_lossy(bytes.as_ref()).into_owned(),
        None => value?,
    };
    Some(Workload::name_of(key, &text).map_or_else(|| text.clone(), str::to_owned))
}
