//! What episodes and the runner of faults tell each other.

use record::{Evidence, Nanos};

use crate::fault::injector::Aim;
use crate::fault::{Obligations, PlannedFault};
use crate::syntax::FileEvent;
use crate::testbed::Awaited;

/// What the runner is to do.
#[derive(Debug)]
pub enum Order {
    /// Inject this fault as the next fault of the run, with this seed for its random choices.
    Inject(PlannedFault, Aim, u64),
    /// Record a skipped step as the next fault, with its label and the reason.
    Skip(PlannedFault, String, String),
    /// Heal the fault with this number, and add what has ended it to its evidence.
    Heal(usize, Option<Evidence>),
    /// Make these nodes show their services, before an episode that may restart them.
    Probe(Vec<usize>),
    /// Set the breakpoint with this ID at these nodes.
    SetBreakpoint(usize, Vec<usize>, FileEvent),
    /// Clear the breakpoint with this ID, and add where it was reached to the evidence of the fault with this number.
    ClearBreakpoint(usize, Option<usize>),
}

/// When the runner has to ask for the next order.
#[derive(Debug)]
pub struct Wakeup {
    pub at: Nanos,
    /// Events that wake the runner before `at`.
    pub awaited: Vec<Awaited>,
    /// Whether a step waits for a state of the nodes, which raises no event.
    pub(crate) awaits_condition: bool,
}

/// The state of the runner's faults, as episodes need it.
pub struct Faults<'a> {
    /// The number that the next fault gets.
    pub next_number: usize,
    /// Whether the fault with this number is in force, and another attempt may heal it.
    pub(crate) is_healing: &'a dyn Fn(usize) -> bool,
    pub obligations: &'a Obligations,
    /// Whether the cluster has yet to serve with the present faults.
    pub(crate) is_service_pending: &'a dyn Fn() -> bool,
}

impl Wakeup {
    pub(crate) const NEVER: Wakeup = Wakeup { at: Nanos::MAX, awaited: Vec::new(), awaits_condition: false };

    /// Makes the runner wake up no later than `time`.
    pub fn by(&mut self, time: Nanos) {
        self.at = self.at.min(time);
    }
}
