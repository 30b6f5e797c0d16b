//! What a hunt tells its caller while it goes on.

use std::error::Error;
use std::path::Path;
use std::time::Duration;

use record::{Hunt, Reproduction, Verdict};
use runner::exploration::Exploration;
use scenario::Scenario;

/// All jobs of a hunt call it, each from its thread.
pub trait Observer: Sync {
    /// `elapsed` is the time of the hunt, without that for which it was stopped.
    fn event(&self, elapsed: Duration, event: Event<'_>);

    /// The record was written to this directory. An error ends the hunt.
    fn saved(&self, record: &Hunt, folder: &Path) -> Result<(), Box<dyn Error>>;
}

pub enum Event<'a> {
    /// Many times a second. No run starts after `time`.
    Status { time: Duration, status: &'a str },
    /// A run on processes was counted, or a simulated one that is kept.
    RunEnded {
        number: u64,
        /// Whether it has repeated the run of this number alone.
        is_repetition: bool,
        scenario: &'a Scenario,
        verdict: &'a Verdict,
        exploration: &'a Exploration,
        new_finds: Vec<record::Find>,
    },
    /// The run is not counted, and its folder stays until it is repeated.
    RunInterrupted { number: u64, folder: &'a Path },
    /// The run of this number is repeated alone, once the others have ended.
    Repeats(u64),
    /// The error message of a run that cannot be shrunk or repeated.
    Unreadable(&'a str),
    /// The shrinking of a find has ended.
    Searched(&'a Reproduction),
    /// A try to reproduce the run of this name has made a new find.
    FindInVariant { run: &'a str, verdict: &'a Verdict },
    /// A try has missed a deadline beside other clusters, and is now the run of this number.
    TryInDoubt { number: u64, verdict: &'a Verdict },
    /// See [`OnNote`](crate::OnNote).
    Note(&'a str),
}
