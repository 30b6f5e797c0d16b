//! `manifest.json`: who ran what, where.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Ending;
use crate::Nanos;

/// Command, machine and configuration of a run.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Manifest {
    /// [`super::SCHEMA_VERSION`] of the writer.
    pub schema: u32,
    /// Kind of the run.
    pub kind: RunKind,
    /// Name of the run or scenario.
    pub name: String,
    /// Purpose of the run, in one sentence; may be empty.
    pub about: String,
    /// Wall-clock start, RFC 3339 in UTC.
    pub started_at: String,
    /// Duration of the load in nanoseconds.
    pub duration: Nanos,
    /// Random seed.
    pub seed: u64,
    /// The command that repeats the run, seed included.
    pub command: Vec<String>,
    /// Version of the tool that made the run.
    pub tool_version: String,
    /// Git commit of the working tree the tool ran in, with `-dirty` where it had changes; absent outside a checkout.
    pub commit: Option<String>,
    /// SHA-256 of the executable, in hex.
    pub binary_sha256: Option<String>,
    /// The machine that the tool ran on.
    pub machine: Machine,
    /// The nodes under test.
    pub nodes: Vec<NodeInfo>,
    /// The whole resolved configuration (scenario or load options), as the tool understood it.
    pub configuration: serde_json::Value,
    /// Whether the run was interrupted, so that its record is incomplete.
    pub partial: bool,
    /// How a run of `loadgen` ended. For `chaos`, the verdict says that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ending: Option<Ending>,
}

impl Manifest {
    /// Whether the run was against an external cluster, whose nodes it neither starts nor stops.
    pub fn is_external(&self) -> bool {
        self.configuration["cluster"]["runs_already"] == true
    }

    /// Records that the cluster is external, as one of its settings.
    pub fn set_external(&mut self) {
        self.configuration["cluster"]["runs_already"] = true.into();
    }

    /// The name and version of the store, if a store file describes it.
    pub fn store(&self) -> Option<String> {
        let store = &self.configuration["cluster"]["store"];
        let name = store["name"].as_str()?;
        Some(match store["version"].as_str() {
            Some(version)
                if version.split(' ').next().is_some_and(|word| word.eq_ignore_ascii_case(name)) =>
            {
                version.to_owned()
            }
            Some(version) => format!("{name} {version}"),
            None => name.to_owned(),
        })
    }

    /// What the run has left out because of the store file, in clauses.
    pub fn lacks(&self) -> Vec<String> {
        let store = &self.configuration["cluster"]["store"];
        let lacks = store["lacks"].as_array().into_iter().flatten().filter_map(serde_json::Value::as_str);
        let lacks = Some(Vec::from_iter(lacks).join(", ")).filter(|lacks| !lacks.is_empty());
        let roles = (store["has_roles"] == false)
            .then(|| "faults aimed at a leader, since it reports no roles".to_owned());
        lacks
            .map(|lacks| format!("{lacks}, since its store file lacks them"))
            .into_iter()
            .chain(roles)
            .collect()
    }
}

/// Kinds of runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum RunKind {
    /// `loadgen run`.
    Load,
    /// `chaos run`.
    Chaos,
}

/// The machine that made the load, and on which local nodes ran. Values that could not be read are absent.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Machine {
    /// Kernel and release.
    pub os: Option<String>,
    /// Processor model.
    pub cpu: Option<String>,
    /// Logical processors that this process may use.
    pub cores: Option<u32>,
    /// Memory in bytes.
    pub memory_bytes: Option<u64>,
    /// Load average over one minute when the run began.
    pub load_average: Option<f64>,
    /// Median latency of `fdatasync` after a 4 KiB write, in nanoseconds, on the disk of local nodes, or else of the run
    /// folder.
    pub fsync_p50: Option<Nanos>,
    /// 99th percentile of the latency of `fdatasync`.
    pub fsync_p99: Option<Nanos>,
    /// The hosts of the nodes, in their order, if the nodes did not run on this machine.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hosts: Vec<HostInfo>,
}

/// Another machine, or a container, on which a node ran. Values that are unknown are absent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct HostInfo {
    /// Name by which the host was reached.
    pub name: String,
    /// Round-trip time of a command to the host, in nanoseconds.
    pub round_trip: Nanos,
    /// How far the host's clock was ahead of the clock of the machine that made the load, in milliseconds; negative if it was
    /// behind.
    pub clock_offset_ms: i64,
    /// Kernel and release.
    pub os: Option<String>,
    /// Logical processors.
    pub cores: Option<u32>,
}

/// One node under test.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct NodeInfo {
    /// Id, for example `n1`; the endpoint if the node did not report one.
    pub id: String,
    /// Address that clients used.
    pub endpoint: String,
}

impl NodeInfo {
    /// The endpoint of every node of a simulated run.
    pub const SIMULATED: &str = "simulated";
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_machine_without_hosts_is_written_as_before_there_were_any() {
        let machine = serde_json::to_value(Machine::default()).unwrap();
        assert_eq!(machine.get("hosts"), None);
        assert_eq!(serde_json::from_value::<Machine>(machine).unwrap(), Machine::default());
    }
}
