//! Opens a session for a workload. Every command that measures or loads does so here, and none starts on a store that refuses its
//! operations.

use engine::preflight::{Refusal, preflight};
use engine::run::{LoadConfig, LoadError};
use engine::workload::{Workload, WorkloadConfig};
use record::format::{plural, printable};
use record::{Operation, OutcomeKind};
use stores::target::Target;

use crate::session::{Session, SessionError, SessionOptions};

/// What a command will send.
pub(crate) struct Work<'a> {
    pub(crate) workload: &'a WorkloadConfig,
    pub(crate) operations: Vec<Operation>,
}

impl Work<'_> {
    /// The operations of a run, including its preload.
    pub(crate) fn of(config: &LoadConfig) -> Work<'_> {
        let mix = config.workload.mix.weights().keys().copied();
        Work {
            workload: &config.workload,
            operations: mix.chain(config.preload.then_some(Operation::Put)).collect(),
        }
    }

    /// Refuses what is known to fail without asking a node.
    fn check(&self, target: &dyn Target) -> Result<(), String> {
        let (scheme, mut operations) = (target.scheme(), self.operations.iter().copied());
        if let Some(operation) = operations.find(|operation| !target.supports(*operation)) {
            let target = scheme;
            return Err(LoadError::Unsupported { target, operation }.to_string());
        }
        let bytes = self.workload.value_size.largest();
        match target.value_bytes_max() {
            Some(most) if bytes > most => Err(format!(
                "a value of {bytes} bytes exceeds the limit of {scheme}:// ({most} bytes): lower --value-size"
            )),
            _ => Ok(()),
        }
    }
}

/// Opens a session, and tries each kind of operation once.
pub(crate) async fn open(options: SessionOptions, work: &Work<'_>) -> Result<Session, SessionError> {
    work.check(&**options.endpoints.target()).map_err(SessionError::Usage)?;
    let workload = Workload::new(work.workload.clone(), 0);
    let workload = workload.map_err(|error| SessionError::Usage(error.to_string()))?;
    let timeout = options.client.timeout;
    let session = Session::open(options).await?;
    if session.client.target().is_in_process() {
        return Ok(session);
    }
    let tried = preflight(&session.client, &workload, &work.operations, timeout).await;
    // A managed cluster is removed with its keys.
    if let Some((key, failure)) = tried.left.filter(|_| session.data_dir().is_none()) {
        warn(&format!(
            "the key `{key}` of a test write may be left in the store, because its delete has not succeeded: {failure}"
        ));
    }
    let Some(refusal) = tried.refusal else {
        return Ok(session);
    };
    // The nodes that are missing may be about to start.
    if session.unreachable > 0 && refusal.failure.kind != OutcomeKind::Rejected {
        warn(&format!("{}; starting nevertheless", describe(&refusal)));
        return Ok(session);
    }
    if let Err(error) = session.close().await {
        warn(&error.to_string());
    }
    let advice = match refusal.accepted_bytes {
        Some(bytes) => format!(
            "one of {} succeeds: lower --value-size, or raise the limit of the store",
            plural(bytes as u64, "byte")
        ),
        None => "the load was not started: correct the store, or the options of the load".to_owned(),
    };
    Err(SessionError::Environment(format!("{}; {advice}", describe(&refusal))))
}

fn describe(Refusal { what, failure, .. }: &Refusal) -> String {
    printable(format!("{what} does not succeed: {failure}").trim_end_matches('.'))
}

fn warn(text: &str) {
    edges::say!("warning: {}", printable(text));
}
