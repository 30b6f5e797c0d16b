//! The tracer of a node, wherever it runs. Its requests do not wait for the node's other operations, such as a start.

use std::collections::BTreeMap;
use std::panic::resume_unwind;
use std::path::Path;
use std::process::Command;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use scenario::testbed::{ClusterError, check_tracing};
use storefile::StoreFile;
use tracer::{Report, Request, Tracer, Watch};

const SUSPEND_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(1);

#[tonic::async_trait]
pub(crate) trait NodeTracer: Send + Sync {
    async fn ask(&self, request: Request) -> Result<Report, ClusterError>;
}

/// The tracer of a child node. Clones share it.
#[derive(Clone)]
pub(crate) struct LocalTracer {
    node: String,
    tracer: Arc<Tracer>,
}

impl LocalTracer {
    pub(super) fn start(
        node: &str,
        file: Option<&StoreFile>,
        executable: &Path,
        watch: Watch,
        data: &Path,
    ) -> Result<LocalTracer, ClusterError> {
        // Admission has checked only the machine on which the run was started.
        let tracer = check_tracing(executable, file, watch.clocks).and_then(|()| {
            let tracer = Tracer::start(executable, watch, data)?;
            let of_store = file.into_iter().flat_map(|file| file.node.no_data.clone());
            tracer.ask(&Request::Ignore(of_store.chain([super::assertions::pattern()]).collect()))?;
            Ok(tracer)
        });
        let tracer =
            tracer.map_err(|error| ClusterError::process(node, format!("{error}; {}", error.remedy())))?;
        Ok(LocalTracer { node: node.to_owned(), tracer: Arc::new(tracer) })
    }

    pub(super) fn enclose(&self, command: &Command) -> Command {
        self.tracer.enclose(command)
    }

    /// What the tracer has refused the node, for the error of its exit.
    pub(super) fn refusal(&self) -> Option<String> {
        let program = self.tracer.ask(&Request::Status).ok()?.refused_io_uring.pop_first()?;
        Some(format!(
            "the tracer has refused io_uring to {program} with ENOSYS, so the store has to do without it in this run"
        ))
    }

    /// Waits until SIGSTOP has reached all threads.
    pub(super) async fn await_suspension(&self) -> Result<(), ClusterError> {
        let deadline = Instant::now() + SUSPEND_TIMEOUT;
        while !self.ask(Request::Status).await?.is_suspended {
            if Instant::now() > deadline {
                return Err(ClusterError::process(&self.node, "a thread did not react to SIGSTOP"));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }
}

#[tonic::async_trait]
impl NodeTracer for LocalTracer {
    /// The request is carried out even if its caller gives up.
    async fn ask(&self, request: Request) -> Result<Report, ClusterError> {
        let tracer = Arc::clone(&self.tracer);
        let report = tokio::task::spawn_blocking(move || tracer.ask(&request)).await;
        let report = report.unwrap_or_else(|panic| resume_unwind(panic.into_panic()));
        report.map_err(|error| ClusterError::process(&self.node, error.to_string()))
    }
}

/// The tracers on a host, by the numbers of their nodes. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct Tracers(Arc<Mutex<BTreeMap<usize, LocalTracer>>>);

impl Tracers {
    pub(crate) fn lock(&self) -> MutexGuard<'_, BTreeMap<usize, LocalTracer>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
