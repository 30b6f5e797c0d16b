//! The part of admission that depends on this machine: on the network that it gives to the nodes, on whether it can trace them, and on
//! its memory.

use std::path::Path;

use hosts::place::Inventory;
use proxy::netns::Unavailable;

use super::memory::shortage;
use super::tracing::TRACED;
use super::{Faults, RandomKind, Refusal, Scenario, Spanned, admit, first_missing};
use crate::store::{Capability, LocalNetwork};
use crate::testbed::Engine;

/// [`admit`] for a run that starts from this machine. `executable` is the program that would make network namespaces.
pub fn admit_here(
    scenario: &Scenario,
    place: Option<&Inventory>,
    engine: Engine,
    executable: &Path,
) -> Vec<Refusal> {
    let mut refusals = admit(scenario, place, engine);
    if refusals.is_empty() {
        refusals.extend(scenario.missing_program().map(Refusal::NoProgram));
    }
    if place.is_none() {
        let mut directories = scenario.relaunches().filter_map(|(relaunch, _)| relaunch.programs);
        refusals.extend(
            directories
                .find(|directory| !has_programs(directory, &scenario.cluster.target))
                .map(Refusal::NoDirectory),
        );
    }
    if scenario.is_drill() {
        refusals.extend(shortage(scenario, engine, hosts::proc::memory::limit()).map(Refusal::Memory));
        return refusals;
    }
    if refusals.is_empty() && scenario.cluster.target.has_own_addresses() {
        refusals.extend(scenario.connects_directly(place, executable).flatten().map(Refusal::NoAddresses));
    }
    let missing = first_missing(&scenario.needs(), &|capability| capability != Capability::PeerLinks);
    if refusals.is_empty()
        && !missing.is_empty()
        && let Some(unavailable) = scenario.connects_directly(place, executable)
    {
        let store = &scenario.cluster.target.value;
        refusals.push(Refusal::NoProxies(store.clone(), missing[0], unavailable));
    }
    if refusals.is_empty() && place.is_none() {
        refusals.extend(scenario.tracer_refusal(executable));
    }
    if refusals.is_empty() {
        refusals.extend(shortage(scenario, engine, hosts::proc::memory::limit()).map(Refusal::Memory));
    }
    refusals
}

impl Scenario {
    /// The scenario, in which a plain `random` and the generator draw no link faults if the nodes would connect directly. Nor does the
    /// generator draw faults that need the tracer where that does not work.
    pub fn within_network(mut self, place: Option<&Inventory>, executable: &Path) -> Scenario {
        let store = &self.cluster.target.value;
        if self.faults == Faults::Random
            && store.draws_link_faults()
            && self.connects_directly(place, executable).is_some()
        {
            let is_possible = |kind: &RandomKind| {
                kind.is_default_for(store) && !kind.needs().contains(&Capability::PeerLinks)
            };
            let kinds = RandomKind::default_kinds().iter().copied().filter(is_possible);
            self.faults = Faults::RandomOf(kinds.map(Spanned::from).collect());
        }
        let has_proxies = || self.connects_directly(place, executable).is_none();
        let limited = self.clone().drawing_if(Capability::PeerLinks, has_proxies);
        TRACED.into_iter().fold(limited, |limited, capability| {
            limited.drawing_if(capability, || self.can_trace(capability, place, executable))
        })
    }

    /// The first program of a command that this machine lacks.
    fn missing_program(&self) -> Option<String> {
        let mut programs = self.commands().filter_map(|words| words.program());
        let search_path = std::env::var_os("PATH");
        let missing = programs
            .find(|name| hosts::process::find_program(name.as_ref(), search_path.as_deref()).is_none())?;
        // A whole command may have been quoted by mistake.
        Some(match missing.split_once(char::is_whitespace) {
            Some((program, _)) => format!("{program} …"),
            None => missing,
        })
    }

    /// Set if the nodes would bypass the proxies, with the reason if the store would want namespaces.
    fn connects_directly(&self, place: Option<&Inventory>, executable: &Path) -> Option<Option<Unavailable>> {
        if place.is_some() {
            return None;
        }
        match self.cluster.target.local_network(executable) {
            LocalNetwork::Direct(unavailable) => Some(unavailable),
            LocalNetwork::Namespaces | LocalNetwork::Advertised => None,
        }
    }
}

/// Whether a directory may have the programs of another release of a store.
fn has_programs(directory: &std::path::Path, store: &crate::file::Store) -> bool {
    let mut files = directory.read_dir().into_iter().flatten().flatten();
    files.any(|file| {
        *store != crate::file::Store::Raft || file.file_name() == "chaos" || file.file_name() == "server"
    })
}
