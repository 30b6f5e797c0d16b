//! `kill`: ends a process at once (SIGKILL), so that it loses everything in memory.

use judge::fault::{NodeEffects, Process};

use super::fields::fields;
use super::upgrade::{self, Changes, Release, Upgrade};
use super::{FaultKind, RandomParams};
use crate::store::Capability;
use crate::syntax::Spanned;
use crate::testbed::{Injection, Relaunch, Result, Testbed};

fields! {
    /// Kills the process (SIGKILL), and restarts it on the same data after `for`.
    lasting Kill {
        /// The node to kill.
        target,
        /// The node comes back with these settings in addition to those under `with`, and keeps them. `{}` restores its original settings.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        settings: Option<Spanned<Changes>>,
        /// The node comes back with the programs in this directory, such as those of another release.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        programs: Option<Spanned<String>>,
        /// Instead of `programs` and `settings`: `new` for the release that `--upgrade-to` and `--upgrade-with` name, or `old` for a
        /// rollback.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        release: Option<Spanned<Release>>,
    }
}

impl Kill {
    pub(super) fn relaunch(&self) -> Option<Relaunch> {
        upgrade::relaunch(self.settings.as_ref(), self.programs.as_ref())
    }

    pub(super) fn upgrade_mut(&mut self) -> Upgrade<'_> {
        Upgrade { settings: &mut self.settings, programs: &mut self.programs, release: &mut self.release }
    }
}

impl FaultKind for Kill {
    const NAME: &'static str = "kill";
    const NEEDS: &'static [Capability] = &[Capability::Kill, Capability::Restart];

    fn capabilities(&self) -> Vec<Capability> {
        upgrade::capabilities(Self::NEEDS, self.relaunch())
    }

    fn node_effects(&self) -> NodeEffects {
        NodeEffects { process: Process::Ends, ..NodeEffects::default() }
    }

    fn random(_: &mut RandomParams<'_>) -> Kill {
        Kill { settings: None, programs: None, release: None }
    }

    async fn inject(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result {
        testbed.kill(injection).await
    }

    async fn heal(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result<bool> {
        upgrade::restart(self.relaunch(), testbed, injection).await
    }
}
