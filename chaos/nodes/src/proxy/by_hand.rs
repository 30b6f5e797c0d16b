//! What somebody changes through the HTTP API during a run. Each change is a fault, until a request undoes it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Instant;

use proxy::Registry;
use tokio::sync::Mutex;

/// The most changes that a fault names.
const NAMED_MAX: usize = 12;

/// A time in which the proxies were not as the run had left them.
#[derive(Debug)]
pub struct ManualFault {
    pub from: Instant,
    /// `None` if the changes were not all undone.
    pub until: Option<Instant>,
    /// The first changes, as sentences.
    pub changes: Vec<String>,
}

/// The changes through one API. It takes them only between [`open`](Self::open) and [`close`](Self::close): no check after the load, and
/// nothing before it, expects a fault.
#[derive(Debug)]
pub struct ManualChanges {
    registry: Arc<Registry>,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    is_open: bool,
    /// What holds (true) or no longer holds (false) because of the API.
    changed: BTreeMap<Fact, bool>,
    faults: Vec<ManualFault>,
}

/// Something that holds for the proxy with a name.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Fact {
    Forwards { proxy: String, listen: String, upstream: String },
    IsDisabled(String),
    HasToxic(String, String),
}

impl Fact {
    fn sentence(&self, holds: bool) -> String {
        let verb = |yes, no| if holds { yes } else { no };
        let what = match self {
            Fact::Forwards { proxy, upstream, .. } => {
                format!("{proxy} {} to {upstream}", verb("forwards", "no longer forwards"))
            }
            Fact::IsDisabled(proxy) => format!("{proxy} was {}", verb("disabled", "enabled")),
            Fact::HasToxic(proxy, toxic) => format!("{proxy} {} the toxic {toxic}", verb("got", "lost")),
        };
        record::format::printable(&format!("through --proxy-api, {what}")).to_string()
    }
}

impl ManualChanges {
    pub(super) fn new(registry: Arc<Registry>) -> ManualChanges {
        let state = Mutex::default();
        ManualChanges { registry, state }
    }

    /// Takes changes from now on.
    pub async fn open(&self) {
        self.state.lock().await.is_open = true;
    }

    /// Serves a request that may change something, and notes what it has changed. `None` if no changes are taken now.
    pub(super) async fn note<T>(&self, request: impl Future<Output = T>) -> Option<T> {
        let mut state = self.state.lock().await;
        if !state.is_open {
            return None;
        }
        let (from, before) = (Instant::now(), self.facts().await);
        let response = request.await;
        let after = self.facts().await;
        let State { changed, faults, .. } = &mut *state;
        for fact in before.symmetric_difference(&after) {
            if faults.last().is_none_or(|last| last.until.is_some()) {
                faults.push(ManualFault { from, until: None, changes: Vec::new() });
            }
            if changed.remove(fact).is_none() {
                changed.insert(fact.clone(), after.contains(fact));
                let named = faults.last_mut().filter(|fault| fault.changes.len() < NAMED_MAX);
                named.into_iter().for_each(|fault| fault.changes.push(fact.sentence(after.contains(fact))));
            }
        }
        if let Some(last) = faults.last_mut().filter(|_| changed.is_empty()) {
            last.until.get_or_insert_with(Instant::now);
        }
        Some(response)
    }

    /// Takes no more changes, and returns the faults. Proxies that were deleted or redirected come back; the reset of the links after the
    /// load undoes all else.
    pub async fn close(&self) -> Vec<ManualFault> {
        let state = std::mem::take(&mut *self.state.lock().await);
        for (fact, holds) in state.changed {
            if let (Fact::Forwards { proxy, listen, upstream }, false) = (fact, holds) {
                // If this fails, so does that reset, which is reported.
                let _ = self.registry.create_or_replace(&proxy, &listen, &upstream, true).await;
            }
        }
        state.faults
    }

    async fn facts(&self) -> BTreeSet<Fact> {
        let mut facts = BTreeSet::new();
        for info in self.registry.proxies().await.unwrap_or_default() {
            facts.extend((!info.enabled).then(|| Fact::IsDisabled(info.name.clone())));
            for toxic in info.toxics {
                let mut words = format!("{} ({}, {}", toxic.name, toxic.kind.type_name(), toxic.stream);
                words.extend(toxic.kind.attributes().iter().map(|(name, value)| format!(", {name} {value}")));
                let words = format!("{words}, toxicity {})", toxic.toxicity);
                facts.insert(Fact::HasToxic(info.name.clone(), words));
            }
            facts.insert(Fact::Forwards { proxy: info.name, listen: info.listen, upstream: info.upstream });
        }
        facts
    }
}

#[cfg(test)]
mod tests {
    use proxy::{Stream, Toxic, ToxicKind};

    use super::*;

    #[tokio::test]
    async fn a_fault_lasts_until_all_its_changes_are_undone() {
        let registry = Arc::new(Registry::new(hosts::sockets::Callers::default(), 1));
        let link = registry.create("a", "127.0.0.1:0", "127.0.0.1:1", true).await.unwrap();
        let changes = ManualChanges::new(Arc::clone(&registry));
        assert!(changes.note(registry.delete("a")).await.is_none());

        changes.open().await;
        changes.note(registry.reset(None)).await.unwrap().unwrap();
        for name in ["one", "two"] {
            let toxic = Toxic::new(Stream::Upstream, ToxicKind::Timeout { timeout_ms: 0 }).named(name);
            changes.note(registry.add_toxic("a", toxic)).await.unwrap().unwrap();
        }
        changes.note(registry.remove_toxic("a", "one")).await.unwrap().unwrap();
        let before_reset = Instant::now();
        changes.note(registry.reset(None)).await.unwrap().unwrap();
        changes.note(registry.delete("a")).await.unwrap().unwrap();

        let [toxics, deletion] = <[_; 2]>::try_from(changes.close().await).unwrap();
        assert!(toxics.until >= Some(before_reset) && toxics.changes.len() == 2, "{toxics:?}");
        assert_eq!(deletion.until, None);
        assert_eq!(deletion.changes, ["through --proxy-api, a no longer forwards to 127.0.0.1:1"]);
        assert_eq!(registry.proxy("a").await.unwrap(), link);
        assert!(changes.note(registry.delete("a")).await.is_none());
    }
}
