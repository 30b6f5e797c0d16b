//! What a run does not draw although its store and its place offer it. This is the only such list, and a hunt prints it.
//!
//! A rule is there because a correct store need not survive what it refuses, or because the store file says so.

use judge::fault::{Data, NodeEffects, Process};

use super::draft::DAMAGED;
use super::limits::Limits;
use crate::fault::episode::{Episode, NodeSelector, Step};
use crate::store::Capability;

/// A lease of the reference store holds while no clock runs 10 % faster than another.
const LEASE_DRIFT_PERCENT_MAX: f64 = 9.0;

pub(super) struct Exclusion {
    /// What is never drawn.
    pub(super) what: &'static str,
    /// Why, or what would allow it.
    pub(super) why: &'static str,
    /// What a store has to offer for the exclusion to be worth naming.
    pub(super) concerns: Capability,
    /// Whether the rule is one for this store. What a run has drawn must not matter here, because a hunt names the rules of all its runs.
    pub(super) applies: fn(&Limits<'_>) -> bool,
    pub(super) refuses: fn(&Limits<'_>, &Episode) -> bool,
}

pub(super) const EXCLUSIONS: &[Exclusion] = &[
    Exclusion {
        what: "with `lease-reads`: a drift of more than 9 %, or a fault of a clock beside another or beside a pause",
        why: "a lease needs clocks that run within 10 % of each other, and a paused leader cannot notice that its clock was set back",
        concerns: Capability::Clocks,
        applies: has_leases,
        refuses: |limits, episode| {
            let drifts =
                Vec::from_iter(episode.steps.iter().filter_map(|step| Some(step.kind.skew()?.1.0.abs())));
            let is_safe = match drifts[..] {
                [] => true,
                [drift] => {
                    drift <= LEASE_DRIFT_PERCENT_MAX
                        && !has(episode, |effects| effects.process == Process::Paused)
                }
                _ => false,
            };
            uses_leases(limits) && !is_safe
        },
    },
    Exclusion {
        what: "damaged files, failed syncs, and a node that is restored from a backup",
        why: "the store file does not say `survives_damage`, and refuses `bit-flip`",
        concerns: Capability::Kill,
        applies: |limits| !limits.store.survives_damage,
        refuses: |limits, episode| episode.steps.iter().any(|step| limits.alters_data(step)),
    },
    Exclusion {
        what: "a node that is restored from a backup",
        why: "the store file does not say `survives_damage`",
        concerns: Capability::Copies,
        applies: |limits| limits.store.survives_damage && !promises_to_survive_damage(limits),
        // The run has no `restores`.
        refuses: |_, _| false,
    },
    Exclusion {
        what: "damage to more than a minority of the nodes of a run, or to more than one if it removes members",
        why: "a majority has to keep all its data",
        concerns: Capability::Kill,
        applies: |limits| limits.store.survives_damage,
        refuses: damages_another_than_d,
    },
    Exclusion {
        what: "in the simulator, a torn write during the start of a node whose log is damaged",
        why: "the node could not tell how far its log went, and would refuse to start",
        concerns: Capability::Membership,
        applies: |limits| limits.store.survives_damage,
        // The simulator interrupts starts by itself.
        refuses: |_, _| false,
    },
    Exclusion {
        what: "a restore from a backup without a restart since the copy, before the cluster is whole, or beside any fault but a transfer or a snapshot",
        why: "only a node that has met a later start can surely tell that a copy is old",
        concerns: Capability::Copies,
        applies: |limits| limits.store.survives_damage && promises_to_survive_damage(limits),
        refuses: |_, episode| {
            let lasting = Vec::from_iter(episode.steps.iter().filter(|step| step.kind.is_lasting()));
            let is_restarted = matches!(lasting[..], [restore, restart]
                if restart.kind.node_effects().process == Process::Ends && is_aimed_at_d(restore) && is_aimed_at_d(restart));
            has(episode, |effects| effects.data == Data::Restored) && !(is_restarted && episode.wait)
        },
    },
    Exclusion {
        what: "damage in one episode with removals that leave fewer than three voters",
        why: "without the damaged node, the others would be no majority",
        concerns: Capability::Removal,
        applies: |limits| limits.store.survives_damage,
        refuses: |limits, episode| {
            let removals = count(episode, |effects| effects.removes_member);
            removals > 0
                && limits.nodes() < removals + 3
                && episode.steps.iter().any(|step| limits.alters_data(step))
        },
    },
    Exclusion {
        what: "the removal or the move of all nodes at once",
        why: "no node would be left at an address that another knows",
        concerns: Capability::Removal,
        applies: |_| true,
        refuses: |limits, episode| {
            let moved = count(episode, |effects| effects.changes_address || effects.removes_member);
            // The last node of the episode before may not have told its address yet.
            limits.nodes() > 1 && moved > 0 && moved + usize::from(!episode.wait) >= limits.nodes()
        },
    },
    Exclusion {
        what: "the end of a process while more than a minority is disturbed, and an episode that does not wait for the cluster",
        why: "the store file says `survives_total_outages: false`",
        concerns: Capability::Kill,
        applies: |limits| !limits.store.survives_total_outages,
        // Nodes that are still down would count towards an outage.
        refuses: |limits, episode| !episode.wait || !limits.leaves_a_majority(episode),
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
        applies: |limits| limits.store.survives_delays && !limits.store.survives_slow_disks,
        // They are left out of the background.
        refuses: |_, _| false,
    },
    Exclusion {
        what: "the restart of a single node while another joins it",
        why: "its process would refuse to start with --single-node",
        concerns: Capability::Membership,
        applies: |_| true,
        // The linter refuses it.
        refuses: |_, _| false,
    },
];

/// A hunt damages other stores too.
fn promises_to_survive_damage(limits: &Limits<'_>) -> bool {
    limits.scenario.cluster.target.file().is_none_or(|file| file.episodes.survives_damage)
}

fn has_leases(limits: &Limits<'_>) -> bool {
    limits.scenario.tolerance().is_reference
}

fn uses_leases(limits: &Limits<'_>) -> bool {
    stores::raft::relies_on_clocks(&limits.scenario.cluster.settings())
}

fn damages_another_than_d(limits: &Limits<'_>, episode: &Episode) -> bool {
    let mut altering = episode.steps.iter().filter(|step| limits.alters_data(step));
    altering.any(|step| !is_aimed_at_d(step))
}

/// Whether a step hits only the node that may be damaged.
fn is_aimed_at_d(step: &Step) -> bool {
    let mut targets = step.sides().flat_map(|side| &side.0);
    targets.all(|who| matches!(who, NodeSelector::Role(role) if role == DAMAGED))
}

/// How many steps of the episode have such effects.
fn count(episode: &Episode, is_meant: impl Fn(NodeEffects) -> bool) -> usize {
    let effects = episode.steps.iter().map(|step| step.kind.node_effects());
    effects.filter(|effects| is_meant(*effects)).count()
}

/// Whether any has.
fn has(episode: &Episode, is_meant: impl Fn(NodeEffects) -> bool) -> bool {
    count(episode, is_meant) > 0
}
