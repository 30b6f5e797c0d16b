//! Authenticates callers as nodes, before their names are checked.
//!
//! If the node has an admin token, other nodes must send the same one. With TLS, callers need a certificate of the
//! authority that is valid for the node they claim to be: for its name, or for a host at which this node knows it.
//! Without either, only names and store IDs are checked, which prevents mistakes but not attacks.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use tonic::transport::CertificateDer;
use tonic::{Request, Status};

use super::members::Members;
use crate::tls::is_valid_for;
use crate::token::BadToken;

/// Refusals remembered, so that each is logged once and strangers cannot flood the log.
const REFUSALS_MAX: usize = 64;

/// Checks calls that only nodes may make.
pub(super) struct Access {
    members: Arc<Members>,
    refusals: Mutex<VecDeque<String>>,
}

/// A caller that has passed authentication.
pub(super) struct Caller {
    /// The caller's IP address, for the log.
    pub(super) from: String,
    /// The TLS certificates that the caller presented.
    certificates: Option<Arc<Vec<CertificateDer<'static>>>>,
}

impl Access {
    pub(super) fn new(members: Arc<Members>) -> Access {
        Access { members, refusals: Mutex::default() }
    }

    /// Checks the credentials of a call, before anything is read from its stream.
    pub(super) fn authenticate<T>(&self, request: &Request<T>) -> Result<Caller, Status> {
        let address = request.remote_addr();
        let from = address.map_or_else(|| "an unknown address".to_owned(), |from| from.ip().to_string());
        let own = &self.members.own_name;
        if let Some(token) = &self.members.token
            && let Err(bad) = token.check(request.metadata())
        {
            let what = match bad {
                BadToken::Missing => "without the token of this cluster",
                BadToken::Wrong => "with another token",
            };
            return Err(self.log_refusal(
                &format!(
                    "{from} connected as a node {what}; start all nodes with the same --admin-token-file"
                ),
                Status::unauthenticated(format!(
                    "{own} requires its admin token from other nodes, but this call came {what}; \
                     start all nodes with the same --admin-token-file"
                )),
            ));
        }
        let certificates = request.peer_certs().filter(|presented| !presented.is_empty());
        if self.members.tls.is_some() && certificates.is_none() {
            return Err(self.log_refusal(
                &format!("{from} connected as a node without a certificate; start all nodes with --tls-cert"),
                Status::unauthenticated("nodes must present a certificate; start this one with --tls-cert"),
            ));
        }
        Ok(Caller { from, certificates })
    }

    /// Checks that the caller's certificate is valid for the node it claims to be. Unknown names pass, because they get
    /// no access later.
    pub(super) fn check_certificate(&self, caller: &Caller, name: &str) -> Result<(), Status> {
        let (Some(_), Some(presented)) = (&self.members.tls, &caller.certificates) else {
            return Ok(());
        };
        let Some(hosts) = self.members.hosts_of(name) else {
            return Ok(());
        };
        let mut valid = [name].into_iter().chain(hosts.names.iter().map(String::as_str));
        if presented.first().is_some_and(|presented| valid.any(|subject| is_valid_for(presented, subject))) {
            return Ok(());
        }
        if !hosts.found {
            // Temporary: the matching host may be one at which this node has not reached any peer yet.
            return Err(Status::unavailable(format!(
                "{} has not reached {name} at any address yet; retry",
                self.members.own_name
            )));
        }
        let hosts = hosts.names.join(" or ");
        let text = format!(
            "says it is {name}, but its certificate is valid neither for {name} nor for {hosts}; give {name} a \
             certificate for its name or its host, or, if it has moved to another host, tell that one with `server ctl member \
             update {name} HOST:PORT`"
        );
        let status = Status::permission_denied(format!("{}: the caller {text}", self.members.own_name));
        Err(self.log_refusal(&format!("{} {text}", caller.from), status))
    }

    /// Logs a refusal, unless it was logged recently.
    fn log_refusal(&self, why: &str, status: Status) -> Status {
        let mut logged = self.refusals.lock().expect("no code panics while holding the lock");
        if !logged.iter().any(|earlier| earlier == why) {
            tracing::error!("refused a caller: {why}");
            if logged.len() >= REFUSALS_MAX {
                logged.pop_front();
            }
            logged.push_back(why.to_owned());
        }
        status
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_certificate_is_valid_for_names_and_addresses() {
        let names = ["node1", "db.example", "127.0.0.1", "::1"].map(str::to_owned);
        let params = rcgen::CertificateParams::new(names).unwrap();
        let key = rcgen::KeyPair::generate().unwrap();
        let certificate = params.self_signed(&key).unwrap();
        for subject in ["node1", "NODE1", "db.example", "127.0.0.1", "::1"] {
            assert!(is_valid_for(certificate.der(), subject), "{subject}");
        }
        for subject in ["node2", "node", "example", "127.0.0.2", "", "no name at all"] {
            assert!(!is_valid_for(certificate.der(), subject), "{subject}");
        }
        assert!(!is_valid_for(&CertificateDer::from(vec![1, 2, 3]), "node1"));
    }
}
