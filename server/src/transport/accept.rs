//! The accepting side of the links.

use std::sync::Arc;

use ctl::causes::causes;
use ctl::plural::plural;
use proto::peer::peer_service_server::PeerService;
use proto::peer::{Frame, Hello, SnapshotFrame, SnapshotProgress, StreamClass, Welcome, snapshot_frame};
use tokio::sync::{mpsc, oneshot};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming};

use super::access::{Access, Caller};
use super::frames::{Frames, ResponseStream, StreamCloser};
use super::link_problems::quarantine_refusal;
use super::members::{DataLoss, Members, MembersError, PeerIdentity};
use super::processes;
use super::receiving::SnapshotReceiver;
use super::{LinkEvent, PROTOCOL_VERSIONS, QUEUE_MESSAGES_MAX, convert, includes_incarnations};
use crate::raft::{Message, NodeId};
use crate::snapshot::SnapshotDir;

/// Why a handshake failed.
enum Rejection {
    /// Temporary: the caller learns this node's name, and whether this node finds that it has lost data.
    Temporary(Option<DataLoss>),
    /// Permanent: an operator has to fix something, or the disk failed.
    Permanent(Status),
}

impl From<Status> for Rejection {
    /// Temporary failures need no explanation.
    fn from(status: Status) -> Rejection {
        match status.code() {
            tonic::Code::Unavailable => Rejection::Temporary(None),
            _ => Rejection::Permanent(status),
        }
    }
}

/// Accepts the streams that peers open.
pub(crate) struct PeerEndpoint {
    members: Arc<Members>,
    access: Access,
    events: mpsc::Sender<LinkEvent>,
    receiving: SnapshotReceiver,
}

impl PeerEndpoint {
    pub(crate) fn new(
        members: Arc<Members>,
        events: mpsc::Sender<LinkEvent>,
        snapshots: SnapshotDir,
    ) -> PeerEndpoint {
        PeerEndpoint {
            access: Access::new(members.clone()),
            receiving: SnapshotReceiver::new(snapshots, events.clone()),
            members,
            events,
        }
    }

    /// The response stream, which begins with this node's identity. Only identified callers learn the store ID, because
    /// it allows using this node's name.
    fn welcome(
        &self,
        queue: mpsc::Receiver<Message>,
        requests_end: Result<oneshot::Receiver<Status>, Option<DataLoss>>,
        hello: &Hello,
    ) -> Response<ResponseStream> {
        let loss = requests_end.as_ref().err().copied().flatten();
        let welcome = Welcome {
            node_id: self.members.own_name.clone(),
            incarnation: self.members.incarnation,
            accepted: requests_end.is_ok(),
            store_id: requests_end.as_ref().map_or(0, |_| self.members.store_id),
            protocol_version: common_version(hello).unwrap_or_default(),
            loyal_ms: self.members.min_election_timeout_ms,
            cluster_id: self.members.cluster_id(),
            // The caller may have been away during the recovery, and not know the present store yet.
            recovering: self.members.is_recovering(Some(&hello.node_id))
                || self.members.has_recovered(hello.met_incarnation),
            moved_to: self.members.own_new_address(),
            other_store: matches!(loss, Some(DataLoss::OtherStore(_))),
            met_incarnation: match loss {
                Some(DataLoss::OtherStore(met) | DataLoss::Incarnation(met)) => met,
                None => 0,
            },
        };
        let first = Frame { welcome: Some(welcome), ..Default::default() };
        Response::new(ResponseStream::new(Frames::new(Some(first), queue), requests_end.ok()))
    }

    /// Identifies the caller by its handshake.
    async fn identify(&self, caller: &Caller, hello: &Hello) -> Result<NodeId, Rejection> {
        let members = &self.members;
        let refuse = |why: String| Err(Rejection::Permanent(Status::failed_precondition(why)));
        if common_version(hello).is_none() {
            return refuse(format!(
                "{} supports versions {} to {} of the peer protocol, {} supports {} to {}; upgrade one release at a time",
                members.own_name,
                PROTOCOL_VERSIONS.start(),
                PROTOCOL_VERSIONS.end(),
                hello.node_id,
                hello.protocol_version_min,
                hello.protocol_version
            ));
        }
        if !hello.expected_node_id.is_empty() && hello.expected_node_id != members.own_name {
            return refuse(format!(
                "this is {}, not {}; correct --peers of {}",
                members.own_name, hello.expected_node_id, hello.node_id
            ));
        }
        let counts = (hello.voters as usize, members.voters_to_compare());
        // Nodes send 0 if they have the configuration from the log, or are joining.
        if counts.0 != 0 && counts.1 != 0 && counts.0 != counts.1 {
            return refuse(format!(
                "{} has a cluster of {}, {} one of {}; list all other nodes in --peers of every node",
                members.own_name,
                plural(members.voters(), "node"),
                hello.node_id,
                hello.voters
            ));
        }
        let peer = PeerIdentity {
            name: &hello.node_id,
            store_id: hello.store_id,
            incarnation: hello.incarnation,
            cluster_id: hello.cluster_id,
            remembers: includes_incarnations(hello.protocol_version).then_some(hello.earlier_incarnation),
            recovering: hello.recovering,
            moved_to: &hello.moved_to,
            address: match hello.moved_to.as_str() {
                "" => &caller.from,
                moved_to => moved_to,
            },
        };
        if peer.store_id == 0 {
            return Err(Rejection::Permanent(Status::invalid_argument("handshake without store_id")));
        }
        // Check the certificate before trusting the claimed store ID.
        self.access.check_certificate(caller, &hello.node_id)?;
        let known = processes::identify(members, peer).await;
        let Some(id) = known.map_err(|error| self.rejection(&error))? else {
            // The caller may be the node at an address that has not responded yet, or a joining node that asks who is here.
            if members.expects_unknown_names() || hello.voters == 0 || hello.node_id == members.own_name {
                return Err(Rejection::Temporary(None));
            }
            return refuse(format!(
                "{} is not a known member of the cluster of {}",
                hello.node_id, members.own_name
            ));
        };
        let kept = members.names_saved(id).await;
        kept.map_err(|error| self.rejection(&error))?;
        if !members.remembers(hello.met_incarnation) {
            let (loss, by) = (DataLoss::Incarnation(hello.met_incarnation), hello.node_id.clone());
            let _ = self.events.send(LinkEvent::DataLost { loss, by }).await;
            return Err(Rejection::Temporary(None));
        }
        Ok(id)
    }

    fn rejection(&self, error: &MembersError) -> Rejection {
        self.members.report(error);
        let text = format!("{}: {error}{}", self.members.own_name, causes(error));
        match error {
            MembersError::LostData { loss, .. } => Rejection::Temporary(Some(*loss)),
            MembersError::NoAnswer { .. } => Rejection::Temporary(None),
            MembersError::Disk { .. } => Rejection::Permanent(Status::internal(text)),
            // By this code, the caller recognises that it is the second process of its node.
            MembersError::TwoProcesses { .. } | MembersError::OtherStore { is_second: true, .. } => {
                Rejection::Permanent(Status::already_exists(text))
            }
            _ => Rejection::Permanent(Status::failed_precondition(text)),
        }
    }
}

#[tonic::async_trait]
impl PeerService for PeerEndpoint {
    type ExchangeStream = ResponseStream;

    type SendSnapshotStream = ReceiverStream<Result<SnapshotProgress, Status>>;

    async fn send_snapshot(
        &self,
        request: Request<Streaming<SnapshotFrame>>,
    ) -> Result<Response<Self::SendSnapshotStream>, Status> {
        let caller = self.access.authenticate(&request)?;
        let mut frames = request.into_inner();
        let offer = match frames.message().await?.and_then(|frame| frame.kind) {
            Some(snapshot_frame::Kind::Offer(offer)) => offer,
            _ => {
                return Err(Status::invalid_argument("the first snapshot frame must be an offer"));
            }
        };
        let hello = offer.hello.as_ref();
        let hello = hello.ok_or_else(|| Status::invalid_argument("a snapshot offer must contain a hello"))?;
        let peer = self.identify(&caller, hello).await.map_err(|rejection| match rejection {
            Rejection::Permanent(status) => status,
            Rejection::Temporary(_) => Status::unavailable(format!(
                "{} has not identified {} as a member yet; retry",
                self.members.own_name, hello.node_id
            )),
        })?;
        let progress = self.receiving.begin(peer, offer, frames).await?;
        Ok(Response::new(ReceiverStream::new(progress)))
    }

    async fn exchange(&self, request: Request<Streaming<Frame>>) -> Result<Response<ResponseStream>, Status> {
        let caller = self.access.authenticate(&request)?;
        let mut requests = request.into_inner();
        let first = requests.message().await?.and_then(|frame| frame.hello);
        let hello = first.ok_or_else(|| Status::invalid_argument("the first frame must contain a hello"))?;
        let (answers, queue) = mpsc::channel(QUEUE_MESSAGES_MAX);
        // A caller that this node has not met yet learns only this node's name, and so can identify it later.
        let peer = match self.identify(&caller, &hello).await {
            Ok(peer) => peer,
            Err(Rejection::Temporary(loss)) => {
                return Ok(self.welcome(queue, Err(loss), &hello));
            }
            Err(Rejection::Permanent(status)) => return Err(status),
        };
        if hello.class() == StreamClass::Unspecified {
            // The peer has a link to this node already: see `renewals`.
            let (process, renewed) = (hello.incarnation, hello.earlier_incarnation);
            self.members.has_renewed(peer, process, renewed);
            self.members.set_refused(false);
            self.members.save_soon();
            return Ok(self.welcome(queue, Err(None), &hello));
        }
        quarantine_refusal(&self.members)?;
        let append = hello.class() == StreamClass::Append;
        let accepted = LinkEvent::Accepted { peer, append, answers };
        self.events.send(accepted).await.map_err(|_| Status::unavailable("this node is stopping"))?;
        let (stream, requests_end) = StreamCloser::new();
        let (members, events) = (self.members.clone(), self.events.clone());
        let process = hello.incarnation;
        let is_current = move || members.is_current(peer, process);
        tokio::spawn(async move {
            forward(peer, is_current, requests, events, &stream).await;
            stream.close();
        });
        Ok(self.welcome(queue, Ok(requests_end), &hello))
    }
}

/// The newest protocol version that both sides support.
fn common_version(hello: &Hello) -> Option<u32> {
    let version = hello.protocol_version.min(*PROTOCOL_VERSIONS.end());
    (version >= hello.protocol_version_min && PROTOCOL_VERSIONS.contains(&version)).then_some(version)
}

/// Passes requests to the node until the stream ends. An invalid message closes the stream with an error, and so does a
/// newer process of the same node.
async fn forward(
    peer: NodeId,
    is_current: impl Fn() -> bool,
    mut requests: Streaming<Frame>,
    events: mpsc::Sender<LinkEvent>,
    stream: &StreamCloser,
) {
    while let Ok(Some(frame)) = requests.message().await {
        if stream.is_closed() {
            // The node has closed the stream because of an earlier request.
            return;
        }
        if !is_current() {
            return stream.close_with(Status::aborted(
                "this process was replaced by a newer one, or its node was removed",
            ));
        }
        let messages: Result<_, Status> = frame.messages.into_iter().map(convert::from_wire).collect();
        let messages = match messages {
            Ok(messages) => messages,
            Err(status) => {
                let why = status.message();
                tracing::error!(%peer, "a peer sent an invalid message, so its stream was closed: {why}");
                return stream.close_with(status);
            }
        };
        let requests = LinkEvent::Requests { peer, messages, stream: stream.clone() };
        if events.send(requests).await.is_err() {
            return;
        }
    }
}
