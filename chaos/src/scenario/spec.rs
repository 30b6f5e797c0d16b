//! [`ScenarioSpec`], which holds any scenario, and shows its released parts as fields.

use std::collections::BTreeMap;
use std::ops::Deref;
use std::path::Path;

use harness::scenario as working;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    ChecksSpec, Demands, Fault, Generator, PlannedFault, Problem, RandomKind, ScenarioError, Setting, Span,
    Spanned, Store, WorkloadSpec,
};
use crate::convert::{Frozen, NeedsSpec, syntax_of_working_type};

/// A run of a cluster under load and faults, and the checks that it must pass.
///
/// What a file has beyond these fields, such as episodes or a kind of fault without a variant of [`Fault`], is kept, written and run as
/// well. Its [`Demands`] are not: pass them beside the scenario.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct ScenarioSpec {
    /// Name of the scenario and of its run folder: lower-case letters, digits and hyphens.
    pub name: Spanned<String>,
    /// What the scenario tests, in one sentence.
    pub about: String,
    /// The cluster to start.
    pub cluster: Cluster,
    /// The operations of the clients.
    pub workload: WorkloadSpec,
    /// How long the load lasts. With episodes, the time in which they have to fit.
    pub duration: Spanned<Span>,
    /// The seed of everything random. By default, each run draws one.
    pub seed: Option<u64>,
    /// The faults of the released kinds.
    pub faults: FaultsSpec,
    /// What the run must satisfy.
    pub checks: ChecksSpec,
    /// The whole scenario as it was made. The public fields take precedence.
    original: Box<working::Scenario>,
}

/// The cluster to start.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Cluster {
    /// Number of nodes, 1 to 9.
    pub nodes: Spanned<u32>,
    /// The store to run.
    pub target: Spanned<Store>,
    /// Settings of the store, by the names in its own documentation, such as `appendonly: yes` for Redis. Flags of `raft`
    /// and `etcd` are written without their dashes.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub with: BTreeMap<String, Spanned<Setting>>,
}

/// The faults of a scenario. Derefs to the list, which is empty for random faults until they are drawn.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub enum FaultsSpec {
    /// A list, in any order.
    Listed(Vec<Spanned<Fault>>),
    /// Drawn from the seed: see [`ScenarioSpec::drawn`].
    Random,
    /// Drawn from the seed, from these kinds only.
    RandomOf(Vec<Spanned<RandomKind>>),
    /// Episodes that are drawn from the seed, with all else that the scenario leaves open.
    Episodes(Generator),
}

impl ScenarioSpec {
    /// Reads and validates a scenario file.
    pub fn load(path: &Path) -> Result<ScenarioSpec, ScenarioError> {
        Self::load_for(path, None)
    }

    /// Like [`ScenarioSpec::load`], but replaces the store if one is given.
    pub fn load_for(path: &Path, store: Option<&Store>) -> Result<ScenarioSpec, ScenarioError> {
        working::Scenario::load_for(path, store.map(Store::to_working).as_ref()).map(Self::of)
    }

    /// Parses and validates a scenario; `file` is its name in messages, and the path of a store file starts at its directory.
    pub fn parse(file: &str, text: &str) -> Result<ScenarioSpec, ScenarioError> {
        Self::parse_for(file, text, None)
    }

    /// Like [`ScenarioSpec::parse`], but replaces the store if one is given.
    pub fn parse_for(file: &str, text: &str, store: Option<&Store>) -> Result<ScenarioSpec, ScenarioError> {
        working::Scenario::parse_for(file, text, store.map(Store::to_working).as_ref()).map(Self::of)
    }

    /// The JSON Schema of scenario files, for completion and checks in editors.
    pub fn schema() -> serde_json::Value {
        working::Scenario::schema()
    }

    /// The scenario with the random faults or episodes of this seed written out.
    pub fn drawn(&self, seed: u64) -> ScenarioSpec {
        Self::of(self.to_working().drawn(seed))
    }

    /// Every injection of the field `faults`, ordered by time and then by position in that list.
    pub fn expand(&self) -> Vec<PlannedFault> {
        let mut scenario = self.to_working();
        scenario.faults = self.faults.to_working();
        let convert = |planned| {
            let source = Fault::from_working(scenario.source_of(planned));
            PlannedFault::of(planned, source.expect("a released fault has released parts"))
        };
        scenario.expand().iter().map(convert).collect()
    }

    /// Whether the faults have yet to be [drawn](ScenarioSpec::drawn).
    pub fn has_random_faults(&self) -> bool {
        self.to_working().has_random_faults()
    }

    /// Writes the scenario with every default, except for the checks that would be [`Demands`] then. Parsing the result gives an equal
    /// value.
    pub fn to_yaml(&self) -> String {
        self.to_working().to_yaml()
    }

    /// Whether reads must be linearizable. If not, a stale read is no violation.
    pub fn wants_fresh_answers(&self) -> bool {
        self.to_working().wants_fresh_answers()
    }

    /// The warnings about this scenario; show them with [`Problem::render`].
    pub fn warnings(&self) -> Vec<Problem> {
        self.to_working().warnings()
    }

    fn of(scenario: working::Scenario) -> ScenarioSpec {
        ScenarioSpec {
            original: Box::new(scenario.clone().demanding(Demands::default())),
            name: scenario.name,
            about: scenario.about,
            cluster: Cluster::of(scenario.cluster),
            workload: scenario.workload,
            duration: scenario.duration,
            seed: scenario.seed,
            faults: FaultsSpec::released_among(scenario.faults).0,
            checks: scenario.checks,
        }
    }
}

impl Frozen for ScenarioSpec {
    type Working = working::Scenario;

    fn to_working(&self) -> working::Scenario {
        let own = self.clone();
        let mut scenario = *own.original;
        scenario.name = own.name;
        scenario.about = own.about;
        own.cluster.overwrite(&mut scenario.cluster);
        scenario.workload = own.workload;
        scenario.duration = own.duration;
        scenario.seed = own.seed;
        scenario.faults = match (&own.faults, scenario.faults) {
            (FaultsSpec::Listed(faults), working::Faults::Listed(original)) => {
                working::Faults::Listed(merged(faults, original))
            }
            (FaultsSpec::RandomOf(kinds), working::Faults::RandomOf(original)) => {
                working::Faults::RandomOf(merged(kinds, original))
            }
            (replaced, _) => replaced.to_working(),
        };
        scenario.checks = own.checks;
        scenario
    }

    fn from_working(scenario: working::Scenario) -> Result<ScenarioSpec, NeedsSpec> {
        Ok(Self::of(scenario))
    }
}

impl PartialEq for ScenarioSpec {
    fn eq(&self, other: &ScenarioSpec) -> bool {
        self.to_working() == other.to_working()
    }
}

impl Cluster {
    /// The settings of the store as texts.
    pub fn settings(&self) -> BTreeMap<String, String> {
        let mut cluster = working::Cluster::default();
        self.clone().overwrite(&mut cluster);
        cluster.settings()
    }

    fn of(cluster: working::Cluster) -> Cluster {
        Cluster {
            nodes: cluster.nodes,
            target: cluster.target.with_value(Store::of(&cluster.target)),
            with: cluster.with,
        }
    }

    fn overwrite(self, cluster: &mut working::Cluster) {
        cluster.nodes = self.nodes;
        cluster.target = self.target.with_value(self.target.to_working());
        cluster.with = self.with;
    }
}

impl Default for Cluster {
    fn default() -> Cluster {
        Cluster::of(working::Cluster::default())
    }
}

impl FaultsSpec {
    /// The faults of the released kinds, and the errors about the others.
    fn released_among(faults: working::Faults) -> (FaultsSpec, Vec<NeedsSpec>) {
        let mut errors = Vec::new();
        let faults = match faults {
            working::Faults::Listed(faults) => FaultsSpec::Listed(released(faults, &mut errors)),
            working::Faults::Random => FaultsSpec::Random,
            working::Faults::RandomOf(kinds) => FaultsSpec::RandomOf(released(kinds, &mut errors)),
            working::Faults::Episodes(generator) => FaultsSpec::Episodes(generator),
        };
        (faults, errors)
    }
}

impl Frozen for FaultsSpec {
    type Working = working::Faults;

    fn to_working(&self) -> working::Faults {
        match self {
            FaultsSpec::Listed(faults) => working::Faults::Listed(merged(faults, Vec::new())),
            FaultsSpec::Random => working::Faults::Random,
            FaultsSpec::RandomOf(kinds) => working::Faults::RandomOf(merged(kinds, Vec::new())),
            FaultsSpec::Episodes(generator) => working::Faults::Episodes(generator.clone()),
        }
    }

    fn from_working(faults: working::Faults) -> Result<FaultsSpec, NeedsSpec> {
        let (faults, errors) = Self::released_among(faults);
        errors.into_iter().next().map_or(Ok(faults), Err)
    }
}

impl Default for FaultsSpec {
    fn default() -> Self {
        FaultsSpec::Listed(Vec::new())
    }
}

impl Deref for FaultsSpec {
    type Target = [Spanned<Fault>];

    fn deref(&self) -> &[Spanned<Fault>] {
        match self {
            FaultsSpec::Listed(faults) => faults,
            FaultsSpec::Random | FaultsSpec::RandomOf(_) | FaultsSpec::Episodes(_) => &[],
        }
    }
}

syntax_of_working_type!(ScenarioSpec, FaultsSpec);

/// The items that the frozen type can hold. Adds an error for each other one.
fn released<T: Frozen>(items: Vec<Spanned<T::Working>>, errors: &mut Vec<NeedsSpec>) -> Vec<Spanned<T>> {
    let mut released = Vec::new();
    for item in items {
        let location = item.with_value(());
        match T::from_working(item.value) {
            Ok(value) => released.push(location.with_value(value)),
            Err(error) => errors.push(error),
        }
    }
    released
}

/// The `released` items, and at their former indexes the items of the `original` list that the frozen type cannot hold.
fn merged<T: Frozen<Working: Clone>>(
    released: &[Spanned<T>],
    original: Vec<Spanned<T::Working>>,
) -> Vec<Spanned<T::Working>> {
    let mut all: Vec<_> = released
        .iter()
        .map(|item| item.with_value(item.to_working()))
        .collect();
    for (index, item) in original.into_iter().enumerate() {
        if T::from_working(item.value.clone()).is_err() {
            all.insert(index.min(all.len()), item);
        }
    }
    all
}
