//! What a run does not draw although its store and its place offer it, because a correct store need not survive it.
//!
//! The rule that refuses an episode also has the sentence by which a hunt names the gap.

use super::limits::Limits;
use crate::fault::episode::{Episode, NodeSelector, Step};
use crate::fault::{Data, NodeEffects, Process};
use crate::store::Capability;

pub(super) struct Exclusion {
    /// What is never drawn.
    pub(super) what: &'static str,
    /// Why, or what would allow it.
    pub(super) why: &'static str,
    /// What a store has to offer for the exclusion to be worth naming.
    pub(super) concerns: Capability,
    pub(super) applies: fn(&Limits<'_>) -> bool,
    pub(super) refuses: fn(&Limits<'_>, &Episode) -> bool,
}

pub(super) const EXCLUSIONS: &[Exclusion] = &[
    Exclusion {
        what: "a fault of a clock with `lease-reads`",
        why: "a lease does not survive a jump, and even a small drift ends with one",
        concerns: Capability::Clocks,
        applies: |limits| stores::raft::relies_on_clocks(&limits.scenario.cluster.settings()),
        refuses: |_, episode| has(episode, |effects| effects.skews_clocks),
    },
    Exclusion {
        what: "damaged files, failed syncs, and a node that is restored from a backup",
        why: "the store file does not say `survives_damage`",
        concerns: Capability::Kill,
        applies: |limits| !limits.store.survives_damage,
        refuses: |limits, episode| episode.steps.iter().any(|step| limits.alters_data(step)),
    },
    Exclusion {
        what: "damage to another node than n1",
        why: "a majority has to keep all its data",
        concerns: Capability::Kill,
        applies: |limits| limits.store.survives_damage,
        refuses: |limits, episode| {
            let mut altering = episode.steps.iter().filter(|step| limits.alters_data(step));
            altering.any(|step| !is_aimed_at_d(step))
        },
    },
    Exclusion {
        what: "a restore from a backup without a restart since the copy, or beside another fault than a transfer or a snapshot",
        why: "only a node that has met a later start can surely tell that a copy is old",
        concerns: Capability::Copies,
        applies: |limits| limits.store.survives_damage,
        refuses: |_, episode| {
            let lasting: Vec<_> = episode
                .steps
                .iter()
                .filter(|step| step.kind.is_lasting())
                .collect();
            let is_restarted = matches!(lasting[..], [restore, restart]
                if restart.kind.node_effects().process == Process::Ends && is_aimed_at_d(restore) && is_aimed_at_d(restart));
            has(episode, |effects| effects.data == Data::Restored) && !is_restarted
        },
    },
    Exclusion {
        what: "a removal in one episode with damage, or with a move to another address",
        why: "together, they could leave no majority that has all data and can be reached",
        concerns: Capability::Removal,
        applies: |_| true,
        refuses: |limits, episode| {
            has(episode, |effects| effects.removes_member) && limits.endangers_removal(episode)
        },
    },
    Exclusion {
        what: "the end of a process while more than a minority is disturbed",
        why: "the store file says `survives_total_outages: false`",
        concerns: Capability::Kill,
        applies: |limits| !limits.store.survives_total_outages,
        refuses: |limits, episode| !limits.leaves_a_majority(episode),
    },
    Exclusion {
        what: "slow links or disks throughout a run",
        why: "the store file says `survives_delays: false`",
        concerns: Capability::PeerLinks,
        applies: |limits| !limits.store.survives_delays,
        // No background is drawn.
        refuses: |_, _| false,
    },
    Exclusion {
        what: "slow disks throughout a run",
        why: "the store file says `survives_slow_disks: false`",
        concerns: Capability::SlowSyncs,
        applies: |limits| limits.store.survives_delays && limits.spares_disks(),
        // They are left out of the background.
        refuses: |_, _| false,
    },
];

/// Whether a step hits only the node that may be damaged.
fn is_aimed_at_d(step: &Step) -> bool {
    let mut targets = step.sides().flat_map(|side| &side.0);
    targets.all(|who| matches!(who, NodeSelector::Role(role) if role == "d"))
}

/// Whether a step of the episode has such effects.
pub(super) fn has(episode: &Episode, is_meant: impl Fn(NodeEffects) -> bool) -> bool {
    episode
        .steps
        .iter()
        .any(|step| is_meant(step.kind.node_effects()))
}
