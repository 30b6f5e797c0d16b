//! What the manual of etcd guarantees.

use super::NO_FSYNC;
use crate::store::{Allows, Guarantees, Setup, settings};

pub(super) fn of(setup: &Setup<'_>) -> Guarantees {
    let mut guarantees = Guarantees::new(
        "operations are strictly serializable, and durable once they have completed",
        "https://etcd.io/docs/v3.5/learning/api_guarantees/",
    );
    if settings::switch_of(setup.settings, NO_FSYNC) == Some(true) {
        guarantees.allow(
            Allows::UNSYNCED,
            "`unsafe-no-fsync` turns syncing off, and causes data loss",
            "https://etcd.io/docs/v3.5/op-guide/configuration/",
        );
    }
    guarantees
}
