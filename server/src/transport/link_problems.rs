//! Failures of links that an operator has to know of: they go into the status of the node, and into its log once.

use proto::metadata;
use tonic::Status;
use tonic::metadata::MetadataValue;

use super::members::Members;
use crate::problems::{Problems, Severity, Subject};

/// Value of [`metadata::REASON`] in the refusal of a quarantined node.
const QUARANTINED: &str = "quarantined";

/// How a quarantined node refuses its peers; `Ok` if this node is not quarantined.
pub(crate) fn quarantine_refusal(members: &Members) -> Result<(), Status> {
    let Some(problem) = members.problems.get(Subject::Quarantine) else {
        return Ok(());
    };
    let mut status = Status::failed_precondition(format!("{} {}", members.own_name, problem.text));
    let reason = MetadataValue::from_static(QUARANTINED);
    status.metadata_mut().insert(metadata::REASON, reason);
    Err(status)
}

/// Whether this is the refusal of a quarantined node.
pub(super) fn is_quarantine(status: &Status) -> bool {
    let reason = status.metadata().get(metadata::REASON);
    reason.is_some_and(|reason| reason == QUARANTINED)
}

/// The part of an error and its causes which says that one side refuses the certificate of the other. HTTP/2 passes the
/// errors of TLS on as text only.
pub(super) fn certificate_failure(error: &str) -> Option<String> {
    let after = |mark: &str| error.rsplit_once(mark).map(|(_, why)| why);
    let theirs =
        after("invalid peer certificate: ").map(|why| format!("this node refuses its certificate ({why})"));
    theirs.or_else(|| {
        after("received fatal alert: ").map(|why| format!("it refuses this node's certificate ({why})"))
    })
}

/// The problems of the link to one address. They end when the address is no longer dialled.
pub(super) struct LinkProblems<'a> {
    pub(super) problems: &'a Problems,
    pub(super) slot: usize,
    pub(super) address: &'a str,
}

impl LinkProblems<'_> {
    pub(super) fn link_up(&self) {
        self.problems.set(Subject::Link(self.slot), None);
    }

    /// The peer is quarantined. That stays a problem while the peer is down: this node may lack acknowledged writes.
    pub(super) fn peer_is_quarantined(&self, refusal: &Status) {
        let (address, why) = (self.address, refusal.message());
        let problem = Severity::Contradiction.problem(format!("was refused by {address}, which said: {why}"));
        self.problems.set(Subject::Link(self.slot), Some(problem));
    }

    /// See [`certificate_failure`].
    pub(super) fn certificate_refused(&self, why: &str) {
        let (subject, address) = (Subject::Link(self.slot), self.address);
        let before = self.problems.get(subject).map(|problem| problem.severity);
        if before.is_none() {
            tracing::error!(
                address,
                "no link to this peer: {why}; check --tls-cert and --tls-ca of both nodes, which read changed files by themselves"
            );
        }
        if before != Some(Severity::Contradiction) {
            let problem = Severity::Warning.problem(format!("has no link to {address}: {why}"));
            self.problems.set(subject, Some(problem));
        }
    }

    /// Nothing answers at the address, so its certificate is unknown.
    pub(super) fn unreachable(&self) {
        let subject = Subject::Link(self.slot);
        if self.problems.get(subject).is_some_and(|problem| problem.severity == Severity::Warning) {
            self.problems.set(subject, None);
        }
    }

    /// Why a new connection has failed although there is a link; `None` after a success, and when the link has ended.
    pub(super) fn new_connection(&self, failure: Option<&str>) {
        let address = self.address;
        let problem = failure.map(|why| format!("cannot open a new connection to {address} ({why}); check the certificates of both nodes and the firewall"));
        let problem = problem.map(|text| Severity::Unready.problem(text));
        self.problems.set(Subject::NewConnections(self.slot), problem);
    }
}

impl Drop for LinkProblems<'_> {
    fn drop(&mut self) {
        self.link_up();
        self.new_connection(None);
    }
}
