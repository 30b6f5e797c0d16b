//! The parts of built-in stores that a file selects with `observer` and `guarantees_of`.

use std::time::Duration;

use storefile::StoreFile;

use crate::builtin;
use crate::raft::status::StatusInspector;
use crate::store::{Inspector, Manual, Protocol, Settings, StartedCluster};
use crate::target::Plan;

/// The inspector that the file's `observer` selects.
pub(super) fn inspector(file: &StoreFile) -> Option<&'static dyn Inspector> {
    match file.observer.as_ref()?.as_str() {
        "raft" => Some(&StatusInspector),
        name => Some(builtin::named(name)?.inspector),
    }
}

/// The manual that the file's `guarantees_of` selects.
pub(super) fn manual(file: &StoreFile) -> Option<&'static Manual> {
    builtin::named(file.guarantees_of.as_ref()?)?.manual
}

/// The given settings, in the spelling that the file needs. Fails if the store would not take one.
pub(super) fn checked(file: &StoreFile, given: &Settings) -> Result<Settings, String> {
    manual(file).map_or_else(|| Ok(given.clone()), |manual| (manual.checked)(given))
}

/// How to probe a port, counted from 0. Only an observer knows that, and a mere connection to a port may upset a store.
pub(super) fn protocol(file: &StoreFile, port: usize) -> Option<Protocol> {
    let name = file.port_list().get(port)?.name;
    inspector(file)?.protocol((port > 0).then_some(name))
}

/// `Some` once all nodes agree on who leads, as far as an observer can tell.
pub(super) async fn is_settled(
    file: &StoreFile,
    settings: &Settings,
    plan: &Plan,
    limit: Duration,
) -> Option<()> {
    match inspector(file) {
        Some(inspector) => inspector.is_settled(StartedCluster { file, plan, settings }, limit).await,
        None => Some(()),
    }
}
