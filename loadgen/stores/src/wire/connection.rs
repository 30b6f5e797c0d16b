//! A connection: a state machine ([`super::machine`]) on a socket, driven by a task.
//!
//! The task writes all pending bytes at once and reads until no more are available, so that many calls share each
//! system call. It ends with its socket; the next call opens a new one.

use std::fmt;
use std::future::poll_fn;
use std::io;
use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Poll, Waker, ready};
use std::time::{Duration, Instant};

use tokio::sync::oneshot;
use tokio::time::{sleep_until, timeout};

use super::CodecError;
use super::codec::{NewCodec, Request};
use super::core::{Cancelled, Core};
use super::keep_alive::{Action, KeepAlive};
use super::machine::Machine;
use super::pending::{CallId, Holder, Reply, finished};
use super::pipeline::Pipeline;
use super::socket::{Preamble, Socket};
use super::tenure::Tenure;
use super::tokens::{Lease, Tokens};
use super::{Answer, CallError, Completions, ConnectRefusal, Method, Options, Security};
use crate::call::Call;

/// Size of the read buffer.
const READ_BYTES: usize = 128 << 10;

/// Time limit of the reads after a failed write. On a connection that was reset, they end at once.
const DRAIN_TIMEOUT: Duration = Duration::from_millis(100);

/// A connection that is opened on first use, and again after it was lost or its node has turned the client away. Clones share it.
#[derive(Debug, Clone)]
pub struct Connection {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    address: String,
    options: Options,
    security: Security,
    /// `None` for gRPC.
    codec: Option<NewCodec>,
    /// For gRPC, in place of the fixed token in `security`.
    tokens: Option<Arc<Tokens>>,
    current: Mutex<Option<Arc<Link>>>,
}

/// One socket in the life of a connection.
pub(super) struct Link(Mutex<State>);

struct State {
    machine: Machine<Reply>,
    /// The waker of the link's task; `None` if the task is already due to run.
    task: Option<Waker>,
    /// No new calls will use this link.
    closing: bool,
    tenure: Tenure,
    /// `None` for gRPC.
    codec: Option<NewCodec>,
    refusal: Option<ConnectRefusal>,
    lease: Option<Lease>,
}

impl fmt::Debug for Link {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Link").finish_non_exhaustive()
    }
}

impl Connection {
    /// A connection to `address` (host:port), which is opened on first use.
    pub fn new(address: &str, options: Options) -> Connection {
        Connection::secured(address, options, Security::default())
    }

    /// Like [`Connection::new`], with TLS or a token.
    pub fn secured(address: &str, options: Options, security: Security) -> Connection {
        Connection::open_later(address, options, security, None, None)
    }

    /// Like [`Connection::secured`], with a token that is replaced when it expires.
    pub(crate) fn with_tokens(
        address: &str,
        options: Options,
        security: Security,
        tokens: Tokens,
    ) -> Connection {
        Connection::open_later(address, options, security, None, Some(Arc::new(tokens)))
    }

    /// A connection that speaks another protocol than gRPC: use [`Connection::submit_request`] and
    /// [`Connection::request`].
    pub fn with_codec(address: &str, options: Options, security: Security, codec: NewCodec) -> Connection {
        Connection::open_later(address, options, security.without_http2(), Some(codec), None)
    }

    fn open_later(
        address: &str,
        options: Options,
        security: Security,
        codec: Option<NewCodec>,
        tokens: Option<Arc<Tokens>>,
    ) -> Connection {
        Connection {
            shared: Arc::new(Shared {
                address: address.to_owned(),
                options,
                security,
                codec,
                tokens,
                current: Mutex::new(None),
            }),
        }
    }

    pub(crate) fn address(&self) -> &str {
        &self.shared.address
    }

    /// Whether no call is queued or in flight.
    pub fn is_idle(&self) -> bool {
        let current = self.shared.current.lock().unwrap_or_else(PoisonError::into_inner);
        current.as_ref().is_none_or(|link| link.state().machine.is_idle())
    }

    /// Whether the next call will use an existing link, which may still be connecting.
    pub fn is_open(&self) -> bool {
        let current = self.shared.current.lock().unwrap_or_else(PoisonError::into_inner);
        current.as_ref().is_some_and(|link| !link.state().is_spent())
    }

    /// Why the server has refused the latest link, if it has. Known before the calls of that link end.
    pub(crate) fn refusal(&self) -> Option<ConnectRefusal> {
        let current = self.shared.current.lock().unwrap_or_else(PoisonError::into_inner);
        current.as_ref().and_then(|link| link.state().refusal)
    }

    /// Starts a gRPC call, whose completion arrives in `completions` with `token`. `encode` appends the request message.
    /// Must be called within a tokio runtime.
    pub fn submit(
        &self,
        method: Method,
        timeout: Option<Duration>,
        encode: impl FnOnce(&mut Vec<u8>),
        token: u64,
        completions: &Arc<Completions>,
    ) -> CallId {
        self.start(method, timeout, encode, Reply::Queue(token, Arc::clone(completions)))
    }

    /// Starts a gRPC call, whose result goes to `reply`.
    pub(crate) fn start(
        &self,
        method: Method,
        timeout: Option<Duration>,
        encode: impl FnOnce(&mut Vec<u8>),
        reply: Reply,
    ) -> CallId {
        self.begin(reply, |machine, reply| match machine {
            Machine::Grpc(core) => core.submit(method, timeout, encode, reply).into(),
            Machine::Codec(_) => panic!("a gRPC call on a connection with another protocol"),
        })
    }

    /// Makes a gRPC call and waits for its answer. Dropping the future cancels the call.
    pub async fn call(
        &self,
        method: Method,
        timeout: Option<Duration>,
        encode: impl FnOnce(&mut Vec<u8>),
    ) -> Result<Answer, CallError> {
        let (reply, answer) = oneshot::channel();
        let call = self.start(method, timeout, encode, Reply::One(reply));
        finished(call, answer).await
    }

    /// Like [`Connection::submit`], for a connection with a codec.
    pub fn submit_request(&self, request: Request, token: u64, completions: &Arc<Completions>) -> CallId {
        let reply = Reply::Queue(token, Arc::clone(completions));
        self.begin(reply, codec_request(request))
    }

    /// Like [`Connection::submit_request`], without a copy of the operation.
    pub(crate) fn submit_call(&self, call: &Call, serializable: bool, reply: Reply) -> CallId {
        self.begin(reply, |machine, reply| machine.pipeline().submit_call(call, serializable, reply))
    }

    /// Like [`Connection::call`], for a connection with a codec.
    pub async fn request(&self, request: Request) -> Result<Answer, CallError> {
        let (reply, answer) = oneshot::channel();
        let call = self.begin(Reply::One(reply), codec_request(request));
        finished(call, answer).await
    }

    /// Hands a call to the state machine of the current link, or of a new one. `submit` returns its number.
    fn begin(&self, reply: Reply, submit: impl FnOnce(&mut Machine<Reply>, Reply) -> u64) -> CallId {
        let mut current = self.shared.current.lock().unwrap_or_else(PoisonError::into_inner);
        loop {
            let link = current.get_or_insert_with(|| self.new_link());
            let mut state = link.state();
            if state.is_spent() {
                state.retire();
                drop(state);
                *current = None;
                continue;
            }
            if state.machine.is_full() {
                let full = CallError::not_sent("too many calls are queued on the connection");
                reply.send(Err(full), Instant::now());
                return CallId { holder: Holder::Nothing, number: 0 };
            }
            let number = submit(&mut state.machine, reply);
            state.wake();
            return CallId { holder: Holder::Link(Arc::clone(link)), number };
        }
    }

    fn new_link(&self) -> Arc<Link> {
        let shared = &self.shared;
        let link = Arc::new(Link(Mutex::new(State {
            machine: shared.machine(),
            task: None,
            closing: false,
            tenure: Tenure::begin(),
            codec: shared.codec.clone(),
            refusal: None,
            lease: None,
        })));
        tokio::spawn(run_link(
            CloseOnDrop(Arc::clone(&link)),
            shared.address.clone(),
            shared.options.clone(),
            shared.security.clone(),
            shared.tokens.clone(),
        ));
        link
    }
}

impl Shared {
    /// The state machine of a new link.
    fn machine(&self) -> Machine<Reply> {
        let waiting_max = self.options.waiting_max;
        match &self.codec {
            None => {
                let mut core = Core::secured(&self.address, waiting_max, &self.security);
                if self.tokens.is_some() {
                    core.wait_for_token();
                }
                Machine::Grpc(Box::new(core))
            }
            Some(codec) => {
                let mut codec = codec.create();
                codec.connects_to(&self.address);
                Machine::Codec(Pipeline::new(codec, waiting_max))
            }
        }
    }
}

impl Drop for Shared {
    fn drop(&mut self) {
        if let Some(link) = self.current.get_mut().unwrap_or_else(PoisonError::into_inner).take() {
            link.state().retire();
        }
    }
}

fn codec_request(request: Request) -> impl FnOnce(&mut Machine<Reply>, Reply) -> u64 {
    move |machine, reply| machine.pipeline().submit(request, reply)
}

impl Link {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn cancel(&self, number: u64) -> Cancelled {
        let mut state = self.state();
        let cancelled = state.machine.cancel(number);
        state.wake();
        cancelled
    }

    fn close(&self, reason: &str) {
        let at = Instant::now();
        let mut ended = |reply: Reply, result| reply.send(result, at);
        self.state().machine.close(reason, &mut ended);
    }
}

impl State {
    fn is_spent(&self) -> bool {
        self.closing || self.tenure.is_over() || self.machine.is_spent()
    }

    /// Accepts no more calls, and closes the link once it is idle.
    fn retire(&mut self) {
        self.closing = true;
        self.wake();
    }

    fn wake(&mut self) {
        if let Some(task) = self.task.take() {
            task.wake();
        }
    }
}

/// Closes a link when its task ends, even if the runtime shuts down before the task ever ran.
struct CloseOnDrop(Arc<Link>);

impl Drop for CloseOnDrop {
    fn drop(&mut self) {
        self.0.close("the connection task was stopped");
    }
}

/// Connects a link and serves it until it ends.
async fn run_link(
    link: CloseOnDrop,
    address: String,
    options: Options,
    security: Security,
    tokens: Option<Arc<Tokens>>,
) {
    let link = &link.0;
    if let Some(tokens) = tokens {
        match tokens.lease(&address, &options, &security).await {
            Ok(lease) => {
                let mut state = link.state();
                state.machine.use_token(lease.field());
                state.lease = Some(lease);
            }
            Err(error) => {
                link.state().refusal = ConnectRefusal::of(&error);
                return link.close(&error.to_string());
            }
        }
    }
    loop {
        let connecting = connect(link, &address, &security);
        let mut socket = match timeout(options.connect_timeout, connecting).await {
            Ok(Ok(socket)) => socket,
            Ok(Err(error)) => {
                link.state().refusal = ConnectRefusal::of(&error);
                return link.close(&format!("cannot connect to {address}: {error}"));
            }
            Err(_) => {
                let limit = options.connect_timeout;
                return link.close(&format!("cannot connect to {address}: no answer within {limit:?}"));
            }
        };
        let served = serve(link, &mut socket, options.keep_alive).await;
        if link.state().machine.renew_socket() {
            continue;
        }
        if let Err(error) = served {
            link.state().refusal = ConnectRefusal::of(&error);
            link.close(&error.to_string());
        }
        return;
    }
}

impl Preamble for &Link {
    fn negotiate_tls(&mut self, received: &[u8], plain: &mut Vec<u8>) -> Result<bool, CodecError> {
        self.state().machine.start_tls(received, plain)
    }

    fn before_tls_records(&mut self, received: &[u8]) -> Result<Option<usize>, CodecError> {
        self.state().machine.before_tls_records(received)
    }
}

async fn connect(mut link: &Link, address: &str, security: &Security) -> io::Result<Socket> {
    Socket::open(address, security, &mut link).await
}

/// Writes and reads until the connection fails, the codec leaves the socket, or a retired link is idle.
async fn serve(link: &Link, socket: &mut Socket, keep_alive: Duration) -> io::Result<()> {
    let mut buffer = vec![0; READ_BYTES];
    let mut keep_alive_state = KeepAlive::new(keep_alive, Instant::now());
    let mut alarm = pin!(sleep_until(keep_alive_state.due().into()));
    let mut has_write_failed = false;
    let serving = poll_fn(|context| {
        loop {
            let mut state = link.state();
            let blocked = match flush(&mut state.machine, socket) {
                Ok(blocked) => blocked,
                Err(error) => {
                    has_write_failed = true;
                    return Poll::Ready(Err(error));
                }
            };
            if let Some(reason) = state.machine.unwritable() {
                return Poll::Ready(Err(io::Error::other(reason)));
            }
            let idle = state.machine.is_idle();
            if state.machine.has_left_socket()
                || (state.closing && idle && state.machine.outgoing().is_empty())
            {
                return Poll::Ready(Ok(()));
            }
            state.task.get_or_insert_with(|| context.waker().clone());
            drop(state);
            keep_alive_state.set_pending(!idle, Instant::now);
            if let Poll::Ready(bytes) = socket.poll(blocked, &mut buffer, context)? {
                if let Some(bytes) = bytes {
                    let now = Instant::now();
                    keep_alive_state.received(now);
                    receive(link, &buffer[..bytes], now)?;
                }
                continue;
            }
            ready!(alarm.as_mut().poll(context));
            match keep_alive_state.check(Instant::now()) {
                Action::Wait => {}
                Action::Ping => link.state().machine.ping(),
                Action::Close => {
                    let reason = format!("no data received for {:?}", keep_alive * 2);
                    return Poll::Ready(Err(io::Error::new(io::ErrorKind::TimedOut, reason)));
                }
            }
            alarm.as_mut().reset(keep_alive_state.due().into());
        }
    });
    let served = serving.await;
    if has_write_failed {
        timeout(DRAIN_TIMEOUT, drain_reads(link, socket, &mut buffer)).await.unwrap_or(Ok(()))?;
    }
    served
}

/// Writes the pending bytes. Returns whether some must wait until the socket is writable.
fn flush(machine: &mut Machine<Reply>, socket: &mut Socket) -> io::Result<bool> {
    while !machine.outgoing().is_empty() {
        match socket.write(machine.outgoing()) {
            Ok(written) => machine.handed_over(written),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(true),
            Err(error) => return Err(error),
        }
    }
    socket.flush()
}

/// Reads what arrived before a write failed: answers, and possibly the server's reason. The runtime may not have noticed them yet.
async fn drain_reads(link: &Link, socket: &mut Socket, buffer: &mut [u8]) -> io::Result<()> {
    while let Ok(Some(bytes @ 1..)) = poll_fn(|context| socket.poll(false, buffer, context)).await {
        receive(link, &buffer[..bytes], Instant::now())?;
    }
    Ok(())
}

/// Processes bytes that were read at `at`.
fn receive(link: &Link, bytes: &[u8], at: Instant) -> io::Result<()> {
    let mut state = link.state();
    let State { machine, closing, tenure, codec, lease, .. } = &mut *state;
    let mut ended = |reply: Reply, mut result: Result<Answer, CallError>| {
        *closing |= lease.as_ref().is_some_and(|lease| lease.has_ended(&mut result));
        if let (Some(codec), Err(CallError::Status(status))) = (&*codec, &result)
            && (codec.turns_away)(status)
        {
            tenure.turn_away();
        }
        reply.send(result, at);
    };
    if bytes.is_empty() {
        machine.end_of_stream(&mut ended);
        return Err(io::Error::new(io::ErrorKind::UnexpectedEof, "the server closed the connection"));
    }
    let received = machine.receive(bytes, &mut ended);
    received.map_err(|reason| io::Error::new(io::ErrorKind::InvalidData, reason))
}
