//! The end of step 3: of several swaps from the same value at the same time, at most one succeeds.

use std::sync::Arc;

use storefile::guarantees::Allows;
use storefile::model::Operation;
use stores::call::Call;
use tokio::task::JoinSet;

use super::attempt::{Attempt, Classification};
use super::{Examination, Halt, wrong};

/// The number of concurrent swaps. A client program takes at least this many requests for one node at a time.
const SWAPS: usize = 4;
const ROUNDS: usize = 5;

impl Examination<'_> {
    /// Finds a `cas` that reads, compares and writes in separate operations.
    pub(super) async fn race_swaps(&mut self) -> Result<(), Halt> {
        if !self.launcher.file.operations().contains(&Operation::Cas) {
            return Ok(());
        }
        if self.may_lose_updates() {
            self.tell.skipped("the file allows lost updates, so concurrent swaps are not tried");
            return Ok(());
        }
        let mut has_succeeded = false;
        for _ in 0..ROUNDS {
            let write = self.session.write_visibly().await?;
            let (node, mut racing) = (write.node, JoinSet::new());
            for _ in 0..SWAPS {
                let call = Call::Cas {
                    key: Arc::clone(write.key()),
                    expected: write.written().map(str::to_owned),
                    value: self.session.new_value(write.key()),
                };
                let caller = Arc::clone(&self.session.caller);
                racing.spawn(async move { caller.attempt(node, call).await });
            }
            let swaps: Vec<Attempt> = racing.join_all().await;
            let caller = &self.session.caller;
            if let Some(swap) =
                swaps.iter().find(|swap| matches!(swap.classification, Classification::BrokenClient(_)))
            {
                return Err(wrong::broken_client(caller, swap).into());
            }
            let winners: Vec<&Attempt> = swaps.iter().filter(|swap| swap.is_acknowledged()).collect();
            if let [first, second, ..] = winners[..] {
                let what = format!(
                    "{} of {SWAPS} concurrent swaps from the same value were taken as ok",
                    winners.len()
                );
                return Err(Halt::Undecided(wrong::showing(caller, what, &[first, second], first).advice(
                    "if the client reads, compares and then writes, make the store compare in the same operation, or leave `cas` out.\n\
                     Otherwise the store loses updates: if its manual allows that, say so in `guarantees`",
                )));
            }
            has_succeeded |= !winners.is_empty();
        }
        if has_succeeded {
            self.tell.passed("of concurrent swaps from the same value, at most one succeeds");
        } else {
            self.tell.skipped(
                "none of the concurrent swaps has succeeded, so they do not show whether `cas` is atomic",
            );
        }
        Ok(())
    }

    fn may_lose_updates(&self) -> bool {
        self.guarantees().allows(Allows::LostUpdates)
    }
}
