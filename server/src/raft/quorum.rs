//! Majority arithmetic.

use super::membership::Configuration;
use super::types::NodeId;

/// With fewer voters than this, nothing is allocated.
const VOTERS_ON_STACK: usize = 8;

/// The largest value that a quorum has reached: a majority of the voters and, in a joint configuration, also a majority of the
/// outgoing voters (§6 of the Raft paper). Learners do not count.
pub(crate) fn reached_by_quorum(configuration: &Configuration, reached: impl Fn(NodeId) -> u64) -> u64 {
    let by_majority_of = |voters: &mut dyn Iterator<Item = NodeId>| {
        let (mut few, mut count) = ([0; VOTERS_ON_STACK], 0);
        for (value, voter) in few.iter_mut().zip(&mut *voters) {
            (*value, count) = (reached(voter), count + 1);
        }
        if count < VOTERS_ON_STACK {
            return reached_by_majority(&mut few[..count], count);
        }
        let mut values: Vec<u64> = few.into_iter().chain(voters.map(&reached)).collect();
        let voters = values.len();
        reached_by_majority(&mut values, voters)
    };
    let incoming = by_majority_of(&mut configuration.voters());
    if configuration.joint {
        incoming.min(by_majority_of(&mut configuration.outgoing_voters()))
    } else {
        incoming
    }
}

/// Size of a majority of `voters`.
pub(crate) fn majority(voters: usize) -> usize {
    voters / 2 + 1
}

/// The largest value that a majority of `voters` has reached. `reached` has one value for each voter heard from; the others count
/// as 0. Sorts `reached`.
///
/// Sorting each time costs a few nanoseconds for a handful of voters. Faster incremental schemes have led other implementations
/// to commit without a quorum.
pub(crate) fn reached_by_majority(reached: &mut [u64], voters: usize) -> u64 {
    assert!(reached.len() <= voters, "{} voters cannot report {} values", voters, reached.len());
    reached.sort_unstable_by(|a, b| b.cmp(a));
    reached.get(majority(voters) - 1).copied().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::super::membership::Member;
    use super::*;

    #[test]
    fn a_majority_is_more_than_half() {
        for (voters, expected) in [(1, 1), (2, 2), (3, 2), (4, 3), (5, 3), (6, 4), (7, 4), (9, 5)] {
            assert_eq!(majority(voters), expected, "of {voters}");
        }
    }

    proptest! {
        #![proptest_config(testkit::properties(256))]

        /// Compares with brute force: the largest value that enough voters have reached.
        #[test]
        fn equals_counting_by_hand(mut reached in prop::collection::vec(0_u64..20, 0..9), silent in 0_usize..5) {
            let voters = (reached.len() + silent).max(1);
            let expected = (0..20)
                .rev()
                .find(|candidate| {
                    let count = reached.iter().filter(|value| *value >= candidate).count();
                    // Every voter has reached 0, also those not heard from.
                    *candidate == 0 || 2 * count > voters
                })
                .unwrap_or(0);
            prop_assert_eq!(reached_by_majority(&mut reached, voters), expected);
        }

        /// Compares with brute force: the largest value that more than half of each set of voters has reached.
        #[test]
        fn a_joint_quorum_is_a_majority_of_both_sets(
            members in prop::collection::vec((0_u64..12, any::<bool>(), any::<bool>()), 1..9),
            joint in any::<bool>(),
        ) {
            // A configuration has at least one voter.
            let member = |at: usize, voter: bool, outgoing: bool| Member {
                voter: voter || at == 0,
                outgoing_voter: outgoing || at == 0,
                ..Member::default()
            };
            let configuration = Configuration {
                members: (members.iter().enumerate())
                    .map(|(at, (_, voter, outgoing))| (NodeId(at as u64), member(at, *voter, *outgoing)))
                    .collect(),
                joint,
                ..Configuration::default()
            };
            let reached = |id: NodeId| members[id.0 as usize].0;
            let most_have = |candidate: u64, votes: &dyn Fn(&Member) -> bool| {
                let voters = configuration.members.iter().filter(|(_, member)| votes(member));
                let (all, enough) = voters.fold((0, 0), |(all, enough), (id, _)| {
                    (all + 1, enough + usize::from(reached(*id) >= candidate))
                });
                2 * enough > all
            };
            let expected = (0..12).rev().find(|candidate| {
                most_have(*candidate, &|member| member.voter)
                    && (!joint || most_have(*candidate, &|member| member.outgoing_voter))
            });
            prop_assert_eq!(Some(reached_by_quorum(&configuration, reached)), expected);
        }
    }
}
