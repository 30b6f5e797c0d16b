//! What may stop a run: only a violation that no guarantee, no fault and no doubt about an adapter can excuse, whatever happens later.

use judge::fault::{Data, Process};
use record::EvidenceLevel;
use scenario::Scenario;
use storefile::Adapter;
use storefile::guarantees::Guarantees;

use super::values::ValueRules;

/// The checks that may stop a run. By default, none does.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(in crate::run) struct Grounds {
    /// The order of the indexes in the responses.
    pub(super) indexes: bool,
    /// The invariants of Raft.
    pub(super) invariants: bool,
    /// Two leaders in one term, by the `status` of an adapter.
    pub(super) reported_leaders: bool,
    /// The values that reads return.
    pub(super) values: Option<ValueRules>,
}

impl Grounds {
    pub(in crate::run) fn of(scenario: &Scenario, guarantees: &Guarantees, keep_going: bool) -> Grounds {
        let store = &scenario.cluster.target;
        let may_not_survive =
            !guarantees.survives_damage && scenario.has_fault(|effects| effects.data != Data::Kept);
        // These checks do not know which nodes are damaged.
        let may_differ = !store.injects_own_faults()
            && scenario.has_fault(|effects| effects.data == Data::Damaged)
            || scenario.needs_tracer() && scenario.has_fault(|effects| effects.fails_syncs);
        if keep_going || may_not_survive || may_differ || scenario.demands.evidence() != EvidenceLevel::All {
            return Grounds::default();
        }
        // Only the whole record shows whether an allowance applies.
        let is_strict = !guarantees.may_excuse(scenario.cuts_power());
        let adapter = store.file().and_then(Adapter::of);
        let has_outages = scenario.has_fault(|effects| {
            effects.process != Process::Runs || effects.removes_member || effects.fails_calls
        });
        // The indexes of the reference store show more than its values.
        let file = store.file().filter(|_| scenario.checks.linearizable);
        Grounds {
            indexes: is_strict && adapter.is_none() && scenario.wants_fresh_answers(),
            invariants: is_strict && adapter.is_none(),
            reported_leaders: is_strict && adapter.is_some() && scenario.checks.one_leader_per_term,
            values: file.map(|file| ValueRules {
                forbids_stale_reads: is_strict,
                trusts_errors: adapter.as_ref().is_none_or(|adapter| adapter.trusts_errors),
                // Only a program can answer for a node that is down.
                trusts_acknowledgements: file.client.command.is_none() || !has_outages,
                keeps_keys: true,
            }),
        }
    }

    /// The same for a store that `can_evict` keys. It may begin at any time, so only the whole record shows whether it has.
    pub(in crate::run) fn with_evictions(self, can_evict: bool) -> Grounds {
        Grounds { values: self.values.map(|rules| ValueRules { keeps_keys: !can_evict, ..rules }), ..self }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn grounds(store: &str, fault: &str, keep_going: bool) -> Grounds {
        let text = format!(
            "name: a\nduration: 30s\ncluster: {{ target: {store} }}\nfaults: [{fault}: {{ target: n1, at: 5s, for: 2s }}]"
        );
        let scenario = Scenario::parse("a.yaml", &text).expect("it is valid");
        Grounds::of(&scenario, &scenario.guarantees(&scenario.given_settings(&[])), keep_going)
    }

    #[test]
    fn nothing_that_a_manual_or_a_fault_may_excuse_stops_a_run() {
        let stops = |one: Grounds| {
            [one.indexes, one.invariants, one.values.is_some_and(|rules| rules.forbids_stale_reads)]
        };
        assert_eq!(stops(grounds("etcd", "kill", false)), [true; 3]);
        assert_eq!(stops(grounds("redis", "kill", false)), [false; 3]);
        assert_eq!(grounds("etcd", "backup-restore", false), Grounds::default());
        assert_eq!(grounds("etcd", "kill", true), Grounds::default());
    }
}
