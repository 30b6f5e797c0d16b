//! Compares the check of every data type with brute force, on small random histories.

use std::fmt::Debug;

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use crate::general::brute_force::{is_linearizable, known_at};
use crate::general::{Call, Model, NEVER, SearchResult};
use testkit::{rounds, seed};

const BUDGET: usize = 1_000_000;

/// How many histories a test draws.
pub(super) fn histories() -> usize {
    rounds(4000) as usize
}

/// Compares the results on random histories of a few calls: whether they are linearizable, and if not, at which call the check
/// got stuck.
pub(super) fn compare<M: Model<Op: Debug>>(
    model: &M,
    draw: impl Fn(&mut ChaCha8Rng) -> M::Op,
    check: impl Fn(&[Call<M::Op>], usize) -> SearchResult,
) {
    let mut rng = ChaCha8Rng::seed_from_u64(seed());
    let histories = histories();
    let mut linearizable = 0;
    for number in 0..histories {
        let most = if number % 10 == 0 { 14 } else { 7 };
        let calls = history(&mut rng, most, &draw);
        let found = check(&calls, BUDGET);
        let expected = is_linearizable(model, &calls);
        match found {
            SearchResult::Linearizable => assert!(expected, "missed violation: {calls:#?}"),
            SearchResult::NotLinearizable { stuck_at } => {
                assert!(!expected, "false alarm: {calls:#?}");
                let end = calls[stuck_at].end;
                assert!(
                    !is_linearizable(model, &known_at(&calls, end)),
                    "linearizable up to the end of {stuck_at}: {calls:#?}"
                );
                assert!(
                    is_linearizable(model, &known_at(&calls, end - 1)),
                    "not linearizable before the end of {stuck_at}: {calls:#?}"
                );
            }
            SearchResult::BudgetSpent => panic!("undecided: {calls:#?}"),
        }
        linearizable += usize::from(expected);
    }
    println!("{linearizable} of {histories} linearizable");
    let both_kinds = histories / 50..histories - histories / 50;
    assert!(both_kinds.contains(&linearizable), "one-sided");
}

/// Up to `most` calls, many of them concurrent and many with equal times.
fn history<O>(rng: &mut ChaCha8Rng, most: usize, draw: impl Fn(&mut ChaCha8Rng) -> O) -> Vec<Call<O>> {
    let unknown = [0.0, 0.2, 0.4][rng.random_range(0..3)];
    let span = [4, 10, 100][rng.random_range(0..3)];
    let length = [2, 5, 10][rng.random_range(0..3)] * span / 10;
    let calls = (0..rng.random_range(1..=most)).map(|_| {
        let start = rng.random_range(0..span);
        let end = start + rng.random_range(0..=length);
        Call { start, end: if rng.random_bool(unknown) { NEVER } else { end }, op: draw(rng) }
    });
    calls.collect()
}
