//! The flags of `chaos run` that affect a single run, and the command that repeats it.

use std::fmt::Display;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;

use edges::secrets::mask_options;
use hosts::place::Inventory;
use hosts::security::client::SecurityFiles;
use record::EvidenceLevel;
use runner::{Engine, RunOptions};
use scenario::{RunOption, Scale, admit_options};

use crate::program;

/// Each field without a comment is the flag of its name.
#[derive(Debug, Clone, Default)]
pub struct RunFlags {
    /// The flags that choose the store, its settings and its new release, without passwords and tokens.
    pub store_words: Vec<String>,
    pub engine: Engine,
    /// `--token-file` and `--tls-…`.
    pub url_files: SecurityFiles,
    pub allow_faults: bool,
    pub scale: Scale,
    pub on: Option<PathBuf>,
    pub toxiproxy: Option<String>,
    pub proxy_api: Option<SocketAddr>,
    pub strict: bool,
    pub evidence: Option<EvidenceLevel>,
    pub keep_going: bool,
    pub keep_data: bool,
    pub node_arguments: Vec<String>,
    /// Takes the place of `chaos run` in the record, for a drill whose recorded scenario lacks the arguments of its commands.
    pub private_command: Option<Vec<String>>,
}

impl RunFlags {
    /// Whether the runs need no host, server or address that serves only one at a time.
    pub fn is_local(&self) -> bool {
        self.on.is_none() && self.toxiproxy.is_none() && self.proxy_api.is_none()
    }

    /// Reads the file of `--on`, if any. Returns an error message if that fails, or if a flag does not suit the place or the engine.
    /// `others` are further flags of the command.
    pub fn load_place(&self, others: &[RunOption]) -> Result<Option<Inventory>, String> {
        let place = self.on.as_deref().map(Inventory::load).transpose();
        let place = place.map_err(|error| error.to_string())?;
        let given = [
            self.on.as_ref().map(|_| RunOption::On),
            self.toxiproxy.as_ref().map(|_| RunOption::Toxiproxy),
            self.proxy_api.map(|_| RunOption::ProxyApi),
            self.node_arguments.first().map(|_| RunOption::NodeArguments),
        ];
        let given = Vec::from_iter(given.into_iter().flatten().chain(others.iter().copied()));
        match admit_options(&given, place.as_ref(), self.engine).first() {
            Some(refusal) => Err(format!("error: {refusal}")),
            None => Ok(place),
        }
    }

    /// The options of one run. `scenario` is the argument that selects its scenario.
    pub fn options(&self, scenario: impl Display, folder: PathBuf, seed: u64) -> io::Result<RunOptions> {
        Ok(RunOptions {
            engine: self.engine,
            folder,
            seed,
            command: self.command(scenario, seed),
            node_command: program::node_command()?,
            node_arguments: self.node_arguments.clone(),
            toxiproxy: self.toxiproxy.clone(),
            proxy_api: self.proxy_api,
            keep_data: self.keep_data,
            keep_going: self.keep_going,
        })
    }

    /// The command that repeats a run. It must contain everything that affects the run, because `replay` reads it from the record.
    pub fn command(&self, scenario: impl Display, seed: u64) -> Vec<String> {
        if let Some(command) = &self.private_command {
            return command.clone();
        }
        let switch = |flag: &str, is_set: bool| is_set.then(|| flag.to_owned());
        let mut command = vec![program::name(), "run".to_owned(), scenario.to_string()];
        command.extend(words("--seed", Some(seed)));
        command.extend(words("--engine", (self.engine != Engine::default()).then_some(self.engine)));
        command.extend_from_slice(&self.store_words);
        command.extend(self.words_of_url_files());
        command.extend(switch("--allow-faults", self.allow_faults));
        command.extend(self.scale.words());
        command.extend(words("--on", self.on.as_ref().map(|file| file.display())));
        command.extend(words("--toxiproxy", self.toxiproxy.as_ref()));
        command.extend(words("--proxy-api", self.proxy_api));
        command.extend(switch("--strict", self.strict));
        command.extend(words("--evidence", self.evidence));
        command.extend(switch("--keep-going", self.keep_going));
        command.extend(mask_options(&self.node_arguments).iter().map(|one| format!("--node-arg={one}")));
        program::with_planted_bugs(command)
    }

    pub fn words_of_url_files(&self) -> Vec<String> {
        let SecurityFiles { ca, certificate, key, token } = &self.url_files;
        let flags =
            [("--token-file", token), ("--tls-ca", ca), ("--tls-cert", certificate), ("--tls-key", key)];
        flags.iter().flat_map(|(flag, file)| words(flag, file.as_ref().map(|file| file.display()))).collect()
    }
}

/// A flag and its value, if it has one.
fn words(flag: &str, value: Option<impl Display>) -> Vec<String> {
    value.map_or_else(Vec::new, |value| vec![flag.to_owned(), value.to_string()])
}
