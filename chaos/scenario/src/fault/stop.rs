//! `stop`: stops a process gracefully (SIGTERM).

use judge::fault::{NodeEffects, Process};

use super::fields::fields;
use super::upgrade::{self, Changes, Release, Upgrade};
use super::{FaultKind, RandomParams};
use crate::store::Capability;
use crate::syntax::Spanned;
use crate::testbed::{Injection, Relaunch, Result, Testbed};

fields! {
    /// Stops the process gracefully (SIGTERM), and restarts it on the same data after `for`.
    lasting Stop {
        /// The node to stop.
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

impl Stop {
    pub(super) fn new(
        settings: Option<Spanned<Changes>>,
        programs: Option<Spanned<String>>,
        release: Option<Spanned<Release>>,
    ) -> Stop {
        Stop { settings, programs, release }
    }

    pub(super) fn relaunch(&self) -> Option<Relaunch> {
        upgrade::relaunch(self.settings.as_ref(), self.programs.as_ref())
    }

    pub(super) fn upgrade_mut(&mut self) -> Upgrade<'_> {
        Upgrade { settings: &mut self.settings, programs: &mut self.programs, release: &mut self.release }
    }
}

impl FaultKind for Stop {
    const NAME: &'static str = "stop";
    const NEEDS: &'static [Capability] = &[Capability::Stop, Capability::Restart];

    fn capabilities(&self) -> Vec<Capability> {
        upgrade::capabilities(Self::NEEDS, self.relaunch())
    }

    fn node_effects(&self) -> NodeEffects {
        NodeEffects { process: Process::Ends, is_graceful: true, ..NodeEffects::default() }
    }

    fn random(_: &mut RandomParams<'_>) -> Stop {
        Stop { settings: None, programs: None, release: None }
    }

    async fn inject(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result {
        testbed.stop(injection).await
    }

    async fn heal(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result<bool> {
        upgrade::restart(self.relaunch(), testbed, injection).await
    }
}
