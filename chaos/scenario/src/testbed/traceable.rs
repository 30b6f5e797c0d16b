//! Whether the tracer can work on this machine.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use storefile::StoreFile;
use tracer::{TracerError, Watch};

/// Whether this user can trace the nodes of a store on this machine. It is tried once for disks, and once with clocks.
pub fn check_tracing(executable: &Path, file: Option<&StoreFile>, clocks: bool) -> Result<(), TracerError> {
    static CHECKED: Mutex<BTreeMap<bool, Result<(), TracerError>>> = Mutex::new(BTreeMap::new());
    file.and_then(|file| file.node.user.as_deref()).map_or(Ok(()), tracer::check_user)?;
    let watch = Watch { disks: true, clocks, ..Watch::default() };
    let mut checked = CHECKED.lock().unwrap_or_else(PoisonError::into_inner);
    checked.entry(clocks).or_insert_with(|| tracer::check(executable, watch)).clone()
}
