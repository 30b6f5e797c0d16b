//! Fits a scenario to its store: what the store lacks is left out and named, and never held against it.

use storefile::guarantees::Allows;
use storefile::model::Operation;

use super::{Faults, Group, Mix, Scenario, Share, Target};
use crate::fault::episode::NodeSelector;
use crate::fault::needs_leader;
use crate::store::{Assumption, Capability};

impl Scenario {
    /// The operations and the auxiliary clients that the store lacks. Empty unless a user's file describes the store.
    pub fn lacks_of_load(&self) -> Vec<&'static str> {
        let store = &self.cluster.target;
        if store.user_file().is_none() {
            return Vec::new();
        }
        let operations = [
            ("cas", self.offers(Operation::Cas)),
            ("create", self.offers(Operation::Create)),
            ("delete", self.offers(Operation::Delete)),
        ];
        let clients = self.workload.auxiliary_clients();
        let clients = clients.map(|(name, capability, _)| (name, store.offers(capability)));
        let lacks = operations.into_iter().chain(clients).filter(|(_, is_offered)| !is_offered);
        lacks.map(|(name, _)| name).collect()
    }

    /// Whether nothing is left of the load without the operations that the store lacks. Groups need one that writes.
    pub(super) fn lacks_whole_load(&self) -> bool {
        let workload = &self.workload;
        if workload.groups.is_empty() {
            return self.offered(workload.mix.value).total() == 0 && workload.mix.total() > 0;
        }
        let groups = || workload.groups.iter().filter(|group| group.is_anywhere(self.cluster.nodes.value));
        groups().any(|group| group.mix.has_values())
            && !groups().any(|group| self.offered(group.mix.value).has_values())
    }

    /// A mix without the operations that the store lacks.
    fn offered(&self, mix: Mix) -> Mix {
        let weight = |operation, weight| if self.offers(operation) { weight } else { 0 };
        Mix {
            // Without `cas`, each swap tries to create its key.
            cas: weight(Operation::Cas, mix.cas).max(weight(Operation::Create, mix.cas)),
            delete: weight(Operation::Delete, mix.delete),
            ..mix
        }
    }

    fn offers(&self, operation: Operation) -> bool {
        let file = self.cluster.target.file();
        file.is_none_or(|file| file.operations().contains(&operation))
    }

    /// Whether faults that aim at a role hit a random node instead.
    pub(super) fn ignores_roles(&self) -> bool {
        let store = &self.cluster.target;
        !store.assumes(Assumption::SuitableScenarios) && !store.offers(Capability::Leader)
    }

    /// What a user has to know if faults that aim at a role are going to hit a random node.
    pub fn note_on_roles(&self) -> Option<String> {
        let listed = self.faults.iter().filter_map(|fault| Some(fault.target?.value));
        let roles = self.episodes.iter().flat_map(|episode| episode.roles.values().map(|nodes| &nodes.value));
        let names = roles.chain(self.steps().flat_map(|step| step.sides())).flat_map(|nodes| &nodes.0);
        let in_episodes = names.filter_map(|who| match who {
            NodeSelector::Target(target) => Some(*target),
            _ => None,
        });
        (self.ignores_roles() && listed.chain(in_episodes).any(needs_leader)).then(|| {
            format!(
                "{} reports no roles, so faults that aim at the leader or a follower hit a node that the seed chooses; \
                 `status` or `leader` in its store file would tell them apart",
                self.cluster.target.value
            )
        })
    }

    /// The scenario with keys that are written once, if it overwrites all its keys and its store may answer with stale reads. Otherwise no
    /// read could show a loss.
    pub fn showing_losses(mut self) -> Scenario {
        let may_be_stale = self.weakest_guarantees(&self.given_settings(&[])).allows(Allows::StaleReads);
        if may_be_stale && self.workload.groups.is_empty() && !matches!(self.faults, Faults::Episodes(_)) {
            self.workload.fresh_keys.get_or_insert(Share(50).into());
        }
        self
    }

    /// The scenario as its store can run it. Its record then claims nothing that was not done.
    pub(super) fn fitted(mut self) -> Scenario {
        if self.workload.groups.is_empty() {
            self.workload.mix.value = self.offered(self.workload.mix.value);
        }
        let mut groups = std::mem::take(&mut self.workload.groups);
        for group in &mut groups {
            group.mix.value = self.offered(group.mix.value);
        }
        let has_fresh_keys = groups.iter().any(Group::writes_fresh_keys);
        groups.retain(|group| group.mix.total() > 0 && (has_fresh_keys || group.keys.shared().is_some()));
        self.workload.groups = groups;
        let addition = "In this run, random nodes stand in for the leader and the followers.";
        // The steps of episodes keep their roles, and a recorded scenario is fitted again.
        if self.note_on_roles().is_some() && !self.about.contains(addition) {
            self.about = format!("{} {addition}", self.about).trim_start().to_owned();
        }
        if self.ignores_roles()
            && let Faults::Listed(faults) = &mut self.faults
        {
            let targets = faults.iter_mut().filter_map(|fault| Some(&mut fault.value.target.as_mut()?.value));
            for target in targets.filter(|target| needs_leader(**target)) {
                *target = Target::Random;
            }
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use storefile::StoreFile;

    use super::*;
    use crate::file::{INCLUDED, Store};

    /// A store that only reads and writes, with this last argument.
    fn bare(argument: &str) -> Store {
        let text = format!(
            "name: bare\nports: [api]\nnode: {{ command: [bare, '{{api}}', '{argument}'] }}\nclient: {{ command: [client] }}\n"
        );
        Store::File(StoreFile::parse(Path::new("/bare.yaml"), &text).unwrap())
    }

    /// The built-in scenarios that this store cannot run.
    fn skipped(store: &Store) -> Vec<&'static str> {
        let mut skipped = Vec::new();
        for included in INCLUDED {
            match included.load(Some(store)) {
                Err(error) if error.lack().is_some() => skipped.push(included.name),
                loaded => {
                    let run = loaded.unwrap().for_run(None, 1);
                    let groups = run.workload.groups.iter().map(|group| group.mix.value);
                    for mix in groups.chain(run.workload.groups.is_empty().then_some(run.workload.mix.value))
                    {
                        assert_eq!((mix.cas, mix.delete), (0, 0));
                    }
                    assert!(!run.expand().iter().any(|fault| needs_leader(fault.target)));
                    assert_eq!(Scenario::parse(included.name, &run.to_yaml()).unwrap(), run);
                }
            }
        }
        skipped
    }

    #[test]
    fn a_store_that_only_reads_and_writes_runs_the_scenarios_that_redis_runs() {
        let by_redis =
            INCLUDED.iter().filter(|one| one.load(Some(&Store::built_in("redis").unwrap())).is_err());
        let mut expected: Vec<&str> = by_redis.map(|one| one.name).collect();
        // Redis takes snapshots on request.
        expected.push("lagging-follower");
        expected.sort_unstable();
        assert_eq!(skipped(&bare("{data}")), expected);
        expected.extend([
            "bit-flip",
            "disk-errors",
            "disk-full",
            "disk-stall",
            "misdirected-write",
            "old-backup",
            "power-loss-all",
            "power-loss-torn",
            "slow-disk",
        ]);
        expected.sort_unstable();
        assert_eq!(skipped(&bare("in-memory")), expected);
    }

    #[test]
    fn no_seed_aims_at_a_role_that_the_store_does_not_report() {
        let text = "name: a\nduration: 60s\nfaults: random";
        let scenario = Scenario::parse_for("a", text, Some(&bare("{data}"))).unwrap();
        for seed in 0..100 {
            let plan = scenario.drawn(seed).expand();
            assert!(!plan.iter().any(|fault| needs_leader(fault.target)), "seed {seed}");
        }
    }

    #[test]
    fn what_is_left_out_is_named() {
        let load =
            |rest: &str| Scenario::parse_for("a", &format!("name: a\nduration: 9s\n{rest}"), Some(&bare("")));
        let scenario =
            load("workload: { watches: 2 }\nfaults: [kill: { target: leader, at: 1s, for: 1s }]").unwrap();
        let lacks = ["cas", "create", "delete", "watches", "scans", "sessions"];
        assert_eq!(scenario.lacks_of_load(), lacks);
        assert!(scenario.note_on_roles().unwrap().starts_with("bare reports no roles"));
        let about = scenario.clone().fitted().about;
        assert!(about.contains("random nodes stand in"));
        assert_eq!(Scenario { about: about.clone(), ..scenario }.fitted().about, about);
        for (rest, why) in [
            ("workload: { mix: { cas: 1 } }", "bare has none of the operations in the mix"),
            (
                "workload: { groups: [{ mix: { cas: 1 } }, { mix: { get: 1 } }] }",
                "bare has none of the operations in the mix",
            ),
            ("faults: [kill: { target: n1, at: 1s, for: 1s, when: leader == n1 }]", "`when` needs a leader"),
        ] {
            let error = load(rest).unwrap_err();
            assert!(error.lack().is_some_and(|lack| lack.contains(why)), "{error}");
        }
    }
}
