//! A fault in one file, as an example: `crash-loop` kills a node several times, each time as soon as it is back. For a fault of links,
//! begin with `reset.rs` instead: there, `on_links` replaces `inject` and `heal`.
//!
//! To use it in scenarios, move it to `crash_loop.rs` and add to `mod.rs` the line `mod crash_loop;` and, at the end of the list
//! `random` in `faults!`, a sentence for the schema and `CrashLoop in crash_loop,`.

use rand::RngExt;

use super::fields::fields;
use super::random::lasting;
use super::{ClusterContext, FaultKind, NodeEffects, Process, RandomParams};
use crate::store::Capability;
use crate::syntax::{Problem, Spanned, Target};
use crate::testbed::{Injection, Result, Testbed};

// The fields in a scenario, besides those that all faults have:
//   - crash-loop: { target: leader, crashes: 3, at: 5s, for: 2s }
fields! {
    /// Kills a process (SIGKILL) again and again, and restarts it on the same data.
    lasting CrashLoop aimed at target {
        /// The node to kill.
        pub target: Spanned<Target>,
        /// How often it is killed.
        pub crashes: Spanned<u32>,
    }
}

impl FaultKind for CrashLoop {
    const NAME: &'static str = "crash-loop";
    /// For the operations in `inject` and `heal`. Where one is missing, the scenario is refused before anything starts.
    const NEEDS: &'static [Capability] = &[Capability::Kill, Capability::Restart];

    fn node_effects(&self) -> NodeEffects {
        NodeEffects {
            process: Process::Ends,
            ..NodeEffects::default()
        }
    }

    fn describe(&self, target: &str) -> String {
        format!("{} {target} ({} crashes)", Self::NAME, self.crashes.value)
    }

    /// What makes no sense.
    fn check(&self, _: ClusterContext, found: &mut Vec<Problem>) {
        if self.crashes.value < 2 {
            let message = format!("a crash loop with `crashes: {}`", self.crashes.value);
            let note = "allowed: 2 and more; for a single crash, use `kill`";
            found.push(Problem::error(self.crashes.location(), message).note(note));
        }
    }

    /// How `faults: { random: [crash-loop] }` draws it.
    fn random(params: &mut RandomParams<'_>) -> CrashLoop {
        let crashes: u32 = params.rng.random_range(2..=5);
        lasting!(params => CrashLoop { target: params.target, crashes: crashes.into() })
    }

    /// What it does. The testbed adds the evidence that each process has ended. `for` begins after the last crash, and other faults wait
    /// until then.
    async fn inject(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result {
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
    #![allow(clippy::unwrap_used)]

    use std::time::Duration;

    use rand_chacha::ChaCha8Rng;
    use rand_chacha::rand_core::SeedableRng;

    use super::*;
    use crate::store::Store;
    use crate::syntax::{Links, Span};
    use crate::testbed::fake::Fake;

    fn parse(text: &str) -> CrashLoop {
        serde_saphyr::from_str(text).unwrap()
    }

    fn problems(fault: &CrashLoop) -> Vec<Problem> {
        let cluster = ClusterContext {
            nodes: 3,
            place: None,
        };
        let mut found = Vec::new();
        fault.check(cluster, &mut found);
        found
    }

    #[tokio::test]
    async fn a_node_crashes_several_times_and_is_up_in_the_end() {
        let fault = parse("{ target: n2, crashes: 3, at: 5s, for: 2s }");
        assert_eq!(fault.describe("n2"), "crash-loop n2 (3 crashes)");
        let (mut testbed, mut rng) = (Fake::new(3), ChaCha8Rng::seed_from_u64(1));
        let mut injection = Injection::new(0, &[1], fault.length.0, &mut rng);
        fault.inject(&mut testbed, &mut injection).await.unwrap();
        assert_eq!(testbed.running(), [true, false, true]);
        fault.heal(&mut testbed, &mut injection).await.unwrap();
        assert_eq!(testbed.running(), [true; 3]);
        let ended = injection
            .evidence
            .iter()
            .filter(|evidence| evidence.what == "n2 is down");
        assert_eq!(ended.count(), 3);
    }

    #[test]
    fn a_single_crash_is_no_loop_and_never_drawn() {
        assert_eq!(
            problems(&parse("{ target: n2, crashes: 1, at: 5s, for: 2s }")).len(),
            1
        );
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        for _ in 0..20 {
            let drawn = CrashLoop::random(&mut RandomParams {
                nodes: 3,
                store: &Store::Raft,
                at: Span(Duration::from_secs(5)).into(),
                length: Span(Duration::from_secs(2)).into(),
                target: Target::Leader.into(),
                links: Links::Peers.into(),
                rng: &mut rng,
            });
            assert!(problems(&drawn).is_empty(), "{drawn:?}");
        }
    }
}
