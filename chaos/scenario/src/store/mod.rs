//! The store that a scenario names. The package `stores` starts and observes it.

mod access;
mod file;
mod network;
mod referenced_files;
mod survey;
mod syntax;

use std::path::Path;
use std::sync::Arc;

use storefile::StoreFile;
use storefile::guarantees::Guarantees;
use stores::store::StoreInfo;
use stores::target::Installed;

pub(crate) use access::Access;
pub use network::LocalNetwork;
pub use referenced_files::referenced_files;
pub use storefile::model::Assumption;
pub use stores::store::{
    Capability, Evictions, Feature, Installation, Introduction, NodeOptions, Observer, Operators, Order,
    Placeholder, ProbeConnection, Protocol, QuotaGauge, QuotaUsage, SAMPLE_TIMEOUT, Settings, Setup,
    ShownCertificate, StoreError, StoreKind, channel, settings,
};
pub use survey::{Surveyed, Visitor, survey};

/// The store under test.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Store {
    /// The reference store of this suite.
    Raft,
    /// A program that implements the protocol of the reference store, with its arguments.
    Command(Vec<String>),
    /// The store that a store file describes, whether that is built in or a user's.
    File(&'static StoreFile),
    /// A store file that is not read yet.
    Unread(file::Reference),
}

/// Whether a store offers this capability if, and only if, its data directory is known.
pub(crate) fn needs_data(capability: Capability) -> bool {
    use Capability::{Copies, Corruption, Disks, FileOperations, PowerLoss, SlowSyncs, TornWrites};
    matches!(capability, PowerLoss | TornWrites | Copies | Corruption | Disks | SlowSyncs | FileOperations)
}

impl Store {
    /// The names with which scenarios select a store. Every start of this program asks for them, so no store file is parsed for that.
    pub fn names() -> Vec<&'static str> {
        [stores::raft::INFO.name].into_iter().chain(stores::builtin::names()).collect()
    }

    /// The store with one of the [names](Store::names).
    pub fn built_in(name: &str) -> Option<Store> {
        if name == stores::raft::INFO.name {
            Some(Store::Raft)
        } else {
            stores::builtin::file(name).map(Store::File)
        }
    }

    /// What is known of the store before anything is started.
    pub fn info(&self) -> &'static StoreInfo {
        match self {
            Store::Raft => &stores::raft::INFO,
            Store::File(file) => stores::declared::info(file),
            Store::Command(_) | Store::Unread(_) => &stores::command::INFO,
        }
    }

    /// Whether a run may rely on this assumption. All assumptions hold for the protocol of the reference store.
    pub fn assumes(&self, assumption: Assumption) -> bool {
        self.file().is_none_or(|file| file.assumes(assumption))
    }

    /// Whether scenarios may use this feature. An unsupported feature is left out by default, and refused if a scenario
    /// asks for it.
    pub fn supports(&self, feature: Feature) -> bool {
        let mut declared = self.info().capabilities.iter();
        declared.any(|capability| capability.feature() == Some(feature))
    }

    /// Whether scenarios for this store may use this capability.
    pub fn offers(&self, capability: Capability) -> bool {
        let info = self.info();
        match capability {
            Capability::Kill
            | Capability::Stop
            | Capability::Pause
            | Capability::Restart
            | Capability::ClientLinks
            | Capability::PeerLinks
            | Capability::Clocks
            | Capability::Commands
            | Capability::Settings => true,
            _ if needs_data(capability) => match (self.file(), self.own_command()) {
                (Some(file), _) => file.uses(|name| name == "data"),
                (_, Some(arguments)) => arguments.iter().any(|argument| Placeholder::Data.is_in(argument)),
                _ => true,
            },
            Capability::Leader => info.has_leader,
            Capability::Upgrades => self.own_command().is_none(),
            Capability::Workloads => self.file().is_some(),
            _ => self.declares(capability),
        }
    }

    /// Whether the store itself has this capability.
    pub(crate) fn declares(&self, capability: Capability) -> bool {
        self.info().capabilities.contains(&capability)
    }

    /// Whether the nodes inject disk and clock faults into themselves. Others need the tracer.
    pub fn injects_own_faults(&self) -> bool {
        self.declares(Capability::Disks)
    }

    /// What the store guarantees.
    pub fn guarantees(&self, setup: &Setup<'_>) -> Guarantees {
        self.info().guarantees_of(setup)
    }

    /// Why a cluster of this size cannot run with these settings.
    pub fn size_error(&self, settings: &Settings, nodes: u32) -> Option<String> {
        let info = self.info();
        match info.file.and_then(|file| file.max_voters) {
            Some(voters) if nodes > voters.get() => Some(format!(
                "only {voters} of these {nodes} nodes would vote (`max_voters` in the store file), and the checks count every node towards a \
                 majority; use at most {voters}"
            )),
            _ => info
                .file
                .and_then(|file| file.size_error(nodes))
                .or_else(|| (info.size_error)(settings, nodes)),
        }
    }

    /// The number of nodes that stands in for `wanted`, if the store file allows only some.
    pub fn nearest_size(&self, wanted: u32) -> u32 {
        self.file().map_or(wanted, |file| file.nearest_size(wanted))
    }

    /// Whether the keys are divided among the nodes.
    pub fn has_shards(&self) -> bool {
        self.file().is_some_and(|file| file.shards.is_some())
    }

    /// Why a setting may not do what the user expects, although the store takes it.
    pub(crate) fn setting_warning(&self, name: &str, value: &str) -> Option<String> {
        (self.info().setting_warning)(name, value)
    }

    /// How to start and observe the nodes of a cluster. The executable of `options` is also the launcher of other programs (`node-exec`).
    pub fn kind(&self, mut options: NodeOptions) -> Result<Arc<dyn StoreKind>, StoreError> {
        let executable = options.command.first().cloned().unwrap_or_default();
        if let Some(own) = self.own_command() {
            options.command = own.to_vec();
        }
        self.info().kind(Installed::new(executable.into(), None), options)
    }

    /// The settings under their usual names, with those in the `arguments` of the nodes, which take precedence.
    pub fn given_settings(&self, settings: &Settings, arguments: &[String]) -> Settings {
        let all = settings.clone().into_iter().chain(settings::in_arguments(arguments));
        all.map(|(name, value)| ((self.info().usual_name)(&name), value)).collect()
    }

    /// Why the store cannot run with these settings.
    pub fn settings_error(&self, settings: &Settings) -> Option<String> {
        if let Some(problem) = settings.iter().find_map(|(name, value)| settings::malformed(name, value)) {
            return Some(problem);
        }
        if self.given_settings(settings, &[]).len() < settings.len() {
            return Some("a setting is given twice, in different spellings; leave one out".to_owned());
        }
        if self.own_command().is_some() {
            let problem = "settings of your own program belong into its command";
            return (!settings.is_empty()).then(|| problem.to_owned());
        }
        let options = NodeOptions { settings: settings.clone(), ..NodeOptions::default() };
        match self.kind(options) {
            Err(StoreError::Setting(problem)) => Some(problem),
            _ => None,
        }
    }

    /// How to install the store.
    pub fn installation(&self) -> String {
        match self.info().program {
            Some((name, package)) => StoreError::not_installed(name, package).to_string(),
            None => format!("{self} needs no installation"),
        }
    }

    /// The version of the installed store, if it is installed: the first version number that it prints.
    pub fn version(&self) -> Option<String> {
        let Some(file) = self.file().filter(|file| file.version.is_some()) else {
            return Some(env!("CARGO_PKG_VERSION").to_owned());
        };
        let installed = Installed::new(std::env::current_exe().ok()?, None);
        let text = stores::declared::version(&installed, file, &Settings::new())?;
        let version = stores::declared::version_number(&text);
        Some(version.unwrap_or("of an unknown version").to_owned())
    }

    /// The program of the store's nodes, if it is given by a path that starts at the working directory.
    pub(crate) fn relative_program(&self) -> Option<&str> {
        let program = self.own_command()?.first()?;
        let path = Path::new(program);
        // A mere name is looked up in `PATH`.
        (path.is_relative() && path.components().count() > 1).then_some(program)
    }

    /// Why this store cannot run with that many nodes, and how to correct it.
    pub(crate) fn configuration_error(&self, nodes: u32) -> Option<(String, String)> {
        let arguments = self.own_command()?;
        let has = |placeholder: Placeholder| arguments.iter().any(|argument| placeholder.is_in(argument));
        let problem = |message: &str, note: &str| Some((message.to_owned(), note.to_owned()));
        if let Some(unknown) = arguments.iter().find_map(|argument| Placeholder::unknown_in(argument)) {
            let allowed: Vec<String> = Placeholder::ALL.iter().map(ToString::to_string).collect();
            let message = format!("`{{{unknown}}}` stands for nothing in a command");
            return Some((message, format!("allowed: {}", allowed.join(", "))));
        }
        match arguments.first() {
            None => problem(
                "a command without a program",
                "for example [my-store, '--port={port}', '--data={data}']",
            ),
            _ if !has(Placeholder::Port) => problem(
                "the command does not pass a port to the nodes",
                "give them `{port}` in one of the arguments",
            ),
            _ if nodes > 1 && !has(Placeholder::Peers) && !has(Placeholder::Members) => problem(
                &format!("{nodes} nodes whose command does not pass the other nodes' addresses"),
                "give them `{peers}` or `{members}` in one of the arguments, or use `nodes: 1`",
            ),
            _ => None,
        }
    }
}

/// Whether the leaders so far have named their terms. Otherwise, the terms in samples are made up by the observers.
pub fn has_terms(kind: &dyn StoreKind) -> bool {
    let mut unsupported = kind.unsupported_checks().iter();
    !unsupported.any(|(check, _)| *check == record::CheckName::OneLeaderPerTerm.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_name_selects_its_store() {
        for name in Store::names() {
            let store: Store = name.parse().unwrap();
            assert_eq!((store.info().name, store.user_file()), (name, None));
            assert_eq!(serde_json::to_value(&store).unwrap(), name);
        }
    }

    #[test]
    fn each_port_of_an_external_node_has_a_usual_one() {
        for name in stores::builtin::names().into_iter().chain(["raft"]) {
            let store: Store = name.parse().unwrap();
            let options = NodeOptions { is_elsewhere: true, ..NodeOptions::default() };
            let (info, own) = (store.info(), store.kind(options).unwrap().ports());
            let ports = own + usize::from(info.installation().has_status_page);
            assert_eq!([info.usual_ports().len(), info.installation().ports], [ports; 2], "{name}");
        }
    }

    #[test]
    fn a_path_that_starts_at_the_working_directory_is_relative() {
        let relative = |program: &str| {
            let store = Store::Command(vec![program.to_owned()]);
            store.relative_program().is_some()
        };
        assert!(relative("./my-store") && relative("target/my-store"));
        assert!(!relative("my-store") && !relative("/usr/bin/my-store"));
    }
}
