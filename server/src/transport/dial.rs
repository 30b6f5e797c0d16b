//! The dialling side of the links: keeps both streams to each peer open.

use std::collections::BTreeMap;
use std::error::Error as _;
use std::sync::Arc;
use std::time::Duration;

use ctl::causes::causes;
use proto::peer::peer_service_client::PeerServiceClient;
use proto::peer::{Frame, Hello, StreamClass, Welcome};
use tokio::sync::mpsc;
use tonic::{Code, Request, Status, Streaming};

use super::Link;
use super::frames::Frames;
use super::link_problems::{LinkProblems, certificate_failure, is_quarantine};
use super::members::{DataLoss, Members, MembersError, PeerIdentity, Process};
use super::processes;
use super::renewals::{RENEWAL_INTERVAL, renew_regularly, report_renewals};
use super::{LinkEvent, PROTOCOL_VERSIONS, QUEUE_MESSAGES_MAX, convert, includes_incarnations};
use crate::config::NodeName;
use crate::raft::{Epoch, Message, NodeId};
use crate::tls;

/// Timeout of connecting and the handshake together, enough for a round trip of half a second.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(2);
/// First and longest delay between attempts. It doubles after each failure.
const RETRY_DELAYS: (Duration, Duration) = (Duration::from_millis(20), Duration::from_millis(200));
/// Idle time before a ping, and the timeout of its response, on the control connection. After that the link is closed.
/// Heartbeats are far more frequent.
const KEEP_ALIVE_CONTROL: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(2));
/// Like [`KEEP_ALIVE_CONTROL`], for the connection of log entries. There a ping queues behind all entries sent before it, which can
/// take long on a slow link; the control connection detects dead peers.
const KEEP_ALIVE_APPEND: (Duration, Duration) = (Duration::from_secs(30), Duration::from_secs(30));

/// Why a link could not be opened, or was closed.
#[derive(Debug, thiserror::Error)]
enum LinkError {
    #[error("cannot connect")]
    Connect(#[from] tonic::transport::Error),
    #[error("no response within {HANDSHAKE_TIMEOUT:?}")]
    Timeout,
    #[error("refused: {}", .0.message())]
    Refused(Status),
    #[error("it did not identify itself")]
    NoWelcome,
    /// Temporary, and normal at the first start of a cluster.
    #[error("it has not identified this node yet")]
    NotIdentified,
    #[error("the connection broke")]
    Broken(Status),
    #[error("it sent an invalid message ({}); run the same release everywhere", .0.message())]
    InvalidMessage(Status),
    #[error(transparent)]
    Members(#[from] MembersError),
    #[error("it selected version {0} of the peer protocol, which this release does not support")]
    Version(u32),
    #[error("the process at this address was replaced by a newer one")]
    Replaced,
    /// The node's task handles this and logs it.
    #[error("it knows data of this node that this node has lost")]
    DataLost(DataLoss),
    #[error("the stream ended")]
    Ended,
}

impl LinkError {
    /// Whether retrying cannot help, because an operator has to fix something.
    fn needs_operator(&self) -> bool {
        match self {
            LinkError::Members(error) => !matches!(error, MembersError::LinkedAlready),
            LinkError::Refused(status) => {
                use Code::{
                    AlreadyExists, FailedPrecondition, InvalidArgument, PermissionDenied, Unauthenticated,
                };
                matches!(
                    status.code(),
                    AlreadyExists | FailedPrecondition | InvalidArgument | PermissionDenied | Unauthenticated
                )
            }
            _ => false,
        }
    }

    /// Whether the peer refuses this process because it has a link to another one of the same name.
    fn is_second_process(&self) -> bool {
        matches!(self, LinkError::Refused(status) if status.code() == Code::AlreadyExists)
    }
}

/// A stream after its handshake.
struct OpenStream {
    queue: mpsc::Sender<Message>,
    responses: Responses,
    store_id: u64,
    min_election_timeout_ms: u64,
    version: u32,
}

/// The responses on a stream, and the process that sends them.
struct Responses {
    frames: Streaming<Frame>,
    incarnation: u64,
}

/// Keeps a dialling task for each peer, as the members change. Ends when the receiver of `events` is gone.
pub(crate) async fn dial_members(members: Arc<Members>, events: mpsc::Sender<LinkEvent>) {
    let mut changes = members.changes();
    let _renewing = AbortOnDrop(tokio::spawn(renew_regularly(members.clone(), RENEWAL_INTERVAL)));
    let mut tasks: BTreeMap<usize, AbortOnDrop> = BTreeMap::new();
    loop {
        changes.borrow_and_update();
        let wanted = members.dialled();
        tasks.retain(|slot, _| wanted.contains(slot));
        for slot in wanted {
            tasks.entry(slot).or_insert_with(|| {
                AbortOnDrop(tokio::spawn(dial_forever(slot, members.clone(), events.clone())))
            });
        }
        tokio::select! {
            changed = changes.changed() => changed.expect("the members outlive their watchers"),
            () = events.closed() => return,
        }
    }
}

/// A task that is aborted when this is dropped.
pub(crate) struct AbortOnDrop(pub(crate) tokio::task::JoinHandle<()>);

impl Drop for AbortOnDrop {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// Dials the peer at `slot` and reconnects forever. Ends when the receiver of `events` is gone.
///
/// While this process is refused as the second one of its node, it dials no peer that has not accepted it before.
/// Otherwise it would take the place of the first one as soon as that restarts, or at a peer that comes back.
async fn dial_forever(slot: usize, members: Arc<Members>, events: mpsc::Sender<LinkEvent>) {
    let address = members.address(slot);
    let mut delay = RETRY_DELAYS.0;
    let mut last_logged = String::new();
    let mut was_accepted = false;
    let problems = LinkProblems { problems: &members.problems, slot, address: &address };
    loop {
        if !was_accepted {
            members.not_refused().await;
        }
        let error = match tokio::time::timeout(HANDSHAKE_TIMEOUT, connect(slot, &address, &members)).await {
            Ok(Ok((peer, control, append))) => {
                tracing::info!(%address, peer = members.name_and_address(peer).0, "link up");
                was_accepted = true;
                problems.link_up();
                let Some(error) = run_link(peer, &problems, control, append, &members, &events).await else {
                    return;
                };
                problems.new_connection(None);
                // A peer that refuses a request will refuse it on the next link too.
                if !matches!(error, LinkError::Refused(_)) {
                    delay = RETRY_DELAYS.0;
                    last_logged.clear();
                }
                error
            }
            Ok(Err(error)) => error,
            Err(_) => LinkError::Timeout,
        };
        match &error {
            LinkError::Members(error) if members.report(error) => {}
            LinkError::DataLost(loss) => {
                let by = members.expected_at(slot).unwrap_or_default();
                let _ = events.send(LinkEvent::DataLost { loss: *loss, by }).await;
            }
            error => report_link_error(&problems, error, &mut last_logged),
        }
        if error.is_second_process() && !was_accepted {
            members.set_refused(true);
            let by = address.clone();
            let _ = events.send(LinkEvent::Refused { by }).await;
        }
        if events.is_closed() {
            return;
        }
        tokio::time::sleep(delay).await;
        delay = (delay * 2).min(RETRY_DELAYS.1);
    }
}

/// Passes messages between the node and a peer until a stream ends. Returns the reason, or `None` if the receiver of
/// `events` is gone.
async fn run_link(
    peer: NodeId,
    problems: &LinkProblems<'_>,
    control: OpenStream,
    append: OpenStream,
    members: &Members,
    events: &mpsc::Sender<LinkEvent>,
) -> Option<LinkError> {
    let epoch = members.next_epoch();
    let has_incarnations = includes_incarnations(control.version);
    let link = Link { control: control.queue, append: append.queue, keeps_identity: has_incarnations };
    let up = LinkEvent::Up {
        peer,
        epoch,
        link,
        store_id: control.store_id,
        min_election_timeout_ms: control.min_election_timeout_ms,
    };
    let process =
        Process { address: problems.address.to_owned(), incarnation: control.responses.incarnation };
    let _guard = LinkGuard::to(peer, process, members);
    events.send(up).await.ok()?;
    let error = tokio::select! {
        error = forward(peer, epoch, control.responses, members, events) => error,
        error = forward(peer, epoch, append.responses, members, events) => error,
        () = report_renewals(peer, problems, members), if has_incarnations => LinkError::Ended,
    };
    events.send(LinkEvent::Down { peer, epoch }).await.ok()?;
    Some(error)
}

/// Marks a process as alive while there is a link to it.
struct LinkGuard<'a>(NodeId, Process, &'a Members);

impl LinkGuard<'_> {
    fn to(peer: NodeId, process: Process, members: &Members) -> LinkGuard<'_> {
        members.linked(peer, process.clone());
        LinkGuard(peer, process, members)
    }
}

impl Drop for LinkGuard<'_> {
    fn drop(&mut self) {
        self.2.unlinked(self.0, &self.1);
    }
}

/// Reports why there is no link.
fn report_link_error(problems: &LinkProblems<'_>, error: &LinkError, last_logged: &mut String) {
    let causes = match error {
        LinkError::Refused(status) | LinkError::Broken(status) => format!("{error}{}", causes(status)),
        _ => causes(error),
    };
    match (error, certificate_failure(&causes)) {
        (LinkError::Refused(status), _) if is_quarantine(status) => problems.peer_is_quarantined(status),
        (_, Some(why)) => return problems.certificate_refused(&why),
        (LinkError::Connect(_), None) => problems.unreachable(),
        _ => {}
    }
    log_link_error(problems.address, error, last_logged);
}

/// Logs why there is no link, once for each new reason.
fn log_link_error(address: &str, error: &LinkError, last: &mut String) {
    let cause = match error {
        // The cause of a transport error says more than the status made of it.
        LinkError::Broken(status) if status.source().is_some() => causes(status),
        LinkError::Broken(status) => format!(": {}", status.message()),
        _ => causes(error),
    };
    let text = format!("{error}{cause}");
    if *last == text {
        return;
    }
    if matches!(error, LinkError::NotIdentified | LinkError::Members(MembersError::LinkedAlready)) {
        tracing::debug!(address, "no link to this peer: {text}");
    } else if error.needs_operator() {
        tracing::error!(address, "no link to this peer: {text}");
    } else {
        tracing::info!(address, "no link to this peer: {text}");
    }
    *last = text;
}

async fn connect(
    slot: usize,
    address: &str,
    members: &Arc<Members>,
) -> Result<(NodeId, OpenStream, OpenStream), LinkError> {
    // In parallel, because on a slow link each handshake costs two round trips.
    let ((control_peer, control), (append_peer, append)) = tokio::try_join!(
        open_stream(slot, address, members, StreamClass::Control),
        open_stream(slot, address, members, StreamClass::Append),
    )?;
    assert_eq!(control_peer, append_peer, "the name of a slot never changes");
    Ok((control_peer, control, append))
}

async fn open_stream(
    slot: usize,
    address: &str,
    members: &Arc<Members>,
    class: StreamClass,
) -> Result<(NodeId, OpenStream), LinkError> {
    let (interval, timeout) = keep_alive(class);
    let channel = tls::endpoint(address, members.tls.as_ref())?
        .connect_timeout(HANDSHAKE_TIMEOUT)
        .tcp_nodelay(!mutant!(P6))
        .initial_connection_window_size(8 << 20)
        .initial_stream_window_size(4 << 20)
        .http2_keep_alive_interval(interval)
        .keep_alive_timeout(timeout)
        .keep_alive_while_idle(true)
        .connect()
        .await?;
    let hello = hello(members, members.expected_at(slot), class);
    let stated_incarnation = hello.met_incarnation;
    let (queue, waiting) = mpsc::channel(QUEUE_MESSAGES_MAX);
    let first = Frame { hello: Some(hello), ..Default::default() };
    let mut client = PeerServiceClient::new(channel).max_decoding_message_size(crate::FRAME_BYTES_MAX);
    let responses = client
        .exchange(members.authorised(Request::new(Frames::new(Some(first), waiting))))
        .await
        .map_err(LinkError::Refused)?;
    let mut frames = responses.into_inner();
    let first = frames.message().await.map_err(LinkError::Refused)?;
    let welcome = first.and_then(|frame| frame.welcome).ok_or(LinkError::NoWelcome)?;
    welcome.node_id.parse::<NodeName>().map_err(|_| LinkError::NoWelcome)?;
    if !PROTOCOL_VERSIONS.contains(&welcome.protocol_version) {
        return Err(LinkError::Version(welcome.protocol_version));
    }
    let peer = PeerIdentity {
        name: &welcome.node_id,
        store_id: welcome.store_id,
        incarnation: welcome.incarnation,
        cluster_id: welcome.cluster_id,
        // The peer has checked that its data directory contains the incarnation that this node stated.
        remembers: includes_incarnations(welcome.protocol_version).then_some(stated_incarnation),
        recovering: welcome.recovering,
        moved_to: &welcome.moved_to,
        address,
    };
    if !welcome.accepted {
        // The peer reveals its store only once it has identified this node.
        members.meet(slot, peer)?;
        return Err(not_accepted(members, &welcome));
    }
    if welcome.store_id == 0 {
        return Err(LinkError::NoWelcome);
    }
    let id = members.meet(slot, peer)?;
    if peer.remembers.is_some() && members.met(Some(peer.name)) != stated_incarnation {
        // This node did not know the peer's name when it sent its handshake. The next attempt includes the incarnation.
        return Err(LinkError::NotIdentified);
    }
    members.joined_cluster(welcome.cluster_id);
    processes::identify(members, peer).await?;
    members.reached(slot);
    members.names_saved(id).await?;
    let responses = Responses { frames, incarnation: welcome.incarnation };
    let stream = OpenStream {
        queue,
        responses,
        store_id: welcome.store_id,
        min_election_timeout_ms: welcome.loyal_ms,
        version: welcome.protocol_version,
    };
    Ok((id, stream))
}

/// The reason why a peer did not accept this node.
fn not_accepted(members: &Members, welcome: &Welcome) -> LinkError {
    members.joined_cluster(welcome.cluster_id);
    let met = welcome.met_incarnation;
    if welcome.other_store {
        return if members.knows_of_loss(&welcome.node_id, met) {
            LinkError::NotIdentified
        } else {
            LinkError::DataLost(DataLoss::OtherStore(met))
        };
    }
    if !members.remembers(met) {
        return LinkError::DataLost(DataLoss::Incarnation(met));
    }
    if met != 0 {
        members.record_known_incarnation(&welcome.node_id, met);
    }
    LinkError::NotIdentified
}

/// The first message on a stream, which identifies this node.
pub(super) fn hello(members: &Members, expected: Option<String>, class: StreamClass) -> Hello {
    Hello {
        protocol_version: *PROTOCOL_VERSIONS.end(),
        protocol_version_min: *PROTOCOL_VERSIONS.start(),
        node_id: members.own_name.clone(),
        cluster_id: members.cluster_id(),
        met_incarnation: members.met(expected.as_deref()),
        earlier_incarnation: members.earlier_incarnation(expected.as_deref()),
        recovering: members.is_recovering(expected.as_deref()),
        moved_to: members.own_new_address(),
        expected_node_id: expected.unwrap_or_default(),
        voters: members.voters_to_compare() as u32,
        incarnation: members.incarnation,
        class: class.into(),
        store_id: members.store_id,
    }
}

/// Idle time before a ping, and the timeout of its response.
fn keep_alive(class: StreamClass) -> (Duration, Duration) {
    match class {
        StreamClass::Append => KEEP_ALIVE_APPEND,
        _ => KEEP_ALIVE_CONTROL,
    }
}

/// Passes responses to the node until the stream ends. Returns the reason.
async fn forward(
    peer: NodeId,
    epoch: Epoch,
    mut responses: Responses,
    members: &Members,
    events: &mpsc::Sender<LinkEvent>,
) -> LinkError {
    loop {
        let frame = match responses.frames.message().await {
            Ok(Some(frame)) => frame,
            Ok(None) => return LinkError::Ended,
            // Sent by the peer itself, about an invalid request.
            Err(status) if status.code() == Code::InvalidArgument || is_quarantine(&status) => {
                return LinkError::Refused(status);
            }
            Err(status) => return LinkError::Broken(status),
        };
        if !members.is_current(peer, responses.incarnation) {
            return LinkError::Replaced;
        }
        let messages = match frame.messages.into_iter().map(convert::from_wire).collect() {
            Ok(messages) => messages,
            Err(status) => return LinkError::InvalidMessage(status),
        };
        if events.send(LinkEvent::Responses { peer, epoch, messages }).await.is_err() {
            return LinkError::Ended;
        }
    }
}
