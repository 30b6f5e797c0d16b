//! What a fault has cost the clients. In `timeline.json`, these fields stand in the `recovery` of each fault.

use serde::{Deserialize, Serialize};

use crate::{FaultWindow, Nanos};

/// The cost of a fault, from its injection until that of the next one, or the end of an outage that it has caused. What is absent was not
/// measured.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct FaultCost {
    /// The fault as the scenario has it, such as `kill leader at 5s for 2s`. It is the same in every run, whichever node was hit.
    pub planned_fault: String,
    /// The sum of the [outages](crate::outage) of writes, in which only an acknowledgement counts that lasted. If only some writes
    /// fail, each adds the time until the next one began.
    pub time_without_write: Option<Nanos>,
    /// The part of `time_without_write` that began with the healing or after it, as when a returning node causes an election.
    pub time_without_write_at_return: Option<Nanos>,
    /// Whether `time_without_write` may be higher: the outage had not ended, or it is unknown which writes were lost.
    pub is_lower_bound: bool,
    /// Whether the fault fell into an outage that it has not caused. That outage is no part of its cost, and it had no recovery of its own.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_within_outage: bool,
    /// The acknowledged writes that the final reads lack.
    pub lost_writes: Option<u64>,
    /// The writes that ended with an error or a timeout. Absent with groups of clients, whose writes followers refuse all the time.
    pub failed_writes: Option<u64>,
    /// The sum of the times in which clients waited for a read, and got no answer.
    pub time_without_read: Option<Nanos>,
    /// The p99 of the operations that were planned while the fault was in force, unless it is infinite.
    pub p99: Option<Nanos>,
    /// Whether more than 1 % of those operations did not succeed.
    pub is_p99_infinite: bool,
}

impl FaultCost {
    /// The p99 in nanoseconds, with failed operations as infinitely slow.
    pub fn p99_with_failures(&self) -> Option<f64> {
        let finite = self.p99.map(|p99| p99 as f64);
        finite.or(self.is_p99_infinite.then_some(f64::INFINITY))
    }
}

/// Adds the fields of each cost to the `recovery` of its fault, in a JSON list of [`FaultWindow`]s.
pub fn add_to_json(faults: &mut serde_json::Value, costs: &[FaultCost]) {
    for (fault, cost) in faults.as_array_mut().into_iter().flatten().zip(costs) {
        if let (Some(recovery), serde_json::Value::Object(fields)) =
            (fault["recovery"].as_object_mut(), serde_json::json!(cost))
        {
            recovery.extend(fields);
        }
    }
}

/// Faults as JSON, with their costs.
pub fn faults_json(faults: &[FaultWindow], costs: &[FaultCost]) -> serde_json::Value {
    let mut faults = serde_json::json!(faults);
    add_to_json(&mut faults, costs);
    faults
}
