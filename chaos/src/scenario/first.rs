//! The scenario types of the first releases, which programs can build with literals. They convert to and from their successors.

use std::ops::Deref;
use std::path::Path;

use loadgen::Reads;
use serde::Serialize;
use serde_json::{Value, json};

use super::{
    ChecksSpec, Cluster, Fault, FaultsSpec, LostWrites, Mix, Pace, PlannedFault, Problem, RandomKind, Rate,
    ScenarioError, ScenarioSpec, Share, Span, Spanned, Store, Within, WorkloadSpec,
};
use crate::convert::{Frozen, NeedsSpec, syntax_of_working_type};

/// A scenario without groups of clients, episodes and limits on latency. [`ScenarioSpec`] holds any scenario, and explains the fields.
#[derive(Debug, Clone, PartialEq)]
#[expect(missing_docs, reason = "documented at the successor")]
pub struct Scenario {
    pub name: Spanned<String>,
    pub about: String,
    pub cluster: Cluster,
    pub workload: Workload,
    pub duration: Spanned<Span>,
    pub seed: Option<u64>,
    pub faults: Faults,
    pub checks: Checks,
}

/// The workload of a [`Scenario`]. [`WorkloadSpec`] explains the fields.
#[derive(Debug, Clone, PartialEq)]
#[expect(missing_docs, reason = "documented at the successor")]
pub struct Workload {
    pub mix: Spanned<Mix>,
    pub keys: Spanned<u32>,
    pub clients: Spanned<u32>,
    pub rate: Option<Spanned<Rate>>,
    pub closed: Spanned<bool>,
    pub value_size: Spanned<u32>,
    pub timeout: Spanned<Span>,
    pub reads: Reads,
    pub watches: Spanned<u32>,
    pub scans: Spanned<u32>,
    pub sessions: Spanned<u32>,
}

/// The faults of a [`Scenario`]. [`FaultsSpec`] explains the variants.
#[derive(Debug, Clone, PartialEq)]
#[expect(missing_docs, reason = "documented at the successor")]
pub enum Faults {
    Listed(Vec<Spanned<Fault>>),
    Random,
    RandomOf(Vec<Spanned<RandomKind>>),
}

/// The checks of a [`Scenario`]. [`ChecksSpec`] explains the fields.
#[derive(Debug, Clone, PartialEq)]
#[expect(missing_docs, reason = "documented at the successor")]
pub struct Checks {
    pub linearizable: bool,
    pub lost_writes: LostWrites,
    pub one_leader_per_term: bool,
    pub converges: Within,
    pub recovers_within: Within,
    pub min_acknowledged: Option<u64>,
    pub effective_faults: Option<Share>,
}

impl Scenario {
    /// See [`ScenarioSpec::load`].
    pub fn load(path: &Path) -> Result<Scenario, ScenarioError> {
        Self::load_for(path, None)
    }

    /// See [`ScenarioSpec::load_for`].
    pub fn load_for(path: &Path, store: Option<&Store>) -> Result<Scenario, ScenarioError> {
        narrowed(&path.display().to_string(), ScenarioSpec::load_for(path, store)?)
    }

    /// See [`ScenarioSpec::parse`].
    pub fn parse(file: &str, text: &str) -> Result<Scenario, ScenarioError> {
        Self::parse_for(file, text, None)
    }

    /// See [`ScenarioSpec::parse_for`].
    pub fn parse_for(file: &str, text: &str, store: Option<&Store>) -> Result<Scenario, ScenarioError> {
        narrowed(file, ScenarioSpec::parse_for(file, text, store)?)
    }

    /// See [`ScenarioSpec::schema`].
    pub fn schema() -> serde_json::Value {
        ScenarioSpec::schema()
    }

    /// See [`ScenarioSpec::drawn`].
    pub fn drawn(&self, seed: u64) -> Scenario {
        let drawn = self.spec().drawn(seed).try_into();
        drawn.expect("random faults are drawn as a list")
    }

    /// See [`ScenarioSpec::expand`].
    pub fn expand(&self) -> Vec<PlannedFault> {
        self.spec().expand()
    }

    /// See [`ScenarioSpec::has_random_faults`].
    pub fn has_random_faults(&self) -> bool {
        self.spec().has_random_faults()
    }

    /// See [`ScenarioSpec::to_yaml`].
    pub fn to_yaml(&self) -> String {
        self.spec().to_yaml()
    }

    /// See [`ScenarioSpec::wants_fresh_answers`].
    pub fn wants_fresh_answers(&self) -> bool {
        self.spec().wants_fresh_answers()
    }

    /// See [`ScenarioSpec::warnings`].
    pub fn warnings(&self) -> Vec<Problem> {
        self.spec().warnings()
    }

    pub(crate) fn spec(&self) -> ScenarioSpec {
        self.clone().into()
    }
}

fn narrowed(file: &str, spec: ScenarioSpec) -> Result<Scenario, ScenarioError> {
    Scenario::try_from(spec).map_err(|error| ScenarioError::Wrong {
        file: file.to_owned(),
        text: String::new(),
        problems: vec![Problem::error(None, error.to_string())],
    })
}

impl From<Scenario> for ScenarioSpec {
    fn from(old: Scenario) -> ScenarioSpec {
        let blank = serde_json::from_value(json!({ "name": "", "duration": "1s" }));
        let mut spec: ScenarioSpec = blank.expect("all other fields have defaults");
        spec.name = old.name;
        spec.about = old.about;
        spec.cluster = old.cluster;
        spec.workload = old.workload.into();
        spec.duration = old.duration;
        spec.seed = old.seed;
        spec.faults = old.faults.into();
        spec.checks = old.checks.into();
        spec
    }
}

impl TryFrom<ScenarioSpec> for Scenario {
    type Error = NeedsSpec;

    fn try_from(spec: ScenarioSpec) -> Result<Scenario, NeedsSpec> {
        let whole = spec.clone();
        let old = Scenario {
            name: spec.name,
            about: spec.about,
            cluster: spec.cluster,
            workload: spec.workload.try_into()?,
            duration: spec.duration,
            seed: spec.seed,
            faults: Faults::from_working(whole.to_working().faults)?,
            checks: spec.checks.try_into()?,
        };
        complete(old, &whole, "")
    }
}

/// Returns `old` if it has every key of its `successor`. `prefix` is the path of both in a scenario.
fn complete<T: Serialize>(old: T, successor: &impl Serialize, prefix: &str) -> Result<T, NeedsSpec> {
    fn missing(part: &Value, whole: &Value) -> Option<String> {
        whole
            .as_object()?
            .iter()
            .find_map(|(key, value)| match part.get(key) {
                None => Some(key.clone()),
                Some(part) => missing(part, value).map(|inner| format!("{key}.{inner}")),
            })
    }
    match missing(&json!(old), &json!(successor)) {
        Some(key) => Err(NeedsSpec(format!("{prefix}{key}"))),
        None => Ok(old),
    }
}

/// Defines the conversions between a struct and its successor, which has these fields and more.
macro_rules! conversions {
    ($old:ident, $successor:ident, $prefix:literal: $($field:ident)*) => {
        impl From<$old> for $successor {
            fn from(old: $old) -> $successor {
                let mut successor = $successor::default();
                $(successor.$field = old.$field;)*
                successor
            }
        }

        impl TryFrom<$successor> for $old {
            type Error = NeedsSpec;

            fn try_from(successor: $successor) -> Result<$old, NeedsSpec> {
                complete($old { $($field: successor.$field,)* }, &successor, $prefix)
            }
        }

        impl Frozen for $old {
            type Working = $successor;

            fn to_working(&self) -> $successor {
                self.clone().into()
            }

            fn from_working(successor: $successor) -> Result<$old, NeedsSpec> {
                successor.try_into()
            }
        }
    };
}

conversions!(Workload, WorkloadSpec, "workload.": mix keys clients rate closed value_size timeout reads watches scans sessions);
conversions!(Checks, ChecksSpec, "checks.":
    linearizable lost_writes one_leader_per_term converges recovers_within min_acknowledged effective_faults);

impl Workload {
    /// See [`WorkloadSpec::pace`].
    pub fn pace(&self) -> Pace {
        WorkloadSpec::from(self.clone()).pace()
    }
}

impl Default for Workload {
    fn default() -> Workload {
        let default = WorkloadSpec::default().try_into();
        default.expect("the default workload has no groups")
    }
}

impl Default for Faults {
    fn default() -> Faults {
        Faults::Listed(Vec::new())
    }
}

impl Deref for Faults {
    type Target = [Spanned<Fault>];

    fn deref(&self) -> &[Spanned<Fault>] {
        match self {
            Faults::Listed(faults) => faults,
            Faults::Random | Faults::RandomOf(_) => &[],
        }
    }
}

impl From<Faults> for FaultsSpec {
    fn from(old: Faults) -> FaultsSpec {
        match old {
            Faults::Listed(faults) => FaultsSpec::Listed(faults),
            Faults::Random => FaultsSpec::Random,
            Faults::RandomOf(kinds) => FaultsSpec::RandomOf(kinds),
        }
    }
}

impl TryFrom<FaultsSpec> for Faults {
    type Error = NeedsSpec;

    fn try_from(spec: FaultsSpec) -> Result<Faults, NeedsSpec> {
        match spec {
            FaultsSpec::Listed(faults) => Ok(Faults::Listed(faults)),
            FaultsSpec::Random => Ok(Faults::Random),
            FaultsSpec::RandomOf(kinds) => Ok(Faults::RandomOf(kinds)),
            FaultsSpec::Episodes(_) => Err(NeedsSpec("faults.episodes".to_owned())),
        }
    }
}

impl Default for Checks {
    fn default() -> Checks {
        let default = ChecksSpec::default().try_into();
        default.expect("by default, latency has no limit")
    }
}

impl Frozen for Scenario {
    type Working = harness::scenario::Scenario;

    fn to_working(&self) -> Self::Working {
        ScenarioSpec::from(self.clone()).to_working()
    }

    fn from_working(working: Self::Working) -> Result<Scenario, NeedsSpec> {
        ScenarioSpec::from_working(working)?.try_into()
    }
}

impl Frozen for Faults {
    type Working = harness::scenario::Faults;

    fn to_working(&self) -> Self::Working {
        FaultsSpec::from(self.clone()).to_working()
    }

    fn from_working(working: Self::Working) -> Result<Faults, NeedsSpec> {
        FaultsSpec::from_working(working)?.try_into()
    }
}

syntax_of_working_type!(Scenario, Workload, Faults, Checks);
