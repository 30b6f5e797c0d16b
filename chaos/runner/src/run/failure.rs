//! Why a run that started could not finish.

use std::net::SocketAddr;
use std::time::Duration;

use hosts::place::PlaceError;
use judge::facts::Panic;
use nodes::proxy::ProxyError;
use record::RecordError;
use scenario::Refusal;
use scenario::testbed::ClusterError;

use crate::doctor::Finding;

/// The tool, its environment or the start of the store failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Failure {
    #[error("{0}")]
    Refused(Box<Refusal>),
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    #[error(transparent)]
    Proxy(#[from] ProxyError),
    #[error(transparent)]
    Place(#[from] PlaceError),
    #[error("cannot record: {0}; check free space and permissions, or choose another directory with --out")]
    Record(#[from] RecordError),
    #[error("cannot load the cluster: {0}")]
    Load(#[from] engine::run::LoadError),
    #[error("cannot reach the cluster: {0}")]
    Client(#[from] engine::client::ClientError),
    #[error("{0}")]
    ClientProgram(String),
    #[error("the client of {file} gives wrong answers, so no load was started\n{finding}")]
    Adapter { file: String, finding: Box<Finding> },
    #[error("the cluster accepted no write within {0:?} of its start; see the logs in nodes/")]
    NotReady(Duration),
    #[error("the cluster accepted no write within {0:?} of its start\n{1}\nthe whole logs are in nodes/")]
    NoFirstWrite(Duration, String),
    #[error(
        "the cluster accepted a write before the run, but none within {0:?} before the load\n{1}\nsee the logs of its nodes"
    )]
    Unresponsive(Duration, String),
    #[error("{0}\nso the cluster cannot be tested, and no fault was injected")]
    Unfit(String),
    #[error(
        "cannot serve the proxies' HTTP API on {0}: {1}; choose another --proxy-api, or port 0 for any free port"
    )]
    Api(SocketAddr, std::io::Error),
    #[error(
        "the store reports `{name}: {in_force}`, but the scenario says `{given}`\n\
         correct the value, or leave out the --node-arg that overrides it"
    )]
    NotInForce { name: String, given: String, in_force: String },
    #[error(
        "cannot measure the failover time T: {0}; write it into the scenario, for example `failover_time: 1s`"
    )]
    FailoverTime(String),
    #[error("{0}\nno load was sent, and no fault was injected")]
    Untouched(String),
    #[error(transparent)]
    Panicked(#[from] Panic),
    #[error("no fault was injected")]
    Aborted,
    #[error("interrupted before the load started")]
    Interrupted,
    #[error("{}\nalso: {others}", record::with_causes(first.as_ref()))]
    WithOthers { first: Box<Failure>, others: String },
}

impl Failure {
    /// Adds other errors to the text.
    pub(super) fn with_others(self, others: Vec<String>) -> Failure {
        if others.is_empty() {
            self
        } else {
            Failure::WithOthers { first: Box::new(self), others: others.join("\nalso: ") }
        }
    }

    /// This failure in a run that had a panic, which is then the likely cause.
    pub(super) fn after(self, panic: Panic) -> Failure {
        match self {
            Failure::Interrupted | Failure::Panicked(_) => panic.into(),
            Failure::WithOthers { first, others } => first.after(panic).with_others(vec![others]),
            other => Failure::from(panic).with_others(vec![record::with_causes(&other)]),
        }
    }

    pub(super) fn is_interrupt(&self) -> bool {
        match self {
            Failure::Interrupted => true,
            Failure::WithOthers { first, .. } => first.is_interrupt(),
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn further_errors_do_not_hide_the_cause_of_the_first() {
        let failure = Failure::Load(engine::run::LoadError::Output(std::io::Error::other("no space")));
        let text = failure.with_others(vec!["another".to_owned()]).to_string();
        assert!(text.ends_with("no space\nalso: another"), "{text}");
    }
}
