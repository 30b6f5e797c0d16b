//! Two loads that take turns, as `chaos gate` runs them.
//!
//! The speed of a shared machine drifts by a fifth within seconds, which hides such a difference between trials that follow each other.
//! Turns that are much shorter than the drift give both loads the same machine, and neither waits for the other's operations.

use std::io::{self, Read, Write};
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::Duration;

use clap::ValueEnum;
use engine::clock::nanos;
use engine::run::LoadConfig;
use engine::schedule::{Arrivals, Replay};
use record::{Nanos, OutputFile};

use super::CommandError;

const TURN: Duration = Duration::from_millis(100);
/// In the folder of the run.
const PLAN_FILE: &str = "plan.txt";

/// Which of two loads this is. The standard input of each is a socket to the other.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Turn {
    First,
    Second,
}

impl Turn {
    /// Returns when the other load is ready too or has ended, and the turn of this one has come.
    pub(super) async fn wait(self) {
        let meet = || {
            let mut other = UnixStream::from(io::stdin().as_fd().try_clone_to_owned()?);
            other.write_all(&[0])?;
            other.read_exact(&mut [0])
        };
        // A load whose partner has failed is still of use: it shows that the failure was not the machine's.
        let _ = tokio::task::spawn_blocking(meet).await;
        if self == Turn::Second {
            tokio::time::sleep(TURN).await;
        }
    }
}

/// The same operations, none of them in the turns of the other load. Writes that plan into `folder`.
pub(super) fn in_turns(config: LoadConfig, folder: &Path) -> Result<LoadConfig, CommandError> {
    let plan = config.plan().schedule(config.warmup + config.duration, config.seed);
    let lines = plan.into_iter().flatten().map(|arrival| format!("{}\n", in_own_turn(arrival.at)));
    let file = folder.join(PLAN_FILE);
    OutputFile::write(&file, String::from_iter(lines).as_bytes()).map_err(CommandError::environment)?;
    Ok(LoadConfig { arrivals: Arrivals::Replay(Replay::read(&file).map_err(CommandError::usage)?), ..config })
}

/// Moves the arrivals of two turns into the first of them.
fn in_own_turn(at: Nanos) -> Nanos {
    at - (at % (2 * nanos(TURN))).div_ceil(2)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plan_keeps_its_operations_and_leaves_every_other_turn_free() {
        let folder = tempfile::tempdir().unwrap();
        let config = LoadConfig { warmup: TURN * 4, duration: TURN * 16, ..LoadConfig::default() };
        let times = |config: &LoadConfig| {
            Vec::from_iter(config.plan().schedule(TURN * 20, config.seed).unwrap().map(|arrival| arrival.at))
        };
        let (before, after) = (times(&config), times(&in_turns(config, folder.path()).unwrap()));
        let turns = |times: Vec<Nanos>| Vec::from_iter(times.iter().map(|at| at / nanos(TURN)));
        assert!(before.len() > 1000);
        assert_eq!(turns(after), Vec::from_iter(turns(before).iter().map(|turn| turn - turn % 2)));
    }
}
