//! Sends the chores of a store file. They are load, so they need no proof and excuse nothing.

use std::convert::Infallible;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use futures_util::future::join_all;
use rand::seq::IteratorRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use record::{ChoreCount, Chores};

use super::Processes;
use super::operators::Operator;

/// Keeps a chore that fails at once from taking a processor.
const PAUSE_MIN: Duration = Duration::from_millis(10);

impl Processes {
    /// Sends each chore about once in an `interval`, to a random node that answers, and counts it.
    pub fn do_chores<'a>(
        &self,
        interval: Option<Duration>,
        seed: u64,
        counts: &'a Mutex<Chores>,
    ) -> impl Future<Output = Infallible> + use<'a> {
        let (operator, monitor) = (Operator::of(&self.cluster, &self.monitor), self.monitor.clone());
        async move {
            let Some((operator, interval)) = operator.zip(interval) else {
                return std::future::pending().await;
            };
            let (operator, monitor, mut seeds) = (&operator, &monitor, ChaCha8Rng::seed_from_u64(seed));
            let repeat = |name| {
                let mut rng = ChaCha8Rng::from_rng(&mut seeds);
                async move {
                    loop {
                        tokio::time::sleep(interval.mul_f64(rng.random_range(0.0..2.0)).max(PAUSE_MIN)).await;
                        let answers = |node: &usize| {
                            monitor.log().last_sample(*node).is_some_and(|last| last.is_answer())
                        };
                        let Some(node) = (0..operator.plan.seats.len()).filter(answers).choose(&mut rng)
                        else {
                            continue;
                        };
                        let error = operator.requests().do_chore(&operator.plan, name, node).await.err();
                        let count = ChoreCount {
                            ended: 1,
                            succeeded: error.is_none().into(),
                            error: error.map(|error| edges::secrets::mask_known(&error)),
                        };
                        counts.lock().unwrap_or_else(PoisonError::into_inner).add(name, &count);
                    }
                }
            };
            join_all(Vec::from_iter(operator.requests().chores().into_iter().map(repeat))).await;
            std::future::pending().await
        }
    }
}
