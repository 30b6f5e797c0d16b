//! `--dedicated-cores`: the generator and the nodes of a local cluster get different cores.
//!
//! On a machine that the nodes keep busy, the generator otherwise starts its operations late, and the run is generator-bound.

use std::io;
use std::sync::OnceLock;

use nix::errno::Errno;
use nix::sched::{CpuSet, sched_getaffinity, sched_setaffinity};
use nix::unistd::Pid;

/// The generator gets one of so many cores.
const CORES_PER_GENERATOR_CORE: usize = 4;

/// The cores that this process could use before it was confined, and how many of them its cgroup lets it keep busy.
static AT_FIRST: OnceLock<(Vec<usize>, usize)> = OnceLock::new();

/// Whose cores this process uses.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Cores {
    /// The nodes inherit these when they are started.
    OfNodes,
    OfGenerator,
}

impl Cores {
    /// Confines all threads of this process.
    pub(crate) fn use_only(self) -> io::Result<()> {
        let (allowed, available) =
            (sched_getaffinity(Pid::from_raw(0))?, std::thread::available_parallelism()?);
        let is_allowed = |core: &usize| allowed.is_set(*core) == Ok(true);
        let (all, _) =
            AT_FIRST.get_or_init(|| ((0..CpuSet::count()).filter(is_allowed).collect(), available.get()));
        let mut set = CpuSet::new();
        for core in self.among(all) {
            set.set(*core)?;
        }
        for thread in std::fs::read_dir("/proc/self/task")? {
            let id = thread?.file_name().to_string_lossy().parse().map_err(io::Error::other)?;
            match sched_setaffinity(Pid::from_raw(id), &set) {
                // The thread has ended.
                Ok(()) | Err(Errno::ESRCH) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }

    /// A single core is shared.
    fn among(self, all: &[usize]) -> &[usize] {
        let (of_generator, of_nodes) = all.split_at(all.len().div_ceil(CORES_PER_GENERATOR_CORE));
        match self {
            Cores::OfNodes if !of_nodes.is_empty() => of_nodes,
            Cores::OfNodes | Cores::OfGenerator => of_generator,
        }
    }
}

/// The cores of the machine, if this process no longer sees them all.
pub(crate) fn cores_at_first() -> Option<usize> {
    AT_FIRST.get().map(|(_, available)| *available)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_generator_gets_a_quarter_of_the_cores_and_shares_only_a_single_one() {
        let split = |all: &'static [usize]| (Cores::OfGenerator.among(all), Cores::OfNodes.among(all));
        assert_eq!(split(&[3]), (&[3][..], &[3][..]));
        assert_eq!(split(&[0, 1]), (&[0][..], &[1][..]));
        assert_eq!(split(&[0, 1, 2, 3, 8, 9]), (&[0, 1][..], &[2, 3, 8, 9][..]));
    }
}
