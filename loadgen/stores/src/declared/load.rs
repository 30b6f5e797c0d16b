//! The local cluster that `loadgen` starts from a store file.

use std::sync::Arc;
use std::time::Duration;

use storefile::Placeholders;
use storefile::model::Anomaly;

use super::launcher::filled;
use super::{Launcher, addresses, parts, placeholders, programs, start_commands};
use crate::store::settings;
use crate::store::settings::has;
use crate::target::{
    BoxFuture, ClusterState, FileLaunch, Installed, Launch, LocalError, NodeStatus, Plan, Startup,
};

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

    fn arguments(&self, plan: &Plan, node: usize, additional: &[String]) -> Vec<String> {
        let (values, commands) =
            (placeholders(self.file, &self.settings, plan), start_commands(self.file, node, true));
        filled(&commands[..1], additional, |command| values.words_with(node, &command[1..], additional))
            .remove(0)
    }

    fn has_own_nodes(&self) -> bool {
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

    fn software(&self, installed: &Installed, probed: &NodeStatus) -> String {
        if self.reports_software {
            return probed.software.clone();
        }
        let name: &str = &self.file.name;
        match programs::version(installed, self.file, &self.settings)
            .as_deref()
            .and_then(programs::version_number)
        {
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
