//! A store file as the store of a run with faults.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use hosts::security::client::Security;
use storefile::model::Network;
use storefile::{Placeholders, StoreFile};

use super::observe::{Observation, observed_port};
use super::{Launcher, launcher, operators, parts, programs};
use crate::builtin;
use crate::store::{
    Answer, Attempt, Contact, Inspector, Introduction, NodeOptions, Observer, Operators, Protocol,
    QuotaGauge, Settings, StoreError, StoreInfo, StoreKind, Survey,
};
use crate::target::{ClusterState, Installed, Plan, Startup, Target};

/// What is known of a file's store before anything is started. The same file gives the same reference.
pub fn info(file: &'static StoreFile) -> &'static StoreInfo {
    static KNOWN: Mutex<Vec<&'static StoreInfo>> = Mutex::new(Vec::new());
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(info) = known.iter().find(|info| std::ptr::eq(file_of(info), file)) {
        return info;
    }
    let info = Box::leak(Box::new(describe(file)));
    known.push(info);
    info
}

fn describe(file: &'static StoreFile) -> StoreInfo {
    let others = file.ports_for_peers().into_iter().skip(1);
    let suffixes = others.map(|port| &*format!("-{}", port.name).leak());
    let mut info = StoreInfo {
        file: Some(file),
        guarantees: |info, setup| super::guarantees(file_of(info), setup),
        program: file
            .version
            .as_ref()
            .and_then(|command| Some((command.first()?.as_str(), programs::package(file)))),
        capabilities: operators::capabilities(file).leak(),
        peer_ports: std::iter::once("").chain(suffixes).collect::<Vec<_>>().leak(),
        wants_namespaces: file.node.network == Network::Namespace,
        advertises: file.advertises() && !file.has_own_addresses(),
        has_leader: file.shows_leader(),
        needs_this_machine: needs_this_machine(file),
        ..StoreInfo::new(&file.name, |info, installed, options| {
            store_kind(file_of(info), installed, options, info.advertises)
        })
    };
    if let Some(manual) = parts::manual(file) {
        info.usual_name = manual.usual_name;
        info.size_error = manual.size_error;
        info.setting_warning = manual.setting_warning;
    }
    if let Some(inspector) = parts::inspector(file) {
        info.has_leader = true;
        inspector.describe(&mut info);
    }
    info
}

/// Why the nodes of a file cannot be started on other hosts.
fn needs_this_machine(file: &StoreFile) -> Option<&'static str> {
    if file.uses(|name| ["first.data", "first.folder"].contains(&name)) {
        Some("the data of its nodes has to be prepared on one machine")
    } else if file.has_own_addresses() {
        Some("its nodes have addresses of their own, which only network namespaces on one machine provide")
    } else {
        let kept = file.setup.as_ref()?.kept().next();
        kept.map(|_| "what its `setup` keeps is not passed between hosts")
    }
}

fn file_of(info: &StoreInfo) -> &'static StoreFile {
    info.file.expect("it was made from a file")
}

/// How to start and observe the nodes of a file. See [`StoreKind::shares_addresses`] for the last argument.
pub(crate) fn store_kind(
    file: &'static StoreFile,
    installed: Installed,
    options: NodeOptions,
    shares_addresses: bool,
) -> Result<Arc<dyn StoreKind>, StoreError> {
    let target = super::target(file, &options.settings).map_err(StoreError::Setting)?;
    let mut commands = if options.is_elsewhere { Vec::new() } else { programs::node_commands(file) };
    if !options.is_without_client {
        commands.extend(programs::client_commands(file));
    }
    let found =
        programs::find_all(&installed, &Placeholders::without_nodes(file, &options.settings), &commands);
    found
        .map_err(|programs::MissingProgram { name, advice, .. }| StoreError::NotInstalled { name, advice })?;
    if !options.is_without_client {
        super::requests::grpc::check_files(file, &options.settings).map_err(StoreError::Setting)?;
    }
    let launcher = Launcher {
        file,
        settings: parts::checked(file, &options.settings).map_err(StoreError::Setting)?,
        installed,
        arguments: options.arguments,
        state: ClusterState::default(),
    };
    Ok(Arc::new(DeclaredStore {
        file,
        inspector: parts::inspector(file),
        launcher,
        target,
        observation: Observation::default(),
        shares_addresses,
    }))
}

#[derive(Debug)]
struct DeclaredStore {
    file: &'static StoreFile,
    inspector: Option<&'static dyn Inspector>,
    launcher: Launcher,
    target: Arc<dyn Target>,
    observation: Observation,
    shares_addresses: bool,
}

impl DeclaredStore {
    /// The file's own inspector. At a URL, that of its built-in client stands in for a missing one.
    fn inspector_for(&self, contact: Contact<'_>) -> Option<&'static dyn Inspector> {
        let of_client = || Some(builtin::named(self.file.client.builtin.as_ref()?)?.inspector);
        self.inspector.or_else(|| of_client().filter(|_| contact.at_url))
    }
}

impl StoreKind for DeclaredStore {
    fn target(&self) -> Arc<dyn Target> {
        Arc::clone(&self.target)
    }

    fn ports(&self) -> usize {
        self.file.ports.len()
    }

    fn shares_addresses(&self) -> bool {
        self.shares_addresses
    }

    fn has_several_processes(&self) -> bool {
        !self.file.node.single_process
    }

    fn stop_code(&self) -> Option<i32> {
        let node = &self.file.node;
        node.stop_code.or(node.single_process.then_some(0)).map(i32::from)
    }

    fn startup(&self) -> Option<&dyn Startup> {
        Some(&self.launcher)
    }

    fn operators(&self) -> Option<&dyn Operators> {
        Some(&self.launcher)
    }

    fn command(&self, plan: &Plan, node: usize) -> Command {
        self.launcher.process(plan, node, false)
    }

    fn files(&self, plan: &Plan, node: usize) -> Vec<(PathBuf, String)> {
        launcher::files(&self.launcher.values(plan), node)
    }

    fn variables(&self, plan: &Plan, node: usize) -> Vec<(String, String)> {
        let (values, variables) = (self.launcher.values(plan), self.file.variables_of(node).into_iter());
        variables.map(|(name, text)| (name.clone(), values.fill(node, text))).collect()
    }

    fn relaunched(
        &self,
        changes: &Settings,
        programs: Option<&Path>,
    ) -> Result<Arc<dyn StoreKind>, StoreError> {
        let mut launcher = self.launcher.clone();
        launcher.settings.extend(parts::checked(self.file, changes).map_err(StoreError::Setting)?);
        launcher.installed = launcher.installed.preferring(programs);
        self.file.remember_secrets(&launcher.settings);
        Ok(Arc::new(DeclaredStore {
            launcher,
            target: Arc::clone(&self.target),
            observation: self.observation.clone(),
            ..*self
        }))
    }

    fn version(&self) -> Option<String> {
        programs::version(&self.launcher.installed, self.file, &self.launcher.settings)
            .map(|printed| programs::short_version(&printed))
    }

    fn start_timeout(&self) -> Duration {
        self.file.starts_within()
    }

    fn protocol(&self, port: usize) -> Option<Protocol> {
        parts::protocol(self.file, port)
    }

    /// Only built-in clients know who leads, and a leader that is cut off has to be asked too.
    fn serves_anywhere(&self) -> bool {
        self.file.client.builtin.is_none()
            || self.file.shards.is_some()
            || !(self.target.only_leaders_write() || self.target.gives_leader_hints())
    }

    fn is_settled<'a>(&'a self, plan: &'a Plan, limit: Duration) -> Answer<'a, ()> {
        Box::pin(parts::is_settled(self.file, &self.launcher.settings, plan, limit))
    }

    fn survey<'a>(&'a self, contact: Contact<'a>) -> Attempt<'a, Survey> {
        Box::pin(async move {
            match (self.inspector, self.inspector_for(contact)) {
                (Some(inspector), _) => inspector.survey(contact).await,
                (None, Some(borrowed)) if self.file.is_built_in() => borrowed.survey(contact).await,
                // The file says how the store is built and what it guarantees, and its server may speak only a part of the protocol.
                (None, Some(borrowed)) => {
                    let Survey { harm, free_connections, software, members, .. } =
                        borrowed.survey(contact).await.unwrap_or_default();
                    Ok(Survey { harm, free_connections, software, members, ..Survey::default() })
                }
                (None, None) => Ok(Survey::default()),
            }
        })
    }

    fn introduction<'a>(
        &'a self,
        address: &'a str,
        security: &'a Security,
    ) -> Attempt<'a, Option<Introduction>> {
        match self.inspector {
            Some(inspector) => inspector.introduction(address, security),
            None => Box::pin(std::future::ready(Ok(None))),
        }
    }

    fn leads_by_status(&self, status: &[u8]) -> bool {
        super::answer::NodeReport::decode(status)
            .is_ok_and(|report| report.role == Some(record::Role::Leader))
    }

    fn term_in_status(&self, status: &[u8]) -> Option<u64> {
        self.inspector?.term_in_status(status)
    }

    fn quota_gauge(&self, contact: Contact<'_>) -> Option<Box<dyn QuotaGauge>> {
        self.inspector_for(contact)?.quota_gauge(contact)
    }

    fn observed_port(&self) -> usize {
        let Some(inspector) = self.inspector else {
            return observed_port(self.file);
        };
        let name = inspector.observed_port();
        name.and_then(|name| self.file.port_number(name)).unwrap_or_default()
    }

    fn observers(
        &self,
        plan: &Plan,
        client: &Arc<dyn Target>,
        nodes: &[(String, String)],
        security: &Security,
    ) -> Vec<Box<dyn Observer>> {
        match self.inspector {
            Some(inspector) => inspector.observers(nodes, security),
            None => self.observation.observers(&self.launcher, plan, client, nodes, security),
        }
    }

    fn unsupported_checks(&self) -> &'static [(&'static str, &'static str)] {
        match self.inspector {
            Some(inspector) => inspector.unsupported_checks(),
            None => self.observation.unsupported_checks(),
        }
    }
}
