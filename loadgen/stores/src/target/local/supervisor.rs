//! The process supervisor of a cluster: a thread that starts the nodes, monitors them and cleans up after them.
//!
//! It is a thread because Linux kills child processes when the *thread* that started them ends (`PR_SET_PDEATHSIG`, see
//! `loadgen node-exec`). So their parent must live exactly as long as the cluster, whichever thread the caller is on.
//! It also allows dropping a cluster without a runtime.
//!
//! After it was stopped or dropped, all its processes are gone and reaped, and a temporary directory is removed. It never
//! restarts a process.

use std::fmt;
use std::process::Command;
use std::sync::{Mutex, PoisonError, mpsc};
use std::thread::JoinHandle;
use std::time::Duration;

use hosts::process::Child;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::oneshot;
use tokio::sync::oneshot::error::TryRecvError;

use super::error::StartFailure;
use super::folder::TemporaryFolder;
use super::{LocalError, NodeSpec};

/// Interval for polling whether a cluster has stopped.
const STOP_POLL_INTERVAL: Duration = Duration::from_millis(1);

/// The process of a node to start.
pub(super) struct Start {
    pub(super) node_spec: NodeSpec,
    pub(super) command: Command,
}

/// Where to report that all is well, or a process that has exited by itself.
type Reply = oneshot::Sender<Result<(), StartFailure>>;

enum Request {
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
    /// Starts all processes and returns their process ids, in order. If one fails to start, the others are killed.
    pub(super) async fn start(
        starts: Vec<Start>,
        temporary: Option<TemporaryFolder>,
    ) -> Result<(Supervisor, Vec<u32>), LocalError> {
        let (requests, received) = mpsc::channel();
        SUPERVISORS
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .push(requests.clone());
        let (started, pids) = oneshot::channel();
        let thread = std::thread::Builder::new()
            .name("local-cluster".into())
            .spawn(move || supervise(starts, temporary, started, &received))
            .map_err(|source| LocalError::Spawn {
                node: "all".into(),
                source,
            })?;
        let supervisor = Supervisor {
            requests,
            thread: Some(thread),
        };
        let pids = pids.await.unwrap_or(Err(LocalError::KeeperGone))?;
        Ok((supervisor, pids))
    }

    /// Fails if a process has exited by itself.
    pub(super) async fn check(&self) -> Result<(), StartFailure> {
        self.request(Request::Check).await
    }

    /// Kills all processes and removes the temporary directory. Fails if a process had exited before.
    pub(super) async fn stop(self) -> Result<(), LocalError> {
        self.request(Request::Stop).await.map_err(|failed| failed.error)
    }

    async fn request(&self, request: fn(Reply) -> Request) -> Result<(), StartFailure> {
        let (reply, answer) = oneshot::channel();
        // If the thread is gone, the request is dropped, and the reply with it.
        let _ = self.requests.send(request(reply));
        answer.await.unwrap_or(Err(LocalError::KeeperGone.into()))
    }
}

fn supervise(
    starts: Vec<Start>,
    temporary: Option<TemporaryFolder>,
    started: oneshot::Sender<Result<Vec<u32>, LocalError>>,
    requests: &mpsc::Receiver<Request>,
) {
    // Declared before the children, so that it is dropped after them.
    let mut temporary = temporary;
    let mut children = match Children::spawn(starts) {
        Ok(children) => children,
        Err(error) => {
            let _ = started.send(Err(error));
            return;
        }
    };
    let pids = children
        .nodes
        .iter()
        .map(|(_, child)| child.pid().as_raw().cast_unsigned());
    let pids = pids.collect();
    if started.send(Ok(pids)).is_err() {
        return;
    }
    while let Ok(request) = requests.recv() {
        match request {
            Request::Check(reply) => {
                let _ = reply.send(children.check());
            }
            Request::Stop(reply) => {
                let checked = children.check();
                children.end();
                let removed = temporary.take().map_or(Ok(()), TemporaryFolder::close);
                let removed = removed.map_err(|source| LocalError::NotRemoved { source }.into());
                let _ = reply.send(checked.and(removed));
                return;
            }
        }
    }
}

/// Child processes, killed and reaped on drop.
struct Children {
    nodes: Vec<(NodeSpec, Child)>,
    /// Only this thread uses it, to wait for them.
    runtime: Runtime,
}

impl Children {
    fn spawn(starts: Vec<Start>) -> Result<Children, LocalError> {
        let runtime = Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(|source| LocalError::Spawn {
            node: "all".into(),
            source,
        })?;
        let nodes = Vec::with_capacity(starts.len());
        let mut children = Children { nodes, runtime };
        for Start { node_spec, command } in starts {
            let _context = children.runtime.enter();
            let child = Child::spawn(&mut command.into(), true).map_err(|source| LocalError::Spawn {
                node: node_spec.name.clone(),
                source,
            })?;
            children.nodes.push((node_spec, child));
        }
        Ok(children)
    }

    /// Fails if one of them has exited.
    fn check(&mut self) -> Result<(), StartFailure> {
        for (node_spec, child) in &mut self.nodes {
            if let Some(exit) = child.try_wait() {
                let error = LocalError::Ended {
                    node: node_spec.name.clone(),
                    how: exit.to_string(),
                    tail: node_spec.log_tail(),
                };
                return Err(StartFailure {
                    error,
                    exit: Some(exit),
                });
            }
        }
        Ok(())
    }

    /// Kills all children with their descendants, and reaps them. A graceful stop is slow: etcd waits seconds for its clients to disconnect.
    fn end(&mut self) {
        self.runtime.block_on(async {
            for (_, mut child) in self.nodes.drain(..) {
                if child.kill().await.is_err() {
                    // It was reaped before, or takes longer than usual to exit.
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
