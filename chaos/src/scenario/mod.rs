//! Scenario files: the cluster, the workload, the faults and the checks of a run. `chaos/docs/scenario-reference.md` explains the YAML.
//!
//! Parsing gives a [`ScenarioSpec`] that is valid and has every default filled in. A file with a mistake is rejected with line, column,
//! the line itself and the allowed values. [`Scenario`] is the type of the first releases, and holds only what those could express.

mod earlier;
mod first;
mod spec;

#[doc(hidden)]
pub use earlier::*;
pub use first::{Checks, Faults, Scenario, Workload};
pub use harness::scenario::{
    Checks as ChecksSpec, Demands, Generator, LostWrites, Mix, Pace, Setting, Workload as WorkloadSpec,
};
pub use loadgen::Reads;
pub use spec::{Cluster, FaultsSpec, ScenarioSpec};

pub use crate::convert::NeedsSpec;
pub use crate::fault::*;
pub use crate::store::*;
pub use crate::syntax::*;
