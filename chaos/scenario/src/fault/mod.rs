//! The faults: one file for each kind, and one list of them.
//!
//! To add a kind, write a file like `example.rs` with its scenario fields, what it needs, its properties, and the `Testbed` calls that
//! inject and heal it. Then add a line at the end of `random` below. Lists of faults, episodes, the schema, random schedules that name it,
//! admission, both engines and the verdict pick it up from there. Name it in `reports::FAULT_FAMILIES`, by which a pass says what it has not tried.

mod conduct;
pub mod episode;
#[cfg(test)]
#[allow(dead_code, unreachable_pub, reason = "it is not in the list")]
mod example;
mod fields;
pub(crate) mod injector;
mod kind;
mod label;
mod limits;
mod list;
mod listed;
mod obligations;
mod pacer;
mod planned;
mod random;
mod refused;
mod restarts;
mod runner;
mod schedule;
mod situations;
mod target;
#[cfg(test)]
pub(crate) mod tests;
mod upgrade;

use analysis::situations::Effect as Contribution;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::store::Capability;
use crate::syntax::Problem;
use episode::Step;
use fields::Fields;
use kind::FaultKind;
use list::faults;

pub use clock::drift_of_all;
pub use command::Words;
pub use disk::Effect;
pub(crate) use kind::Context;
pub use listed::ListedFault;
pub(crate) use listed::{INJECTIONS_MAX, Timing};
pub(crate) use obligations::Obligations;
pub use pacer::{Pacer, TRAFFIC_PATIENCE};
pub use planned::PlannedFault;
pub(crate) use random::{ExclusionGroup, FaultProfile, RandomParams, WARM_UP};
pub use runner::{FaultProgress, FaultRunner, FaultStep};
pub use situations::capability_for;
pub(crate) use target::needs_leader;
pub(crate) use upgrade::{Changes, Release};

faults! {
    random: {
        Membership in membership,
        Kill in kill,
        Stop in stop,
        Pause in pause,
        PowerLoss in power_loss,
        Disk in disk,
        Clock in clock,
        Transfer in transfer,
        Snapshot in snapshot,
        Partition in partition,
        Latency in latency,
        Bandwidth in bandwidth,
        Reset in reset,
        SlowClose in slow_close,
        LimitData in limit_data,
        Slice in slice,
        BackupRestore in backup_restore,
        Move in move_address,
    }
    never random: {
        Remove in remove,
    }
    listed only: {
        RollingRestart in rolling_restart,
        Command in command,
    }
}
