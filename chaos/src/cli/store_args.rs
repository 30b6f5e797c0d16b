//! The flags that choose a store and its settings.

use std::path::{Path, PathBuf};

use clap::Args;
use edges::secrets::mask_option;
use hosts::security::client::SecurityFiles;
use hunt::recorded_run::Secrets;
use scenario::{NewRelease, Store, masked_url, names_nodes};

/// The flags with which a recorded run gets its secrets again.
#[derive(Debug, Args)]
pub(super) struct SecretArgs {
    /// A password or token among the settings of the run, which its record has as ***; may be repeated.
    #[arg(long, value_name = "NAME=VALUE", value_parser = parse_setting)]
    pub(super) with: Vec<(String, String)>,

    /// The extra arguments of the nodes again, if one of them has a password or token; may be repeated.
    #[arg(long = "node-arg", value_name = "ARG", allow_hyphen_values = true, hide_short_help = true)]
    pub(super) node_arguments: Vec<String>,
}

impl SecretArgs {
    pub(super) fn secrets(&self) -> Result<Secrets<'_>, String> {
        Secrets::only(&self.with, &self.node_arguments)
    }
}

#[derive(Debug, Clone, Default, Args)]
pub(super) struct StoreArgs {
    /// Store to test, such as etcd or my-store.yaml. By default that of the scenario, or else raft.
    #[arg(long, value_name = "STORE", value_parser = TargetArg::parse, long_help = target_help())]
    pub(super) target: Option<TargetArg>,

    /// A setting of the store, as under `with` in a scenario, over which it takes precedence; may be repeated.
    #[arg(long, value_name = "NAME=VALUE", value_parser = parse_setting)]
    pub(super) with: Vec<(String, String)>,
}

/// The value of `--target`.
#[derive(Debug, Clone)]
pub(super) enum TargetArg {
    Store(Store),
    Url(String),
}

impl TargetArg {
    fn parse(text: &str) -> Result<TargetArg, String> {
        if names_nodes(text) {
            Ok(TargetArg::Url(text.to_owned()))
        } else {
            Store::named(text).map(TargetArg::Store)
        }
    }
}

impl StoreArgs {
    /// The flags for a running cluster.
    pub(super) fn of_url(url: String, with: Vec<(String, String)>) -> StoreArgs {
        StoreArgs { target: Some(TargetArg::Url(url)), with }
    }

    /// The store that `--target` names, if its nodes are to be started. Its file is not read.
    pub(super) fn named(&self) -> Option<&Store> {
        match &self.target {
            Some(TargetArg::Store(store)) => Some(store),
            _ => None,
        }
    }

    /// The running cluster that `--target` names.
    pub(super) fn url(&self) -> Option<&str> {
        match &self.target {
            Some(TargetArg::Url(url)) => Some(url),
            _ => None,
        }
    }

    /// The store, from its file if it has one, for a command that takes no URL. Returns an error message.
    pub(super) fn store(&self) -> Result<Option<Store>, String> {
        if self.url().is_some() {
            return Err("error: this command starts the nodes itself, so --target takes no address; a running cluster is tested by \
                 `chaos drill` and `chaos run`: see chaos/docs/drills.md".to_owned());
        }
        self.store_unless_url()
    }

    /// Like [`StoreArgs::store`], but a URL stands for no store.
    pub(super) fn store_unless_url(&self) -> Result<Option<Store>, String> {
        let store = self.named().map(|store| store.resolved(Path::new("")));
        store.transpose().map_err(|error| format!("error: {error}"))
    }

    /// The flags as they were given, but without passwords and tokens.
    pub(super) fn words(&self) -> Vec<String> {
        let target = self.named().map(Store::to_string).or_else(|| self.url().map(masked_url));
        let target = target.into_iter().map(|target| ("--target", target));
        let settings =
            self.with.iter().map(|(name, value)| ("--with", mask_option(&format!("{name}={value}"))));
        let flags = target.chain(settings);
        flags.flat_map(|(flag, value)| [flag.to_owned(), value]).collect()
    }
}

fn target_help() -> String {
    let names: Vec<String> = Store::names().iter().map(|name| format!("`{name}`")).collect();
    format!(
        "Store to test. By default that of the scenario, or else raft.\n\nOne of {}, or the path of a store file, such as my-store.yaml. `raft` is \
         the reference store; the others have to be installed. `run` and `validate` also take the URL of a running \
         cluster, such as rediss://cache:6379.",
        names.join(", ")
    )
}

pub(super) fn parse_setting(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((name, value)) if !name.is_empty() => Ok((name.to_owned(), value.to_owned())),
        _ => Err("expected NAME=VALUE, such as appendonly=yes".to_owned()),
    }
}

/// The flags for a running cluster that a URL names.
#[derive(Debug, Clone, Default, Args)]
pub(super) struct DrillAccessArgs {
    /// Confirm that the owner of the cluster at the URL agrees to the load and the faults.
    ///
    /// With a scenario in a run folder, it also allows the commands that are recorded there.
    #[arg(long)]
    pub(super) allow_faults: bool,
    /// File with the token, the password or `user:password` for the URL.
    #[arg(long, value_name = "FILE")]
    token_file: Option<PathBuf>,
    /// Certificate authority of the nodes at the URL, or `system`; turns TLS on.
    #[arg(long, value_name = "FILE", hide_short_help = true)]
    tls_ca: Option<PathBuf>,
    /// Client certificate, for nodes that demand one.
    #[arg(long, value_name = "FILE", requires = "tls_key", hide_short_help = true)]
    tls_cert: Option<PathBuf>,
    /// Private key of the client certificate.
    #[arg(long, value_name = "FILE", requires = "tls_cert", hide_short_help = true)]
    tls_key: Option<PathBuf>,
}

impl DrillAccessArgs {
    pub(super) fn files(&self) -> SecurityFiles {
        SecurityFiles {
            ca: self.tls_ca.clone(),
            certificate: self.tls_cert.clone(),
            key: self.tls_key.clone(),
            token: self.token_file.clone(),
        }
    }
}

/// The flags that say what `release: new` stands for in a scenario, as in `upgrade`.
#[derive(Debug, Clone, Default, Args)]
pub(super) struct UpgradeArgs {
    /// For the scenario `upgrade`: the directory with the programs of the new release.
    #[arg(long, value_name = "DIR")]
    upgrade_to: Option<PathBuf>,
    /// For the scenario `upgrade`: a setting that nodes get with the new release; may be repeated.
    #[arg(long, value_name = "NAME=VALUE", value_parser = parse_setting, hide_short_help = true)]
    upgrade_with: Vec<(String, String)>,
}

impl UpgradeArgs {
    pub(super) fn release(&self) -> NewRelease<'_> {
        NewRelease { is_optional: false, programs: self.upgrade_to.as_deref(), settings: &self.upgrade_with }
    }

    /// The flags as they were given, but without passwords and tokens.
    pub(super) fn words(&self) -> Vec<String> {
        let programs =
            self.upgrade_to.iter().map(|directory| ("--upgrade-to", directory.display().to_string()));
        let settings = self
            .upgrade_with
            .iter()
            .map(|(name, value)| ("--upgrade-with", mask_option(&format!("{name}={value}"))));
        programs.chain(settings).flat_map(|(flag, value)| [flag.to_owned(), value]).collect()
    }
}
