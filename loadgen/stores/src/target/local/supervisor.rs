//! The process supervisor of a cluster: a thread that starts the nodes, monitors them and cleans up after them.
//!
//! The supervisor is a thread because Linux kills child processes when the *thread* that started them ends (`PR_SET_PDEATHSIG`, see
//! `loadgen node-exec`). So their parent must live exactly as long as the cluster, whichever thread the caller is on.
//! A thread also allows dropping a cluster without a runtime.
//!
//! After the supervisor was stopped or dropped, all its processes are gone and reaped, and a temporary directory is removed. It never
//! restarts a process.

use std::fmt;
use std::io;
use std::process::Command;
use std::sync::{Mutex, PoisonError, mpsc};
use std::thread::JoinHandle;
use std::time::Duration;

use hosts::process::Child;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::oneshot;
use tokio::sync::oneshot::error::TryRecvError;

use super::folder::TemporaryFolder;
use super::{LocalError, NodeSpec, PlainFolder};

/// Interval for polling whether a cluster has stopped.
const STOP_POLL_INTERVAL: Duration = Duration::from_millis(1);

/// The process of a node to start.
pub(super) struct Start {
    pub(super) node_spec: NodeSpec,
    pub(super) command: Command,
}

/// Where to report that all is well, or a process that has exited by itself.
type Reply = oneshot::Sender<Result<(), LocalError>>;

enum Request {
    /// The reply is the process id.
    Start(Box<Start>, oneshot::Sender<Result<u32, LocalError>>),
    Check(Reply),
    /// Check for the last time, and stop.
    Stop(Reply),
}

/// Supervises the processes of one cluster. Dropping it kills them and waits until they are gone, which takes some
/// milliseconds.
pub(super) struct Supervisor {
    requests: mpsc::Sender<Request>,
    thread: Option<JoinHandle<()>>,
}

impl fmt::Debug for Supervisor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Supervisor").finish_non_exhaustive()
    }
}

/// Channels to all supervisors that were started in this process.
static SUPERVISORS: Mutex<Vec<mpsc::Sender<Request>>> = Mutex::new(Vec::new());

/// Stops all clusters of this process and removes their temporary directories, for exits that bypass destructors. Blocks
/// for some milliseconds.
pub fn stop_all() {
    let supervisors = std::mem::take(&mut *SUPERVISORS.lock().unwrap_or_else(PoisonError::into_inner));
    let replies: Vec<_> = supervisors
        .into_iter()
        .filter_map(|supervisor| {
            let (reply, stopped) = oneshot::channel();
            supervisor.send(Request::Stop(reply)).ok().map(|()| stopped)
        })
        .collect();
    for mut stopped in replies {
        // Polled, because this thread may or may not have a runtime.
        while let Err(TryRecvError::Empty) = stopped.try_recv() {
            std::thread::sleep(STOP_POLL_INTERVAL);
        }
    }
}

impl Drop for Supervisor {
    fn drop(&mut self) {
        // The reply is not needed: joining the thread below is enough.
        let _ = self.requests.send(Request::Stop(oneshot::channel().0));
        if let Some(thread) = self.thread.take() {
            // If the thread panicked, unwinding has killed its children.
            let _ = thread.join();
        }
    }
}

impl Supervisor {
    /// A supervisor without processes. The directory and its alias end with it.
    pub(super) fn new(
        temporary: Option<TemporaryFolder>,
        plain: PlainFolder,
    ) -> Result<Supervisor, LocalError> {
        let (requests, received) = mpsc::channel();
        SUPERVISORS.lock().unwrap_or_else(PoisonError::into_inner).push(requests.clone());
        let thread = std::thread::Builder::new()
            .name("local-cluster".into())
            .spawn(move || supervise(temporary, plain, &received))
            .map_err(|source| LocalError::Spawn { node: "all".into(), source })?;
        Ok(Supervisor { requests, thread: Some(thread) })
    }

    /// Starts a process, and returns its id.
    pub(super) async fn start(&self, start: Start) -> Result<u32, LocalError> {
        let (reply, pid) = oneshot::channel();
        // If the thread is gone, the request is dropped, and the reply with it.
        let _ = self.requests.send(Request::Start(Box::new(start), reply));
        pid.await.unwrap_or(Err(LocalError::KeeperGone))
    }

    /// Fails if a process has exited by itself.
    pub(super) async fn check(&self) -> Result<(), LocalError> {
        self.request(Request::Check).await
    }

    /// Kills all processes and removes the temporary directory. Fails if a process had exited before.
    pub(super) async fn stop(self) -> Result<(), LocalError> {
        self.request(Request::Stop).await
    }

    async fn request(&self, request: fn(Reply) -> Request) -> Result<(), LocalError> {
        let (reply, answer) = oneshot::channel();
        // If the thread is gone, the request is dropped, and the reply with it.
        let _ = self.requests.send(request(reply));
        answer.await.unwrap_or(Err(LocalError::KeeperGone))
    }
}

fn supervise(temporary: Option<TemporaryFolder>, plain: PlainFolder, requests: &mpsc::Receiver<Request>) {
    // Declared before the children, so that it is dropped after them.
    let mut temporary = temporary;
    let mut children = Children::default();
    while let Ok(request) = requests.recv() {
        match request {
            Request::Start(start, reply) => {
                let node = start.node_spec.name.clone();
                let spawned = children.spawn(*start);
                let _ = reply.send(spawned.map_err(|source| LocalError::Spawn { node, source }));
            }
            Request::Check(reply) => {
                let _ = reply.send(children.check());
            }
            Request::Stop(reply) => {
                let checked = children.check();
                children.end();
                drop(plain);
                let removed = temporary.take().map_or(Ok(()), TemporaryFolder::close);
                let removed = removed.map_err(|source| LocalError::NotRemoved { source });
                let _ = reply.send(checked.and(removed));
                return;
            }
        }
    }
}

/// Child processes, killed and reaped on drop.
#[derive(Default)]
struct Children {
    nodes: Vec<(NodeSpec, Child)>,
    /// The runtime on which this thread waits for the children. It is created with the first child.
    runtime: Option<Runtime>,
}

impl Children {
    fn spawn(&mut self, Start { node_spec, command }: Start) -> io::Result<u32> {
        let runtime = match &self.runtime {
            Some(runtime) => runtime,
            None => self.runtime.insert(Builder::new_current_thread().enable_all().build()?),
        };
        let _context = runtime.enter();
        let child = Child::spawn(&mut command.into(), true)?;
        let pid = child.pid().as_raw().cast_unsigned();
        self.nodes.push((node_spec, child));
        Ok(pid)
    }

    /// Fails if a child has exited.
    fn check(&mut self) -> Result<(), LocalError> {
        for (node_spec, child) in &mut self.nodes {
            if let Some(exit) = child.try_wait() {
                return Err(LocalError::Ended {
                    node: node_spec.name.clone(),
                    exit,
                    tail: node_spec.log_tail(),
                });
            }
        }
        Ok(())
    }

    /// Kills all children with their descendants, and reaps them. A graceful stop is slow: etcd waits seconds for its clients to
    /// disconnect.
    fn end(&mut self) {
        let Some(runtime) = &self.runtime else { return };
        runtime.block_on(async {
            for (_, mut child) in self.nodes.drain(..) {
                if child.kill().await.is_err() {
                    // The child was reaped before, or takes longer than usual to exit.
                    let _ = child.wait(Duration::MAX).await;
                }
            }
        });
    }
}

impl Drop for Children {
    fn drop(&mut self) {
        self.end();
    }
}
