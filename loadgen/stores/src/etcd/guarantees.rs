//! What the manual of etcd guarantees.

use super::NO_FSYNC;
use crate::store::{Allows, Promise, Setup, settings};

pub(super) fn of(setup: &Setup<'_>) -> Promise {
    let mut promise = Promise::new(
        "operations are strictly serializable, and durable once they have completed",
        "https://etcd.io/docs/v3.5/learning/api_guarantees/",
    );
    if settings::switch_of(setup.settings, NO_FSYNC) == Some(true) {
        promise.allow(
            Allows::UNSYNCED,
            "`unsafe-no-fsync` turns syncing off, and causes data loss",
            "https://etcd.io/docs/v3.5/op-guide/configuration/",
        );
    }
    promise
}
