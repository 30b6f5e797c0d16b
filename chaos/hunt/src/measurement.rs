//! One command of `chaos` or `loadgen` on one store, in a process of its own: so it has its own `PATH`, and fails alone.

use std::ffi::{OsStr, OsString};
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use hosts::process::{Child, Exit, Supervised};
use nodes::processes::wait_for_interrupt;
use scenario::Store;
use scenario::store::Settings;
use stores::endpoints::Endpoints;
use stores::store::setting_flag;
use tokio::sync::watch;

/// If this variable is set, the program is `loadgen`. A load thus needs no second file to be installed.
pub const AS_LOADGEN: &str = "WHITEWATER_AS_LOADGEN";

/// A store with the flags that follow it.
#[derive(Debug, Clone)]
pub struct Target {
    pub store: Store,
    pub with: Vec<(String, String)>,
    pub programs: Option<PathBuf>,
}

impl Target {
    /// The `PATH` of its commands, if that differs from ours. The error says what is wrong with the directory.
    pub(crate) fn search_path(&self) -> Result<Option<OsString>, String> {
        let Some(directory) = &self.programs else { return Ok(None) };
        let first = std::path::absolute(directory).ok().filter(|path| path.is_dir());
        let first = first.ok_or("there is no such directory")?;
        let rest = std::env::var_os("PATH").unwrap_or_default();
        let all = [first].into_iter().chain(std::env::split_paths(&rest));
        std::env::join_paths(all).map(Some).map_err(|error| error.to_string())
    }

    /// The arguments that give `chaos run` this store with these settings.
    pub(crate) fn run_words(&self, settings: &Settings) -> Vec<String> {
        let settings =
            settings.iter().flat_map(|(name, value)| ["--with".to_owned(), format!("{name}={value}")]);
        [format!("--target={}", self.store)].into_iter().chain(settings).collect()
    }

    /// The same for `loadgen`.
    pub(crate) fn load_words(&self, settings: &Settings) -> Vec<String> {
        let store = self.store.to_string();
        let takes_flags = !self.store.has_user_file() && !url_takes_settings(&store);
        let (flags, query): (Vec<_>, Vec<_>) = settings.iter().partition(|_| takes_flags);
        let escaped = |(name, value): (&String, &String)| {
            format!("{name}={}", value.replace('%', "%25").replace('&', "%26"))
        };
        let query = Vec::from_iter(query.into_iter().map(escaped)).join("&");
        let scheme = if self.store.has_user_file() { "" } else { "://" };
        let url = format!("{store}{scheme}{}{query}", if query.is_empty() { "" } else { "?" });
        let flags = flags.iter().map(|(name, value)| format!("--node-arg={}", setting_flag(name, value)));
        ["--target".to_owned(), url].into_iter().chain(flags).collect()
    }
}

/// Whether the settings of a built-in store may follow its scheme. Otherwise they are flags of its nodes.
fn url_takes_settings(store: &str) -> bool {
    let parsed = format!("{store}://").parse::<Endpoints>();
    parsed.is_ok_and(|url| url.target().with_settings(&Settings::new()).is_ok())
}

pub(crate) struct Measurement<'a> {
    /// Whether the arguments are those of `loadgen`.
    pub(crate) is_load: bool,
    /// The subcommand, and what follows `--seed` and `--out`.
    pub(crate) words: &'a [String],
    pub(crate) search_path: Option<&'a OsStr>,
    pub(crate) seed: u64,
    pub(crate) out: &'a Path,
}

impl Measurement<'_> {
    /// The file with all that the command prints.
    pub(crate) fn log(&self) -> PathBuf {
        self.out.with_extension("log")
    }

    /// Runs the command to its end, or ends it at an interrupt.
    pub(crate) async fn take(&self, input: Stdio, interrupt: &mut watch::Receiver<bool>) -> io::Result<Exit> {
        let executable = crate::program::executable();
        let mut words = vec![executable.clone().into_os_string()];
        words.extend(self.words.iter().take(1).map(OsString::from));
        words.extend([format!("--seed={}", self.seed), "--out".to_owned()].map(OsString::from));
        words.push(self.out.into());
        words.extend(self.words.iter().skip(1).map(OsString::from));
        let mut command = Supervised::Measurement.command(&executable, &words);
        command
            .envs(self.is_load.then_some((AS_LOADGEN, "1")))
            .envs(self.search_path.map(|path| ("PATH", path)))
            .env_remove("GITHUB_STEP_SUMMARY");
        fs::create_dir_all(self.out.parent().unwrap_or(self.out))?;
        let output = File::create(self.log())?;
        command.stdin(input).stdout(output.try_clone()?).stderr(output);
        let mut child = Child::spawn(&mut command.into(), true)?;
        tokio::select! {
            exit = child.wait(Duration::MAX) => return exit.map_err(io::Error::other),
            () = wait_for_interrupt(interrupt) => {}
        }
        child.end(Supervised::Measurement).await.map_err(io::Error::other)
    }

    /// The first error that the command has printed, to be quoted.
    pub(crate) fn error(&self, exit: Exit) -> String {
        let log = self.log();
        let text = record::text_file::read(&log).unwrap_or_default();
        let error = text.lines().find_map(|line| {
            line.split_once(": ").filter(|(kind, _)| *kind == "error" || kind.starts_with("error["))
        });
        match error {
            Some((_, message)) => message.to_owned(),
            None => format!("its command ended with {exit}; see {}", log.display()),
        }
    }
}
