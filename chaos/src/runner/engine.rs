//! The engines: one line for each testbed on which whole scenarios run.
//!
//! To add a place where real nodes run, write a file like `testbed/example.rs`, and add a line to `engines!`. The values of `--engine`,
//! the options and scenarios that it refuses, and the run itself follow from there.

use std::fmt;

use clap::ValueEnum;
use reports::record::Manifest;
use tokio::sync::watch;

use super::failure::Failure;
use super::{Run, RunError, RunEvent, RunOptions, RunResult, live, run_on};
use crate::place::Place;
use crate::scenario::{Demands, Scenario};
use crate::sim::SimulatedCluster;
use crate::testbed::{Capability, LiveTestbed, Processes, Testbed};
use crate::verdict::RunRecord;

/// A testbed on which whole scenarios run. Every [`LiveTestbed`] is one; only a testbed that brings its own time and load implements this
/// itself.
pub(crate) trait EngineKind: Testbed + Sized {
    /// Why it cannot run a scenario, one sentence for each reason. Asked before anything is started.
    fn refusals(scenario: &Scenario) -> Vec<String> {
        scenario.unsupported_faults::<Self>()
    }

    /// The scenario without those defaults that it does not support.
    fn adapt(scenario: Scenario) -> Scenario {
        scenario
    }

    /// Runs the scenario, and leaves nothing running. Enters the nodes into the manifest as soon as they are known.
    async fn run(run: &Run<'_>, manifest: &mut Manifest) -> Result<RunRecord, Failure>;
}

impl<T: LiveTestbed> EngineKind for T {
    async fn run(run: &Run<'_>, manifest: &mut Manifest) -> Result<RunRecord, Failure> {
        live::run::<T>(run, manifest).await
    }
}

/// Defines [`Engine`] and everything else that depends on the list of engines.
macro_rules! engines {
    ($($(#[$about:meta])* $name:ident on $testbed:ty,)*) => {
        /// Where a scenario runs.
        #[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum)]
        pub enum Engine {
            $($(#[$about])* $name,)*
        }

        impl Engine {
            /// Whether scenarios and options can use this.
            pub(crate) fn supports(self, capability: Capability) -> bool {
                match self {
                    $(Engine::$name => <$testbed>::supports(capability),)*
                }
            }

            /// Why it cannot run a scenario, one sentence for each reason.
            pub(crate) fn refusals(self, scenario: &Scenario) -> Vec<String> {
                match self {
                    $(Engine::$name => <$testbed>::refusals(scenario),)*
                }
            }

            pub(super) async fn run(
                self,
                place: Option<&Place>,
                scenario: (&Scenario, &Demands),
                options: &RunOptions,
                interrupt: watch::Receiver<bool>,
                on_event: &(dyn Fn(RunEvent) + Send + Sync),
            ) -> Result<RunResult, RunError> {
                match self {
                    $(Engine::$name => {
                        run_on::<$testbed>(place, scenario, options, interrupt, on_event).await
                    })*
                }
            }
        }
    };
}

engines! {
    /// Real processes, disks and sockets.
    #[default]
    Process on Processes,
    /// The server's core, log and state machine in one thread, on a simulated network, disk and clock.
    Sim on SimulatedCluster,
}

impl fmt::Display for Engine {
    /// The value of `--engine`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let value = self.to_possible_value().expect("every engine can be chosen");
        f.write_str(value.get_name())
    }
}
