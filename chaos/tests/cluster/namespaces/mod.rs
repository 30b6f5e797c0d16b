//! Nodes in network namespaces, and what happens where the system allows none.

mod routes;
mod whole_runs;

use std::path::Path;

const CHAOS: &str = env!("CARGO_BIN_EXE_chaos");

/// Whether a test has to be left out, because this system allows no namespaces. In CI, that fails it.
pub(crate) fn is_forbidden() -> bool {
    let Some(why) = proxy::netns::forbidden(Path::new(CHAOS)) else {
        return false;
    };
    assert!(std::env::var_os("CI").is_none(), "{why}; {}", why.remedy());
    eprintln!("left out: {why}");
    true
}
