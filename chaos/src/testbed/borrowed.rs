//! What can be done to nodes that somebody else has started, and that go on after the run.

use reports::record::Nanos;

use super::{Capability, RunErrors, Testbed};
use crate::monitor::Monitor;

/// Nodes that can be killed, because there is a way to start them again.
pub(crate) type Restartable = Borrowed<true, true>;
/// Nodes that can only be suspended.
pub(crate) type Pausable = Borrowed<true, false>;
/// Nodes that no signal reaches.
pub(crate) type OutOfReach = Borrowed<false, false>;

/// Only says what is possible; [`Processes`](super::Processes) does it. The constants tell whether the nodes can be suspended, and whether they can be
/// started again.
pub(crate) enum Borrowed<const PAUSES: bool, const RESTARTS: bool> {}

impl<const PAUSES: bool, const RESTARTS: bool> Testbed for Borrowed<PAUSES, RESTARTS> {
    fn supports(capability: Capability) -> bool {
        match capability {
            Capability::Links => true,
            Capability::Pause => PAUSES,
            Capability::Kill | Capability::Stop | Capability::Restart => RESTARTS,
            _ => false,
        }
    }

    fn monitor(&self) -> &Monitor {
        match *self {}
    }

    fn now(&self) -> Nanos {
        match *self {}
    }

    async fn wait_until(&mut self, _: Nanos) -> bool {
        match *self {}
    }

    fn errors(&mut self) -> &mut RunErrors {
        match *self {}
    }

    fn name(&self, _: usize) -> String {
        match *self {}
    }

    fn running(&self) -> Vec<bool> {
        match *self {}
    }
}
