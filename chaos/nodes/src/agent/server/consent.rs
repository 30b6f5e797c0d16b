//! An external cluster is only tested with the consent of its owner.

use std::path::PathBuf;

use crate::agent::Request;

/// The owner of a host creates this file to allow tests of the store there.
const FILE: &str = "/etc/whitewater-allowed";

/// How the owner of a store on this host allows tests of it.
#[derive(Debug)]
pub(super) enum Consent {
    /// By creating this file.
    File(PathBuf),
    /// By a label on the store's container or pod, which whoever started this agent has checked.
    Seen,
}

impl Consent {
    /// `is_seen` is set for an agent that need not look for the file.
    pub(super) fn new(is_seen: bool) -> Consent {
        if is_seen { Consent::Seen } else { Consent::File(FILE.into()) }
    }

    /// An error if the request needs a consent that is missing.
    pub(super) fn check(&self, request: &Request) -> Result<(), NotAllowed> {
        match self {
            Consent::File(file) if needs_consent(request) && !file.exists() => {
                Err(NotAllowed { file: file.display().to_string() })
            }
            Consent::File(_) | Consent::Seen => Ok(()),
        }
    }
}

/// Whether a request begins to use an external store.
fn needs_consent(request: &Request) -> bool {
    match request {
        Request::Lock { .. } | Request::FindStore(_) => true,
        // Removing all redirects is always allowed.
        Request::Redirect(redirects) => !redirects.is_empty(),
        Request::PrepareNode { config, .. } => config.external.is_some(),
        _ => false,
    }
}

/// The owner of the store has not allowed tests.
#[derive(Debug, thiserror::Error)]
#[error(
    "the store here may not be tested: {file} is missing; if tests may disturb this store, run `touch {file}` on \
     its host"
)]
pub(super) struct NotAllowed {
    file: String,
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::net::Ipv4Addr;

    use super::*;
    use crate::agent::Redirect;
    use crate::node::{ExternalStore, NodeConfig};

    fn prepare(external: Option<ExternalStore>) -> Request {
        let config = NodeConfig {
            store: "etcd".parse().unwrap(),
            arguments: Vec::new(),
            fault_injection: false,
            watch: Default::default(),
            settings: Default::default(),
            external,
            token: String::new(),
            nodes: Vec::new(),
        };
        Request::PrepareNode { node: 0, config: Box::new(config) }
    }

    #[test]
    fn only_what_disturbs_an_external_store_needs_its_file() {
        let store = ExternalStore {
            ports: vec![2379, 2380],
            installation: scenario::store::Store::built_in("etcd").unwrap().info().installation(),
            takes_probes: true,
            restart: None,
            is_out_of_reach: false,
        };
        let redirect = Redirect { to: vec![Ipv4Addr::new(10, 9, 0, 2)], port: 2380, proxy: 7777 };
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("allowed");
        let (by_file, seen) = (Consent::File(file.clone()), Consent::Seen);
        let disturbing = [
            Request::Lock { ports: store.ports.clone(), holder: String::new() },
            Request::FindStore(store.clone()),
            Request::Redirect(vec![redirect]),
            prepare(Some(store)),
        ];
        for request in &disturbing {
            let error = by_file.check(request).unwrap_err().to_string();
            assert!(error.contains(&format!("`touch {}`", file.display())), "{error}");
            seen.check(request).unwrap();
        }
        for request in [Request::Redirect(Vec::new()), prepare(None), Request::EndNodes] {
            by_file.check(&request).unwrap();
        }
        fs::write(&file, "").unwrap();
        for request in &disturbing {
            by_file.check(request).unwrap();
        }
    }
}
