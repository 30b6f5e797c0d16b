//! The local cluster that `loadgen` starts from a store file.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use storefile::model::Anomaly;
use storefile::{Placeholders, StoreFile};

use super::launcher::{files, place_of_arguments};
use super::{Launcher, addresses, parts, placeholders, programs, start_commands};
use crate::store::settings::has;
use crate::store::{Settings, settings};
use crate::target::{
    BoxFuture, ClusterState, Installed, Launch, LocalError, NodeCommand, NodeStatus, Plan, Program, Startup,
};

/// A store file with its settings. Its nodes start through [`Launch::startup`]; `command` and `files` only describe them.
#[derive(Debug, Clone)]
pub(super) struct FileLaunch {
    /// The store file, with the fields under `loadgen` in force.
    pub(super) file: &'static StoreFile,
    /// The settings that were given.
    pub(super) settings: Settings,
    pub(super) has_leader: bool,
    /// `node.withhold` as [`NodeCommand`] needs it. Only a file that is compiled in has such a function.
    pub(super) withheld: fn(&str) -> bool,
}

impl Launch for FileLaunch {
    fn nodes(&self) -> (usize, usize) {
        (self.file.nearest_size(3) as usize, 9)
    }

    fn ports(&self) -> usize {
        self.file.ports.len()
    }

    fn has_leader(&self) -> bool {
        self.has_leader
    }

    fn awaits_write(&self) -> bool {
        !self.has_leader && self.file.observer.is_none()
    }

    fn files(&self, plan: &Plan, node: usize) -> Vec<(PathBuf, String)> {
        files(&placeholders(self.file, &self.settings, plan), node)
    }

    fn command(&self, plan: &Plan, node: usize) -> NodeCommand {
        let command = start_commands(self.file, node, true)[0];
        NodeCommand {
            program: Program::Installed {
                name: &command[0],
                package: programs::package(self.file),
                withheld: self.withheld,
            },
            arguments: placeholders(self.file, &self.settings, plan).words(node, &command[1..]),
        }
    }

    fn last_arguments(&self) -> usize {
        let command = start_commands(self.file, 0, true)[0];
        let last = &command[place_of_arguments(command).unwrap_or(command.len())..];
        Placeholders::without_nodes(self.file, &self.settings).words(0, last).len()
    }

    fn creates_data_folder(&self) -> bool {
        false
    }

    fn startup(
        &self,
        installed: &Installed,
        additional: &[String],
    ) -> Result<Option<Arc<dyn Startup>>, LocalError> {
        let values = Placeholders::without_nodes(self.file, &self.settings);
        let found = programs::find_all(installed, &values, &programs::node_commands(self.file));
        found.map_err(|missing| missing.into_error(self.file))?;
        edges::secrets::remember_options(additional);
        let state = ClusterState::default();
        state.lock().addressing = addresses::on_machine(self.file);
        Ok(Some(Arc::new(Launcher {
            state,
            file: self.file,
            settings: parts::checked(self.file, &self.settings).unwrap_or_else(|_| self.settings.clone()),
            installed: installed.clone(),
            arguments: additional.to_vec(),
        })))
    }

    fn settings_error(&self, nodes: usize) -> Option<String> {
        let malformed = |(name, value): (&String, &String)| settings::malformed(name, value);
        let checked = parts::checked(self.file, &self.settings);
        let checked = checked.and_then(|checked| self.file.settings_with(&checked));
        let size_error = || (parts::manual(self.file)?.size_error)(&self.settings, nodes.try_into().ok()?);
        self.settings
            .iter()
            .find_map(malformed)
            .or(checked.err())
            .or_else(|| self.file.size_error(nodes.try_into().ok()?))
            .or_else(size_error)
    }

    fn software(&self, probed: &NodeStatus) -> String {
        let name: &str = &self.file.name;
        match programs::version(self.file, &self.settings).as_deref().and_then(programs::version_number) {
            Some(version) => format!("{name} {version}"),
            None if probed.software.starts_with(name) => probed.software.clone(),
            None => name.to_owned(),
        }
    }

    fn durability(&self) -> &'static str {
        let stated = self.file.loadgen.as_ref().and_then(|load| load.durability.as_deref());
        let computed = || {
            let manual = parts::manual(self.file)?;
            let given = self.settings.iter();
            let usual = given.map(|(name, value)| ((manual.usual_name)(name), value.clone()));
            Some((manual.durability)(&usual.collect()))
        };
        // `loadgen.durability` describes only the default settings.
        let weakened = self.file.guarantees.iter().find(|entry| {
            let are_given = entry.when.iter().all(|(name, wanted)| has(&self.settings, name, wanted));
            are_given && !entry.when.is_empty() && entry.allows.contains(&Anomaly::LostWrites)
        });
        weakened
            .map(|entry| {
                entry.says.as_deref().unwrap_or("with these settings, acknowledged writes may be lost")
            })
            .or(stated)
            .or_else(computed)
            .unwrap_or("durability is not stated (`loadgen.durability` in the store file)")
    }

    fn is_settled<'a>(&'a self, plan: &'a Plan, limit: Duration) -> BoxFuture<'a, Option<()>> {
        Box::pin(parts::is_settled(self.file, &self.settings, plan, limit))
    }

    fn ready_timeout(&self) -> Duration {
        self.file.starts_within()
    }
}
