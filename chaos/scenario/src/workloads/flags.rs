//! The flags that add workloads to a scenario which nobody has written.

#[derive(Debug, clap::Args)]
pub struct WorkloadFlags {
    /// Also run transactions, and check their isolation.
    #[arg(long, help_heading = "Load and checks")]
    transactions: bool,
    /// Also take locks, and check that none has two holders.
    #[arg(long, help_heading = "Load and checks")]
    locks: bool,
}

impl WorkloadFlags {
    /// The fields under `workload` that the flags stand for.
    pub fn chosen(&self) -> impl Iterator<Item = &'static str> {
        [(self.transactions, "transactions"), (self.locks, "locks")]
            .into_iter()
            .filter_map(|(is_given, field)| is_given.then_some(field))
    }
}
