//! Nobody disturbs a store that somebody else has started, unless its owner allows tests.

use std::path::PathBuf;

use crate::agent::{NodeOrder, Order};

/// The owner of a host creates this file to allow tests of the store there.
const FILE: &str = "/etc/whitewater-allowed";

/// How the owner of a store on this host allows tests of it.
#[derive(Debug)]
pub(super) enum Consent {
    /// With this file.
    File(PathBuf),
    /// With a label of its container or pod. Whoever has started this agent has seen it.
    Seen,
}

impl Consent {
    /// `is_seen` is set for an agent that need not look for the file.
    pub(super) fn new(is_seen: bool) -> Consent {
        match is_seen {
            true => Consent::Seen,
            false => Consent::File(FILE.into()),
        }
    }

    /// An error if the order needs a consent that is missing.
    pub(super) fn check(&self, order: &Order) -> Result<(), NotAllowed> {
        match self {
            Consent::File(file) if needs_consent(order) && !file.exists() => Err(NotAllowed {
                file: file.display().to_string(),
            }),
            Consent::File(_) | Consent::Seen => Ok(()),
        }
    }
}

/// Whether an order begins something with a store that somebody else has started.
fn needs_consent(order: &Order) -> bool {
    match order {
        Order::Lock { .. } | Order::FindStore(_) => true,
        // The end of all redirects is always allowed.
        Order::Redirect(redirects) => !redirects.is_empty(),
        Order::Node {
            order: NodeOrder::Prepare(blueprint),
            ..
        } => blueprint.running.is_some(),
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
    #![allow(clippy::unwrap_used)]

    use std::fs;
    use std::net::Ipv4Addr;

    use super::*;
    use crate::agent::{Blueprint, Redirect, RunningStore};

    fn prepare(running: Option<RunningStore>) -> Order {
        let blueprint = Blueprint {
            store: "etcd".parse().unwrap(),
            arguments: Vec::new(),
            in_process_faults: false,
            settings: Default::default(),
            running,
            token: String::new(),
            seats: Vec::new(),
        };
        Order::Node {
            node: 0,
            order: NodeOrder::Prepare(Box::new(blueprint)),
        }
    }

    #[test]
    fn only_what_disturbs_a_store_of_somebody_else_needs_its_file() {
        let store = RunningStore {
            ports: vec![2379, 2380],
            restart: None,
            is_out_of_reach: false,
        };
        let redirect = Redirect {
            to: vec![Ipv4Addr::new(10, 9, 0, 2)],
            port: 2380,
            proxy: 7777,
        };
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("allowed");
        let (by_file, seen) = (Consent::File(file.clone()), Consent::Seen);
        let disturbing = [
            Order::Lock {
                ports: store.ports.clone(),
                holder: String::new(),
            },
            Order::FindStore(store.clone()),
            Order::Redirect(vec![redirect]),
            prepare(Some(store)),
        ];
        for order in &disturbing {
            let error = by_file.check(order).unwrap_err().to_string();
            assert!(error.contains(&format!("`touch {}`", file.display())), "{error}");
            seen.check(order).unwrap();
        }
        for order in [Order::Redirect(Vec::new()), prepare(None), Order::EndNodes] {
            by_file.check(&order).unwrap();
        }
        fs::write(&file, "").unwrap();
        for order in &disturbing {
            by_file.check(order).unwrap();
        }
    }
}
