//! A fault in one file, as an example: `crash-loop` kills a node several times, each time as soon as it is back. For a fault of links,
//! begin with `reset.rs` instead: there, `on_links` replaces `inject` and `heal`.
//!
//! To use it in scenarios, copy it to `crash_loop.rs`, and add the line `CrashLoop in crash_loop,` at the end of `random` in `mod.rs`.

use judge::fault::{NodeEffects, Process};
use rand::RngExt;

use super::fields::fields;
use super::{Context, FaultKind, RandomParams};
use crate::store::Capability;
use crate::syntax::{Problem, Spanned};
use crate::testbed::{Injection, Result, Testbed};

// The fields in a scenario, besides those that all faults have:
//   - crash-loop: { target: leader, crashes: 3, at: 5s, for: 2s }
fields! {
    /// Kills a process (SIGKILL) again and again, and restarts it on the same data.
    lasting CrashLoop {
        /// The node to kill.
        target,
        /// How often it is killed.
        crashes: Spanned<u32>,
    }
}

impl FaultKind for CrashLoop {
    const NAME: &'static str = "crash-loop";
    /// The capabilities for the operations in `inject` and `heal`. Where one is missing, the scenario is refused before anything starts.
    const NEEDS: &'static [Capability] = &[Capability::Kill, Capability::Restart];

    fn node_effects(&self) -> NodeEffects {
        NodeEffects { process: Process::Ends, ..NodeEffects::default() }
    }

    fn describe(&self, target: &str) -> String {
        format!("{} {target} ({} crashes)", Self::NAME, self.crashes.value)
    }

    /// Reports invalid fields.
    fn check(&self, _: Context, found: &mut Vec<Problem>) {
        if self.crashes.value < 2 {
            let message = format!("a crash loop with `crashes: {}`", self.crashes.value);
            let note = "allowed: 2 and more; for a single crash, use `kill`";
            found.push(Problem::error(self.crashes.location(), message).note(note));
        }
    }

    /// How `faults: { random: [crash-loop] }` draws the fault.
    fn random(params: &mut RandomParams<'_>) -> CrashLoop {
        let crashes: u32 = params.rng.random_range(2..=5);
        CrashLoop { crashes: crashes.into() }
    }

    /// Injects the fault. The testbed adds the evidence that each process has ended. `for` begins after the last crash, and other faults
    /// wait until then.
    async fn inject(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result {
        // Each operation needs the effect of the one before. In an episode, it would otherwise return before that.
        testbed.defer_proofs(false);
        testbed.kill(injection).await?;
        for _ in 1..self.crashes.value {
            testbed.restart(injection).await?;
            testbed.kill(injection).await?;
        }
        Ok(())
    }

    async fn heal(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result<bool> {
        testbed.restart(injection).await.map(|()| true)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use rand_chacha::ChaCha8Rng;
    use rand_chacha::rand_core::SeedableRng;

    use super::*;
    use crate::store::Store;
    use crate::syntax::{Links, Target};
    use crate::testbed::fake::Fake;

    fn problems(fault: &CrashLoop) -> Vec<Problem> {
        let cluster = Context { nodes: 3, place: None, target: None, length: Duration::ZERO };
        let mut found = Vec::new();
        fault.check(cluster, &mut found);
        found
    }

    #[tokio::test]
    async fn a_node_crashes_several_times_and_is_up_in_the_end() {
        let fault = CrashLoop { crashes: 3.into() };
        assert_eq!(fault.describe("n2"), "crash-loop n2 (3 crashes)");
        let (mut testbed, mut rng) = (Fake::new(3), ChaCha8Rng::seed_from_u64(1));
        let mut injection = Injection::new(0, &[1], Duration::from_secs(2), &mut rng);
        fault.inject(&mut testbed, &mut injection).await.unwrap();
        assert_eq!(testbed.running(), [true, false, true]);
        fault.heal(&mut testbed, &mut injection).await.unwrap();
        assert_eq!(testbed.running(), [true; 3]);
        let ended = injection.evidence.iter().filter(|evidence| evidence.what == "n2 is down");
        assert_eq!(ended.count(), 3);
    }

    #[test]
    fn a_single_crash_is_no_loop_and_never_drawn() {
        assert_eq!(problems(&CrashLoop { crashes: 1.into() }).len(), 1);
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        for _ in 0..20 {
            let drawn = CrashLoop::random(&mut RandomParams {
                nodes: 3,
                store: &Store::Raft,
                target: Target::Leader.into(),
                links: Links::Peers.into(),
                rng: &mut rng,
            });
            assert!(problems(&drawn).is_empty(), "{drawn:?}");
        }
    }
}
