//! The auxiliary clients of the reference store, for features that the load does not use.
//!
//! - A *watch* client follows all keys from the first index. It resumes on another node when its stream breaks, and sometimes before.
//! - A *scan* client reads ranges of keys from any node.
//! - A *session* client writes to its own key. It resends every write without a response, and sometimes one that had a response.
//! - With [`Arguments::Varied`], a client of *short watches* runs beside each watch client, with other prefixes and starts.
//!
//! The clients have no clock and no socket, so real runs and the simulator run the same code. A client names its next [`Step`], and gets
//! the result. It only reports what it sees; the checker judges that.

mod draw;
mod nodes;
mod refusal;
mod scan;
mod session;
mod short_watch;
mod single;
mod watch;

#[cfg(test)]
mod tests;

use std::time::Duration;

use proto::raft::{
    CloseSessionRequest, CloseSessionResponse, CompareAndSwapRequest, CompareAndSwapResponse, DeleteRequest,
    DeleteResponse, GetRequest, GetResponse, OpenSessionRequest, OpenSessionResponse, PutRequest,
    PutResponse, ScanRequest, ScanResponse, WatchRequest, WatchResponse,
};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;
use record::answers::{Answer, Refusal};
use record::{Event, Nanos, Observation};
use tonic::Status;

use self::nodes::Nodes;
pub use self::refusal::is_not_executed;
use self::scan::Scan;
use self::session::Session;
pub use self::session::report_opening;
use self::short_watch::ShortWatches;
use self::single::Single;
use self::watch::Watch;
pub use self::watch::after_silence;
use crate::groups::ShapeControl;
use crate::workload::Workload;

/// With varied arguments, this share of the calls has a shorter time limit, down to a thousandth.
const IMPATIENT_SHARE: f64 = 0.1;

/// The number of clients of each kind, and their common options.
#[derive(Debug, Clone, Copy)]
pub struct AuxiliaryConfig {
    /// The number of watch clients.
    pub watches: u32,
    /// The number of scan clients.
    pub scans: u32,
    /// The number of session clients.
    pub sessions: u32,
    /// The longest time limit for a [`Step::Call`].
    pub timeout: Duration,
    /// The seed for the clients' random choices.
    pub seed: u64,
    /// How the clients choose their arguments.
    pub arguments: Arguments,
}

/// How clients choose the arguments of their requests, and their patience.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Arguments {
    /// A few ordinary values.
    Fixed,
    /// Drawn up to the limits of the API.
    Varied {
        /// The size of the largest value that a session writes.
        value_bytes_max: u32,
    },
}

/// What a client does next. Any step but `Receive` and `Hold` closes its stream, if it has one.
#[derive(Debug, PartialEq)]
pub enum Step {
    /// Sends a request to the node with this number. The result is the response or an error, such as [`timed_out`].
    Call(usize, Request),
    /// Waits for a message on the client's watch stream. There is no result after this time, or if the stream ends.
    Receive(Duration),
    /// Waits without reading the stream. There is no result.
    Hold(Duration),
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
    CloseSession(CloseSessionRequest),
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
    CloseSession(CloseSessionResponse),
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
    /// Any other response.
    Answer(Answer),
}

pub struct AuxiliaryClient {
    kind: Kind,
    /// The longest time limit of a call.
    timeout: Duration,
    /// Draws shorter ones, if the arguments are varied.
    impatience: Option<ChaCha8Rng>,
}

enum Kind {
    Watch(Box<Watch>),
    ShortWatches(Box<ShortWatches>),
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
        let (mut all, seed, arguments) = (Vec::new(), config.seed, config.arguments);
        for number in 0..config.watches {
            all.push(Kind::Watch(Box::new(Watch::new(number, prefix, nodes(), seed, arguments))));
        }
        for number in 0..config.scans {
            all.push(Kind::Scan(Box::new(Scan::new(number, prefix, nodes(), seed, arguments))));
        }
        for number in 0..config.sessions {
            all.push(Kind::Session(Box::new(Session::new(number, prefix, nodes(), seed, arguments))));
        }
        for number in (0..config.watches).filter(|_| arguments != Arguments::Fixed) {
            let watches = ShortWatches::new(number, config.watches, prefix, nodes(), seed);
            all.push(Kind::ShortWatches(Box::new(watches)));
        }
        let client = |(number, kind): (u64, Kind)| AuxiliaryClient {
            kind,
            timeout: config.timeout,
            impatience: (arguments != Arguments::Fixed)
                .then(|| ChaCha8Rng::seed_from_u64(seed.rotate_left(48) ^ number)),
        };
        (0..).zip(all).map(client).collect()
    }

    /// The client that begins no write while the load has a shape without writes.
    pub fn shaped_by(mut self, shape: &ShapeControl) -> AuxiliaryClient {
        if let Kind::Session(session) = &mut self.kind {
            session.shape = shape.clone();
        }
        self
    }

    /// Takes the result of the last step, and returns the next one. The caller records `reports` before it takes that step.
    pub fn step(&mut self, result: StepResult, now: Nanos, reports: &mut Vec<Report>) -> Step {
        match &mut self.kind {
            Kind::ShortWatches(watches) => watches.step(result, now, reports),
            Kind::Watch(watch) => watch.step(result, now, reports),
            Kind::Scan(scan) => scan.step(result, now, reports),
            Kind::Session(session) => session.step(result, now, reports),
            Kind::Single(single) => single.step(result),
        }
    }

    /// Draws the time limit for a [`Step::Call`].
    pub fn draw_timeout(&mut self) -> Duration {
        if let Some(rng) = &mut self.impatience
            && rng.random_bool(IMPATIENT_SHARE)
        {
            return draw::duration(rng, self.timeout / 1000, self.timeout);
        }
        self.timeout
    }

    /// Whether this is a session client. Other clients are never [`Step::Done`].
    pub fn is_session(&self) -> bool {
        matches!(self.kind, Kind::Session(_))
    }

    /// The index up to which a watch client has received everything.
    pub fn watched_up_to(&self) -> Option<u64> {
        match &self.kind {
            Kind::Watch(watch) => Some(watch.received()),
            _ => None,
        }
    }

    /// After a [`Step::Receive`] has run out of time: the record of that silence, if the stream is owed every change. The client goes on
    /// at another node. The caller keeps the stream, and fills in the time at which it speaks or ends.
    pub fn silence(&self) -> Option<Refusal> {
        match &self.kind {
            Kind::Watch(watch) => watch.silence(),
            _ => None,
        }
    }

    /// Lets a session client complete its current operation, and begin no other.
    pub fn stop_writing(&mut self) {
        if let Kind::Session(session) = &mut self.kind {
            session.stop_writing();
        }
    }

    /// Resumes a session client that is done, until it has read its key once more.
    pub fn begin_final_read(&mut self) {
        if let Kind::Session(session) = &mut self.kind {
            session.begin_final_read();
        }
    }

    /// A client that sends one request to the node with this number, and is then done. The `timeout` also limits the wait for the first
    /// message of a watch.
    pub fn single_call(node: usize, request: Request, timeout: Duration) -> AuxiliaryClient {
        AuxiliaryClient {
            kind: Kind::Single(Box::new(Single::new(node, request, timeout))),
            timeout,
            impatience: None,
        }
    }

    /// Takes the result of a [single call](AuxiliaryClient::single_call) that is done.
    pub fn take_result(&mut self) -> StepResult {
        match &mut self.kind {
            Kind::Single(single) => single.result.take(),
            _ => None,
        }
    }
}

/// The key to which only session client `number` writes. Every second one has characters of two and of four bytes.
pub fn session_key(prefix: &str, number: u32) -> String {
    let suffix = if number.is_multiple_of(2) { "" } else { "-\u{e9}\u{1d11e}" };
    format!("{prefix}session-{number}{suffix}")
}

/// The error of a call without a response in time.
pub fn timed_out() -> Status {
    Status::deadline_exceeded("no response in time")
}

/// The value as the history represents it: the name that the load generator or a session has given it, or else the whole value.
fn name(key: &str, value: Option<String>, bytes: Option<impl AsRef<[u8]>>) -> Option<String> {
    let text = match bytes {
        Some(bytes) => String::from_utf8_lossy(bytes.as_ref()).into_owned(),
        None => value?,
    };
    Some(Workload::name_of(key, &text).map_or_else(|| session::name_of(&text), str::to_owned))
}
