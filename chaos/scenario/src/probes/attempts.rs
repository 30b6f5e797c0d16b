//! One attempt to get a service from a node.

use engine::auxiliary::{Request, Response};
use engine::client::Call;
use engine::history::EventTemplate;
use engine::workload::Workload;
use judge::facts::NodeService;
use proto::raft::{Consistency, OpenSessionRequest, PutRequest, ScanRequest, Stamp, WatchRequest};
use record::OutcomeKind;
use record::requests::Act;
use stores::outcome::{Answer, Outcome};
use tonic::Status;

use super::{ProbeClients, Prober, Reply};
use crate::testbed::Testbed;

/// A write that was acknowledged.
#[derive(Default)]
pub(super) struct Written {
    value: String,
    index: u64,
    node: usize,
}

/// Why an attempt has failed.
pub(super) struct Failed {
    pub(super) why: String,
    /// The node has given an answer that no correct store gives, and that is not in the history.
    pub(super) is_wrong: bool,
}

type Attempt<T = ()> = Result<T, Failed>;

impl Failed {
    fn because(why: impl Into<String>) -> Failed {
        Failed { why: why.into(), is_wrong: false }
    }

    fn wrong(why: String) -> Failed {
        Failed { why, is_wrong: true }
    }

    /// Names the part of an attempt that has failed.
    fn at(part: &'static str) -> impl Fn(Failed) -> Failed {
        move |failed| Failed { why: format!("{part}: {}", failed.why), ..failed }
    }
}

impl<C> Prober<C> {
    pub(super) async fn attempt<T: Testbed>(
        &mut self,
        testbed: &mut T,
        service: NodeService,
        node: Option<usize>,
        is_repeated: bool,
    ) -> Attempt
    where
        C: ProbeClients<T>,
    {
        use NodeService::{Leading, Read, Scan, Session, Snapshot, Watch, Write};
        // The node may have compacted the last change away, and a weak store may have lost it.
        let is_weak = self.plan.may_lose_writes || !self.plan.is_recorded;
        let may_be_gone = service == Watch || (matches!(service, Scan | Read) && is_weak);
        if node.is_none() || (is_repeated && may_be_gone) {
            let written = self.write_anywhere(testbed).await;
            if node.is_none() {
                written?;
            }
        }
        match (service, node.unwrap_or(self.written.node)) {
            (Write, _) if node.is_none() => Ok(()),
            (Write, node) => self.write(testbed, node, None).await,
            (Watch, node) => self.watch(testbed, node).await,
            (Scan, node) => self.scan(testbed, node).await,
            (Read, node) => self.read(testbed, node, None).await,
            (Session, node) => {
                self.write_in_session(testbed, node).await?;
                self.read(testbed, node, None).await.map_err(Failed::at("the read after it"))
            }
            (Snapshot, node) => ask(testbed, Act::Snapshot, node).await,
            (Leading, node) => self.lead(testbed, node, is_repeated).await,
        }
    }

    /// All of this is one attempt, since a leader may be deposed at any time.
    async fn lead<T: Testbed>(&mut self, testbed: &mut T, node: usize, is_repeated: bool) -> Attempt
    where
        C: ProbeClients<T>,
    {
        // The samples may not show the last transfer yet.
        let has_handed_over = !is_repeated && self.written.node != node;
        if has_handed_over || testbed.monitor().leader() != Some(node) {
            ask(testbed, Act::Transfer, node).await?;
        }
        self.write(testbed, node, None).await.map_err(Failed::at("a write"))?;
        if self.plan.has(NodeService::Session) {
            self.write_in_session(testbed, node).await.map_err(Failed::at("a session"))?;
        }
        self.read(testbed, node, None).await.map_err(Failed::at("a read"))
    }

    /// Writes at the leader, or else at the first other node that takes it. The error is that of the leader.
    async fn write_anywhere<T: Testbed>(&mut self, testbed: &mut T) -> Attempt
    where
        C: ProbeClients<T>,
    {
        let (running, first) = (testbed.running(), testbed.monitor().leader().unwrap_or(self.written.node));
        let Err(failed) = self.write(testbed, first, None).await else {
            return Ok(());
        };
        for node in (0..running.len()).filter(|node| running[*node] && *node != first) {
            if self.write(testbed, node, None).await.is_ok() {
                return Ok(());
            }
        }
        Err(failed)
    }

    async fn write_in_session<T: Testbed>(&mut self, testbed: &mut T, node: usize) -> Attempt
    where
        C: ProbeClients<T>,
    {
        let open = Request::OpenSession(OpenSessionRequest {});
        let session_id = match self.request(testbed, node, open).await? {
            Response::OpenSession(opened) => opened.session_id,
            other => return Err(Failed::because(format!("{other:?} opens no session"))),
        };
        if !self.sessions.insert(session_id) && !self.plan.may_lose_writes {
            return Err(Failed::wrong(format!("a new session got the id {session_id} of an earlier one")));
        }
        let stamp = Stamp { session_id, sequence: 1, acknowledged: 0 };
        self.write(testbed, node, Some(stamp)).await
    }

    async fn write<T: Testbed>(&mut self, testbed: &mut T, node: usize, session: Option<Stamp>) -> Attempt
    where
        C: ProbeClients<T>,
    {
        self.values += 1;
        let (value, _) = self.workload.value(self.values, &self.key);
        self.recent.push(value.clone());
        let request = session.is_some().then(|| {
            let (key, value) = (self.key.to_string(), value.clone());
            Request::Put(PutRequest { key, value, session })
        });
        let call = Call::Put { key: self.key.clone(), value: value.clone() };
        let index = self.execute(testbed, node, &call, request).await?.index();
        let before = std::mem::replace(&mut self.written, Written { value, index, node });
        if self.plan.is_recorded {
            // Otherwise a stale read could be the last one, and would be taken for a lost write.
            self.recent.retain(|value| *value != before.value);
        }
        Ok(())
    }

    async fn scan<T: Testbed>(&mut self, testbed: &mut T, node: usize) -> Attempt
    where
        C: ProbeClients<T>,
    {
        let scan = Request::Scan(ScanRequest {
            start: self.key.to_string(),
            end: format!("{}\0", self.key),
            limit: 1,
            consistency: Consistency::Linearizable.into(),
        });
        self.read(testbed, node, Some(scan)).await
    }

    /// Reads the key, in the usual way unless there is a `request` for it.
    async fn read<T: Testbed>(&mut self, testbed: &mut T, node: usize, request: Option<Request>) -> Attempt
    where
        C: ProbeClients<T>,
    {
        let call = Call::Get { key: self.key.clone() };
        let value = match self.execute(testbed, node, &call, request).await? {
            Answer::Read { value, .. } => value,
            _ => None,
        };
        if !self.plan.must_catch_up || value.as_ref().is_some_and(|value| self.recent.contains(value)) {
            return Ok(());
        }
        let (found, written) = (self.name_of(value.as_deref()), self.name_of(Some(&self.written.value)));
        Err(Failed::because(format!("it returned {found}, but {written} was written")))
    }

    /// A watch from the last write on has to begin with that write.
    async fn watch<T: Testbed>(&mut self, testbed: &mut T, node: usize) -> Attempt
    where
        C: ProbeClients<T>,
    {
        let watch =
            Request::Watch(WatchRequest { prefix: self.key.to_string(), start_index: self.written.index });
        let first = match self.request(testbed, node, watch).await? {
            Response::Changes(message) => message.events.into_iter().next(),
            _ => None,
        };
        let first = first.ok_or_else(|| Failed::because("it sent a message without changes"))?;
        if first.key == *self.key && first.value.as_ref() == Some(&self.written.value) {
            return Ok(());
        }
        let (sent, written) = (self.name_of(first.value.as_deref()), self.name_of(Some(&self.written.value)));
        Err(Failed {
            why: format!(
                "a watch from the write of {} = {written} on began with {:.40} = {sent}",
                self.key, first.key
            ),
            is_wrong: !self.plan.may_lose_writes,
        })
    }

    async fn request<T: Testbed>(
        &mut self,
        testbed: &mut T,
        node: usize,
        request: Request,
    ) -> Attempt<Response>
    where
        C: ProbeClients<T>,
    {
        let timeout = self.timeout();
        let response = self.clients.request(testbed, node, request, timeout).await;
        response.map_err(|status| Failed::because(status.message()))
    }

    /// Makes an operation of the history.
    async fn execute<T: Testbed>(
        &mut self,
        testbed: &mut T,
        node: usize,
        call: &Call,
        request: Option<Request>,
    ) -> Attempt<Answer>
    where
        C: ProbeClients<T>,
    {
        let template =
            EventTemplate::of(self.process, call, &self.workload).filter(|_| self.plan.is_recorded);
        if let Some(template) = &template {
            self.clients.record(testbed, template.invocation());
        }
        let timeout = self.timeout();
        let mut wrong = None;
        let Reply { outcome, term } = match request {
            Some(request) => {
                let response = self.clients.request(testbed, node, request, timeout).await;
                wrong = self.wrong_keys(&response);
                Reply::of(call, wrong.as_ref().map_or(response, |why| Err(Status::unknown(why))))
            }
            None => self.clients.execute(testbed, node, call, timeout).await,
        };
        if let Some(template) = &template {
            let (event, _) =
                template.completion_of(&outcome, (Some(testbed.name(node)), term), &self.workload);
            self.clients.record(testbed, event);
        }
        self.process += u64::from(matches!(outcome, Outcome::Unknown(_)));
        if let Some(why) = wrong {
            return Err(Failed::wrong(why));
        }
        match outcome {
            Outcome::Ok(answer) => Ok(answer),
            Outcome::Failed(failure) | Outcome::Unknown(failure) => {
                Err(Failed::because(match failure.kind {
                    OutcomeKind::Unlabelled if !failure.detail.is_empty() => failure.detail,
                    _ => failure.to_string(),
                }))
            }
        }
    }

    /// What is wrong with the keys of a response to a scan, which the history does not show.
    fn wrong_keys(&self, response: &Result<Response, Status>) -> Option<String> {
        let Ok(Response::Scan(scan)) = response else {
            return None;
        };
        let mut entries = scan.entries.iter().enumerate();
        let (_, entry) = entries.find(|(place, entry)| *place > 0 || entry.key != *self.key)?;
        Some(format!("a scan of the single key {} also returned {:.40}", self.key, entry.key))
    }

    /// A value in a message.
    fn name_of(&self, value: Option<&str>) -> String {
        let name = value.map(|value| Workload::name_of(&self.key, value).unwrap_or(value));
        name.map_or_else(|| "no value".to_owned(), |name| format!("{name:.40}"))
    }
}

/// Requests a transfer or a snapshot.
async fn ask(testbed: &mut impl Testbed, act: Act, node: usize) -> Attempt {
    let evidence = testbed.request(act, node).await;
    let evidence = evidence.map_err(|error| Failed::because(error.to_string()))?;
    if evidence.iter().any(|one| one.effective) {
        return Ok(());
    }
    let what: Vec<String> = evidence.into_iter().map(|one| one.what).collect();
    Err(Failed::because(what.join("; ")))
}
