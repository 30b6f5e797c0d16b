//! The two engines, and which stores each runs.

use std::fmt;

use clap::ValueEnum;

use crate::store::Store;

/// Where a scenario runs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum)]
pub enum Engine {
    /// Real processes, disks and sockets.
    #[default]
    Process,
    /// The server's core, log and state machine in one thread, on a simulated network, disk and clock.
    Sim,
}

impl Engine {
    /// Whether the engine can run nodes of this store.
    pub fn runs(self, store: &Store) -> bool {
        self == Engine::Process || *store == Store::Raft
    }
}

impl fmt::Display for Engine {
    /// The value of `--engine`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let value = self.to_possible_value().expect("every engine can be chosen");
        f.write_str(value.get_name())
    }
}
