//! The released types of a scenario, which can get no further fields. They convert to and from their successors.

use std::borrow::Cow;
use std::ops::Deref;
use std::path::Path;

use loadgen::Reads;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Serialize};

use crate::scenario::{
    ChecksSpec, Cluster, Fault, FaultsSpec, LostWrites, Mix, Pace, PlannedFault, Problem, RandomKind, Rate,
    ScenarioError, ScenarioSpec, Share, Span, Spanned, Store, Within, WorkloadSpec,
};

/// A scenario without groups of clients, episodes and limits on latency. [`ScenarioSpec`] holds any scenario, and explains the fields.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(into = "ScenarioSpec", try_from = "ScenarioSpec")]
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
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(into = "WorkloadSpec", try_from = "WorkloadSpec")]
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
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(into = "FaultsSpec", try_from = "FaultsSpec")]
#[expect(missing_docs, reason = "documented at the successor")]
pub enum Faults {
    Listed(Vec<Spanned<Fault>>),
    Random,
    RandomOf(Vec<Spanned<RandomKind>>),
}

/// The checks of a [`Scenario`]. [`ChecksSpec`] explains the fields.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(into = "ChecksSpec", try_from = "ChecksSpec")]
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

/// A scenario uses this key, for which the released types have no field.
#[derive(Debug, thiserror::Error)]
#[error("the type `Scenario` cannot hold `{0}`; use `ScenarioSpec`")]
#[non_exhaustive]
pub struct NeedsSpec(&'static str);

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
        ScenarioSpec {
            name: old.name,
            about: old.about,
            cluster: old.cluster,
            workload: old.workload.into(),
            duration: old.duration,
            seed: old.seed,
            failover_time: None,
            faults: old.faults.into(),
            background: Vec::new(),
            episodes: Vec::new(),
            checks: old.checks.into(),
        }
    }
}

impl TryFrom<ScenarioSpec> for Scenario {
    type Error = NeedsSpec;

    fn try_from(spec: ScenarioSpec) -> Result<Scenario, NeedsSpec> {
        // Without `..`, so that no new field is dropped unnoticed.
        let ScenarioSpec {
            name,
            about,
            cluster,
            workload,
            duration,
            seed,
            failover_time,
            faults,
            background,
            episodes,
            checks,
        } = spec;
        let keys = [
            ("episodes", !episodes.is_empty()),
            ("background", !background.is_empty()),
            ("failover_time", failover_time.is_some()),
        ];
        if let Some((key, _)) = keys.into_iter().find(|(_, is_used)| *is_used) {
            return Err(NeedsSpec(key));
        }
        Ok(Scenario {
            name,
            about,
            cluster,
            workload: workload.try_into()?,
            duration,
            seed,
            faults: faults.try_into()?,
            checks: checks.try_into()?,
        })
    }
}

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

impl From<Workload> for WorkloadSpec {
    fn from(old: Workload) -> WorkloadSpec {
        WorkloadSpec {
            mix: old.mix,
            keys: old.keys,
            fresh_keys: None,
            clients: old.clients,
            rate: old.rate,
            rate_when_drawn: None,
            closed: old.closed,
            groups: Vec::new(),
            value_size: old.value_size,
            timeout: old.timeout,
            reads: old.reads,
            watches: old.watches,
            scans: old.scans,
            sessions: old.sessions,
        }
    }
}

impl TryFrom<WorkloadSpec> for Workload {
    type Error = NeedsSpec;

    fn try_from(spec: WorkloadSpec) -> Result<Workload, NeedsSpec> {
        let WorkloadSpec {
            mix,
            keys,
            clients,
            rate,
            // Only a command line sets it.
            rate_when_drawn: _,
            fresh_keys,
            closed,
            groups,
            value_size,
            timeout,
            reads,
            watches,
            scans,
            sessions,
        } = spec;
        if fresh_keys.is_some() {
            return Err(NeedsSpec("workload.fresh_keys"));
        }
        if !groups.is_empty() {
            return Err(NeedsSpec("workload.groups"));
        }
        Ok(Workload {
            mix,
            keys,
            clients,
            rate,
            closed,
            value_size,
            timeout,
            reads,
            watches,
            scans,
            sessions,
        })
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
            FaultsSpec::Episodes(_) => Err(NeedsSpec("faults.episodes")),
        }
    }
}

impl Default for Checks {
    fn default() -> Checks {
        let default = ChecksSpec::default().try_into();
        default.expect("by default, latency has no limit")
    }
}

impl From<Checks> for ChecksSpec {
    fn from(old: Checks) -> ChecksSpec {
        ChecksSpec {
            linearizable: old.linearizable,
            lost_writes: old.lost_writes,
            one_leader_per_term: old.one_leader_per_term,
            converges: old.converges,
            recovers_within: old.recovers_within,
            min_acknowledged: old.min_acknowledged,
            effective_faults: old.effective_faults,
            latency: None,
        }
    }
}

impl TryFrom<ChecksSpec> for Checks {
    type Error = NeedsSpec;

    fn try_from(spec: ChecksSpec) -> Result<Checks, NeedsSpec> {
        let ChecksSpec {
            linearizable,
            lost_writes,
            one_leader_per_term,
            converges,
            recovers_within,
            min_acknowledged,
            effective_faults,
            latency,
        } = spec;
        if latency.is_some() {
            return Err(NeedsSpec("checks.latency"));
        }
        Ok(Checks {
            linearizable,
            lost_writes,
            one_leader_per_term,
            converges,
            recovers_within,
            min_acknowledged,
            effective_faults,
        })
    }
}

macro_rules! schema_of_successor {
    ($($old:ident: $successor:ident),*) => {$(
        impl JsonSchema for $old {
            fn schema_name() -> Cow<'static, str> {
                $successor::schema_name()
            }

            fn json_schema(generator: &mut SchemaGenerator) -> Schema {
                $successor::json_schema(generator)
            }
        }
    )*};
}

schema_of_successor!(Scenario: ScenarioSpec, Workload: WorkloadSpec, Faults: FaultsSpec, Checks: ChecksSpec);
