//! `power-loss`: a machine without power. Unlike after a kill, unsynced writes are lost.
//!
//! Nodes of the reference store discard them by themselves. For other stores, the tracer does.

use judge::fault::{NodeEffects, Process};
use rand::RngExt;
use record::Nanos;
use tracer::{Model, Watch};

use super::fields::fields;
use super::{FaultKind, RandomParams};
use crate::store::Capability;
use crate::syntax::{FileEvent, Spanned, watch_files};
use crate::testbed::{Injection, Result, Testbed, Waited};

/// How long a listed fault waits for its operation.
const ON_TIMEOUT: Nanos = 10_000_000_000;
const POLL_INTERVAL: Nanos = 5_000_000;
/// Only one listed fault waits at a time, and no step has this ID.
const BREAKPOINT: usize = usize::MAX;

fields! {
    /// Cuts the target's power: the process ends and unsynced writes are lost. It is restarted after `for`.
    lasting PowerLoss {
        /// The node that loses power.
        target,
        /// Whether some unsynced data and directory entries survive. By default, all unsynced data is lost.
        #[serde(default)]
        torn: bool,
        /// The file system, which decides what may be lost. The default is `ext4`; on `raft`, it is `posix`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        model: Option<Model>,
        [listed only]
        /// Waits up to 10 s for a target to make this file operation, and cuts the power then. No other fault begins or ends meanwhile.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        on: Option<Spanned<FileEvent>>,
    }
}

impl super::Fault {
    /// Gives a power cut this model, unless it has one.
    pub fn default_to_model(&mut self, model: Model) {
        if let super::Fault::PowerLoss(cut) = self {
            cut.model.get_or_insert(model);
        }
    }
}

impl FaultKind for PowerLoss {
    const NAME: &'static str = "power-loss";
    const NEEDS: &'static [Capability] = &[Capability::PowerLoss, Capability::Restart];
    const DEFAULT_MIX_NEEDS: &'static [Capability] = &[Capability::TornWrites];

    fn capabilities(&self) -> Vec<Capability> {
        let torn = self.torn.then_some(Capability::TornWrites);
        let traced =
            (self.on.is_some() || self.model == Some(Model::Ext4)).then_some(Capability::FileOperations);
        Self::NEEDS.iter().copied().chain(torn).chain(traced).collect()
    }

    fn watch(&self) -> Watch {
        watch_files(self.on.as_ref().map(|on| on.operation).as_slice())
    }

    fn node_effects(&self) -> NodeEffects {
        NodeEffects {
            process: Process::Ends,
            needs_fault_injection: true,
            cuts_power: true,
            ..NodeEffects::default()
        }
    }

    fn describe(&self, target: &str) -> String {
        let details = [
            self.torn.then(|| "torn".to_owned()),
            self.on.as_ref().map(|on| on.to_string()),
            self.model.map(|model| format!("{model} model")),
        ];
        match Vec::from_iter(details.into_iter().flatten()).join(", ").as_str() {
            "" => format!("{} {target}", Self::NAME),
            details => format!("{} {target} ({details})", Self::NAME),
        }
    }

    fn random(params: &mut RandomParams<'_>) -> PowerLoss {
        let torn = params.rng.random::<bool>() && params.store.declares(Capability::TornWrites);
        PowerLoss { torn, model: None, on: None }
    }

    async fn inject(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result {
        let Some(event) = &self.on else {
            return testbed.cut_power(self.torn, self.model, injection).await;
        };
        testbed.set_breakpoint(BREAKPOINT, injection.nodes, event).await?;
        let deadline = testbed.now() + ON_TIMEOUT;
        while testbed.reached(BREAKPOINT).is_none()
            && testbed.now() < deadline
            && testbed.wait_until(testbed.now() + POLL_INTERVAL).await
        {}
        match testbed.reached(BREAKPOINT) {
            Some(reached) => {
                injection.notes(reached.what.clone());
                injection.waited = Some(Waited::Until(reached.at));
                testbed.cut_power(self.torn, self.model, injection).await?;
            }
            None => {
                injection
                    .add_evidence(false, format!("`{}` did not come in time; nothing was done", event.value));
                injection.waited = Some(Waited::InVain);
            }
        }
        testbed.clear_breakpoint(BREAKPOINT).await
    }

    async fn heal(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result<bool> {
        // The run may have ended during the wait.
        testbed.clear_breakpoint(BREAKPOINT).await?;
        testbed.restart(injection).await.map(|()| true)
    }
}
