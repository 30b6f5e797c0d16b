//! What the manifest says about the store, and which of its files have changed since.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use nodes::cluster::Hosts;
use nodes::processes::wait_for_interrupt;
use record::{Manifest, binary_sha256};
use scenario::Scenario;
use scenario::store::{Capability, Store, referenced_files};
use serde_json::json;
use tokio::task::spawn_blocking;

use super::failure::Failure;
use super::{Run, RunEvent};

/// Records the name of the store. For a user's store file, also records what it lacks, and a hash of each file beside it that it names.
pub(super) fn begin(scenario: &Scenario, is_external: bool, manifest: &mut Manifest) {
    let store = &scenario.cluster.target;
    let cluster = &mut manifest.configuration["cluster"];
    let Some(file) = store.user_file() else {
        cluster["store"] = json!({ "name": store.to_string() });
        // The reference store is a part of this program, and of its agents, which have the same version.
        if store.value == Store::Raft && !is_external {
            cluster["store"]["version"] = json!(env!("CARGO_PKG_VERSION"));
        }
        return;
    };
    let named = referenced_files(file, &scenario.cluster.settings(), &[]);
    let files = named.iter().filter(|path| file.here().join(path).is_file());
    let hashes =
        files.filter_map(|path| Some((path.to_str()?, binary_sha256(&file.here().join(path)).ok()?)));
    // Only the path: the run folder has a copy of the store file.
    cluster["target"] = json!(file.path.to_string_lossy());
    cluster["store"] = json!({
        "name": store.to_string(),
        "lacks": scenario.lacks_of_load(),
        "has_roles": store.offers(Capability::Leader),
        "files": hashes.collect::<BTreeMap<_, _>>(),
    });
}

/// The settings that are not the defaults of the store's maker, without secrets. `arguments` are those that the user has added for each
/// node.
pub fn non_default_settings(scenario: &Scenario, arguments: &[String], is_external: bool) -> Vec<String> {
    let given = scenario.cluster.shown_settings();
    // The store file has not started the nodes of an external cluster.
    let mut settings = match scenario.cluster.target.file().filter(|_| !is_external) {
        Some(file) => file.non_default_settings(&given),
        None => given.iter().map(|(name, value)| format!("{name}={value}")).collect(),
    };
    settings.extend((!arguments.is_empty()).then(|| edges::secrets::mask_options(arguments).join(" ")));
    settings
}

/// Installs the store of a user's file on the hosts, if there are any. Records the version of the store where the nodes run.
pub(super) async fn install(
    run: &Run<'_>,
    hosts: Option<&Hosts>,
    manifest: &mut Manifest,
) -> Result<(), Failure> {
    let cluster = &run.scenario.cluster;
    let (store, settings) = (cluster.target.value.clone(), cluster.settings());
    let is_of_user = store.user_file().is_some();
    // A built-in file asks the program in the search path, which need not be the one that an external cluster runs.
    if store.file().is_none() || (run.is_external() && !is_of_user) || run.scenario.is_drill() {
        return Ok(());
    }
    let executable = run.options.executable().to_owned();
    let versions = async {
        match hosts {
            Some(hosts) => hosts.install(&store, &settings).await,
            None => Ok(Vec::from_iter(
                spawn_blocking(move || store.declared_version(executable, &settings)).await.ok(),
            )),
        }
    };
    let mut interrupt = run.interrupt.clone();
    let versions = tokio::select! {
        versions = versions => versions?,
        () = wait_for_interrupt(&mut interrupt) => return Err(Failure::Interrupted),
    };
    let versions = Vec::from_iter(BTreeSet::from_iter(versions.into_iter().flatten()));
    if !versions.is_empty() {
        manifest.configuration["cluster"]["store"]["version"] = json!(versions.join(" and "));
    }
    if let Some(store) = record::Label::of(manifest).filter(|_| is_of_user) {
        let lacks = String::from_iter(manifest.lacks().iter().map(|what| format!("; left out: {what}")));
        let what = record::format::printable(&format!("store: {store}{lacks}"));
        (run.on_event)(RunEvent::Host { what });
    }
    Ok(())
}

/// Records the versions in what the nodes of a running cluster call their software, such as `etcd 3.5.16`.
pub(super) fn add_software(software: &[String], manifest: &mut Manifest) {
    let versions = Vec::from_iter(software.iter().filter_map(|name| stores::declared::version_number(name)));
    if !versions.is_empty() {
        manifest.configuration["cluster"]["store"]["version"] = json!(versions.join(" and "));
    }
}

/// Adds the versions with which nodes have come back to the one with which they have started.
pub(super) fn add_upgrades(later: &[String], manifest: &mut Manifest) {
    let store = &mut manifest.configuration["cluster"]["store"];
    let first = store.get("version").and_then(|version| version.as_str()).unwrap_or_default().to_owned();
    let others = Vec::from_iter(later.iter().map(String::as_str).filter(|other| *other != first));
    if !others.is_empty() {
        store["version"] = json!(format!("{first} and {}", others.join(" and ")));
    }
}

/// The files that a run used without keeping a copy, and that have since changed or disappeared.
#[derive(Debug, Default)]
pub struct Changes {
    pub gone: Vec<PathBuf>,
    pub changed: Vec<PathBuf>,
}

impl Changes {
    /// `scenario` is the one in the run folder.
    pub fn since(manifest: &Manifest, scenario: &Scenario) -> Changes {
        let mut changes = Changes::default();
        let hashes = manifest.configuration["cluster"]["store"]["files"].as_object();
        let Some((file, hashes)) = scenario.cluster.target.user_file().zip(hashes) else {
            return changes;
        };
        for (name, recorded) in hashes {
            let path = file.here().join(name);
            if !path.is_file() {
                changes.gone.push(path);
            } else if binary_sha256(&path).ok().as_deref() != recorded.as_str() {
                changes.changed.push(path);
            }
        }
        changes
    }
}
