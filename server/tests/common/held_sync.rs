//! Shared by the unit tests and the integration tests of a disk that hangs.

use super::{Command, Faults};

pub(super) fn wait_for_a_held_sync(faults: &Faults) {
    testkit::eventually("a sync to be held", || {
        let disk = faults.obey(Command::Look).unwrap().disk;
        (disk.syncs_held > 0).then_some(()).ok_or(disk)
    });
}
