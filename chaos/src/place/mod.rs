//! Other machines for the nodes of a cluster: what is possible there.
//!
//! The file given with `--on` says which they are, and [`loadgen::place`] prepares them. On each, an agent runs one node, or joins one
//! that somebody else has started.

mod new_nodes;
mod running_nodes;

use std::fmt;

use loadgen::place::AgentProgram;

use crate::scenario::Scenario;

pub use loadgen::place::{Place, PlaceError};

/// This program as the agent of a host.
pub(crate) const AGENT: AgentProgram = AgentProgram {
    name: "chaos",
    arguments: &["agent"],
    takes_folder: true,
    consent: Some("--allowed"),
};

/// Why a scenario cannot run in a place, and what to do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Refusal {
    pub(crate) why: String,
    pub(crate) advice: String,
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}; {}", self.why, self.advice)
    }
}

/// Why a scenario cannot run in a place. Nothing else decides this.
pub(crate) fn refusals(place: &Place, scenario: &Scenario) -> Vec<Refusal> {
    match place.running() {
        Some(running) => running_nodes::refusals(&running, place, scenario),
        None => new_nodes::refusals(place.hosts(), scenario),
    }
}

/// Why the nodes in a place cannot have additional arguments.
pub(crate) fn refused_arguments(place: &Place, arguments: &[String]) -> Option<Refusal> {
    let is_refused = place.running().is_some() && !arguments.is_empty();
    is_refused.then(|| running_nodes::no_effect("--node-arg"))
}

/// The scenario, in which a plain `random` draws only what is possible in this place.
pub(crate) fn adapt(place: &Place, scenario: &Scenario) -> Scenario {
    match place.running() {
        Some(running) => running_nodes::adapt(&running, scenario),
        None => scenario.clone(),
    }
}

fn not_possible(what: &str, why: &str) -> String {
    format!("`{what}` is not possible here: {why}")
}
