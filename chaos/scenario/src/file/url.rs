//! A scenario for a running cluster of which only the URL is known: a *drill*.

use std::path::Path;

use notation::variables;
use stores::endpoints::client::settings_of;
use stores::endpoints::{Endpoints, split_file};

use super::{Cluster, Problem, Scenario, Setting, Store};
use crate::store::{Access, Assumption, Surveyed};

/// The most addresses in a URL.
const ADDRESSES_MAX: usize = 9;
/// The size of the cluster behind fewer addresses, as far as its guarantees depend on it.
const MEMBERS_MIN: u32 = 3;

/// Whether a value of `--target` names running nodes, and not only a store.
pub fn names_nodes(target: &str) -> bool {
    let after_scheme = target.split_once("://").map(|(_, rest)| rest);
    let names_host = |rest: &str| !(rest.is_empty() || rest.starts_with('?')) || rest.contains("host=");
    after_scheme.is_some_and(names_host)
        || split_file(target).is_some_and(|(_, nodes)| !nodes.is_empty())
        || variables::names(target).next().is_some()
}

/// A URL for records and messages. A variable hides its value already.
pub fn masked_url(url: &str) -> String {
    let masked = stores::endpoints::mask(url);
    let hidden = url.chars().zip(masked.chars()).take_while(|(one, other)| one == other).count();
    let rest: String = url.chars().skip(hidden).collect();
    let is_variable = rest.split_inclusive('}').next().is_some_and(|first| {
        notation::template::whole(first).and_then(variables::named_by).is_some()
            && masked.ends_with(&rest[first.len()..])
    });
    if is_variable { url.to_owned() } else { masked }
}

impl Cluster {
    fn endpoints(&self) -> Option<Result<Endpoints, String>> {
        let text = variables::fill(self.url.as_ref()?);
        edges::secrets::secrets_of_setting("url", &text).into_iter().for_each(edges::secrets::remember);
        Some(text.parse().map_err(|error: stores::endpoints::InvalidEndpoints| error.to_string()))
    }

    /// The addresses in the URL.
    pub fn addresses(&self) -> Vec<String> {
        self.endpoints().and_then(Result::ok).map(|url| url.addresses().to_vec()).unwrap_or_default()
    }

    /// Takes the store, the number of nodes and the settings of the client from the URL, if there is one.
    pub(super) fn follow_url(&mut self) -> Result<(), Problem> {
        let (Some(url), Some(endpoints)) = (self.url.clone(), self.endpoints()) else {
            return match self.target.file().and_then(stores::builtin::variants::topology) {
                Some(_) => Err(Problem::error(
                    self.target.location(),
                    format!("`{}` is only tested as a running cluster", self.target.value),
                )
                .note("name that by `url`")),
                None => Ok(()),
            };
        };
        let refuse = |why: String| Problem::error(url.location(), why);
        if let Some(name) = variables::first_unset(&url) {
            return Err(refuse(format!("the environment variable {name} is not set")));
        }
        let endpoints = endpoints.map_err(refuse)?;
        let addresses = endpoints.addresses().len();
        if !(1..=ADDRESSES_MAX).contains(&addresses) {
            return Err(refuse(format!("{endpoints} has {addresses} addresses"))
                .note(format!("allowed: 1 to {ADDRESSES_MAX}; one address may stand for all nodes")));
        }
        self.target = match split_file(&variables::fill(&url)) {
            Some((path, _)) => Store::read(Path::new(path)).map_err(|error| refuse(error.to_string()))?,
            None => Store::built_in(endpoints.target().scheme())
                .ok_or_else(|| refuse(format!("{endpoints} is no replicated store")))?,
        }
        .into();
        self.nodes = (addresses as u32).into();
        let info = self.target.info();
        for (name, value) in settings_of(&endpoints).iter().filter(|(name, _)| info.takes_if_external(name)) {
            self.with.entry(name.clone()).or_insert_with(|| Setting::written(value.clone()).into());
        }
        Ok(())
    }

    /// An error if the URL has `***` in the place of a password that nothing else supplies.
    pub fn masked_login(&self) -> Option<Result<(), String>> {
        self.url.as_ref().filter(|url| url.contains(edges::secrets::MASK) && !url.contains("prefer"))?;
        self.access().map(|access| access.map(drop))
    }

    /// How to reach the cluster, if it has a URL. This reads certificates, and with `sslmode=prefer` asks a node.
    pub fn access(&self) -> Option<Result<Access, String>> {
        Some(self.endpoints()?.and_then(|url| {
            let security = url.security(self.url_files.clone())?;
            if let Some(login) = stores::store::as_client(&security).credential() {
                edges::secrets::remember(login.split_once(':').map_or(login, |(_, password)| password));
            }
            Ok(Access { url, security, settings: self.settings(), variant: None })
        }))
    }
}

impl Scenario {
    /// Whether the cluster is known only by its URL.
    pub fn is_drill(&self) -> bool {
        self.cluster.url.is_some()
    }

    /// This drill on the store and the nodes that its cluster has described.
    pub fn on(&self, surveyed: &Surveyed) -> Scenario {
        let mut scenario = self.clone();
        scenario.cluster.target.value = surveyed.store.clone();
        scenario.cluster.nodes.value = surveyed.addresses.len() as u32;
        scenario
    }

    /// Whether the faults of this drill are made by hand, so that the run has to notice them.
    pub fn is_manual_drill(&self) -> bool {
        self.is_drill() && self.faults.is_empty()
    }

    /// Whether a run may rely on this assumption about its store. The samples of a drill have no indexes, and no terms of the store.
    pub fn assumes(&self, assumption: Assumption) -> bool {
        use Assumption::{ComparableIndexes, ExactSamples, TermPerLeader};
        let needs_samples = matches!(assumption, ComparableIndexes | ExactSamples | TermPerLeader);
        self.cluster.target.assumes(assumption) && !(needs_samples && self.is_drill())
    }

    /// The number of members of the cluster. One address of a URL may stand for several.
    pub(super) fn members(&self) -> u32 {
        self.cluster.nodes.value.max(if self.is_drill() { MEMBERS_MIN } else { 1 })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_target_names_a_store_or_its_nodes() {
        for store in ["etcd", "redis://", "redis://?wait=1", "my-store.yaml", "stores/a@b/c.yaml"] {
            assert!(!names_nodes(store), "{store}");
        }
        for url in ["rediss://cache", "postgres://?host=db", "my-store.yaml@db:1", "{env.DATABASE_URL}"] {
            assert!(names_nodes(url), "{url}");
        }
    }

    #[test]
    fn a_record_keeps_a_variable_and_no_password() {
        assert_eq!(masked_url("redis://:{env.PW.url}@a,b"), "redis://:{env.PW.url}@a,b");
        assert_eq!(masked_url("redis://:{env.PW}-secret@a"), "redis://:***@a");
        assert_eq!(masked_url("postgres://me:secret@a/db"), "postgres://me:***@a/db");
    }
}
